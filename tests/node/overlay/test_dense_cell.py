"""Searches in a cell where all hear all: the replies must not grow with the square of the hosts."""

from __future__ import annotations

import statistics

import pytest

from roamcast.node import wire
from roamcast.node.overlay.maodv.repair import ANSWERING, CROWDED, SLOT, STAGGER
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld
from tests.support.crowded_cell import settling

REQUESTS = 60


def share_answered(neighbors: int, apart: float, monkeypatch) -> float:
    """Each request comes from another neighbor, so many seconds `apart`."""
    world, answered = RadioWorld(1), set()
    world.run(3.0)
    intruder, names = Intruder(world, 0), range(1, neighbors + 1)
    monkeypatch.setattr(intruder.broker.tree.search._relay, "send", lambda to, reply: answered.add(reply.request))
    for name in names:
        intruder.meet(name)
    for number in range(1, REQUESTS + 1):
        intruder.say(name := names[number % neighbors], wire.Rreq(None, number, 2, 0, (), (name,), None))
        world.run(apart)
        for name in names:
            intruder.beacon(name)
    return len(answered) / REQUESTS


def test_a_crowd_shares_the_replies_to_many_seekers(monkeypatch):
    assert share_answered(80, 0.4, monkeypatch) == pytest.approx(0.2 + ANSWERING / 80, abs=0.12)


@pytest.mark.parametrize(("neighbors", "apart"), [(CROWDED, 0.4), (80, 2.0)])
def test_few_neighbors_and_rare_seekers_always_get_a_reply(neighbors, apart, monkeypatch):
    assert share_answered(neighbors, apart, monkeypatch) == 1


def pause_after_join(neighbors: int, outcome: str, seed: int) -> float:
    """Seconds until an orphan goes on after a join that ended so."""
    world, chosen = RadioWorld(1, seed), []
    intruder = Intruder(world, 0)
    for name in range(1, neighbors + 1):
        intruder.meet(name)
    search = intruder.broker.tree.search
    search._choose = lambda: chosen.append(world.time)
    search._joined(outcome)
    world.run(STAGGER)
    return chosen[0]


def pause_before_merge(trees: int, seed: int) -> float:
    """Seconds from the first beacons of so many lower leaders until a node tries to join one."""
    world, joined = RadioWorld(0, seed), []
    world.hears[299] = set()
    world.boot(299)
    intruder = Intruder(world, 299)
    intruder.broker.tree.join.start = lambda *_: joined.append(world.time)
    for sequence in (1, 2, 3):
        for name in range(trees):
            intruder.say(name, wire.Hello(sequence, 2000, (tuple(intruder.broker.local),), 1, name, 0, False, ()))
    world.run(STAGGER + 0.3)
    return joined[0]


@pytest.mark.parametrize(
    ("neighbors", "outcome", "most"),
    [(CROWDED, "timeout", 0), (80, "busy", 0), (80, "timeout", 80 * SLOT), (80, "gone", 80 * SLOT)],
)
def test_an_orphan_pauses_only_in_a_crowd_after_a_join_without_an_answer(neighbors, outcome, most):
    pauses = [pause_after_join(neighbors, outcome, seed) for seed in range(20)]
    assert max(pauses) <= most and statistics.mean(pauses) == pytest.approx(most / 2, rel=0.4)


@pytest.mark.parametrize(("trees", "most"), [(CROWDED, 0), (200, STAGGER)])
def test_a_leader_pauses_only_among_a_crowd_of_trees(trees, most):
    pauses = [pause_before_merge(trees, seed) for seed in range(20)]
    assert max(pauses) <= 0.3 + most and statistics.mean(pauses) == pytest.approx(0.25 + most / 2, rel=0.4)


@pytest.mark.slow
def test_a_cell_of_80_forms_a_tree_and_replaces_its_leader():
    assert None not in settling(80, 2)
