"""The tables that describe whole runs have one type for each column, whatever the runs' keys."""

from __future__ import annotations

import math

import pytest

from roamcast.analysis.io import catalog, records, runs_table
from roamcast.analysis.io.schema import TABLES, arrow_schema
from roamcast.analysis.io.warehouse import Warehouse
from tests.analysis.support.summaries import marker


def build(table: str, *markers: dict) -> dict[str, list]:
    warehouse = Warehouse("nowhere")
    runs = [catalog.summarize(warehouse.partition(str(index)), content) for index, content in enumerate(markers)]
    return runs_table.build(table, runs).to_pydict()


@pytest.mark.parametrize(
    ("values", "column"),
    [
        ([100, 1.5], [100.0, 1.5]),
        ([20, math.inf], [20.0, math.inf]),
        ([20, "none"], ["20", "none"]),
        ([True, 2], ["true", "2"]),
        ([2.0, [1.0, 2.0]], ["2.0", "[1.0, 2.0]"]),
        ([[], [1, 2.5]], [[], [1.0, 2.5]]),
        ([[], [{"at": 20}]], ["[]", '[{"at": 20}]']),
        ([[], []], ["[]", "[]"]),
    ],
)
def test_a_key_has_a_type_that_fits_all_its_values(values, column):
    markers = [marker({"node": {"x": value}}) for value in values]
    assert build("runs", *markers, marker())["node_x"] == [*column, None]


def test_a_metric_that_only_some_runs_have_is_null_in_the_others():
    runs = build("runs", marker(numbers={"ratio": None}), marker(numbers={"ratio": 1, "counter_mine": 3}))
    assert (runs["ratio"], runs["counter_mine"]) == ([None, 1.0], [None, 3.0])


def test_settings_and_study_runs_share_only_the_id_with_other_tables():
    content = marker({"faults": []}, {"delivered": 3}, as_written={"speed": 10}, study="mine")
    assert build("runs", content)["speed"] == build("run_settings", content)["parameter_speed"] == [10]
    for table in ("run_settings", "study_runs"):
        for other in {*TABLES, *records.schemas()} - {table, "runs"}:
            assert build(table, content).keys().isdisjoint(arrow_schema(other).names), (table, other)
    assert build("study_runs", content).keys() & build("runs", content).keys() == {"run_id"}
