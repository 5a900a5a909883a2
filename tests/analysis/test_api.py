"""`Results` over hand-written warehouses, without Spark."""

import math
from dataclasses import replace

import pyarrow as pa
import pytest

from roamcast.analysis import AnalysisError, Results, load
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.diagnostics import Diagnostic
from tests.analysis.support.in_memory import record_table, values
from tests.analysis.support.summaries import marker, samples

SAFE = {"twice": 0, "unpublished": 0, "unsubscribed": 0}
SCENARIO = {
    "run": {"grace": 4.0},
    "hosts": {"names": ["ann", "ben", "eve"]},
    "node": {"strategy": "flood"},
    "workload": {"flows": [{"payload": 100}]},
}


def commit(folder, name, ratio, seed=1):
    tables = Warehouse(folder).partition(name)
    content = marker(SCENARIO, SAFE | {"ratio": ratio}, path=str(folder))
    content["summary"] |= {"seed": seed, "title": f"title {name}"}
    tables.commit(**content)


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    """In each of two runs, host 0 publishes one event to hosts 1 and 2. The window is from 0 to 9 s."""
    folder = tmp_path_factory.mktemp("warehouse")
    for seed, name in enumerate("ab", 1):
        tables = Warehouse(folder).partition(name)
        pair = {"source": 0, "client": "app", "published": 5.0, "local": False, "node_down": False, "in_time": True}
        pairs = [pair | {"node": node, "payload": 100 * seed, "latency": seed * node / 8} for node in (1, 2)]
        crash = {"id": "d", "kind": "host", "cause": "crash", "host": 2, "broke": 6.0, "seconds": 1.0}
        crash |= {"lost_pairs": 2, "lost_expected_pairs": 2, "delayed_pairs": 0}
        for table, rows in (("outcomes", pairs), ("disruptions", [crash])):
            tables.write(table, pa.Table.from_pylist(rows, arrow_schema(table)))
        tables.write(
            "published", record_table("published", {"t": 4.0 + seed, "node": 0, "event": "0.1.1", "client": "c"})
        )
        commit(folder, name, seed / 4, seed)
    return load(folder)


def test_each_run_has_its_own_flows_whose_goodput_starts_after_the_grace(stored):
    assert values(stored.flows(), "run_id seed node latency_mean goodput") == [
        ("a", 1, 1, 0.125, 160),
        ("a", 1, 2, 0.25, 160),
        ("b", 2, 1, 0.25, 320),
        ("b", 2, 2, 0.5, 320),
    ]


def test_only_the_summary_of_a_single_run_has_its_flows_and_its_costliest_disruption(stored):
    single, both = stored.where(run_id="b").summary(), stored.summary()
    assert (single.title, single.seeds, single["ratio"]) == ("title b", [2], 0.5)
    assert single.setup == ["strategy flood", "100 B payload"]
    assert [row[0] for row in single.flows[1:]] == ["ann to ben", "ann to eve"]
    assert single.disruption.startswith("d: host eve crashed at 6.0 s")
    assert both.title == "park: mean of 2 runs (seeds 1, 2) with 95% confidence intervals"
    assert ([numbers["ratio"] for numbers in both.numbers], both.flows, both.disruption) == ([0.25, 0.5], [], "")


def test_tables_and_traces_cover_only_the_selection(stored):
    second = stored.where(run_id="b")
    assert second.to_pandas("outcomes", "latency").to_dict("list") == {"latency": [0.25, 0.5]}
    assert second.to_pandas("runs", ["ratio", "seed"]).to_numpy().tolist() == [[0.5, 2]]
    assert values(second.trace("0.1.1")[:1], "t outcome detail") == [(6, "published", "c")]
    with pytest.raises(AnalysisError, match="runs: has no column rate"):
        second.to_pandas("runs", "rate")


