"""The settings of the embedded Spark for small and for large captures."""

import os
import subprocess
import sys

import pytest

from roamcast.analysis.captures.pcap import SPLIT_BYTES
from roamcast.analysis.spark import sizing
from tests.analysis.support import captures as build
from tests.support.command import ENVIRONMENT, here

MIB = 2**20
GIB = 2**30
SIZES = (0, sizing.MAX_INTERPRETED + 1, sizing.MIN_OPTIMIZED)
PROGRAM = """
import sys
from roamcast.analysis.spark import capture_commands
from roamcast.analysis.spark.session import get_session

print(*capture_commands.frames(sys.argv[2:], lambda _: get_session(cores=1, input_bytes=int(sys.argv[1]))), sep="\\n")
"""


def test_heap_and_partitions_grow_with_the_input():
    small, large = (sizing.for_captures(size)[0] for size in (1 << 20, 1 << 30))
    assert int(small["spark.driver.memory"][:-1]) <= int(large["spark.driver.memory"][:-1]) <= 3 << 10
    assert int(small["spark.sql.shuffle.partitions"]) == 1
    assert int(large["spark.sql.shuffle.partitions"]) >= 32


@pytest.mark.parametrize(
    ("memory", "heap"),
    [(64 * GIB, sizing.BASE_HEAP + 8 * GIB), (12 * GIB, 6 * GIB), (GIB, sizing.BASE_HEAP)],
    ids=["grows with the input", "half of the memory", "never below the base"],
)
def test_the_heap_for_a_large_input_depends_on_the_machines_memory(monkeypatch, memory, heap):
    monkeypatch.setattr(os, "sysconf", {"SC_PHYS_PAGES": memory // 4096, "SC_PAGE_SIZE": 4096}.get)
    assert sizing.for_captures(8 * GIB)[0]["spark.driver.memory"] == f"{heap // MIB}m"


@pytest.mark.parametrize(("cores", "splits", "partitions"), [(8, 2, 8), (8, 20.5, 21), (None, 1, 1)])
def test_there_is_a_partition_for_each_core_and_for_each_split(monkeypatch, cores, splits, partitions):
    monkeypatch.setattr(os, "cpu_count", lambda: cores)
    assert sizing.for_captures(int(splits * SPLIT_BYTES))[0]["spark.sql.shuffle.partitions"] == str(partitions)


@pytest.mark.parametrize(
    ("size", "is_interpreted", "is_optimized"),
    [
        (sizing.MAX_INTERPRETED, True, False),
        (sizing.MAX_INTERPRETED + 1, False, False),
        (sizing.MIN_OPTIMIZED, False, True),
    ],
)
def test_larger_inputs_are_worth_more_compilation(size, is_interpreted, is_optimized):
    settings, java_options = sizing.for_captures(size)
    assert (settings.get("spark.sql.codegen.factoryMode") == "NO_CODEGEN") == is_interpreted
    assert ("-XX:TieredStopAtLevel=4" in java_options) == is_optimized


@pytest.mark.expensive
@pytest.mark.parametrize("size", SIZES)
def test_every_size_gives_the_same_report(spark, tmp_path, size):
    frames = [build.radiotap(node, build.hello(node, k, (3 - node,))) for node in (1, 2) for k in (1, 2, 4)]
    paths = [tmp_path / f"{name}.pcap" for name in "ab"]
    for path in paths:
        path.write_bytes(build.pcap(frames, 127))
    command = [sys.executable, "-c", PROGRAM, str(size), *paths]
    report = subprocess.check_output(command, env=ENVIRONMENT, text=True, timeout=600)
    assert "12 frames, 12 of Roamcast" in report
    assert report == here("capture", "frames", *paths, cwd=tmp_path).stdout
