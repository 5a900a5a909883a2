"""Sequence counters at publishers and subscribers."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.extensions.papers.gossip.counters import (
    MAX_COUNTED,
    MAX_COUNTERS,
    MAX_GAP,
    MAX_TAGS,
    MAX_WITHDRAWN,
    CounterTable,
    PublisherCounters,
)
from roamcast.node.core.routing.duplicates import STALE_AFTER
from roamcast.node.filters import parse
from tests.node.support.recovery.recovery_harness import Clock

A, B = b"a" * 16, b"b" * 16


@given(st.lists(st.tuples(st.sampled_from("ab"), st.booleans(), st.floats(0, 30)), max_size=60))
def test_counter_never_decreases(history):
    """Every event is counted while its pattern is subscribed, and for one lifetime afterwards."""
    clock = Clock()
    filters = {kind: parse(f'kind = "{kind}"') for kind in "ab"}
    published = PublisherCounters(60.0, clock)
    live = {"a", "b"}
    sequence = 0
    last = {"a": 0, "b": 0}
    gone = {}
    for kind, publish, wait in history:
        clock.time += wait
        if not publish:
            if kind in live:
                live.discard(kind)
                gone[kind] = clock.time
                published.withdraw(filters[kind])
            else:
                live.add(kind)
            continue
        sequence += 1
        counted = dict(published.count(sequence, {"kind": kind}, [filters[k].hash for k in sorted(live & {kind})]))
        if kind in live or (kind in gone and clock.time <= gone[kind] + 60.0):
            number = counted.pop(filters[kind].hash)
            assert last[kind] < number <= sequence
            last[kind] = number
        assert not counted


def test_a_withdrawn_filter_is_counted_for_one_lifetime():
    clock = Clock()
    published = PublisherCounters(60.0, clock)
    pattern = parse('kind = "a"')
    assert published.count(1, {"kind": "a"}, [pattern.hash]) == ((pattern.hash, 1),)
    published.withdraw(pattern)
    clock.time = 59.0
    assert published.count(2, {"kind": "a"}, []) == ((pattern.hash, 2),)
    assert published.count(3, {"kind": "b"}, []) == ()
    clock.time = 61.0
    assert published.count(4, {"kind": "a"}, []) == ()
    assert published.count(5, {"kind": "a"}, [pattern.hash]) == ((pattern.hash, 3),)


def test_evicted_counter_does_not_decrease():
    published = PublisherCounters(60.0, Clock())
    for sequence in range(1, 11):
        published.count(sequence, {}, [A])
    for k in range(MAX_COUNTED):
        published.current(k.to_bytes(16))
    assert published.count(11, {}, [A]) == ((A, 11),)
    assert len(published._numbers) <= MAX_COUNTED + 1


def test_tags_are_bounded_and_assigned_round_robin():
    published = PublisherCounters(60.0, Clock())
    keys = [k.to_bytes(16) for k in range(50)]
    seen = {}
    for sequence in range(1, 40):
        counters = published.count(sequence, {}, keys)
        assert len(counters) == MAX_TAGS
        for key, number in counters:
            assert number > seen.get(key, 0)
            seen[key] = number
    assert set(seen) == set(keys)
    many = PublisherCounters(60.0, Clock())
    for k in range(MAX_WITHDRAWN + 10):
        many.withdraw(parse(f"x = {k}"))
    assert len(many._withdrawn) == MAX_WITHDRAWN


def test_gaps_are_detected_after_the_baseline():
    numbers = CounterTable(Clock())
    counter = (A, 7, 1)
    assert list(numbers.update(counter, 50)) == []  # the baseline
    assert numbers.update(counter, 50) is None
    assert numbers.update(counter, 49) is None
    assert list(numbers.update(counter, 51)) == []
    assert list(numbers.update(counter, 55)) == [52, 53, 54]
    assert list(numbers.update((A, 7, 2), 9)) == []  # another incarnation of the source
    assert len(numbers.update(counter, 2**32 - 1)) == MAX_GAP  # forged: a bounded mistake ...
    assert list(numbers.update(counter, 56)) == []  # ... that does not silence the source
    assert list(numbers.update(counter, 58)) == [57]
    numbers.remove_pattern(A)
    assert numbers.get(counter) is None
    assert numbers.of_pattern(A) == {}


def test_counter_table_is_bounded():
    numbers = CounterTable(Clock())
    for source in range(MAX_COUNTERS + 10):
        numbers.update((A, source, 1), 1)
    assert len(numbers.of_pattern(A)) == MAX_COUNTERS
    assert numbers.get((A, 0, 1)) is None
    assert numbers.get((A, MAX_COUNTERS, 1)) == 1


def test_as_many_withdrawn_patterns_are_counted_after_many_times_their_bytes(monkeypatch):
    patterns = [parse(f"a{number} exists") for number in range(10, 30)]
    monkeypatch.setattr("roamcast.extensions.papers.gossip.counters.MAX_WITHDRAWN_BYTES", 3 * len(patterns[0].key))
    published = PublisherCounters(60.0, Clock())
    for pattern in patterns:
        published.withdraw(pattern)
        published.withdraw(pattern)
    counted = published.count(1, {f"a{number}": 1 for number in range(10, 30)}, [])
    assert {key for key, _ in counted} == {pattern.hash for pattern in patterns[-3:]}


@pytest.mark.parametrize("removes_patterns", [False, True])
def test_a_table_holds_as_many_counters_after_many_times_its_capacity(monkeypatch, removes_patterns):
    monkeypatch.setattr("roamcast.extensions.papers.gossip.counters.MAX_COUNTERS", 8)
    table = CounterTable(Clock())
    for epoch in range(4):
        counters = [(A, publisher, epoch) for publisher in range(12)]
        for counter in counters:
            table.update(counter, 1)
        assert [counter for counter in counters if table.get(counter)] == counters[-8:]
        assert list(table.of_pattern(A)) == counters[-8:]
        if removes_patterns:
            table.remove_pattern(A)


@pytest.mark.parametrize(("number", "pause", "highest"), [(7, STALE_AFTER, 6), (7, STALE_AFTER - 1, 9), (10, 99, 9)])
def test_a_counter_that_had_an_events_number_long_before_its_publication_is_rewound(number, pause, highest):
    clock = Clock()
    table = CounterTable(clock)
    for clock.time, value in [(1000.0, 3), (2000.0, 9)]:
        table.update((A, 7, 1), value)
    table.rewind_if_forged((A, 7, 1), number, 2000.0 + pause)
    assert table.get((A, 7, 1)) == highest


def test_a_full_table_keeps_the_counter_that_was_heard_last_even_with_an_old_number(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.papers.gossip.counters.MAX_COUNTERS", 2)
    table = CounterTable(Clock())
    for source in (1, 2, 1, 3):
        table.update((A, source, 1), 5)
    assert [table.get((A, source, 1)) for source in (1, 2, 3)] == [5, None, 5]
