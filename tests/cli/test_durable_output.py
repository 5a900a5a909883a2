"""`roamcast sub --catch-up` confirms only the events that its output has taken."""

import json
import os
import resource
import socket
import subprocess
import sys
from functools import partial

import pytest

from roamcast import Client
from roamcast.cli import durable_output
from roamcast.node.client.checkpoint_file import CheckpointFile
from tests.node.support.host.field_hosts import PATIENCE, environment, until
from tests.node.support.host.loopback_node import node, nodes
from tests.support.command import here

__all__ = ["node", "nodes"]  # fixtures

pytestmark = pytest.mark.extended

BACKLOG = 300
SLOW_READER = "import time\nfor _ in range(21): print(input()); time.sleep(0.02)"


@pytest.fixture
def sub(node, tmp_path):
    """Provide a function that starts the command, for which a backlog waits."""
    node.start()
    node.ready()
    with Client(node.socket, catch_up=tmp_path / "sub.db") as client:
        client.subscribe("n exists")
    with Client(node.socket) as client:
        for n in range(BACKLOG):
            client.publish({"n": n}, b"%04d" % n, synced=False)
    started = []

    def start(*words, **options):
        command = [sys.executable, "-P", "-m", "roamcast.cli", "sub", "--control", node.socket, "--catch-up", "sub.db"]
        started.append(
            subprocess.Popen([*command, *map(str, words), "n exists"], env=environment(), cwd=tmp_path, **options)
        )
        return started[-1]

    yield start
    for program in started:
        with program:
            program.kill()


def numbers(data):
    return [json.loads(line)["attributes"]["n"] for line in data.splitlines()]


@pytest.mark.parametrize("reader", [[sys.executable, "-c", SLOW_READER], ["head", "-n", "21"]], ids=["slow", "head"])
def test_each_start_continues_where_the_reader_of_the_pipe_has_ended(sub, reader):
    output = b""
    for _ in range(2):
        program = sub(stdout=subprocess.PIPE)
        with program.stdout:
            output += subprocess.run(reader, stdin=program.stdout, stdout=subprocess.PIPE, timeout=PATIENCE).stdout
        assert program.wait(PATIENCE) == 0
    output += sub("-C", BACKLOG - 42, stdout=subprocess.PIPE).communicate(timeout=PATIENCE)[0]
    assert numbers(output) == list(range(BACKLOG))


@pytest.mark.expensive_after(2)
@pytest.mark.parametrize("ending", ["close", "terminate", "deadline"])
def test_each_start_continues_where_the_reader_of_a_unix_socket_has_ended(sub, ending):
    output = b""
    for _ in range(2):
        reader, writer = socket.socketpair()
        reader.settimeout(PATIENCE)
        with writer:
            program = sub(*(["-W", 3] if ending == "deadline" else []), stdout=writer)
        with reader, reader.makefile("rb", buffering=0) as lines:
            output += b"".join(lines.readline() for _ in range(21))
            assert reader.recv(1)  # a part of the next event
            if ending == "terminate":
                program.terminate()
            if ending != "close":
                program.wait(PATIENCE)
        assert program.wait(PATIENCE) == 0
    output += sub("-C", 1, "-W", 3, stdout=subprocess.PIPE).communicate(timeout=PATIENCE)[0]
    assert numbers(output) == list(range(43))


def test_a_pipe_that_nobody_reads_does_not_outlast_the_deadline_and_takes_nothing(sub):
    sub("-W", 0.5, stdout=subprocess.PIPE).wait(PATIENCE)
    assert numbers(sub("-C", 1, stdout=subprocess.PIPE).communicate(timeout=PATIENCE)[0]) == [0]


@pytest.mark.parametrize("options", [[], ["--raw"]], ids=["lines", "raw"])
def test_a_full_output_keeps_whole_events_and_the_next_start_brings_the_rest(sub, tmp_path, options):
    filled = b"\n" * (1 << 20)  # so that the checkpoint stays below the limit
    path = tmp_path / "out"
    path.write_bytes(filled)
    limit = partial(resource.setrlimit, resource.RLIMIT_FSIZE, (len(filled) + 1001,) * 2)

    def written():
        data = path.read_bytes()[len(filled) :]
        return [int(data[start : start + 4]) for start in range(0, len(data), 4)] if options else numbers(data)

    with path.open("ab") as output:
        assert sub(*options, stdout=output, preexec_fn=limit).wait(PATIENCE) == 1
        assert 0 < len(written()) < BACKLOG
        assert sub(*options, "-C", BACKLOG - len(written()), stdout=output).wait(PATIENCE) == 0
    assert written() == list(range(BACKLOG))


@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("torn", [b'{"ev', b'{"event": "1.2.3", "attri', b"\0" * 50], ids=["start", "middle", "zeros"])
def test_a_file_gets_each_event_once_after_a_power_cut(sub, tmp_path, torn):
    """The cut has torn the last line, and has taken the checkpoint back."""
    path = tmp_path / "out"
    checkpoint = (tmp_path / "sub.db").read_bytes()
    with path.open("ab", buffering=0) as output:
        sub("-C", 100, stdout=output).wait(PATIENCE)
        output.write(torn)
        (tmp_path / "sub.db").write_bytes(checkpoint)
        sub(stdout=output)
        until(lambda: b'"n": %d' % (BACKLOG - 1) in path.read_bytes(), "the last event does not arrive")
    assert numbers(path.read_bytes()) == list(range(BACKLOG))


def test_a_torn_line_is_removed_from_a_file_that_also_gets_the_messages(sub, tmp_path):
    with (tmp_path / "out").open("ab", buffering=0) as output:
        output.write(b'{"event": "1.2.3", "attri')
        sub("-C", 1, stdout=output, stderr=output).wait(PATIENCE)
    message, event = (tmp_path / "out").read_bytes().splitlines()
    assert (message, numbers(event)) == (b"subscribed: n exists", [0])


def test_the_unfinished_line_of_another_program_stays(sub, tmp_path):
    with (tmp_path / "out").open("ab", buffering=0) as output:
        output.write(b"my notes")
        sub("-C", 1, stdout=output).wait(PATIENCE)
    notes, event = (tmp_path / "out").read_bytes().splitlines()
    assert (notes, numbers(event)) == (b"my notes", [0])


def test_no_event_is_confirmed_before_its_file_is_synced(sub, node, tmp_path, monkeypatch):
    steps = []
    confirm = CheckpointFile.confirm
    monkeypatch.setattr(os, "fdatasync", lambda descriptor: steps.append("sync"))
    monkeypatch.setattr(CheckpointFile, "confirm", lambda *arguments: (steps.append("confirm"), confirm(*arguments)))
    monkeypatch.setattr(durable_output, "SYNC_INTERVAL", 1e6)
    with (tmp_path / "out").open("ab") as file:
        monkeypatch.setattr(durable_output, "open_output", lambda has_lines: durable_output._File(file.fileno(), True))
        here("sub", "--control", node.socket, "--catch-up", "sub.db", "-C", 50, "n exists", cwd=tmp_path)
    assert steps == ["sync", "confirm"] * 2
