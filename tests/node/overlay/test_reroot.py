"""Planned exchanges on the MAODV tree, among repairs, merges, elections and deaths (node/overlay/maodv/reroot.py).

Whole brokers on a radio that loses and reorders datagrams. The world looks for a cycle whenever a link opens. Each
history is a function of its seed, which a failure prints.
"""

from __future__ import annotations

import random
from collections import Counter
from itertools import combinations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.overlay import Plan
from roamcast.node.types import LinkId, Peer, tree_path
from tests.node.support.radio_world import RadioWorld

FILTERS = [parse(text) for text in ("x > 1", "x > 3", "x > 5", "x = 4", "x < 3", "*")]


class Records(list):
    def __init__(self, opened):
        self.opened = opened

    def append(self, record):
        super().append(record)
        if record["kind"] == "link_gained":
            self.opened()


class World(RadioWorld):
    """A datagram takes up to `delay` (s), mostly much less."""

    def __init__(self, nodes, seed=1, delay=0.003, **config):
        self.delay = delay
        super().__init__(nodes, seed, **{"make_before_break": "on", "digest": False} | config)
        self.records = Records(self.check_acyclic)
        self.chance = random.Random(f"history {seed}")
        self.outcomes = Counter()

    def boot(self, node):
        broker = super().boot(node)
        broker.attach("c", lambda event: None)
        self.subscribed = getattr(self, "subscribed", {}) | {node: set()}
        return broker

    def transmit(self, sender, receiver, datagram):
        if self.radio.random() < self.loss:
            return False
        delay = 0.001 + self.delay * self.radio.random() ** 3
        self.at(self.time + delay, lambda: self.arrive(sender, receiver, datagram))
        return True

    def tree(self, node):
        return self.brokers[node].tree

    def edges(self):
        """The tree links that both ends hold."""
        held = Counter(link for broker in self.brokers.values() for link in broker.tree.links.values())
        return sorted(link for link, ends in held.items() if ends == 2)

    def check_acyclic(self):
        part = {node: {node} for node in self.brokers}
        for link in self.edges():
            assert part[link.low] is not part[link.high], f"seed {self.seed}: {link} closes a cycle at {self.time}"
            both = part[link.low] | part[link.high]
            part |= dict.fromkeys(both, both)

    def exchange(self, cycle, old):
        self.brokers[cycle[0]].exchange.exchange(cycle, old, lambda outcome: self.outcomes.update([outcome]))

    def exchange_any(self):
        """By what two neighbors believe of their root paths, which may be stale."""
        near = self.chance.choice(sorted(self.brokers))
        far = self.chance.choice(sorted(self.hears[near] & set(self.brokers)) or [near])
        cycle = tree_path(self.tree(near).root_path, self.tree(far).root_path)
        if len(cycle) > 2:
            self.exchange(cycle, self.chance.randrange(len(cycle) - 1))

    def toggle_any(self):
        node, wanted = self.chance.choice(sorted(self.brokers)), self.chance.choice(FILTERS)
        (self.brokers[node].unsubscribe if wanted in self.subscribed[node] else self.brokers[node].subscribe)(
            "c", wanted
        )
        self.subscribed[node] ^= {wanted}

    def publish_any(self):
        return self.brokers[self.chance.choice(sorted(self.brokers))].publish("c", {"x": self.chance.randrange(8)})

    def wanted_behind(self, node, to):
        wanted = {one.hash: one for one in self.subscribed[node]}
        for far in self.tree(node).links.keys() - {to}:
            wanted |= self.wanted_behind(far, node)
        return wanted

    def check_at_rest(self):
        """One tree whose nodes know their places, the oracle's tables, nothing twice, nothing left over."""
        assert len(self.edges()) == len(self.brokers) - 1 and len(self.leaders()) == 1
        for node, broker in self.brokers.items():
            tree = broker.tree
            above = () if tree.parent is None else self.tree(tree.parent).root_path
            assert tree.settled and tree.root_path == (node, *above)
            assert set(tree.links.values()) == set(broker.routing.links) == set(broker.links._links)
            for far, link in tree.links.items():
                assert self.tree(far).links[node] == link and (far == tree.parent) != (node == self.tree(far).parent)
                assert broker.routing.table.filters_of(link) == self.wanted_behind(far, node)
                assert not broker.links._links[link].queue
            assert not broker.exchange.busy and not tree.join._closed and tree._turn._plan is None
        assert max(self.deliveries().values(), default=1) == 1

    def deliveries(self):
        lives, found = Counter(), Counter()
        for record in self.records:
            lives[record["node"]] += record["kind"] == "node_started"
            if record["kind"] == "delivered":
                found[record["node"], lives[record["node"]], record["event"]] += 1
        return found


