"""Header variants of real drivers, checksums, and datagrams that cannot be decoded."""

import struct
import subprocess
import zlib
from ipaddress import ip_address

import pytest
from scapy.layers.inet import IP, UDP
from scapy.layers.inet6 import IPv6
from scapy.utils import checksum

from roamcast.analysis.captures import headers
from roamcast.analysis.captures.headers import EXTENDED, RADIOTAP_NAMESPACE, VENDOR_NAMESPACE
from roamcast.analysis.captures.pcap import FILE_HEADER
from roamcast.cli.commands.capture import dissect
from roamcast.emulation.capture import radiotap
from roamcast.emulation.capture.pcap import ethernet_frame
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    decode_bytes,
    hello,
    mac,
    patched,
    with_radiotap,
)

HELLO = hello(1, 1)
AIR = build.radiotap(1, HELLO)
PLAIN = build.ieee802_11(1, hello(1, 1))
WIRED = build.ethernet(1, hello(1, 1))

QOS = b"\x88" + PLAIN[1:24]
BODY = PLAIN[24:]

SEQUENCED = PLAIN + zlib.crc32(PLAIN).to_bytes(4, "little")

FORMS = {
    "mesh": (build.pcap([QOS + b"\0\1" + bytes(6) + BODY], 105), "air", len(PLAIN) + 12),
    "mesh with an address": (build.pcap([QOS + b"\0\1\1" + bytes(11) + BODY], 105), "air", len(PLAIN) + 18),
    "padded": (with_radiotap(2, b"\x20", QOS + bytes(4) + BODY), "air", len(PLAIN) + 6),
    "check sequence in pcap": (build.pcap([PLAIN + bytes(4)], 0x24000000 | 105), "air", len(PLAIN) + 4),
    "check sequence in pcapng": (
        build.pcapng([PLAIN + bytes(4)], 105, options=b"\x0d\0\1\0\4\0\0\0"),
        "air",
        len(PLAIN) + 4,
    ),
    "check sequence, unannounced": (build.pcap([SEQUENCED], 105), "air", len(PLAIN) + 4),
    "check sequence, unannounced by radiotap": (with_radiotap(2, b"\0", SEQUENCED), "air", len(PLAIN) + 4),
    "rate that no radio has": (with_radiotap(4, b"\x0f"), "rate", None),
    "rate on a turbo channel": (with_radiotap(12, struct.pack("<BxHH", 12, 5210, 0x150)), "rate", None),
    "MCS at 60 GHz": (with_radiotap(8 | 1 << 19, struct.pack("<HH", 60480, 0) + b"\x02\0\x01"), "rate", None),
    "rate beside VHT": (with_radiotap(4 | 1 << 21, b"\x0c" + bytes(13)), "rate", None),
    "rate beside HE": (with_radiotap(4 | 1 << 23, b"\x0c" + bytes(13)), "rate", None),
    "hopping": (with_radiotap(2 | 16 | 32, b"\0\0\1\2\xc4"), "signal", -60),
    "flags that are not known": (with_radiotap(1 << 19, b"\2\5\7"), "rate", 65e6),
}

UNREAD = {
    "aggregated": build.pcap([QOS + b"\x80\0" + mac(2) + mac(1) + struct.pack("!H", len(BODY)) + BODY], 105),
    "damaged type": build.pcap([b"\x80" + PLAIN[1:]], 105),
    "port": build.pcap([WIRED[:34] + struct.pack("!HH", 5000, 5000) + WIRED[38:]]),
}


@pytest.mark.parametrize("form", FORMS)
def test_header_variants(tmp_path, form):
    data, column, value = FORMS[form]
    [row] = decode_bytes(tmp_path, data).to_pylist()
    assert (row["sender"], row[column], row["malformed"]) == (1, value, None)


@pytest.mark.parametrize("form", UNREAD)
def test_an_undecodable_datagram_is_malformed_but_foreign_traffic_is_not(tmp_path, form):
    assert decode_bytes(tmp_path, UNREAD[form])["malformed"][0].as_py().startswith("unread: ")
    assert decode_bytes(tmp_path, UNREAD[form].replace(b"Rc", b"xx"))["malformed"].null_count == 1


