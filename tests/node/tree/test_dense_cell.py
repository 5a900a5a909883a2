"""Searches in a fully connected cell: the number of replies must not grow quadratically with the hosts."""

import statistics
from types import SimpleNamespace

import pytest

from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node import wire
from roamcast.node.repair.etx import BUSY_BACKOFF
from roamcast.node.tree.dense_cell import (
    BACKOFF_SLOT,
    DENSE_CELL,
    DENSE_CELL_REPLIES,
    MAX_BACKOFF,
    response_cost,
    suppresses_reply,
)
from roamcast.node.tree.state import TreeState
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld
from tests.support.inputs.crowded_cell import cell, settling

REQUESTS = 60


def share_answered(neighbors: int, apart: float, monkeypatch) -> float:
    """Return the fraction of requests answered. They come from the neighbors in turn, `apart` seconds apart."""
    world = RadioWorld(1)
    answered = set()
    world.run(3.0)
    intruder = Intruder(world, 0)
    names = range(1, neighbors + 1)
    monkeypatch.setattr(intruder.broker.relay, "send", lambda to, reply: answered.add(reply.request))
    for name in names:
        intruder.meet(name)
    for number in range(1, REQUESTS + 1):
        intruder.say(name := names[number % neighbors], wire.Rreq(None, number, 2, 0, (), (name,), None))
        world.run(apart)
        for name in names:
            intruder.beacon(name)
    return len(answered) / REQUESTS


def test_frequent_requests_are_answered_by_a_random_few(monkeypatch):
    assert share_answered(80, 0.4, monkeypatch) == pytest.approx(0.2 + DENSE_CELL_REPLIES / 80, abs=0.12)


@pytest.mark.parametrize(("neighbors", "apart"), [(DENSE_CELL, 0.4), (80, 2.0)])
def test_sparse_cells_and_rare_requests_always_get_a_reply(neighbors, apart, monkeypatch):
    assert share_answered(neighbors, apart, monkeypatch) == 1


def pause_after_join(neighbors: int, outcome: str, seed: int) -> float:
    """Return the time (s) that an orphan waits after a join with this outcome."""
    world = RadioWorld(1, seed)
    chosen = []
    intruder = Intruder(world, 0)
    for name in range(1, neighbors + 1):
        intruder.meet(name)
    repair = intruder.broker.tree.repair
    repair.on_parent_lost = lambda search: None
    repair.select = lambda search: chosen.append(world.time)
    intruder.broker.tree.state = TreeState.ORPHAN
    intruder.broker.tree.start_repair(None, (0,))
    repair.search._join_done(None, outcome)
    world.run(MAX_BACKOFF)
    return chosen[0]


def test_an_orphan_pauses_only_briefly_for_a_busy_root():
    assert pause_after_join(80, "busy", 1) == pytest.approx(BUSY_BACKOFF)


def pause_before_merge(trees: int, seed: int) -> float:
    """Return the time (s) from the first beacons of the lower leaders until a node tries to join one."""
    world = RadioWorld(0, seed)
    joined = []
    world.hears[299] = set()
    world.boot(299)
    intruder = Intruder(world, 299)
    intruder.broker.tree.join.start = lambda *_: joined.append(world.time)
    for sequence in (1, 2, 3):
        for name in range(trees):
            intruder.say(name, wire.Hello(sequence, 2000, (tuple(intruder.broker.local),), 1, name, 0, False, ()))
    world.run(MAX_BACKOFF + 0.3)
    return joined[0]


@pytest.mark.parametrize(
    ("neighbors", "outcome", "maximum"),
    [(DENSE_CELL, "timeout", 0), (80, "timeout", 80 * BACKOFF_SLOT), (80, "gone", 80 * BACKOFF_SLOT)],
)
@pytest.mark.extended
def test_an_orphan_backs_off_only_after_an_unanswered_join_in_a_dense_cell(neighbors, outcome, maximum):
    pauses = [pause_after_join(neighbors, outcome, seed) for seed in range(20)]
    assert max(pauses) <= maximum
    assert statistics.mean(pauses) == pytest.approx(maximum / 2, rel=0.4)


@pytest.mark.parametrize(("trees", "maximum"), [(DENSE_CELL, 0), (200, MAX_BACKOFF)])
@pytest.mark.extended
def test_a_leader_backs_off_only_among_many_trees(trees, maximum):
    pauses = [pause_before_merge(trees, seed) for seed in range(20)]
    assert max(pauses) <= 0.3 + maximum
    assert statistics.mean(pauses) == pytest.approx(0.25 + maximum / 2, rel=0.4)


@pytest.mark.expensive
def test_a_cell_of_80_forms_a_tree_and_replaces_its_leader():
    assert None not in settling(80, 2)


@pytest.mark.expensive
def test_default_nodes_in_a_cell_of_80_deliver_while_they_lose_their_leader():
    runs = [measure_scenario(cell(80, seed))["numbers"] for seed in (1, 2, 3)]
    assert not any(run["twice"] or run["unpublished"] or run["unsubscribed"] for run in runs)
    assert statistics.mean(run["ratio_to_bound"] for run in runs) > 0.98


def test_a_response_costs_a_token_for_every_four_receivers_up_to_eight():
    assert [response_cost(receivers) for receivers in (0, 4, 5, 28, 29, 200)] == [1, 1, 2, 7, 8, 8]


@pytest.mark.parametrize(
    ("receivers", "slowdown", "draw", "is_suppressed"), [(16, 2, 0.9, False), (20, 2, 0.41, True), (20, 2, 0.39, False)]
)
def test_a_congested_cell_counts_as_denser_and_leaves_a_request_to_eight_nodes(
    receivers, slowdown, draw, is_suppressed
):
    env = SimpleNamespace(random=SimpleNamespace(random=lambda: draw))
    node = SimpleNamespace(env=env, limiter=SimpleNamespace(allow=lambda name: False))
    assert suppresses_reply(node, receivers, slowdown) == is_suppressed
