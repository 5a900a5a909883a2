"""Regression cases on capture formats."""

from __future__ import annotations

import gzip
import re
from pathlib import Path

import pytest

from roamcast.analysis.captures import show, signal
from roamcast.analysis.io import run as runs
from roamcast.node import schema
from tests.analysis.captures.test_signals import FRAMES, ROWS, capture, heard, pcapng
from tests.analysis.support.rundirs import Log
from tests.support.command import here

CASES = Path(__file__).parents[1] / "data" / "cases"


@pytest.mark.parametrize("form", ["pcap", "pcapng"])
@pytest.mark.parametrize("compressed", [False, True])
@pytest.mark.parametrize("name", ["1.pcap", "1.pcapng", "1.pcap.gz"])
def test_case_20_the_format_is_detected_from_the_content(tmp_path, form, compressed, name):
    run = runs.read(Log(2, 30.0).write(tmp_path / "run"))
    data = capture(tmp_path / "any", FRAMES).read_bytes() if form == "pcap" else pcapng(FRAMES)
    (run.path / "captures").mkdir()
    (run.path / "captures" / name).write_bytes(gzip.compress(data) if compressed else data)
    captures, notes = signal.captured(run)
    assert not notes and list(captures) == [1]
    assert [(row[1], round(row[2], 6), row[3]) for row in heard(1, captures[1], 90.0)] == ROWS


def test_round2_case_09_a_capture_of_all_interfaces_is_read(tmp_path):
    # The capture has wire version 5. Substitute the current version, and clear the UDP checksum before it.
    path, prefix = tmp_path / "any.pcap", b"\0\0Rc" + bytes([schema.header().version])
    path.write_bytes(re.sub(rb"(?s)..Rc\x05", prefix, (CASES / "any.pcap").read_bytes()))
    tables, counts, notes = show.of_captures(Local(), [path], (6e6, 24e6), None)
    assert (counts["frames"], counts["ours"], counts["malformed"]) == (40, 40, 0)
    assert ["only short beacons" in note for note in notes] == [True]  # the capture has no HELLO
    received = {row["sender"]: row["frames"] for row in tables["hearing"].to_pylist() if row["receiver"] == "any"}
    assert received == {0: 13, 2: 12}  # the other 15 frames are node 1's own
    result = here("dissect", path, cwd=tmp_path)
    assert result.returncode == 0 and result.stdout.count(" Roamcast ") == 40 and "malformed" not in result.stdout
