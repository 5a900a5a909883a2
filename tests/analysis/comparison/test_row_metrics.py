"""Tests and figures over the rows of a study's tables, against pandas and SciPy."""

import shutil

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import roamcast
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support import small_study
from tests.analysis.support.simulated import simulate
from tests.support.command import here

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    return small_study.copy(tmp_path_factory) / "studies/small"


@pytest.fixture(scope="module")
def results(study):
    return roamcast.load(study)


def rows(results, table, query="in_window"):
    settings = results.to_pandas("run_settings", ["run_id", "seed", "node_reconcile"])
    return results.to_pandas(table).merge(settings).query(query)


def by_run(frame, values, statistic):
    return values.groupby([frame["seed"], frame["node_reconcile"]]).agg(statistic).unstack()


@pytest.mark.parametrize(
    ("key", "query", "value", "statistic"),
    [
        ("repairs.reconciliation_bytes", "in_window", "reconciliation_bytes", "mean"),
        ("repairs.detection:median", "in_window", "noticed - lost", "median"),
        ("handoffs.transfer:max", "in_window", "served - attached", "max"),
        ("disruptions.seconds:sum", "in_window and kind != 'startup'", "seconds", "sum"),
        ("disruptions.seconds:kind=link:min", "in_window and kind == 'link'", "seconds", "min"),
        ("outcomes.latency:p95", "not local and not node_down", "latency", lambda values: values.quantile(0.95)),
    ],
)
def test_a_column_gets_the_paired_test_over_its_runs(results, key, query, value, statistic):
    frame = rows(results, key.partition(".")[0], query)
    expected = by_run(frame, frame.eval(value), statistic)
    test = stats.ttest_rel(expected["informed"], expected["strawman"])
    [row] = results.compare(metrics=key).differences().itertuples()
    assert len(frame) > 2 * row.runs == 6
    assert [row.left, row.right] == pytest.approx(list(expected[["strawman", "informed"]].mean()))
    assert [row.p, row.low, row.high] == pytest.approx([test.pvalue, *test.confidence_interval()])
    [point] = results.chart(key, against="reconcile=strawman").points.itertuples()
    assert [point.low, point.high] == pytest.approx([row.low, row.high])


def test_the_rows_are_those_of_the_built_in_metrics(results):
    keys = ["outcomes.in_time", "disruptions.count", "disruptions.count:kind=startup:in_window=true:in_window=false"]
    runs = results.metrics(keys)
    assert list(runs[keys[0]]) == pytest.approx(list(runs["ratio"]))
    assert list(runs[keys[1]]) == list(runs["disruptions"])
    assert set(runs[keys[2]]) == {1}


def test_a_start_up_counts_only_on_request(tmp_path):
    run = simulate(tmp_path, {}, [[0, 0], [100, 0], [5000, 0]])  # The last host never joins.
    analyse_run(run)
    keys = ["disruptions.count", "disruptions.count:kind=partition", "disruptions.count:kind=startup"]
    assert roamcast.load(run).metrics(keys)[keys].to_numpy().tolist() == [[1, 1, 1]]


def test_rows_without_a_value_are_counted_in_a_note(results):
    pairs = rows(results, "outcomes", "not local and not node_down")
    note = f"of {len(pairs):,} rows, null ones are left out: {pairs['latency'].isna().sum()} for latency"
    assert note in str(results.compare(metrics="outcomes.latency"))
    assert note in str(results.chart("outcomes.latency", cdf=True).warnings)


@pytest.mark.parametrize(("table", "column"), [("repairs", "seconds"), ("outcomes", "meters")])
def test_a_distribution_is_the_mean_of_those_of_the_runs(results, table, column):
    line = results.chart(f"{table}.{column}", cdf=True).points.query("line == 'reconcile=informed'")
    frame = rows(results, table, "in_window" if table == "repairs" else "not local and not node_down")
    samples = [own for _, own in frame.query("node_reconcile == 'informed'").groupby("seed")[column]]
    shares = np.array([stats.ecdf(own).cdf.evaluate(line["x"]) for own in samples])
    half = stats.t.ppf(0.975, 2) * stats.sem(shares)
    assert list(line["mean"]) == pytest.approx(list(shares.mean(axis=0)))
    assert list(line["low"]) == pytest.approx(list(np.maximum(shares.mean(axis=0) - half, 0)))
    assert (line["x"].max(), line["mean"].max()) == (max(map(max, samples)), 1)


