"""Warnings about recorded incidents."""

import math
from collections import defaultdict
from html import unescape

import pandas as pd
import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.quality.incidents import check_incidents, check_saturation
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.diagnostics import Diagnostic
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    log = Log(4, 30.0, deadline=5.0, ignore_warnings=["nothing-expected", "missing-records", "truncated-records"])
    log.up(*range(4))
    for t in (3.0, 4.0, 5.0):
        log.add(0, t, "identity_conflict", peer=2, epochs=[1, 7])
    log.add(1, 3.5, "identity_conflict", peer=2, epochs=[1, 7])
    log.add(0, 5.6, "event_rejected", event="2.1.1", received_from=1, reason="unknown_signer")
    log.add(3, 6.0, "limit_reached", name="broadcast_queue", limit=4096, detail=None)
    log.add(3, 7.0, "limit_reached", name="broadcast_queue", limit=4096, detail=None)
    log.add(1, 7.0, "limit_reached", name="neighbors", limit=64, detail=None)
    log.add(1, 7.2, "limit_reached", name="relay_retries", limit=4, detail=None)  # no warning
    log.add(1, 7.3, "limit_reached", name="announced_filters", limit=1024, detail=None)
    log.add(2, 7.4, "limit_reached", name="durable_filters", limit=800, detail=None)
    log.add(2, 7.5, "limit_reached", name="flood_rate", limit=200, detail=None)
    log.add(2, 8.0, "queue_overflow", link="1-2.00000001", message="EVENT")
    log.add(2, 8.0, "queue_overflow", link="1-2.00000001", message="EVENT")
    log.add(1, 8.0, "queue_overflow", link="1-2.00000001", message="SUB")
    for node, dropped in ((1, 0), (2, 7)):
        log.add(node, 8.5, "queueing", events=9, mean_delay=0.2, max_delay=0.9, queued=3, dropped=dropped)
    for node, t, fresh, recovery in ((1, 8.6, 0.8, 0.1), (1, 11.6, 0.9, 0.3), (2, 8.6, 0.7, 0.2)):
        log.add(node, t, "channel_saturated", seconds=5.0, fresh=fresh, recovery=recovery)
    log.add(-1, 9.0, "radio_overflow", host=3, frames=40)
    log.add(-1, 10.0, "radio_overflow", host=3, frames=2)
    log.add(0, 11.0, "table_resynced", link="0-1.00000001", added=2, removed=1)
    log.add(1, 12.0, "table_resynced", link="0-1.00000001", added=3, removed=0)
    log.add(3, 12.2, "settings_differ", neighbor=2, key="lease", ours="30", theirs="5")
    log.add(3, 12.5, "diameter_exceeded", hops=3)
    log.add(0, 13.0, "link_abandoned", reconfiguration_id="0-1.00000001")
    log.add(0, 1.0, "interface", name="wlan0", state="up", address="10.77.0.1")
    log.add(2, 14.0, "interface", name="wlan0", state="gone", address=None)
    log.add(2, 15.0, "interface", name="wlan0", state="up", address="10.77.0.3")
    log.add(3, 15.5, "storage_failed", error="disk is full")
    log.add(3, 16.0, "records_lost", records=1200)
    log.add(2, 16.4, "records_thinned", records=900)
    log.add(1, 17.0, "slow_sync", seconds=1.74)
    log.manifest = {"outcome": "disk_full", "ended": 20.0, "reason": "no space left for nodes/2.jsonl"}
    return analyse_run(log.write(tmp_path_factory.mktemp("incidents") / "run"))


WARNINGS = [
    ("incomplete-run", "no space left"),
    ("incomplete-run", "after 20 s of 30 s"),
    ("saturated-channel", "hosts h1, h2, for up to 10 s; fresh events and beacons took 80 % of that airtime, and rec"),
    ("duplicate-identity", "h2 (id 2, boot epochs 1, 7; met by hosts h0, h1, 4 times)"),
    ("rejected-events", "unknown_signer (1)"),
    ("limit-reached", "broadcast_queue (limit 4096; 2 times at host h3), neighbors (limit 64; once at host h1) ["),
    ("limit-reached", "host h1 had more filters than mesh routing can announce (announced_filters), so"),
    ("limit-reached", "a publisher can keep (durable_filters), so subscribers had to send their filters again"),
    ("limit-reached", "200 a second"),
    ("congestion", "3 messages at hosts h1, h2: EVENT (2), SUB (1)"),
    ("congestion", "7 waiting events at host h2;"),
    ("congestion", "42 frames of host h3"),
    ("settings-mismatch", "host h3 had neighbors with a different node.lease"),
    ("limit-reached", "host h3 saw paths of up to 3 hops"),
    ("interface-changed", "changed: gone once at host h2 ["),
    ("storage-failed", "at host h3, because the event log could not be written: disk is full (1)"),
    ("dropped-records", "1,200 records could not be written at host h3"),
    ("dropped-records", "host h2 removed 900 low-priority records from before 16 s"),
    ("slow-disk", "1.7 s to sync at host h1"),
]


