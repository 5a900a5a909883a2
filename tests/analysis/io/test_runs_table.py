"""The tables that describe whole runs have one type for each column, whatever the runs' keys."""

import math
from dataclasses import replace
from pathlib import Path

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


def test_a_shared_run_has_one_row_with_all_its_names_and_one_more_for_each_study():
    scenario = {"run": {"window": [0, 50]}, "mobility": {"speed": [1, 5], "trace": "copy.gz"}}
    files = {"as_written": {"mobility.trace": "walk-{seed}.csv"}, "input_files": {"mobility.trace": "walk-1.csv"}}
    content = marker(scenario, {"ratio": 0.5}, hosts=12, version="1.2", commit="abc", path="/runs/a", **files)
    run = catalog.summarize(Warehouse("nowhere").partition("a"), content)
    values = {"mobility.maxspeed": 5, "mobility.speed": "[1, 5]", "radio.loss": None}
    runs = [
        replace(run, study="second", setting="old: x=1", name="walk", study_values=values),
        replace(run, study="first", setting="new: x=1"),
        run,
    ]
    keys = {"run_window": [0, 9], "mobility_speed": [1, 5], "mobility_trace": "walk-1.csv", "mobility_maxspeed": 5}
    names = {
        "run_id": "a",
        "setting": "new: x=1 | old: x=1",
        "label": "new | old",
        "seed": 1,
        "run_name": "park | walk",
    }
    origin = {"path": str(Path("/runs/a")), "world": "sim", "hosts": 12, "version": "1.2", "commit": "abc"}
    results = {"correct": True, "outcome": "complete", "valid": True, "ratio": 0.5}
    assert runs_table.build("run_settings", runs).to_pylist() == [names | keys]
    assert runs_table.build("runs", runs).to_pylist() == [
        names | keys | origin | results | {"name": "park | walk", "studies": ["first", "second"]}
    ]
    assert runs_table.build("study_runs", runs * 2).to_pylist() == [
        {"run_id": "a", "study": "second", "study_setting": "old: x=1", "study_label": "old"},
        {"run_id": "a", "study": "first", "study_setting": "new: x=1", "study_label": "new"},
    ]
    assert runs_table.by_study(runs * 2).select(["study", "label"]).to_pydict() == {
        "study": ["second", "first", ""],
        "label": ["old", "new", ""],
    }


def test_a_run_is_valid_if_it_has_all_its_records_and_its_machine_kept_up():
    markers = [marker(outcome=outcome) for outcome in ("interrupted", "killed", "disk_full", "complete")]
    markers[-1]["summary"] |= {"invalid_because": ["too slow"], "correct": False}
    runs = build("runs", *markers)
    assert (runs["valid"], runs["correct"]) == ([True, False, False, False], [True, True, True, False])
