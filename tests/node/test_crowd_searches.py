"""Searches in a cell where all hear all: the replies must not grow with the square of the hosts."""

from __future__ import annotations

import pytest

from node import wire
from node.trees.search import ANSWERING, CROWDED
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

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
