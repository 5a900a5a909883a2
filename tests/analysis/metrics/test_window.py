"""Overhead covers the measurement window, and nothing else."""

import pyarrow as pa
import pytest

from roamcast import topologies
from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.io.records import table_schema
from roamcast.analysis.metrics.window import WindowSums
from roamcast.experiments.studies.backends import measure_scenario


def test_a_traffic_record_counts_with_the_share_of_its_time_in_the_window():
    sums = WindowSums((15.0, 31.0), traffic_interval=10.0)
    for t, count in [(10.0, 1), (20.0, 10), (30.0, 100), (34.0, 1000)]:
        sent = [{"type": "HELLO", "messages": count, "bytes": 2 * count}]
        record = {"t": t, "node": 0, "sent": sent, "dropped": [], "datagrams_sent": count}
        sums.add("traffic", pa.Table.from_pylist([record], table_schema("traffic")))
    expected = 10 / 2 + 100 + 1000 / 4
    assert sums.totals == {"datagrams_sent": expected}
    assert sums.sent == {"HELLO": {"messages": expected, "bytes": 2 * expected}}


def test_a_counter_that_rose_only_in_the_warm_up_is_zero():
    sums = WindowSums((5.0, 10.0), traffic_interval=1.0)
    rows = [(1.0, "early", 1), (2.0, "steady", 2), (6.0, "steady", 4), (11.0, "steady", 8)]
    records = [{"t": t, "name": name, "amount": amount} for t, name, amount in rows]
    sums.add("counted", pa.Table.from_pylist(records, table_schema("counted")))
    assert sums.counters == {"early": 0, "steady": 4}


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("strategy", ["adaptive", "event", "counter_flood"])
def test_a_burst_in_the_warm_up_changes_no_overhead_metric(strategy):
    def measure(*flows):
        tables = {
            "run": {"duration": 62, "warm_up": 20, "deadline": 2},  # beacons report the burst's load for a while
            "mobility": {"positions": [[100 * host, 0] for host in range(4)]},
            "node": {"strategy": strategy},
            "workload": {"subscribe": [{"hosts": [2], "filter": "x = 1"}], "publish": list(flows)},
        }
        return measure_scenario(topologies.build(tables))

    steady = {"hosts": [0], "at": 5.5, "every": 1, "event": {"x": 1}}
    quiet = measure(steady)
    burst = measure(steady, steady | {"at": 7, "until": 9, "every": 0.02})
    assert burst["records"]["delivered"] > 2 * quiet["records"]["delivered"]
    keys = [metric.key for metric in METRICS if metric.section in ("Overhead", "Energy")]
    expected = {key: quiet["numbers"][key] for key in keys if quiet["numbers"][key] is not None}
    assert {key: burst["numbers"][key] for key in expected} == pytest.approx(expected, rel=0.05)
