"""Captures as sniffers make them in the field: with long gaps, tunnels, encryption, relays and several channels."""

from __future__ import annotations

import struct
from collections import Counter
from ipaddress import ip_address

import pytest
from scapy.layers.inet import IP, UDP
from scapy.layers.inet6 import IPv6
from scapy.utils import checksum

from roamcast.analysis.captures import datagrams, job, pcap, show, signal, tables
from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.spark.local import Local
from roamcast.node import schema, wire
from roamcast.node.link import traffic
from roamcast.node.types import Peer
from tests.analysis.support import captures as made
from tests.node.support.mac import MAC_CONTEXT

ASKED = Asked(("a",), (None,), False, (6e6, 24e6), 0)
HELLO = made.hello(1, 1)
AIR, WIRED = made.radiotap(1, HELLO), made.ethernet(1, HELLO)


def told(tmp_path, data: bytes) -> dict:
    (tmp_path / "a.pcap").write_bytes(data)
    pieces = [job.Piece("capture", part, 0, 1) for part in pcap.cut([tmp_path / "a.pcap"])]
    return job._added(job._gathered(job._alone(enumerate(pieces), ASKED, None), job.SMALL))


@pytest.mark.parametrize(
    ("later", "beacons", "datagrams", "missed"),
    [(4, 3, 3, 3), (17, 16, 16, 16), (65, 64, 200, 64), (101, 100, 100, 100), (3600, 0, 5, 0)],
)
def test_beacons_missed_in_a_long_gap_are_counted(tmp_path, later, beacons, datagrams, missed):
    """One beacon a second, and in between a gap of `later` s in which the sender sent so many of each."""

    def beat(counter: int, number: int) -> bytes:
        return made.radiotap(1, made.datagram(1, counter, made.message("BEAT", sequence=number % 16)))

    before, after = [beat(k, k) for k in range(10)], [beat(k + datagrams, k + beacons) for k in range(10, 20)]
    data = made.pcap(before, 127) + made.pcap(after, 127, start=9 + later)[pcap.HEAD :]
    [row] = tables.walk(told(tmp_path, data), ASKED).hearing.to_pylist()
    assert (row["beacons"], row["beacons_missed"]) == (20, missed)


def inside(protocol: int, payload: bytes) -> bytes:
    return WIRED[:14] + struct.pack("!BBHIBBH8x", 0x45, 0, 20 + len(payload), 0, 64, protocol, 0) + payload


@pytest.mark.parametrize(
    ("frame", "unread"),
    [
        (WIRED[:12] + b"\x43\x05" + bytes(14) + WIRED, True),  # batman-adv
        (inside(47, bytes(4) + WIRED[14:]), True),  # GRE
        (inside(17, struct.pack("!HHHH", 5555, 4789, 16 + len(WIRED), 0) + bytes(8) + WIRED), True),  # VXLAN
        (inside(1, bytes(8) + WIRED[14:]), False),  # "port unreachable" quotes what it answers
    ],
    ids=["batman-adv", "GRE", "VXLAN", "ICMP"],
)
def test_a_datagram_in_a_tunnel_does_not_pass_for_foreign_traffic(tmp_path, frame, unread):
    assert told(tmp_path, made.pcap([frame]))["malformed"]["what"].to_pylist() == ["unread"] * unread


@pytest.mark.parametrize(
    ("frame", "note"),
    [
        (AIR, ""),
        (AIR[:16] + b"\x40" + AIR[17:], "a has 1 encrypted frames"),
        (AIR[:16] + b"\x02" + AIR[17:25] + made.mac(77) + made.mac(1) + AIR[37:], "an access point or a mesh point"),
        (AIR[:10] + struct.pack("<H", 2412) + AIR[12:], "frames on 2 channels"),
        (made.radiotap(9, HELLO), "node 1 came from 2 addresses"),
        (made.radiotap(1, HELLO, signal=0), "a has 1 frames with a signal of 0 dBm"),
        (made.radiotap(1, HELLO, signal=-128), "a has 1 frames with a signal of 0 dBm"),
    ],
    ids=["plain", "encrypted", "relayed", "hopping", "two radios", "0 dBm", "-128 dBm"],
)
def test_what_bends_the_tables_gets_a_note(tmp_path, frame, note):
    notes = list(tables.doubts(told(tmp_path, made.pcap([AIR, frame], 127)), ASKED))
    assert note in "".join(notes) and len(notes) == bool(note)


