"""Who transmits an event under structure-less and semi-probabilistic routing. Host 0 publishes."""

from itertools import combinations

import pytest

from tests.node.support.radio_world import RadioWorld

SEMI = "semi_probabilistic"


def network(strategy, chains, subscribers=(), **config):
    world = RadioWorld(1 + max(map(max, chains)), strategy=strategy, **config)
    for broker in world.brokers.values():
        broker.attach("app", lambda event: None)
    for host in subscribers:
        world.brokers[host].subscribe("app", "x = 1")
    for chain in chains:
        world.link(*chain)
    world.run(8)
    return world


def publish(world, payload=b""):
    """Return the transmissions as (sender, recipient), and the hosts that delivered."""
    world.records.clear()
    world.brokers[0].publish("app", {"x": 1}, payload)
    world.run(2)
    sent = [(record["node"], record["recipient"]) for record in world.of_kind("event_sent")]
    return sent, sorted(record["node"] for record in world.of_kind("delivered"))


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("strategy", ["structureless", SEMI])
@pytest.mark.parametrize("size", [0, 20_000])
@pytest.mark.parametrize("config", [{}, {"secret": "emulated", "signatures": True}], ids=["open", "signed"])
def test_events_cross_a_chain(strategy, size, config):
    assert publish(network(strategy, [range(5)], [0, 1, 4], **config), bytes(size))[1] == [0, 1, 4]


@pytest.mark.parametrize(("earlier", "later"), [(1, 2), (2, 1)])
def test_the_broker_that_met_the_subscriber_last_rebroadcasts_and_the_other_cancels(earlier, later):
    world = network("structureless", [(0, 1, 2, 0), (1, 3, 2)], [3], flood_copies=2)
    world.unlink(earlier, 3)
    world.run(15)
    world.unlink(later, 3)
    world.run(2)
    for _ in range(4):
        assert publish(world)[0] == [(0, None), (later, None)]


def test_a_broker_does_not_cancel_while_only_it_reaches_a_subscriber():
    world = network("structureless", [(0, 1, 2, 0), (1, 3), (2, 4)], [3, 4], flood_copies=2, forward_delay=0.5)
    assert all(publish(world)[1] == [3, 4] for _ in range(4))


def test_subscribers_in_range_of_the_sender_do_not_prevent_cancellation():
    world = network("structureless", list(combinations(range(6), 2)), range(6), forward_delay=1.0)
    sent, delivered = publish(world)
    assert len(sent) == 3
    assert delivered == [*range(6)]


@pytest.mark.parametrize("horizon", range(5))
def test_subscriptions_stop_at_the_horizon(horizon):
    world = network(SEMI, [range(4), (1, 4)], [3], horizon=horizon, link_fraction=0.0)
    assert [host for host in range(4) if world.brokers[host].routing.subscribers] == [*range(max(3 - horizon, 0), 3)]
    assert publish(world)[0] == ([(0, 1), (1, 2), (2, 3)] if horizon >= 3 else [])


@pytest.mark.parametrize(("fraction", "links"), [(0.0, 1), (0.3, 2), (0.6, 3), (1.0, 5)])
def test_random_links_fill_up_the_fraction(fraction, links):
    world = network(SEMI, [(0, leaf) for leaf in range(1, 6)], [5], link_fraction=fraction)
    choices = {frozenset(publish(world)[0]) for _ in range(6)}
    assert all(len(chosen) == links and (0, 5) in chosen for chosen in choices)
    assert (len(choices) > 1) == (1 < links < 5)


@pytest.mark.parametrize("end", ["unsubscribe", "crash"])
def test_routes_follow_the_subscriber_and_end_with_it(end):
    world = network(SEMI, [(2, 0, 1, 3)], [3], link_fraction=0.0)
    world.unlink(1, 3)
    world.link(2, 3)
    world.run(6)
    assert publish(world) == ([(0, 2), (2, 3)], [3])
    if end == "crash":
        world.crash(3)
    else:
        world.brokers[3].unsubscribe("app", "x = 1")
    world.run(9 if end == "crash" else 1.2)
    assert publish(world) == ([], [])


@pytest.mark.extended
def test_the_largest_payload_reaches_several_neighbors():
    world = network(SEMI, [(1, 0, 2)], [1, 2])
    publish(world, bytes(256 << 10))
    world.run(2)
    assert len(world.of_kind("delivered")) == 2


def test_filters_that_exceed_a_datagram_spread():
    world = network(SEMI, [range(3)], link_fraction=0.0)
    for value in range(300):
        world.brokers[2].subscribe("app", f"x = {value}")
    world.run(2)
    assert len(world.brokers[0].routing.subscribers[2]) == 300
    assert publish(world)[1] == [2]
