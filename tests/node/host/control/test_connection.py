"""The lines of one connection (docs/reference/control-protocol.md). The tests run its callbacks by hand."""

import json
import socket
from collections import deque
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.host.control import connection, protocol
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.subscriber import Update
from roamcast.node.storage import StorageError
from roamcast.node.util.ratelimit import RateLimiter
from tests.node.support.client_world import ClientWorld

NOW = 7000.0  # s on the host's monotonic clock
EVENT = wire.Event(4, 5, 6, 10.5, 2, {"n": 1}, b"hi")
EVENT_LINE = {"event": "4.5.6", "attributes": {"n": 1}, "payload": "aGk=", "hops": 2, "published": 10.5}


class Program:
    """The far end of a connection to host 1, and that connection's server and reactor."""

    def __init__(self, near, far):
        self.world = ClientWorld(2, strategy="subscription")
        self.broker = self.world.brokers[1]
        self.limiter = RateLimiter(self.broker.env)
        self.is_recording = True
        self.records = SimpleNamespace(flush=lambda: self.is_recording)
        self.callbacks = self
        self.timers = []
        self._soon = deque()
        self.call_soon = self._soon.append
        self._far = far
        self.connection = connection.Connection("local-1", near, self)
        self.connections = {"local-1": self.connection}
        self.greeting = self.read()

    def has_shared_id(self):
        return False

    def tick(self):
        pass

    def call_at(self, due, action):
        self.timers.append((due, action))

    def watch(self, fd, events, action):
        self._on_ready = action

    def unwatch(self, fd):
        pass

    def read(self):
        while self._soon:
            self._soon.popleft()()
        try:
            return list(map(json.loads, self._far.recv(1 << 16).splitlines()))
        except BlockingIOError:
            return []

    def write(self, data):
        self._far.sendall(data)
        self._on_ready()
        return self.read()

    def ask(self, operation, **keys):
        return self.write(protocol.encode({"do": operation, **keys}))


@pytest.fixture
def program(monkeypatch):
    monkeypatch.setattr(connection, "monotonic", lambda: NOW)
    near, far = socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    with near, far:
        yield Program(near, far)


def test_a_durable_program_takes_its_name_first_and_gets_whole_updates(program):
    calls = []
    program.broker.resume = lambda *arguments: calls.append(arguments)
    assert program.greeting == [{"roamcast": 1, "node": 1, "epoch": 1, "client": "local-1"}]
    assert program.ask("resume", name="ann", max_wait=2.5) == [{"ok": True, "client": "resuming-ann"}]
    [(name, on_update, max_wait)] = calls
    assert (name, max_wait, list(program.connections)) == ("resuming-ann", 2.5, ["resuming-ann"])
    on_update(Update(4, "a", EVENT, recovered=False, late=True, age=1.5))
    on_update(Update(4, "b", EVENT, recovered=True))
    on_update(Update(8, "c", gap=Gap(8, None, "8.1.3", "expired")))
    assert program.read() == [
        {"publisher": 4, "cursor": "a", **EVENT_LINE, "recovered": False, "late": True, "age": 1.5, "sent": NOW},
        {"publisher": 4, "cursor": "b", **EVENT_LINE, "recovered": True, "late": False, "age": 0, "sent": NOW},
        {"publisher": 8, "cursor": "c", "gap": {"publisher": 8, "after": None, "before": "8.1.3", "reason": "expired"}},
    ]
    assert "send it first" in program.ask("resume", name="bob")[0]["error"]


def test_a_name_stays_with_its_open_connection(program):
    program.connections["resuming-ann"] = None
    assert program.ask("resume", name="ann") == [{"ok": True, "client": "local-1"}]


def test_a_reply_waits_for_the_commit_and_says_what_was_not_written(program):
    commits = []
    program.broker.when_committed = commits.append
    program.is_recording = False
    assert program.ask("publish", attributes={"n": 1}, synced=False) == [
        {"ok": True, "event": "1.1.1", "recorded": False}
    ]
    program.is_recording = True
    assert program.ask("publish", attributes={"n": 2}) == program.ask("sync") == []
    replies = []
    for _ in range(2):
        commits.pop()(StorageError("full"))
        replies += program.read() + program.write(b"")
    assert [(reply["ok"], reply["retry"]) for reply in replies] == [(False, True)] * 2
    assert replies[0]["error"].startswith("event 1.1.2 was sent, but cannot be stored (full)")
    assert replies[1]["error"] == "cannot store events (full)"


def test_a_slow_program_gets_each_count_of_losses_in_its_place_and_the_latest_retained_values(program, monkeypatch):
    for name, value in {"MAX_QUEUED_BYTES": 150, "DEFER_BYTES": 75, "MIN_QUEUED_EVENTS": 1}.items():
        monkeypatch.setattr(connection, name, value)
    program.ask("subscribe", filter="n > 0")
    for total in (3, 6):
        for number, key in enumerate([False, False, "door", False, "door", "lamp"], 1):
            program.world.publish(1, number, retain=key)
        lines = [line["attributes"]["n"] if "event" in line else line for line in program.read()]
        assert lines == [1, {"lost": 1, "lost_in_all": total}, 5, {"lost": 2, "lost_in_all": total}, 6]
        assert program.connection.status() == {"client": "local-1", "bytes": 0, "lost": total}


def test_only_a_best_effort_event_has_the_time_from_which_it_ages_in_the_socket(program):
    program.ask("subscribe", filter="n > 0")
    for is_best_effort in (True, False):
        program.broker.publish("c", {"n": 1, "best_effort": is_best_effort})
    program.connection.denied(parse("n>0"))
    assert [line.get("sent") or line.get("denied") for line in program.read()] == [NOW, None, "n > 0"]


def test_settling_polls_until_the_neighbor_has_acknowledged(program):
    program.world.link(0, 1)
    program.world.run(4)
    program.ask("subscribe", filter="n > 0")
    assert program.ask("settle", within=5) == []
    program.world.run(1)
    [(due, poll)] = program.timers
    poll()
    assert (due, program.read()) == (NOW + connection.SETTLE_POLL, [{"ok": True, "settled": True, "neighbors": 1}])


def test_a_long_error_keeps_its_advice_and_an_endless_line_ends_the_connection(program, monkeypatch):
    [refusal] = program.ask("unadvertise", **{"x" * 2000: 1})
    assert len(refusal["error"]) < 1010
    assert refusal["error"].endswith("it takes filter")
    monkeypatch.setattr(connection, "MAX_LINE_BYTES", 100)
    assert program.write(b" " * 100) == []
    assert program.write(b" ")[0]["error"].endswith("send shorter lines (the connection ends)")
    assert not program.connections
