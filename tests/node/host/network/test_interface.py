"""The state of an interface, from the kernel's answers."""

import socket
import struct
from types import SimpleNamespace

import pytest

from roamcast.node.host import DaemonError
from roamcast.node.host.network import interface, netlink


def test_an_interface_is_found_by_its_name_or_its_address():
    assert interface.interface_name("lo", None) == interface.interface_name(None, "127.0.0.1") == "lo"
    with pytest.raises(DaemonError, match="no interface with the IPv4 address 127.0.0.77"):
        interface.interface_name(None, "127.0.0.77")


def test_the_ipv6_address_is_the_interfaces_own_link_local_one_that_is_ready(monkeypatch):
    rows = [
        "fe800000000000000000000000000001 02 40 20 80 eth0",
        "fd770000000000000000000000000002 01 40 00 80 lo",
        "fe800000000000000000000000000003 01 40 20 c0 lo",
        "fe800000000000000000000000000004 01 40 20 80 lo",
    ]
    monkeypatch.setattr(interface, "Path", lambda path: SimpleNamespace(read_text=lambda: "\n".join(rows)))
    assert interface.interface_state("lo", "ipv6") == (socket.if_nametoindex("lo"), True, "fe80::4", "ff02::1")


@pytest.mark.parametrize(("flags", "mode"), [(0x41, 2), (0x41, 1), (0x01, 2), (0x40, 2)])
def test_a_connection_needs_a_carrier_and_counts_its_changes(monkeypatch, flags, mode):
    def query(*request):
        yield bytes(16) + netlink.attribute(4, bytes(4)) + netlink.attribute(35, struct.pack("=I", 12))

    answers = {
        interface.SIOCGIFFLAGS: struct.pack("H", flags),
        interface.SIOCGIFADDR: bytes([0, 0, 0, 0, 10, 0, 0, 7]),
        interface.SIOCGIWAP: b"\1\0cell01",
        interface.SIOCGIWMODE: struct.pack("I", mode),
    }
    monkeypatch.setattr(interface, "_ioctl", lambda name, request, argument=b"": bytes(16) + answers[request] + b"rest")
    monkeypatch.setattr(netlink, "query", query)
    connected = socket.if_nametoindex("lo"), "10.0.0.7", 12, b"cell01"
    assert interface.connection("lo", "ipv4") == (connected if flags == 0x41 else None)
    assert interface.is_managed("lo") == (mode == 2)
