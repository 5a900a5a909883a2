"""The entries that `radio up` pins in the kernel's table of neighbors, on veth in a namespace."""

from __future__ import annotations

import json
import socket
import subprocess

import pytest

from roamcast.node.host import wifi_setup
from tests.node.support.field_hosts import as_root, ip
from tests.support.namespace import elsewhere

RADIO = wifi_setup.Interface("wlan0", 0, "02:00:00:00:00:01", "IBSS", "", 0)
PORT = 4000


def entries() -> dict[str, list[str]]:
    return {one["dst"]: one["state"] for one in json.loads(ip("-json", "neigh", "show", "dev", "wlan0", "nud", "all"))}


def frame_of(family: socket.AddressFamily, to: tuple) -> bytes:
    """What the far end of the veth gets of a datagram."""
    protocol = socket.htons(0x0800 if family == socket.AF_INET else 0x86DD)
    with (
        socket.socket(socket.AF_PACKET, socket.SOCK_RAW, protocol) as far,
        socket.socket(family, socket.SOCK_DGRAM) as near,
    ):
        far.bind(("far", socket.ntohs(protocol)))
        far.settimeout(60.0)
        near.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        near.sendto(b"beacon", to)
        while not (frame := far.recv(2048)).endswith(b"beacon"):
            pass
        return frame


@as_root
@pytest.mark.parametrize(
    ("addresses", "broadcast"), [((), "169.254.255.255"), (("10.77.0.1/24", "fd77::1/64"), "10.77.0.255")]
)
def test_broadcasts_use_the_pinned_entries_and_need_no_other(addresses, broadcast):
    """The table is not filled here, because all namespaces share it. Only a new entry needs a place in it."""

    def job() -> None:
        with open("/proc/sys/net/ipv6/conf/default/accept_dad", "w") as file:
            file.write("0")
        ip("link", "add", "wlan0", "type", "veth", "peer", "name", "far")
        ip("link", "set", "far", "up")
        for step in wifi_setup.up(RADIO, wifi_setup.Network("ibss", "manet", 1, addresses), 2412):
            if step.command[0] == "ip":
                subprocess.run(step.command, check=True)
        ip("address", "add", "fe80::1/64", "dev", "wlan0", "nodad")  # the kernel's own comes when it pleases
        assert frame_of(socket.AF_INET, (broadcast, PORT))[:6].hex() == "ffffffffffff"
        all_nodes = "ff02::1", PORT, 0, socket.if_nametoindex("wlan0")
        assert frame_of(socket.AF_INET6, all_nodes)[:6].hex() == "333300000001"
        used = {to: state for to, state in entries().items() if ":" not in to or to == "ff02::1"}
        assert used == {broadcast: ["PERMANENT"], "ff02::1": ["PERMANENT"]}

    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    assert elsewhere(job) == ""
