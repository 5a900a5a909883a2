"""Regression cases on capture formats."""

from __future__ import annotations

import gzip
import re
from collections import Counter
from pathlib import Path

import pytest

from roamcast.analysis.captures.signal import read_signals
from roamcast.node import schema
from tests.analysis.support import captures as build
from tests.support.command import here

CASES = Path(__file__).parents[1] / "data" / "cases"


@pytest.mark.parametrize("form", ["pcap", "pcapng"])
@pytest.mark.parametrize("compressed", [False, True])
@pytest.mark.parametrize("name", ["1.pcap", "1.pcapng", "1.pcap.gz"])
def test_case_20_the_format_is_detected_from_the_content(tmp_path, form, compressed, name):
    data = getattr(build, form)([build.radiotap(node, build.hello(node, 1)) for node in (2, 3)], 127)
    table, warnings = read_signals(build.field_run(tmp_path, {name: gzip.compress(data) if compressed else data}))
    assert not warnings
    assert [(row["sender"], row["t"], row["signal"]) for row in table.to_pylist()] == [(2, 0, -60), (3, 1, -60)]


def test_round2_case_09_a_capture_of_all_interfaces_is_read(tmp_path):
    # The capture has wire version 5. Substitute the current version, and clear the UDP checksum before it.
    path, prefix = tmp_path / "any.pcap", b"\0\0Rc" + bytes([schema.header().version])
    data = re.sub(rb"(?s)..Rc\x05", prefix, (CASES / "any.pcap").read_bytes())
    # ACK has gained the field `delay`. A shorter link token makes room for it.
    path.write_bytes(re.sub(rb"(?s)\x85\x04(.)\x1a(..)..(\x18.|.)\x00", b"\x86\x04\\1\x19\\2\\3\x00\x18\x32", data))
    frames = Counter((row["sender"], row["link"]) for row in build.decode_file(path).to_pylist())
    assert frames == {(0, "cooked"): 13, (2, "cooked"): 12, (1, "cooked outgoing"): 15}
    result = here("capture", "dissect", path, cwd=tmp_path)
    assert result.returncode == 0 and result.stdout.count(" Roamcast ") == 40 and "malformed" not in result.stdout
