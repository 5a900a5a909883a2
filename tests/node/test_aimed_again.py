"""A second reading of the node by an attacker: a few datagrams that stopped a broker, or kept the network apart."""

from __future__ import annotations

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.channel import Parcel
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.recovery import gossip
from roamcast.node.routing.table import parts
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, World, published
from tests.node.test_aimed import drops, grown, listening, say
from tests.node.test_group_key import OLD, Walk, forge, prove
from tests.node.test_roaming_liars import Liar

LAST = 2**32 - 1
CROWD = tuple(range(10**6, 10**6 + 200))  # made-up ids


def hear(world: RadioWorld, sender: int, to: int, *messages: wire.Message) -> None:
    """One datagram of a host that runs a broker, too."""
    world.brokers[sender].station.unicast(to, *messages)


def displace(world: RadioWorld, sender: int, to: int, forged: wire.Message) -> None:
    """A forgery that the channel cannot notice, because its ACKs and the true message of its number are jammed."""
    victim = world.brokers[to]
    link, deliver = victim.tree.links[sender], victim.link_message
    deliver(link, forged)

    def jammed(over: LinkId, message: wire.Message) -> None:
        if over == link:
            victim.link_message = deliver
        else:
            deliver(over, message)

    victim.link_message = jammed


def fullest(make) -> wire.Message:
    """`make(padding)` with as many bytes as a datagram holds."""
    return make(bytes(300 + wire.MAX_DATAGRAM - wire.overhead() - wire.encoded_size(make(bytes(300)))))


def event(padding: bytes = b"") -> wire.Event:
    return wire.Event(9, 1, 1, 0.0, 23, {}, padding)


# ---- what fits when it arrives, and not when it is passed on ---------------------------------------------
OUTGROWN = {
    "a full datagram to relay": lambda: fullest(lambda pad: wire.Relay(1, wire.Routed((2, 1, 0), event(pad)))),
    "the longest walk": lambda: wire.Relay(1, wire.Join(1, None, (), (7, CROWD[0]), (*CROWD[:127], 2))),
    "the longest offer": lambda: wire.Relay(1, wire.Offer(8, 0, 7, (*CROWD[:62], 1))),
}


@pytest.mark.parametrize("what", OUTGROWN)
def test_a_relayed_message_that_outgrows_its_bounds_costs_no_link(what):
    world = grown((0, 1), (1, 2))
    sender = 1 if "offer" in what else 2
    hear(world, sender, sender - 1, OUTGROWN[what]())
    world.run(3)
    assert drops(world, "oversize") == 1 and not world.of_kind("link_lost")


def test_a_flooded_event_that_outgrows_its_datagram_is_counted():
    world = RadioWorld(2, tree="none", strategy="flood")
    world.link(0, 1)
    world.run(4)
    hear(world, 0, 1, fullest(lambda pad: wire.Flood(event(pad))))
    world.run(1)
    assert drops(world, "oversize") == 1


def test_gossip_with_the_longest_route_gets_no_answer():
    world = grown((0, 1), recovery="push")
    world.brokers[1].attach("c", print)
    wanted = world.brokers[1].subscribe("c", "*")
    say(world, 0, 1, wire.PushGossip((*CROWD[:63], 0), wanted.hash, ((9, 1, (1,)),)))
    world.run(1)
    assert drops(world, "oversize") == 1


@pytest.mark.parametrize("made_up", [61, 62, 63])
def test_a_stop_with_a_long_route_harms_no_broker_on_its_way(made_up):
    world = grown((0, 1), (1, 2), (2, 3))
    holders = tuple((node, 1, 0) for node in (1, 2, 3))
    say(world, 0, 1, wire.Stop(9, 1, 1, 1, holders, bytes(64), (), (*CROWD[:made_up], 0), ()))
    world.run(3)
    assert not world.of_kind("link_lost") and drops(world, "bad_route") == (made_up == 63)


def test_a_message_that_is_too_deep_for_a_datagram_does_not_break_the_next_link():
    """In a FRAGMENT it may be nested deeper than in the DATA that carries it on."""
    world = grown((0, 1), (1, 2))
    deep = event()
    for _ in range(4):
        deep = wire.Late(0, deep)
    piece = wire.encode_message(wire.Handed(9, 1, "events", 0, True, (deep,), b"", (0, 1, 2)))
    link = world.brokers[0].tree.links[1]
    hear(world, 0, 1, wire.Fragment(((1, link.nonce, world.brokers[1].links.received_position(link)),), True, piece))
    world.run(8)
    assert not world.of_kind("link_lost", 2) and drops(world, "misplaced") == 1


