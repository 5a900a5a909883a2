"""The group key covers neither ICMP nor neighbor discovery. One forged packet must not disable a host for long."""

import json
import select
import socket
import struct
import subprocess
import time
from collections import Counter
from contextlib import closing, suppress
from functools import partial
from itertools import product
from pathlib import Path

import pytest

from roamcast.emulation.linux import kernel
from roamcast.node import wire
from roamcast.node.host import wifi_setup
from roamcast.node.host.settings import Settings
from roamcast.node.host.udp import UdpTransport
from roamcast.node.types import Peer
from tests.node.security.real_chain import ETH_P_IP, FORK
from tests.node.support.field_hosts import PATIENCE, as_root, ip

pytestmark = as_root


MAC, FAR_MAC = "b8:27:eb:01:02:03", "02:00:00:00:00:02"


OWN, FAR, ATTACKER, ALL = (f"10.77.0.{host}" for host in (1, 2, 66, 255))


ASKED, ETH_P_ALL, ETH_P_ARP, ETH_P_IPV6 = 100, 3, 0x0806, 0x86DD


def in_namespace(work):
    """What it returns in a process with a network of its own, whose interface `radio` leads to `air`."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    with FORK.Pool(1, _create_network) as pool:
        return pool.apply_async(work).get(PATIENCE)


def _create_network() -> None:
    kernel.make_network()
    ip("link", "add", "radio", "address", MAC, "type", "veth", "peer", "name", "air")
    ip("link", "set", "air", "up")


def with_checksum(data: bytes, at: int) -> bytes:
    """With the checksum of RFC 1071 in its place."""
    return data[:at] + struct.pack("!H", -int.from_bytes(data, "big") % 0xFFFF) + data[at + 2 :]


def packet(source: str, to: str, protocol: int, body: bytes) -> bytes:
    ends = socket.inet_aton(source) + socket.inet_aton(to)
    return with_checksum(struct.pack("!BxH4xBB2x8s", 0x45, 20 + len(body), 64, protocol, ends), 10) + body


def _sizes_after_forged_errors() -> list[int]:
    ip("address", "add", f"{OWN}/24", "brd", "+", "dev", "radio")
    ip("link", "set", "radio", "up")
    ip("neigh", "replace", FAR, "lladdr", FAR_MAC, "dev", "radio", "nud", "permanent")
    udp = struct.pack("!4H", wire.PORT, wire.PORT, 8, 0)
    unreachable = [struct.pack("!BB4xH", 3, code, 68) for code in range(16)]  # code 4 names an MTU
    redirects = [struct.pack("!BB2x4s", 5, code, socket.inet_aton(ATTACKER)) for code in range(4)]
    with (
        closing(UdpTransport(Settings(1, "radio"))) as radio,
        socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as air,
    ):
        air.bind(("air", ETH_P_IP))
        air.settimeout(PATIENCE)
        to_radio = "air", ETH_P_IP, 0, 0, bytes.fromhex(MAC.replace(":", ""))
        for head, to in product(unreachable + redirects, (FAR, ALL)):
            error = with_checksum(head + packet(OWN, to, socket.IPPROTO_UDP, udp), 2)
            air.sendto(packet(FAR, OWN, socket.IPPROTO_ICMP, error), to_radio)
        air.sendto(packet(FAR, OWN, socket.IPPROTO_UDP, udp), to_radio)
        assert select.select([radio._socket], [], [], PATIENCE)[0], "the kernel has not come to the end of them"
        assert all(radio._send(bytes(wire.MAX_DATAGRAM), to) for to in (FAR, ALL))
        return [len(air.recv(2048)) - 28 for _ in range(2)]


def test_no_forged_icmp_error_makes_a_node_send_fragments():
    """An attacker can keep the receiver from putting them together, and so cut the link."""
    assert in_namespace(_sizes_after_forged_errors) == [wire.MAX_DATAGRAM] * 2


def _radio_up(*programs: str) -> None:
    interface = wifi_setup.Interface("radio", 0, MAC, "managed", "", 0)
    for step in wifi_setup.up(interface, wifi_setup.Network("ibss", "manet", 1, (f"{OWN}/24",)), 2412):
        if step.command[0] in programs:
            subprocess.run(step.command, check=step.command[0] == "tc" or not step.optional, capture_output=True)


def _addresses_after_radio_up() -> list[dict]:
    _radio_up("ip")
    return [one for link in json.loads(ip("-j", "-6", "address", "show", "radio")) for one in link["addr_info"]]


@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="this kernel has no IPv6")
def test_radio_up_disables_duplicate_address_detection():
    """One forged answer would leave the node without an address."""
    found = [(one["local"], one.get("nodad")) for one in in_namespace(_addresses_after_radio_up)]
    assert found == [("fe80::ba27:ebff:fe01:203", True)]


def _changes_after_an_advertisement() -> set[str]:
    """What an attacker who poses as a router adds to the host's routes and timers (RFC 4861, section 4.2)."""

    def send(protocol: int, body: bytes, at: int) -> None:
        ends = b"".join(socket.inet_pton(socket.AF_INET6, one) for one in ("fe80::66", "ff02::1"))
        body = with_checksum(ends + struct.pack("!I3xB", len(body), protocol) + body, 40 + at)[40:]
        frame = struct.pack("!IHBB", 6 << 28, len(body), protocol, 255) + ends + body
        air.sendto(frame, ("air", ETH_P_IPV6, 0, 0, bytes.fromhex("333300000001")))

    def state() -> set[str]:
        routes = ip("-6", "route", "show", "dev", "radio", "root", "::/1").splitlines()
        return {*routes, Path("/proc/sys/net/ipv6/neigh/radio/retrans_time_ms").read_text()}

    _radio_up("ip", "sysctl")
    before, prefix = state(), struct.pack("!4B2I4xI12x", 3, 4, 64, 0xC0, 9000, 9000, 0x20010DB8)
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


