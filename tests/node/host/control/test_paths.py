"""A node and its programs find each other without options."""

import os
import pwd
import signal
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from roamcast import Client, ClientError
from roamcast.node.host.control import paths, protocol
from tests.node.support.host.field_hosts import PATIENCE, as_root, environment, until
from tests.node.support.host.loopback_node import Node
from tests.support.command import here

NOBODY = pwd.getpwnam("nobody")


@pytest.fixture
def machine(monkeypatch):
    """Provide a folder that all users may enter, with the system's socket and the user's home."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        (folder := Path(name)).chmod(0o755)
        monkeypatch.setattr(paths, "SYSTEM_SOCKET", folder / "run/control.sock")
        monkeypatch.setenv("HOME", name)
        for variable in (paths.VARIABLE, "SUDO_UID"):
            monkeypatch.delenv(variable, raising=False)
        yield folder


@pytest.fixture
def start_node(machine):
    """Provide a function that runs `roamcast node` without --control, as this user on that machine."""
    started = []

    def start(number, **variables):
        node = Node(machine, str(number), number)
        program = (
            "from roamcast.node.host.control import paths; from roamcast.cli.__main__ import main; "
            f"paths.SYSTEM_SOCKET = paths.Path('{paths.SYSTEM_SOCKET}'); main()"
        )
        words = node.command()[4:]  # from "node" on
        variables = environment() | {paths.VARIABLE: ""} | variables
        with node.said.open("w") as said:
            node.process = subprocess.Popen([sys.executable, "-P", "-c", program, *words], env=variables, stderr=said)
        started.append(node)
        return node

    yield start
    for node in started:
        node.end(signal.SIGKILL)


def listen(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(path))
    listener.listen()
    listener.settimeout(PATIENCE)
    return listener


def test_a_user_has_an_own_socket_unless_the_service_folder_is_writable(machine, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    assert paths.default_socket() == machine / paths.USER_SOCKET
    assert paths.search_path() == [machine / paths.USER_SOCKET, paths.SYSTEM_SOCKET]
    paths.SYSTEM_SOCKET.parent.mkdir()
    assert paths.default_socket() == paths.SYSTEM_SOCKET
    monkeypatch.setenv(paths.VARIABLE, "given")
    assert paths.search_path() == [paths.default_socket()] == [Path("given")]


def test_a_program_under_sudo_also_tries_its_users_node(machine, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("SUDO_UID", str(NOBODY.pw_uid))
    assert paths.search_path() == [paths.SYSTEM_SOCKET, NOBODY.pw_dir / paths.USER_SOCKET]


def test_a_client_passes_a_stale_socket_and_outlasts_a_node_that_dies_at_its_start(machine, monkeypatch):
    monkeypatch.setattr(paths, "search_path", lambda: [machine / "stale", machine / "live"])
    listen(machine / "stale").close()
    with listen(machine / "live") as listener, ThreadPoolExecutor(1) as pool:
        connecting = pool.submit(Client)
        listener.accept()[0].close()
        with listener.accept()[0] as node:
            node.sendall(protocol.encode({"roamcast": protocol.PROTOCOL, "node": 7, "epoch": 1, "client": "a"}))
            with connecting.result() as client:
                assert client.node == 7


@pytest.mark.expensive
def test_programs_wait_for_a_starting_node_and_a_second_node_runs_without_the_socket(machine, start_node):
    listen(paths.default_socket()).close()
    start_node(1)
    with Client(timeout=PATIENCE) as client:
        assert client.node == 1
    second = start_node(2)
    until(lambda: "node 2, epoch" in second.said.read_text() or second.process.poll(), "no second node")
    assert "programs cannot reach it without --control" in second.said.read_text()
    assert second.end() == 0
    assert here("pub", "-r", "kind=door", cwd=machine).stdout.startswith("1.")
    assert "door" in here("sub", "-C", 1, "-W", PATIENCE, "*", cwd=machine).stdout
    assert here("status", cwd=machine).returncode == 0


@as_root
@pytest.mark.extended
def test_the_user_behind_sudo_reaches_the_node_and_others_get_advice(start_node):
    def connect_as(user):
        os.setegid(NOBODY.pw_gid)
        os.setgroups([])
        os.seteuid(user)
        try:
            Client(timeout=PATIENCE).close()
        finally:
            os.seteuid(0)
            os.setgroups(groups)
            os.setegid(group)

    group, groups = os.getegid(), os.getgroups()
    start_node(1, SUDO_UID=str(NOBODY.pw_uid))
    Client(timeout=PATIENCE).close()
    connect_as(NOBODY.pw_uid)
    with pytest.raises(ClientError, match="join its group"):
        connect_as(NOBODY.pw_uid - 1)
