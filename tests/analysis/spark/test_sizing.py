"""The settings of the embedded Spark for small and for large captures."""

from __future__ import annotations

import subprocess
import sys

import pytest

from roamcast.analysis.spark import sizing
from tests.analysis.support import captures as build
from tests.support.command import ENVIRONMENT, here

SIZES = (0, sizing.MAX_INTERPRETED + 1, sizing.MIN_OPTIMIZED)
PROGRAM = """
import sys
from roamcast.analysis.captures import commands
from roamcast.analysis.spark.session import get_session

print(*commands.frames(sys.argv[2:], lambda _: get_session(cores=1, input_bytes=int(sys.argv[1]))), sep="\\n")
"""


def test_heap_and_partitions_grow_with_the_input():
    small, large = (sizing.for_captures(size)[0] for size in (1 << 20, 1 << 30))
    assert int(small["spark.driver.memory"][:-1]) <= int(large["spark.driver.memory"][:-1]) <= 3 << 10
    assert int(small["spark.sql.shuffle.partitions"]) == 1
    assert int(large["spark.sql.shuffle.partitions"]) >= 32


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
