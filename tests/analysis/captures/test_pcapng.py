"""The blocks and options of pcapng: drop counts, flags, time offsets and filters."""

import struct
from pathlib import Path

import pytest

from roamcast.analysis.captures import headers
from roamcast.analysis.captures.pcap import split_file
from roamcast.analysis.captures.pcapng import FILTERED, SECTION
from roamcast.cli.commands.capture import dissect
from tests.analysis.support.captures import (
    block,
    decode_file,
)

BEACON = b"\x80" + bytes(39)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def packet(options=b"", kind=6, first=0):
    return block(kind, struct.pack("<5I", first, 0, 1, 40, 40) + BEACON + options)


def pcapng(blocks):
    head = block(SECTION, struct.pack("<IHHq", 0x1A2B3C4D, 1, 0, -1))
    Path("x.pcapng").write_bytes(head + block(1, struct.pack("<II", headers.IEEE802_11, 0)) + blocks)
    return Path("x.pcapng")


def rows(blocks):
    return decode_file(pcapng(blocks)).to_pylist()


@pytest.mark.parametrize(
    "blocks",
    [
        packet(struct.pack("<HHQ", 4, 8, 9)),
        block(5, struct.pack("<12xHHQ", 5, 8, 9)) + packet(),
    ],
    ids=["packet", "statistics"],
)
def test_packets_that_a_capture_missed_are_listed(blocks):
    missed, kept = rows(blocks)
    assert "missed 9 packets" in missed["malformed"]
    assert kept["malformed"] is None


def test_fcs_length_and_error_flags_are_honored():
    assert rows(packet(struct.pack("<HHI", 2, 4, 4 << 5)))[0]["air"] == len(BEACON)
    assert "errors" in rows(packet(struct.pack("<HHI", 2, 4, 1 << 24)))[0]["malformed"]
    assert (
        "PLCP" in headers.decode_headers(headers.RADIOTAP, 52, struct.pack("<HHII", 0, 12, 1 << 14, 2) + BEACON).error
    )


@pytest.mark.parametrize("rest", [packet(), b""], ids=["middle", "last"])
def test_dissect_does_not_mistake_damage_for_the_end_of_the_file(rest):
    assert len(list(dissect.lines(pcapng(packet() * 2)))) == 2
    with pytest.raises(ValueError, match="is missing"):
        list(dissect.lines(pcapng(packet() + packet()[:-4] + bytes(4) + rest)))


def test_dissect_adds_the_time_offset_of_each_interface():
    shifted = block(1, struct.pack("<IIHHq", headers.IEEE802_11, 0, 14, 8, 3661))
    output = dissect.lines(pcapng(shifted + packet(first=1) + packet()))
    assert [line[:15] for line in output] == ["01:01:01.000001", "00:00:00.000001"]


@pytest.mark.parametrize("expression", [b"ether broadcast", b""])
def test_a_capture_filter_is_listed(expression):
    option = struct.pack("<HHx", 11, 1 + len(expression)) + expression + bytes(-(1 + len(expression)) % 4)
    blocks = block(1, struct.pack("<II", headers.IEEE802_11, 0) + option) + packet(first=1)
    assert [row["malformed"] for row in rows(blocks)] == [*[FILTERED] * bool(expression), None]
    assert len(list(dissect.lines(pcapng(blocks)))) == 1 + bool(expression)


def test_unknown_blocks_are_skipped_and_unknown_interfaces_are_malformed():
    errors = [row["malformed"] for row in rows(block(0x4242, b"data") + packet() + packet(first=1))]
    assert errors == [None, "block: invalid interface or packet length"]


def test_each_packet_has_the_clock_of_its_interface_also_in_a_later_split():
    binary = block(1, struct.pack("<IIHHB3xHHq", headers.IEEE802_11, 0, 9, 1, 128 | 2, 14, 8, 60))
    before_1970 = block(1, struct.pack("<IIHHq", headers.IEEE802_11, 0, 14, 8, -1))
    path = pcapng(packet() + binary + packet(first=1) + before_1970 + packet(first=2) + packet())
    assert len(split_file(path, path.stat().st_size, 100)) > 2
    table = decode_file(path, 100)
    assert table == decode_file(path)
    assert table.select(["interface", "time"]).to_pydict() == {
        "interface": [0, 1, 2, 0],
        "time": [1000, 60_250_000_000, None, 1000],
    }
    assert table["malformed"].drop_null().to_pylist() == ["block: the timestamp is before 1970 or after 2262"]


@pytest.mark.parametrize(("by_interface", "total"), [(2, 9), (-1, 7)])
def test_the_drops_of_the_interface_and_the_system_add_up_unless_one_is_unknown(by_interface, total):
    [row] = rows(block(5, struct.pack("<12xHHqHHq", 5, 8, by_interface, 7, 8, 7)))
    assert f"missed {total} packets" in row["malformed"]
