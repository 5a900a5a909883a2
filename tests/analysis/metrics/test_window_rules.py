"""Sums over several nodes, each with its own reports. The window is from 10 to 20 s."""

from roamcast.analysis.metrics.window import WindowSums
from tests.analysis.support.in_memory import record_table


def test_a_report_covers_the_time_since_its_own_nodes_last_one_but_at_most_an_interval():
    reports = [(0, 9.0, 1), (1, 11.0, 4), (0, 11.0, 10), (0, 11.0, 100), (1, 21.0, 4000), (1, 21.0, 7)]
    rows = []
    for node, t, count in reports:
        dropped = [{"reason": "version", "datagrams": count}]
        sent = [{"type": "EARLY" if t < 10 else "HELLO", "messages": count, "bytes": 0}]
        rows.append({"t": t, "node": node, "datagrams_sent": count, "sent": sent, "dropped": dropped})
    sums = WindowSums((10.0, 20.0), traffic_interval=4.0)
    sums.add("traffic", record_table("traffic", *rows))
    total = 4 / 4 + 10 / 2 + 100 + 4000 * 3 / 4
    assert (sums.totals, sums.dropped) == ({"datagrams_sent": total}, {"version": {"datagrams": total}})
    assert list(sums.sent) == ["HELLO"]


def test_the_radio_reports_every_second_whatever_the_nodes_do():
    sums = WindowSums((10.0, 20.0), traffic_interval=4.0)
    sums.add("radio_traffic", record_table("radio_traffic", {"t": 10.5, "node": -1, "airtime": 8.0}))
    assert sums.totals == {"airtime": 4}


def test_counts_and_counters_add_up_over_batches():
    sums = WindowSums((10.0, 20.0), traffic_interval=1.0)
    rows = [{"t": t, "name": "own", "amount": 3.0} for t in (9.0, 10.0, 19.0, 20.0)]
    for kind in ("duplicate", "counted") * 2:
        sums.add(kind, record_table(kind, *rows))
    assert (sums.counts, sums.counters) == ({"duplicate": 4}, {"own": 12})
