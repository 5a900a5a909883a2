"""How the callers of one client wait. The tests advance each call by hand, and play the node. Times are in seconds."""

import json
import math
import os
import socket
from contextlib import closing

import pytest

from roamcast.node.client import base
from roamcast.node.client.base import BaseClient, Waiter
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError, ClientError
from roamcast.node.client.transport import RETRY_DELAY
from roamcast.node.host.control.protocol import PROTOCOL, encode

TIMEOUT = 4.0
GREETING = {"roamcast": PROTOCOL, "node": 3, "epoch": 7, "client": "a"}
EVENT = {"event": "1.1.1", "attributes": {}, "payload": "", "hops": 0, "published": 0.0}
OK = {"ok": True}


class ManualWaiter(Waiter):
    is_awake = False

    def wake(self):
        self.is_awake = True


class ManualClient(BaseClient):
    _create_waiter = ManualWaiter


class Call:
    """A call that has run until it must wait. `waiter` is None once it has returned its `result`."""

    def __init__(self, steps):
        self._steps = steps
        self.resume()

    def resume(self):
        try:
            self.waiter = next(self._steps)
        except StopIteration as end:
            self.waiter = None
            self.result = end.value

    def cancel(self):
        self._steps.close()


class Node:
    """The other end of a client's socket, and the client's clock."""

    def __init__(self, listener):
        self.time = 100.0
        self.connection = None
        self._listener = listener

    def connect(self, **options):
        self.client = ManualClient(self._listener.getsockname(), TIMEOUT, **options)
        connecting = Call(self.client._connecting())
        self.connection, _ = self._listener.accept()
        self.send(GREETING)
        connecting.resume()
        assert connecting.waiter is None
        return self.client

    def send(self, *lines):
        self.connection.sendall(b"".join(map(encode, lines)))

    def requests(self):
        """Return the operations of the requests that have arrived since the last call."""
        try:
            data = self.connection.recv(1 << 16, socket.MSG_DONTWAIT)
        except BlockingIOError:
            return []
        return [json.loads(line)["do"] for line in data.splitlines()]

    def request(self, operation, extra_timeout=0.0):
        return Call(self.client._requesting({"do": operation}, extra_timeout))

    def receive(self, timeout=None, confirm=True):
        return Call(self.client._receiving(timeout, confirm))


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # a socket's path must be short
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("node.sock")
        listener.listen()
        node = Node(listener)
        monkeypatch.setattr(base, "monotonic", lambda: node.time)
        yield node
        node.client.close()
        node.connection.close()


def test_one_caller_watches_the_socket_and_the_earliest_other_takes_over_when_it_leaves(node):
    node.connect()
    leader, second, third = [node.receive() for _ in range(3)]
    assert [call.waiter.socket is not None for call in (leader, second, third)] == [True, False, False]
    leader.cancel()
    assert leader.waiter.socket.fileno() == -1
    assert (second.waiter.is_awake, third.waiter.is_awake) == (True, False)
    second.resume()
    assert second.waiter.socket is not None


def test_the_leader_keeps_its_role_when_a_follower_leaves_or_also_watches(node, monkeypatch):
    node.connect()
    leader, follower = node.receive(), node.receive()
    leader.resume()  # it is now the latest to wait
    watching = ManualWaiter()
    watching.always_watches = True
    monkeypatch.setattr(node.client, "_create_waiter", lambda: watching)
    watcher = node.receive()
    assert watching.socket is not None
    watcher.cancel()
    assert (leader.waiter.is_awake, follower.waiter.is_awake) == (True, False)


def test_the_leader_wakes_the_receivers_and_the_one_caller_whose_reply_has_arrived(node):
    node.connect()
    leader, answered, queued = [node.request(operation) for operation in ("status", "sync", "status")]
    gone = node.receive()
    gone.cancel()
    receiver = node.receive()
    node.send(OK, EVENT)
    leader.resume()
    node.send(OK | {"n": 2})
    receiver.resume()
    assert (leader.result, receiver.result.id) == ({}, "1.1.1")
    other = node.receive()
    assert [call.waiter.is_awake for call in (answered, queued, gone, other)] == [True, False, False, False]
    node.send(EVENT)
    queued.resume()
    answered.resume()
    assert (other.waiter.is_awake, answered.result) == (True, {"n": 2})


