"""Intervals from records of state changes."""

import tracemalloc

import pandas as pd
import pytest

from roamcast.analysis.disruptions.service import service_links
from roamcast.analysis.io.summaries import KEPT
from roamcast.analysis.network.intervals import build_intervals
from roamcast.analysis.network.uptime import departures
from tests.analysis.support.rundirs import Log


def intervals_of(log: Log):
    rows = {kind: [] for kind in KEPT}
    for lines in log.lines.values():
        for line, (_, record) in enumerate(sorted(lines, key=lambda entry: entry[0])):
            rows[record["kind"]].append(record | {"line": line})
    tables = {kind: pd.DataFrame(rows[kind], columns=["t", "node", "line", *KEPT[kind]]) for kind in KEPT}
    return build_intervals(tables, log.scenario["run"]["duration"])


def run_hosts(log: Log, epoch: int, up: float, down: float) -> None:
    for host in range(log.hosts):
        log.up(host, t=up, epoch=epoch)
        log.add(-1, down, "host_down", host=host, cause="crash")


def test_a_tree_link_ends_with_the_incarnations_that_opened_it():
    log = Log(2, 30.0)
    run_hosts(log, 1, 0.0, 10.0)
    run_hosts(log, 2, 12.0, 30.0)
    log.link(0, 1, 5.0)
    assert intervals_of(log).tree_links[["up", "down"]].to_numpy().tolist() == [[5.0, 10.0]]


@pytest.mark.parametrize(
    "subscribed, requested",
    [
        ([1, 20, 40], [[1, 60]]),
        ([1, 20.5, 41], [[1, 60]]),  # a program takes a moment to reconnect
        ([1], [[1, 30]]),
        ([1, 20], [[1, 50]]),
        ([1, 45], [[1, 30], [45, 60]]),
    ],
)
def test_a_subscription_lapses_if_an_incarnation_does_not_renew_it(subscribed, requested):
    log = Log(1, 60.0)
    for epoch in range(3):
        run_hosts(log, epoch, 20.0 * epoch, 20.0 * epoch + 10)
    for t in subscribed:
        log.subscribe(0, t, "app", [], "00")
    assert intervals_of(log).requested[["up", "down"]].to_numpy().tolist() == requested


def test_a_link_that_is_cut_and_restored_in_one_instant_is_two_contacts():
    log = Log(2, 60.0)
    log.up(0, 1)
    log.contact(0, 1, 0.0, 20.0)
    log.contact(0, 1, 20.0)
    assert intervals_of(log).contacts[["up", "down"]].to_numpy().tolist() == [[0.0, 20.0], [20.0, 60.0]]


def test_a_departure_is_orderly_if_its_own_incarnation_recorded_a_stop_before_the_end():
    uptime = pd.DataFrame([(0, 0.0, 10.0), (0, 10.0, 20.0), (0, 30.0, 100.0)], columns=["node", "up", "down"])
    stops = pd.DataFrame([(0, 10.0), (0, 100.0)], columns=["node", "t"])
    tables = {"node_stopped": stops, "host_down": pd.DataFrame(columns=["host", "t", "cause"])}
    assert departures(uptime, tables, 100.0) == {(0, 10.0): "stop", (0, 20.0): "crash"}


@pytest.mark.expensive
def test_memory_is_not_quadratic_in_the_number_of_restarts():
    restarts = 2000
    log = Log(2, 10.0 * restarts)
    for epoch in range(restarts):
        t = 10.0 * epoch
        run_hosts(log, epoch, t, t + 9)
        log.contact(0, 1, t, t + 5)
        log.link(0, 1, t + 1, t + 6, nonce=epoch)
        log.subscribe(0, t, "app", [], "00")
        log.add(0, t + 8, "unsubscribed", client="app", hash="00")
    tracemalloc.start()
    try:
        intervals = intervals_of(log)
        served = service_links(intervals.contacts, intervals.tree_links, None, intervals.uptime[:0], ())
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert len(served) == len(intervals.contacts) == len(intervals.registered) == restarts
    assert peak < 8 * restarts**2  # one column of a cross join


def test_a_nodes_own_records_correct_the_times_at_which_the_world_started_and_stopped_it():
    log = Log(2, 60.0)
    for host, t, epoch in [(0, 1.0, 1), (1, 0.0, 1), (1, 21.0, 2)]:
        log.add(-1, t, "host_up", host=host, epoch=epoch)
    for host, t, epoch in [(0, 0.5, 1), (1, 0.25, 1), (1, 19.0, 2)]:
        log.add(host, t, "node_started", epoch=epoch)
    log.add(-1, 10.0, "host_down", host=0)
    log.add(0, 10.5, "node_stopped", epoch=1)
    log.add(-1, 20.0, "host_down", host=1)
    assert intervals_of(log).uptime.to_numpy().tolist() == [[0, 0.5, 10.5], [1, 0, 19], [1, 19, 60]]


@pytest.mark.parametrize(
    ("kinds", "uptime"), [(("host_down", "host_up"), [[0, 10], [10, 60]]), (("host_up", "host_down"), [[0, 10]])]
)
def test_the_last_record_of_an_instant_decides_whether_a_host_runs(kinds, uptime):
    log = Log(1, 60.0)
    log.up(0)
    for kind in kinds:
        log.add(-1, 10.0, kind, host=0, epoch=2)
    assert intervals_of(log).uptime[["up", "down"]].to_numpy().tolist() == uptime
