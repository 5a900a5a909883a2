"""Planned exchanges on the MAODV tree, during repairs, merges, elections and crashes (reroot.py).

Each history is a function of its seed, which a failure prints.
"""

import random
from collections import Counter
from itertools import combinations

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.interfaces import Plan
from roamcast.node.types import LinkId, Peer
from tests.node.support.overlay.reroot_world import World


def meshed(seed, **options):
    rng = random.Random(seed)
    count = rng.randint(4, 9)
    density = rng.choice([0.3, 0.6, 1.0])
    world = World(count, seed, order=rng.choice(["none", "fifo", "causal"]), **options)
    world.link(*rng.sample(range(count), count))
    for pair in combinations(range(count), 2):
        if rng.random() < density:
            world.link(*pair)
    world.run(6)
    return world


def fault_free(seed):
    """Exchanges overlap, and nothing breaks: no repair, and every event arrives."""
    world = meshed(seed)
    for node, broker in world.brokers.items():
        world.subscribed[node].add(broker.subscribe("c", "*"))
    world.run(1)
    world.records.clear()
    for _ in range(60):
        world.exchange_any()
        world.publish_any()
        world.run(world.rng.expovariate(1 / 0.03))
    world.run(7)
    world.check_at_rest()
    assert not world.of_kind("repair_started")
    assert len(world.deliveries()) == 60 * len(world.brokers)
    return world


def faulty(seed):
    """Links fail, often at one end only; hosts crash and restart."""
    rng = random.Random(-seed)
    world = meshed(seed, exchange_wait=rng.choice([0.05, 0.5, 3.0]), join_wait=rng.choice([0.5, 2.0]))
    world.loss = rng.choice([0.0, 0.1, 0.3])
    world.delay = rng.choice([0.003, 0.03, 0.3])
    faults = rng.choice([0.03, 0.1, 0.3])
    for _ in range(100):
        world.run(rng.expovariate(1 / 0.03))
        world.exchange_any()
        rng.choice([world.toggle_any, world.publish_any])()
        node = rng.choice(sorted(world.brokers))
        tree = world.tree(node)
        if rng.random() < faults and tree.links:
            tree.link_failed(rng.choice(sorted(tree.links.values())), "channel")
        if rng.random() < faults / 5 and len(world.brokers) > 2:
            world.crash(node)
            world.at(world.time + rng.uniform(0.01, 2), lambda node=node: world.boot(node))
    world.run(2)
    world.loss = 0.0
    world.delay = 0.003
    world.run(20)
    world.check_at_rest()
    return world


def outcomes(history, seeds):
    found = Counter()
    for seed in seeds:
        print("seed", seed)
        found += history(seed).outcomes
    return found


@pytest.mark.extended
def test_overlapping_exchanges_lose_nothing_and_need_no_repair():
    found = outcomes(fault_free, range(4))
    assert found["done"] > 20
    assert found["busy"]


@pytest.mark.extended
def test_exchanges_during_faults_create_no_cycle_and_leave_correct_tables():
    found = outcomes(faulty, range(8))
    assert found["done"] > 10
    assert found["link_lost"]


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("history", [fault_free, faulty])
def test_a_random_history(history, seed):
    history(seed)


# ---- the rules, one by one: the chain 0 - 1 - 2 - 3 - 4 led by 0, where 4 also hears 0
CYCLE = (4, 3, 2, 1, 0)
NEW = LinkId(0, 4, 77)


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


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("cycle", [CYCLE, CYCLE[::-1]])
@pytest.mark.parametrize("old", range(4))
def test_pointers_below_the_old_link_reverse_for_any_initiator(chain, cycle, old):
    chain.exchange(cycle, old)
    chain.run(0.3)
    child = max(cycle[old : old + 2])
    assert chain.outcomes == {"done": 1}
    assert not chain.of_kind("repair_started")
    assert chain.tree(child).root_path == (*range(child, 5), 0)
    assert lost(chain) == {(child, child - 1, "exchanged"), (child - 1, child, "exchanged")}
    chain.run(4)
    chain.check_at_rest()


