"""The blocks and options of pcapng: drop counts, flags, time offsets and filters."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest

from roamcast.analysis.captures import decode, headers, pcap, signal
from roamcast.analysis.captures.pcapng import BYTE_ORDER, FILTERED, SECTION
from roamcast.cli.commands import dissect

BEACON = b"\x80" + bytes(39)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def block(kind, body):
    size = struct.pack("<I", len(body) + 12)
    return struct.pack("<I", kind) + size + body + size


def packet(options=b"", kind=6, first=0):
    return block(kind, struct.pack("<5I", first, 0, 1, 40, 40) + BEACON + options)


def pcapng(blocks):
    head = block(SECTION, struct.pack("<IHHq", BYTE_ORDER, 1, 0, -1))
    Path("x.pcapng").write_bytes(head + block(1, struct.pack("<II", headers.IEEE802_11, 0)) + blocks)
    return Path("x.pcapng")


def rows(blocks):
    return next(decode.batches(pcap.parts(pcapng(blocks))[0], "x")).to_pylist()


@pytest.mark.parametrize(
    "blocks",
    [
        packet(struct.pack("<HHQ", 4, 8, 9)),
        packet(kind=2, first=9 << 16),
        block(5, struct.pack("<12xHHQ", 5, 8, 9)) + packet(),
    ],
    ids=["packet", "old packet", "statistics"],
)
def test_packets_that_a_capture_missed_are_listed(blocks):
    missed, kept = rows(blocks)
    assert "missed 9 packets" in missed["malformed"] and kept["malformed"] is None
    assert signal.heard(0, pcapng(blocks), 0.0)[1] == 1


def test_the_flags_of_a_frame_count():
    assert rows(packet(struct.pack("<HHI", 2, 4, 4 << 5)))[0]["air"] == len(BEACON)
    assert "errors" in rows(packet(struct.pack("<HHI", 2, 4, 1 << 24)))[0]["malformed"]
    assert "PLCP" in headers.read(headers.RADIOTAP, 52, struct.pack("<HHII", 0, 12, 1 << 14, 2) + BEACON).fault


@pytest.mark.parametrize("rest", [packet(), b""], ids=["middle", "last"])
def test_dissect_does_not_take_damage_for_the_end(rest):
    assert len(list(dissect.lines(pcapng(packet() * 2)))) == 2
    with pytest.raises(ValueError, match="is missing"):
        list(dissect.lines(pcapng(packet() + packet()[:-4] + bytes(4) + rest)))


def test_dissect_adds_the_time_offset_of_each_interface():
    shifted = block(1, struct.pack("<IIHHq", headers.IEEE802_11, 0, 14, 8, 3661))
    told = dissect.lines(pcapng(shifted + packet(first=1) + packet()))
    assert [line[:15] for line in told] == ["01:01:01.000001", "00:00:00.000001"]


@pytest.mark.parametrize("wanted", [b"ether broadcast", b""])
def test_a_capture_filter_is_listed(wanted):
    option = struct.pack("<HHx", 11, 1 + len(wanted)) + wanted + bytes(-(1 + len(wanted)) % 4)
    blocks = block(1, struct.pack("<II", headers.IEEE802_11, 0) + option) + packet(first=1)
    assert [row["malformed"] for row in rows(blocks)] == [*[FILTERED] * bool(wanted), None]
    assert len(list(dissect.lines(pcapng(blocks)))) == 1 + bool(wanted)
    assert not signal.heard(0, pcapng(blocks), 0.0).damaged
