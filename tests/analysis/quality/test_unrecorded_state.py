"""Numbers that depend on what no record names: a broker's buffer, wishes while a host is down, a flood's copies."""

from __future__ import annotations

import math

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run as runs
from roamcast.analysis.metrics.streaming import MetricsCollector
from roamcast.analysis.network import roaming
from roamcast.analysis.network.intervals import put_together
from roamcast.analysis.network.outages import outages
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from tests.analysis.network.test_roaming import DEVICE, moved
from tests.analysis.support.rundirs import Log


@pytest.mark.extended
def test_what_a_broker_keeps_for_a_client_that_is_away_is_not_misrouted(tmp_path):
    scenario = topologies.build(
        {
            "run": {"duration": 12, "warm_up": 5, "grace": 1, "deadline": 1, "capture": False},
            "mobility": {"model": "static", "positions": [[0, 0], [100, 0], [200, 0]]},
            "node": {"strategy": "event"},
            "faults": [{"at": 6, "link": [1, 2], "action": "cut"}],
            "workload": {
                "roam": [2],
                "subscribe": [{"hosts": [2], "filter": "a = 1"}],
                "publish": [
                    {"hosts": [0], "at": 7, "every": 1, "until": 9.5, "event": {"a": 1}},
                    {"hosts": [0], "at": 10, "event": {"a": 2}},
                ],
            },
        }
    )
    found = analyse_run(runs.read(runner.run(scenario, tmp_path / "run")))
    assert found.misrouted == {"sent": 4, "misrouted": 1} and found.numbers["delivered"] == 0
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    assert collector.metrics()["misrouted_share"] == 0.25


@pytest.mark.extended
def test_a_handoff_counts_for_its_move_after_the_client_has_left(tmp_path):
    log = Log(4, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    log.up(*range(4))
    for turn, (t, broker) in enumerate(((5.0, 0), (10.0, 1), (15.0, 0), (20.0, 1)), 1):
        moved(log, t, broker, turn, [], 1.0 if turn > 1 else None)
        log.add(DEVICE, t + 4, "moved_out", broker=broker, turn=turn, reason="silent", announced=False)
    rest = {"device": DEVICE, "holder": 0, "outcome": "fetched", "bytes": 9, "late": True, "asked": 1, "seconds": 1.0}
    log.add(1, 16.0, "handoff", events=3, duplicates=1, **rest)
    log.add(1, 21.0, "handoff", events=5, duplicates=2, **rest)
    moves = analyse_run(runs.read(log.write(tmp_path / "run"))).moves
    assert (moves["fetched"].tolist(), moves["duplicates"].tolist()) == ([0, 3, 0, 5], [0, 1, 0, 2])


@pytest.mark.extended
def test_the_first_event_after_a_move_is_another_hosts(tmp_path):
    log = Log(4, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    log.up(*range(4))
    log.subscribe(DEVICE, 2.0, "app", [], "00")
    moved(log, 5.0, 0, 1, [], None)
    for source, t, hops in ((DEVICE, 5.5, 0), (0, 7.0, 1)):
        log.publish(source, t, f"{source}.1.1", {"n": 1})
        log.deliver(DEVICE, t, f"{source}.1.1", hops, t)
    assert analyse_run(runs.read(log.write(tmp_path / "run"))).moves["first"].tolist() == [2.0]


@pytest.mark.extended
def test_the_duplicates_of_a_flood_are_unknown(tmp_path):
    log = Log(2, 60.0)
    log.scenario["node"] |= {"tree": "none", "strategy": "flood"}
    log.up(0, 1)
    assert math.isnan(analyse_run(runs.read(log.write(tmp_path / "run"))).numbers["duplicates"])


def test_a_denial_is_a_control_message():
    assert "DENIED" in roaming.CONTROL and len(roaming.CONTROL) == 15  # with older nodes' KNOCK and INVITE


@pytest.mark.extended_after(3)
@pytest.mark.parametrize(
    ("told", "wanted"),
    [
        ([1, 20, 40], [(1, 60)]),
        ([1, 20.5, 41], [(1, 60)]),  # a program takes a moment to connect again
        ([1], [(1, 30)]),
        ([1, 20], [(1, 50)]),
        ([1, 45], [(1, 30), (45, 60)]),
    ],
)
def test_a_subscription_that_a_life_does_not_renew_is_over(told, wanted):
    rows = [("life", 0, -1, "", "", up, up + 10.0) for up in (0.0, 20.0, 40.0)]
    rows += [("want", 0, -1, "app", "00", 1.0, 60.0), *(("told", 0, -1, "app", "00", t, t) for t in told)]
    wants = put_together(pd.DataFrame(rows, columns=["family", "a", "b", "name", "hash", "up", "down"])).wants
    assert list(zip(wants["up"], wants["down"], strict=True)) == wanted


def test_a_link_that_is_cut_and_restored_in_one_instant_is_one_outage():
    rows = [("life", host, -1, "", "", 0.0, 60.0) for host in (0, 1)]
    for a, b in ((0, 1), (1, 0)):
        rows += [("radio", a, b, "", "", *span) for span in ((0.0, 20.0), (20.0, 60.0))]
        rows.append(("tree", a, b, "0-1.00000001", "", 1.0, 60.0))
    spans = put_together(pd.DataFrame(rows, columns=["family", "a", "b", "name", "hash", "up", "down"]))
    assert outages(spans.tree_links, spans.contacts, spans.lives, 60.0)["outcome"].tolist() == ["returned"]
