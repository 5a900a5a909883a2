"""A publisher's slots: their silences, their names, and their removal."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.base import capacity
from roamcast.node.recovery.durable import silence
from roamcast.node.recovery.durable.filter_upload import NO_FILTERS, FilterSet
from roamcast.node.recovery.durable.silence import MAX_NEW_SLOTS, MAX_SLOTS, last_match, match_before, new_slot_of
from tests.node.support.recovery.lone_publisher import LonePublisher, filter_for
from tests.node.support.recovery.lone_subscriber import PUBLISHER, heartbeat, log_request

SMALL_LIMIT = capacity.DURABLE_FILTERS._replace(entries=8)


def filters(*kinds):
    return FilterSet.of(map(filter_for, kinds))


class Publisher(LonePublisher):
    def ask(self, subscriber, wanted, base=NO_FILTERS):
        """Return the slot that a request gets, or None if the publisher has forgotten the base."""
        reply = self.answer(log_request(subscriber, PUBLISHER, wanted, base))
        return reply.slot if reply.filters_hash == wanted.hash else None

    def has(self, wanted):
        return self.slots.filters_of(wanted.hash) is not None

    def heartbeat(self):
        slots = self.slots
        sequence = self.log.sequence
        fields = {"silences": slots.silences(sequence), "new_slots": slots.take_new_slots()}
        return wire.decode_message(wire.encode_message(heartbeat(sequence, first_slot=slots.first_slot, **fields)))


@pytest.mark.parametrize(("users", "is_kept"), [([1], False), ([1, 2], True), ([2], True)])
def test_a_slot_is_freed_when_its_only_user_replaces_its_filters(users, is_kept):
    publisher = Publisher()
    for user in users:
        publisher.ask(user, filters("a"))
    publisher.ask(1, filters("a", "b"), base=filters("a"))
    assert (publisher.has(filters("a")), publisher.has(filters("a", "b"))) == (is_kept, True)


@pytest.mark.seeds(5)
def test_a_freed_or_evicted_slot_never_hides_a_matching_event(monkeypatch, seed):
    monkeypatch.setattr(silence, "MAX_SLOTS", 6)
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    rng = random.Random(seed)
    publisher = Publisher()
    bases = dict.fromkeys(range(4), NO_FILTERS)
    kinds_of = {}  # by every slot that a reply has ever named
    published = []

    def true_match(slot):
        return max((number for number, kind in enumerate(published, 1) if kind in kinds_of[slot]), default=0)

    for _ in range(100):
        subscriber = rng.choice(list(bases))
        kinds = set(rng.sample("abcdef", rng.randint(1, 4)))
        slot = publisher.ask(subscriber, filters(*kinds), bases[subscriber])
        bases[subscriber] = NO_FILTERS if slot is None else filters(*kinds)
        if slot is not None:
            assert kinds_of.setdefault(slot, kinds) == kinds
        kind = rng.choice("abcdefxyz")
        publisher.publish(kind, wait=0.1)
        assert all(match_before(publisher.stamped, slot) >= true_match(slot) for slot in kinds_of)
        published.append(kind)
        message = publisher.heartbeat()
        assert all(last_match(message, slot) >= true_match(slot) for slot in kinds_of)
    assert "durable_filters" in publisher.limits


def test_a_full_table_evicts_the_oldest_slot_and_accepts_as_much_after_many_filters_have_passed_through(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    publisher = Publisher()
    sets = [filters(f"a{number}", f"b{number}") for number in range(5 * SMALL_LIMIT.entries)]
    fitting = SMALL_LIMIT.entries // 2
    for count, wanted in enumerate(sets, 1):
        publisher.ask(count, wanted)
        assert [one for one in sets if publisher.has(one)] == sets[:count][-fitting:]
        assert publisher.limits == ["durable_filters"] * max(count - fitting, 0)


def test_replaced_filters_leave_their_room_to_others(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    publisher = Publisher()
    base = NO_FILTERS
    for number in range(5 * SMALL_LIMIT.entries):
        wanted = filters(*range(number, number + SMALL_LIMIT.entries))
        assert publisher.ask(1, wanted, base) is not None
        base = wanted
    assert not publisher.limits


@pytest.mark.extended
def test_the_table_has_as_many_slots_after_several_times_their_number_have_passed_through():
    publisher = Publisher()
    sets = [filters(number) for number in range(3 * MAX_SLOTS)]
    assert [publisher.ask(1, wanted) for wanted in sets] == list(range(len(sets)))
    assert [one for one in sets if publisher.has(one)] == sets[-MAX_SLOTS:]
    assert len(publisher.heartbeat().silences) == MAX_SLOTS


def test_heartbeats_name_each_slot_once_unless_a_reply_has_named_it():
    publisher = Publisher()
    publisher.ask(1, filters("freed"))
    publisher.ask(1, filters("requested"), base=filters("freed"))
    sets = [filters(number) for number in range(MAX_NEW_SLOTS + 1)]
    for wanted in sets:
        publisher.slots.add(wanted, 2, 0, 0.0)
    messages = [publisher.heartbeat() for _ in range(3)]
    names = [[new_slot_of(message, wanted) for message in messages] for wanted in (sets[0], sets[-1])]
    assert names == [[2, None, None], [None, 2 + MAX_NEW_SLOTS, None]]
    assert new_slot_of(messages[0], filters("requested")) is None
    assert new_slot_of(messages[0]._replace(new_slots=messages[0].new_slots[:-1]), sets[0]) is None
