"""The names, units and values of the metrics over a table's rows."""

import math
from pathlib import Path

import pytest

from roamcast.analysis.comparison.row_metrics import require_metric, with_row_metrics
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables
from tests.analysis.support.summaries import samples

NAN = math.nan


@pytest.mark.parametrize(
    ("key", "label", "form"),
    [
        ("repairs.seconds:p95:cause=radio:cause=crash", "p95 repair duration, cause radio or crash", "seconds"),
        ("repairs.control_bytes:sum", "total repair control bytes", "bytes"),
        ("handoffs.count:old_broker=3", "handoffs, old broker 3", "count"),
        ("handoffs.speed:count", "count of handoff speed", "count"),
        ("handoffs.speed", "mean handoff speed", "speed"),
        ("outcomes.meters:max", "max pair distance", "length"),
        ("outcomes.in_time", "mean pair in time", "share"),
        ("outcomes.in_time:sum", "total pair in time", "count"),
    ],
)
def test_a_metric_is_named_after_its_statistic_its_column_and_its_conditions(key, label, form):
    assert (require_metric(key).label, require_metric(key).form) == (label, form)


def run_with(*repairs):
    tables = MemoryTables(repairs=rows("in_window cause seconds joined reconciled cleaned", *repairs))
    tables.root = Path("tables")
    return samples([1], tables=tables)[0]


@pytest.mark.parametrize(
    ("key", "numbers"),
    [
        ("seconds:sum", [12, NAN, 0]),
        ("seconds:count", [3, 0, 0]),
        ("seconds:p75", [5.5, NAN, NAN]),
        ("seconds:min:cause=crash:cause=stop", [2, NAN, NAN]),
        ("seconds:max:in_window=false", [50, NAN, 7]),
        ("reconciliation", [1, NAN, NAN]),
        ("cleanup", [3, NAN, NAN]),
    ],
)
def test_a_sum_of_unknown_values_is_unknown_and_that_of_no_rows_is_zero(key, numbers):
    times = (10.0, 11.0, 14.0)
    known = [(True, "radio", 1.0), (True, "crash", 9.0), (True, "stop", 2.0), (False, "crash", 50.0)]
    runs = [
        run_with(*(row + times for row in known)),
        run_with((True, "crash", *[NAN] * 4)),
        run_with((False, "x", 7.0, *times)),
    ]
    measured, _ = with_row_metrics(runs, [f"repairs.{key}"])
    assert [run.metrics[f"repairs.{key}"] for run in measured] == pytest.approx(numbers, nan_ok=True)
