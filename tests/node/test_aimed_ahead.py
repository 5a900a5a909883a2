"""A third reading of the node by an attacker: numbers claimed in advance, and room that one neighbor could take."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.relay import IN_FLIGHT, WINDOW
from roamcast.node.trees.search import SEEN
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, begun, one, published
from tests.node.test_aimed import grown, listening, say
from tests.node.test_aimed_again import LAST, displace, hear


def listen(world: RadioWorld, node: int) -> list[wire.Event]:
    got = []
    world.brokers[node].attach("c", got.append)
    world.brokers[node].subscribe("c", "*")
    world.run(1)
    return got


# ---- numbers that count up can be claimed in advance ---------------------------------------------------
def test_relay_numbers_claimed_in_advance_do_not_prevent_a_later_repair():
    world = grown((0, 1))
    for near, far in ((0, 1), (1, 0)):
        for ahead in range(1, WINDOW):
            hear(world, near, far, wire.Relay(world.brokers[near].relay._number + ahead, wire.Leave(1)))
    world.run(6)
    hear(world, 0, 1, wire.Reset(world.brokers[0].tree.links[1].nonce))
    world.run(5)
    assert world.of_kind("link_lost") and world.leaders() == {0} and all(world.tree_links().values())


def test_route_requests_claimed_in_advance_do_not_prevent_a_later_repair():
    world = grown((0, 1), (0, 2), (0, 3), (3, 4))
    world.link(1, 2)
    world.link(4, 1)
    world.run(3)
    first = world.brokers[2].tree.search._request + 1
    for request in range(first, first + SEEN // 2):
        hear(world, 4, 1, wire.Rreq(None, request, 2, 1, (), (2, 4), None))
    world.run(20)
    world.unlink(0, 2)
    world.run(5)
    assert [one["outcome"] for one in world.of_kind("repair_ended", 2) if one["cause"] == "repair"] == ["joined"]


def test_event_ids_claimed_in_advance_hide_nothing_from_a_device():
    world = begun()
    member, publisher = world.sim.brokers[1], world.sim.brokers[3].me
    for sequence in range(1, 6):
        member.links.send([member.tree.links[0]], wire.Event(*publisher, sequence, 0.0, 0, {"kind": "a"}, b""))
    world.run(1.0)
    events = published(world, 5)
    world.run(1.0)
    assert world.got(DEVICE) == events + events


def test_stops_claimed_in_advance_do_not_prevent_a_handoff():
    world = begun(hears=(0,))
    member, new, device = world.sim.brokers[1], world.sim.brokers[2], world.sim.brokers[DEVICE]
    world.hear(DEVICE, [])
    world.run(4.0)
    events = published(world, 3)
    request = new.sessions.handoffs._request = 7  # an earlier STOP has shown it
    for ahead in range(1, 9):
        for way in ((), (2, 1, 0)):
            stop = wire.Stop(*device.me, device._turn + 1, request + ahead, (), bytes(64), (), (2, 1), way)
            member.links.send([member.tree.links[0]], stop)
    world.hear(DEVICE, [2])
    world.run(6.0)
    assert world.got(DEVICE) == events and one(world, "handoff")["outcome"] == "fetched"


def test_a_forged_answer_far_ahead_neither_hides_events_nor_ends_their_recovery():
    world = grown((0, 1), (1, 2), recovery="push", replay_window=0.0)
    got, publisher = listen(world, 1), world.brokers[0]
    publisher.attach("c", print)
    say(world, 2, 1, wire.PushGossip((2,), parse("*").hash, ((*publisher.me, (LAST,)),)))
    world.run(0.1)
    world.brokers[2].courier.send((2, 1), wire.GossipAnswer(0, wire.Event(*publisher.me, LAST, 0.0, 0, {}, b"")))
    world.run(1)
    publisher.publish("c", {})
    world.run(21)
    world.unlink(0, 1)
    world.run(4)
    publisher.publish("c", {})
    world.link(0, 1)
    world.run(12)
    assert [event.sequence for event in got] == [LAST, 1, 2]


def test_repeating_a_forged_unsub_does_not_put_off_the_healing():
    """Each takes the place of the SNAPSHOT that would have healed the one before, and the pause doubles."""
    world, _ = listening((0, 1), (1, 2))
    victim, link = world.brokers[0], world.brokers[1].tree.links[0]
    state, unsub = victim.routing._resync._links[link], wire.Unsub((parse("*").hash,))
    for _ in range(6):
        displace(world, 1, 0, unsub)
        stopped, before = world.time, state.ask_after
        while state.ask_after == before:
            world.run(0.5)
        world.run(0.5)
    assert not len(victim.routing.table)
    world.run(stopped + 45 - world.time)
    assert len(victim.routing.table)


# ---- room that one neighbor could take -------------------------------------------------------------------
@pytest.mark.parametrize("junk", [IN_FLIGHT, 2 * IN_FLIGHT])
def test_messages_to_a_neighbor_that_does_not_answer_cost_no_other_link(junk):
    """Each PUSH_GOSSIP makes broker 1 ask the member for an event. A newcomer's JOIN must then pass broker 1."""
    world = grown((0, 1), (1, 2), recovery="push")
    listen(world, 1)
    member, pattern = world.brokers[2], parse("*").hash
    member._hop[wire.Relay] = lambda *_: None
    gossip = [wire.PushGossip((2,), pattern, ((9, 1, (number,)),)) for number in range(junk)]
    for first in range(0, junk, 32):
        to = ((1, member.tree.links[1].nonce),)
        hear(world, 2, 1, *(wire.Once(to, message) for message in gossip[first : first + 32]))
    world.run(0.01)
    hear(world, 2, 1, wire.Relay(1, wire.Join(1, None, (), (2, 1), ())))
    world.run(1)
    assert not world.of_kind("link_lost")


