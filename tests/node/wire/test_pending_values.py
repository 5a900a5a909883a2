"""Stored events that wait for a slow client."""

from roamcast.node import wire
from roamcast.node.wire.events import ENTRY_OVERHEAD, BufferedEvent
from roamcast.node.wire.pending_values import PendingValues


def value(size):
    return BufferedEvent(wire.Event(7, 1, size, 0.0, 0, {}, bytes(size - ENTRY_OVERHEAD)))


def test_a_new_value_takes_the_room_of_the_old_one_and_goes_last():
    pending = PendingValues(1000)
    for _ in range(2):
        puts = [("a", 400), ("b", 300), ("c", 301), ("a", 700)]
        assert [pending.put(key, value(size)) for key, size in puts] == [True, True, False, True]
        assert list(pending.events.items()) == [("b", value(300)), ("a", value(700))]
        assert not pending.put("b", value(301))  # the outdated value must not stay
        assert (pending.pop("b"), pending.pop("a")) == (None, value(700))
