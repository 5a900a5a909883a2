"""Lateness statistics and the validity verdict."""

import math
import os

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.realtime import fidelity
from roamcast.topologies.scenario.schema.worlds import Fidelity


@given(st.lists(st.floats(2e-6, 100.0), min_size=1, max_size=200))
def test_percentiles_are_accurate_to_ten_percent(values):
    processes = fidelity.allocate_stats(2)
    for k, value in enumerate(values):
        processes[k % 2].late(value)
    found = fidelity.lateness(processes)
    ordered = sorted(values)
    assert found["samples"] == len(values)
    assert found["worst"] == pytest.approx(ordered[-1], abs=2e-6)
    for name, share in (("median", 0.5), ("p99", 0.99)):
        exact = ordered[max(math.ceil(share * len(values)) - 1, 0)]
        assert exact * 0.99 - 2e-6 <= found[name] <= exact * fidelity.GROWTH * 1.01 + 2e-6


def test_statistics_are_shared_by_forked_processes():
    processes = fidelity.allocate_stats(1)
    if (child := os.fork()) == 0:
        processes[0].late(0.5, 7.25)
        os.kill(os.getpid(), 9)
    os.waitpid(child, 0)
    found = fidelity.lateness(processes)
    assert found["worst"] == pytest.approx(0.5)
    assert found["worst_from"] == pytest.approx(7.25)
    assert fidelity.lateness(fidelity.allocate_stats(1)) == {
        "samples": 0,
        "median": None,
        "p99": None,
        "worst": None,
        "worst_from": None,
    }


def test_a_scheduled_freeze_does_not_count_as_lateness():
    (stats,) = fidelity.allocate_stats(1)
    stats.counters[fidelity.THAWED] = 30 * 10**9
    stats.late_at(30.5, 10.0)  # due at 20.5 s, while it was frozen
    assert stats.worst == pytest.approx(0.5)
    assert stats.worst_from == pytest.approx(30.0)
    stats.late_at(50.0, 2.0)
    assert stats.worst == pytest.approx(2.0)
    assert stats.worst_from == pytest.approx(48.0)


def test_one_stalled_or_slow_process_is_reported_regardless_of_the_others():
    calm = {"median": 0.001, "p99": 0.002, "worst": 0.1, "samples": 9}
    measured = {
        "medium": calm,
        "positions": calm,
        "nodes": calm,
        "socket_drops": 0,
        "tap_drops": 0,
        "receptions": 1000,
        "records_lost": 0,
    }
    processes = fidelity.allocate_stats(12)
    for stats in processes:
        for _ in range(1000):
            stats.late(0.001)
    processes[0].late(0.9)  # once
    (few,) = fidelity.allocate_stats(1)
    few.late(0.9)
    parts = [fidelity.Process(f"host {k}'s node", stats, host=True) for k, stats in enumerate([*processes, few])]
    assert fidelity.violations(measured, Fidelity(), [], parts) == []
    for _ in range(200):
        processes[4].late(0.3)
    processes[7].late(9.97, 12.0)
    assert fidelity.violations(measured, Fidelity(), [], parts) == [
        "the 99th percentile of how late host 4's node ran is 300 ms, more than run.fidelity.host = 250 ms",
        "host 7's node stalled for 9.97 s from 12.0 s on, more than run.fidelity.stall = 1 s",
    ]
    assert fidelity.violations(measured, Fidelity(host=0.5, stall=10), [], parts) == []
    for stats in processes:
        stats.late(20.0)
    assert fidelity.violations(measured, Fidelity(), [], parts)[-1] == "and 2 more hosts were as late"


def test_datagrams_lost_inside_a_host_are_counted():
    counters = fidelity.allocate_stats(1)[0].counters
    for k, count in (
        (fidelity.INTERFACE_RECEIVED, 1000),
        (fidelity.NODE_RECEIVED, 950),
        (fidelity.BROADCASTS_SENT, 300),
        (fidelity.BROADCASTS_READ, 290),
    ):
        counters[k] = count
    assert fidelity.internal_losses("host 3", counters, 1, 0) == []
    counters[fidelity.NODE_RECEIVED] = 500
    counters[fidelity.BROADCASTS_READ] = 100
    assert fidelity.internal_losses("host 3", counters, 1, 500)[0].startswith(
        "200 of 300 datagrams that host 3's node sent"
    )
    came, sent = fidelity.internal_losses("host 3", counters, 1, 0)
    assert came.startswith("500 of 1000 datagrams that reached host 3's interface did not reach its node")
    assert "the node fell behind, or something at the host drops them" in came


def test_the_verdict_names_each_exceeded_limit():
    calm = {"median": 0.001, "p99": 0.002, "worst": 0.1, "samples": 9}
    measured = {
        "medium": calm,
        "positions": {**calm, "p99": None},
        "nodes": calm,
        "socket_drops": 0,
        "tap_drops": 0,
        "receptions": 1000,
        "records_lost": 0,
    }
    assert fidelity.violations(measured, Fidelity(), []) == []
    for change, counters in (
        ({"medium": {**calm, "p99": 0.02}}, "how late the medium ran is 20 ms, more than run.fidelity.medium = 10 ms"),
        ({"socket_drops": 5}, "5 frames were dropped"),
        ({"records_lost": 1}, "1 records were lost"),
    ):
        because = fidelity.violations({**measured, **change}, Fidelity(), [])
        assert len(because) == 1
        assert counters in because[0]
    assert fidelity.violations(measured, Fidelity(), ["host 3 was killed"]) == ["host 3 was killed"]


def test_each_part_is_held_to_its_own_limit_and_the_drops_of_devices_count_too():
    limits = Fidelity(medium=0.01, positions=0.02, nodes=0.03, dropped=0.2, records_lost=2)
    at_the_limits = {name: {"p99": getattr(limits, name)} for name in ("medium", "positions", "nodes")}
    at_the_limits |= {"socket_drops": 5, "tap_drops": 15, "receptions": 80, "records_lost": 2}
    assert fidelity.violations(at_the_limits, limits, []) == []
    for name, change in (
        ("positions", {"positions": {"p99": 0.021}}),
        ("nodes", {"nodes": {"p99": 0.031}}),
        ("dropped", {"tap_drops": 16}),
    ):
        [reason] = fidelity.violations(at_the_limits | change, limits, [])
        assert f"run.fidelity.{name} = " in reason


@pytest.mark.parametrize(("epochs", "lost", "messages"), [(1, 70, 0), (1, 71, 1), (3, 110, 0), (3, 111, 1)])
def test_each_epoch_may_leave_a_few_datagrams_uncounted(epochs, lost, messages):
    counters = fidelity.allocate_stats(1)[0].counters
    counters[fidelity.INTERFACE_RECEIVED], counters[fidelity.NODE_RECEIVED] = 1000, 1000 - lost
    assert len(fidelity.internal_losses("host 3", counters, epochs, 0)) == messages
