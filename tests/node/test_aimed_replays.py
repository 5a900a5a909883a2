"""A stranger against a key plays the costliest datagram that he has recorded, again and again."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.ids import Peer
from tests.node.attacked_chain import Field, hello
from tests.node.sealed import SEAL


@pytest.mark.parametrize("when", ["at once", "after the proof has ended"])
def test_filters_events_and_beacons_are_decoded_only_if_they_are_new(when):
    world, tape = Field(secret="emulated"), []
    transmit = world.transmit
    world.transmit = lambda *frame: (tape.append(frame), transmit(*frame))[1]
    for number in range(64):
        world.brokers[2].subscribe("c", f"n = {number}")
    assert world.stream(0.3) == 1
    world.transmit = transmit
    if when == "after the proof has ended":
        world.unlink(0, 1)
        world.unlink(1, 2)
    world.run(0 if when == "at once" else 33)
    read: list[wire.Message] = []

    def decode(datagram: bytes, tagged: bool) -> wire.Datagram:
        read.extend((opened := wire.decode(datagram, tagged)).messages)
        return opened

    assert any(type(one) is wire.Data for *_, datagram in tape for one in wire.decode(datagram, True).messages)
    for sender, to, datagram in tape:
        station = world.brokers[to].station
        station._decode = decode
        station.only_counts(datagram, world.source(sender))  # as with a journal
        assert not world.brokers[to].datagram_received(datagram, None, world.source(sender))
    assert not read


def test_a_recorded_challenge_is_decoded_until_it_is_answered_and_a_reply_never():
    """A stranger can have a beacon filled with a hundred replies, which take thirty times as long as its tag."""
    world, read = Field(secret="emulated"), []
    station, gone = world.brokers[1].station, Peer(9, 1)
    station._decode = lambda *given: read.append(opened := wire.decode(*given)) or opened
    seal = wire.Seal(station.keys.sender, b"gone")
    replies = [wire.Reply(bytes([n]) * 8) for n in range(100)]
    tapes = [hello(1), *replies], [replies[0], hello(1)], [wire.Challenge(bytes(8))]
    for counter, messages in [*enumerate(tapes, 1)] * 3:
        assert not world.brokers[1].datagram_received(wire.encode(gone, counter, messages, seal), None, seal.source)
    assert [one.counter for one in read] == [3]


@pytest.mark.parametrize("riders", [0, 22, 23, 100])
@pytest.mark.parametrize("first", [hello(1), wire.Reply(bytes(8)), wire.Knock(1), wire.Reset(1)])
def test_a_glance_finds_the_first_of_any_number_of_messages(first, riders):
    datagram = wire.encode(Peer(3, 4), 5, [first, *[wire.Reply(bytes(8))] * riders], SEAL)
    assert wire.glance(datagram) == (Peer(3, 4), 5, first.code)