def test_a_datagram_of_claims_gets_one_answer():
    world = grown((0, 1))
    claims = [wire.Claim(1, world.brokers[0].tree.links[1].nonce, 1000)] * 90
    before = world.brokers[1].station.counter
    world.brokers[1].datagram_received(wire.encode(world.brokers[0].me, world.brokers[0].station.counter + 1, claims))
    world.run(0.0)
    assert world.brokers[1].station.counter == before + 1


@pytest.mark.parametrize("keyed", [False, True])
@pytest.mark.parametrize(
    ("forged", "config"),
    [
        ("events", {"replay_window": 30.0}),
        ("events", {"recovery": "push"}),
        ("events", {"recovery": "combined"}),
        ("counters", {"recovery": "combined"}),
    ],
)
def test_numbers_far_ahead_do_not_hide_what_comes_late_once_the_forger_has_left(forged, config, keyed):
    world = RadioWorld(4, 3, **config, secret="emulated" * keyed)
    world.link(0, 1, 2, 3)
    world.run(10)
    got, publisher, forger = listen(world, 2), world.brokers[0], world.brokers[3]
    publisher.attach("p", print)
    publisher.publish("p", {"n": -1})
    world.run(5)
    lies = {
        "events": [wire.Event(*publisher.me, ahead, 0.0, 0, {"n": -1}, b"") for ahead in (4000, 8000)],
        "counters": [wire.Counters(((parse("*").hash, ((*publisher.me, 250),)),))],
    }
    for lie in lies[forged]:
        forger.links.send(list(forger.routing.links), lie)
    world.run(1)
    world.stop(3)
    world.run(60)
    if forged == "counters":
        publisher.publish("p", {"n": -1})
        world.run(1)
    got.clear()
    for n in range(3):
        world.unlink(0, 1)
        world.run(4)
        publisher.publish("p", {"n": n})
        world.run(15)
        world.link(0, 1)
        world.run(15)
    assert sorted(event.attributes["n"] for event in got) == [0, 1, 2]