def meshed(seed, **options):
    chance = random.Random(seed)
    count, density = chance.randint(4, 9), chance.choice([0.3, 0.6, 1.0])
    world = World(count, seed, order=chance.choice(["none", "fifo", "causal"]), **options)
    world.link(*chance.sample(range(count), count))
    for pair in combinations(range(count), 2):
        if chance.random() < density:
            world.link(*pair)
    world.run(6)
    return world


def calm(seed):
    """Exchanges overlap, and nothing breaks: no repair, and every event arrives."""
    world = meshed(seed)
    for node, broker in world.brokers.items():
        world.subscribed[node].add(broker.subscribe("c", "*"))
    world.run(1)
    world.records.clear()
    for _ in range(60):
        world.exchange_any()
        world.publish_any()
        world.run(world.chance.expovariate(1 / 0.03))
    world.run(7)
    world.check_at_rest()
    assert not world.of_kind("repair_started") and len(world.deliveries()) == 60 * len(world.brokers)
    return world


def rough(seed):
    """Links fail, often at one end only; hosts die and return."""
    chance = random.Random(-seed)
    world = meshed(seed, exchange_wait=chance.choice([0.05, 0.5, 3.0]), join_wait=chance.choice([0.5, 2.0]))
    world.loss, world.delay = chance.choice([0.0, 0.1, 0.3]), chance.choice([0.003, 0.03, 0.3])
    faults = chance.choice([0.03, 0.1, 0.3])
    for _ in range(100):
        world.run(chance.expovariate(1 / 0.03))
        world.exchange_any()
        chance.choice([world.toggle_any, world.publish_any])()
        node = chance.choice(sorted(world.brokers))
        tree = world.tree(node)
        if chance.random() < faults and tree.links:
            tree.link_failed(chance.choice(sorted(tree.links.values())), "channel")
        if chance.random() < faults / 5 and len(world.brokers) > 2:
            world.crash(node)
            world.at(world.time + chance.uniform(0.01, 2), lambda node=node: world.boot(node))
    world.run(2)
    world.loss, world.delay = 0.0, 0.003
    world.run(20)
    world.check_at_rest()
    return world


def outcomes(history, seeds):
    found = Counter()
    for seed in seeds:
        print("seed", seed)
        found += history(seed).outcomes
    return found


def test_overlapping_exchanges_lose_nothing_and_need_no_repair():
    found = outcomes(calm, range(4))
    assert found["done"] > 20 and found["busy"]


def test_never_a_cycle_and_right_tables_after_exchanges_among_faults():
    found = outcomes(rough, range(8))
    assert found["done"] > 10 and found["link_lost"]


@pytest.mark.slow
@pytest.mark.parametrize("block", range(10))
@pytest.mark.parametrize("history", [calm, rough])
def test_many_histories(history, block):
    outcomes(history, range(1000 + 50 * block, 1050 + 50 * block))


# ---- the rules, one by one: the chain 0 - 1 - 2 - 3 - 4 led by 0, where 4 also hears 0 -------------------------
CYCLE, NEW = (4, 3, 2, 1, 0), LinkId(0, 4, 77)


@pytest.fixture
def chain():
    world = World(5)
    world.link(0, 1, 2, 3, 4)
    world.run(8)
    world.link(4, 0)
    world.run(3)
    assert world.tree(4).root_path == CYCLE
    world.records.clear()
    return world


def plan(node, old=2):
    """By default the old link is 2 - 1, so 2 is its child end."""
    return Plan(NEW, CYCLE, old, CYCLE.index(node))


def lost(world):
    return {(record["node"], record["neighbor"], record["reason"]) for record in world.of_kind("link_lost")}


