"""The transient oracle: replaces tree links, and checks the routes at every step of each repair."""

import random

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.wire.events import id_of
from tests.node.support.reconcile.tree_world import TreeWorld

KINDS = "abc"
FILTERS = {kind: parse(f'kind = "{kind}"') for kind in KINDS}
# Each event adds steps at which more are published, and timers wait for them all. Backfill covers only what its cache
# holds (`cache_bytes`), which is about 10,000 of these events.
MAX_EVENTS = 1000


def reached(world, source, kind):
    """Return the nodes that would deliver an event published now."""
    found = set()
    todo = [(source, None)]
    while todo:
        node, in_link = todo.pop()
        links, clients = world.cores[node].routing.next_hops(_Event(kind), in_link)
        if clients:
            found.add(node)
        for link in links:
            far = link.other_end(node)
            if link != in_link and link in world.script.links and link in world.cores[far].routing.links:
                todo.append((far, link))
    return found


class _Event:
    def __init__(self, kind):
        self.attributes = {"kind": kind}


def component(world, source, links):
    """Return the nodes that these links connect to the source."""
    found = {source}
    todo = [source]
    while todo:
        node = todo.pop()
        for link in links:
            if node in link[:2] and link.other_end(node) not in found:
                found.add(link.other_end(node))
                todo.append(link.other_end(node))
    return found


def check(world, links, when):
    for kind in KINDS:
        subscribers = {
            core.local.node for core in world.cores if FILTERS[kind].hash in core.clients._subscriptions_of("c")
        }
        for source in range(len(world.cores)):
            missed = subscribers & component(world, source, links) - reached(world, source, kind)
            assert not missed, f"{when}: an event {kind} of {source} does not reach {sorted(missed)}"


def non_timer_steps(world):
    return [step for step in world.steps() if step[0] != "timer"]


class Publications:
    """Events published during the repair, and their expected receivers."""

    def __init__(self, world, rng):
        self.world = world
        self.rng = rng
        self.owed = {}  # event -> nodes
        self.later = {}  # (node, kind) -> when its client `later` subscribed

    def maybe(self):
        """Randomly publish an event or add a late subscriber."""
        node = self.rng.choice(self.world.cores)
        kind = self.rng.choice(KINDS)
        what = self.rng.random()
        if what < 0.25 and len(self.owed) >= MAX_EVENTS:
            return
        if what < 0.25:
            name = node.clients.publish("c", {"kind": kind})
            self.owed[name] = {
                core.local.node
                for core in self.world.cores
                if FILTERS[kind].hash in core.clients._subscriptions_of("c")
            }
        elif what < 0.35 and (node.local.node, kind) not in self.later and not self.in_transit():
            for core in self.world.cores:
                core.env.time += 1.0
            self.later[node.local.node, kind] = node.env.now()
            node.clients.subscribe("later", FILTERS[kind])

    def in_transit(self):
        """Return whether an event is in flight. The clock then stops, because an event's age excludes transit time."""
        return any(
            type(message) in (wire.Event, wire.Late) for queue in self.world.queues.values() for message in queue
        )

    def check(self):
        for name, nodes in self.owed.items():
            had = [
                core.local.node
                for core in self.world.cores
                for client, event in core.delivered
                if (client, id_of(event)) == ("c", name)
            ]
            assert sorted(had) == sorted(nodes), f"{name} came to {had}, and is owed by {sorted(nodes)}"
        for core in self.world.cores:
            for client, event in core.delivered:
                assert client == "c" or event.published >= self.later[core.local.node, event.attributes["kind"]], (
                    "of before it subscribed"
                )


def exchange(protocol, seed, forwarding="identity", flush="broadcast", publish=False):
    """Links are exchanged one at a time; notices and messages come in any order, timers last and in any order."""
    rng = random.Random(f"transient {seed}")
    count = rng.randrange(3, 10)
    world = TreeWorld(
        count,
        forwarding,
        protocol,
        flush=flush,
        backfill_window=60 if publish else 0,
        edges=[(node, node - 1 - rng.randrange(min(node, 3))) for node in range(1, count)],
    )
    publications = Publications(world, random.Random(f"publications {seed}"))
    for core in world.cores:
        core.attach("c")
        core.attach("later")
        for kind in KINDS:
            if rng.random() < 0.35:
                core.clients.subscribe("c", FILTERS[kind])
    world.settle()

    def maybe_published():
        if publish:
            publications.maybe()

    for _ in range(3):
        old = rng.choice(list(world.script.links))
        world.cut(*old[:2])
        there = set(world.script.links)
        for _ in range(rng.randrange(4)):
            if non_timer_steps(world):
                world.happen(*rng.choice(non_timer_steps(world)))
                check(world, there, "the link is lost")
            maybe_published()
        world.replace(old, *rng.choice(list(world.script.choices(old, 9))))
        while non_timer_steps(world):
            world.happen(*rng.choice(non_timer_steps(world)))
            check(world, there, "over links that stand")
            if rng.random() < 0.5:
                maybe_published()
        check(world, world.script.links, "the new link's subscriptions have come")
        while world.steps():
            world.happen(*rng.choice(non_timer_steps(world) or world.steps()))
            check(world, world.script.links, "timers run out")
        publications.check()
