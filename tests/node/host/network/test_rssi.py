"""Signal strengths and cells from netlink replies, which are built here as linux/nl80211.h defines them."""

import socket
import struct
from types import SimpleNamespace

import pytest

from roamcast.node.host.network import netlink, nl80211, rssi
from roamcast.node.host.network.netlink import attribute

INTERFACE = 4
NESTED = 0x8000
FIRST, SECOND, THIRD = (bytes([2, 0, 0, 0, 0, number]) for number in (1, 2, 3))


def station(mac, signal, idle_ms=0):
    info = attribute(7, struct.pack("b", signal)) + attribute(1, struct.pack("=I", idle_ms))
    return bytes(4) + attribute(6, mac) + attribute(21 | NESTED, info)


def neighbor(address, mac, interface=INTERFACE):
    header = struct.pack("=BxxxiHBB", socket.AF_INET, interface, 0, 0, 0)
    return header + attribute(1, socket.inet_aton(address)) + (attribute(2, mac) if mac else b"")


def network(mac, name, capability, is_joined=False):
    fields = attribute(1, mac) + attribute(2, struct.pack("=I", 2412)) + attribute(5, struct.pack("=H", capability))
    fields += attribute(6, bytes([0, len(name)]) + name + b"\x01\x01\x82") + attribute(9, bytes(4)) * is_joined
    return bytes(4) + attribute(47 | NESTED, fields)


@pytest.fixture
def kernel(monkeypatch):
    kernel = SimpleNamespace(replies=[], neighbors=[], time=500.0)
    monkeypatch.setattr(nl80211, "dump", lambda command, interface: kernel.replies)
    monkeypatch.setattr(rssi, "query", lambda *request: kernel.neighbors)
    monkeypatch.setattr(rssi, "time", SimpleNamespace(monotonic=lambda: kernel.time))
    return kernel


def test_a_station_counts_if_it_has_a_signal_and_was_heard_lately():
    replies = [station(FIRST, -61, 2000), station(SECOND, -80, 2001), station(THIRD, 0)]
    assert rssi.parse_station_dump(replies) == {FIRST: -61, SECOND: -80}
    assert rssi.parse_station_dump(replies, max_idle=2.0) == {FIRST: -61}
    with pytest.raises(ValueError, match="truncated"):
        rssi.parse_station_dump([replies[0][:-1]])


def test_messages_are_padded_to_four_bytes():
    data = b"".join(struct.pack("=IHHII", 16 + 1, kind, 0, 0, 0) + b"x\0\0\0" for kind in (20, 21))
    assert list(netlink.messages(data)) == [(20, b"x"), (21, b"x")]


def test_each_sender_has_its_stations_latest_signal_even_after_the_kernel_has_forgotten_its_address(kernel):
    monitor = rssi.SignalMonitor(lambda address: None)
    kernel.replies = [station(FIRST, -61), station(SECOND, -80)]
    kernel.neighbors = [neighbor("10.0.0.1", FIRST), neighbor("10.0.0.2", SECOND), neighbor("10.0.0.1", SECOND, 9)]
    assert [monitor.of(INTERFACE, address) for address in ("10.0.0.1", "10.0.0.2")] == [-61, -80]
    kernel.replies = [station(FIRST, -70), station(SECOND, -80, 9000)]
    kernel.neighbors = []
    assert monitor.of(INTERFACE, "10.0.0.1") == -61
    kernel.time += 0.2
    assert monitor.of(INTERFACE, "10.0.0.1") == -70
    assert monitor.sample(INTERFACE, ["10.0.0.1", "10.0.0.2"], max_idle=5) == {"10.0.0.1": -70}


def test_the_address_of_a_known_sender_is_resolved_once_in_five_seconds(kernel):
    resolved = []
    monitor = rssi.SignalMonitor(lambda address: resolved.append((kernel.time, address)))
    kernel.replies = [station(FIRST, -61)]
    kernel.neighbors = [neighbor("10.0.0.1", None)]
    for kernel.time in (500, 504, 505, 509):
        assert monitor.of(INTERFACE, "10.0.0.1") is None
        assert monitor.of(INTERFACE, "10.0.0.2", known=False) is None
    assert resolved == [(500, "10.0.0.1"), (505, "10.0.0.1")]


def test_the_own_cell_is_the_joined_ad_hoc_network_among_the_scan_results(kernel):
    kernel.replies = [network(FIRST, b"home", 1, is_joined=True), network(SECOND, b"walk", 2)]
    assert nl80211.cell(INTERFACE) is None
    kernel.replies.append(network(THIRD, b"walk", 2, is_joined=True))
    assert nl80211.cell(INTERFACE) == nl80211.Bss("02:00:00:00:00:03", "walk", 2412, True, True)
