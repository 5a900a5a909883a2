"""Legitimate workloads near the limits of a link cause no link failure."""

from itertools import combinations

import pytest

from roamcast.node.core.routing.local_clients import RequestError
from tests.node.support.radio_world import RadioWorld, tree_of
from tests.node.support.roaming_world import APP, World


@pytest.mark.expensive
def test_many_subscriptions_over_a_slow_link(monkeypatch):
    world = tree_of((0, 1))

    def slowly(sender, receiver, datagram):
        world.at(world.time + 0.09, lambda: world.arrive(sender, receiver, datagram))
        return True

    monkeypatch.setattr(world, "transmit", slowly)
    for client in "ab":
        world.brokers[1].attach(client, print)
        for n in range(1024):
            world.brokers[1].subscribe(client, f"{client} = {n}")
    world.run(30)
    assert not world.of_kind("link_lost")
    assert len(world.brokers[0].routing.table) >= 2048


def test_large_events_over_a_slow_link():
    """At 50 kbit/s, an event of 30 kB takes as long as a message may be in flight."""
    world = RadioWorld(2, secret="emulated")
    free = [0.0, 0.0]
    got = []
    world.link(0, 1)
    world.brokers[0].attach("program", got.append)
    world.brokers[0].subscribe("program", "*")
    world.brokers[1].attach("program", lambda event: None)
    world.run(8.0)

    def transmit(sender: int, receiver: int, datagram: bytes) -> bool:
        if free[sender] - world.time < 3.0:  # the radio's queue has room
            free[sender] = max(free[sender], world.time) + (len(datagram) + 60) * 8 / 50e3
            world.at(free[sender], lambda: world.arrive(sender, receiver, datagram))
        return True

    world.transmit = transmit
    for n in range(4):
        world.brokers[1].publish("program", {"n": n}, bytes(30_000))
        world.run(15.0)
    assert len(got) == 4
    assert not world.of_kind("link_lost")


def test_large_filters_on_a_new_link():
    world = RadioWorld(2)
    got = []
    for client in "ab":
        world.brokers[0].attach(client, got.append)
        for number in range(200):
            world.brokers[0].subscribe(client, f'{client} = "{number:01000}"')
    world.link(0, 1)
    world.run(12.0)
    world.brokers[1].attach("p", got.append)
    world.brokers[1].publish("p", {"b": f"{199:01000}"})
    world.run(1.0)
    assert len(got) == 1
    assert not world.of_kind("queue_overflow")


@pytest.mark.parametrize(("events", "size"), [(7, 32_000), (100, 1400)])
@pytest.mark.expensive
def test_recovery_of_large_events_in_one_cell(events, size):
    hosts = range(8)
    sent = []
    world = World(len(hosts), 0, delay=0.0, carrier_sense=True, recovery="push", secret="emulated")
    for pair in set(combinations(hosts, 2)) - world.links:
        world.restore(pair)
    world.subscribe(0, "t = 1")
    world.run(10.0)
    for _ in range(events):
        world.sim.brokers[0].publish(APP, {"t": 1}, bytes(size))
    world.run(5.0)
    for host in hosts:
        env = world.sim.brokers[host].endpoint.env
        env.broadcast = lambda one, send=env.broadcast: (sent.append(len(one)), send(one))
        env.unicast = lambda to, one, send=env.unicast: (sent.append(len(one)), send(to, one))
        world.subscribe(host, "t = 1")
    world.run(25.0)
    needed = events * (len(hosts) - 1)
    assert len(world.kinds("event_recovered")) == needed
    assert sum(sent) < 5 * needed * size  # most cross two hops
    assert not world.kinds("link_lost")


def test_publishing_fails_when_the_sequence_numbers_run_out():
    world = tree_of((0, 1))
    got = []
    for broker in world.brokers.values():
        broker.attach("c", got.append)
    world.brokers[1].subscribe("c", "x exists")
    world.run(1)
    world.brokers[0].clients._sequence = 2**32 - 2
    world.brokers[0].publish("c", {"x": 1})
    with pytest.raises(RequestError, match="restart it"):
        world.brokers[0].publish("c", {"x": 2})
    world.run(1)
    assert len(got) == 1
