"""The tables of `capture frames` and their text, from hand-written aggregates."""

from pathlib import Path

import pyarrow as pa
import pytest

from roamcast.analysis.captures import disagreements, summary, text
from roamcast.analysis.captures.files import Capture, CaptureSet
from tests.analysis.support.histories import rows
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

LINK = {"radio_retries": 0} | dict.fromkeys(
    "frames signal_median signal_weak beacons beacons_missed loss datagrams datagrams_missed said first last".split()
    + "messages transmissions again share periods neighbors beacons_sent".split()
)


def captures(**changes):
    return CaptureSet("", [Capture(name, Path(f"{name}.pcap")) for name in "01"], run_of(Log(3, 60.0), **changes))


@pytest.fixture
def found():
    links = [
        {"receiver": "0", "sender": 1000, "frames": 1200, "loss": 0.25},
        {"receiver": "0", "sender": 2, "said": 3, "radio_retries": 1},
        {"receiver": "1", "sender": 0, "messages": 4},
    ]
    profile = rows("valid sender frames unrated", (True, 1, 10, 4), (True, None, 20, 1), (False, 1, 40, 40))
    others = {"capture": "0"} | dict.fromkeys("station source cell authenticated broadcast_address".split())
    aggregates = {
        "links": pa.Table.from_pylist([LINK | row for row in links]),
        "profile": pa.Table.from_pylist([others | row for row in profile]),
        "malformed": pa.Table.from_pylist(rows("capture file rows what", ("0", "a", 1, "udp"), ("0", "a", 2, "cut"))),
    }
    return summary.CaptureSummary(captures(), aggregates)


def test_each_link_is_in_the_tables_for_which_it_has_numbers(found):
    assert found.counts == (33, 10, 3)
    assert found.tables["hearing"]["sender"].to_pylist() == [1000, 2]
    assert found.tables["channels"]["sender"].to_pylist() == [2, 0]


def test_the_text_has_only_columns_with_values_and_no_comma_in_an_id(found):
    lines = "\n".join(text.format_summary(found, ["a note"])).splitlines()
    assert lines[1:3] == ["33 frames, 10 of Roamcast, 3 malformed", "a note"]
    hearing = ["receiver sender frames loss said", "0 1000 1,200 25.0% -", "0 2 - - 3"]
    assert [" ".join(line.split()) for line in lines[5:8]] == hearing
    assert lines[-1].startswith("Frames against records: not compared")


@pytest.mark.parametrize(("more", "kept"), [([], [0, 1, 3]), ([(0, "TRUNCATED messages sent")], [0, 3])])
def test_counts_are_compared_for_hosts_with_a_capture_and_only_datagrams_if_some_are_unreadable(more, kept):
    counts = [(0, "datagrams sent"), (1, "HELLO messages sent"), (2, "datagrams sent")]
    counts += [(2, disagreements.UNRECORDED), (1, disagreements.UNRECORDED), *more]
    table = pa.Table.from_pylist(rows("node what", *counts))
    assert disagreements.relevant(table, captures(missing_hosts=(2,))) == table.take(kept)
