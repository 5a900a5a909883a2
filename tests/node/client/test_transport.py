"""How a client finds and leaves its node's socket. Times are in seconds."""

import os
import socket
from unittest.mock import Mock

import pytest

from roamcast.node.client.core import Session
from roamcast.node.client.errors import ClientError
from roamcast.node.client.transport import MAX_SOCKET_PATH, RETRY_DELAY, WARNING_DELAY, Transport
from roamcast.node.host.control import paths
from roamcast.node.host.control.protocol import PROTOCOL, encode


@pytest.fixture
def listener(tmp_path, monkeypatch):
    """A socket that listens at node.sock in the working directory."""
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("node.sock")
        listener.listen()
        yield listener


def transport_to(path):
    session = Session("", True, None)
    return Transport(session, path), session


def test_a_client_says_once_that_it_waits_but_not_for_a_node_that_is_just_starting(listener, caplog):
    transport, session = transport_to("absent.sock")
    warnings = []
    for waited in (0, WARNING_DELAY - 0.5, WARNING_DELAY, 100):
        transport.advance(50 + waited)
        warnings.append(len(caplog.messages))
    assert warnings == [0, 0, 1, 1]
    assert str(session.timeout_error(100)).startswith("absent.sock: no node listens here (No such file or directory;")


def test_a_path_that_can_never_be_a_socket_fails_at_once(listener):
    transport, _ = transport_to("node.sock/below")
    transport.advance(0)
    with pytest.raises(ClientError, match=r"no node listens here \(Not a directory\); name a node's control socket"):
        transport.advance(0)


def test_without_a_path_the_first_default_socket_that_answers_is_taken(listener, monkeypatch):
    monkeypatch.setattr(paths, "search_path", lambda: ["absent.sock", "node.sock"])
    transport, session = transport_to(None)
    transport.advance(0)
    assert session.path == "node.sock"
    transport.close()


@pytest.mark.parametrize("length", [MAX_SOCKET_PATH, MAX_SOCKET_PATH + 1, 500])
def test_a_path_of_any_length_connects_without_blocking(listener, length):
    transport, _ = transport_to("." + "/" * (length - len(".node.sock")) + "node.sock")
    transport.advance(0)
    assert not transport.socket.getblocking()
    transport.close()


def test_closing_ends_the_connection_although_a_caller_watches_a_duplicate(listener):
    transport, _ = transport_to("node.sock")
    transport.advance(0)
    with transport.socket.dup() as watched, listener.accept()[0]:
        transport.close()
        assert watched.recv(1) == b""


def test_each_lost_connection_is_made_again_but_no_more_often_than_the_retry_delay(listener):
    transport, session = transport_to("later.sock")
    transport.advance(0)
    os.rename("node.sock", "later.sock")
    listener.setblocking(False)
    for now in (10, 20, 30):
        assert transport.advance(now)
        with listener.accept()[0] as node:
            assert "no node listens" not in str(session.timeout_error(1))
            node.sendall(encode({"roamcast": PROTOCOL}))
            while transport.advance(now):
                pass
            assert session.connected
        assert transport.advance(now)
        assert not session.connected
        assert not transport.advance(now + RETRY_DELAY / 2)
    assert session.reconnects == 2


def test_a_socket_that_the_user_may_not_open_fails_at_once(monkeypatch):
    monkeypatch.setattr("roamcast.node.client.transport._open", Mock(side_effect=PermissionError))
    transport, _ = transport_to("node.sock")
    transport.advance(0)
    with pytest.raises(ClientError, match="join its group"):
        transport.advance(0)
