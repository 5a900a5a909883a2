"""Linux cooked captures (`tcpdump -i any`) and IP fragments, with frames built by Scapy."""

import pytest
from scapy.layers.inet import ICMP, IP, TCP, UDP, fragment
from scapy.layers.inet6 import ICMPv6ND_NS, IPv6, IPv6ExtHdrFragment, fragment6
from scapy.layers.l2 import ARP, CookedLinux, CookedLinuxV2, Dot1Q

from roamcast.cli.commands.capture import dissect
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    HEADER,
    decode_file,
    hello,
    mac,
)

pytestmark = pytest.mark.parametrize("link", [113, 276])

HOST, BROADCAST, MULTICAST, OTHER_HOST, OUTGOING = range(5)

DATAGRAM = UDP(sport=HEADER.port, dport=HEADER.port) / hello(1, 7, heard=tuple(range(2, 20)))


def ip(destination: str = "10.0.0.1"):
    return IPv6(src="fe80::2", dst=destination) if ":" in destination else IP(src="10.0.0.2", dst=destination)


def cooked(link: int, packet, direction: int = HOST, hardware: int = 1) -> bytes:
    header = CookedLinux if link == 113 else CookedLinuxV2
    protocol = {IP: 0x0800, IPv6: 0x86DD, ARP: 0x0806, Dot1Q: 0x8100}.get(type(packet), 4)
    return bytes(header(pkttype=direction, lladdrtype=hardware, lladdrlen=6, src=mac(1), proto=protocol) / packet)


def read(tmp_path, link: int, frames: list[bytes], form=build.pcap):
    """Return the table of frames, after checking that `dissect` finds the same ones malformed."""
    path = tmp_path / "any.pcap"
    path.write_bytes(form(frames, link))
    batch = decode_file(path)
    assert ["malformed" in line for line in dissect.lines(path)] == batch["malformed"].is_valid().to_pylist()
    return batch


@pytest.mark.parametrize("form", [build.pcap, build.pcapng])
@pytest.mark.parametrize("outgoing", [False, True])
@pytest.mark.parametrize(
    ("destination", "direction"),
    [("10.0.0.1", HOST), ("10.0.0.255", BROADCAST), ("fe80::1", HOST), ("ff02::1", MULTICAST)],
)
def test_a_cooked_frame_reads_like_its_ethernet_frame(tmp_path, link, form, outgoing, destination, direction):
    packet = ip(destination) / DATAGRAM
    ethertype = b"\x86\xdd" if IPv6 in packet else b"\x08\0"
    expected = read(tmp_path, 1, [mac(0 if direction == HOST else None) + mac(1) + ethertype + bytes(packet)])
    actual = read(tmp_path, link, [cooked(link, packet, OUTGOING if outgoing else direction)], form)
    columns = ["station", "source", "destination", "sender", "counter", "messages", "malformed"]
    assert actual.select(columns) == expected.select(columns)
    assert actual["counter"].to_pylist() == [7]
    assert actual["estimated_airtime"].to_numpy() == expected["estimated_airtime"].to_numpy()


def test_unrelated_traffic_is_not_malformed_and_loopback_takes_no_airtime(tmp_path, link):
    packets = [
        ARP(hwsrc="02:00:00:00:00:01", psrc="10.0.0.2"),
        ip() / TCP(),
        ip() / ICMP(type=3) / ip() / DATAGRAM,
        ip("ff02::1") / ICMPv6ND_NS(),
        *fragment(ip() / UDP(sport=9, dport=9) / bytes(2000)),
    ]
    local = [cooked(link, ip() / TCP(), hardware=772), cooked(link, build.radiotap(1, hello(1, 1)), hardware=803)]
    batch = read(tmp_path, link, [*(cooked(link, packet) for packet in packets), *local])
    assert batch["malformed"].null_count == batch["sender"].null_count == 8
    assert list(batch["estimated_airtime"].to_numpy() > 0) == [True] * 6 + [False] * 2


def test_a_vlan_tag_is_skipped(tmp_path, link):
    assert read(tmp_path, link, [cooked(link, Dot1Q() / ip() / DATAGRAM)])["counter"].to_pylist() == [7]


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("version", [4, 6])
def test_fragments_are_reassembled(tmp_path, link, version, order):
    packets = (
        fragment(ip() / DATAGRAM, 32)
        if version == 4
        else fragment6(ip("fe80::1") / IPv6ExtHdrFragment() / DATAGRAM, 80)
    )
    frames = [cooked(link, packet) for packet in packets[::order]]
    batch = read(tmp_path, link, frames)
    assert batch["counter"].to_pylist() == [None] * (len(frames) - 1) + [7]
    assert batch["malformed"].null_count == len(frames) > 2
    assert set(read(tmp_path, link, frames[:1] + frames[2:])["kind"].to_pylist()) == {"ip fragment"}


def test_damage_is_reported(tmp_path, link):
    frame = cooked(link, ip() / DATAGRAM)
    faults = read(tmp_path, link, [frame[:12], frame[:-1] + b"\x55"])["malformed"].to_pylist()
    assert [fault.partition(":")[0] for fault in faults] == ["cooked", "udp"]
