"""The state file, and the protection of unrelated files."""

from functools import partial
from pathlib import Path

import pytest

from roamcast.node.host import DaemonError, identity
from roamcast.node.host.files import atomic_write, file_lock, lock_files
from roamcast.node.host.identity import claim_state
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
    claim_state(tmp_path / "state", 3)
    list(compact(segment))
    assert victim.read_text() == "mine"


def test_the_state_file_tells_whether_the_node_has_run_before(tmp_path):
    state = tmp_path / "deep/down/state"
    assert [claim_state(state, node) for node in (3, 3, 4, 4)] == [False, True, False, True]
    state.write_text("mine")
    with pytest.raises(DaemonError, match="not a node's state"):
        claim_state(state, 3)
    assert state.read_text() == "mine"


def test_a_write_that_fails_keeps_the_old_file_and_leaves_no_other(tmp_path):
    with atomic_write(tmp_path / "file", 0o600) as file:
        file.write(b"old")
    with pytest.raises(ZeroDivisionError), atomic_write(tmp_path / "file") as file:
        file.write(bytes(1 // 0))
    [path] = tmp_path.iterdir()
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"old", 0o600)


def test_a_node_gets_all_of_its_locks_or_none(tmp_path):
    files = {"journal": None, "output": Path("/dev/null"), "records": tmp_path / "a", "state": tmp_path / "b"}
    with file_lock(tmp_path / "b"):
        with pytest.raises(DaemonError, match="another running node .* `state=`"):
            lock_files(files)
        assert [path.name for path in tmp_path.iterdir()] == ["b.lock"]
    with lock_files(files):
        assert sorted(path.name for path in tmp_path.iterdir()) == ["a.lock", "b.lock"]
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("user", "variable", "folder"),
    [(0, "/state", "/var/lib"), (1000, "/state", "/state"), (1000, "relative", "/home/pi/.local/state")],
)
def test_each_id_has_its_own_state_in_its_users_folder(monkeypatch, user, variable, folder):
    monkeypatch.setattr("os.geteuid", lambda: user)
    monkeypatch.setenv("HOME", "/home/pi")
    monkeypatch.setenv("XDG_STATE_HOME", variable)
    assert identity.default_state(7) == Path(folder, "roamcast/node-7.json")
