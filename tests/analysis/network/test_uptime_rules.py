"""Churn and unrecorded ends, for hosts with several incarnations."""

import math

import numpy as np
import pytest

from roamcast.analysis.network import uptime
from tests.analysis.support.in_memory import run_of, summary_of, values
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

UPTIME = frame("node up down", (0, 0.0, 60.0), (1, 30.0, 50.0), (1, 0.0, 20.0), (2, 15.0, 40.0))
ABSENCES = frame("host t seconds", (2, 0.0, 15.0), (2, 45.0, 15.0))


@pytest.mark.parametrize(("unknown", "churn"), [({}, (2, 3, 95, 110)), ({2: 40.0}, (1, 1, 95, 105))])
def test_churn_covers_the_window_and_the_time_in_which_a_host_is_present_and_known(unknown, churn):
    ends = [(0, 1, 5.0), (0, 1, 20.0), (0, 1, 50.0), (0, 2, 40.0), (2, 3, 40.0)]
    contacts = frame("i j down", *ends)
    assert uptime.measure_churn(UPTIME, contacts, ABSENCES, 3, (10.0, 50.0), unknown) == churn


def test_the_time_since_a_start_is_that_of_the_latest_incarnation():
    hosts, times = np.array([(1, 5), (1, 25), (1, 30), (1, 42), (2, 10), (2, 40), (7, 10)]).T
    seconds = uptime.UptimeHistory(UPTIME, ABSENCES).since_start(hosts, times.astype(float))
    np.testing.assert_equal(seconds, [5, math.nan, 0, 12, math.nan, 25, math.nan])


def test_a_host_outside_the_movement_is_not_down():
    history = uptime.UptimeHistory(UPTIME, frame("host t seconds", (2, 0.0, 15.0), (2, 45.0, 15.0), (7, 0.0, 60.0)))
    assert history.hosts_down(np.array([10.0, 25.0, 35.0, 42.0, 47.0, 55.0])).tolist() == [0, 1, 0, 1, 0, 1]


@pytest.mark.parametrize(
    ("world", "outcome", "truncated"),
    [
        ("field", "complete", [(1, 8, 11), (2, 20, 27), (4, 55, 62)]),
        ("sim", "killed", [(1, 8, 8), (2, 20, 20), (4, 55, 55)]),
        ("sim", "complete", [(1, 8, 8), (2, 20, 20)]),
    ],
)
def test_each_incarnation_without_a_stop_ends_with_its_own_last_record(world, outcome, truncated):
    log = Log(1, 60.0, world=world)
    log.manifest["outcome"] = outcome
    for epoch, start, last in [(1, 0.0, 8.0), (2, 11.0, 20.0), (3, 40.0, 44.0), (4, 50.0, 55.0)]:
        log.add(0, start, "node_started", epoch=epoch)
        log.add(0, last, "node_stopped" if epoch == 3 else "clock", epoch=epoch)
    found = uptime.truncated_incarnations(run_of(log, has_world_records=False), summary_of(log))
    assert values(found, "epoch t unknown_until") == truncated
    assert found["back"].dropna().tolist() == [11, 40]


def test_records_end_early_only_if_a_reporting_broker_ran_on_for_two_reports():
    log = Log(6, 60.0)
    log.scenario["workload"] = {"roam": [3]}
    for host, last in enumerate([58.0, 47.0, 39.0, 1.0, 1.0, 1.0]):
        log.add(host, last, "clock")
    records = summary_of(log, nodes_without={"traffic": [4]})
    running = frame("node up down", *values(UPTIME, "node up down"), *[(host, 0.0, 60.0) for host in (3, 4, 5)])
    assert uptime.truncated_logs(run_of(log), records, running, frame("node", (5,))) == {1: 47}


@pytest.mark.parametrize(
    ("node", "interval", "gap"),
    [
        ({}, 1, 4),
        ({"traffic_interval": 5.0, "hello_interval": 1.0, "time_scale": 2.0}, 5, 16),
        ({"traffic_interval": 1.0, "hello_interval": 1.5, "time_scale": 2.0}, 3, 10),
        ({"traffic_interval": 1.0, "carry": "epidemic", "time_scale": 2.0}, 1, 25),
        ({"traffic_interval": 10.0, "carry": "epidemic"}, 10, 31),
    ],
)
def test_an_idle_host_reports_only_as_often_as_it_sends_beacons(node, interval, gap):
    log = Log(1, 60.0)
    log.scenario["node"] = node
    assert (uptime.traffic_interval(run_of(log)), uptime.max_report_gap(run_of(log))) == (interval, gap)
    assert uptime.max_report_gap(run_of(log, world="field")) == math.inf
