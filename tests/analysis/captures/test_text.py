"""The order of the rows that `capture frames` prints."""

from types import SimpleNamespace

import pyarrow as pa
import pytest

from roamcast.analysis.captures import text
from roamcast.analysis.captures.files import Capture, CaptureSet
from roamcast.analysis.captures.text import sort_table
from tests.analysis.support.histories import rows
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def test_measured_links_lead_and_receivers_are_in_numerical_order():
    links = pa.table({"receiver": ["1", "10", "2", "2"], "sender": [0, 0, 5, 3], "frames": [None, 1, 1, 1]})
    assert sort_table("hearing", links) == links.take([3, 2, 1, 0])


def test_the_largest_shares_lead_and_the_earliest_events():
    airtime = pa.table({"type": ["A", "C", "B"], "share": [0.2, 0.4, 0.4]})
    assert sort_table("airtime", airtime)["type"].to_pylist() == ["B", "C", "A"]
    events = pa.table({"event": ["a", "b"], "first": [9.0, 1.0]})
    assert sort_table("events", events)["event"].to_pylist() == ["b", "a"]


@pytest.mark.parametrize(
    ("name", "columns", "ordered"),
    [
        ("channels", "again sender receiver", [(9, 5, 5), (1, 0, 7), (1, 2, 3), (1, 2, 4)]),
        ("rates", "retries capture target rate", [(9, "b", "y", 6), (1, "a", "y", 6), (1, "b", "x", 9)]),
        ("hidden", "a b", [(1, 7), (2, 3), (2, 4)]),
        ("malformed", "capture file rows what", [("a", "y", 1, "ip"), ("b", "x", 9, "udp"), ("b", "x", 2, "ip")]),
        ("disagreements", "node what", [(1, "events"), (2, "datagrams"), (2, "events")]),
    ],
)
def test_the_worst_rows_lead_and_the_others_follow_by_name(name, columns, ordered):
    table = pa.Table.from_pylist(rows(columns, *reversed(ordered)))
    assert sort_table(name, table).to_pylist() == rows(columns, *ordered)


@pytest.mark.parametrize("count", [20, 21])
def test_files_are_reported_with_units_shortened_lists_and_only_the_first_rows(count):
    events = [(f"e{n}", n + 0.25, 1000, list(range(9 - n))) for n in range(count)]
    rates = pa.Table.from_pylist(rows("retries capture target rate", (1200, "a", "all", 6e6)))
    tables = {"events": pa.Table.from_pylist(rows("event first source reached", *events)), "hidden": pa.table({})}
    tables["rates"] = rates[: count - 20]
    captures = CaptureSet("", [Capture(name, f"{name}.pcap") for name in "ab"])
    output = text.format_summary(SimpleNamespace(captures=captures, counts=(3, 2, 1), tables=tables), [])
    lines = [" ".join(line.split()) for line in output]
    assert lines[0] == "a.pcap, b.pcap"
    assert lines[3 : -count - 3] == ["retries capture target rate (bit/s)", "1,200 a all 6,000,000"][: 2 * (count - 20)]
    assert lines[-count - 3].endswith("(as far as the captures show): none")
    assert lines[-count - 1 : -count + 2] == [
        "event first (s) source reached",
        "e0 0.250 1000 0, 1, 2, 3, 4, 5, 6, 7 ...",
        "e1 1.250 1000 0, 1, 2, 3, 4, 5, 6, 7",
    ]
    assert lines[-1] == ("e19 19.250 1000" if count == 20 else "... more rows: --out DIR writes all")


@pytest.mark.parametrize(
    ("world", "prefix", "origin"), [("sim", "", "by the scenario"), ("field", "note: ", "a guess")]
)
def test_assumed_rates_are_named_if_a_frame_has_none_and_are_a_guess_in_the_field(world, prefix, origin):
    captures = CaptureSet("", [], run_of(Log(1, 60.0, world=world)))
    [line] = text.describe_rates(SimpleNamespace(captures=captures, profile=[{"unrated": 1000}, {"unrated": 200}]))
    assert line.startswith(
        f"{prefix}1,200 frames have no rate: airtime as at 6 Mbit/s to all and 24 Mbit/s to one host, {origin};"
    )
    assert not list(text.describe_rates(SimpleNamespace(captures=captures, profile=[{"unrated": 0}])))
