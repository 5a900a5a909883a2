"""A publisher's chains: their links, their limits, and their removal."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.layers.durable import chain_table, links
from roamcast.node.layers.durable.chain_table import CHAIN_LIFETIME, HEARTBEAT_LINKS, MAX_RECENT
from roamcast.node.layers.durable.links import NO_EVENT
from roamcast.node.layers.durable.own_filters import changes_message
from tests.node.support.recovery.lone_publisher import LonePublisher, filter_for
from tests.node.support.recovery.lone_subscriber import GENERATION, heartbeat, own_filters

SMALL_LIMIT = capacity.DURABLE_FILTERS._replace(entries=8)
# The clocks of the subscribers are this many seconds ahead of the publisher's.
LEAD = 5e6


class Publisher(LonePublisher):
    def subscribe(self, host, *kinds, age=1e5, may_evict=True):
        """Return the filters of a subscriber, which began `age` s ago and have just been announced."""
        clock = self.time + LEAD
        own = own_filters(host, *map(filter_for, kinds), start=clock - age, now=clock)
        self.announce(own, may_evict)
        return own

    def announce(self, own, may_evict=True):
        own.issue(self.time + LEAD)
        version = self.chains.version_of((own.announcement.host, GENERATION))
        self.chains.apply(changes_message(own.announcement, version, self.time + LEAD), self.time, may_evict)

    def has(self, host):
        return self.chains.get((host, GENERATION)) is not None

    def field(self, nonce=0):
        """Return the silences of a heartbeat, which passes through its encoding."""
        field = self.chains.for_heartbeat(self.log.sequence, nonce, self.time, 0.0)
        return wire.decode_message(wire.encode_message(heartbeat(0, silences=field))).silences

    def last_owed(self, own, delay=0.0):
        """Return a subscriber's reading of a heartbeat that has spent `delay` s in queues."""
        return own.last_owed(self.field(), self.log.sequence, self.time + LEAD + delay)

    def owed_before_event(self, own):
        event = self.stamped
        linked = own.last_owed(event.silences, event.sequence - 1, self.time + LEAD)
        return event.sequence - 1 if linked is None else linked


@pytest.mark.parametrize("hidden", [0, 1, 100, 2 * MAX_RECENT])
def test_an_event_links_to_the_previous_match_however_many_events_lie_between(hidden):
    publisher = Publisher()
    own = publisher.subscribe(1, "a", "b")
    publisher.publish("a" + "x" * hidden + "b", wait=0.01)
    assert publisher.owed_before_event(own) == 1
    assert len(publisher.stamped.silences) <= (14 if hidden else 0)


@pytest.mark.parametrize(("others", "sequence"), [(MAX_RECENT - 1, 2), (MAX_RECENT + 3, 5)])
def test_the_last_match_of_a_new_filter_is_exact_among_the_recent_events_and_an_upper_bound_before(others, sequence):
    publisher = Publisher()
    publisher.publish("ba" + "b" * others, wait=0.01)
    assert publisher.last_owed(publisher.subscribe(1, "a")) == sequence


@pytest.mark.parametrize(("age", "delay", "owed"), [(2.0, 0.0, NO_EVENT), (2.0, 9.0, None), (11.0, 0.0, 1)])
def test_a_link_passes_over_a_match_from_before_its_filter_only_until_its_horizon(age, delay, owed):
    publisher = Publisher()
    publisher.publish("a", wait=9.0)
    publisher.publish("x")
    assert publisher.last_owed(publisher.subscribe(1, "a", age=age), delay) == owed


@pytest.mark.parametrize(("kinds", "owed"), [("", 1), ("x", None)])
def test_a_link_for_an_older_version_holds_until_an_event_follows_the_start_of_a_filter_that_it_lacks(kinds, owed):
    publisher = Publisher()
    own = publisher.subscribe(1, "a")
    publisher.publish("ax")
    own.add(filter_for("b"), publisher.time + LEAD)
    publisher.run(1)
    if kinds:
        publisher.publish(kinds)
    assert publisher.last_owed(own) == owed


@pytest.mark.parametrize(("kinds", "owed"), [("axx", -2), ("xxa", 0), ("xxx", NO_EVENT)])
def test_a_link_reaches_into_the_previous_epoch(kinds, owed):
    publisher = Publisher()
    publisher.publish(kinds)
    publisher.boot(epoch=2)
    publisher.publish("x")
    assert publisher.last_owed(publisher.subscribe(1, "a")) == owed


