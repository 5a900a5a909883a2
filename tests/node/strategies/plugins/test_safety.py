"""No strategy delivers an event twice or without a subscription, and none lets a neighbor exhaust the memory."""

import random
import sys
from collections import Counter, defaultdict
from functools import partial

import pytest

from roamcast.extensions.papers.routing import semi_probabilistic, structureless
from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.filters import parse
from roamcast.node.filters.location.geometry import Position
from roamcast.node.schema.config import builtin_keys
from roamcast.node.types import Peer
from tests.node.support import memory
from tests.node.support.plugins import PROPHET, loaded
from tests.node.support.radio_world import RadioWorld

MESH = ["structureless", "semi_probabilistic", "prophet"]
ONE_TO_ONE = [name for name, one in builtin_keys()["strategy"].choices.items() if "central_broker" in one.supplies]
STRATEGIES = list(dict.fromkeys([*MESH, *builtin_keys()["strategy"].choices]))
HOSTS = 5


@pytest.fixture(autouse=True)
def _prophet():
    with loaded(PROPHET):
        yield


def history(strategy, seed):
    """Check a random history of links, restarts, subscriptions and events. Return the number of remote deliveries."""
    draw = random.Random(seed)
    world = RadioWorld(
        HOSTS,
        seed,
        draw.choice([0, 0.2]),
        strategy=strategy,
        lease=4.0,
        refresh=1.0,
        hop_delay_max=0.05,
        diameter=HOSTS,
        odmrp_groups="x",
    )
    wanted = defaultdict(set)
    delivered = Counter()

    def deliver(host, event):
        assert event.attributes["x"] in wanted[host], seed
        delivered[host, event[:3]] += 1

    def toggle(host, value):
        wanted[host] ^= {value}
        getattr(world.brokers[host], "subscribe" if value in wanted[host] else "unsubscribe")("app", f"x = {value}")

    def connect(host):
        wanted[host].clear()
        if strategy == "gpsr":
            world.envs[host].locate = lambda node: (node, node % 2)
            world.brokers[host].set_position(Position(host, host % 2))
        world.brokers[host].attach("app", partial(deliver, host), partial(deliver, host))
        toggle(host, host % 2)

    for host in range(HOSTS):
        connect(host)
    world.link(*range(HOSTS), 0)
    world.run(12 if strategy == "colored" else 4)
    for action in draw.choices(["publish", "toggle", "link", "unlink", "restart"], [10, 4, 3, 3, 1], k=60):
        host, other = draw.sample(range(HOSTS), 2)
        if action == "publish":
            address = {"to": other} if strategy in ONE_TO_ONE and draw.random() < 0.5 else {}
            world.brokers[host].publish("app", {"x": other % 2, **address})
        elif action == "toggle":
            toggle(host, other % 2)
        elif action == "restart":
            world.crash(host)
            world.run(0.2)
            world.boot(host)
            connect(host)
        else:
            getattr(world, action)(host, other)
        world.run(draw.choice([0, 0.003, 0.03, 0.8]))
    world.run(3)
    assert set(delivered.values()) <= {1}, seed
    return sum(host != event[0] for host, event in delivered)


@pytest.mark.extended_after(1)
@pytest.mark.expensive_after(4)
@pytest.mark.parametrize("strategy", STRATEGIES)
def test_random_histories(strategy):
    assert sum(history(strategy, seed) for seed in range(4)) > 20


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_random_history(strategy, seed):
    history(strategy, seed)


def control(routing, number):
    """Return a well-formed message about a fake subscriber, and its sender."""
    filters = [parse(f"y = {number}")]
    if isinstance(routing, structureless.Structureless):
        return structureless.Filters(filters), number
    if isinstance(routing, semi_probabilistic.SemiProbabilistic):
        return semi_probabilistic.Routes([(number, 1, 1, 0, filters), (1, 1, number, 0, filters)]), 1
    return sys.modules[type(routing).__module__].Rib({number: (1.0, filters, 0.0)}, False), 1


@pytest.mark.expensive
@pytest.mark.parametrize("strategy", MESH)
def test_memory_levels_off_and_delivery_recovers(strategy):
    world = RadioWorld(2, strategy=strategy, link_fraction=0.0, cache_bytes=2000)
    victim = world.brokers[0]
    received = []
    for broker in world.brokers.values():
        broker.attach("app", received.append)
    world.brokers[1].subscribe("app", "x = 1")
    world.link(0, 1)
    world.run(4)
    world.unlink(0, 1)  # no time passes during the attack, so nothing expires

    def attack(numbers):
        for number in numbers:
            message, sender = control(victim.routing, number)
            for envelope in (
                wire.StrategyControl(type(message).__name__, message_codec.encode(message)),
                wire.StrategyEvent(b"\x81\x80", 0, wire.Event(number, 1, 1, 0.0, 1, {"x": 0}, bytes(200))),
            ):
                victim.hop_handlers[type(envelope)](Peer(sender, 1), envelope)
        world.records.clear()
        return memory.in_use()

    full = attack(range(100, 6000))
    assert attack(range(6000, 8000)) - full < 50_000
    world.run(10)
    world.link(0, 1)
    world.run(30)
    victim.publish("app", {"x": 1})
    world.run(1)
    assert len(received) == 1
