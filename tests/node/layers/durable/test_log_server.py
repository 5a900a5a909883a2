"""Replies from a publisher's log, for requests that the tests write."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.durable.log_server import MAX_BATCH_BYTES, MAX_ENTRIES, Entry, Kind
from roamcast.node.storage import ROW_OVERHEAD, TRUNCATION
from roamcast.node.wire.events import MAX_AGE
from roamcast.node.wire.options import EventOptions
from tests.node.support.recovery.lone_publisher import LonePublisher
from tests.node.support.recovery.lone_subscriber import GENERATION, PUBLISHER, log_request, own_filters

A = parse("kind = 'a'")


class Publisher(LonePublisher):
    def ask(self, position=None, age=MAX_AGE, held=(), received_bytes=0, max_bytes=1 << 15):
        """Return the kind and sequence number of each entry of the reply."""
        request = log_request(5, PUBLISHER, own_filters(5, A), position=position, age=age, held=held)
        request = request._replace(received_bytes=received_bytes, max_bytes=max_bytes)
        self.reply = self.answer(request)
        self.entries = [Entry(*entry) for entry in self.reply.entries]
        return [(Kind(entry.kind).name, entry.sequence) for entry in self.entries]


def events(*sequences):
    return [("EVENT", sequence) for sequence in sequences]


def test_a_reply_has_the_matching_events_after_the_position_in_all_incarnations():
    publisher = Publisher()
    publisher.publish("aaba")
    publisher.boot(epoch=2)
    assert publisher.log.previous == (1, 4)
    publisher.publish("aab")
    assert publisher.ask((1, 1), held=((2, 1, 1),)) == [*events(2, 4), ("HELD", 1), *events(2)]
    assert (publisher.reply.position, publisher.reply.is_last) == ((2, 3), True)


@pytest.mark.parametrize(("age", "first"), [(1500, 3), (2000, 2), (2999, 2), (3000, 1), (MAX_AGE, 1)])
def test_a_first_request_starts_at_the_subscription(age, first):
    publisher = Publisher()
    publisher.publish("aaa")
    assert publisher.ask(age=age) == events(*range(first, 4))


def test_a_subscription_older_than_the_longest_age_gets_the_whole_log():
    publisher = Publisher()
    publisher.publish(wait=2 * MAX_AGE / 1000)
    assert publisher.ask(age=MAX_AGE) == events(1)
    assert publisher.entries[0].age == MAX_AGE


def test_clock_drift_never_hides_an_event_or_makes_it_seem_older():
    publisher = Publisher()
    publisher.publish(wait=10_000.0)
    assert publisher.ask(age=9_999_500) == events(1)
    assert publisher.entries[0].age == pytest.approx(9_999_000, abs=1)
    assert not publisher.ask(age=9_998_500)


def test_a_position_beyond_the_log_or_in_an_unknown_incarnation():
    publisher = Publisher()
    publisher.publish("aa")
    assert (publisher.ask((1, 9)), publisher.reply.position) == ([], (1, 2))
    assert publisher.ask((8, 1)) == [("LOG_LOST", 0), *events(1, 2)]


def test_a_full_log_reports_a_gap_only_to_those_who_missed_the_discarded_events():
    size = len(Publisher().publish()) + ROW_OVERHEAD
    publisher = Publisher(log_bytes=3 * size)
    publisher.publish("aaa")
    assert publisher.ask() == events(1, 2, 3)
    publisher.publish("aaa")
    for position, age in [((1, 2), 0), (None, 4100), (None, MAX_AGE)]:
        assert publisher.ask(position, age) == [("OVERFLOW", 3), *events(4, 5, 6)]
    assert publisher.ask((1, 3)) == publisher.ask(age=3900) == events(4, 5, 6)
    assert publisher.log.bytes == 3 * size
    assert len(publisher.database.read(TRUNCATION, 0, 1 << 20)) == 1
    publisher.boot(epoch=2)
    assert publisher.ask((1, 1))[0] == ("OVERFLOW", 3)


def test_a_log_discards_a_little_more_than_its_excess_and_nothing_while_it_is_just_full():
    publisher = Publisher()
    publisher.publish("a" * 300, wait=0.1)
    full = Publisher(log_bytes=publisher.log.bytes)
    full.publish("a" * 300, wait=0.1)
    assert full.log.truncation is None
    full.publish()
    assert full.ask()[0] == ("OVERFLOW", 3)


@pytest.mark.parametrize(("spare", "count"), [(0, 2), (-1, 1)])
def test_a_batch_ends_before_the_event_that_exceeds_the_requested_bytes(spare, count):
    publisher = Publisher()
    data = publisher.publish("aaa", size=100)
    assert publisher.ask(max_bytes=2 * len(data) + 16 + spare) == events(*range(1, count + 1))
    assert (publisher.reply.position, publisher.reply.is_last) == ((1, count), False)


def test_a_batch_is_limited_in_entries_and_bytes():
    publisher = Publisher()
    publisher.publish("a" * (MAX_ENTRIES + 1))
    assert len(publisher.ask()) == MAX_ENTRIES
    publisher.publish(size=MAX_BATCH_BYTES)
    assert publisher.ask((1, MAX_ENTRIES + 1)) == [("PART", MAX_ENTRIES + 2)]
    assert len(publisher.entries[0].data) == MAX_BATCH_BYTES


def test_an_event_that_exceeds_the_requested_bytes_comes_in_parts():
    publisher = Publisher()
    data = publisher.publish(size=100)
    assert publisher.ask(max_bytes=len(data)) == events(1)
    assert publisher.ask(max_bytes=len(data) - 1) == [("PART", 1)]
    assert (publisher.entries[0].data, publisher.reply.position) == (data[:-1], (1, 0))
    assert publisher.ask((1, 0), received_bytes=len(data) - 1) == events(1)
    assert publisher.entries[0].data == data[-1:]


@pytest.mark.parametrize(("deadline", "sequences"), [(501_500, [3]), (502_500, [2, 3]), (504_000, [1, 2, 3])])
def test_a_reply_omits_the_matches_that_precede_their_filter_if_it_arrives_by_the_deadline(deadline, sequences):
    publisher = Publisher()
    publisher.publish("aaa")
    filters = own_filters(5, A, start=500.0, now=500.0)
    reply = publisher.answer(log_request(5, PUBLISHER, filters, position=(1, 0), deadline=deadline))
    assert ([entry[2] for entry in reply.entries], reply.needs_deadline) == (sequences, len(sequences) < 3)


@pytest.mark.parametrize(
    ("position", "held", "is_revealed"),
    [(None, (), False), ((1, 9), ((2, 1, 1),), False), ((8, 1), (), True), ((1, 1), ((8, 1, 1),), True)],
)
def test_a_request_that_names_an_unknown_epoch_reveals_a_restore(position, held, is_revealed):
    publisher = Publisher()
    publisher.publish()
    publisher.boot(epoch=2)
    assert publisher.server.reveals_restore(log_request(5, PUBLISHER, position=position, held=held)) == is_revealed


def test_expired_events_in_a_row_share_one_entry_and_each_entry_has_its_own_age():
    publisher = Publisher()
    for sequence, lifetime in enumerate([1, 1, 35, 1, None], 1):
        options = EventOptions(lifetime).encode()
        publisher.log.append(
            wire.Event(PUBLISHER, 1, sequence, 0.0, 0, {"kind": "a"}, b"", options=options), publisher.time
        )
        publisher.run(10)
    assert publisher.ask() == [("EXPIRED", 2), ("EVENT", 3), ("EXPIRED", 4), ("EVENT", 5)]
    assert [entry.age for entry in publisher.entries] == pytest.approx([40_000, 30_000, 20_000, 10_000], abs=6)


def test_a_marker_reaches_every_filter_with_the_age_of_its_incarnation():
    publisher = Publisher()
    publisher.publish("b", wait=500.0)
    publisher.boot(epoch=2)
    publisher.run(7)
    publisher.log.append_marker(4, publisher.time)
    publisher.run(1)
    assert publisher.ask((1, 1)) == [("RESTORED", 4)]
    assert (publisher.entries[0].epoch, publisher.entries[0].age) == (2, pytest.approx(8000, abs=2))


def test_a_request_replaces_a_forged_copy_of_its_filters_and_keeps_the_chain_alive():
    publisher = Publisher()
    publisher.publish("ab")
    publisher.answer(log_request(5, PUBLISHER, own_filters(5, parse("kind = 'b'"), parse("kind = 'c'"))))
    for _ in range(2):
        publisher.run(100)
        assert publisher.ask() == events(1)
        assert publisher.chains.get((5, GENERATION)).heard_at == publisher.time
