"""A field node's checksums show `collect` every line that was lost, changed or added."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio

from roamcast.emulation.field.collect import collect
from roamcast.emulation.field.logs import survey
from roamcast.node.config import NodeConfig
from roamcast.node.shell.logs import FieldRecords, pieces
from tests.system.test_collect import a_life

pytestmark = pytest.mark.usefixtures("quick_disk")


def live(path: Path, epoch: int = 100, until: int = 12, budget: int | None = None, crash: bool = False) -> None:
    """Write a life as a node does."""
    records = FieldRecords(path, 0, budget, None)
    for one in a_life(0, 1, epoch, until=until)[: -1 if crash else None]:
        records.append(one.pop("t"), one.pop("kind"), {key: one[key] for key in one if key != "node"})
        trio.run(records.keep)
    before = path.read_bytes()
    records.close()
    if crash:
        path.write_bytes(before + b'{"t":13.0,"no')


def doubts(path: Path) -> list[object]:
    return [one for life in survey(path, 0).lives for one in (*life.altered, *[life.name] * life.lacks_checksums)]


@pytest.mark.parametrize("budget", [None, 200_000, 60_000])
@pytest.mark.parametrize("crash", [False, True])
def test_what_a_node_wrote_fits(tmp_path, budget, crash):
    path = tmp_path / "0.jsonl"
    for epoch in (100, 101, 102):
        live(path, epoch, until=101, budget=budget, crash=crash)
    assert bool(pieces(path)) == (budget is not None) and doubts(path) == []
    for piece in [*pieces(path), path]:
        piece.write_bytes(piece.read_bytes().replace(b"\n", b"\r\n"))
    assert doubts(path) == []


DAMAGE = {
    "lost": lambda lines, k: lines[:k] + lines[k + 1 :],
    "twice": lambda lines, k: lines[: k + 1] + lines[k:],
    "changed": lambda lines, k: [*lines[:k], lines[k].replace(b'"t":', b'"t":1'), *lines[k + 1 :]],
    "swapped": lambda lines, k: [*lines[: k - 1], lines[k], lines[k - 1], *lines[k + 1 :]],
    "lost with a checksum": lambda lines, k: lines[:k] + lines[k + 8 :],
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_damage_to_any_line_is_found(tmp_path, damage):
    path = tmp_path / "0.jsonl"
    live(path)
    lines = path.read_bytes().splitlines(keepends=True)
    for k in range(1, len(lines) - 8 * (damage == "lost with a checksum")):
        if b"checksum" not in lines[k]:
            path.write_bytes(b"".join(DAMAGE[damage](lines, k)))
            assert doubts(path), lines[k]


def notes(path: Path, out: Path) -> list[str]:
    return [note for note in collect([path], out, NodeConfig()).notes if "checksum" in note]


def test_collect_names_the_time_of_the_damage_and_leaves_the_checksums_out(tmp_path):
    path = tmp_path / "0.jsonl"
    live(path)
    assert notes(path, tmp_path / "sound") == []
    assert "checksum" not in (tmp_path / "sound" / "nodes" / "0.jsonl").read_text()
    path.write_text(path.read_text().replace('"1.100.6","hops":1', '"1.100.6","hops":2'))
    (note,) = notes(path, tmp_path / "changed")
    assert note.startswith("node 0: its checksums do not fit from 4.0 to 7.0 s")


@pytest.mark.parametrize("only_last", [False, True])
def test_a_piece_without_checksums_is_named_although_later_ones_have_some(tmp_path, only_last):
    path = tmp_path / "0.jsonl"
    live(path, until=101, budget=200_000)
    for piece in pieces(path):
        whole = piece.read_bytes()
        lines = whole.splitlines(keepends=True)
        piece.write_bytes(b"".join(lines[:-1] if only_last else [one for one in lines if b"checksum" not in one]))
        assert doubts(path) == [(0, 100)]
        piece.write_bytes(whole)


@pytest.mark.parametrize("crash", [False, True])
def test_records_without_checksums_are_named(tmp_path, crash):
    path = tmp_path / "0.jsonl"
    live(path, crash=crash)
    path.write_text("".join(line for line in path.read_text().splitlines(True) if "checksum" not in line))
    (note,) = notes(path, tmp_path / "run")
    assert note.startswith("node 0: records lack checksums")
