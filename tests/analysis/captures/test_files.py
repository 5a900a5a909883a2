"""Finding the captures in a folder, and the host of each."""

from __future__ import annotations

import pytest

from roamcast.analysis.captures.files import list_captures


def listing(folder, *names):
    for name in names:
        (folder / name).touch()
    captures, skipped = list_captures(folder)
    return {capture.path.name: (capture.name, capture.host) for capture in captures}, skipped


def test_only_a_plain_number_names_a_host(tmp_path):
    expected = {
        "10.0.0.2.pcap": ("10.0.0.2", None),
        "2.4GHz.pcap.gz": ("2.4GHz", None),
        "03.cap": ("03", None),
        "0.PCAPNG": ("0", 0),
    }
    assert listing(tmp_path, *expected, "medium.jsonl", "a.pcap.sha256", "._0.pcap") == (expected, [])


def test_the_air_capture_replaces_the_ethernet_capture(tmp_path):
    assert listing(tmp_path, "2.pcap", "2.air.pcap") == ({"2.air.pcap": ("2", 2)}, [])


@pytest.mark.parametrize("name", ["walk.pcap1", "walk.pcap.2", "other.pcapng.zst", "walk.pcap.gz", "walk.pcapng"])
def test_copies_and_unsupported_extensions_are_reported(tmp_path, name):
    assert listing(tmp_path, "walk.pcap", name) == ({"walk.pcap": ("walk", None)}, [name])
