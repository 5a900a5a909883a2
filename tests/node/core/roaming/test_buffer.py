"""A send buffer gives its room and its windows back, whichever way its events leave."""

from itertools import count
from types import SimpleNamespace

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.core.roaming.buffer import WINDOW_BYTES, Buffer, Entry
from roamcast.node.wire.events import BufferedEvent
from tests.node.support.roaming_peers import event

SIZE = Entry(BufferedEvent(event(1000, 2000))).size
ROOM = 12  # events
WINDOW = -(-WINDOW_BYTES // SIZE)  # events


class Sender:
    """A buffer whose events have their serials as their positions in the channel."""

    def __init__(self):
        self.dropped = []
        self.buffer = Buffer(NodeConfig(client_buffer=ROOM * SIZE, client_age=10), self._on_drop)
        self.serial = 0
        self._sequences = count(1000)

    def _on_drop(self, entries, reason):
        self.dropped += [reason] * len(entries)

    def add(self, number, now=0.0):
        for _ in range(number):
            self.buffer.add(BufferedEvent(event(next(self._sequences), 2000)), now)

    def send(self):
        """Send as many events as the window allows, and return their number."""
        first = self.serial
        while (entry := self.buffer.next()) is not None:
            self.serial += 1
            self.buffer.sent(entry, self.serial, SimpleNamespace(end=self.serial))
        return self.serial - first


@pytest.mark.parametrize("way", ["acknowledge", "trim", "expire", "clear"])
def test_an_emptied_buffer_holds_and_sends_as_much_as_a_new_one(way):
    sender = Sender()
    buffer = sender.buffer
    for _ in range(3):
        sender.dropped.clear()
        sender.add(ROOM + 2)
        assert (len(buffer), sender.dropped, sender.send()) == (ROOM, ["bytes"] * 2, WINDOW)
        if way == "expire":
            buffer.rewind()
            buffer.expire(10.0)
        elif way == "clear":
            buffer.clear()
        else:
            confirm = buffer.trim if way == "trim" else buffer.acknowledged
            confirm(sender.serial)
            assert sender.send() == ROOM - WINDOW
            confirm(sender.serial)
        assert (len(buffer), buffer.bytes, buffer.next()) == (0, 0, None)
        assert not buffer._unsent_bytes


@pytest.mark.parametrize("way", ["trim", "put_before"])
def test_the_serials_of_an_earlier_channel_remove_no_event(way):
    sender = Sender()
    sender.add(3)
    for _ in range(2):
        assert sender.send() == 3
        sender.buffer.rewind()
        if way == "trim":
            sender.buffer.trim(0)
        else:
            sender.buffer.put_before([], 0.0)
        sender.buffer.trim(sender.serial)
        assert len(sender.buffer) == 3


def test_fetched_events_age_from_their_arrival_and_are_not_late():
    sender = Sender()
    for now in (100.0, 200.0):
        sender.buffer.put_before([Entry(BufferedEvent(event(1)), since=0.0, late=True)], now)
        sender.buffer.expire(now + 9.9)
        assert not sender.buffer.next().late
        sender.buffer.expire(now + 10)
    assert sender.dropped == ["age"] * 2


def test_an_oversize_event_is_dropped_without_displacing_others(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.roaming.buffer.MAX_EVENT_BYTES", SIZE)
    sender = Sender()
    sender.add(ROOM)
    for _ in range(2):
        sender.buffer.add(BufferedEvent(event(1000, 2001)), 0.0)
    assert (len(sender.buffer), sender.dropped) == (ROOM, ["bytes"] * 2)


@pytest.mark.parametrize("way", ["acknowledge", "clear"])
def test_the_events_that_have_left_no_longer_count_against_their_flow(way):
    sender = Sender()
    buffer = sender.buffer
    for first in (2000, 3000):
        sender.add(ROOM)
        while way == "acknowledge" and sender.send():
            buffer.acknowledged(sender.serial)
        if way == "clear":
            buffer.clear()
        sender.add(1)
        for sequence in range(first, first + ROOM):
            buffer.add(BufferedEvent(event(sequence, 2000, source=8)), 0.0)
        assert buffer.clear()[0].event.source == 7
