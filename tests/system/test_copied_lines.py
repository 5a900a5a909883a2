"""Lines that a bad copy repeated count once, for `collect` and for the analysis, wherever a file is cut into tasks."""

from __future__ import annotations

from pathlib import Path

import pyarrow.parquet as pq
import pytest

from roamcast.analysis import ingest, portion, remarks
from roamcast.analysis import run as runs
from roamcast.analysis.local import Local
from roamcast.emulation import records
from roamcast.emulation.field.collect import collect
from roamcast.node import schema
from roamcast.node.schema.copies import FAULTY, ONCE
from tests.system.test_collect import WALK, a_life, line_of, record, write
from tests.system.test_collect_forged import delivery, with_records
from tests.system.test_collect_notes import reporting

AGAIN = record(4.5, 0, "duplicate", event="1.100.4", link=None)  # a sound node may write it twice
LIFE = with_records(a_life(0, None, until=8), *reporting(0, range(1, 9))[2:], delivery(4.2, "1.100.4", 4), AGAIN, AGAIN)
TRAFFIC = next(k for k, one in enumerate(LIFE) if one["kind"] == "traffic")
COPIED = {
    "nothing": LIFE,
    "a report": LIFE[: TRAFFIC + 1] + LIFE[TRAFFIC:],
    "the start": LIFE[:1] + LIFE,
    "a block": LIFE[:16] + LIFE[8:],
    "a block, later": LIFE[:-1] + LIFE[8:16] + LIFE[-1:],
    "the end": LIFE + LIFE[-5:],
    "a first try": LIFE[:12] + LIFE,
    "the file": LIFE + LIFE,
}


def ingested(folder: Path, lines: list[dict], tasks: int, monkeypatch) -> tuple[ingest.Ingest, dict[str, list]]:
    context = Local()
    context.defaultParallelism = tasks
    monkeypatch.setattr(ingest, "LEAST", 1)
    monkeypatch.setattr(portion, "BLOCK", 1000)
    folder.mkdir(exist_ok=True)
    (folder / "0.jsonl").write_bytes(b"".join(map(line_of, lines)))
    found = ingest.ingest(context, [folder / "0.jsonl"], folder)
    return found, {path.stem: sorted(pq.read_table(path)["t"].to_pylist()) for path in folder.glob("*.parquet")}


@pytest.mark.parametrize("lines", COPIED.values(), ids=COPIED)
def test_collect_leaves_copies_out_and_counts_them(tmp_path, lines):
    found, copies = collect([write(tmp_path / "in", n0=lines)], tmp_path / "run"), len(lines) - len(LIFE)
    assert list(records.read(tmp_path / "run" / "nodes" / "0.jsonl")) == LIFE and found.left_out == copies
    assert any("of node 0 left out: the same as earlier lines" in note for note in found.notes) == bool(copies)


@pytest.mark.parametrize("tasks", [1, 5])
@pytest.mark.parametrize("lines", COPIED.values(), ids=COPIED)
def test_the_analysis_leaves_copies_out_and_counts_them(tmp_path, monkeypatch, lines, tasks):
    found, tables = ingested(tmp_path, lines, tasks, monkeypatch)
    assert tables == {one["kind"]: [r["t"] for r in LIFE if r["kind"] == one["kind"]] for one in LIFE}
    assert found.sums["datagrams"]["datagrams_sent"].sum() == 8 and not found.back and not found.doubled
    assert found.copied == ({} if lines is LIFE else {"0.jsonl": len(lines) - len(LIFE)})


@pytest.mark.parametrize("tasks", [1, 2])
def test_a_copy_is_found_if_a_task_ends_between_the_two(tmp_path, monkeypatch, tasks):
    found, tables = ingested(tmp_path, [LIFE[TRAFFIC]] * 2, tasks, monkeypatch)
    assert found.copied == {"0.jsonl": 1} and tables == {"traffic": [1]}


def test_two_deliveries_in_one_instant_both_count_and_are_named(tmp_path, monkeypatch):
    lines = with_records(LIFE, delivery(4.2, "1.100.4", 4), LIFE[TRAFFIC])
    found, tables = ingested(tmp_path / "in", lines, 1, monkeypatch)
    collect([tmp_path / "in" / "0.jsonl"], tmp_path / "run")
    said = "\n".join(remarks.about_logs(runs.read(tmp_path / "run"), found))
    assert tables["delivered"] == [4.2, 4.2] and "deliveries stand twice at one instant in 0.jsonl (1)" in said
    assert "as after a bad copy, were left out: 0.jsonl (1)" in said


def test_equal_lines_of_two_lives_are_no_copies(tmp_path):
    lives = a_life(0, None, until=8) + a_life(0, None, epoch=101, until=8)
    assert not collect([write(tmp_path / "in", n0=lives)], tmp_path / "run").left_out


def test_a_second_life_with_the_same_epoch_is_no_copy(tmp_path):
    lives = a_life(0, None, until=8) + a_life(0, None, wall=WALK + 100, until=8)
    found = collect([write(tmp_path / "in", n0=lives, n1=a_life(1, None))], tmp_path / "run")
    assert found.lives_left_out == {(0, 100): "two lives of its node have this epoch"}


def test_the_kinds_exist():
    assert schema.records().keys() >= ONCE | FAULTY


@pytest.mark.parametrize("line", [AGAIN, record(4.5, 0, "refused", what="neighbors", limit=64)])
@pytest.mark.parametrize("times", [1, 3])
def test_collect_names_equal_lines_that_a_node_may_have_written(tmp_path, line, times):
    lines = with_records(a_life(0, None, until=8), *[line] * times)
    collect([write(tmp_path / "in", n0=lines)], tmp_path / "run")
    said = [note for note in runs.read(tmp_path / "run").notes if "twice at one instant" in note]
    assert [f"({line['kind']} 2)" in note for note in said] == [True] * (times > 1)
