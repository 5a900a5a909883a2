"""One host's filters, and copies of them that advance message by message."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.announcements.versioned import (
    MAX_FILTER_AGE,
    MAX_SLOTS,
    Announcement,
    changes_of,
    weight_of,
)
from roamcast.node.filters import parse
from roamcast.node.wire.filter_rows import Row, pack

A, B, C = (parse(f"x = {number}") for number in range(3))


def announcement():
    return Announcement(1, 7, 100.0, 100.0)


def advance(copy, source):
    """Apply the next message of another announcement."""
    message = source.message(copy.version, 100.0)
    assert wire.fits(message)
    for change in changes_of(message, 100.0):
        copy.apply(change)
    copy.version = message.version


def test_a_new_filter_takes_the_slot_of_a_withdrawn_one_in_a_single_change():
    own = announcement()
    own.replace({A: 10.0, B: 20.0})
    own.replace({B: 99.0, C: 30.0})
    assert changes_of(own.message(0, 100.0), 100.0) == [(2, 1, B, 20.0, None), (3, 0, C, 30.0, None)]
    assert changes_of(own.message(2, 100.0), 100.0) == [(3, 0, C, 30.0, None)]


@pytest.mark.seeds(2, extended=20)
def test_copies_of_partial_copies_end_with_the_filters_of_the_host(seed):
    rng = random.Random(seed)
    pool = [parse(f"x = '{rng.randbytes(30).hex()}'") for _ in range(150)]
    own, *copies = nodes = [announcement() for _ in range(4)]
    for _ in range(20):
        filters = rng.sample(pool, rng.choice([0, 5, 100]))
        own.replace(dict.fromkeys(filters, 0.0))
        for _ in range(4):
            copy, source = sorted(rng.sample(nodes, 2), key=lambda one: one.version)
            if copy.version < source.version:
                advance(copy, source)
    for copy in copies:
        while copy.version < own.version:
            advance(copy, own)
        assert copy.filters() == set(filters)
        assert copy.weight == own.weight == sum(weight_of(change.filter) for change in own.slots.values())
        assert len(copy.slots) <= 100


@pytest.mark.parametrize(
    "numbers",
    [
        (1, 0),
        (1, 0, 0, 0),
        (1, 0, 0, MAX_FILTER_AGE + 1),
        (1, 0, 0, 1, 1),
        (0, 0, 0),
        (3, 0, 0),
        (1, -1, 0),
        (1, MAX_SLOTS, 0),
        (1, 0, -1),
        (1, 0, MAX_FILTER_AGE + 1),
    ],
    ids=str,
)
def test_a_row_with_impossible_numbers_makes_all_changes_malformed(numbers):
    def message(*rows):
        return wire.HostFilters(1, 7, 4, 7, 0, pack([Row((1, 0, 0), A), *rows], 1000)[0])

    assert changes_of(message(Row((2, MAX_SLOTS - 1, MAX_FILTER_AGE), B)), 0.0)
    assert changes_of(message(Row(numbers, B)), 0.0) is None


def test_a_message_states_the_age_of_the_issue_in_ms_and_each_filters_age_before_that():
    own = announcement()
    own.tree = b"tree"
    own.replace({A: 70.0, B: 100.4, C: -1e6})
    message = own.message(0, 102.5)
    assert message._replace(changes=b"") == wire.HostFilters(1, 7, 0, 3, 2500, b"", b"tree")
    assert [change.start for change in changes_of(message, 5000.0)] == [4970.0, 5000.0, 5000.0 - MAX_FILTER_AGE]


def test_empty_slots_are_reused_before_new_ones():
    own = announcement()
    for filters in ([A, B, C], [B], [B, C]):
        own.replace(dict.fromkeys(filters, 0.0))
    assert [change[:3] for change in own.changes_after(0)] == [(2, 1, B), (5, 2, None), (6, 0, C)]


def test_a_slot_weighs_by_its_bytes_or_its_values_but_at_least_a_minimum():
    long, many = parse(f"x = '{'x' * 300}'"), parse(f"x in {list(range(10))}")
    assert list(map(weight_of, (None, A, long, many))) == [8, 64, len(long.key), 32 * many.value_count]
