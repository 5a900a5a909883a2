"""Warnings about captures, from hand-written aggregates. spark/test_capture_jobs.py checks them on Spark's."""

import pyarrow as pa
import pytest

from roamcast.analysis.captures.checks import check_captures
from roamcast.analysis.captures.files import Capture, CaptureSet
from roamcast.analysis.captures.summary import CaptureSummary
from tests.analysis.support.captures import field_run

PROFILE = {"valid": True, "sender": 1, "frames": 1, "kind": "data", "link": "radiotap"} | dict.fromkeys(
    ("interface", "reports", "slot", "station", "source", "cell", "authenticated", "broadcast_address")
)


def diagnostics(folder, frequencies, world="sim", types=(), malformed=()) -> list[str]:
    """Each capture holds one datagram of node 1, on the channel that `frequencies` has for its name."""
    run = field_run(folder, {}, world) if world else None
    captures = CaptureSet("", [Capture(name, folder / f"{name}.pcap") for name in frequencies], run)
    profile = [PROFILE | {"capture": name, "frequency": frequency} for name, frequency in frequencies.items()]
    aggregates = {
        "profile": pa.Table.from_pylist(profile),
        "links": pa.table({}),
        "airtime": pa.table({"type": list(types)}),
        "malformed": pa.Table.from_pylist(list(malformed)),
    }
    return list(map(str, check_captures(CaptureSummary(captures, aggregates))))


@pytest.mark.parametrize(
    ("world", "frequencies", "warns"),
    [
        ("field", {"1": 2412, "2": 5180}, True),
        (None, {"1": 2412, "2": 5180}, True),
        ("mininet", {"1": 2412, "roof": 5180}, True),
        ("mininet", {"1": 2412, "2": 5180}, False),
        ("field", {"1": 2412, "roof": 2412}, False),
    ],
)
def test_several_channels_are_a_problem_except_among_emulated_hosts(tmp_path, world, frequencies, warns):
    assert ["mixes 2 channels" in line for line in diagnostics(tmp_path, frequencies, world)] == [True] * warns


@pytest.mark.parametrize(("name", "advice"), [("TRUNCATED", "tcpdump -s 0"), ("ENCRYPTED", "--keys")])
def test_datagrams_that_cannot_be_read_get_advice(tmp_path, name, advice):
    [line] = diagnostics(tmp_path, {"1": 2412}, types=["HELLO", name])
    assert advice in line


def test_a_damaged_file_is_named_with_its_first_damage(tmp_path):
    defects = [
        {"capture": "1", "file": "1.pcap", "what": what, "first_offset": offset, "example": f"{what}: details"}
        for what, offset in (("cut", 900), ("record", 500), ("udp", 100))  # The last was damaged on the air.
    ]
    [line] = diagnostics(tmp_path, {"1": 2412}, malformed=defects)
    assert "1.pcap: damaged at byte 500 (record: details)" in line
