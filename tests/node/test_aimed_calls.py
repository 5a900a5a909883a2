"""A stranger against a key uses up a node's challenges, so that it can only call, and diverts the replies."""

from __future__ import annotations

import pytest

from roamcast.node import challenge, wire
from tests.node.roaming_world import DEVICE
from tests.node.test_copies import Diverted
from tests.node.test_group_key import OLD, recordings


def kept_apart_by_diversion(seed: int, caller: int, other: int, longest: float) -> float:
    """For how long (s) two hosts stay strangers; one of them is host 2. The other one gets its proof first, so it
    takes the caller for proven."""
    world, newcomer = Diverted(seed=seed), caller + other - 2
    hosts = world.sim.brokers
    world.cut((2, 3))
    world.hear(DEVICE, [])
    world.run(challenge.QUIET * 0.5 + 1)  # until they have forgotten each other
    recordings(world, [caller], wire.Reset(1), 500)
    world.diverted = {(other, caller)}
    world.forwards = lambda one: type(wire.decode(one, True).messages[0]) is not wire.Reply
    world.run(1.0)
    calls = len(world.sent(caller, wire.Challenge, unicast=False))
    while len(world.sent(caller, wire.Challenge, unicast=False)) == calls:
        world.run(0.1)
    world.restore((2, newcomer))
    began = world.clock.now()
    while not (hosts[caller].relies_on(other) and hosts[other].relies_on(caller)):
        if world.clock.now() >= began + longest:
            break
        world.run(0.1)
    return world.clock.now() - began


@pytest.mark.parametrize("caller, other", [(2, 3), (2, DEVICE)], ids=["broker", "device"])
def test_diverted_replies_to_calls_keep_nobody_apart(caller, other):
    assert kept_apart_by_diversion(1, caller, other, 4.0) < 3.5


def test_replies_to_the_calls_of_a_partner_have_no_copies():
    """It has its proof, and renews it by a challenge that can ask for copies."""
    world = Diverted()
    mark = len(world.tape)
    recordings(world, [2], wire.Reset(1), 100)
    world.run(3.0)
    assert world.sent(3, wire.Reply, mark, unicast=True) and not [one for one in world.copies(mark) if one[0] == 3]


def test_replies_that_are_held_back_until_the_window_has_moved_on_still_renew_the_proof():
    """They use up the nonce. So no challenge is a repetition, and none asks for a copy."""
    world, held = Diverted(), []
    asker, other = (world.sim.brokers[host] for host in (1, 2))
    challenges, source = asker.station._challenges, world.sim.sources[2]
    world.diverted, world.forwards = {(2, 1)}, held.append
    asker.station.handshake(2, wire.Challenge(challenges._nonce(2, source, True)))
    world.run(0.01)
    for _ in range(challenge.WINDOW + 8):
        other.station.broadcast(wire.Reset(1))
        world.run(0.001)
    counter = challenges._lives[2].counter
    assert not asker.datagram_received(held[0], None, source)
    assert (challenges._lives[2].proved_at, challenges._lives[2].counter) == (world.clock.now(), counter)


def test_a_device_that_has_left_out_its_replies_in_a_crowd_attaches_at_its_first_attempt():
    """The broker has forgotten it and can only call, and no reply that comes by itself gets through."""
    world = Diverted()
    device, broker = (world.sim.brokers[host] for host in (DEVICE, 2))
    device.move_out()
    world.hear(DEVICE, [2])
    world.run(1.0)
    device.station._challenges.crowds = lambda: 20.0
    del broker.station._challenges._lives[DEVICE]
    recordings(world, [2], wire.Reset(1), 500)
    world.diverted = {(DEVICE, 2)}
    world.run(1.0)
    mark = len(world.tape)
    while not world.sent(2, wire.Challenge, mark, unicast=False):  # the next call comes too late for this attempt
        world.run(0.01)
    device.move_in()
    world.run(0.7)
    assert device.broker == 2