def test_each_incident_has_one_warning(result):
    for warning, (code, text) in zip(result.diagnostics, WARNINGS, strict=True):
        assert (warning.code, warning.level) == (code, "warning")
        assert text in str(warning)
        assert warning.format() in Summary.of_run(result).table(brief=True)
    assert list(map(Diagnostic.from_dict, result.tables.read("warnings").to_pylist())) == result.diagnostics


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("ratio_to_bound", "warnings"), [(1.0, 0), (0.99, 1)])
def test_a_saturated_channel_is_no_warning_if_the_events_arrive_in_time(result, ratio_to_bound, warnings):
    assert len(list(check_saturation(result.ingest.sums["channel_saturated"], ratio_to_bound, {}))) == warnings


@pytest.mark.parametrize(("fresh", "recovery", "shares"), [(0.3, 0.1, (75, 25)), (0.5, 0.0, (100, 0))])
def test_a_saturated_channel_is_a_warning_with_the_shares_of_airtime_if_the_bound_is_unknown(fresh, recovery, shares):
    rows = pd.DataFrame([{"node": 1, "seconds": 5.0, "fresh": fresh, "recovery": recovery}])
    [warning] = check_saturation(rows, math.nan, {})
    assert warning.message.endswith("took {} % of that airtime, and recovery {} %".format(*shares))


@pytest.mark.extended
def test_normal_protocol_events_are_metrics(result):
    assert (result.numbers["links_abandoned"], result.numbers["tables_repaired"]) == (1, 2)


@pytest.mark.expensive
def test_the_report_shows_the_warnings_after_the_headline_numbers(result):
    page = html.render(result)
    assert all(f"<li>{warning}</li>" in unescape(page) for warning in result.diagnostics)
    parts = ['class="cards"', 'bad" id="outcome"><strong>The disk filled up', 'id="warnings"', '<h2 id="delivery"']
    assert sorted(parts, key=page.index) == parts


DROPS = ["authenticated", "encrypted", "forged", "key", "unauthenticated", "unencrypted", "version"]
REJECTED = frame("node reason", (1, "unknown_signer"), (2, "unknown_signer"))


@pytest.mark.parametrize(
    ("counts", "text"),
    [
        ({"slow_sync": frame("node seconds", (1, 2.0), (2, 5.0), (3, 1.0))}, "up to 5.0 s to sync at hosts 1, 2, 3"),
        ({"diameter_exceeded": frame("node hops", (1, 4), (2, 9), (3, 5))}, "paths of up to 9 hops"),
        ({"records_lost": frame("node records", (1, 4), (2, 9))}, "13 records could not"),
        (
            {"records_thinned": frame("node records t", (1, 4, 70.0), (2, 9, 30.0))},
            "13 low-priority records from before 70 s",
        ),
        ({"storage_failed": frame("node error n", (1, "full", 2), (2, "full", 3))}, "written: full (5)"),
        ({"queueing": frame("node dropped", (1, 2), (2, 0), (3, 5))}, "dropped 7 waiting events at hosts 1, 3"),
        ({"settings_differ": frame("node key", (1, "root"), (1, "lease"))}, "node.lease, node.root or node.tree, so"),
        ({"identity_conflict": frame("node peer epochs n", (1, 2, [3, 3], 1))}, "with one boot epoch, beacons"),
        (
            {"limit_reached": frame("node name limit n", (1, "a", 8, 2), (1, "b", 9, 1), (2, "b", 9, 3))},
            "limit: b (limit 9; 4 times at hosts 1, 2), a (limit 8; 2 times at host 1)",
        ),
        (
            {"dropped": frame("reason datagrams", *[(reason, 1) for reason in [*DROPS, "duplicate"] * 2])},
            "version: " + ", ".join(f"{reason} (2)" for reason in DROPS) + ";",
        ),
        (
            {"event_rejected": REJECTED, "dropped": frame("reason datagrams", ("unknown_signer", 40))},
            "unknown_signer (2); only 2 of the 40 events have a record",
        ),
        ({"event_rejected": REJECTED, "dropped": frame("reason datagrams", ("unknown_signer", 2))}, "(2); unless"),
    ],
)
def test_a_warning_sums_the_counts_and_has_the_worst_value_of_all_hosts(counts, text):
    [warning] = check_incidents(defaultdict(tuple, counts), {})
    assert text in warning.text


def test_routine_limits_are_no_incidents():
    names = ["relay_retries", "dense_cell_replies", "offers_to_parent", "event_store"]
    limits = frame("node name limit n", *[(1, name, 8, 1) for name in names])
    assert list(check_incidents(defaultdict(tuple, limit_reached=limits), {})) == []
