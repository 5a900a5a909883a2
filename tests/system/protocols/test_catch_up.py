"""Catching up after restarts: in scenarios, in the analysis, and with real nodes."""

import signal
import statistics
import time

import pytest

from roamcast import Client, topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node.host.recording.journal_replay import replay
from tests.analysis.support.rundirs import Log
from tests.node.support.host.loopback_node import nodes
from tests.support import runs
from tests.support.runs import LIBRARY

__all__ = ["nodes"]  # a fixture
pytestmark = pytest.mark.extended

WAIT = 60.0  # s; only a failing test waits this long


def two_restarts(catch_up):
    """Return a chain whose last host misses the events of 11 to 25 s, and later crashes again."""
    faults = [(10.5, "crash"), (25.5, "start"), (32.5, "crash"), (33.5, "start")]
    return {
        "run": {"duration": 40, "warm_up": 6, "deadline": 10, "capture": False, "journal": True},
        "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]},
        "radio": {"range": 110},
        "faults": [{"at": at, "host": 2, "action": action} for at, action in faults],
        "workload": {
            "catch_up": catch_up,
            "subscribe": [{"hosts": [2], "filter": "n = 1"}],
            "publish": [{"hosts": [0], "at": 9, "every": 5, "event": {"n": 1}}],
        },
    }


@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(("catch_up", "delivered"), [(False, 2), (True, 4)])
def test_the_bound_holds_the_events_whose_subscriber_returns_before_the_deadline(tmp_path, catch_up, delivered):
    numbers = analyse_run(runner.run(topologies.build(two_restarts(catch_up)), tmp_path / "run")).numbers
    assert numbers["ratio_all"] == delivered / 5
    journal = sorted((tmp_path / "run").glob("journal*/*"))[2]
    assert [record for record in replay(journal) if record["kind"] == "delivered"] == runs.of_kind(
        tmp_path / "run", "delivered"
    )
    assert numbers["ratio_all_to_bound"] == delivered / 4
    assert numbers["twice"] + numbers["unsubscribed"] == 0


@pytest.mark.parametrize(("client", "twice"), [("app", 2), ("resuming-1", 1)])
def test_only_a_program_that_resumes_may_get_an_event_again_on_its_next_connection(tmp_path, client, twice):
    log = Log(2, 30.0, deadline=2.0)
    log.up(0, 1)
    log.publish(0, 10.0, "0.1.1", {})
    log.subscribe(1, 0.0, client, [], "a" * 16)
    log.deliver(1, 10.1, "0.1.1", 1, 10.0, client)
    log.add(1, 11.0, "unsubscribed", client=client, hash="a" * 16)
    log.subscribe(1, 12.0, client, [], "a" * 16)
    for t in (12.1, 12.2):
        log.deliver(1, t, "0.1.1", 1, 10.0, client)
    assert analyse_run(log.write(tmp_path / "run")).numbers["twice"] == twice


@pytest.mark.expensive
def test_a_client_catches_up_after_its_node_was_killed(nodes, tmp_path):
    far = nodes("far", 1)
    near = nodes("near", 2)
    (tmp_path / "node.toml").write_text(f'[node]\ntree = "fixed"\nseeds = ["127.0.0.1:{far.bare[-1]}"]\n')
    for node in (far, near):
        node.start("--config", str(tmp_path / "node.toml"))
        node.ready()
    with Client(far.socket, WAIT) as writer, Client(near.socket, WAIT, catch_up=True) as reader:
        reader.subscribe("n exists")
        time.sleep(1)  # beyond the error of ages
        assert writer.publish({"n": 1}) == reader.receive(WAIT).id
        near.end(signal.SIGKILL)
        missed = writer.publish({"n": 2})
        near.start("--config", str(tmp_path / "node.toml"))
        assert reader.receive(WAIT).id == missed
        assert reader.receive(0.5) is None


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("seed", "settings"),
    [
        (101, {}),
        (102, {}),
        (103, {}),
        (104, {"node.secret": "emulated"}),
        (105, {"node.strategy": "mpl"}),
    ],
)
def test_park_churn_delivers_nearly_all_that_is_possible_to_all_subscribers(seed, settings):
    keys = {"workload.catch_up": True, "run.deadline": 30, "run.seed": seed}
    scenario = topologies.load(LIBRARY / "park-churn.toml", keys | settings)
    numbers = measure_scenario(scenario)["numbers"]
    print(numbers["ratio_all_to_bound"], numbers["ratio_all"], numbers["ratio_to_bound"])
    assert numbers["ratio_all_to_bound"] >= 0.97
    assert numbers["twice"] + numbers["unsubscribed"] == 0


