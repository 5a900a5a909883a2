"""Threat model, row 4: programs at the control socket of a real node process."""

import json
import socket
import stat

import pytest

from roamcast.node.client import Client
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import Node

BAD_REQUESTS = {
    "not UTF-8": b"\xff\xfe",
    "not JSON": b"subscribe x",
    "not an object": b"[]",
    "deep nesting": b"[" * 20_000,
    "unknown command": b'{"do": "reboot"}',
    "missing field": b'{"do": "subscribe"}',
    "wrong type": b'{"do": "subscribe", "filter": 7}',
    "bad filter": b'{"do": "subscribe", "filter": "x >"}',
    "misspelled operator": b'{"do": "subscribe", "filter": "x start with \\"a\\""}',
    "case-folded operator": b'{"do": "subscribe", "filter": "x \\u0131s 1"}',
    "infinite number": b'{"do": "publish", "attributes": {"x": 1e999}}',
    "lone surrogate": b'{"do": "publish", "attributes": {"x": "\\ud800"}}',
    "bad payload": b'{"do": "publish", "attributes": {}, "payload": "!"}',
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("node"))
    node.start()
    try:
        node.ready()
        yield node
    finally:
        assert node.end() == 0


def test_other_users_cannot_open_the_socket(node):
    assert not node.socket.stat().st_mode & stat.S_IRWXO


@pytest.mark.extended
@pytest.mark.parametrize("line", BAD_REQUESTS.values(), ids=BAD_REQUESTS)
def test_bad_request_gets_an_error_and_the_connection_survives(node, line):
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as replies:
        connection.settimeout(PATIENCE)
        connection.connect(str(node.socket))
        connection.sendall(line + b'\n{"do": "subscribe", "filter": "x = 1"}\n')
        _greeting, bad, good = (json.loads(replies.readline()) for _ in range(3))
    assert not bad["ok"]
    assert bad["error"]
    assert good["ok"]


def test_slow_reader_blocks_nobody_and_learns_of_its_losses(node):
    events = 100
    with Client(node.socket, PATIENCE) as slow, Client(node.socket, PATIENCE) as fast:
        for client in (slow, fast):
            client.subscribe("n exists")
        for number in range(events):
            event_id = fast.publish({"n": number}, bytes(32_000))
            assert fast.receive(PATIENCE).id == event_id
        slow.unsubscribe("n exists")  # the reply comes after all queued events
        received = sum(1 for _ in iter(lambda: slow.receive(1.0), None))
        assert fast.lost == 0 < slow.lost == events - received
