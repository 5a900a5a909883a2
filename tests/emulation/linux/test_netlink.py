"""Batching of rtnetlink messages."""

from __future__ import annotations

import struct

from roamcast.emulation.linux import netlink


def test_batches_are_split_at_message_boundaries():
    whole = netlink.permanent_neighbors(500)
    pieces = list(netlink._batches(whole))
    assert len(pieces) > 1
    assert sum(map(len, pieces)) == len(whole)
    for piece in pieces:
        at = 0
        flags = 0
        while at < len(piece):
            assert not flags & netlink.ACKNOWLEDGE
            length, _, flags = struct.unpack_from("=IHH", piece, at)
            at += length
        assert at == len(piece)
        assert flags & netlink.ACKNOWLEDGE
