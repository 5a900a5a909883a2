"""What a workload's client tells a node that starts again, and what a scenario is told about areas and hop limits."""

import json
from unittest.mock import MagicMock

import pytest

from roamcast.emulation import runner
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.node.wire.options import EventOptions
from roamcast.topologies import ScenarioError
from tests.support.inputs.scenarios import chain, codes, flow


def calls_at_restart(time, overrides, **options):
    """Return the calls that host 0's node gets when it starts at `time`, after a first life from time 0 on."""
    scenario = chain(overrides)
    clock = Clock()
    first, second = MagicMock(), MagicMock()
    first.subscribe = lambda client, text, *start: text
    first.durable.subscriber().start_of.return_value = "its start"
    driver = Driver(clock, scenario.workload, 3, 1, 60, lambda host: first, only=[0], **options)
    driver.started(0, first)
    clock.run(time)
    driver.started(0, second)
    return [(name, *arguments[1:]) for name, arguments, _ in second.method_calls if name != "attach"]


@pytest.mark.parametrize(("time", "methods"), [(5, []), (15, ["subscribe", "advertise"]), (45, [])])
def test_a_restart_renews_only_what_is_in_force(time, methods):
    overrides = flow({"at": 10, "until": 40}, at=10, until=30)
    assert [name for name, *_ in calls_at_restart(time, overrides, advertise=True)] == methods


def test_a_durable_subscription_keeps_its_start_through_a_restart():
    calls = calls_at_restart(15, flow() | {"workload.catch_up": True, "workload.max_wait": 7})
    assert [call[0] for call in calls[:3]] == ["resume", "grant", "subscribe"]
    assert (calls[0][-1], calls[2][1:]) == (7, ("a > 1", "its start"))


@pytest.mark.parametrize(("area", "warnings"), [([150, -10, 250, 10], 0), ([150, 20, 250, 30], 1)])
def test_an_area_that_no_host_enters_gets_a_warning(area, warnings):
    assert codes(chain(flow(area=area))).count("unmeasured-events") == warnings


@pytest.mark.parametrize(("publisher", "warnings"), [(2, 0), (0, 1)])
def test_a_subscription_to_an_area_matches_only_the_publishers_in_it(publisher, warnings):
    scenario = chain(flow({"area": [150, -10, 250, 10]}, hosts=[publisher]))
    assert codes(scenario).count("unmatched-filter") == warnings


def test_a_hop_limit_is_refused_before_the_run_for_an_event_that_cannot_have_one():
    runner.check(chain(flow(max_hops=2)))
    for publication in ({"payload": 5000}, {"retain": True}):
        with pytest.raises((WorkloadError, ScenarioError), match="max_hops"):
            runner.check(chain(flow(max_hops=2, **publication)))


def timeline(overrides, **options):
    """Return (time, host, method, arguments) for each call to a node, without the client's name."""

    class Node:
        def __init__(self, host):
            self._host = host

        def __getattr__(self, name):
            return lambda client, *arguments: calls.append((clock.now(), self._host, name, *arguments))

    scenario = chain(overrides)
    clock = Clock()
    calls = []
    Driver(clock, scenario.workload, 3, 1, 60, Node, log=scenario.logged_publications(), **options)
    clock.run(100)
    return calls


def test_tables_flows_and_logs_publish_with_their_options(tmp_path):
    row = {"host": 1, "event": {"a": 5}, "lifetime": 9, "retain": True}
    (log := tmp_path / "log.jsonl").write_text("".join(json.dumps(row | {"time": time}) + "\n" for time in (30, 70)))
    overrides = flow(every=None, at=10, payload=0, lifetime=4, retain=True) | {"workload.log": str(log)}
    overrides["workload.flows"] = {"pairs": [[2, 1]], "at": 20, "until": 21, "payload": 0, "lifetime": 6}
    calls = timeline(overrides)
    assert [(time, host, attributes, options) for time, host, _, attributes, _, options in calls[4:]] == [
        (10, 0, {"a": 2}, EventOptions(lifetime=4, retain=True)),
        (20, 2, {"to": 1}, EventOptions(lifetime=6)),
        (30, 1, {"a": 5}, EventOptions(lifetime=9, retain=True)),
    ]
    assert calls[3] == (0, 1, "subscribe", "to = 1")


def test_an_advertisement_that_two_tables_share_lasts_until_the_last_event_of_both():
    tables = [
        {"hosts": [0], "at": at, "until": until, "every": 5, "event": {"a": 2}} for at, until in ((5, 16), (10, 31))
    ]
    calls = timeline({"workload.publish": tables}, advertise=True)
    assert (calls[0][:3], calls[-2][:3], calls[-1][:3]) == (
        (5, 0, "advertise"),
        (30, 0, "publish"),
        (30, 0, "unadvertise"),
    )
    assert [call[2] for call in calls].count("unadvertise") == 1


def test_a_filter_stays_if_another_table_takes_it_over_at_the_same_instant():
    tables = [{"hosts": [1], "filter": "a > 1", "at": at, "until": until} for at, until in ((20, 30), (10, 20))]
    calls = timeline(flow() | {"workload.subscribe": tables, "workload.publish": []})
    assert [(time, name) for time, _, name, _ in calls] == [(10, "subscribe"), (20, "subscribe"), (30, "unsubscribe")]


def test_a_host_publishes_nothing_in_its_downtime_although_its_node_still_runs():
    calls = timeline(flow(at=10, until=31), down={0: [(14, 24)]})
    assert [call[0] for call in calls if call[2] == "publish"] == [10, 25, 30]