def test_delivery_takes_a_column_as_a_metric_and_a_single_run_has_no_interval(stored):
    assert list(stored.delivery(metrics="outcomes.latency:max")["outcomes.latency:max"]) == [0.375]
    [row] = stored.where(run_id="a").delivery(metrics="ratio").to_dict("records")
    expected = {"runs": 1, "repetitions": 1, "ratio": 0.25, "ratio_low": math.nan, "ratio_high": math.nan}
    assert row == pytest.approx(expected, nan_ok=True)


@pytest.mark.parametrize(("ratio", "warnings", "mean"), [(0.5, 0, 0.5), (1.0, 1, 0.75)])
def test_a_run_that_occurs_twice_earns_a_warning_only_if_its_results_differ(tmp_path, ratio, warnings, mean):
    commit(tmp_path / "before", "a", 0.5)
    commit(tmp_path / "after", "a", ratio)
    results = load([tmp_path / "before", tmp_path / "after"])
    assert sum(f"only those of {tmp_path / 'after'}" in warning.message for warning in results.warnings) == warnings
    assert list(results.delivery()["ratio"]) == [mean]


def test_failed_and_invalid_runs_are_named_first_and_a_selection_keeps_them():
    notes = [Diagnostic("healing", "", "fine"), Diagnostic("congestion", "", "full")]
    runs = samples([0.5], diagnostics=notes, report="first.html") + samples(
        [0.7], first_seed=2, invalid_because=["late"]
    )
    results = Results(runs, failed=["seed 3: died", "seed 4: died"])
    assert [warning.code for warning in results.warnings] == ["excluded-runs", "invalid-run", "congestion"]
    assert results.where(seed=1).warnings[0].message == "failed and left out: seed 3: died (and 1 more)"
    assert (results.summary().invalid, results.summary().reports) == (["park, seed 2: late"], ["first.html"])
    with pytest.raises(AnalysisError, match="seed 3: died"):
        results.compare()
    other = Results(samples([0.1, 0.2])).compare(results, metrics="ratio")
    assert [row.metric.key for row in other.comparisons[0].rows] == ["ratio"]
    assert other.diagnostics[0].code == "excluded-runs"


def test_the_overview_has_the_means_of_each_setting():
    numbers = {"ratio": 0.5, "ratio_all": 0.25, "latency_median": 0.02, "bytes_per_delivery": 300}
    results = Results(samples([numbers]) + samples([1.0, 1.0], {"node.reconcile": "path"}))
    first, second = results.overview().to_numpy().tolist()
    assert (first, second[:3]) == (["timed", 1, "50.0 %", "25.0 %", "20.0 ms", "300 B"], ["path", 2, "100.0 ± 0.0 %"])


def test_a_run_is_selected_by_its_file_or_by_the_files_family():
    runs = samples([1, 1], {"mobility.trace": "walk-{seed}.csv"})
    results = Results([replace(run, files={"mobility.trace": f"walk-{run.seed}.csv"}) for run in runs])
    assert [run.seed for run in results.where(trace="walk-2.csv").runs] == [2]
    assert len(results.where(trace="walk-{seed}.csv")) == 2


def test_the_default_panels_leave_out_a_metric_that_some_panel_lacks():
    runs = samples([{"airtime_per_delivery": math.nan}]) + samples([1], {"radio.range": 200.0})
    assert [(chart.metric.key, chart.panel) for chart in Results(runs).charts(panels="range")] == [
        (key, f"range = {radius} m") for key in ("ratio", "latency_mean") for radius in (150, 200)
    ]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"over": "weather"}, "over: give one of time"),
        ({"over": "time", "x": "range"}, "and no x"),
        ({"cdf": True, "x": "range"}, "each make a figure without"),
        ({"cdf": True, "phases": "repairs"}, "each make a figure without"),
        ({"phases": "repairs", "over": "time"}, "each make a figure without"),
    ],
)
def test_options_of_a_figure_that_contradict_each_other_are_refused(options, message):
    with pytest.raises(AnalysisError, match=message):
        Results(samples([1])).plot(**options)