def test_a_leader_that_goes_on_waiting_for_its_reply_wakes_the_receiver_of_an_event(node):
    node.connect()
    leader, receiver = node.request("status"), node.receive()
    node.send(EVENT)
    leader.resume()
    assert leader.waiter is not None
    assert receiver.waiter.is_awake


def test_a_reply_wakes_its_caller_but_not_one_that_has_given_up(node):
    node.connect()
    leader = node.receive()
    cancelled, waiting = node.request("status"), node.request("sync")
    cancelled.cancel()
    for _ in range(2):
        assert not waiting.waiter.is_awake
        node.send(OK)
        leader.resume()
    assert (cancelled.waiter.is_awake, waiting.waiter.is_awake) == (False, True)


def test_a_receive_waits_for_the_rest_of_its_timeout_or_for_ever(node):
    node.connect()
    limited = node.receive(5.0)
    node.time += 2
    limited.resume()
    assert (limited.waiter.seconds, node.receive().waiter.seconds) == (3.0, math.inf)
    node.time += 3
    limited.resume()
    assert limited.result is None


@pytest.mark.parametrize(("timeout", "seconds"), [(None, RETRY_DELAY), (RETRY_DELAY / 2, RETRY_DELAY / 2)])
def test_without_a_connection_the_leader_sleeps_until_the_next_attempt_or_its_timeout(node, timeout, seconds):
    node.connect()
    node.connection.close()
    os.remove("node.sock")
    assert node.receive(timeout).waiter.seconds == pytest.approx(seconds)


@pytest.mark.parametrize("extra_timeout", [0.0, 3.0])
def test_a_request_fails_after_its_timeout_and_is_then_never_sent(node, extra_timeout):
    node.connect()
    node.request("status").cancel()
    queued = node.request("sync", extra_timeout)
    assert queued.waiter.seconds == TIMEOUT + extra_timeout
    node.time += TIMEOUT + extra_timeout
    with pytest.raises(ClientError, match="did not answer within 4 s"):
        queued.resume()
    node.send(OK)
    node.receive(0)
    assert node.requests() == ["status"]


def test_a_request_outlasts_its_timeout_while_the_node_answers_earlier_ones(node):
    node.connect()
    calls = [node.request("status") for _ in range(3)]
    for _ in calls:
        node.time += TIMEOUT
        node.send(OK)
        calls[-1].resume()
    assert calls[-1].result == {}


def test_each_receive_confirms_the_earlier_events_unless_told_otherwise(node, caplog):
    checkpoint = Checkpoint()
    node.connect(catch_up=checkpoint)
    node.send(*(EVENT | {"publisher": 1, "cursor": cursor} for cursor in "abcd"))
    confirmed = []
    for confirm in (True, True, False, True):
        node.receive(confirm=confirm)
        confirmed.append(checkpoint.cursors.get(1))
    assert confirmed == [None, "a", "a", "c"]
    assert not caplog.messages


def test_a_forked_child_can_neither_receive_nor_queue_a_request(node, monkeypatch):
    node.connect()
    with monkeypatch.context() as patch:
        patch.setattr(os, "getpid", lambda: 0)
        for call in (node.receive, lambda: node.request("status")):
            with pytest.raises(ClientError, match="after the fork"):
                call()
    node.receive(0)
    assert node.requests() == []


def test_a_loop_ends_quietly_only_if_a_working_client_has_ended(node):
    client = node.connect()
    assert not client._ends_iteration(ClientError())
    client.close()
    assert client._ends_iteration(ClientError())
    assert not client._ends_iteration(CheckpointError())
    with closing(ManualClient("absent.sock")) as never_connected:
        pass
    assert not never_connected._ends_iteration(ClientError())


def test_a_client_gets_only_its_own_lags(node):
    rows = [{"client": client, "publisher": 1, "events": n, "last_heard": None} for n, client in enumerate("ba")]
    assert node.connect()._own_lags({"lags": rows}) == [(1, 1, None)]


def test_each_request_that_exceeds_the_sockets_buffer_waits_until_the_socket_is_writable(node):
    client = node.connect()
    client._transport.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    for _ in range(2):
        call = Call(client._requesting({"do": "status", "padding": "x" * 50_000}, 0.0))
        received = b""
        while call.waiter.is_sending:
            received += node.connection.recv(1 << 16)
            call.resume()
        assert received
        received += node.connection.recv(1 << 16)
        assert len(json.loads(received)["padding"]) == 50_000
        node.send(OK)
        call.resume()
        assert call.result == {}
