"""A forged life gives a session and a tree link one id. If they shared a channel, one would stay deaf for good."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.ids import Peer
from tests.node.overheard import DEVICE, Overheard, keyed


@keyed
@pytest.mark.parametrize("seed", range(3))
def test_a_session_gives_way_to_a_tree_link_with_its_id(secret, seed):
    world = Overheard(1, 2, 3, seed=seed, secret=secret)
    nonce = world.granted(Peer(2, 7), 1)
    world.attach(Peer(2, 8), 1, nonce)
    join = world.wait(2, wire.Join)
    world.relay(Peer(1, 1), 2, wire.Grant(join.request, join.route, (1,), nonce))
    world.run(5)
    assert world.of_kind("session_opened") and world.is_whole()


@keyed
@pytest.mark.parametrize("leaves", [False, True])
def test_a_device_attaches_again_after_a_tree_link_took_its_id(secret, leaves):
    world, forged = Overheard(DEVICE, 1, 2, secret=secret), Peer(DEVICE, 7)
    nonce = world.wait(DEVICE, wire.Alive).nonce
    world.run(0.02)
    world.meet(forged, 1, leader=0)
    join = world.wait(1, wire.Join)
    world.relay(forged, 1, wire.Grant(join.request, join.route, (DEVICE,), nonce))
    if leaves:
        world.relay(forged, 1, wire.Leave(nonce))
    world.run(5)
    assert world.is_whole()
    assert world.of_kind("session_away")[0]["reason"] == "superseded"


@keyed
def test_a_session_cannot_take_the_id_of_a_tree_link(secret):
    world = Overheard(1, 2, secret=secret)
    nonce, device = world.granted(Peer(2, 7), 1), Peer(2, 8)
    world.prove(device, 1)
    world.say(device, 1, wire.Data(((1, nonce, 0),), wire.Resync(0)))
    world.attach(device, 1, nonce)
    assert world.brokers[1].tree.links[2].nonce == nonce and not world.of_kind("session_opened")


def test_a_session_notices_that_its_channel_was_closed():
    world = Overheard(DEVICE, 1, 2)
    world.brokers[1].links.close(*world.brokers[1].sessions.links)  # as an exchange does, when a channel has run out
    world.run(5)
    assert world.is_whole()


def test_a_place_stays_kept_although_a_forged_life_has_joined_in_between():
    world, forged = Overheard(1, 2), Peer(2, 7)
    world.run(20)
    world.relay(forged, 1, wire.Probe(world.granted(forged, 1)))
    tree = world.brokers[1].tree
    while 2 in tree.links:
        world.run(0.001)
    assert tree.join.vacancies.against(100) == 1
