"""Reading capture files: formats, damage and splits."""

import gzip
import random
import struct
from pathlib import Path

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from roamcast.analysis.captures import headers, pcap
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    decode_file,
)
from tests.support.examples import examples

BEATS = [build.hello(host, count, heard=(1 - host,)) for count in range(1, 6) for host in (0, 1)]


def frames(link: int = 1) -> list[bytes]:
    return [build.FRAMES[link](k % 2, beat) for k, beat in enumerate(BEATS)]


def rows(path: Path, split_bytes: int = pcap.SPLIT_BYTES) -> list[dict]:
    return decode_file(path, split_bytes).to_pylist()


def written(folder: Path, data: bytes, name: str = "x.pcap") -> Path:
    path = folder / name
    path.write_bytes(data)
    return path


def assert_accounted(data: bytes, actual: list[dict]) -> None:
    """Assert that every byte belongs to one row, except for the pcap header and pcapng blocks without a packet."""
    is_pcap = (
        int.from_bytes(data[:4], "little") in pcap.RESOLUTIONS or int.from_bytes(data[:4], "big") in pcap.RESOLUTIONS
    )
    offset = pcap.FILE_HEADER if is_pcap and len(data) >= pcap.FILE_HEADER else 0
    for row in actual:
        while offset < row["offset"]:  # skip a block by its length field
            sizes = [int.from_bytes(data[offset + 4 : offset + 8], order) for order in ("little", "big")]
            size = next(size for size in sizes if 12 <= size <= row["offset"] - offset)
            assert (
                int.from_bytes(data[offset + size - 4 : offset + size], "little") in sizes
                or int.from_bytes(data[offset + size - 4 : offset + size], "big") in sizes
            )
            offset += size
        assert row["offset"] == offset, (row["offset"], offset)
        offset += row["size"]
    if is_pcap:
        assert offset == len(data)


