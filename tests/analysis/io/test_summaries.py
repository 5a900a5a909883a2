"""The summaries of records that are not kept."""

from roamcast.analysis.io.summaries import summarize_records
from tests.analysis.support.histories import rows
from tests.analysis.support.in_memory import record_table


def summary(kind, columns, *records):
    [(name, table)] = summarize_records(kind, record_table(kind, *rows(columns, *records)))
    return name, sorted(tuple(row.values()) for row in table.to_pylist())


def test_counted_records_have_their_sums_and_maxima_by_node():
    records = [(9.0, 1, 10), (5.0, 1, 20), (7.0, 2, 40)]
    assert summary("records_thinned", "t node records", *records) == ("records_thinned", [(1, 2, 30, 9), (2, 1, 40, 7)])


def test_sequence_numbers_are_compared_as_numbers_within_each_incarnation():
    events = [("1.1.10",), ("1.1.9",), ("1.1.100",), ("1.2.3",)]
    assert summary("published", "event", *events) == ("sequences", [("1.1", 9, 100), ("1.2", 3, 3)])


def test_each_pair_of_links_has_its_latest_forwarding_and_its_newest_event():
    records = [(1, "A", ["B", "C"], 5.0, 4.0), (1, "A", ["B"], 8.0, 2.0), (1, "B", ["C"], 9.0, 7.0)]
    latest = [(1, "A", "B", 2, 8, 4), (1, "A", "C", 1, 5, 4), (1, "B", "C", 1, 9, 7)]
    assert summary("forwarded", "node from to t published", *records) == ("last_forwarded", latest)


def test_dropped_datagrams_add_up_by_reason():
    reports = [(rows("reason datagrams", ("key", 1), ("version", 2)),), (rows("reason datagrams", ("key", 4)),)]
    assert summary("traffic", "dropped", *reports) == ("dropped", [("key", 5), ("version", 2)])


def test_each_counted_incident_keeps_what_its_warning_needs():
    queueing = [(1, 5.0, 2, 0.5), (1, 5.0, 4, 0.25), (1, 6.0, 8, 0.125)]
    assert summary("queueing", "node t dropped max_delay", *queueing)[1] == [(1, 5, 2, 6, 0.5), (1, 6, 1, 8, 0.125)]
    assert summary("slow_sync", "node seconds", (1, 3.0), (1, 2.0))[1] == [(1, 2, 3)]
    assert summary("diameter_exceeded", "node hops", (1, 9), (1, 7))[1] == [(1, 2, 9)]
    assert summary("records_lost", "node records", (1, 9), (1, 7))[1] == [(1, 2, 16)]
    assert summary("identity_conflict", "node peer epochs", (1, 2, [3, 4]))[1] == [(1, 2, [3, 4], 1)]
