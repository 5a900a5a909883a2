"""Scapy as an oracle: it writes a capture of each link type and dissects it again, and the rows must agree."""

import random

import pytest
from scapy.layers.dot11 import Dot11, Dot11QoS, RadioTap
from scapy.layers.inet import IP, TCP, UDP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import LLC, SNAP, CookedLinux, CookedLinuxV2, Dot1Q, Ether
from scapy.utils import rdpcap, wrpcap, wrpcapng

from roamcast.analysis.captures import headers, pcap
from roamcast.emulation.capture.dissect import Roamcast
from roamcast.node import wire
from roamcast.node.types import Peer
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    decode_file,
    mac,
)

CELL = "02:72:6f:61:6d:63"
BROADCAST = "ff:ff:ff:ff:ff:ff"
MESSAGES = [wire.Beat(3, 0), wire.Reset(9), wire.Data(((5, 9, 0),), wire.Event(1, 2, 3, 4.0, 5, {"n": 1}, b"x"))]


def random_frame(link_type: int, rng: random.Random):
    station = mac(rng.randrange(256)).hex(":")
    target = rng.choice([BROADCAST, mac(rng.randrange(256)).hex(":")])
    a, b = rng.sample(range(1, 255), 2)
    ip = rng.choice([IP(src=f"10.0.0.{a}", dst=f"10.0.1.{b}"), IPv6(src=f"fe80::{a}", dst=f"fe80::{b}")])
    peer = Peer(rng.randrange(1000), rng.randint(1, 9))
    messages = rng.sample(MESSAGES, rng.randint(1, 3))
    datagram = UDP(sport=wire.PORT, dport=wire.PORT) / wire.encode(peer, rng.randrange(2**32), messages)
    packet = ip / rng.choice([datagram, datagram, UDP(sport=9, dport=9) / rng.randbytes(30), TCP()])
    protocol = 0x0800 if IP in packet else 0x86DD
    if link_type == headers.ETHERNET:
        return Ether(src=station, dst=target) / rng.choice([packet, Dot1Q(vlan=7) / packet])
    if link_type in (headers.SLL, headers.SLL2):
        header = CookedLinux() if link_type == headers.SLL else CookedLinuxV2(ifindex=rng.randint(1, 9))
        header.pkttype = rng.randrange(5)
        header.lladdrtype = 1
        header.lladdrlen = 6
        header.proto = protocol
        header.src = bytes.fromhex(station.replace(":", ""))
        return header / packet
    frame = Dot11(
        type=2, subtype=rng.choice([0, 8]), FCfield=rng.choice([0, 8]), addr1=target, addr2=station, addr3=CELL
    )
    frame = (frame / Dot11QoS() if frame.subtype else frame) / LLC(ctrl=3) / SNAP(code=protocol) / packet
    if link_type == headers.IEEE802_11:
        return frame
    present = "+".join(rng.sample(["TSFT", "Flags", "Rate", "Channel", "dBm_AntSignal", "dBm_AntNoise"], 4))
    radio = {"Rate": rng.choice([1, 11, 54]), "ChannelFrequency": 2412, "dBm_AntSignal": -rng.randint(20, 95)}
    return RadioTap(present=present, **radio) / frame


def scapy_row(frame) -> dict:
    ip = frame[IP if IP in frame else IPv6]
    row = {"time": int(frame.time * 10**9), "length": len(frame), "source": ip.src, "destination": ip.dst}
    if Dot11 in frame:
        row |= {"station": frame.addr2, "target": frame.addr1, "cell": frame.addr3, "retry": frame.FCfield.retry}
        row |= {"air": len(frame[Dot11]) + 4, "broadcast": frame.addr1 == BROADCAST}
    elif Ether in frame:
        row |= {"station": frame.src, "target": frame.dst, "broadcast": frame.dst == BROADCAST}
    else:
        row |= {"station": frame.src[:6].hex(":"), "interface": getattr(frame, "ifindex", 0)}
        row |= {"link": "cooked outgoing" if frame.pkttype == 4 else "cooked", "broadcast": frame.pkttype in (1, 2)}
    if RadioTap in frame:
        row |= {
            "signal": frame.dBm_AntSignal,
            "frequency": frame.ChannelFrequency,
            "rate": frame.Rate and frame.Rate * 1e6,
        }
    if Roamcast not in frame:
        return row | {"sender": None, "malformed": None}
    row |= {name: getattr(frame[Roamcast], name) for name in ("sender", "epoch", "counter")}
    return row | {"bytes": frame[UDP].len - 8, "messages": [message.name for message in frame[Roamcast].messages]}


@pytest.mark.parametrize("write", [wrpcap, pytest.param(wrpcapng, marks=pytest.mark.extended)])
@pytest.mark.parametrize("link_type", headers.LINK_NAMES)
def test_rows_agree_with_scapy(tmp_path, link_type, write):
    rng = random.Random(link_type)
    path = tmp_path / "capture"
    frames = [random_frame(link_type, rng) for _ in range(24)]
    for index, frame in enumerate(frames):
        frame.time = build.SECOND + index / 8
    write(str(path), frames)
    assert {packet.link_type for packet in pcap.read_packets(pcap.FileSplit(path))} == {link_type}
    rows = decode_file(path).to_pylist()
    assert {row["sender"] is None for row in rows} == {True, False}
    for row, expected in zip(rows, map(scapy_row, rdpcap(str(path))), strict=True):
        row["messages"] = [message["envelope"] or message["type"] for message in row["messages"] or ()]
        assert {name: row[name] for name in expected} == expected