CHECKED = {  # a frame, and the capture of that frame and a check sequence
    "radiotap": (PLAIN, lambda frame: with_radiotap(2, b"\x10", frame)),
    "padded": (QOS + bytes(2) + BODY, lambda frame: with_radiotap(2, b"\x30", frame[:26] + b"??" + frame[26:])),
    "padded, but not this frame": (PLAIN, lambda frame: with_radiotap(2, b"\x30", frame)),
    "padded acknowledgement": (
        b"\xd4\0\0\0" + mac(1),
        lambda frame: with_radiotap(2, b"\x30", frame[:10] + b"??" + frame[10:]),
    ),
    "pcap": (PLAIN, lambda frame: build.pcap([frame], 0x24000000 | 105)),
    "pcapng": (PLAIN, lambda frame: build.pcapng([frame], 105, options=b"\x0d\0\1\0\4\0\0\0")),
}


@pytest.mark.parametrize("form", CHECKED)
def test_a_bad_fcs_is_detected_without_the_radios_flag(tmp_path, form):
    frame, captured = CHECKED[form]
    frame += zlib.crc32(frame).to_bytes(4, "little")
    assert decode_bytes(tmp_path, captured(frame))["malformed"].to_pylist() == [None]
    damaged = decode_bytes(tmp_path, captured(frame[:9] + b"\7" + frame[10:]))
    assert damaged["malformed"].to_pylist() == ["802.11: bad frame check sequence"]


@pytest.mark.parametrize("control", [b"\xd4", b"\xc4"], ids=["ack", "cts"])
@pytest.mark.parametrize("padding", [b"", b"??"])
@pytest.mark.parametrize("checked", [False, True])
def test_control_frame_padding_is_not_counted(tmp_path, control, padding, checked):
    frame = control + bytes(3) + mac(1)
    end = zlib.crc32(frame).to_bytes(4, "little") * checked
    captured = with_radiotap(2, b"\x30" if checked else b"\x20", frame + padding + end)
    assert decode_bytes(tmp_path, captured)["air"].to_pylist() == [14]


@pytest.mark.parametrize("padding", [b"", b"\0\0"])
def test_qos_null_padding_is_not_counted(tmp_path, padding):
    frame = b"\xc8" + PLAIN[1:24] + bytes(2)
    captured = with_radiotap(2, b"\x30", frame + padding + zlib.crc32(frame).to_bytes(4, "little"))
    assert decode_bytes(tmp_path, captured)["air"].to_pylist() == [30]


def test_the_fcs_of_snapped_and_own_frames_is_not_verified(tmp_path):
    beacon = b"\x80" + PLAIN[1:24] + bytes(len(BODY)) + b"none"
    complete = with_radiotap(2, b"\x10", beacon)
    cut = complete[:36] + struct.pack("<I", len(complete)) + complete[40:]
    for data in (cut, with_radiotap(2 | 1 << 15, b"\x10\0\0\0", beacon)):
        assert decode_bytes(tmp_path, data)["malformed"].to_pylist() == [None]


@pytest.mark.parametrize(("frame", "link", "link_header"), [(AIR, 127, 39), (PLAIN, 105, 24), (WIRED, 1, 14)])
def test_a_snapped_frame_counts_with_its_original_length(tmp_path, frame, link, link_header):
    lengths = range(link_header, len(frame) + 1)
    records = b"".join(build.snapped([frame], length, link)[FILE_HEADER:] for length in lengths)
    *cut, whole = decode_bytes(tmp_path, build.pcap([], link) + records).to_pylist()
    assert [row["captured"] for row in cut] == list(lengths[:-1])
    for row in cut:
        assert (row["malformed"], row["air"], row["estimated_airtime"]) == (
            None,
            whole["air"],
            whole["estimated_airtime"],
        )
        if row["captured"] >= len(frame) - len(HELLO) + build.HEADER.layout.size:
            assert (row["sender"], row["counter"], row["bytes"]) == (1, 1, len(HELLO))
            assert [(item["type"], item["bytes"]) for item in row["messages"]] == [("TRUNCATED", len(HELLO))]
        else:
            assert row["sender"] is None


def test_a_frame_that_ends_within_a_header_is_malformed_unless_the_capture_has_cut_it():
    start = WIRED[:20]
    assert headers.decode_headers(headers.ETHERNET, len(start), start).error.startswith("ip: ")
    assert headers.decode_headers(headers.ETHERNET, len(WIRED), start).error is None


def test_a_snapped_fragment_is_not_reassembled():
    fragment = patched(WIRED, 20, b"\x20")  # with the flag "more fragments"
    assert headers.decode_headers(headers.ETHERNET, len(fragment), fragment).fragment
    snapped = headers.decode_headers(headers.ETHERNET, len(fragment), fragment[:-1])
    assert (snapped.fragment, snapped.error) == (None, None)


