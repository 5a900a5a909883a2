"""Congestion as a loss cause."""

from types import SimpleNamespace

import pandas as pd
import pytest

from roamcast.analysis.delivery.congestion import find_congestion
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log

# The fate of the event, the evidence, and the expected cause. Each case has its own pair of hosts and its own time.
CASES = [
    ("link_lost", "busy", "congestion"),
    ("link_lost", "radio_overflow", "congestion"),
    ("link_lost", "busy moved", "link_broke"),
    ("link_lost", "idle", "link_broke"),
    ("link_lost", "elsewhere", "link_broke"),
    ("link_lost", "afterwards", "link_broke"),
    ("link_lost", "queueing", "link_broke"),
    ("congestion", "", "congestion"),
    ("congestion", "moved", "link_broke"),
    ("congestion late", "", "congestion"),
    ("overflow", "queueing", "congestion"),
    ("overflow", "", "overflow"),
    ("overflow", "drops", "overflow"),
    ("overflow", "drops with delay", "congestion"),
    ("in_transit", "afterwards", "congestion"),
    ("in_transit", "", "radio"),
    ("late", "queueing", "congestion"),
    ("late", "", "late"),
    ("split", "busy", "congestion"),
    ("split", "afterwards", "separate_trees"),
]


def classify(path, cases) -> list[str]:
    log = Log(2 * len(cases), 10.0 * len(cases) + 10, deadline=5.0)
    log.up(*range(log.hosts))
    for index, (fate, evidence, _) in enumerate(cases):
        near = 2 * index
        far = 2 * index + 1
        t = 10.0 * index + 5.5
        event = f"{2 * index}.1.1"
        log.contact(near, far, 0.0, t + 0.1 if "moved" in evidence else None)
        log.subscribe(far, 0.0, "app", [("case", "=", [index])], f"{index:016x}")
        log.publish(near, t, event, {"case": index})
        if fate != "split":
            link = log.link(near, far, 1.0, t + 1 if fate == "link_lost" else None)
            log.add(near, t, "forwarded", event=event, to=[link], **{"from": None})
        if (reason := fate.split()[0]) in ("link_lost", "congestion", "overflow"):
            log.add(near, t + 1, "event_dropped", event=event, link=link, reason=reason)
        if "late" in fate:
            log.deliver(far, t + 6, event, 1, t)
        reports = {
            "busy": (0.5, 1.0, near),
            "idle": (0.5, 0.1, near),
            "elsewhere": (0.5, 1.0, 0),
            "afterwards": (3.5, 1.0, near),
        }
        if report := reports.get(evidence.partition(" ")[0]):
            delay, load, host = report
            waits = {"wait_mean": 0.1, "wait_max": 0.2, "queued_max": 9}
            log.add(-1, t + delay, "radio_load", load_mean=load, load_max=load, congested=[host], **waits)
        elif evidence == "radio_overflow":
            log.add(-1, t + 0.5, "radio_overflow", host=near, frames=3)
        elif evidence == "queueing":
            log.add(near, t + 0.5, "queueing", events=5, mean_delay=1.0, max_delay=2.0, queued=3, dropped=0)
        elif "drops" in evidence:
            wait = 0.3 if "delay" in evidence else 0.008
            log.add(near, t + 0.5, "queueing", events=1, mean_delay=wait, max_delay=wait, queued=0, dropped=46)
    return analyse_run(log.write(path / "run")).tables.read("outcomes").sort_by("published")["reason"].to_pylist()


@pytest.mark.extended
def test_causes(tmp_path):
    assert [(*case[:2], cause) for case, cause in zip(CASES, classify(tmp_path, CASES), strict=True)] == CASES


@pytest.mark.extended
def test_runs_without_load_records_keep_their_causes(tmp_path):
    assert classify(tmp_path, [("link_lost", "radio_overflow", "")]) == ["link_broke"]


@pytest.mark.extended
def test_a_relay_that_only_overheard_a_dropped_event_is_not_blamed(tmp_path):
    log = Log(3, 30.0)
    log.up(0, 1, 2)
    for host in (2, 1):
        log.contact(host - 1, host, 0.0)
        link = log.link(host - 1, host, 1.0)
        log.subscribe(host, 1.0, "app", [], "00")
    log.publish(0, 5.0, "0.1.1", {})
    log.add(0, 5.0, "forwarded", event="0.1.1", to=[link], **{"from": None})
    log.add(0, 7.0, "event_dropped", event="0.1.1", link=link, reason="congestion")
    log.deliver(1, 6.0, "0.1.1", 1, 5.0)
    assert analyse_run(log.write(tmp_path / "run")).numbers["lost_congestion"] == 1


def test_a_host_is_congested_from_70_percent_load_or_half_a_second_of_delay_or_less_with_drops():
    load = pd.DataFrame({"t": 10, "load_max": [0.69, 0.7], "congested": [[0], [1]]})
    queueing = pd.DataFrame({"t": 10, "node": range(4), "max_delay": [0.49, 0.5, 0.049, 0.05], "dropped": [0, 0, 1, 1]})
    sums = {"radio_overflow": pd.DataFrame({"t": 10, "host": [2]}), "queueing": queueing}
    found = find_congestion(SimpleNamespace(tables={"radio_load": load}, sums=sums), 1.0)
    assert [[host for host in range(4) if periods.overlap([host], 9, 9)] for periods in found[:2]] == [[1, 2], [1, 3]]
