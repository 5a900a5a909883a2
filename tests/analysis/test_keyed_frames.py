"""Captures of a network with a group key are read without the key."""

from __future__ import annotations

import pytest

from analysis.frames import datagrams
from node import wire
from node.ids import Peer
from tests.node.sealed import SEAL


@pytest.mark.parametrize(("to", "marks"), [(None, 0), (5, 0), (5, wire.COPY | wire.ASKING)])
def test_a_keyed_datagram_is_read(to, marks):
    seal = SEAL._replace(to=to, marks=marks)
    payload = wire.encode(Peer(17, 3), 12, [wire.Challenge(bytes(8)), wire.Reply(b"n" * 8)], seal)
    found = datagrams.read(payload)
    assert found[:4] == (17, 3, 12, True) and [one.type for one in found.messages] == ["CHALLENGE", "REPLY"]
    assert sum(one.bytes for one in found.messages) == len(payload)