def test_many_notes_of_one_kind_hide_no_other(tmp_path):
    frames = [AIR, AIR[:16] + b"\x40" + AIR[17:], made.radiotap(9, HELLO)]
    found = told(tmp_path, made.pcap(frames, 127))
    rows = found["kinds"].to_pylist()
    found["kinds"] = found["kinds"].from_pylist([row | {"capture": k} for k in range(30) for row in rows])
    notes = show._capture_notes(found, ASKED._replace(captures=tuple(f"c{k}" for k in range(30))))
    assert "came from 2 addresses" in notes[-1] and "27 more" in notes[-2]


def test_the_signals_of_a_run_name_placeholders_too():
    [note] = signal.broken_off(signal.Heard(Counter({-60: 9, 0: 2, -128: 1}), {}, {}, {}))
    assert note.startswith("the captures have 3 frames with a signal of 0 dBm")


@pytest.mark.parametrize(
    "ip", [IP(src="10.0.0.2", dst="10.0.0.255"), IPv6(src="fe80::2", dst="ff02::1")], ids=["4", "6"]
)
@pytest.mark.parametrize("counter", [1, 300])  # datagrams of an odd and an even length
def test_a_bit_that_flipped_on_the_air_is_found_by_the_checksum(tmp_path, ip, counter):
    port = made.HEADER.port
    packet = (b"\x08\0" if ip.version == 4 else b"\x86\xdd") + bytes(
        ip / UDP(sport=port, dport=port) / made.hello(1, counter, sequence=counter // 3)
    )
    damaged = packet[:-20] + bytes([packet[-20] ^ 16]) + packet[-19:]
    found = told(tmp_path, made.pcap([AIR[:45] + packet, AIR[:45] + damaged], 127))
    assert found["counts"]["ours"].to_pylist() == [1]
    assert found["malformed"]["example"].to_pylist() == ["udp: its checksum is wrong"]


def test_events_in_pieces_and_nodes_without_beacons_are_not_left_out_in_silence(tmp_path):
    piece = made.datagram(2, 1, made.message("FRAGMENT", recipients=[[1, 9, 0]], data=b"a"))
    mute, pieces = tables.doubts(told(tmp_path, made.pcap([AIR, made.radiotap(2, piece)], 127)), ASKED)
    assert (
        "no beacon was captured from some nodes (2)" in mute
        and "events inside FRAGMENT messages are not read" in pieces
    )


@pytest.mark.parametrize("ahead", [0.01, 30.0])
def test_sniffers_whose_clocks_differ_are_named(tmp_path, ahead):
    frames = [made.radiotap(1, made.hello(1, k)) for k in range(60)]
    for name, start in (("a", 0.0), ("b", ahead)):
        (tmp_path / f"{name}.pcap").write_bytes(made.pcap(frames, 127, start=start))
    notes = show.of_captures(Local(), sorted(tmp_path.iterdir()), ASKED.rates, None)[2]
    assert [note.partition(" later")[0] for note in notes] == ["b stamped 60 datagrams up to 30.0 s"] * (ahead > 1)


@pytest.mark.parametrize(
    "table",
    [one for one in schema.messages().values() if "message" in (field.name for field in one.fields)],
    ids=lambda table: table.name,
)
def test_frames_and_records_agree_on_what_is_an_envelope(table):
    outer = made.message(table.name, message=made.message("UNSUB"))
    [found] = datagrams.read(made.datagram(1, 1, outer)).messages
    assert found.type == ("UNSUB" if getattr(wire, table.class_name) in traffic._ENVELOPES else table.name)


def test_an_event_does_not_reach_its_own_source(tmp_path):
    flood = made.message("FLOOD", event=made.message("EVENT", source=1, attributes={}, payload=b""))
    (tmp_path / "1.pcap").write_bytes(
        made.pcap([made.ethernet(host, made.datagram(host, 1, flood)) for host in (1, 2)])
    )
    asked = ASKED._replace(captures=("1",), hosts=(1,), of_hosts=True)
    pieces = [job.Piece("capture", part, 0, 1) for part in pcap.cut([tmp_path / "1.pcap"])]
    [event] = job.told(Local(), pieces, asked, None)["events"].to_pylist()
    assert (event["reached"], event["received"]) == ([2], 0)


@pytest.mark.parametrize("counter", [3000, 4_000_000_000])
def test_a_counter_that_no_radio_can_have_reached_is_named(tmp_path, counter):
    frames = [AIR, made.radiotap(1, made.hello(1, counter, sequence=2)), made.radiotap(1, made.hello(1, 3))]
    notes = "".join(tables.doubts(told(tmp_path, made.pcap(frames, 127)), ASKED))
    assert ("more datagrams of node 1 than a radio can send" in notes) == (counter > 3000)


@pytest.mark.parametrize(("link", "frame"), [(1, made.ethernet), (127, made.radiotap)])
def test_airtime_without_rates_is_called_a_guess_that_lacks_retries(tmp_path, link, frame):
    (tmp_path / "a.pcap").write_bytes(made.pcap([frame(1, made.hello(1, 1))], link))
    said = [text for text in show.texts(Local(), None, [tmp_path / "a.pcap"], None) if "no rate" in text]
    assert ["a guess" in text and "retries" in text for text in said] == [True] * (link == 1)


def test_nor_are_events_that_a_broker_hands_over(tmp_path):
    handed = wire.Handed(7, 1, "events", 0, True, (wire.Event(3, 1, 1, 0.0, 0, {}, b""),), (1, 2))
    frame = made.radiotap(1, wire.encode(Peer(1, 1), 2, [wire.Data(((2, 9, 0),), handed)]), 2)
    [note] = tables.doubts(told(tmp_path, made.pcap([AIR, frame], 127)), ASKED)
    assert "events inside HANDED messages are not read" in note and "large" not in note


@pytest.mark.parametrize(
    "ip", [IP(src="10.0.0.2", dst="10.0.0.255"), IPv6(src="fe80::2", dst="ff02::1")], ids=["4", "6"]
)
@pytest.mark.parametrize("state", ["right", "left to the hardware", "damaged"])
def test_a_bit_that_flipped_in_an_ethernet_capture_is_found_too(tmp_path, ip, state):
    udp = UDP(sport=made.HEADER.port, dport=made.HEADER.port)
    if state == "left to the hardware":  # Linux has only summed the addresses, the protocol and the length
        addresses = b"".join(ip_address(one).packed for one in (ip.src, ip.dst))
        udp.chksum = checksum(addresses + struct.pack("!HH", 17, 8 + len(HELLO))) ^ 0xFFFF
    frame = bytearray(WIRED[:12] + (b"\x08\0" if ip.version == 4 else b"\x86\xdd") + bytes(ip / udp / HELLO))
    frame[-len(HELLO) + 7] ^= 16 * (state == "damaged")  # in the sender's id
    found = told(tmp_path, made.pcap([bytes(frame)]))
    assert found["malformed"]["example"].to_pylist() == ["udp: its checksum is wrong"] * (state == "damaged")


def in_cells(cells: dict[int, tuple[bytes, ...]], heard: dict[int, tuple[int, ...]]) -> bytes:
    """Beacons of nodes, each in these ad hoc cells one after the other."""
    frames = [
        made.radiotap(node, made.hello(node, k + 1, heard[node])).replace(b"\2romcx", cell)
        for node, own in cells.items()
        for k, cell in enumerate(own)
    ]
    return made.pcap(frames, 127)


A, B = b"\2romcx", b"\2other"


@pytest.mark.parametrize(
    ("fourth", "hidden", "note"),
    [
        ((A,), [(0, 2), (0, 3), (1, 3), (2, 3)], ""),
        ((B,), [(0, 2)], "2 ad hoc cells, 02:6f:74:68:65:72 (3), 02:72:6f:6d:63:78 (0, 1, 2):"),
        ((B, A), [(0, 2), (0, 3), (1, 3), (2, 3)], "02:6f:74:68:65:72 (3), 02:72:6f:6d:63:78 (0, 1, 2, 3):"),
    ],
    ids=["one cell", "apart", "merged"],
)
def test_nodes_in_different_cells_are_no_hidden_terminals(tmp_path, fourth, hidden, note):
    found = told(tmp_path, in_cells({0: (A,), 1: (A,), 2: (A,), 3: fourth}, {0: (1,), 1: (0, 2), 2: (1,), 3: ()}))
    assert [(row["a"], row["b"]) for row in tables.walk(found, ASKED).hidden.to_pylist()] == hidden
    notes = list(tables.doubts(found, ASKED))
    assert note in "".join(notes) and len(notes) == bool(note)


@pytest.mark.parametrize(
    ("right", "wrong", "hidden", "note"),
    [
        ("10.255.255.255", "169.254.255.255", [(0, 2)], "10.255.255.255 (0, 1, 2), 169.254.255.255 (3):"),
        ("10.0.0.4", "10.0.0.3", [(0, 2), (0, 3), (1, 3)], "share an IP address, 10.0.0.3 (2, 3):"),
    ],
    ids=["another subnet", "one address for two"],
)
def test_nor_are_nodes_whose_addresses_keep_them_apart(tmp_path, right, wrong, hidden, note):
    frames = [made.radiotap(node, made.hello(node, 1, heard)) for node, heard in enumerate([(1,), (0, 2), (1,), ()])]
    frames[3] = frames[3].replace(ip_address(right).packed, ip_address(wrong).packed)
    found = told(tmp_path, made.pcap(frames, 127))
    assert [(row["a"], row["b"]) for row in tables.walk(found, ASKED).hidden.to_pylist()] == hidden
    [said] = tables.doubts(found, ASKED)
    assert note in said


@pytest.mark.parametrize(("sender", "to"), [(0, 2), (2, 0)])
def test_nor_are_nodes_that_had_a_channel_before_their_first_captured_beacons(tmp_path, sender, to):
    data = wire.encode(Peer(sender, 1), 1, [wire.Data(((to, 9, 0),), wire.Event(sender, 1, 1, 0.0, 0, {}, b""))])
    frames = [made.radiotap(node, made.hello(node, 2, heard)) for node, heard in enumerate([(1,), (0, 2), (1,)])]
    assert not tables.walk(told(tmp_path, made.pcap([made.radiotap(sender, data, to), *frames], 127)), ASKED).hidden


def test_nor_is_a_node_outside_any_cell(tmp_path):
    frames = [made.radiotap(node, made.hello(node, 1, heard)) for node, heard in enumerate([(1,), (0,), ()])]
    mesh = frames[2][:15] + b"\x88\2" + frames[2][17:31] + made.mac(2) + b"\0\0\0\1" + bytes(6) + frames[2][39:]
    found = told(tmp_path, made.pcap([*frames[:2], mesh], 127))
    assert not tables.walk(found, ASKED).hidden
    assert "a mesh or an access point (2)" in "".join(tables.doubts(found, ASKED))


def test_the_third_address_names_a_cell_only_without_an_access_point(tmp_path):
    to_access_point = [AIR[:16] + b"\x01" + AIR[17:31] + made.mac(to) + AIR[37:] for to in (2, 3)]
    assert not list(tables.doubts(told(tmp_path, made.pcap(to_access_point, 127)), ASKED))


@pytest.mark.parametrize(("keyed", "hidden"), [((), 3), ((0, 1, 2), 3), ((2,), 1)])
def test_nodes_with_and_without_a_key_are_no_hidden_terminals(tmp_path, keyed, hidden):
    plain = [made.hello(k, 1) for k in range(3)]
    sent = [
        wire.encode(Peer(k, 1), 1, wire.decode(plain[k]).messages, MAC_CONTEXT) if k in keyed else plain[k]
        for k in range(3)
    ]
    found = told(tmp_path, made.pcap([made.radiotap(k, one) for k, one in enumerate(sent)], 127))
    assert len(tables.walk(found, ASKED).hidden) == hidden
    notes = "".join(tables.doubts(found, ASKED))
    assert ("some nodes sent with a group key (2) and some without (0, 1)" in notes) == bool(notes) == (hidden == 1)


@pytest.mark.parametrize(("senders", "noted"), [((0, 2, 0, 2), False), ((0, 2, 2, 0), False), ((0, 0, 2, 2), True)])
def test_hidden_terminals_that_were_heard_at_different_times_get_a_note(tmp_path, senders, noted):
    frames = [made.radiotap(node, made.hello(node, k + 1, (1,))) for k, node in enumerate(senders)]
    frames.append(made.radiotap(1, made.hello(1, 1, (0, 2))))
    found = told(tmp_path, made.pcap(frames, 127, step=10.0))
    assert len(tables.walk(found, ASKED).hidden) == 1
    assert ("one after the other (0 and 2)" in "".join(tables.doubts(found, ASKED))) == noted


def test_a_capture_with_its_own_radios_frames_is_no_plain_sniffer(tmp_path):
    sent = struct.pack("<BBHIBxHB", 0, 0, 13, 1 << 2 | 1 << 15 | 1 << 17, 12, 0, 0) + made.ieee802_11(1, HELLO)
    assert "its own radio sent" in "".join(tables.doubts(told(tmp_path, made.pcap([sent], 127)), ASKED))


@pytest.mark.parametrize(
    ("second", "note"),
    [
        ([AIR], ""),
        ([], "b has no datagram of Roamcast, nor any other frame"),
        ([AIR[:15] + b"\x80" + bytes(35)], "b has no datagram of Roamcast: its 1 frames may count as airtime"),
        ([AIR[:10] + struct.pack("<H", 5200) + AIR[12:]], "different channels, a (5180 MHz), b (5200 MHz)"),
    ],
)
def test_a_sniffer_that_listened_elsewhere_is_named(tmp_path, second, note):
    asked, pieces = ASKED._replace(captures=("a", "b"), hosts=(None, None)), []
    for number, frames in enumerate(([AIR], second)):
        (path := tmp_path / f"{number}.pcap").write_bytes(made.pcap(frames, 127))
        pieces += [job.Piece("capture", part, number, 1) for part in pcap.cut([path])]
    notes = list(tables.doubts(job._added(job._gathered(job._alone(enumerate(pieces), asked, None), job.SMALL)), asked))
    assert note in "".join(notes) and len(notes) == bool(note)


@pytest.mark.parametrize(("link", "host", "noted"), [(1, None, True), (1, 0, False), (127, None, False)])
def test_an_ethernet_capture_is_hardly_a_sniffers(tmp_path, link, host, noted):
    found = told(tmp_path, made.pcap([made.ethernet(1, HELLO) if link == 1 else AIR], link))
    assert ("has Ethernet frames" in "".join(tables.doubts(found, ASKED._replace(hosts=(host,))))) == noted