@pytest.mark.parametrize("cycle", [CYCLE, CYCLE[::-1]])
@pytest.mark.parametrize("old", range(4))
def test_the_pointers_below_the_old_link_turn_whoever_starts(chain, cycle, old):
    chain.exchange(cycle, old)
    chain.run(0.3)
    child = max(cycle[old : old + 2])
    assert chain.outcomes == {"done": 1} and not chain.of_kind("repair_started")
    assert chain.tree(child).root_path == (*range(child, 5), 0)
    assert lost(chain) == {(child, child - 1, "exchanged"), (child - 1, child, "exchanged")}
    chain.run(4)
    chain.check_at_rest()


def test_the_pointers_of_the_upper_side_stay_even_where_they_lead_to_the_old_link(chain):
    chain.exchange(CYCLE, 2)
    chain.run(1)
    chain.exchange((2, 3, 4, 0, 1), 1)
    chain.run(4)
    assert chain.tree(3).root_path == (3, 2, 1, 0) and not chain.of_kind("repair_started")
    chain.check_at_rest()


WALK = wire.Join(5, None, (), (9, 4), (4, 3))
GRANT = wire.Grant(5, (9, 4), (4, 3, 2, 1, 0), 0)


@pytest.mark.parametrize(("steps", "answer"), [
    ("walk grant", wire.Grant),
    ("hold walk", wire.Refuse),
    ("walk hold grant", wire.Refuse),
    ("walk hold release grant", wire.Refuse),
    ("hold release walk grant", wire.Grant),
])  # fmt: skip
def test_no_join_gets_below_the_child_end_of_a_locked_link(chain, monkeypatch, steps, answer):
    tree, sent = chain.tree(2), []
    monkeypatch.setattr(chain.brokers[2].relay, "send", lambda to, message, *_: sent.append((to, type(message))))
    for step in steps.split():
        if step in ("hold", "release"):
            getattr(tree, step)(plan(2))
        else:
            sender, message = (3, WALK) if step == "walk" else (1, GRANT)
            tree.relay_handlers[type(message)](Peer(sender, 1), message)
    assert sent[-1] == (3, answer)


@pytest.mark.parametrize("node", [1, 2])
def test_an_old_end_whose_pointer_has_moved_does_not_commit(chain, node):
    tree = chain.tree(node)
    assert tree.hold(plan(node))
    tree.set_parent(node + 1)
    assert not tree.commit(plan(node)) and len(tree.links) == 2


def test_a_broker_holds_one_plan_and_only_one_that_fits(chain):
    tree = chain.tree(2)
    assert not tree.hold(Plan(NEW, (4, 2, 1, 0), 1, 1)) and not tree.hold(Plan(NEW, (2, 1, 0), 0, 0))
    assert not tree.commit(plan(2))
    assert tree.hold(plan(2)) and not tree.hold(plan(2, old=1))
    tree.release(plan(2))
    tree.set_parent(3)
    assert not tree.hold(plan(2)), "it does not know where it stands"


def test_a_new_end_does_not_commit_once_its_neighbor_is_gone(chain):
    assert chain.tree(0).hold(plan(0))
    chain.brokers[0].neighbors.channel_failed(4)
    assert not chain.tree(0).commit(plan(0))


@pytest.mark.parametrize("held", ["never", "another plan", "released"])
def test_a_turn_that_stops_halfway_is_repaired(chain, held):
    if held != "never":
        chain.tree(3).hold(mine := plan(3) if held == "released" else plan(3)._replace(new=LinkId(0, 4, 78)))
    chain.brokers[2].links.send([chain.tree(2).links[3]], wire.Turn(NEW.link_token))
    chain.run(0.01)
    if held == "released":
        assert not lost(chain)
        chain.tree(3).release(mine)
    assert (3, 2, "exchange") in lost(chain)
    if held != "never":
        chain.tree(3).release(mine)
    chain.run(8)
    chain.check_at_rest()


def test_a_turn_from_a_child_has_no_effect(chain):
    chain.brokers[3].links.send([chain.tree(3).links[2]], wire.Turn(NEW.link_token))
    chain.run(0.1)
    chain.brokers[2].flush_records()
    assert not lost(chain) and chain.of_kind("traffic", 2)[-1]["dropped"] == [{"reason": "not_parent", "datagrams": 1}]


def test_an_old_end_that_missed_the_commit_of_the_other_gives_the_link_up(chain):
    tree = chain.tree(2)
    tree.hold(plan(2))
    tree.release(plan(2))
    tree.missed(plan(2, old=1))
    assert not lost(chain)
    tree.missed(plan(2))
    assert lost(chain) == {(2, 1, "exchange")}
