"""What a workload's client tells a node that starts again, and what a scenario is told about areas and hop limits."""

from unittest.mock import MagicMock

import pytest

from roamcast.emulation import runner
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.emulation.workload.validation import WorkloadError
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