@pytest.mark.parametrize("gzipped", [False, True])
@pytest.mark.parametrize("order", ["<", ">"])
@pytest.mark.parametrize("nano", [False, True])
@pytest.mark.parametrize("link", [1, 127, 105])
@pytest.mark.parametrize("form", [build.pcap, build.pcapng])
def test_every_format_is_read(tmp_path, form, link, nano, order, gzipped):
    data = form(frames(link), link, order, nano)
    actual = rows(written(tmp_path, gzip.compress(data) if gzipped else data))
    assert [row["malformed"] for row in actual] == [None] * len(BEATS)
    assert [row["time"] for row in actual] == [(build.SECOND + k) * 10**9 for k in range(len(BEATS))]
    assert [(row["sender"], row["counter"], row["epoch"]) for row in actual] == [
        (k % 2, k // 2 + 1, 1) for k in range(len(BEATS))
    ]
    assert {row["link"] for row in actual} == {headers.LINK_NAMES[link]}
    assert {row["kind"] for row in actual} == {"data"}
    assert {row["signal"] for row in actual} == ({-60} if link == 127 else {None})
    assert {row["rate"] for row in actual} == ({6e6} if link == 127 else {None})
    assert actual[0]["messages"][0]["type"] == "HELLO"
    assert actual[0]["source"] == "10.0.0.1"
    assert_accounted(data, actual)


@pytest.mark.parametrize("kind", [2, 3])
def test_older_and_simple_blocks_of_pcapng_are_read(tmp_path, kind):
    actual = rows(written(tmp_path, build.pcapng(frames(), kind=kind)))
    assert [row["counter"] for row in actual] == [k // 2 + 1 for k in range(len(BEATS))]
    assert [row["time"] is None for row in actual] == [kind == 3] * len(BEATS)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("form", [build.pcap, build.pcapng])
def test_a_truncated_capture_keeps_the_earlier_packets(tmp_path, form):
    data = form(frames())
    size = len(data) - len(form(frames()[:-1]))
    end = len(data) - (24 if form is build.pcapng else 0)  # without the statistics
    for cut in range(1, size):
        actual = rows(written(tmp_path, data[: end - cut]))
        assert [row["counter"] for row in actual[:-1]] == [k // 2 + 1 for k in range(len(BEATS) - 1)], cut
        assert actual[-1]["malformed"].startswith("cut: "), cut
        assert_accounted(data[: end - cut], actual)
    gzipped = gzip.compress(data, mtime=0)[:-12]
    assert rows(written(tmp_path, gzipped))[-1]["malformed"].startswith("gzip: ")


@pytest.mark.parametrize("kept", [1, 20, 60, 300, 70_000, 250_000, 300_000, 2**32 - 1])
@pytest.mark.parametrize("victim", [0, 3, 9])
def test_reading_resumes_after_a_wrong_record_length(tmp_path, victim, kept):
    bodies = frames()
    starts = [24 + sum(16 + len(body) for body in bodies[:k]) for k in range(len(bodies))]
    data = bytearray(build.pcap(bodies))
    struct.pack_into("<I", data, starts[victim] + 8, kept)
    actual = rows(written(tmp_path, bytes(data)))
    good = [(row["sender"], row["counter"]) for row in actual if row["malformed"] is None]
    assert good == [(k % 2, k // 2 + 1) for k in range(len(bodies)) if k != victim]
    assert any(row["malformed"] for row in actual)
    assert_accounted(bytes(data), actual)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"", "empty"),
        (b"no capture, whatever it may be", "neither"),
        (b"\x1f\x8b", "damaged"),
        (build.pcap([])[:23], "neither"),
        (bytes(1000), "neither"),
    ],
)
def test_another_file_type_gives_one_malformed_row(tmp_path, data, reason):
    actual = rows(written(tmp_path, data))
    assert len(actual) == 1
    assert reason in actual[0]["malformed"]


def test_trailing_zeros_and_unknown_link_types_are_malformed(tmp_path):
    actual = rows(written(tmp_path, build.pcap(frames()) + bytes(100_000)))
    assert len(actual) < len(BEATS) + 5
    assert sum(row["size"] for row in actual if row["malformed"]) == 100_000
    actual = rows(written(tmp_path, build.pcap(frames(), link=147)))
    assert {row["malformed"].partition(":")[0] for row in actual} == {"link"}
    assert len(actual) == len(BEATS)


@pytest.mark.expensive
@pytest.mark.parametrize("form", [build.pcap, build.pcapng])
def test_splits_have_the_same_rows_as_the_file(tmp_path, form):
    rng = random.Random(5)
    many = [build.ethernet(k % 7, build.hello(k % 7, k, heard=tuple(range(rng.randrange(20))))) for k in range(6000)]
    path = written(tmp_path, form(many))
    assert len(pcap.split_file(path, path.stat().st_size, 100_000)) >= (3 if form is build.pcap else 6)
    assert rows(path, 100_000) == rows(path)


def test_splitting_ignores_a_capture_inside_packets(tmp_path):
    inner = build.pcap([bytes(50)] * 400, start=5.0)[24:]
    many = [build.ethernet(0, b"file" + inner) for _ in range(60)]
    path = written(tmp_path, build.pcap(many, step=0.001))
    assert len(pcap.split_file(path, path.stat().st_size, 200_000)) > 2
    assert rows(path, 200_000) == rows(path)
    assert len(rows(path)) == 60


@pytest.mark.extended
@settings(
    max_examples=examples(150),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(
    st.sampled_from([build.pcap, build.pcapng]),
    st.sampled_from(["<", ">"]),
    st.sampled_from([1, 127, 105]),
    st.lists(st.tuples(st.integers(0, 2000), st.integers(0, 7)), max_size=12),
    st.integers(0, 2000),
    st.booleans(),
)
@example(build.pcap, "<", 1, [(33, 0), (34, 2)], 0, False)
def test_damage_never_raises_and_every_byte_is_accounted_for(tmp_path, form, order, link, flips, cut, gzipped):
    data = bytearray(form(frames(link), link, order))
    for offset, bit in flips:
        data[offset % len(data)] ^= 1 << bit
    data = data[: max(0, len(data) - cut)] if cut < len(data) else data
    actual = rows(written(tmp_path, bytes(data)))
    assert_accounted(bytes(data), actual)
    if gzipped:
        compressed = bytearray(gzip.compress(bytes(data), mtime=0))
        for offset, bit in flips[:2]:
            compressed[2 + offset % (len(compressed) - 2)] ^= 1 << bit
        rows(written(tmp_path, bytes(compressed)))
    if not flips:
        assert len(actual) - len(BEATS) <= 1
        assert all(row["malformed"] is None for row in actual[:-1])


@pytest.mark.parametrize("compress", [bytes, gzip.compress])
@pytest.mark.parametrize("form", [build.pcap, build.pcapng])
def test_packets_and_damage_may_span_the_read_buffer(tmp_path, form, compress):
    data = form([bytes([k]) * 60_000 for k in range(1, 41)])
    tail = data[pcap.FILE_HEADER :] if form is build.pcap else data
    packets = list(pcap.read_packets(pcap.FileSplit(written(tmp_path, compress(data + bytes(3 << 20) + tail)))))
    assert [packet.data[-1] for packet in packets if not packet.error] == 2 * list(range(1, 41))
    assert sum(packet.size for packet in packets if packet.error) == 3 << 20