def test_in_a_crowd_a_reply_without_a_copy_does_not_put_off_the_reply_to_a_call():
    """A stranger could divert the first again and again, and push the second off every beacon."""
    world = Diverted()
    caller, other = (world.sim.brokers[host].station for host in (2, 3))
    other._challenges.crowds = lambda: 5.0
    mark = len(world.tape)
    caller.unicast(3, wire.Challenge(b"directly"))
    for nonce in (b"1st call", b"2nd call"):
        world.run(2 * challenge.REPLY_PAUSE)
        caller.broadcast(wire.Challenge(nonce))
    world.run(0.1)
    assert [one.nonce for one in world.sent(3, wire.Reply, mark, unicast=True)] == [b"directly", b"1st call"]


def test_a_recorded_call_does_not_replace_the_reply_that_waits_for_a_beacon():
    world = Diverted()
    caller, other = (world.sim.brokers[host] for host in (2, 3))
    challenges, source = other.station._challenges, world.sim.sources[2]
    challenges._answered.clear()  # as after a while
    challenges._rates["replies", False].charge(100, world.clock.now())
    mark, counter = len(world.tape), caller.station.counter + 2 * challenge.WINDOW
    for number, messages in (counter, [wire.Beat(1, 1), wire.Challenge(b"riding..")]), (9, [wire.Challenge(bytes(8))]):
        other.datagram_received(wire.encode(caller.me, number, messages, wire.Seal(OLD, source)), None, source)
    other.station.broadcast(wire.Beat(1, 1))
    assert world.sent(3, wire.Reply, mark, unicast=False) == [wire.Reply(b"riding..")]


def knocking_with_diverted_handshakes(held_back: int) -> float:
    """For how long (s) a device asks a broker that has forgotten it, up to 2 s. A stranger diverts challenges and
    replies. He has held back so many of the broker's, and plays them just before the first that has a copy."""
    world, held = Diverted(), []
    device, broker = (world.sim.brokers[host] for host in (DEVICE, 2))
    device.move_out()
    world.hear(DEVICE, [2])
    world.run(5.0)
    del broker.station._challenges._lives[DEVICE]
    world.diverted, world.forwards = {(2, DEVICE)}, held.append
    for number in range(held_back):
        broker.station.unicast(DEVICE, wire.Challenge(bytes([number]) * 8))
    world.diverted = {(2, DEVICE), (DEVICE, 2)}
    world.forwards = lambda one: type(wire.decode(one, True).messages[0]) not in (wire.Challenge, wire.Reply)
    broadcast = broker.station.env.broadcast

    def preceded(datagram: bytes) -> None:
        while held and wire.flags_of(datagram) & wire.COPY:
            device.datagram_received(held.pop(0), None, world.sim.sources[2])
        broadcast(datagram)

    broker.station.env.broadcast, began = preceded, world.clock.now()
    device.move_in()
    while device.broker is None and world.clock.now() < began + 2.0:
        world.run(0.05)
    return world.clock.now() - began


@pytest.mark.parametrize("held_back", [0, 1, 40])
def test_diverted_and_held_challenges_do_not_spoil_an_attempt_of_a_device(held_back):
    """Each failure would double its pause, and the broker would forget the device meanwhile."""
    assert knocking_with_diverted_handshakes(held_back) < 1.2


def test_a_proven_life_gets_a_window_of_replies_at_once_and_then_ten_a_second():
    world = Diverted()
    mark, asker = len(world.tape), world.sim.brokers[2].station
    for _ in range(200):
        asker.unicast(3, wire.Challenge(bytes(8)))
        world.run(0.005)
    own = [wire.decode(one, True) for host, one in world.tape[mark:] if host == 3]
    replies = {one.counter for one in own if type(one.messages[0]) is wire.Reply}  # a copy has its unicast's
    assert challenge.WINDOW <= len(replies) <= challenge.WINDOW + 11