def test_phases_are_stacked_in_their_order(results):
    episodes = results.to_pandas("disruptions", ["run_id", "id", "search_seconds", "no_path_seconds"])
    frame = rows(results, "handoffs").merge(episodes.rename(columns={"id": "disruption"}), how="left")
    waited = frame.eval("attached - noticed > search_seconds + 0.01")
    assert waited.any()
    assert (frame["no_path_seconds"][waited] > 0).all()
    frame["rejoining"] = frame.eval("attached - noticed").clip(upper=frame["search_seconds"])
    phases = ["noticed - lost", "rejoining", "served - attached"]
    expected = [by_run(frame, frame.eval(phase), "median")["informed"].mean() for phase in phases]
    [axes] = results.plot(phases="handoffs:median").axes
    bars = [bar for bar in axes.patches if bar.get_center()[1] == pytest.approx(1)]
    assert [label.get_text() for label in axes.get_yticklabels()] == ["strawman", "informed"]
    assert axes.get_xlabel() == "median phases of handoffs (ms)"
    assert [bar.get_x() + bar.get_width() for bar in bars] == pytest.approx(list(1000 * np.cumsum(expected)))


def test_meters_agree_with_the_positions(results):
    run = results.where(run_id=results.runs[0].run_id)
    places = dict(list(run.to_pandas("positions").groupby("node")))
    for pair in run.to_pandas("outcomes").itertuples():
        ends = [
            [np.interp(pair.published, places[host]["t"], places[host][axis]) for axis in "xy"]
            for host in (pair.source, pair.node)
        ]
        assert pair.meters == pytest.approx(np.linalg.norm(np.subtract(*ends)), abs=14)  # both may turn in a second
    assert run.to_pandas("outcomes")["meters"].max() > 150


def test_delivery_over_meters(results, spark):
    near = rows(results, "outcomes", "not local and not node_down and 100 <= meters < 150")
    points = results.chart("ratio", over="meters").points.set_index(["line", "x"])
    expected = by_run(near, near["in_time"], "mean")["informed"].mean()
    assert points.loc[("reconcile=informed", "100 to 150"), "mean"] == pytest.approx(expected)


def test_the_commands_write_figures_and_a_table(study, tmp_path):
    for options in (["--phases"], ["--cdf", "--metric", "repairs.seconds:cause=radio"]):
        here("plot", study, *options, "--out", ".", cwd=tmp_path).check_returncode()
    assert set(pd.read_csv(tmp_path / "figure-phases-disruptions.csv")["line"]) >= {"detection", "cleanup"}
    assert (tmp_path / "figure-repairs-seconds-cause-radio-cdf.pdf").is_file()
    here("compare", study, "--metric", "repairs.control_bytes", "--out", "table.tex", cwd=tmp_path).check_returncode()
    assert "paired t-test" in (tmp_path / "table.tex").read_text()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"metric": "repair.seconds"}, "give a column of repairs"),
        ({"metric": "repairs.second"}, "no numeric column second; give seconds"),
        ({"metric": "control_bytes"}, "needs its table; give disruptions.control_bytes or repairs"),
        ({"metric": "repairs.seconds:medain"}, 'found "medain"'),
        ({"metric": "repairs.seconds:node=ann"}, "give a number"),
        ({"metric": "repairs.seconds:cause=raido"}, "no run has such a row"),
        ({"metric": "ratio", "cdf": True}, "one value per run"),
        ({"metric": "repairs.seconds:max", "cdf": True}, "leave out max"),
        ({"cdf": True, "against": "informed"}, "without"),
        ({"phases": "outcomes"}, "has no phases"),
        ({"phases": "repairs", "metric": "ratio"}, "takes the place of a metric"),
    ],
)
def test_mistakes_are_named(results, options, message):
    with pytest.raises(roamcast.AnalysisError, match=message):
        results.plot(**options)


def test_a_deleted_table_is_not_taken_for_an_empty_one(study, tmp_path):
    shutil.copytree(study, tmp_path / "copy", ignore=shutil.ignore_patterns("repairs"))
    with pytest.raises(roamcast.AnalysisError, match="without the table repairs"):
        roamcast.load(tmp_path / "copy").compare(metrics="repairs.count")


@pytest.mark.parametrize("name", ["handoff", "Handofs"])  # the first is a kind of record, which the study lacks
def test_a_mistyped_table_gets_a_suggestion(results, name):
    with pytest.raises(roamcast.AnalysisError, match="did you mean handoffs"):
        results.to_pandas(name)
