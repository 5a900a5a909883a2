"""Building and starting the guest, without a real kernel."""

import fcntl
import os
import platform
import socket
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.cli.main import main
from roamcast.emulation.guest import cache, machine, packages, session, uml
from roamcast.emulation.guest.world import GuestRun
from roamcast.emulation.realtime.live import NotLive
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.worlds.base import Refusal
from roamcast.emulation.worlds.mininet import installation

PAIR = '[run]\nduration = 60\n[mobility]\nmodel = "static"\npositions = [[0, 0], [9, 0]]\n'
RUN = ("run", "s.toml", "--virtual-time", "--no-analysis", "--out", "run", "--world", "netns")
COMMAND = ("guest", "run", "true")
x86 = pytest.mark.skipif(platform.machine() != "x86_64", reason="the guest needs x86-64")


@pytest.fixture(autouse=True)
def empty_cache(tmp_path, monkeypatch):
    """Nothing is built, and the kernel's source is out of reach."""
    monkeypatch.setattr(packages, "_apt", lambda *_: "'http://127.0.0.1:1/a' linux-source-6.1_1.deb 9 SHA256:00")
    monkeypatch.setattr(installation, "missing", list)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.chdir(tmp_path)
    Path("s.toml").write_text(PAIR)


@pytest.fixture
def refused(capsys):
    def sentence(*words: str) -> str:
        assert main(words) == 2
        return capsys.readouterr().err

    return sentence


@x86
def test_a_build_without_a_compiler_names_the_packages(refused, monkeypatch):
    monkeypatch.setattr(cache.programs, "which", lambda program: None)
    output = refused("guest", "build")
    assert "apt install gcc make" in output
    assert not cache.root().exists()


@x86
@pytest.mark.parametrize(("space", "fragment"), [(10**18, "free some space"), (0, "check the network")])
def test_a_build_without_space_or_network_leaves_nothing(refused, monkeypatch, space, fragment):
    monkeypatch.setattr(uml, "TOOLS", {})
    monkeypatch.setattr(uml, "DISK_SPACE", space)
    assert fragment in refused("guest", "build")
    assert not any(cache.root().glob("*"))


@pytest.mark.extended
@x86
@pytest.mark.needs("make")
def test_a_failed_build_names_its_error_and_the_next_one_continues(refused, monkeypatch):
    """A makefile of a few lines takes the place of the kernel's source."""
    for name, value in {"TOOLS": {}, "downloads": list, "DISK_SPACE": 0}.items():
        monkeypatch.setattr(uml, name, value)
    tree = cache.folder().with_suffix(".unfinished") / "source"
    for name, _, _ in uml.EDITS:
        (tree / name).parent.mkdir(parents=True)
        (tree / name).touch()
    (tree / "Makefile").write_text("allnoconfig:\n\tcp wanted.config .config\nlinux: part\n\tcp part linux\n")
    assert "No rule to make target 'part'" in refused("guest", "build")
    assert "`roamcast guest build`" in refused("guest", "run", "true")
    (tree / "part").touch()
    other = os.open(tree.parent, os.O_RDONLY)
    fcntl.flock(other, fcntl.LOCK_EX)
    assert "wait for it to finish" in refused("guest", "build")
    os.close(other)
    assert main(["guest", "build"]) == 0
    assert list(cache.root().iterdir()) == [cache.folder()]


@pytest.mark.parametrize(
    ("words", "fragment"),
    [
        ((), "with world sim"),
        (("--world", "netns"), "`roamcast guest build`"),
    ],
)
def test_virtual_time_is_refused_where_it_cannot_work(refused, words, fragment):
    assert fragment in refused("run", "s.toml", "--virtual-time", "--no-analysis", *words)
    assert not Path("runs").exists()


@x86
@pytest.mark.parametrize("name", ["a b", "a:b"])
def test_a_cache_that_make_cannot_use_is_refused_before_the_download(refused, monkeypatch, name):
    monkeypatch.setattr(uml, "TOOLS", {})
    Path(name).mkdir()
    Path("roamcast").symlink_to(name)
    assert "spaces or colons" in refused("guest", "build")
    assert not os.listdir(name)


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("words", [RUN, COMMAND])
@pytest.mark.parametrize(
    ("kernel", "fragment"),
    [("/bin/false", "(exit code 1)"), ("/dev/null", "Permission denied"), ("gone", "No such file")],
)
def test_a_damaged_guest_is_named_and_leaves_nothing(refused, words, kernel, fragment):
    cache.folder().mkdir(parents=True)
    (cache.folder() / "linux").symlink_to(kernel)
    output = refused(*words)
    assert fragment in output
    assert f"{cache.folder()} is damaged" in output
    assert not Path("run").exists()


@pytest.mark.parametrize("words", [RUN, COMMAND])
def test_an_unusable_temporary_folder_is_refused(refused, monkeypatch, words):
    cache.folder().mkdir(parents=True)
    monkeypatch.setattr(machine, "TEMPORARY", "/proc")
    assert "/proc: cannot write the guest's files" in refused(*words)
    assert not Path("run").exists()


def test_a_deleted_working_directory_is_refused(refused):
    os.mkdir("gone")
    os.chdir("gone")
    os.rmdir("../gone")
    assert "cannot enter the current folder" in refused(*COMMAND)


def test_a_file_that_the_guest_cannot_see_is_refused(refused):
    Path("s.toml").write_text(PAIR + '[mininet]\ntopology = "/proc/version"\n')
    assert "/proc/version: the guest cannot see it" in refused(*RUN[:-1], "mininet", "--allow-commands")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as two users")
def test_exec_sends_nothing_to_the_guest_of_another_user():
    os.mkdir("control")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(session.SOCKET)
        listen = "import os, socket; os.setuid(65534); socket.socket(fileno=0).listen()"
        subprocess.run([sys.executable, "-S", "-c", listen], stdin=listener, check=True)
        end = session.connect(Path())
        with listener.accept()[0] as stranger:
            stranger.shutdown(socket.SHUT_WR)
            with pytest.raises(NotLive, match="belongs to user 65534"):
                session.attach(end, ["true"], {})
            assert stranger.recv(1) == b""


def test_a_folder_that_cannot_hold_the_sockets_is_refused(tmp_path):
    scenario = topologies.load(Path("s.toml"), {"run.world": "netns"})
    run = GuestRun(scenario, scenario.movement(), None, print, paced=True)
    directory = RunDirectory(tmp_path / "run", "", world="netns", now=run.now)
    (directory.path / "control").touch()
    with pytest.raises(Refusal, match="cannot be shared with the guest .*`out=`"):
        run.run(directory)


@pytest.mark.extended
@x86
@pytest.mark.needs("make")
def test_a_build_accepts_a_tarball_of_the_tested_series_only(refused, monkeypatch):
    monkeypatch.setattr(uml, "TOOLS", {})
    monkeypatch.setattr(uml, "DISK_SPACE", 0)
    Path("Makefile").write_text("allnoconfig:\n\tcp wanted.config .config\nlinux:\n\ttouch linux\n")
    for version in ("6.12.1", "6.1.200"):
        with tarfile.open(f"linux-{version}.tar.gz", "w:gz") as tarball:
            for name in ("Makefile", *(edit[0] for edit in uml.EDITS)):
                tarball.add("Makefile", f"linux-{version}/{name}")
    assert "no source tarball of Linux 6.1" in refused("guest", "build", "--source", "linux-6.12.1.tar.gz")
    assert main(["guest", "build", "--source", "linux-6.1.200.tar.gz"]) == 0
    assert cache.is_built()
