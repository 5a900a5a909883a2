"""The state file, and the protection of unrelated files."""

from __future__ import annotations

import time
from functools import partial

import pytest

from roamcast.node.host import DaemonError
from roamcast.node.host.epoch import next_epoch
from roamcast.node.host.recording.log_compaction import compact
from roamcast.node.host.recording.logs import JournalFile, RecordLog

LINE = b'{"t":1.0,"node":3,"kind":"datagram_heard"}\n'
writers = pytest.mark.parametrize("writer", [partial(RecordLog, node=3), JournalFile, partial(JournalFile, budget=4)])


@writers
@pytest.mark.parametrize("content", [None, b"", LINE])
def test_a_link_is_refused(tmp_path, writer, content):
    if content is not None:
        (tmp_path / "victim").write_bytes(content)
    (tmp_path / "out").symlink_to("victim")
    before = set(tmp_path.iterdir())
    with pytest.raises(DaemonError, match=r"symbolic link.*give another path"):
        writer(tmp_path / "out")
    assert set(tmp_path.iterdir()) == before


@writers
@pytest.mark.parametrize("content", [b"mine", b"[node]\nid = 3\n", b'{"node": 3, "epoch": 5}', b"\x89PNG\0\0\n\1"])
def test_a_file_of_another_kind_is_refused_and_kept(tmp_path, writer, content):
    (path := tmp_path / "out").write_bytes(content)
    with pytest.raises(DaemonError, match="something other than"):
        writer(path)
    assert path.read_bytes() == content


@pytest.mark.parametrize("writer", [partial(RecordLog, node=3), JournalFile])
@pytest.mark.parametrize("whole", [b"", LINE, b"damaged\n" + LINE])
@pytest.mark.parametrize("torn", [b"", b"{", LINE[:20], bytes(512), b'{"' + bytes(9)], ids=len)
def test_a_partial_line_is_removed_with_a_warning(tmp_path, capsys, writer, whole, torn):
    (path := tmp_path / "out").write_bytes(whole + torn)
    writer(path).close()
    assert path.read_bytes() == whole
    assert ("is incomplete" in capsys.readouterr().err) == bool(torn)


@pytest.mark.parametrize("link", ["symlink_to", "hardlink_to"])
def test_stale_temporary_files_are_replaced(tmp_path, link):
    (victim := tmp_path / "victim").write_text("mine")
    (segment := tmp_path / "3.jsonl.1").write_bytes(LINE)
    for name in ".state.new", ".3.jsonl.1.new":
        getattr(tmp_path / name, link)(victim)
    next_epoch(tmp_path / "state", 3)
    list(compact(segment))
    assert victim.read_text() == "mine"


def test_the_epoch_increases_at_every_start_with_and_without_a_clock(tmp_path, monkeypatch, capsys):
    state = tmp_path / "deep/down/state"
    first = next_epoch(state, 3)
    assert abs(first - time.time()) < 60
    monkeypatch.setattr(time, "time", lambda: 0.0)  # a Pi without a clock
    assert [next_epoch(state, 3) for _ in range(3)] == [first + 1, first + 2, first + 3]
    assert next_epoch(tmp_path / "fresh", 3) == 1
    with pytest.raises(DaemonError, match="the state of node 3"):
        next_epoch(state, 4)
    for damaged in ('{"node": 3, "epoch": "x"}', '{"node": 3, "epoch": 900, "epoch": 3}'):
        state.write_text(damaged)
        with pytest.raises(DaemonError, match="not a node's state"):
            next_epoch(state, 3)
