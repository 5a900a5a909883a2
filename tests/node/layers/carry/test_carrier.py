"""Epidemic routing, and spray and wait."""

import pytest

from tests.node.support.client_world import ClientWorld


def apart(nodes, subscribers, carry="epidemic", **config):
    world = ClientWorld(nodes, carry=carry, **{"backfill_window": 0} | config)
    world.subscribe(*subscribers)
    world.run(1.0)
    return world


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("carry", ["epidemic", "spray_and_wait"])
@pytest.mark.parametrize(
    "config",
    [
        {},
        {"loss": 0.2, "backfill_window": 120},
        {"recovery": "combined"},
        {"strategy": "flood", "tree": "none", "force_beacons": False},
        {"strategy": "structureless", "tree": "none"},
        {"secret": "emulated", "signatures": True},
    ],
    ids=str,
)
def test_a_carrier_delivers_once_and_only_to_earlier_subscribers(carry, config):
    world = apart(4, [2], carry, **config)
    for n in range(40):
        world.publish(0, n)
    world.meet(0, 1)
    world.subscribe(3)
    world.meet(1, 2)
    assert world.numbers(2) == list(range(40))
    world.link(0, 2, 3)
    world.run(6.0)
    world.publish(0, 40)
    world.run(3.0)
    assert world.numbers(2) == list(range(41))
    assert world.numbers(3) == [40]


@pytest.mark.parametrize("config", [{}, {"secret": "emulated"}, {"strategy": "flood", "tree": "none"}], ids=str)
def test_two_isolated_carriers_find_each_other(config):
    world = apart(2, [1], **config)
    world.publish(0, 1)
    world.run(30.0)
    world.link(0, 1)
    world.run(6.0)
    assert world.numbers(1) == [1]


def meeting(nodes=2, **config):
    """Return a world in which hosts 0 and 1 have just met, after a long time alone."""
    world = apart(nodes, [1], **config)
    world.run(20.0)
    world.link(0, 1)
    world.run(8.0)
    return world


def test_a_brief_contact_has_rare_beacons_and_only_a_lasting_one_gets_a_tree():
    world = meeting()
    before = world.brokers[0].endpoint.counter
    world.run(40.0)
    assert world.brokers[0].endpoint.counter - before <= 11
    assert len(world.of_kind("neighbor_up")) == 2
    assert not world.of_kind("link_gained")
    world.run(110.0)
    assert len(world.of_kind("link_gained")) == 2
    assert world.sent("LEADER") > 10


@pytest.mark.parametrize("publisher", [0, 1])
def test_a_publication_during_a_contact_is_delivered_and_builds_a_tree(publisher):
    world = meeting()
    world.publish(publisher, 1)
    world.run(1.5)
    assert world.numbers(1) == [1]
    assert world.of_kind("link_gained")


def test_a_crowd_of_carriers_builds_a_tree():
    world = meeting(6)
    for node in range(2, 6):
        world.link(0, node)
    world.run(8.0)
    assert {world.brokers[node].tree.status().leader for node in range(6)} == {0}


def test_spray_and_wait_builds_a_tree_at_every_contact():
    assert meeting(carry="spray_and_wait").of_kind("link_gained")


def test_events_in_the_summary_vector_are_not_offered():
    world = apart(3, [2])
    for n in range(40):
        world.publish(0, n)
    world.meet(0, 1)
    world.meet(0, 2)
    world.publish(1, 40)
    offers = world.sent("CARRY_OFFER")
    world.meet(1, 2)
    assert world.numbers(2) == list(range(41))
    assert world.sent("CARRY_OFFER") == offers + 1


def test_spraying_halves_the_copies_and_then_waits_for_subscribers():
    world = apart(6, [4, 5], "spray_and_wait", spray_copies=4)
    world.publish(0, 1)
    for other in range(1, 6):
        world.meet(0, other)
    assert [(r["node"], r["copies"]) for r in world.of_kind("event_carried")] == [(1, 2), (2, 1), (4, 0), (5, 0)]
    assert world.numbers(4) == world.numbers(5) == [1]


def test_a_lifetime_counts_from_the_publication_and_overrides_the_default():
    world = apart(4, [3], carry_lifetime=20)
    for n, lifetime in enumerate([None, 20, 40]):
        world.publish(0, n, lifetime=lifetime)
    for node in range(3):
        world.meet(node, node + 1)
    assert world.numbers(3) == [2]
    assert len(world.of_kind("event_carried")) == 3 + 3 + 1


def test_an_interrupted_contact_resumes_and_a_repeated_one_offers_nothing():
    world = apart(2, [1])
    for n in range(8):
        world.publish(0, n, bytes(6000))
    world.link(0, 1)
    while len(world.numbers(1)) < 3 and world.time < 10:
        world.run(0.002)
    world.meet(0, 1, 0.0)
    assert world.numbers(1) == [0, 1, 2]
    world.meet(0, 1)
    offers = world.sent("CARRY_OFFER")
    world.meet(0, 1)
    assert world.numbers(1) == list(range(8))
    assert world.sent("CARRY_OFFER") == offers


def test_a_full_store_evicts_the_oldest_and_records_it():
    world = apart(2, [1], cache_bytes=4000)
    for n in range(5):
        world.publish(0, n, bytes(1000))
    world.meet(0, 1)
    assert world.numbers(1) == [2, 3, 4]
    assert [record["event"] for record in world.of_kind("event_evicted")] == ["0.1.1", "0.1.2"]
    assert "cache_bytes" in {record["name"] for record in world.of_kind("limit_reached")}