def test_a_channel_is_read_from_xchannel(tmp_path):
    assert decode_bytes(tmp_path, with_radiotap(1 << 18, struct.pack("<IH2x", 0x140, 5900)))[
        "frequency"
    ].to_pylist() == [5900]


@pytest.mark.parametrize(("frame", "link", "kept"), [(PLAIN, 105, 0), (WIRED, 1, 12), (WIRED, 1, 22), (PLAIN, 105, 10)])
def test_a_frame_that_a_crash_has_filled_with_zeros_is_malformed(tmp_path, frame, link, kept):
    actual = decode_bytes(tmp_path, build.pcap([frame, frame[:kept].ljust(len(frame), b"\0")], link))[
        "malformed"
    ].to_pylist()
    assert actual[0] is None
    assert "only zeros" in actual[1]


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
def test_a_tunneled_datagram_is_not_mistaken_for_foreign_traffic(tmp_path, frame, unread):
    assert decode_bytes(tmp_path, build.pcap([frame]))["malformed"].is_valid().to_pylist() == [unread]


@pytest.mark.parametrize(
    "ip", [IP(src="10.0.0.2", dst="10.0.0.255"), IPv6(src="fe80::2", dst="ff02::1")], ids=["4", "6"]
)
@pytest.mark.parametrize("counter", [1, 300])  # datagrams of an odd and an even length
def test_the_udp_checksum_detects_a_bit_error(tmp_path, ip, counter):
    port = build.HEADER.port
    packet = (b"\x08\0" if ip.version == 4 else b"\x86\xdd") + bytes(
        ip / UDP(sport=port, dport=port) / build.hello(1, counter, sequence=counter // 3)
    )
    damaged = packet[:-20] + bytes([packet[-20] ^ 16]) + packet[-19:]
    actual = decode_bytes(tmp_path, build.pcap([AIR[:45] + packet, AIR[:45] + damaged], 127))
    assert actual["sender"].to_pylist() == [1, None]
    assert actual["malformed"].drop_null().to_pylist() == ["udp: bad checksum"]


@pytest.mark.parametrize(
    "ip", [IP(src="10.0.0.2", dst="10.0.0.255"), IPv6(src="fe80::2", dst="ff02::1")], ids=["4", "6"]
)
@pytest.mark.parametrize("state", ["right", "left to the hardware", "damaged"])
def test_an_offloaded_checksum_is_not_a_bit_error(tmp_path, ip, state):
    udp = UDP(sport=build.HEADER.port, dport=build.HEADER.port)
    if state == "left to the hardware":  # Linux has only summed the addresses, the protocol and the length
        addresses = b"".join(ip_address(item).packed for item in (ip.src, ip.dst))
        udp.chksum = checksum(addresses + struct.pack("!HH", 17, 8 + len(HELLO))) ^ 0xFFFF
    frame = bytearray(WIRED[:12] + (b"\x08\0" if ip.version == 4 else b"\x86\xdd") + bytes(ip / udp / HELLO))
    frame[-len(HELLO) + 7] ^= 16 * (state == "damaged")  # in the sender's id
    actual = decode_bytes(tmp_path, build.pcap([bytes(frame)]))
    assert actual["malformed"].drop_null().to_pylist() == ["udp: bad checksum"] * (state == "damaged")


SIGNAL = 1 << 5
ANTENNA = 1 << 11
VHT = 1 << 21
NEXT = RADIOTAP_NAMESPACE | EXTENDED

HEADERS = {  # bitmaps, fields, the signals in them, the one that counts
    "antennas only": ([NEXT, SIGNAL | ANTENNA | NEXT, SIGNAL | ANTENNA], b"\xba\0\xc4\1", "-70,-60", -60),
    "combined first": ([SIGNAL | NEXT, SIGNAL], b"\xba\xc4", "-70,-60", -70),
    "after an aligned field": ([2 | VHT | NEXT, SIGNAL], bytes(14) + b"\xc4", "-60", -60),
    "after a vendor": (
        [2 | VENDOR_NAMESPACE | EXTENDED, SIGNAL | NEXT, SIGNAL],
        b"\0\0\1\2\3\0\3\0abc\xc4",
        "-60",
        -60,
    ),
    "field 37 is no signal": ([EXTENDED, SIGNAL], b"\xc4", "", None),
}


def tapped(bitmaps: list[int], fields: bytes) -> bytes:
    return struct.pack(f"<xxH{len(bitmaps)}I", 4 + 4 * len(bitmaps) + len(fields), *bitmaps) + fields + PLAIN


@pytest.mark.parametrize("name", HEADERS)
def test_signals_are_found_in_any_namespace(name):
    frame = tapped(*HEADERS[name][:2])
    actual = headers.decode_headers(headers.RADIOTAP, len(frame), frame)
    assert (actual.signal, actual.error, actual.payload) == (HEADERS[name][3], None, build.hello(1, 1))


@pytest.mark.extended
@pytest.mark.needs("tshark")
def test_tshark_reads_these_headers_the_same_way(tmp_path):
    failed = radiotap.sent_header(6_000_000, 5180, 3, True) + build.ieee802_11(1, build.hello(1, 1), 0)
    frames = [*(tapped(*item[:2]) for item in HEADERS.values()), failed]
    (tmp_path / "x.pcap").write_bytes(build.pcap(frames, 127))
    fields = ["-eradiotap.dbm_antsignal", "-eradiotap.data_retries", "-eradiotap.txflags"]
    output = subprocess.check_output(["tshark", "-r", tmp_path / "x.pcap", "-Tfields", *fields], text=True)
    assert [line.strip() for line in output.splitlines()] == [*(item[2] for item in HEADERS.values()), "3\t0x0001"]
    first, *_, last = dissect.lines(tmp_path / "x.pcap")
    assert first.endswith(" -60 dBm")
    assert last.endswith(" (sent 4 times) (not acknowledged)")


def test_a_broadcast_has_no_retries_whatever_its_header_says():
    frame = radiotap.sent_header(6_000_000, 5180, 1, False) + PLAIN
    assert headers.decode_headers(headers.RADIOTAP, len(frame), frame).retries == 0


@pytest.mark.parametrize(
    ("data", "error"),
    [
        (build.pcap([patched(ethernet_frame(1, None, 4710, HELLO), 23, b"\6")]), "ip: bad header checksum"),
        (build.pcap([WIRED + b"1234"], 0x24000000 | 1), "ethernet: bad frame check sequence"),
        (build.pcap([b"\x09" + PLAIN[1:]], 105), "802.11: protocol version 1; only version 0 is read"),
        (with_radiotap(1 << 26, b"\0", b""), None),
    ],
    ids=["ip", "ethernet", "802.11", "preamble only"],
)
def test_header_errors(tmp_path, data, error):
    assert decode_bytes(tmp_path, data)["malformed"].to_pylist() == [error]


def test_a_frame_to_an_access_point_has_no_cell(tmp_path):
    assert decode_bytes(tmp_path, build.pcap([patched(AIR, 16, b"\1")], 127))["cell"].to_pylist() == [None]


def test_a_frames_kind_follows_from_its_type_and_subtype_and_a_short_one_has_no_transmitter():
    """IEEE 802.11-2020, table 9-1."""
    kinds = {0x00: "association", 0x30: "association", 0x40: "probe", 0x50: "probe", 0x80: "802.11 beacon"}
    kinds |= {0x90: "802.11 management", 0xA0: "disassociation", 0xB0: "authentication", 0xC0: "deauthentication"}
    kinds |= {0xD0: "action", 0x84: "block ack", 0x94: "block ack", 0xA4: "ps-poll", 0xB4: "rts", 0xC4: "cts"}
    kinds |= {0xD4: "802.11 ack", 0xE4: "802.11 control", 0x0C: "802.11 extension", 0x48: "data"}
    found = {first: headers.decode_headers(headers.IEEE802_11, 24, bytes([first]) + PLAIN[1:24]) for first in kinds}
    assert {first: frame.kind for first, frame in found.items()} == kinds
    assert [first for first, frame in found.items() if frame.station != mac(1).hex(":")] == [0xC4, 0xD4]


@pytest.mark.parametrize(
    ("frame", "kind", "payload"),
    [
        (patched(PLAIN, 1, b"\x40"), "encrypted data", None),
        (patched(PLAIN, 1, b"\2"), "relayed data", HELLO),
        (patched(patched(PLAIN, 1, b"\2"), 16, mac(1)), "data", HELLO),
        (patched(PLAIN[:24], 1, b"\3") + mac(2) + BODY, "relayed data", HELLO),
        (patched(PLAIN[:24], 1, b"\3") + mac(1) + BODY, "data", HELLO),
        (patched(QOS, 1, b"\x80") + bytes(6) + BODY, "data", HELLO),
    ],
    ids=["protected", "through an access point", "from it", "through a mesh point", "from that", "HT control"],
)
def test_a_data_frame_is_relayed_if_its_source_is_not_its_transmitter(frame, kind, payload):
    found = headers.decode_headers(headers.IEEE802_11, len(frame), frame)
    assert (found.kind, found.payload, found.error) == (kind, payload, None)
