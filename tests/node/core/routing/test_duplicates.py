"""The duplicate filter: sliding windows, eviction, and recovery from forged sequence numbers."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.core.base import capacity
from roamcast.node.core.routing.duplicates import STALE_AFTER, WINDOW, RecoveredEvents, SeenEvents
from tests.node.support import memory


@pytest.mark.parametrize("ahead", [WINDOW, 5000, 3 * WINDOW, 2**31, 2**32 - 1 - 200])
def test_a_forged_sequence_number_does_not_block_its_source(ahead):
    seen = SeenEvents()
    assert all(seen.add_if_new(7, 1, sequence, 0.0) for sequence in range(1, 201))
    new = [seen.add_if_new(7, 1, 200 + ahead, 0.0)]
    for sequence in range(201, 2 * WINDOW):
        new.append(seen.add_if_new(7, 1, sequence, 0.0) or sequence == 200 + ahead)
        assert not seen.add_if_new(7, 1, sequence, 0.0)
        if sequence % 50 == 0:  # again and again
            seen.add_if_new(7, 1, min(2**32 - 1, 300_000 * sequence), 0.0)
    assert all(new)


@given(st.integers(0, 2**32 - 1), st.lists(st.one_of(st.integers(-5000, WINDOW - 1), st.just(1)), max_size=60))
def test_no_duplicate_passes_after_a_single_jump(jump, steps):
    """A step of WINDOW or more would be a second jump, after which duplicates may pass."""
    seen = SeenEvents()
    accepted = set()
    at = 10_000
    for number, step in enumerate(steps):
        at = min(2**32 - 1, max(1, at + step + (jump if number == len(steps) // 2 else 0)))
        for sequence in (at, at - 3, at, at - 4095, at - 9000):
            if sequence > 0 and seen.add_if_new(1, 1, sequence, 0.0):
                assert sequence not in accepted
                accepted.add(sequence)


NUMBERS = st.one_of(st.integers(1, 3 * WINDOW), st.integers(1, 2**32 - 1))


@given(st.lists(st.tuples(NUMBERS, st.sampled_from([0.0, 5.0, 1e308, -1.0]), st.booleans()), max_size=30), NUMBERS)
def test_delivery_recovers_from_any_forgery(forged, step):
    time = 0.0
    seen = SeenEvents(lambda: time)
    seen.add_if_new(7, 1, 1, 0.25)
    for sequence, published, late in forged:
        seen.add_if_new(7, 1, sequence, published, -1.0 if late else None)
    time = STALE_AFTER
    first = forged[step % len(forged)][0] if forged and step % 2 else step  # often an id that was forged
    for sequence in range(first, first + 40):
        time += 0.37
        assert not seen.has(7, 1, sequence, time)
        assert seen.add_if_new(7, 1, sequence, time)
        assert seen.has(7, 1, sequence, time)
        assert not seen.add_if_new(7, 1, sequence, time)


def test_an_event_older_than_the_window_stays_rejected():
    time = 0.0
    seen = SeenEvents(lambda: time)
    assert all(seen.add_if_new(7, 1, sequence, sequence / 8) for sequence in range(1, 2 * WINDOW))
    time = 10 * STALE_AFTER
    assert not any(
        seen.add_if_new(7, 1, sequence, sequence / 8, published_at=STALE_AFTER - 1) for sequence in range(1, 2 * WINDOW)
    )


def test_conflicting_events_are_each_accepted_once():
    seen = SeenEvents()
    assert [seen.add_if_new(7, 1, 1, published) for published in (1.0, 2.0, 1.0, 2.0)] == [True, True, False, False]


def test_sequence_gaps_allocate_no_checksums():
    seen = SeenEvents()
    before = memory.in_use()
    for source in range(capacity.SEEN_SOURCES):
        for sequence in (1, 4000, 10**6, 10**6 + 4000):
            seen.add_if_new(source, 1, sequence, 0.0)
    assert memory.in_use() - before < 2000 * capacity.SEEN_SOURCES


def test_the_total_of_checksums_is_bounded(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.base.capacity.SEEN_EVENTS", 1000)
    seen = SeenEvents()
    for source in range(30):
        for sequence in range(1, 101):
            seen.add_if_new(source, 1, sequence, 0.0)
    assert [source for source in range(30) if seen.contains(source, 1, 1)] == list(range(20, 30))


@given(st.lists(st.integers(-WINDOW, WINDOW - 1) | st.integers(-3, 3), max_size=40))
def test_checksums_follow_the_sliding_window(steps):
    seen = SeenEvents()
    accepted = {10 * WINDOW}
    seen.add_if_new(7, 1, 10 * WINDOW, 10.0 * WINDOW)
    for step in steps:
        accepted.add(sequence := max(accepted) + max(step, 1 - WINDOW))
        seen.add_if_new(7, 1, sequence, float(sequence))
        for one in (one for one in accepted if one > max(accepted) - WINDOW):
            assert seen.has(7, 1, one, float(one))
            assert not seen.has(7, 1, one, one + 1.0)


def test_seen_events_remember_a_window_of_each_source():
    seen = SeenEvents()
    assert seen.add_if_new(1, 1, 10, 0.0)
    assert not seen.add_if_new(1, 1, 10, 0.0)
    assert seen.add_if_new(1, 2, 10, 0.0), "another epoch"
    assert seen.add_if_new(1, 1, 8, 0.0)
    assert not seen.add_if_new(1, 1, 8, 0.0)
    assert seen.add_if_new(1, 1, 9, 0.0)
    assert seen.add_if_new(1, 1, 10 + WINDOW, 0.0)
    assert not seen.add_if_new(1, 1, 10, 0.0), "too old to tell"
    assert seen.add_if_new(1, 1, 11, 0.0)
    assert seen.add_if_new(1, 1, 2**32 - 1, 0.0)
    assert not seen.add_if_new(1, 1, 10 + WINDOW, 0.0)


def test_seen_events_evict_the_least_recently_heard_source():
    seen = SeenEvents()
    for source in range(capacity.SEEN_SOURCES):
        seen.add_if_new(source, 1, 1, 0.0)
    seen.add_if_new(0, 1, 2, 0.0)
    seen.add_if_new(capacity.SEEN_SOURCES, 1, 1, 0.0)
    assert not seen.add_if_new(0, 1, 1, 0.0)
    assert seen.add_if_new(1, 1, 1, 0.0), "evicted"


def test_an_event_that_left_the_window_after_a_jump_is_not_accepted_again():
    seen = SeenEvents()
    jump = 10 + WINDOW
    assert seen.add_if_new(1, 1, 10, 0.0)
    assert seen.add_if_new(1, 1, jump, 0.0)
    assert seen.add_if_new(1, 1, 100, 0.0)
    assert seen.add_if_new(1, 1, jump + 200, 0.0)
    assert seen.contains(1, 1, 100)
    assert not seen.add_if_new(1, 1, 100, 0.0)


@given(st.lists(st.one_of(st.integers(1, 40), st.integers(1, 4 * WINDOW)), max_size=60), st.integers(0, 4 * WINDOW))
def test_contains_has_no_side_effect(sequences, asked):
    seen = SeenEvents()
    same = SeenEvents()
    for sequence in sequences:
        assert seen.contains(7, 1, sequence) != seen.add_if_new(7, 1, sequence, 0.0)
        same.add_if_new(7, 1, sequence, 0.0)
        seen.contains(7, 1, asked)
    assert seen.contains(7, 1, asked) == (not same.add_if_new(7, 1, asked, 0.0))
    assert not seen.contains(8, 1, asked)


def test_removed_receivers_and_replaced_windows_leave_their_room_to_others(monkeypatch):
    monkeypatch.setattr(capacity, "SEEN_EVENTS", 300)
    seen = SeenEvents()
    seen.add_if_new(9, 1, 1, 0.0)
    for receiver in range(1, 10):
        for first in range(1, 5 * WINDOW, WINDOW + 100):
            for sequence in range(first, first + 90):
                seen.add_if_new(7, 1, sequence, 0.0, receiver=receiver)
        seen.remove_receiver(receiver)
    assert seen.contains(9, 1, 1)


@pytest.mark.parametrize(
    ("signed", "pause", "is_new"), [(False, STALE_AFTER - 0.1, False), (False, STALE_AFTER, True), (True, 1e6, False)]
)
def test_only_an_unsigned_event_below_the_window_is_new_if_it_follows_the_last_update_by_long(signed, pause, is_new):
    seen = SeenEvents(lambda: 5000.0, signed)
    seen.add_if_new(7, 1, 3 * WINDOW, 0.0)
    assert (seen.has(7, 1, 5, 0.0, 5000.0 + pause), seen.contains(7, 1, 5, 5000.0 + pause)) == (not is_new,) * 2
    assert seen.add_if_new(7, 1, 5, 0.0, 5000.0 + pause) == is_new
    assert [seen.is_outside_window(7, 1, sequence) for sequence in (5, 3 * WINDOW)] == [not is_new, False]


def test_a_recovered_event_is_never_too_old_but_still_passes_only_once():
    seen = RecoveredEvents()
    assert [seen.add_if_new(7, 1, sequence, 0.0) for sequence in (3 * WINDOW, 5, 5)] == [True, True, False]


def test_each_receiver_gets_an_event_once_and_again_only_after_its_own_removal():
    seen = SeenEvents()
    assert all(seen.add_if_new(7, 1, 1, 0.0, receiver=receiver) for receiver in range(3))
    seen.remove_receiver(1)
    assert [seen.add_if_new(7, 1, 1, 0.0, receiver=receiver) for receiver in range(3)] == [False, True, False]
