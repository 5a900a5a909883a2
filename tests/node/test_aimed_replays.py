"""A stranger against a key plays the costliest datagram that he has recorded, again and again."""

from __future__ import annotations

import pytest

from node import wire
from node.ids import Peer
from tests.node.attacked_chain import Field, hello
from tests.node.sealed import SEAL


@pytest.mark.parametrize("when", ["at once", "after the proof has ended"])
def test_filters_and_events_are_decoded_only_if_they_are_new(when):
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
    assert not [one for one in read if type(one) is wire.Data]


@pytest.mark.parametrize("riders", [0, 22, 23, 100])
@pytest.mark.parametrize("first", [hello(1), wire.Reply(bytes(8)), wire.Knock(1), wire.Reset(1)])
def test_a_glance_finds_the_first_of_any_number_of_messages(first, riders):
    datagram = wire.encode(Peer(3, 4), 5, [first, *[wire.Reply(bytes(8))] * riders], SEAL)
    assert wire.glance(datagram) == (Peer(3, 4), 5, first.code)