def test_pointers_above_the_old_link_are_unchanged_even_if_they_lead_to_it(chain):
    chain.exchange(CYCLE, 2)
    chain.run(1)
    chain.exchange((2, 3, 4, 0, 1), 1)
    chain.run(4)
    assert chain.tree(3).root_path == (3, 2, 1, 0)
    assert not chain.of_kind("repair_started")
    chain.check_at_rest()


WALK = wire.Join(5, None, (), (9, 4), (4, 3), 0)
GRANT = wire.Grant(5, (9, 4), (4, 3, 2, 1, 0), 0, 0)


@pytest.mark.parametrize(("steps", "answer"), [
    ("walk grant", wire.Grant),
    ("hold walk", wire.Refuse),
    ("walk hold grant", wire.Refuse),
    ("walk hold release grant", wire.Refuse),
    ("hold release walk grant", wire.Grant),
])  # fmt: skip
def test_no_join_gets_below_the_child_end_of_a_locked_link(chain, monkeypatch, steps, answer):
    tree, reroot = chain.tree(2), chain.reroot(2)
    sent = []
    monkeypatch.setattr(chain.brokers[2].relay, "send", lambda to, message, *_: sent.append((to, type(message))))
    for step in steps.split():
        if step in ("hold", "release"):
            getattr(reroot, step)(plan(2))
        else:
            sender, message = (3, WALK) if step == "walk" else (1, GRANT)
            tree.relay_handlers[type(message)](Peer(sender, 1), message)
    assert sent[-1] == (3, answer)


@pytest.mark.parametrize("node", [1, 2])
def test_an_old_end_whose_pointer_has_moved_does_not_commit(chain, node):
    tree, reroot = chain.tree(node), chain.reroot(node)
    assert reroot.hold(plan(node))
    tree.set_parent(node + 1)
    assert not reroot.commit(plan(node))
    assert len(tree.links) == 2


def test_a_broker_holds_at_most_one_plan_which_must_match_its_tree_state(chain):
    tree, reroot = chain.tree(2), chain.reroot(2)
    assert not reroot.hold(Plan(NEW, (4, 2, 1, 0), 1, 1))
    assert not reroot.hold(Plan(NEW, (2, 1, 0), 0, 0))
    assert not reroot.commit(plan(2))
    assert reroot.hold(plan(2))
    assert not reroot.hold(plan(2, old=1))
    reroot.release(plan(2))
    tree.set_parent(3)
    assert not reroot.hold(plan(2)), "its position is unknown"


def test_a_new_end_does_not_commit_once_its_neighbor_is_gone(chain):
    assert chain.reroot(0).hold(plan(0))
    chain.brokers[0].neighbors.channel_failed(4)
    assert not chain.reroot(0).commit(plan(0))


@pytest.mark.parametrize("held", ["never", "another plan", "released"])
def test_an_interrupted_pointer_reversal_is_repaired(chain, held):
    if held != "never":
        chain.reroot(3).hold(mine := plan(3) if held == "released" else plan(3)._replace(new=LinkId(0, 4, 78)))
    chain.brokers[2].links.send([chain.tree(2).links[3]], wire.Turn(NEW.link_token))
    chain.run(0.01)
    if held == "released":
        assert not lost(chain)
        chain.reroot(3).release(mine)
    assert (3, 2, "exchange") in lost(chain)
    if held != "never":
        chain.reroot(3).release(mine)
    chain.run(8)
    chain.check_at_rest()


def test_a_turn_from_a_child_has_no_effect(chain):
    chain.brokers[3].links.send([chain.tree(3).links[2]], wire.Turn(NEW.link_token))
    chain.run(0.1)
    chain.brokers[2].flush_records()
    assert not lost(chain)
    assert chain.of_kind("traffic", 2)[-1]["dropped"] == [{"reason": "not_parent", "datagrams": 1}]


def test_an_old_end_closes_the_link_if_it_missed_the_other_ends_commit(chain):
    reroot = chain.reroot(2)
    reroot.hold(plan(2))
    reroot.release(plan(2))
    reroot.missed(plan(2, old=1))
    assert not lost(chain)
    reroot.missed(plan(2))
    assert lost(chain) == {(2, 1, "exchange")}
