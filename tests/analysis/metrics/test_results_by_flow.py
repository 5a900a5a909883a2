"""Two flows with their own start, rate and size, and their results by flow and over time."""

import re

import pytest

from roamcast import analysis, topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.experiments.studies.backends import measure_scenario
from tests.support.inputs.scenarios import SCENARIOS
from tests.support.runs import run

TWO_FLOWS = SCENARIOS / "two-flows.toml"
pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    path = run(TWO_FLOWS, tmp_path_factory.mktemp("flows") / "run")
    analyse_run(path, report=True)
    return analysis.load(path)


def test_both_flows_arrive_and_have_their_own_results(results):
    summary = results.summary()
    assert (summary["delivered"], summary["expected"]) == (80, 80)
    flows = results.flows()
    columns = ["source", "node", "expected", "delivered", "goodput"]
    assert flows[columns].values.tolist() == [[0, 2, 40, 40, 40 * 512 * 8 / 40], [2, 1, 40, 40, 40 * 64 * 8 / 20]]
    assert flows.latency_mean.mean() == pytest.approx(summary["latency_mean"])
    assert flows.latency_mean[0] > 2 * flows.latency_mean[1]
    assert re.search(r"2 to 1 +40 +40 +100.0 %", summary.table(brief=True))
    assert "<td>2 to 1</td><td>40</td><td>40</td>" in (results.runs[0].path / "report.html").read_text()


def test_goodput_delay_and_jitter_are_charted_over_time(results, spark):
    goodput, delay, jitter = (
        chart.points["mean"] for chart in results.charts(["goodput", "latency_mean", "jitter"], over="time")
    )
    assert list(goodput) == [512 * 8] * 4 + [512 * 8 + 2 * 64 * 8] * 4
    outcomes = results.to_pandas("outcomes").sort_values("published")
    outcomes["change"] = outcomes.groupby("source").latency.diff().abs()
    means = outcomes.groupby(outcomes.published // 5)[["latency", "change"]].mean()
    assert list(delay) == pytest.approx(list(means.latency))
    assert list(jitter) == pytest.approx(list(means.change))


def test_a_period_without_events_has_a_goodput_of_zero(tmp_path, spark):
    path = run(TWO_FLOWS, tmp_path / "run", workload__flows=[{"pairs": [[0, 1]], "at": 45, "payload": 100}])
    analyse_run(path)
    assert list(analysis.load(path).chart("goodput", over="time").points["mean"]) == [0] * 7 + [800]


def test_two_flows_between_the_same_hosts_stay_apart():
    tables = [{"pairs": [[0, 2]], "at": 10.5, "every": every} for every in (1, 2)]
    flows = measure_scenario(topologies.load(TWO_FLOWS, {"workload.flows": tables}))["flows"]
    assert [(flow["kind"], flow["delivered"]) for flow in flows] == [("flows[0]", 40), ("flows[1]", 20)]
