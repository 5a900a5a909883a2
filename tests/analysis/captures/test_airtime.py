"""Frame durations, against values computed by hand from IEEE 802.11-2020."""

import struct
import zlib

import pytest

from roamcast.analysis.captures.airtime import DefaultRates
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    decode_bytes,
    hello,
    mac,
    patched,
    with_radiotap,
)

PLAIN = build.ieee802_11(1, hello(1, 1))
WIRED = build.ethernet(1, hello(1, 1))


def test_a_multicast_takes_as_long_as_a_broadcast(tmp_path):
    data = build.pcap([to + WIRED[6:] for to in (mac(None), b"\x33\x33\0\0\0\1", mac(2))])
    broadcast, multicast, unicast = decode_bytes(tmp_path, data)["estimated_airtime"].to_numpy()
    assert broadcast == multicast > unicast


def legacy(rate, flags=0, channel=0x140):
    """Flags, rate (Mbit/s) and channel."""
    return 14, struct.pack("<BBHH", flags, round(2 * rate), 5180, channel)


def ht(index, flags=0, *aggregate):
    """MCS, and the reference and the flags of an aggregate."""
    more = struct.pack("<xIH2x", *aggregate) if aggregate else b""
    return 1 << 19 | bool(aggregate) << 20, bytes([0x3F, flags, index]) + more


def decode_100_byte_frames(folder, *radiotaps):
    frame = PLAIN[:24] + bytes(72)
    return decode_bytes(
        folder,
        with_radiotap(*radiotaps[0], frame) + b"".join(with_radiotap(*item, frame)[24:] for item in radiotaps[1:]),
    )


TIMES = {  # airtime in us of 100 bytes, which are 822 bits with OFDM
    "long preamble": (legacy(2), 192 + 400),
    "short preamble": (legacy(2, 2), 96 + 400),
    "1 Mbit/s has no short preamble": (legacy(1, 2), 192 + 800),
    "nor has OFDM": (legacy(6, 2), 20 + 35 * 4),
    "half rate": (legacy(6, 0, 0x4140), 40 + 18 * 8),
    "quarter rate": (legacy(1.5, 0, 0x8140), 80 + 35 * 16),
    "2.25 Mbit/s, rounded": (legacy(2, 0, 0x8140), 80 + 23 * 16),
    "half rate in XChannel": ((4 | 1 << 18, struct.pack("<B3xIH2x", 6, 0x4140, 5900)), 40 + 35 * 8),
    "one stream": (ht(0), 36 + 32 * 4),
    "two streams": (ht(8), 40 + 16 * 4),
    "three streams": (ht(16), 48 + 11 * 4),
    "HT at a rate that OFDM has too": (ht(3, 1), 36 + 4 * 4),
    "short guard interval": (ht(0, 4), 36 + 32 * 3.6),
    "greenfield": (ht(0, 8), 24 + 32 * 4),
    "STBC": (ht(2, 0x20), 40 + 12 * 4),
    "FreeBSD's MCS in the place of the rate": ((4, b"\x80"), 36 + 32 * 4),
}


@pytest.mark.parametrize("form", TIMES)
def test_airtime_follows_from_the_radiotap_header(tmp_path, form):
    header, expected = TIMES[form]
    assert 1e6 * decode_100_byte_frames(tmp_path, header)["estimated_airtime"].to_numpy() == pytest.approx([expected])


def test_the_frames_of_an_aggregate_share_one_preamble(tmp_path):
    first = 36 + 4 * 4
    later = 8 * 104 / 65
    actual = decode_100_byte_frames(tmp_path, *(ht(7, 0, *item) for item in ((1, 0), (1, 0), (2, 4), (2, 12), (2, 4))))
    assert 1e6 * actual["estimated_airtime"].to_numpy() == pytest.approx([first, later, first, later, first])


def test_frames_with_one_tsft_are_an_aggregate(tmp_path):
    first = 36 + 4 * 4
    later = 8 * 104 / 65
    (present, fields) = ht(7)
    actual = decode_100_byte_frames(
        tmp_path, *((present | 1, struct.pack("<Q", time) + fields) for time in (0, 0, 7, 7, 90))
    )
    assert 1e6 * actual["estimated_airtime"].to_numpy() == pytest.approx([first, first, first, later, first])


@pytest.mark.parametrize("frame", [WIRED, patched(WIRED, 12, b"\x08\x06")], ids=["ip", "arp"])
def test_the_trailer_of_an_ethernet_frame_takes_no_airtime(tmp_path, frame):
    forms = [build.pcap([frame]), build.pcap([frame + zlib.crc32(frame).to_bytes(4, "little")], 0x24000000 | 1)]
    forms += [build.pcap([frame + bytes(6)])] * (frame == WIRED)
    assert len({decode_bytes(tmp_path, data)["estimated_airtime"].to_numpy()[0] for data in forms}) == 1


@pytest.mark.parametrize("rate", [1e6, 2e6, 5.5e6, 11e6, 6e6, 54e6])
def test_the_estimate_equals_the_airtime_at_a_recorded_rate(tmp_path, rate):
    recorded = decode_bytes(tmp_path, build.pcap([build.radiotap(1, hello(1, 1), rate=int(rate / 5e5))], 127))
    estimated = decode_bytes(tmp_path, build.pcap([WIRED]), rates=DefaultRates(rate, rate))
    assert estimated["estimated_airtime"] == recorded["airtime"]


@pytest.mark.parametrize(
    ("standard", "rate", "microseconds"),
    [("802.11a", 2e6, 20 + 103 * 4), ("802.11b", 2e6, 192 + 400), ("802.11p", 6e6, 40 + 18 * 8)],
)
def test_the_estimate_follows_the_standard_of_the_emulated_medium(tmp_path, standard, rate, microseconds):
    frames = decode_bytes(tmp_path, build.pcap([PLAIN[:24] + bytes(72)], 105), rates=DefaultRates(rate, rate, standard))
    assert frames["estimated_airtime"].to_pylist() == pytest.approx([microseconds / 1e6])


@pytest.mark.parametrize(
    ("header", "microseconds"),
    [
        (ht(24), 48 + 8 * 4),
        ((6, b"\x80\x80"), 36 + 32 * 3.6),
        ((4 | 1 << 18, struct.pack("<B3xIH2x", 0x80, 0x20000, 5180)), 36 + 16 * 4),
    ],
    ids=["four streams", "FreeBSD's short guard interval", "FreeBSD's 40 MHz"],
)
def test_further_streams_and_freebsds_flags_shorten_a_frame(tmp_path, header, microseconds):
    assert decode_100_byte_frames(tmp_path, header)["airtime"].to_pylist() == pytest.approx([microseconds / 1e6])
