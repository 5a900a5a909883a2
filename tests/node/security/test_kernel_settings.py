"""The group key covers neither ICMP nor neighbor discovery. One forged packet must not disable a host for long."""

import json
import select
import socket
import struct
from contextlib import closing
from pathlib import Path

import pytest

from roamcast.node import wire
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from tests.node.support.host.field_hosts import PATIENCE, as_root, ip
from tests.node.support.host.radio_namespace import in_namespace, radio_up

pytestmark = [as_root, pytest.mark.extended]


ETH_P_IPV6 = 0x86DD


def with_checksum(data: bytes, at: int) -> bytes:
    """Return the packet with its RFC 1071 checksum filled in."""
    return data[:at] + struct.pack("!H", -int.from_bytes(data, "big") % 0xFFFF) + data[at + 2 :]


def _addresses_after_radio_up() -> list[dict]:
    radio_up("ip")
    return [one for link in json.loads(ip("-j", "-6", "address", "show", "radio")) for one in link["addr_info"]]


@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="this kernel has no IPv6")
def test_radio_up_disables_duplicate_address_detection():
    """One forged answer would leave the node without an address."""
    found = [(one["local"], one.get("nodad")) for one in in_namespace(_addresses_after_radio_up)]
    assert found == [("fe80::ba27:ebff:fe01:203", True)]


def _changes_after_an_advertisement() -> set[str]:
    """Return the changes that a rogue router makes to the host's routes and timers (RFC 4861, section 4.2)."""

    def send(protocol: int, body: bytes, at: int) -> None:
        ends = b"".join(socket.inet_pton(socket.AF_INET6, one) for one in ("fe80::66", "ff02::1"))
        body = with_checksum(ends + struct.pack("!I3xB", len(body), protocol) + body, 40 + at)[40:]
        frame = struct.pack("!IHBB", 6 << 28, len(body), protocol, 255) + ends + body
        air.sendto(frame, ("air", ETH_P_IPV6, 0, 0, bytes.fromhex("333300000001")))

    def state() -> set[str]:
        routes = ip("-6", "route", "show", "dev", "radio", "root", "::/1").splitlines()
        return {*routes, Path("/proc/sys/net/ipv6/neigh/radio/retrans_time_ms").read_text()}

    radio_up("ip", "sysctl")
    before = state()
    prefix = struct.pack("!4B2I4xI12x", 3, 4, 64, 0xC0, 9000, 9000, 0x20010DB8)
    with closing(UdpTransport(Settings(1, "radio", family="ipv6"))) as radio:
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as air:
            send(socket.IPPROTO_ICMPV6, struct.pack("!B5xH2I", 134, 9000, 1, 3_600_000) + prefix, 2)
            send(socket.IPPROTO_UDP, struct.pack("!4H", wire.PORT, wire.PORT, 8, 0), 6)
        assert select.select([radio._socket], [], [], PATIENCE)[0], "the kernel has not come to the end of them"
    return state() - before


@pytest.mark.needs("sysctl")
@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="this kernel has no IPv6")
def test_radio_up_ignores_router_advertisements():
    assert in_namespace(_changes_after_an_advertisement) == set()