def test_a_deep_message_that_is_relayed_in_an_exchange_does_not_break_the_next_link():
    world = grown((0, 1), (1, 2), make_before_break="on")
    deep = wire.Sub((parse("x = 1"),), None)
    for _ in range(3):
        deep = wire.Owned((), deep)
    world.brokers[0].links._parcels = lambda message: [Parcel(None, wire.encode_message(message), True, 100, None)]
    say(world, 0, 1, wire.Lock(7, (9, 0, 1, 2), 0), wire.Relayed(7, deep))
    world.run(8)
    assert not world.of_kind("link_lost", 2) and drops(world, "out_of_turn") == 1


def test_a_rec_that_overtakes_its_reservation_is_undone():
    world = grown((0, 1), reconcile="path")
    rid = 0, 7, 1
    say(world, 0, 1, wire.Reserve(rid, (1, 7, 2), (0, 1, 7)), wire.Rec(rid, (parse("x = 1"),), ()))
    world.run(10)
    assert not world.of_kind("link_lost") and not len(world.brokers[1].routing.table)


# ---- a member's forged counter -----------------------------------------------------------------------
@pytest.mark.parametrize("victim", [0, DEVICE])
def test_a_members_forged_counter_shuts_a_node_out_only_for_a_while(victim):
    world = Walk()
    name = world.sim.brokers[1 if victim == 0 else 0].me
    datagram = wire.encode(name, LAST, [wire.Reset(1)], wire.Seal(OLD, b"x"))
    assert world.sim.brokers[victim].datagram_received(datagram, None, b"x")
    world.run(20.0)
    assert world.delivers()


@pytest.mark.parametrize("counter", [LAST, 2000, "rising"])
@pytest.mark.parametrize("own_address", [True, False])
def test_forged_counters_in_both_directions_cost_no_event_however_often_they_come(own_address, counter):
    world, rising = Walk(), count(2**31, 1000)

    def attack() -> None:
        for name, to in ((0, 1), (1, 0), (0, DEVICE), (DEVICE, 0)):
            at = b"x" if own_address else world.sim.sources[name]
            number = next(rising) if counter == "rising" else counter
            datagram = wire.encode(world.sim.brokers[name].me, number, [wire.Challenge(bytes(8))], wire.Seal(OLD, at))
            world.sim.brokers[to].datagram_received(datagram, None, at)

    world.every(0.7, attack, until=100.0)
    events = published(world, 80, 0.5)  # longer than a proof lasts
    world.run(1.0)
    assert world.got(0) == world.got(DEVICE) == events and not world.kinds("link_lost", "moved_out")
    assert {host for _, host, *_ in world.kinds("identity_conflict")} == {0, 1, DEVICE}


def test_a_reply_that_was_held_back_does_not_move_the_window_back():
    world, member = Walk(), Peer(7, 1)
    assert prove(world, member, 1, b"a") and forge(world, member, 100, wire.Reset(1), at=b"a")
    world.run(1.0)
    mark = len(world.tape)
    assert not forge(world, member, 2, wire.Reset(1), at=b"a")  # a replay, which provokes a challenge
    (asked,) = world.sent(0, wire.Challenge, mark, unicast=True)
    assert forge(world, member, 200, wire.Reset(1), at=b"a")
    assert not forge(world, member, 101, wire.Reply(asked.nonce), at=b"a")
    assert not forge(world, member, 200, wire.Reset(1), at=b"a")


def test_a_members_forged_challenge_silences_the_replies_only_for_a_while():
    world = Walk()
    forge(world, world.sim.brokers[1].me, LAST, wire.Challenge(bytes(8)))
    world.run(1.0)
    world.cut((0, 1))
    world.run(12.0)
    world.restore((0, 1))
    world.run(8.0)
    assert world.delivers()


# ---- amplification -------------------------------------------------------------------------------------
ANSWERED = {
    "ALIVE": [wire.Alive(1)] * 290,
    "MOVE_OUT": [wire.MoveOut(1, False)] * 230,
    "KNOCK": [wire.Knock(1)] * 230,
    "DATA": [wire.Data(((0, nonce, 0),), wire.Recolored()) for nonce in range(90)],
}


