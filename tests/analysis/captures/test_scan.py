"""Dividing captures among tasks."""

import pytest

from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.captures.pcap import SPLIT_BYTES, split_file
from roamcast.analysis.captures.scan import MIN_PARTITION_BYTES, partition, read_split, split_captures
from tests.analysis.support import captures as build

BEACONS = build.pcap([build.ethernet(host, build.hello(host, 1)) for host in range(3)])


@pytest.mark.parametrize(
    ("run", "receptions", "frames"),
    [
        ({"world": "sim"}, True, 3),
        ({"world": "sim"}, False, 2),
        ({"world": "sim", "captures_cut": 1}, False, 3),
        ({"world": "field"}, False, 3),
    ],
)
def test_receptions_are_left_out_only_if_the_senders_capture_has_them_all(tmp_path, run, receptions, frames):
    captures = CaptureSet.of_run(build.field_run(tmp_path, {"0.pcap": BEACONS, "1.pcap": BEACONS}, **run))
    splits = split_captures(captures, receptions)
    assert [len(batch) for split in splits for batch in read_split(split)] == [frames, frames]


def test_the_sizes_of_a_files_splits_add_up(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.analysis.captures.pcap.split_file", lambda path, size: split_file(path, size, 100))
    splits = split_captures(CaptureSet.of_run(build.field_run(tmp_path, {"0.pcap": BEACONS})))
    assert len(splits) > 1
    assert splits[0].split.start + sum(split.size for split in splits) == len(BEACONS)


@pytest.mark.parametrize(
    ("sizes", "partitions"),
    [
        ([MIN_PARTITION_BYTES // 8] * 4, [[0, 1, 2, 3]]),
        ([MIN_PARTITION_BYTES] * 4, [[0, 1], [2, 3]]),
        ([MIN_PARTITION_BYTES * factor for factor in (1, 2, 2)], [[0, 1], [2]]),
        ([MIN_PARTITION_BYTES * factor for factor in (2, 2, 1)], [[0], [1, 2]]),
        ([MIN_PARTITION_BYTES, MIN_PARTITION_BYTES, 0], [[0], [1, 2]]),
        ([SPLIT_BYTES] * 3, [[0], [1], [2]]),
    ],
    ids=["small", "equal", "middle in the first half", "middle in the second half", "empty last file", "large"],
)
def test_two_tasks_share_the_splits_evenly_unless_these_are_small_or_large(sizes, partitions):
    assert partition(sizes, parallelism=2) == partitions
