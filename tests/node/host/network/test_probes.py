"""The probes' packets, without the sockets that need root."""

import errno
import socket
import struct
from types import SimpleNamespace

import pytest

from roamcast.node.host.network import netlink, probes
from roamcast.node.host.network.interface import InterfaceState, interface_state
from tests.node.support.host.field_hosts import own_port

OWN, OTHER = bytes.fromhex("020000000001"), bytes.fromhex("0200000000ab")
ARP_HEADER = bytes.fromhex("0001 0800 06 04")  # Ethernet and IPv4, RFC 826


@pytest.mark.parametrize(("last", "owner", "count"), [("10.0.0.7", "02:00:00:00:00:ab", 1), ("10.0.0.9", None, 3)])
def test_only_another_hosts_claim_to_the_address_counts(monkeypatch, last, owner, count):
    claims = [(OWN, "10.0.0.7"), (b"\x02" * 6, "10.0.0.8"), (OTHER, last)]
    replies = [ARP_HEADER + b"\0\2" + mac + socket.inet_aton(address) + bytes(10) for mac, address in claims]
    sent = []
    link = SimpleNamespace(
        bind=len,
        close=list,
        getsockname=lambda: ("wlan0", 0x0806, 0, 1, OWN),
        sendto=lambda packet, destination: sent.append((packet, destination[-1])),
        recv=lambda size: replies.pop(0),
    )
    monkeypatch.setattr(probes, "socket", SimpleNamespace(**vars(socket) | {"socket": lambda *kind: link}))
    monkeypatch.setattr(probes, "select", SimpleNamespace(select=lambda *sockets: [replies]))
    monkeypatch.setattr(probes, "time", SimpleNamespace(monotonic=lambda: 5000.0))
    assert probes.other_owner("wlan0", "10.0.0.7") == owner
    # A probe has no sender address, so that it changes no neighbor's cache (RFC 5227, section 1.1).
    assert sent == [(ARP_HEADER + b"\0\1" + OWN + bytes(10) + bytes([10, 0, 0, 7]), b"\xff" * 6)] * count


@pytest.mark.parametrize(("code", "is_refused"), [(errno.EXDEV, True), (errno.EINVAL, True), (errno.ENODEV, False)])
def test_the_kernel_is_asked_for_the_route_of_a_broadcast_from_the_source(monkeypatch, code, is_refused):
    def query(protocol, kind, flags, request):
        fields = {1: b"\xff" * 4, 2: bytes([10, 9, 0, 6]), 3: struct.pack("=I", 5)}  # RTA_DST, RTA_SRC and RTA_IIF
        assert netlink.attributes(request, 12) == fields
        raise OSError(code, "netlink")

    monkeypatch.setattr(probes, "query", query)
    assert probes.is_source_refused(InterfaceState(5, True, "10.0.0.1", "255.255.255.255"), "10.9.0.6") == is_refused


def test_a_host_without_a_firewall_hears_its_own_broadcast():
    assert probes.hears_own_broadcast("lo", interface_state("lo", "ipv4"), "ipv4", own_port())
