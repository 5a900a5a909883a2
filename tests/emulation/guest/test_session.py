"""A command's input, output and exit code on their way through a session. Both ends run on this machine."""

import os
import signal
import socket
import threading
from contextlib import contextmanager
from multiprocessing.connection import Connection

import pytest

from roamcast.emulation.guest import session


@contextmanager
def serving():
    """Yield the client's socket of a session whose guest sets the variable WHERE."""
    client, guest = socket.socketpair()
    thread = threading.Thread(target=session.serve, args=(guest, {"WHERE": "guest"}), daemon=True)
    thread.start()
    yield client
    thread.join(60)


def outcome(guest):
    outputs = {1: b"", 2: b""}
    while not isinstance(message := guest.recv(), int):
        outputs[message[0]] += message[1]
    return outputs[1].decode(), outputs[2].decode(), message


@pytest.mark.parametrize(
    ("command", "terminal", "inputs", "expected"),
    [
        (["sh", "-c", "pwd; cat; echo $WHERE $A >&2; exit 3"], None, [b"a", b"b", b""], ("/\nab", "guest a\n", 3)),
        (["no-such-program"], None, [], ("", "roamcast: no-such-program: No such file or directory\n", 127)),
        (["sh", "-c", "stty size >&2"], (30, 100), [], ("30 100\r\n", "", 0)),
    ],
)
def test_a_command_runs_as_the_client_asks(command, terminal, inputs, expected):
    environment = {"PATH": os.defpath, "WHERE": "outside", "A": "a"}
    with serving() as client, Connection(client.detach()) as guest:
        for message in [session.Request(command, environment, "/", terminal, None), *inputs]:
            guest.send(message)
        assert outcome(guest) == expected


def test_a_signal_reaches_the_command_and_gives_a_shells_exit_code():
    with serving() as client, Connection(client.detach()) as guest:
        guest.send(session.Request(["cat"], {"PATH": os.defpath}, "/", None, None))
        guest.send(b"ready")
        assert guest.recv() == (1, b"ready")
        guest.send(signal.SIGTERM)
        assert outcome(guest) == ("", "", 143)


def test_the_client_shows_each_output_in_its_place_and_notices_the_end_of_the_guest(monkeypatch, capfd):
    monkeypatch.setattr(session, "_in_foreground", lambda: False)  # the test's own input stays unread
    monkeypatch.setenv("A", "outside")
    with serving() as client:
        assert session.attach(client, ["sh", "-c", "echo $A; echo $B >&2; exit 4"], {"B": "given"}) == 4
    assert capfd.readouterr() == ("outside\n", "given\n")
    client, guest = socket.socketpair()
    guest.close()
    assert session.attach(client, ["true"], {}) == 137
