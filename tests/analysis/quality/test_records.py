"""The warnings about hosts and times without records. For damaged lines, see test_warnings_rules.py."""

import math

import pytest

from roamcast.analysis.quality.records import check_coverage
from tests.analysis.support.in_memory import result_of, run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

NAN = math.nan
KILLED = {"manifest": {"outcome": "killed"}}
MESH_ROUTING = {"scenario": {"node": {"tree": "none"}}}
GAP = {"traffic_gaps": {1: (2, 8.0)}}


def last_records(changes):
    return {"last_by_node": dict.fromkeys((-1, 0, 1), 100.0) | changes}


def truncated(*rows):
    return {"truncated": frame("node t back", *rows).astype(float).astype({"node": int})}


INTACT = {
    "uptime": frame("node up down", (0, 0.0, 100.0), (1, 0.0, 20.0), (1, 30.0, 90.0)),
    "unrecorded": frame("source missing delivered"),
    **truncated(),
}
UNRECORDED = frame("source missing delivered", (0, 3, 1), (1, 2, 0), (1, 2, 1))


@pytest.mark.parametrize(
    ("run", "records", "parts", "text"),
    [
        ({}, {}, {}, None),
        ({}, {"counts": {}}, {}, "the run left no records"),
        ({}, {"nodes": [0]}, {}, "1 of 2 hosts are empty (h1)"),
        ({"missing_hosts": (1,)}, {"nodes": [0]}, {}, None),
        ({"manifest": {"never_up": [1]}}, {"nodes": [0]}, {}, None),
        ({}, {"nodes_without": {"node_started": [1]}}, {"uptime": INTACT["uptime"][:1]}, "no start record (1)"),
        ({}, {"nodes_without": {"node_started": [1]}}, {}, "begin after the start of the node (1)"),
        ({}, {"nodes_without": {"traffic": [1]}}, {}, None),
        (KILLED, {"nodes_without": {"traffic": [1]}}, {}, "did not report their traffic (1)"),
        ({}, GAP, {}, "host 1 (2 times, 8.0 s at most)"),
        (MESH_ROUTING, GAP, {}, None),
        ({"scenario": {"workload": {"roam": [1]}}}, GAP, {}, None),
        ({}, {}, {"unrecorded": UNRECORDED}, "7 publications are not on record (4 of host h1, 3 of host h0;"),
        (
            {},
            {},
            {"unknown_since": {0: 0.0, 1: 40.0}} | truncated((1, 40.0, NAN)),
            "host h0, host h1 from 40.0 s on is",
        ),
        ({}, {}, truncated((1, 95.0, NAN)), "host 1's records end at 95.0 s of 100.0 s"),
        ({"world": "field"}, {}, truncated((1, 95.0, NAN)), None),
        ({}, {}, truncated((1, 99.0, NAN)), None),
        ({}, {}, truncated((1, 99.0, 99.5)), "and it is back at 99.5 s"),
        ({"scenario": {"node": {"traffic_interval": 6.0}}}, {}, truncated((1, 99.0, NAN)), None),
        ({"scenario": {"node": {"traffic_interval": 7.0}}}, {}, truncated((1, 99.0, NAN)), "up to 7 s of its traffic"),
        ({}, last_records({-1: 97.0}), {}, None),
        ({}, last_records({-1: 96.0}), {}, "the world's records end at 96.0 s"),
        ({"world": "field"}, last_records({-1: 96.0}), {}, None),
        ({}, last_records({1: 50.0}), {}, "host 1's records end at 50.0 s of 90.0 s"),
        (MESH_ROUTING, last_records({1: 50.0}), {}, None),
    ],
)
def test_each_kind_of_missing_records_has_one_warning_unless_it_is_normal(run, records, parts, text):
    log = Log(2, 100.0)
    ingest = summary_of(log, **{"nodes": [0, 1], "counts": {"traffic": 9}} | last_records({}) | records)
    messages = [warning.message for warning in check_coverage(result_of(run_of(log, **run), ingest, **INTACT | parts))]
    assert [text in message for message in messages] == [True] * bool(text), messages


def test_truncated_hosts_are_listed_in_order_of_time_and_unrecorded_deliveries_are_summed():
    log = Log(2, 100.0)
    log.scenario["node"]["traffic_interval"] = 1.0
    ingest = summary_of(log, nodes=[0, 1], counts={"traffic": 9}, **last_records({}))
    parts = INTACT | {"unrecorded": UNRECORDED} | truncated((0, 80.0, NAN), (1, 20.0, 30.0))
    unrecorded, ends = check_coverage(result_of(run_of(log), ingest, **parts))
    assert unrecorded.message.endswith("though 2 of them reached clients")
    assert ends.message.endswith(
        "host 1's records end at 20.0 s of 100.0 s, and it is back at 30.0 s, host 0's records end at 80.0 s of 100.0 s"
    )