def published_and_delivered(scenario):
    """Return the times (s) of both by event id, in their order, for a scenario with one subscriber per event."""
    times = {"published": {}, "delivered": {}}

    def record(time, node, kind, fields):
        assert kind != "gap"
        if kind in times:
            assert fields["event"] not in times[kind]
            times[kind][fields["event"]] = time

    observe(topologies.build(scenario), record)
    return times["published"], times["delivered"]


@pytest.mark.parametrize("back_at", [330, pytest.param(8 * 3600 + 330, marks=pytest.mark.expensive)])
def test_a_subscriber_that_was_off_for_minutes_or_a_night_gets_every_reading(back_at):
    published, delivered = published_and_delivered(
        {
            "run": {"duration": back_at + 30, "warm_up": 10},
            "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]},
            "workload": {
                "catch_up": True,
                "flows": {"pairs": [[0, 2]], "at": 35, "until": back_at, "every": 10, "payload": 100},
            },
            "faults": [{"at": 30, "host": 2, "action": "stop"}, {"at": back_at, "host": 2, "action": "start"}],
        }
    )
    assert len(published) >= 30
    assert list(delivered) == list(published)


def test_a_restarted_subscriber_reads_the_logs_of_many_publishers_within_seconds():
    back_at = 45
    published, delivered = published_and_delivered(
        {
            "run": {"duration": back_at + 15, "warm_up": 5, "deadline": 1},
            "mobility": {"positions": [[100 * x, 100 * y] for x in range(4) for y in range(4)]},
            "radio": {"range": 150},
            "workload": {
                "catch_up": True,
                "subscribe": [{"hosts": [0], "filter": "n = 1"}],
                "publish": [{"hosts": list(range(1, 16)), "at": 6, "until": 30, "every": 4, "event": {"n": 1}}],
            },
            "faults": [{"at": 20, "host": 0, "action": "crash"}, {"at": back_at, "host": 0, "action": "start"}],
        }
    )
    assert delivered.keys() == published.keys()
    assert back_at < max(delivered.values()) < back_at + 4


@pytest.mark.expensive
@pytest.mark.parametrize("strategy", ["adaptive", "mpl"])
def test_a_backlog_crosses_three_slow_hops_behind_fresh_events(strategy):
    back_at = 215
    published, delivered = published_and_delivered(
        {
            "run": {"duration": 500, "warm_up": 5},
            "mobility": {"positions": [[0, 0], [100, 0], [200, 0], [300, 0], [0, 20]]},
            "radio": {"standard": "802.11b", "range": 110, "base_rate": 1e6, "data_rate": 1e6},
            "node": {"strategy": strategy},
            "workload": {
                "catch_up": True,
                "subscribe": [{"hosts": [3], "filter": "n > 0"}],
                "publish": [
                    {"hosts": [0], "at": 10, "until": 210, "every": 0.02, "event": {"n": 1}, "payload": 32},
                    {"hosts": [1, 4], "at": back_at + 3, "until": 480, "every": 0.5, "event": {"n": 2}},
                ],
            },
            "faults": [{"at": 8, "host": 3, "action": "crash"}, {"at": back_at, "host": 3, "action": "start"}],
        }
    )
    backlog = [event for event in published if event.startswith("0.")]
    assert len(backlog) >= 10_000
    assert [event for event in delivered if event.startswith("0.")] == backlog
    end = delivered[backlog[-1]]
    delays = [delivered[event] - time for event, time in published.items() if back_at < time < end]
    p95 = statistics.quantiles(delays, n=20)[-1]
    print(f"the backlog took {end - back_at:.0f} s; p95 of the others: {p95:.3f} s")
    if strategy == "adaptive":  # a broadcast that collides with the backlog must wait for its repair
        assert p95 < 1


