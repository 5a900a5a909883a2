"""The key covers neither ICMP nor neighbor discovery, so a stranger aims at the kernel below a node."""

from __future__ import annotations

import json
import select
import socket
import struct
import subprocess
from contextlib import closing
from itertools import product

import pytest

from emulation.linux import kernel
from node import wire, wireless
from node.settings import Settings
from node.shell.radio import Radio
from tests.node.field_hosts import as_root, ip
from tests.node.real_chain import ETH_P_IP, FORK, PATIENCE

pytestmark = as_root
MAC, FAR_MAC = "b8:27:eb:01:02:03", "02:00:00:00:00:02"
OWN, FAR, STRANGER, ALL = (f"10.77.0.{host}" for host in (1, 2, 66, 255))


def apart(work):
    """What it returns in a process with a network of its own, whose interface `radio` leads to `air`."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    with FORK.Pool(1, _plug) as pool:
        return pool.apply_async(work).get(PATIENCE)


def _plug() -> None:
    kernel.make_network()
    ip("link", "add", "radio", "address", MAC, "type", "veth", "peer", "name", "air")
    ip("link", "set", "air", "up")


def summed(data: bytes, at: int) -> bytes:
    """With the checksum of RFC 1071 in its place."""
    return data[:at] + struct.pack("!H", -int.from_bytes(data, "big") % 0xFFFF) + data[at + 2 :]


def packet(source: str, to: str, protocol: int, body: bytes) -> bytes:
    ends = socket.inet_aton(source) + socket.inet_aton(to)
    return summed(struct.pack("!BxH4xBB2x8s", 0x45, 20 + len(body), 64, protocol, ends), 10) + body


def _sizes_after_forged_errors() -> list[int]:
    ip("address", "add", f"{OWN}/24", "brd", "+", "dev", "radio")
    ip("link", "set", "radio", "up")
    ip("neigh", "replace", FAR, "lladdr", FAR_MAC, "dev", "radio", "nud", "permanent")
    udp = struct.pack("!4H", wire.PORT, wire.PORT, 8, 0)
    unreachable = [struct.pack("!BB4xH", 3, code, 68) for code in range(16)]  # code 4 names an MTU
    redirects = [struct.pack("!BB2x4s", 5, code, socket.inet_aton(STRANGER)) for code in range(4)]
    with closing(Radio(Settings(1, "radio"))) as radio, socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as air:
        air.bind(("air", ETH_P_IP))
        air.settimeout(PATIENCE)
        to_radio = "air", ETH_P_IP, 0, 0, bytes.fromhex(MAC.replace(":", ""))
        for head, to in product(unreachable + redirects, (FAR, ALL)):
            error = summed(head + packet(OWN, to, socket.IPPROTO_UDP, udp), 2)
            air.sendto(packet(FAR, OWN, socket.IPPROTO_ICMP, error), to_radio)
        air.sendto(packet(FAR, OWN, socket.IPPROTO_UDP, udp), to_radio)
        assert select.select([radio._socket], [], [], PATIENCE)[0], "the kernel has not come to the end of them"
        assert all(radio._send(bytes(wire.MAX_DATAGRAM), to) for to in (FAR, ALL))
        return [len(air.recv(2048)) - 28 for _ in range(2)]


def test_no_forged_icmp_error_makes_a_node_send_fragments():
    """A stranger can keep the receiver from putting them together, and so cut the link."""
    assert apart(_sizes_after_forged_errors) == [wire.MAX_DATAGRAM] * 2


def _addresses_after_radio_up() -> list[dict]:
    interface = wireless.Interface("radio", 0, MAC, "managed", "", 0)
    for step in wireless.up(interface, wireless.Network("ibss", "manet", 1), 2412):
        if step.command[0] == "ip":
            subprocess.run(step.command, check=not step.optional, capture_output=True)
    return [one for link in json.loads(ip("-j", "-6", "address", "show", "radio")) for one in link["addr_info"]]


@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="this kernel has no IPv6")
def test_radio_up_asks_nobody_whether_its_link_local_address_is_taken():
    """One forged answer would leave the node without an address."""
    found = [(one["local"], one.get("nodad")) for one in apart(_addresses_after_radio_up)]
    assert found == [("fe80::ba27:ebff:fe01:203", True)]
