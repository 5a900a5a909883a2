"""The lease and the timer, with a program that is named like Java and merely waits."""

import os
import shutil
import subprocess
import sys
import time

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import server_lease
from roamcast.analysis.spark.server_lease import Lease
from tests.node.support.host.field_hosts import until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the shared server needs Linux")


@pytest.fixture
def folder(tmp_path):
    yield tmp_path / "spark"
    lease = Lease(tmp_path / "spark", wait=True)
    lease.stop_server()
    lease.release()


def start(folder, name="java"):
    program = folder.with_name(name)
    if not program.exists():
        program.symlink_to(shutil.which("sleep"))
    process = subprocess.Popen(["sleep", "600"], executable=program, env={server_lease.MARKER: str(folder)})
    # Popen can return before the kernel shows the new environment.
    until(lambda: process.pid in server_lease.processes(folder), "the process does not appear")
    return process


def use(folder, circumstances="same", idle_seconds=600):
    """Act as a command that ends in order. Return the server that it had to start, if any."""
    lease = Lease(folder, wait=True)
    lease.take_over(circumstances, idle_seconds)
    started = None if server_lease.java_pid(folder) else start(folder)
    lease.hand_back(circumstances)
    lease.release()
    return started


def test_only_a_command_in_the_same_circumstances_gets_the_same_server(folder):
    first = use(folder)
    assert use(folder) is None
    assert use(folder) is None
    second = use(folder, "other")
    assert first.wait(60) < 0
    assert second.poll() is None


def test_a_killed_server_is_replaced(folder):
    first = use(folder)
    first.kill()  # it stays a zombie, as in a container without an init
    os.waitid(os.P_PID, first.pid, os.WEXITED | os.WNOWAIT)
    assert use(folder).poll() is None
    first.wait()


def test_the_workers_end_with_their_command_and_other_servers_stay(folder):
    server = use(folder)
    worker = start(folder, "python")
    other = start(folder.with_name("spark2"), "python")
    try:
        use(folder)
        assert worker.wait(60) < 0
        assert server.poll() is other.poll() is None
    finally:
        other.kill()
        other.wait()


def test_an_idle_server_ends_and_leaves_no_files(folder):
    server = use(folder, idle_seconds=0.1)
    assert server.wait(60) < 0
    Lease(folder, wait=True).release()
    assert os.listdir(folder) == ["lock"]


@pytest.mark.extended
def test_an_earlier_commands_timer_spares_the_server(folder):
    server = use(folder, idle_seconds=4)
    time.sleep(2)  # the timer has started
    assert use(folder) is None
    with pytest.raises(subprocess.TimeoutExpired):
        server.wait(5)


def test_the_server_ends_with_a_command_that_does_not_hand_it_back(folder):
    server = use(folder)
    lease = Lease(folder, wait=True)
    lease.take_over("same", 600)
    assert server.poll() is None
    lease.release()
    assert server.wait(60) < 0


def test_the_server_ends_if_its_folder_is_deleted(folder):
    server = use(folder)
    folder.rename(folder.with_name("trash"))  # in one step, since the starting timer may add a file meanwhile
    assert server.wait(60) < 0


def test_one_command_at_a_time_has_the_lease(folder):
    for _ in range(2):
        lease = Lease(folder)
        with pytest.raises(BlockingIOError):
            Lease(folder)
        lease.release()


def test_a_folder_that_others_can_enter_or_redirect_is_refused(tmp_path):
    (tmp_path / "open").mkdir()
    (tmp_path / "open").chmod(0o755)
    (tmp_path / "private").mkdir(0o700)
    (tmp_path / "link").symlink_to("private")
    for name in ("open", "link"):
        with pytest.raises(PermissionError):
            Lease(tmp_path / name)


@pytest.mark.parametrize("text", ["ten", "-1", "nan"])
def test_a_malformed_idle_time_is_refused(text, monkeypatch):
    monkeypatch.setenv(server_lease.IDLE_VARIABLE, text)
    with pytest.raises(AnalysisError, match="ROAMCAST_SPARK_IDLE: found"):
        server_lease.idle_seconds()


@pytest.mark.parametrize(("text", "seconds"), [("", 600), ("0", 0), ("1.5", 90)])
def test_the_idle_time_is_given_in_minutes(text, seconds, monkeypatch):
    monkeypatch.setenv(server_lease.IDLE_VARIABLE, text)
    assert server_lease.idle_seconds() == seconds
