"""The protocols and ports of other programs' frames, which scapy builds."""

import struct

import pytest
from scapy.layers.inet import ICMP, IP, TCP, UDP, IPOption_Router_Alert, fragment
from scapy.layers.inet6 import ICMPv6MLReport2, IPv6, IPv6ExtHdrFragment, IPv6ExtHdrHopByHop, fragment6
from scapy.layers.l2 import ARP

from roamcast.analysis import load
from roamcast.analysis.captures import datagrams, headers
from roamcast.analysis.captures.reassembly import MAX_PACKETS
from roamcast.analysis.captures.transport import read_ports, skip_ipv6_extensions
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.node.schema.ieee80211 import Phy
from tests.analysis.support import captures as build
from tests.support import pages

V4 = IP(src="10.0.0.2", dst="10.255.255.255")
V6 = IPv6(src="fe80::2", dst="ff02::1:6")
OLSR = UDP(sport=698, dport=698)
WHO_HAS = ARP(hwsrc="02:00:00:00:00:01", psrc="10.0.0.2", pdst="10.0.0.3")
ETHER_TYPES = {IP: 0x0800, IPv6: 0x86DD, ARP: 0x0806, bytes: 0x4305}
COLUMNS = ["network", "ip_protocol", "source_port", "destination_port"]
WIRELESS = build.ieee802_11(1, b"")[:30]
RADIOTAP = build.radiotap(1, b"")[:15]
LINKS = {  # the link type, and the header for an EtherType
    "ethernet": (headers.ETHERNET, lambda kind: build.mac(None) + build.mac(1) + kind),
    "802.11": (headers.IEEE802_11, lambda kind: WIRELESS + kind),
    "radiotap": (headers.RADIOTAP, lambda kind: RADIOTAP + WIRELESS + kind),
    "cooked": (headers.SLL, lambda kind: struct.pack("!HHH8s", 1, 1, 6, build.mac(1)) + kind),
    "cooked v2": (headers.SLL2, lambda kind: kind + struct.pack("!2xIHBB8s", 3, 1, 1, 6, build.mac(1))),
}
PACKETS = [
    (V4 / OLSR / bytes(40), ("ipv4", 17, 698, 698)),
    (V4 / TCP(sport=40000, dport=datagrams.PORT) / b"text", ("ipv4", 6, 40000, datagrams.PORT)),
    (IP(src="10.0.0.2", options=IPOption_Router_Alert()) / UDP(sport=1, dport=654), ("ipv4", 17, 1, 654)),
    (V4 / ICMP(type=3) / V4 / OLSR, ("ipv4", 1, None, None)),
    (IP(src="10.0.0.2", proto=89) / b"an OSPF hello", ("ipv4", 89, None, None)),
    (V6 / UDP(sport=6696, dport=6696) / bytes(20), ("ipv6", 17, 6696, 6696)),
    (V6 / IPv6ExtHdrHopByHop() / ICMPv6MLReport2(), ("ipv6", 58, None, None)),
    (V6 / IPv6ExtHdrHopByHop() / UDP(sport=2, dport=269), ("ipv6", 17, 2, 269)),
    (WHO_HAS, ("arp", None, None, None)),
    (b"a frame of batman-adv", ("0x4305", None, None, None)),
]
FRAGMENTS = {
    "udp": (fragment(V4 / OLSR / bytes(3000), 1200), ("ipv4", 17, 698, 698)),
    "tcp": (fragment(V4 / TCP(sport=5, dport=80) / bytes(3000), 1200), ("ipv4", 6, 5, 80)),
    "icmp": (fragment(V4 / ICMP() / bytes(3000), 1200), ("ipv4", 1, None, None)),
    "ipv6": (fragment6(V6 / IPv6ExtHdrFragment() / OLSR / bytes(3000), 1280), ("ipv6", 17, 698, 698)),
}


