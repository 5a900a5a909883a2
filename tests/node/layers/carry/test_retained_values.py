"""The index of retained values, and the rule that decides which of two values is newer."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.filters import parse
from roamcast.node.layers.carry.retained import RetainedValues
from roamcast.node.layers.carry.write_order import new_write, revision_of, with_revision
from roamcast.node.types import AGE_ERROR
from roamcast.node.wire.events import key_of
from roamcast.node.wire.options import MAX_REVISION, EventOptions
from roamcast.node.wire.stamp import stamp_of, with_uncertainty
from tests.node.support.lossy_air import LoneHost


def value(source=2, sequence=5, published=0.0, retain="a", **options):
    return wire.Event(
        source, 1, sequence, published, 0, {"n": sequence}, b"", b"", EventOptions(retain=retain, **options).encode()
    )


def holding(*events, **config):
    host = LoneHost(**config)
    store = EventCache(host)
    values = RetainedValues(store, 10, host.now)
    for event in events:
        values.update(event, 100)
    return host, store, values


@pytest.mark.parametrize(
    ("event", "later_by", "replaces"),
    [
        (value(), 50, False),
        (value(published=1.0), 0, False),
        (value(sequence=6), -29.9, True),
        (value(sequence=6), -30, False),
        (value(sequence=4), 29.9, False),
        (value(source=1), AGE_ERROR + 0.03, True),
        (value(source=1), AGE_ERROR - 0.03, False),
        (value(source=3), 0.03 - AGE_ERROR, True),
        (value(source=1, published=1.0), 0, True),
        (value(source=1, published=-1.0, revision=1), 0, True),
    ],
)
def test_the_newer_value_is_found_by_sequence_then_age_then_revision_timestamp_and_source(event, later_by, replaces):
    _, _, values = holding(value())
    values.update(event, 100 + later_by)
    assert (key_of(values.get("a").entry.event) == key_of(event)) == (replaces or event == value())


def test_revisions_count_up_to_their_maximum():
    replaced = [value(revision=4), with_revision(value(revision=4), 7), value(revision=MAX_REVISION), None]
    assert [revision_of(new_write(value(), old, None)) for old in replaced] == [5, 8, MAX_REVISION, 0]


@pytest.mark.parametrize("first_is_later", [False, True])
def test_a_winner_by_age_is_raised_above_the_loser_once(first_is_later):
    later, earlier = (value(source=1), 100), (value(revision=4), 50)
    first, second = (later, earlier) if first_is_later else (earlier, later)
    _, _, values = holding()
    values.update(*first)
    entry = values.update(*second)
    assert (entry.event.source, revision_of(entry.event), entry.published_at) == (1, 5, 100)
    assert values.update(*earlier) is values.update(entry.event, 100) is None
    assert revision_of(values.update(with_revision(later[0], 9), 100).event) == 9


def test_a_value_that_comes_back_has_the_age_of_its_new_copy():
    _, _, values = holding(with_uncertainty(value(), math.inf), value(source=3, revision=1))
    entry = values.update(with_revision(value(), 2), 99.5)
    assert (stamp_of(entry.event), entry.published_at) == ((2, 0, 0, None), 99.5)


def test_a_replaced_value_stays_for_backfill_and_a_removed_one_is_forgotten():
    host, store, values = holding(value(), value(sequence=6))
    assert len(store) == 2
    host.wait(11)
    assert len(store) == 1
    store.remove((2, 1, 5))
    assert values.get("a").entry.event == value(sequence=6)
    store.remove((2, 1, 6))
    assert values.get("a") is None


def test_a_value_larger_than_the_store_is_not_retained():
    _, _, values = holding(value()._replace(payload=bytes(5000)), cache_bytes=4000)
    assert values.get("a") is None


def test_a_subscriber_gets_the_values_that_match_any_of_its_filters():
    _, _, values = holding(value(), value(sequence=6, retain="b"), value(sequence=7, retain="c", clear=True))
    assert [entry.event for entry in values.matching([parse("n = 5"), parse("n = 7")])] == [value()]


def test_a_removed_client_counts_as_new():
    _, _, values = holding(value())
    values.get("a").clients.update("xy")
    values.remove_client("x")
    assert values.get("a").clients == {"y"}


@pytest.mark.parametrize(("version", "later_by", "replaces"), [(8, -50, True), (6, 50, False), (7, 50, True)])
def test_different_versions_take_precedence_over_ages(version, later_by, replaces):
    _, _, values = holding(value()._replace(attributes={"retain_version": 7}))
    event = value(source=3)._replace(attributes={"retain_version": version})
    values.update(event, 100 + later_by)
    assert (key_of(values.get("a").entry.event) == key_of(event)) == (replaces or event == value())


def test_tombstones_are_listed_apart_and_a_value_supersedes_all_but_itself():
    tombstone = value(sequence=7, retain="c", clear=True)
    _, _, values = holding(value(), tombstone)
    assert [entry.event for entry in values.matching([parse("*")], tombstones=True)] == [tombstone]
    current = values.get("a")
    assert [current.supersedes(event) for event in (value(), value(sequence=4))] == [False, True]
    assert [current.add_recipient(client) for client in "xyx"] == [True, True, False]


def test_an_evicted_value_is_remembered_without_its_payload_until_its_key_gets_another():
    _, _, values = holding()
    events = [value(sequence=number, retain=key) for number, key in enumerate("abc", 1)]
    for event in events:
        values.note_eviction(event._replace(payload=b"large"))
    values.update(value(sequence=9, retain="b"), 100)
    assert values.evicted([parse("n = 2"), parse("n = 3")]) == events[2:]
