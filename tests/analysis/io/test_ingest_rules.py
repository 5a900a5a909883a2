"""Gaps, jumps and repeats in the files of three nodes, which one partition or several may hold."""

import json

import pytest

from roamcast.analysis.io import ingest, splits
from roamcast.analysis.io.warehouse import RunTables

MAX_GAP = 4.0
TRAFFIC = {"kind": "traffic", "sent": [], "received": [], "dropped": [], "datagrams_sent": 0, "datagrams_received": 0}
STARTED = {"kind": "node_started", "epoch": 1, "version": "1"}
DELIVERED = {"kind": "delivered", "client": "a", "event": "0.1.1", "hops": 1, "published": 1.0, "recovered": False}
FILES = [
    [(0, STARTED), (4, TRAFFIC), (13, TRAFFIC), (18, TRAFFIC), (40, STARTED | {"epoch": 2}), (41, TRAFFIC)],
    [(50, TRAFFIC), (52, TRAFFIC), (51.5, TRAFFIC), (53, TRAFFIC), (49, TRAFFIC), (50.5, {"kind": "novel"})],
    [(1, STARTED), (1, STARTED), (2, DELIVERED), (2, DELIVERED)],
]


@pytest.fixture(scope="module", params=[10**6, 700])
def summary(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("nodes")
    paths = [folder / f"{node}.jsonl" for node in range(3)]
    for node, records in enumerate(FILES):
        paths[node].write_text("".join(json.dumps({"t": t, "node": node} | fields) + "\n" for t, fields in records))
    tables = RunTables(folder / "tables", "test")
    partitions = splits.partition_files(paths, request.param)
    parts = [ingest.parse_splits(files, tables, part, MAX_GAP) for part, files in enumerate(partitions)]
    return ingest.merge_partitions(partitions, parts, tables, MAX_GAP)


def test_a_gap_between_reports_is_within_one_incarnation_and_one_file(summary):
    assert summary.traffic_gaps == {0: (2, 9)}


def test_only_a_large_step_back_within_a_file_is_a_clock_jump(summary):
    assert summary.clock_jumps == {"1.jsonl": 1}
    assert (summary.last, summary.last_by_node) == (53, {0: 41, 1: 53, 2: 2})


def test_a_repeated_start_is_left_out_but_a_repeated_delivery_counts(summary):
    assert (summary.duplicates, summary.double_deliveries) == ({"2.jsonl": 1}, {"2.jsonl": 1})
    assert (summary.counts, summary.unknown) == ({"node_started": 3, "traffic": 9, "delivered": 2}, {"novel": 1})
    assert (summary.nodes_without["traffic"], summary.nodes_without["node_started"]) == ([2], [1])


def test_a_segment_ends_before_the_next_start(summary):
    own = summary.segments[summary.segments["node"] == 0]
    assert own["last"].tolist() == [18, 41]