def frame(packet, link: str = "ethernet") -> bytes:
    return LINKS[link][1](ETHER_TYPES[type(packet)].to_bytes(2, "big")) + bytes(packet)


def protocols(folder, capture: bytes) -> list[tuple]:
    table = build.decode_bytes(folder, capture)
    assert table["malformed"].null_count == len(table)
    return [tuple(row.values()) for row in table.select(COLUMNS).to_pylist()]


@pytest.mark.parametrize("link", LINKS)
def test_each_link_type_gives_the_protocol_and_the_ports(tmp_path, link):
    capture = build.pcap([frame(packet, link) for packet, _ in PACKETS], LINKS[link][0])
    assert protocols(tmp_path, capture) == [expected for _, expected in PACKETS]


@pytest.mark.parametrize("case", FRAGMENTS)
@pytest.mark.parametrize("snap_length", [2000, 128])
def test_all_fragments_have_the_ports_of_the_first(tmp_path, case, snap_length):
    fragments, expected = FRAGMENTS[case]
    assert protocols(tmp_path, build.snapped(list(map(frame, fragments)), snap_length, 1)) == [expected] * 3


def test_a_fragment_without_its_first_has_no_ports(tmp_path):
    fragments, _ = FRAGMENTS["udp"]
    assert protocols(tmp_path, build.pcap([frame(fragments[1])])) == [("ipv4", 17, None, None)]


def test_fragments_keep_their_own_ports_in_a_long_capture(tmp_path):
    ports = range(1, 3 * MAX_PACKETS)
    packets = [IP(src="10.0.0.2", id=port % 100) / UDP(sport=port, dport=9) / bytes(20) for port in ports]
    frames = [frame(part) for packet in packets for part in fragment(packet, 16)]
    assert protocols(tmp_path, build.pcap(frames)) == [("ipv4", 17, port, 9) for port in ports for _ in range(2)]


@pytest.mark.expensive
def test_the_documented_query_splits_the_airtime_by_program(tmp_path, spark):
    sent = {
        "node": [build.ieee802_11(1, build.hello(1, 1))],
        "olsr": [frame(part, "802.11") for part in FRAGMENTS["udp"][0]],
        "arp": [frame(WHO_HAS, "802.11")],
    }
    frames = [one for group in sent.values() for one in group]
    own = [build.transmit_report(one) for one in frames]
    heard = [build.transmit_report(build.ieee802_11(2, build.hello(2, 1), to=1), retries=2)]
    heard += [RADIOTAP + one for one in frames]
    run = build.field_run(tmp_path, {"1.pcap": build.pcap(own, 127), "2.pcap": build.pcap(heard, 127)})
    analyse_run(run)

    query = dict(pages.files("how-to/analyse/captures.md"))["programs.sql"]
    rows = load(run.path).sql(query).collect()

    seconds = {name: sum(Phy().frame_time(len(one) + 4, 6e6) for one in group) for name, group in sent.items()}
    assert {(row.network, row.ip_protocol, row.port): (row.frames, row.seconds) for row in rows} == {
        ("ipv4", 17, datagrams.PORT): pytest.approx((2, 4 * seconds["node"])),
        ("ipv4", 17, 698): pytest.approx((3, seconds["olsr"])),
        ("arp", None, None): pytest.approx((1, seconds["arp"])),
    }


def test_each_ipv6_extension_has_its_own_length_and_only_some_protocols_have_ports():
    packet = bytes(6) + b"\x2b" + bytes(33) + b"\x3c\2" + bytes(22) + b"\x84\0" + bytes(6)  # routing, options, SCTP
    assert [skip_ipv6_extensions(packet[:size]) for size in (72, 66, 65)] == [(132, 72), (132, 72), (60, 64)]
    assert [read_ports(protocol, b"\1\2\3\4") for protocol in (33, 132, 136, 47)] == [(258, 772)] * 3 + [None]
    assert read_ports(17, b"\1\2\3") is None
