"""Output files are replaced atomically, and never written through a link."""

import os
import resource

import pytest

from roamcast.emulation.rundir import RunDirectory
from roamcast.util.atomic_write import write_atomic


def test_a_file_is_replaced(tmp_path):
    path = tmp_path / "out"
    for content in (b"one", "zwei", b""):
        write_atomic(path, content)
        assert path.read_bytes() == (content if isinstance(content, bytes) else content.encode())
    assert os.listdir(tmp_path) == ["out"]
    assert path.stat().st_mode & 0o777 == 0o666 & ~_umask()
    write_atomic(path, "half a pair \ud800 of text")
    assert path.read_text() == "half a pair ? of text"


def _umask() -> int:
    old = os.umask(0)
    os.umask(old)
    return old


@pytest.mark.parametrize("kind", ["link", "dangling", "loop", "folder", "pipe"])
def test_only_regular_files_are_replaced(tmp_path, kind):
    path = tmp_path / "out.json"
    victim = tmp_path / "victim"
    if kind != "dangling":
        victim.write_text("mine")
    if kind in ("link", "dangling"):
        path.symlink_to(victim)
    elif kind == "loop":
        path.symlink_to(path)
    elif kind == "folder":
        path.mkdir()
    else:
        os.mkfifo(path)
    before = sorted(os.listdir(tmp_path))
    with pytest.raises(OSError, match="remove it"):
        write_atomic(path, "theirs")
    assert sorted(os.listdir(tmp_path)) == before
    assert not victim.exists() if kind == "dangling" else victim.read_text() == "mine"


def test_a_failed_write_keeps_the_old_file(tmp_path):
    path = tmp_path / "out"
    path.write_text("old")
    child = os.fork()
    if child == 0:
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))
        import signal

        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        try:
            write_atomic(path, b"x" * 5000)
        except OSError as error:
            os._exit(7 if error.filename == str(path) else 8)
        os._exit(9)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
    assert path.read_text() == "old"
    assert os.listdir(tmp_path) == ["out"]


def test_the_manifest_is_not_written_through_a_link(tmp_path):
    made = RunDirectory(tmp_path / "run", "", world="sim", now=lambda: 0.0)
    (tmp_path / "victim").write_text("mine")
    (tmp_path / "run" / "manifest.json").unlink()
    (tmp_path / "run" / "manifest.json").symlink_to(tmp_path / "victim")
    with pytest.raises(OSError):
        made.finish("complete", 1.0)
    assert (tmp_path / "victim").read_text() == "mine"
