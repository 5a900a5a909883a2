"""A capture's format and link type are detected from its content."""

import gzip
from collections import Counter

import pytest

from tests.analysis.support import captures as build
from tests.support.command import ROOT, here


@pytest.mark.parametrize("form", ["pcap", "pcapng"])
@pytest.mark.parametrize("compressed", [False, True])
@pytest.mark.parametrize("name", ["1.pcap", "1.pcapng", "1.pcap.gz"])
def test_the_format_is_detected_from_the_content(tmp_path, form, compressed, name):
    data = getattr(build, form)([build.radiotap(node, build.hello(node, 1)) for node in (2, 3)], 127)
    table, result = build.read_signals(build.field_run(tmp_path, {name: gzip.compress(data) if compressed else data}))
    assert not result.warnings
    assert [(row["sender"], row["t"], row["signal"]) for row in table.to_pylist()] == [(2, 0, -60), (3, 1, -60)]


def test_a_capture_of_all_interfaces_is_read(tmp_path):
    path = (
        ROOT / "tests/data/captures/all-interfaces.pcap"
    )  # a real capture, edited later for the version and the field `height` of LEADER
    frames = Counter((row["sender"], row["link"]) for row in build.decode_file(path).to_pylist())
    assert frames == {(0, "cooked"): 13, (2, "cooked"): 12, (1, "cooked outgoing"): 15}
    result = here("capture", "dissect", path, cwd=tmp_path)
    assert result.returncode == 0
    assert result.stdout.count(" Roamcast ") == 40
    assert "malformed" not in result.stdout
