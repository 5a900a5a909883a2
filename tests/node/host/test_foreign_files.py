"""A node writes through no link, and appends only to files of its own kind."""

from __future__ import annotations

from functools import partial

import pytest

from roamcast.node.host import DaemonError
from roamcast.node.host.epoch import next_epoch
from roamcast.node.host.log_compaction import compact
from roamcast.node.host.logs import JournalFile, RecordLog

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
def test_what_a_power_cut_leaves_is_taken_up_with_a_word(tmp_path, capsys, writer, whole, torn):
    (path := tmp_path / "out").write_bytes(whole + torn)
    writer(path).close()
    assert path.read_bytes() == whole and ("cut short" in capsys.readouterr().err) == bool(torn)


@pytest.mark.parametrize("link", ["symlink_to", "hardlink_to"])
def test_scratch_files_are_made_anew(tmp_path, link):
    (victim := tmp_path / "victim").write_text("mine")
    (piece := tmp_path / "3.jsonl.1").write_bytes(LINE)
    for name in "state.new", "thinned":
        getattr(tmp_path / name, link)(victim)
    next_epoch(tmp_path / "state", 3)
    list(compact(piece, tmp_path / "thinned"))
    assert victim.read_text() == "mine"
