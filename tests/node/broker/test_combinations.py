"""Every accepted combination of routing choices delivers on a changing tree, and survives a hostile neighbor."""

import cProfile
import random
from dataclasses import asdict
from itertools import product

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.config import NodeConfig
from roamcast.node.filters import covers, overlaps, parse
from roamcast.node.schema import config
from tests.node.support.radio_world import RadioWorld

CHOICES = {key: list(config.keys()[key].choices) for key in ("strategy", "forwarding", "advertisements", "reconcile")}
CHOICES |= {"variant": [1, 2], "hierarchical": [False, True]}
TIMES = {"lease": 2.0, "refresh": 1.0, "hop_delay_max": 0.05}
TEXTS = "x = 1", "x = 2", "x in [2, 3]", "x < 2", "x > 2", "x >= 0", "x = 4 and y = 1", "x = 0 and y = 1"
FILTERS = [parse(text) for text in TEXTS]
EDGE_CASES = [
    parse(text) for text in ("*", "x = true", 'x < ""', 'y < ""', "x = 1 and x = 2", "x != 2", 'x = "a"', "x <= 2")
]
NODES = 5


def combinations():
    """Yield the valid combinations in which every choice has an effect. Most are in the extended tier."""
    on_a_tree = asdict(NodeConfig(tree="maodv"))
    for values in product(*CHOICES.values()):
        chosen = {key: value for key, value in zip(CHOICES, values) if value != config.defaults()[key]}
        settings = on_a_tree | chosen
        if any(config.conflicts(settings)):
            continue
        if any(chosen.keys() & set(keys) for keys, _ in config.unused_keys(settings)):
            continue
        if "reconcile" not in chosen or settings["strategy"] == "subscription":
            quick = settings["forwarding"] in ("simple", "merging") and len(chosen) == 2 and "reconcile" not in chosen
            name = ",".join(f"{key}={value}" for key, value in chosen.items())
            yield pytest.param(chosen, id=name, marks=() if quick else pytest.mark.extended)


class Ring(RadioWorld):
    """Brokers in a ring with one gap."""

    def __init__(self, chosen):
        super().__init__(NODES, **TIMES, **chosen)
        self.rng = random.Random(str(chosen))
        self.got = []
        self.subscriptions = {}
        self.link(*range(NODES))
        for node, broker in self.brokers.items():
            broker.attach("c", lambda event, node=node: self.got.append((node, event.source, event.attributes["x"])))
            broker.advertise("c", f"x != {node}")
        self.resubscribe()
        self.run(8)

    def resubscribe(self):
        for node, broker in self.brokers.items():
            for subscription in self.subscriptions.get(node, ()):
                broker.unsubscribe("c", subscription)
            self.subscriptions[node] = [
                broker.subscribe("c", subscription) for subscription in self.rng.sample(FILTERS, 2)
            ]

    def check_delivery(self):
        self.got.clear()
        events = [(node, {"x": x, "y": 1}) for node in self.brokers for x in range(NODES) if x != node]
        for source, event in events:
            self.brokers[source].publish("c", event)
            self.run(0.1)
        assert sorted(self.got) == [
            (node, source, event["x"])
            for node, own in self.subscriptions.items()
            for source, event in events
            if any(subscription.matches(event) for subscription in own)
        ]


@pytest.mark.expensive_after(9)
@pytest.mark.parametrize("chosen", list(combinations()))
def test_events_arrive_once_after_each_change_of_the_tree(chosen):
    world = Ring(chosen)
    for closed, opened in ((4, 0), (1, 2)), ((1, 2), (3, 4)):
        world.link(*closed)
        world.unlink(*opened)
        world.run(1)
        world.resubscribe()
        world.run(7)
        world.check_delivery()


def forged(rng, tags, depth=0):
    filters = tuple(rng.choices(FILTERS + EDGE_CASES, k=rng.randrange(4)))
    hashes = tuple(one.hash[: rng.choice((16, 16, 16, 0))] for one in filters)
    index = rng.randrange(2)
    if depth < 2 and rng.random() < 0.5:
        inner = forged(rng, tags, depth + 1)
        owners = tuple(key[:8] for key in hashes)
        return wire.ForTable(rng.choice(tags), inner) if rng.random() < 0.7 else wire.Owned(owners, inner)
    return rng.choice(
        [
            *(wire.Sub(filters, since) for since in (None, 0, 65535)),
            *(kind(hashes) for kind in (wire.Unsub, wire.Unadv)),
            *(kind(index, rng.random() < 0.7, filters) for kind in (wire.Snapshot, wire.AdvSnapshot)),
            *(kind(rng.randrange(200)) for kind in (wire.Resync, wire.AdvResync)),
            wire.Adv(filters),
            wire.Switch(rng.choice(tags)),
        ]
    )


@pytest.mark.expensive_after(77)
@pytest.mark.parametrize("chosen", list(combinations()))
def test_forged_messages_crash_nothing_and_leased_routing_recovers(chosen):
    world = Ring(chosen)
    for _ in range(300):
        attacker = world.brokers[world.rng.randrange(NODES)]
        link = world.rng.choice(list(attacker.routing.links))
        tags = [2, *(table.tags[link] for table in getattr(attacker.routing, "tables", ()))]
        attacker.links.send([link], forged(world.rng, tags))
        world.run(0.005)
    world.run(5.5)
    if world.config.strategy in ("leased", "wrapped"):
        world.check_delivery()


def comparisons(world, link, message):
    """Return how many pairs of filters broker 1 compares for this message."""
    world.run(0.3)
    with cProfile.Profile() as profile:
        world.brokers[1].link_message(link, message)
        world.run(0.3)
    return sum(one.callcount for one in profile.getstats() if one.code in (covers.__code__, overlaps.__code__))


@pytest.mark.parametrize("chosen", [{"advertisements": "on"}, {"strategy": "leased", "forwarding": "covering"}])
def test_withdrawing_many_wide_filters_does_not_take_cubic_time(chosen):
    world = RadioWorld(3, **chosen)
    count = 20
    world.link(0, 1, 2)
    world.run(8)
    broker = world.brokers[1]
    left, right = broker.routing.links
    narrow, unrelated, wide = ([parse(f"x {op}{n + 1}") for n in range(count)] for op in ("= ", "= -", "> -"))
    hashes = tuple(one.hash for one in reversed(wide))
    if "advertisements" in chosen:
        broker.link_message(left, wire.Sub(narrow, None))
        broker.link_message(right, wire.Adv(unrelated + wide))
        assert count < comparisons(world, right, wire.Unadv(hashes)) <= 2 * count**2
    else:
        next_widest = [parse("x > 0"), parse("x > 5")]  # without them, the index leaves nothing to compare
        broker.link_message(left, wire.Sub(wide[-1:] + narrow + next_widest + wide, None))
        assert count < comparisons(world, left, wire.Unsub(hashes)) <= 2 * count**2
