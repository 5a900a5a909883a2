"""By default, hosts that were disconnected for a minute receive the events that they missed."""

import random

import pytest

from tests.node.support.client_world import ClientWorld

MINUTE = list(range(6))


def settled(nodes, *chains, subscribers, **config):
    world = ClientWorld(nodes, *chains, **config)
    world.subscribe(*subscribers)
    world.run(12.0)
    return world


def publish_for_a_minute(world, node, **options):
    for n in MINUTE:
        world.publish(node, n, **options)
        world.run(10.0)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("returns_to", [1, 3])
@pytest.mark.parametrize(("publisher", "subscriber"), [(0, 4), (4, 0)])
@pytest.mark.parametrize("away", [(4, 3), (0, 1)], ids=["leaf", "leader"])
def test_either_end_may_leave_and_return_anywhere(publisher, subscriber, away, returns_to):
    world = settled(5, range(5), subscribers=[subscriber])
    world.unlink(*away)
    publish_for_a_minute(world, publisher)
    world.link(away[0], returns_to)
    world.run(6.0)
    assert world.numbers(subscriber) == MINUTE


@pytest.mark.expensive_after(10)
@pytest.mark.extended
@pytest.mark.parametrize(("publisher", "subscriber"), [(0, 3), (3, 0)])
@pytest.mark.parametrize(
    "config",
    [
        *({"strategy": name} for name in ("hierarchical", "leased", "wrapped")),
        *({"reconcile": name} for name in ("strawman", "informed", "path")),
        *({"forwarding": "covering"}, {"recovery": "combined"}, {"make_before_break": "on"}, {"carry": "epidemic"}),
        *({"secret": "emulated", "signatures": True}, {"location_tables": True}, {"advertisements": "on"}),
    ],
    ids=str,
)
def test_outages_with_other_settings(config, publisher, subscriber):
    world = settled(4, range(4), subscribers=[subscriber], **config)
    world.brokers[publisher].advertise("c", "*")
    world.run(1.0)
    world.unlink(2, 3)
    publish_for_a_minute(world, publisher)
    world.link(2, 3)
    world.run(8.0)
    assert sorted(world.numbers(subscriber)) == MINUTE


def test_a_restarted_relay_bridges_the_outage():
    world = settled(3, range(3), subscribers=[2])
    world.crash(1)
    publish_for_a_minute(world, 0)
    world.boot(1)
    world.run(8.0)
    assert sorted(world.numbers(2)) == MINUTE


def test_a_publisher_may_return_while_the_subscriber_is_briefly_away():
    world = settled(3, (1, 0, 2), subscribers=[2])
    world.unlink(0, 1)
    publish_for_a_minute(world, 1)
    for change, node in ((world.unlink, 2), (world.link, 1), (world.link, 2)):
        change(0, node)
        world.run(8.0)
    assert world.numbers(2) == MINUTE


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("bridge", [1, 2])
def test_a_subscriber_may_return_through_another_partition(bridge):
    world = settled(3, (0, 1), subscribers=[1])
    world.unlink(0, 1)
    publish_for_a_minute(world, 0)
    for pair in ((1, 2), (bridge, 0)):
        world.link(*pair)
        world.run(20.0)
    assert world.numbers(1) == MINUTE


def test_expired_events_are_not_sent():
    world = settled(2, (0, 1), subscribers=[1])
    world.unlink(0, 1)
    publish_for_a_minute(world, 0, lifetime=28)
    world.meet(0, 1)
    assert world.numbers(1) == [4, 5]
    assert world.sent("LATE") == 2


@pytest.mark.parametrize("missed", [1, 20])
def test_a_full_store_is_reported_only_if_the_outage_exceeds_it(missed):
    world = settled(2, (0, 1), subscribers=[1], cache_bytes=10_000)
    for n in range(30):
        if n == 30 - missed:
            world.unlink(0, 1)
        world.publish(0, n, bytes(800))
        world.run(0.1)
    world.run(15.0)
    world.meet(0, 1)
    reported = any(record["name"] == "cache_bytes" for record in world.of_kind("limit_reached"))
    assert reported == (len(world.numbers(1)) < 30) == (missed == 20)


def test_a_short_outage_resends_no_old_events():
    world = settled(2, (0, 1), subscribers=[1])
    publish_for_a_minute(world, 0)
    world.unlink(0, 1)
    world.run(4.0)
    world.meet(0, 1)
    assert world.sent("BACKFILL_OFFER") == 1
    assert not world.sent("LATE")


@pytest.mark.expensive_after(21)
@pytest.mark.extended
@pytest.mark.parametrize("carry", ["none", "epidemic", "spray_and_wait"])
@pytest.mark.parametrize("seed", range(8))
def test_after_random_partitions_every_event_has_arrived_once(seed, carry):
    rng = random.Random(seed)
    hosts = range(6)
    world = settled(6, hosts, subscribers=[], seed=seed, carry=carry)
    for host in hosts:
        world.subscribe(host, text=f"n = {host}")
    world.run(1.0)
    for _ in range(8):
        host = rng.choice(hosts)
        for other in list(world.hears[host]):
            world.unlink(host, other)
        if rng.random() < 0.6:
            world.link(host, rng.choice([other for other in hosts if other != host]))
        for n in hosts:
            world.publish(rng.choice(hosts), n)
            world.run(rng.uniform(0.5, 2.5))
    world.link(*rng.sample(hosts, 6))
    world.run(12.0)
    for host in hosts:
        assert len(world.received[host]) == len({event[:3] for event in world.received[host]}) == 8
