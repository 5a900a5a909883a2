"""Frames as other radios and sniffers write them are read, or named as unread."""

from __future__ import annotations

import struct

import pytest

from analysis import signals
from analysis.frames import air, capture, table
from tests.analysis.captures import SECOND, ethernet, hello, ieee802_11, mac, pcap, pcapng, radiotap

PLAIN, WIRED = ieee802_11(1, hello(1, 1)), ethernet(1, hello(1, 1))
QOS, BODY = b"\x88" + PLAIN[1:24], PLAIN[24:]


def frames(folder, data):
    (folder / "x.pcap").write_bytes(data)
    return next(table.batches(capture.parts(folder / "x.pcap")[0], "x"))


def behind(present, fields, frame=PLAIN):
    return pcap([struct.pack("<BBHI", 0, 0, 8 + len(fields), present) + fields + frame], 127)


FORMS = {
    "mesh": (pcap([QOS + b"\0\1" + bytes(6) + BODY], 105), "air", len(PLAIN) + 12),
    "mesh with an address": (pcap([QOS + b"\0\1\1" + bytes(11) + BODY], 105), "air", len(PLAIN) + 18),
    "padded": (behind(2, b"\x20", QOS + bytes(4) + BODY), "air", len(PLAIN) + 6),
    "check sequence in pcap": (pcap([PLAIN + bytes(4)], 0x24000000 | 105), "air", len(PLAIN) + 4),
    "check sequence in pcapng": (
        pcapng([PLAIN + bytes(4)], 105).replace(b"\x09\0\1\0\x09", b"\x0d\0\1\0\4"),
        "air",
        len(PLAIN) + 4,
    ),
    "hopping": (behind(2 | 16 | 32, b"\0\0\1\2\xc4"), "signal", -60),
    "flags that are not known": (behind(1 << 19, b"\2\5\7"), "rate", 65e6),
}
UNREAD = {
    "aggregated": pcap([QOS + b"\x80\0" + mac(2) + mac(1) + struct.pack("!H", len(BODY)) + BODY], 105),
    "fragment": pcap([WIRED[:20] + b"\x20\0" + WIRED[22:]]),
    "port": pcap([WIRED[:34] + struct.pack("!HH", 5000, 5000) + WIRED[38:]]),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_frame_is_read_as_its_headers_say(tmp_path, form):
    data, column, value = FORMS[form]
    [row] = frames(tmp_path, data).to_pylist()
    assert (row["sender"], row[column], row["malformed"]) == (1, value, None)


@pytest.mark.parametrize("form", UNREAD)
def test_a_datagram_that_is_not_read_is_named_and_other_traffic_is_not(tmp_path, form):
    assert frames(tmp_path, UNREAD[form])["malformed"][0].as_py().startswith("unread: ")
    assert frames(tmp_path, UNREAD[form].replace(b"Rc", b"xx"))["malformed"].null_count == 1


def test_a_multicast_takes_as_long_as_a_broadcast(tmp_path):
    data = pcap([to + WIRED[6:] for to in (mac(None), b"\x33\x33\0\0\0\1", mac(2))])
    broadcast, multicast, unicast = air.airtimes(frames(tmp_path, data), (6e6, 24e6))
    assert broadcast == multicast > unicast


def test_a_frame_beyond_the_snap_length_has_its_signal(tmp_path):
    long = radiotap(1, bytes(300), signal=-80)
    cut = struct.pack("<IIII", SECOND, 0, 200, len(long)) + long[:200]
    (tmp_path / "0.pcap").write_bytes(pcap([radiotap(1, hello(1, 1))], 127) + cut)
    assert [row[3] for row in signals.heard(0, tmp_path / "0.pcap", 0)[0]] == [-60, -80]
