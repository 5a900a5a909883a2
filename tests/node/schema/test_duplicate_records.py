"""Repeated lines in a record file. A line is written here as TIME:KIND, with further content after another colon."""

import pytest

from roamcast.node import schema
from roamcast.node.schema.duplicate_records import UNIQUE_KINDS, DuplicateDetector

START = "0:node_started"


def detect(lines):
    detector = DuplicateDetector()
    for position, line in enumerate(lines.split()):
        time, kind, *_ = line.split(":")
        detector.add(position, float(time), kind, line.encode())
    return detector.found(), detector.ambiguous


@pytest.mark.parametrize(
    ("lines", "found", "ambiguous"),
    [
        pytest.param("1:a 2:b 1:a 2:b 3:c 3:c 2:b", [2, 3, 6], {"c": 1}, id="copied blocks"),
        pytest.param("1:delivered 1:a 1:delivered 1:a 1:a", [], {"delivered": 1, "a": 2}, id="one instant"),
        pytest.param(f"{START}:1 1:a 2:b {START}:2 1:a 2:b", [], {}, id="two incarnations"),
        pytest.param(f"{START} 1:a 5:b {START} 1:a 5:b 5:c", [3, 4, 5], {}, id="a copy from the start"),
        pytest.param(f"{START} 1:a 5:b {START} 1:a {START}:2", [3, 4], {}, id="a copy before a restart"),
        pytest.param(f"{START} 1:a 5:b {START} 1:a 2:c 3:d 2:c 2.5:e", [7], {}, id="a reused epoch"),
    ],
)
def test_a_line_is_a_duplicate_if_it_has_occurred_before_and_the_time_has_advanced(lines, found, ambiguous):
    assert detect(lines) == (found, ambiguous)


@pytest.mark.parametrize("kind", ["published", "traffic", "node_stopped", "link_lost", "datagram_heard"])
def test_a_report_or_a_numbered_record_is_a_duplicate_even_within_one_instant(kind):
    assert detect(f"1:{kind} 1:{kind}") == ([1], {})


@pytest.mark.parametrize("kind", ["records_lost", "records_thinned", "slow_sync", "segment_started"])
def test_the_log_writers_own_records_do_not_advance_the_time(kind):
    assert detect(f"1:a 9:{kind} 1:a 9:{kind}") == ([], {"a": 1, kind: 1})


def test_the_unique_kinds_exist():
    assert UNIQUE_KINDS <= schema.records().keys()
