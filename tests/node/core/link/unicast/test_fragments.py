"""Fragmentation and reassembly of source-routed messages."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.extensions.papers import wire
from roamcast.node.core.link.unicast.fragments import (
    MAX_FRAGMENTS,
    MAX_INTERLEAVED,
    MAX_REASSEMBLIES,
    REASSEMBLY_TIMEOUT,
    Fragmenter,
)
from tests.node.support.lossy_air import event_of_size
from tests.node.support.recovery.recovery_harness import Clock, tagged_event


@given(st.integers(0, 4000), st.randoms(use_true_random=False))
def test_fragments_are_reassembled_in_any_order(size, rng):
    message = wire.GossipAnswer(0, tagged_event(1, payload=bytes(size)))
    fragments = list(Fragmenter(Clock()).split(message))
    if len(fragments) == 1:
        assert fragments == [message]
        return
    rng.shuffle(fragments)
    receiver = Fragmenter(Clock())
    assert [receiver.put(7, fragment) for fragment in fragments[:-1] + fragments[:1]] == [None] * len(fragments)
    assert receiver.put(7, fragments[-1]) == message
    assert not receiver._waiting


def test_incomplete_messages_are_bounded_in_number_and_time():
    clock = Clock()
    given_up = []
    receiver = Fragmenter(clock, lambda: given_up.append(clock.time))
    for sender in range(100):
        receiver.put(sender, wire.RoutedFragment(1, 0, 2, b"x"))
    assert len(receiver._waiting) == MAX_REASSEMBLIES * MAX_INTERLEAVED
    assert len(given_up) == 100 - MAX_REASSEMBLIES * MAX_INTERLEAVED
    clock.time = REASSEMBLY_TIMEOUT + 1
    receiver.put(500, wire.RoutedFragment(1, 0, 2, b"x"))
    assert len(receiver._waiting) == 1
    assert len(given_up) == 100


@pytest.mark.parametrize(
    "fragment",
    [
        wire.RoutedFragment(1, 2, 2, b"x"),
        wire.RoutedFragment(1, 0, 0, b"x"),
        wire.RoutedFragment(1, 0, MAX_FRAGMENTS + 1, b"x"),
        wire.RoutedFragment(1, 0, 1, b"no message"),
    ],
)
def test_invalid_fragments_are_refused(fragment):
    receiver = Fragmenter(Clock())
    with pytest.raises(wire.Malformed):
        receiver.put(1, fragment)
    assert not receiver._waiting


def test_inconsistent_fragments_are_refused():
    receiver = Fragmenter(Clock())
    receiver.put(1, wire.RoutedFragment(1, 5, 6, b"x"))
    with pytest.raises(wire.Malformed):
        receiver.put(1, wire.RoutedFragment(1, 0, 2, b"x"))
    assert not receiver._waiting


@pytest.mark.parametrize(("size", "count"), [(1128, 0), (1129, 2), (2256, 2), (2257, 3)])
def test_a_fragment_holds_1128_bytes(size, count):
    assert sum(type(part) is wire.RoutedFragment for part in Fragmenter(Clock()).split(event_of_size(size))) == count


@pytest.mark.parametrize(("count", "delay", "complete"), [(64, 10, True), (65, 0, False), (1, 10.1, False)])
def test_64_messages_can_wait_ten_seconds_for_their_fragments(count, delay, complete):
    clock = Clock()
    fragmenter = Fragmenter(clock)
    messages = [list(fragmenter.split(event_of_size(1200 + n))) for n in range(count)]
    for first, _ in messages:
        fragmenter.put(7, first)
    clock.time += delay
    assert fragmenter.put(7, messages[0][1]) == (event_of_size(1200) if complete else None)


def test_incomplete_messages_are_bounded_in_size():
    discarded = []
    receiver = Fragmenter(Clock(), lambda: discarded.append(1), capacity=1)
    for index in range(MAX_FRAGMENTS):
        receiver.put(1, wire.RoutedFragment(index % 2, index, MAX_FRAGMENTS, b"x"))
    assert not discarded
    receiver.put(1, wire.RoutedFragment(2, 0, 2, b"x"))
    assert len(discarded) == 1


def test_an_index_equal_to_a_later_count_is_refused():
    receiver = Fragmenter(Clock())
    receiver.put(1, wire.RoutedFragment(1, 2, MAX_FRAGMENTS, b"x"))
    with pytest.raises(wire.Malformed):
        receiver.put(1, wire.RoutedFragment(1, 0, 2, b"x"))


def test_the_fragments_of_two_senders_with_the_same_number_stay_apart_and_each_restarts_the_timeout():
    clock = Clock()
    receiver = Fragmenter(clock)
    messages = {sender: event_of_size(3000, sender) for sender in (7, 8)}
    fragments = {sender: list(Fragmenter(clock).split(message)) for sender, message in messages.items()}
    for index in range(3):
        clock.time += 0.9 * REASSEMBLY_TIMEOUT
        results = {sender: receiver.put(sender, fragments[sender][index]) for sender in messages}
    assert results == messages