def _answers_after_radio_up(family: str) -> tuple[Counter[str], float]:
    """The frames that leave while an attacker asks and the node sends, by kind; and the seconds that this took."""
    for _ in range(2):  # as at each start of the unit
        _radio_up("ip", "tc")
    own, nobody = bytes.fromhex(MAC.replace(":", "")), bytes.fromhex(FAR_MAC.replace(":", ""))
    lookup = struct.pack("!HHBBH6s4s6x4s", 1, ETH_P_IP, 6, 4, 1, nobody, *map(socket.inet_aton, (ATTACKER, OWN)))
    ping = with_checksum(struct.pack("!B7x", 8), 2)
    datagram, far = wire.encode(Peer(1, 1), 1, [wire.Reset(1)]), FAR if family == "ipv4" else "fe80::2"
    ip("neigh", "replace", far, "lladdr", FAR_MAC, "dev", "radio", "nud", "permanent")
    radio, sent = UdpTransport(Settings(1, "radio", family=family)), Counter()
    with closing(radio), socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as air:
        air.bind(("air", ETH_P_ALL))
        began = time.monotonic()
        for number in range(ASKED):
            air.sendto(lookup, ("air", ETH_P_ARP, 0, 0, own))
            for source in (ATTACKER, f"10.77.0.{100 + number}"):  # the kernel has to look up the second
                air.sendto(packet(source, OWN, socket.IPPROTO_ICMP, ping), ("air", ETH_P_IP, 0, 0, own))
            assert radio._send(datagram, far) and radio._send(datagram, radio.broadcast_address)
            with suppress(BlockingIOError):
                while True:
                    frame, (_, _, way, *_) = air.recvfrom(2048, socket.MSG_DONTWAIT)
                    sent["node" if frame.endswith(datagram) else "kernel"] += way != socket.PACKET_OUTGOING
        return sent, time.monotonic() - began


@pytest.mark.needs("tc")
@pytest.mark.parametrize("family", ["ipv4", *["ipv6"] * socket.has_dualstack_ipv6()])
def test_radio_up_limits_the_kernels_replies_but_not_the_node(family):
    sent, seconds = in_namespace(partial(_answers_after_radio_up, family))
    assert sent["node"] == 2 * ASKED
    assert 0 < sent["kernel"] <= (wifi_setup.LOOKUPS + wifi_setup.OTHERS) * seconds + 2 * wifi_setup.AT_ONCE + 2
