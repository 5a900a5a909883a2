"""Batching of rtnetlink messages, and their effect in the kernel."""

import os
import struct
from pathlib import Path

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, netlink
from roamcast.node.host.network.neighbor_cache import DEFAULT_RETRANS_TIME, RETRANS_TIME
from tests.support.namespace import in_new_namespace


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


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to create a network namespace")
def test_address_resolution_is_repeated_sooner_on_the_radio_and_on_no_other_interface():
    def retrans_times(interface: str) -> list[int]:
        return [int(path.read_text()) for path in Path("/proc/sys/net").glob(f"ipv?/neigh/{interface}/retrans_time_ms")]

    def job() -> None:
        kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(0)
        [on_radio] = set(retrans_times(addresses.INTERFACE))
        assert RETRANS_TIME <= on_radio < RETRANS_TIME + 10  # the kernel rounds up to its tick
        assert set(retrans_times("lo")) == {DEFAULT_RETRANS_TIME}

    assert in_new_namespace(job) == ""
