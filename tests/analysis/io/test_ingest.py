"""Record files give the same tables and summary wherever they are split."""

import json
import random

import pyarrow as pa
import pytest

from roamcast.analysis.io import splits
from roamcast.analysis.io.ingest import to_frame
from tests.analysis.support.ingest import ingest_text


def traffic(t: float, node: int = 0) -> bytes:
    fields = {"sent": [], "received": [], "dropped": [], "datagrams_sent": 0, "datagrams_received": 0}
    return json.dumps({"t": t, "node": node, "kind": "traffic", **fields}).encode() + b"\n"


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    ("partition_bytes", "block_bytes"), [(10**6, 10**6), (900, 10**6), (10**6, 1), (333, 50), (61, 1000)]
)
def test_splits_and_blocks_do_not_change_the_result(tmp_path, monkeypatch, partition_bytes, block_bytes):
    monkeypatch.setattr(splits, "BLOCK_BYTES", block_bytes)
    rng = random.Random(7)
    lines = [rng.choice([b"", b"\n", b"  "]) + traffic(t)[:-1] + rng.choice([b"\n", b"\r\n"]) for t in range(20)]
    for line in (b'{"t":1,"node":0,"kind":"\xff"}\n', b"x" * 200 + b"\n", traffic(1, node=5)):
        lines.insert(rng.randrange(20), line)
    ingest, tables = ingest_text(tmp_path, b"".join(lines) + traffic(20)[:30], partition_bytes)
    assert (ingest.counts, ingest.unknown, ingest.nodes, ingest.last) == ({"traffic": 20}, {}, [0], 19)
    assert (ingest.malformed, ingest.torn, ingest.misplaced) == ({"0.jsonl": 3}, 1, {"0.jsonl": 1})
    rows = tables.read("traffic").to_pylist()
    positions = [tuple(row["line"].values()) for row in rows]
    assert [row["t"] for row in rows] == list(range(20))
    assert positions == sorted(set(positions))


@pytest.mark.parametrize("partition_bytes", [10**6, 200])
def test_a_faulty_field_is_named_with_its_kind(tmp_path, partition_bytes):
    ended = {"node": 0, "kind": "repair_ended", "cause": "merge", "outcome": "joined", "seconds": 1.0}
    changes = [{"attempts": 1}, {}, {}, {"attempts": -1}, {"attempts": "one"}]
    text = "".join(json.dumps({"t": t} | ended | change) + "\n" for t, change in enumerate(changes))
    ingest, _ = ingest_text(tmp_path, text.encode(), partition_bytes)
    assert ingest.defects == {
        "repair_ended.attempts is missing": 2,
        "repair_ended.attempts is invalid": 1,
        "repair_ended.attempts has the wrong type": 1,
    }
    assert ingest.tables["repair_ended"]["attempts"].tolist() == [1]


def test_an_endless_line_is_truncated(tmp_path, monkeypatch):
    monkeypatch.setattr(splits, "BLOCK_BYTES", 64)
    monkeypatch.setattr(splits, "MAX_LINE_BYTES", 128)
    (tmp_path / "0.jsonl").write_bytes(b"first\n" + bytes(10_000) + b"\nlast\n")
    [partition] = splits.partition_files([tmp_path / "0.jsonl"])
    first, zeros, last = (line for block in splits.read_blocks(partition) for line in block.text.tolist())
    assert (first, last) == (b"first", b"last")
    assert len(zeros) <= 64 + 128


@pytest.mark.extended
@pytest.mark.parametrize(
    ("times", "jumps", "gaps"),
    [
        ([1, 20, 3, 40, 5, 60], {"0.jsonl": 2}, {0: (3, 55.0)}),
        ([1, 2, 3, 50, 51, 52], {}, {0: (1, 47.0)}),
        ([1, 2, 30, 4, 5, 6], {"0.jsonl": 1}, {0: (1, 28.0)}),
        ([1, 2, 3, 2.5, 5, 15], {}, {}),
    ],
)
def test_clock_jumps_and_gaps_are_found_across_splits(tmp_path, times, jumps, gaps):
    for size in (10**6, 400, 100):
        ingest, _ = ingest_text(tmp_path / str(size), b"".join(map(traffic, times)), size, max_gap=10.0)
        assert (ingest.clock_jumps, ingest.traffic_gaps) == (jumps, gaps)


def test_a_missing_text_is_none_and_a_missing_number_is_nan():
    frame = to_frame(pa.table({"text": ["a", None], "number": [1, None]}))
    assert frame["text"].tolist() == ["a", None]
    assert frame["number"].isna().tolist() == [False, True]