@pytest.mark.expensive
def test_requests_do_not_overload_a_fast_network_with_a_slow_radio():
    scenario = LIBRARY / "envelope" / "fast-80211b-16.toml"
    ordinary, durable = (
        measure_scenario(topologies.load(scenario, {"workload.catch_up": catch_up}))["numbers"]
        for catch_up in (False, True)
    )
    assert durable["ratio_to_bound"] > ordinary["ratio_to_bound"] - 0.03
    assert durable["airtime_share"] < 1.5 * ordinary["airtime_share"]


def idle_grid(hosts, area, **run):
    """Return a still grid, in which each host sends readings to host 0, and waits for commands in its own name."""
    flows = [{"to": [0], "every": 30, "jitter": 0.1}, {"hosts": [0], "every": 5}]
    return {
        "run": {"warm_up": 30, "deadline": 10, "seed": 601} | run,
        "hosts": {"count": hosts},
        "mobility": {"model": "static_grid", "area": [area, area]},
        "radio": {"range": 150, "standard": "802.11b"},
        "workload": {"catch_up": True, "payload": 100, "flows": flows},
    }


@pytest.mark.parametrize(
    ("hosts", "area", "duration"), [pytest.param(30, 550, 300, marks=pytest.mark.expensive), (16, 380, 120)]
)
def test_an_undisturbed_grid_causes_no_gap_notice(hosts, area, duration):
    published, delivered = published_and_delivered(idle_grid(hosts, area, duration=duration))
    assert len(published) > 2 * hosts
    assert {event for event, time in published.items() if time < duration - 10} <= delivered.keys()


@pytest.mark.expensive
def test_a_host_that_returns_to_an_idle_grid_gets_a_message_from_every_other_within_20_seconds():
    hosts = 30
    absent = 22
    back_at = 200
    scenario = idle_grid(hosts, 550, duration=back_at + 20, warm_up=35, window=[35, 45], grace=0)
    scenario["workload"]["publish"] = [{"at": 40, "spread": 2, "event": {"to": absent}}]
    scenario["faults"] = [
        {"at": at, "link": [absent, other], "action": action}
        for at, action in ((30, "cut"), (back_at, "restore"))
        for other in range(hosts)
        if other != absent
    ]
    publishers = set()

    def record(time, node, kind, fields):
        if kind == "delivered" and node == absent and 40 <= fields["published"] <= 42:
            publishers.add(int(fields["event"].partition(".")[0]))

    observe(topologies.build(scenario), record)
    assert publishers >= set(range(hosts)) - {absent}


def test_after_a_power_cut_the_unsynced_events_come_again_and_violate_nothing(tmp_path):
    tables = two_restarts(catch_up=True)
    tables["faults"] = [{"at": 20, "host": 2, "action": "crash", "duration": 3, "reboot": True}]
    tables["workload"]["publish"][0] |= {"every": 1, "until": 19.5}
    run = runner.run(topologies.build(tables), tmp_path / "run")
    delivered = [record["event"] for record in runs.of_kind(run, "delivered")]
    assert len(set(delivered)) == 11
    assert 0 < len(delivered) - 11 <= 6
    numbers = analyse_run(run).numbers
    assert [numbers[key] for key in ("ratio_all", "twice", "unpublished", "unsubscribed")] == [1, 0, 0, 0]
    journal = sorted(run.glob("journal*/*"))[2]
    assert [record["event"] for record in replay(journal) if record["kind"] == "delivered"] == delivered
