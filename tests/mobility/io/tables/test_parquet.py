"""Parquet tables: column types and damaged files."""

import struct
from datetime import UTC, datetime

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    times_by_host,
)


def _parquet(path, name: str = "a", **options) -> bytes:
    table = pa.table({"time_s": [0, 1111.5], "node": [name] * 2, "x_m": [1, 2], "y_m": [3, 4]})
    pq.write_table(table, path, compression="none", **{"write_statistics": False} | options)
    return path.read_bytes()


def test_timestamps_and_binary_names(tmp_path):
    times = [datetime.fromtimestamp(t, UTC) for t in (5, 7.5)]
    pq.write_table(pa.table({"time": times, "node": [b"ann"] * 2, "x": [0, 0.1], "y": [1, 2]}), tmp_path / "x")
    movement = mobility.read(tmp_path / "x", time_zero="file")
    assert times_by_host(movement) == {"ann": [5, 7.5]}
    assert movement.trajectories[0].points.tolist() == [[0, 1], [0.1, 2]]


@pytest.mark.parametrize("unit", ["s", "ms", "us", "ns"])
@pytest.mark.parametrize(
    ("zone", "first"),
    [
        ("Africa/Monrovia", 0),  # 44 min 30 s behind UTC
        ("Europe/Amsterdam", -2_000_000_000),
        ("Europe/Berlin", 1_616_893_190),  # summer time begins
        ("Europe/Berlin", 1_635_641_990),  # and ends
        ("+05:30", 0),
        ("Unknown/Zone", 0),
    ],
)
def test_a_time_zone_does_not_shift_the_times(tmp_path, zone, first, unit):

    times = pa.array([first, first + 20], pa.timestamp("s")).cast(pa.timestamp(unit)).view(pa.timestamp(unit, zone))
    pq.write_table(pa.table({"time": times, "node": [0, 0], "x_m": [0, 1], "y_m": [0, 0]}), tmp_path / "x.parquet")
    found = mobility.read(tmp_path / "x.parquet", time_zero="file")
    assert found.trajectories[0].times.tolist() == [first, first + 20]
    assert not found.warnings


def test_an_error_names_the_row(tmp_path):
    pq.write_table(pa.table({"t": [0, 1], "x": [0, np.nan], "y": [1, 2]}), tmp_path / "x")
    with pytest.raises(TraceError, match=':2: found "nan"'):
        mobility.read(tmp_path / "x")


def test_a_table_that_is_too_large_when_decompressed_is_refused(tmp_path):
    pq.write_table(pa.table({"t": [0], "x": [0], "y": [0], "more": ["a" * 10**7]}), tmp_path / "x", compression="zstd")
    with pytest.raises(TraceError, match="too large"):
        mobility.read(tmp_path / "x")


def test_concatenated_files_and_wrong_checksums_are_refused(tmp_path):
    path = tmp_path / "x.parquet"
    joined = _parquet(path) + _parquet(path, "b")
    summed = _parquet(path, write_page_checksum=True)
    assert not mobility.read(path).warnings
    for data, words in ((joined, "joined"), (summed.replace(struct.pack("d", 1111.5), struct.pack("d", 9)), "damaged")):
        path.write_bytes(data)
        with pytest.raises(TraceError, match=words):
            mobility.read(path)


@pytest.mark.expensive
def test_a_damaged_footer_does_not_crash_the_reader(tmp_path):
    path = tmp_path / "x.parquet"
    data = _parquet(path, store_schema=False, write_statistics=True)
    refused = 0
    for at in range(len(data) - 8 - int.from_bytes(data[-8:-4], "little"), len(data) - 8):
        path.write_bytes(data[:at] + bytes([data[at] ^ 2]) + data[at + 1 :])
        try:
            mobility.read(path, "parquet")
        except TraceError:
            refused += 1
    assert refused > 100


def test_durations_are_seconds_and_a_column_of_lists_does_no_harm(tmp_path):
    times = pa.array([0, 1500], pa.duration("ms"))
    pq.write_table(pa.table({"time": times, "x": [0, 1], "y": [1, 2], "more": [[1], [2, 3]]}), tmp_path / "x")
    assert times_by_host(mobility.read(tmp_path / "x")) == {"x": [0, 1.5]}
