"""A member leaves events in honest caches: long ones, or forged ones that no duplicate filter remembers together."""

from __future__ import annotations

from collections import Counter
from itertools import combinations
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.parts import PIECE
from roamcast.node.recovery import answers
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import APP, World
from tests.node.test_aimed_relays import Cell

EVENTS, APART, LIFETIME = 30, 10_000, 20.0
MEMBER, MADE_UP = 4, 99
KEY = parse("t = 1").hash


def planted(recovery: str, **config: object) -> tuple[RadioWorld, Counter]:
    """A chain whose last host has offered the events and gone; and how often each was delivered at each host."""
    world = RadioWorld(5, secret="emulated", recovery=recovery, cache_lifetime=LIFETIME, **config)
    world.link(*range(5))
    got: Counter = Counter()
    for node, broker in world.brokers.items():
        broker.attach("program", lambda event, node=node: got.update([(node, event.sequence)]))
        broker.subscribe("program", "t = 1")
    world.run(8.0)
    member = world.brokers[MEMBER]
    member.recovery.cache._most = 1 << 20
    for k in range(EVENTS):
        event = wire.Event(MADE_UP, 1, 1 + k * APART, 1.0, 0, {"t": 1}, b"")
        if recovery != "push":  # a low number is a new baseline, and a high one makes all lost again
            counters = (KEY, 1001 + k), (KEY, 5), (KEY, 1000), (KEY, 1001 + EVENTS)
            event = wire.TaggedEvent(*event[:7], counters, ())
        member.recovery.cache.add(event, True)
    for number in (1000, 1000 + EVENTS) if recovery != "push" else ():
        member.links.send(list(member.routing.links), wire.Counters(((KEY, ((MADE_UP, 1, number),)),)))
        world.run(2.0)
    world.run(6.0)
    world.crash(MEMBER)
    assert got
    return world, got


@pytest.mark.parametrize("recovery", ["push", "subscriber_pull"])
def test_what_a_cache_holds_is_not_delivered_again(recovery):
    world, got = planted(recovery)
    world.run(2 * LIFETIME)
    assert max(got.values()) == 1


@pytest.mark.parametrize("recovery", ["push", "subscriber_pull"])
def test_more_than_a_cache_holds_dies_out_within_a_lifetime(recovery):
    world, _ = planted(recovery, cache_bytes=3000)
    world.run(LIFETIME - 5.0)
    world.records.clear()
    world.run(LIFETIME)
    assert not world.of_kind("event_recovered")


@pytest.mark.parametrize(("events", "size"), [(7, 32_000), (100, 1400)])
def test_long_answers_do_not_fill_the_air(events, size):
    """A member needs only to publish them, before others subscribe."""
    hosts, sent = range(8), []
    world = World(len(hosts), 0, delay=0.0, carrier_sense=True, recovery="push", secret="emulated")
    for pair in set(combinations(hosts, 2)) - world.links:
        world.restore(pair)
    world.subscribe(0, "t = 1")
    world.run(10.0)
    for _ in range(events):
        world.sim.brokers[0].publish(APP, {"t": 1}, bytes(size))
    world.run(5.0)
    for host in hosts:
        env = world.sim.brokers[host].station.env
        env.broadcast = lambda one, send=env.broadcast: (sent.append(len(one)), send(one))
        env.unicast = lambda to, one, send=env.unicast: (sent.append(len(one)), send(to, one))
        world.subscribe(host, "t = 1")
    world.run(25.0)
    needed = events * (len(hosts) - 1)
    assert len(world.kinds("event_recovered")) == needed
    assert sum(sent) < 5 * needed * size  # most cross two hops, and some datagrams have a copy
    assert not world.kinds("link_lost")


def test_the_caches_of_a_cell_share_the_air():
    """A neighbor without a link asks each in turn for all that it has, in ever new names, by way of an honest node."""
    cell = Cell(16, recovery="push")
    for host in cell.brokers:
        cell.subscribe(host, "t = 1")
    cell.run(1.0)
    for _ in range(100):
        cell.publish(1, t=1)
        cell.run(0.02)
    request = wire.GossipRequest(((1, cell.nodes[1].me.epoch, tuple(range(1, 100))),))

    def ask(name: int, n: int) -> None:
        cell.say(name, n % 16, wire.Relay(n, wire.Routed((1000 + n, name, n % 16, (n + 7) % 16), request)))

    cell.attack(20, ask)
    cell.run(1.0)
    before = cell.datagrams()
    cell.run(2.0)
    assert sum(len(node.recovery._answers._given) for node in cell.nodes) > 100
    assert cell.datagrams() - before < 2 * 1500 and not cell.kinds("link_lost")


@pytest.mark.parametrize("hops", [1, 4])
@pytest.mark.parametrize("text", ["", "x" * 600, "\U0001f600" * 250], ids=["small", "long", "wide"])
def test_the_pace_of_a_crowd_counts_hops_and_bytes(hops, text):
    world, sent = RadioWorld(1), []
    courier = SimpleNamespace(neighbors=20, send=lambda route, answer: sent.append(answer.event))
    cache = answers.Answers(world.brokers[0].station, courier)
    for number in range(1000):
        cache.put(tuple(range(hops + 1)), wire.Event(1, 1, 1 + number, 0.0, 0, {"t": text}, b""), 0.0)
        world.run(0.01)
    air = sum(hops * (1 + len(wire.encode_message(event)) / PIECE) for event in sent)
    assert air * courier.neighbors / world.time == pytest.approx(answers.SHARED, rel=0.05)
