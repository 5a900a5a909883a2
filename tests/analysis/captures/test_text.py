"""The order of the rows that `capture frames` prints."""

import pyarrow as pa

from roamcast.analysis.captures.text import sort_table


def test_measured_links_lead_and_receivers_are_in_numerical_order():
    links = pa.table({"receiver": ["1", "10", "2", "2"], "sender": [0, 0, 5, 3], "frames": [None, 1, 1, 1]})
    assert sort_table("hearing", links) == links.take([3, 2, 1, 0])


def test_the_largest_shares_lead_and_the_earliest_events():
    airtime = pa.table({"type": ["A", "C", "B"], "share": [0.2, 0.4, 0.4]})
    assert sort_table("airtime", airtime)["type"].to_pylist() == ["B", "C", "A"]
    events = pa.table({"event": ["a", "b"], "first": [9.0, 1.0]})
    assert sort_table("events", events)["event"].to_pylist() == ["b", "a"]