@pytest.mark.parametrize("subscribers", [HEARTBEAT_LINKS, 36])
def test_a_heartbeat_is_short_and_gives_each_subscriber_a_link_in_turn_and_else_a_hint(subscribers):
    publisher = Publisher()
    filters = [publisher.subscribe(host, host) for host in range(subscribers)]
    publisher.publish(map(str, range(subscribers)))
    last = publisher.log.sequence
    linked = set()
    wrong = 0
    for nonce in range(0x9E3779B1, 0x9E3779B1 + subscribers // HEARTBEAT_LINKS):
        field = publisher.field(nonce)
        publisher.run(1)
        assert len(field) <= 32 + 4 * subscribers
        hinted = [own.last_owed(field, last, publisher.time + LEAD, nonce) for own in filters]
        wrong += sum(sequence != number for number, sequence in enumerate(hinted, 1))
        linked |= {own for own in filters if own.last_owed(field, last, publisher.time + LEAD) is not None}
    assert linked == set(filters)
    assert wrong <= subscribers // 16, "the short tags of hints collide only rarely"


def test_subscribers_with_equal_filters_share_a_link():
    publisher = Publisher()
    filters = [publisher.subscribe(host, "a", "b") for host in range(50)]
    publisher.publish("axb")
    assert len(links.decode(publisher.stamped.silences, 2).links) == 1
    assert {publisher.owed_before_event(own) for own in filters} == {1}


def test_an_event_that_matches_more_subscribers_than_it_has_room_for_serves_most_and_misleads_none():
    publisher = Publisher()
    filters = [publisher.subscribe(host, "a", host) for host in range(80)]
    publisher.publish("axa")
    assert len(publisher.stamped.silences) <= chain_table.MAX_EVENT_BYTES
    owed = [publisher.owed_before_event(own) for own in filters]
    assert set(owed) == {1, 2}
    assert owed.count(1) > 40


@pytest.mark.seeds(1, extended=5)
def test_no_link_hides_a_due_event_despite_changes_lost_announcements_and_evictions(monkeypatch, seed):
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    rng = random.Random(seed)
    publisher = Publisher()
    subscribers = [publisher.subscribe(host, "a") for host in range(4)]
    published = []  # the filter that each event matches, and its time by the subscribers' clocks
    proofs = 0

    def last_due(own):
        starts = [(own.starts.get(matching), time) for matching, time in published]
        due = [number for number, (start, time) in enumerate(starts, 1) if start is not None and start <= time]
        return max(due, default=NO_EVENT)

    for _ in range(200):
        own = rng.choice(subscribers)
        if (subscription := filter_for(rng.choice("abcdef"))) in own.starts:
            own.remove(subscription)
        else:
            own.add(subscription, publisher.time + LEAD)
        publisher.run(rng.choice([0.001, 0.1, 2.0]))
        if rng.random() < 0.7:
            publisher.announce(rng.choice(subscribers))
        kind = rng.choice("abcdefxyz")
        publisher.publish(kind, wait=0.0)
        assert all(publisher.owed_before_event(own) >= last_due(own) for own in subscribers)
        published.append((filter_for(kind), publisher.time + LEAD))
        publisher.run(rng.choice([0.001, 0.1, 2.0]))
        for own in subscribers:
            if (owed := publisher.last_owed(own)) is not None:
                assert owed >= last_due(own)
                proofs += 1
    assert proofs > 100
    assert "durable_filters" in publisher.limits


def test_a_full_table_evicts_the_oldest_chain_and_accepts_as_much_after_many_filters_have_passed_through(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    publisher = Publisher()
    fitting = SMALL_LIMIT.entries // 2
    for count in range(1, 5 * SMALL_LIMIT.entries):
        publisher.subscribe(count, f"a{count}", f"b{count}")
        hosts = list(range(1, count + 1))
        assert list(filter(publisher.has, hosts)) == hosts[-fitting:]
        assert publisher.limits == ["durable_filters"] * max(count - fitting, 0)


@pytest.mark.parametrize(("may_evict", "kept"), [(True, [2, 3]), (False, [1, 2])])
def test_only_a_request_evicts_another_subscriber(monkeypatch, may_evict, kept):
    monkeypatch.setattr(capacity, "DURABLE_SUBSCRIBERS", 2)
    publisher = Publisher()
    for host in (1, 2, 3):
        publisher.subscribe(host, "a", may_evict=may_evict)
    assert (list(filter(publisher.has, (1, 2, 3))), publisher.chains.is_full) == (kept, not may_evict)


def test_replaced_filters_leave_their_room_to_others(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_FILTERS", SMALL_LIMIT)
    publisher = Publisher()
    own = publisher.subscribe(1, *range(SMALL_LIMIT.entries - 1))
    for number in range(5 * SMALL_LIMIT.entries):
        own.remove(filter_for(number))
        own.add(filter_for(number + SMALL_LIMIT.entries - 1), 0.0)
        publisher.announce(own)
    assert publisher.chains.get((1, GENERATION)).tag == own.tag
    assert not publisher.limits


@pytest.mark.parametrize(
    ("generations", "silence", "kept"),
    [([GENERATION], 20, [1, 2]), ([], 10, [1, 2]), ([], 20, [2]), (None, 20, [1, 2]), (None, CHAIN_LIFETIME + 1, [1])],
)
def test_a_chain_ends_when_its_host_no_longer_names_it_or_has_long_been_silent(generations, silence, kept):
    publisher = Publisher()
    for host in (1, 2):
        publisher.subscribe(host, "a")
    publisher.chains.host_heard(1, generations, publisher.time + silence, delay=15.0)
    assert list(filter(publisher.has, (1, 2))) == kept


@pytest.mark.parametrize("field", ["ff", "80", "8201f6", "8201818120", "820181820120", "81820002", "82820002820103"])
def test_a_malformed_field_or_that_of_an_earlier_release_has_no_silences(field):
    assert links.decode(bytes.fromhex(field), 9) is links.NO_SILENCES


def test_a_heartbeat_tells_the_age_of_the_last_event_and_leaves_out_absent_subscribers():
    publisher = Publisher()
    publisher.subscribe(1, "a")
    publisher.publish("ab", wait=20.0)
    publisher.subscribe(2, "b")
    silences = links.decode(publisher.chains.for_heartbeat(2, 0, publisher.time + 5, publisher.time - 1), 2)
    assert silences.idle == 249, "25 s in ticks, less the drift"
    assert list(silences.links.values()) == [links.Link(links.filter_tag(filter_for("b")), 2)]


def test_no_link_passes_over_a_marker_whether_its_filters_came_before_or_after():
    publisher = Publisher()
    early = publisher.subscribe(1, "a")
    publisher.publish("x")
    publisher.log.append_marker(2, publisher.time)
    publisher.chains.match_all(2, publisher.time)
    publisher.publish("xx")
    assert [publisher.last_owed(own) for own in (early, publisher.subscribe(2, "b"))] == [2, 2]