@pytest.mark.parametrize("what", ANSWERED)
def test_one_datagram_of_a_stranger_gets_at_most_one_answer(what):
    broker = RadioWorld(1).brokers[0]
    broker.datagram_received(wire.encode(Peer(7, 1), 1, ANSWERED[what]))
    assert broker.station.counter <= 1


# ---- what an honest broker passes on for others --------------------------------------------------------
def test_devices_that_change_many_filters_do_not_stall_their_brokers_link_for_long():
    """Each keeps to its own rate. Together they exceed the broker's allowance at its parent."""
    world = World(2, devices=7, delay=0.002)
    world.subscribe(0, 'kind = "a"')
    world.run(5.0)
    junk = [parse(f"n = {n}") for n in range(64)]
    for device in world.devices:
        liar = Liar(world, device, 1)
        liar.attach()
        liar.pause = 0.005
        for _ in range(15):
            liar.tell(wire.Want(tuple(junk)))
            liar.tell(wire.Unwant(tuple(one.hash for one in junk)))
    world.run(10.0)
    sent = world.publish(1, kind="a")
    world.run(1.0)
    assert world.got(0) == [sent]


def test_neighbors_that_each_keep_their_allowance_do_not_stall_a_link_for_long():
    members = range(2, 22)
    world, got = grown((0, 1), *((1, member) for member in members), reconcile="informed"), []
    world.brokers[0].attach("c", got.append)
    world.brokers[0].subscribe("c", "*")
    world.brokers[1].attach("c", print)
    for member in members:
        say(world, member, 1, *(wire.Flush((0, member, nonce), ()) for nonce in range(60)))
    world.run(10)
    world.brokers[1].publish("c", {"kind": "a"})
    world.run(1)
    assert len(got) == 1


def test_a_slow_link_that_keeps_draining_is_not_given_up(monkeypatch):
    world = grown((0, 1))

    def slowly(sender, receiver, datagram):
        world.at(world.time + 0.09, lambda: world.arrive(sender, receiver, datagram))
        return True

    monkeypatch.setattr(world, "transmit", slowly)
    for client in "ab":
        world.brokers[1].attach(client, print)
        for n in range(1024):
            world.brokers[1].subscribe(client, f"{client} = {n}")
    world.run(30)
    assert not world.of_kind("link_lost") and len(world.brokers[0].routing.table) >= 2048


def test_a_session_remembers_no_filter_that_it_does_not_hold():
    world = World(1, devices=1, delay=0.002)
    liar = Liar(world, 1, 0)
    liar.say(liar.request(liar.nonce, 1))
    for n in range(5):
        liar.tell(wire.Want((parse(f"n = {n}"),)))
        liar.tell(wire.Unwant((parse(f"n = {n}").hash,)))
    assert not world.sim.brokers[0].sessions.of[1].told


# ---- long inputs -----------------------------------------------------------------------------------------
def test_a_datagram_of_gossip_takes_few_comparisons(monkeypatch):
    world, compared = grown((0, 1), recovery="push", forwarding="covering"), []
    patterns = [parse(f'name contains "{n:04}"') for n in range(1000)]
    say(world, 0, 1, *(wire.Sub(part, None) for part in parts(patterns)))
    world.run(1)
    monkeypatch.setattr(gossip, "covers", lambda f, g, covers=gossip.covers: compared.append(f) or covers(f, g))
    nonce = world.brokers[0].tree.links[1].nonce
    hear(world, 0, 1, *(wire.Once(((1, nonce),), wire.PushGossip((0,), one.hash, ())) for one in patterns[:34]))
    world.run(0.01)
    assert 0 < len(compared) < 4000 and world.of_kind("refused", 1)


# ---- a forged change of filters ------------------------------------------------------------------------
@pytest.mark.parametrize("forged", [wire.Snapshot(0, True, ()), wire.Unsub((parse("*").hash,))], ids=["all", "one"])
def test_the_digest_heals_a_forged_change_although_its_alleged_sender_changes_nothing(forged):
    world, got = listening((0, 1), (1, 2))
    displace(world, 1, 0, forged)
    world.run(1)
    assert not len(world.brokers[0].routing.table)
    world.run(11)  # the first SNAPSHOT is lost, because the forged message has taken its place in the channel
    world.brokers[0].attach("c", print)
    world.brokers[0].publish("c", {})
    world.run(1)
    assert len(got) == 1 and not world.of_kind("link_lost")
