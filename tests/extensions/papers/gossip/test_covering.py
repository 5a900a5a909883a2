"""Pull recovery with covering, in whole brokers whose range filters cover each other."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip import covered
from roamcast.node.filters import parse
from tests.node.support.recovery.recovery_world import KINDS, SETTLED, NestedRangesWorld, check_history

PULLS = pytest.mark.parametrize("recovery", ["subscriber_pull", "publisher_pull", "combined"])
NARROW = NestedRangesWorld.filters["a"]


def chain(recovery="combined", **config):
    """Return the line 0-1-2-3. The wide range of broker 1 hides the narrow one of broker 3 from publisher 0."""
    world = NestedRangesWorld(4, recovery, **config)
    world.link(0, 1, 2, 3)
    world.subscribe(1, "c")
    world.run(SETTLED)
    world.subscribe(3, "a")
    world.run(SETTLED)
    assert not world.brokers[0].routing.table.hops_of(NARROW.hash)
    world.publish(0, "a")
    world.run(1)
    return world


def publish_during_partition(world):
    world.unlink(1, 2)
    world.run(8)
    for kind in KINDS * 5:
        world.publish(0, kind)
    world.link(1, 2)
    world.run(15)


def watch_messages(world):
    """Return a list that collects the type of every message that leaves a channel."""
    types = []
    for broker in world.brokers.values():

        def watched(link, message, handle=broker.link_message):
            types.append(type(message))
            handle(link, message)

        broker.link_message = watched
    return types


@PULLS
def test_a_covered_subscriber_recovers_its_own_events_and_no_others(recovery):
    world = chain(recovery)
    publish_during_partition(world)
    assert world.violations() == []
    assert world.missing() == []
    assert [record["node"] for record in world.of_kind("event_recovered")] == [3] * 5


def test_events_outside_a_covered_filter_are_not_mistaken_for_losses():
    world = chain()
    types = watch_messages(world)
    for kind in KINDS * 5:
        world.publish(0, kind)
    world.run(5)
    assert wire.TaggedEvent in types
    assert not [one for one in types if one.family == "recovery"]
    assert not world.of_kind("event_recovered")
    assert not len(world.brokers[3].core.recovery.lost)


def test_a_repair_compares_digests_and_repeats_no_pattern():
    world = chain()
    types = watch_messages(world)
    publish_during_partition(world)
    assert wire.PatternDigest in types
    assert wire.Patterns not in types


def test_a_restarted_publisher_learns_the_patterns_from_its_neighbor():
    world = chain()
    world.crash(0)
    world.boot(0).attach("c", print)
    world.run(SETTLED)
    publish_during_partition(world)
    assert world.violations() == []
    assert world.missing() == []


@pytest.mark.expensive
def test_a_pattern_is_renewed_while_subscribed_and_expires_afterwards():
    world = chain(cache_lifetime=30.0)
    world.run(covered.LEASE + 30)
    publish_during_partition(world)
    assert world.missing() == []
    world.unsubscribe(3, "a")
    world.run(covered.LEASE + 1)
    assert all(broker.core.recovery._covered.get(NARROW.hash) is None for broker in world.brokers.values())


def test_the_set_of_patterns_is_bounded(monkeypatch):
    monkeypatch.setattr(covered, "MAX_PATTERNS", 8)
    world = chain()
    broker = world.brokers[0]
    (link,) = broker.routing.links
    broker.link_message(link, wire.Patterns(tuple(parse(f"y > {n}") for n in range(20)), (65535,) * 20))
    assert len(broker.core.recovery._covered.matching({"x": 0, "y": 99})) == 8
    assert [record["name"] for record in world.of_kind("limit_reached")] == ["covered_patterns"]


@pytest.mark.extended
@PULLS
@pytest.mark.expensive_after(1)
def test_random_histories_deliver_every_lost_event_once(recovery):
    assert sum(check_history(NestedRangesWorld, recovery, seed) for seed in range(6)) > 6


@PULLS
@pytest.mark.seeds(expensive=1)
def test_a_random_history(recovery, seed):
    check_history(NestedRangesWorld, recovery, seed)


def test_the_sequence_numbers_of_a_recovered_event_reach_the_other_subscribers():
    """A relay recovers an event by its own pattern before it learns the sequence number of the covered one."""
    world = chain("publisher_pull")
    relay = world.brokers[1]
    handle = relay.link_message
    delayed = []

    def delay_the_covered_counters(link, message):
        if type(message) is wire.Counters and link.other_end(1) == 0:
            delayed.append((link, message))
            message = wire.Counters(tuple(row for row in message.latest if row[0] != NARROW.hash))
        handle(link, message)

    world.unlink(0, 1)
    world.run(8)
    world.publish(0, "a")
    relay.link_message = delay_the_covered_counters
    world.link(0, 1)
    world.run(8)
    assert world.of_kind("event_recovered", 1)
    for link, message in delayed:
        handle(link, message)
    world.run(5)
    assert world.violations() == world.missing() == []


def test_expired_patterns_leave_their_bytes_to_others(monkeypatch):
    monkeypatch.setattr(covered, "MAX_BYTES", 4 * len(parse("y > 1").key))
    world = chain()
    broker = world.brokers[0]
    (link,) = broker.routing.links
    kept = []
    for name in "uvw":
        broker.link_message(link, wire.Patterns(tuple(parse(f"{name} > {n}") for n in range(9)), (1,) * 9))
        kept.append(len(broker.core.recovery._covered.matching({name: 99})))
        world.run(2)
    assert kept[0] > 0
    assert kept == kept[:1] * 3
