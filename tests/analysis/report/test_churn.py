"""The report's section on churn, and the ratios over all subscribers."""

import re
from collections import Counter

import pandas as pd
import pytest

from roamcast.analysis.live.server import list_runs
from roamcast.analysis.metrics.flows import by_flow
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import flow_table, html
from roamcast.analysis.report.churn import Churn, find_churn
from roamcast.analysis.report.event_traces import SUBSCRIBER_DOWN, ticks, trace_events
from roamcast.analysis.report.text import format_seconds
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.pages import cells, drawn
from tests.analysis.support.simulated import crashes, link_break, simulate


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    return analyse_run(crashes(tmp_path_factory.mktemp("churn")), report=True)


@pytest.fixture(scope="module")
def page(result):
    return (result.run.path / "report.html").read_text()


@pytest.fixture(scope="module")
def pairs(result):
    return result.tables.read("outcomes").to_pandas().query("not local")


@pytest.mark.extended
def test_the_chart_has_each_down_time_and_each_lost_pair(result, page, pairs):
    data = drawn(page, f"{result.run.name}-churn")
    down = data[data["what"] == "down"]
    assert down[["host", "from_s", "until_s"]].values.tolist() == [[2, 8, 11], [2, 17, 20], [3, 12, 14]]
    lost = pairs[~pairs["in_time"]]
    bins = data[data["what"] == "lost"].astype({"pairs": int})
    assert bins["pairs"].sum() == len(lost) > 20
    for host, start, end, count in bins[["host", "from_s", "until_s", "pairs"]].values:
        assert count == len(lost.query("node == @host and @start - 1e-6 <= published < @end - 1e-6"))


def test_the_table_has_the_hosts_with_the_most_losses_first(page, pairs):
    lost = (~pairs["in_time"]).groupby(pairs["node"]).sum()
    rows = cells(page.partition('id="churn-hosts"')[2], "sortable")
    assert [(row[:3], row[4]) for row in rows] == [(["2", "2", "6.0"], str(lost[2])), (["3", "1", "2.0"], str(lost[3]))]


def test_each_ratio_has_that_over_all_subscribers_beside_it(result, page, pairs):
    ratios = pairs.groupby("node")["in_time"].mean()
    expected = [f"{100 * ratio:.1f} %" for ratio in ratios]
    assert [row[-1] for row in cells(page.partition("By subscriber")[2], "")] == expected
    assert len(set(expected)) == 3
    over_time = drawn(page, f"{result.run.name}-delivery")
    assert over_time[["expected_all", "delivered_all"]].sum().tolist() == [len(pairs), pairs["in_time"].sum()]
    flows = by_flow(result.tables.read("outcomes"), result.run.window, result.run.grace)
    header, *rows = flow_table.cells(flows.to_dict("records"), {})
    assert [row[header.index("ratio, all")] for row in rows] == expected
    [entry] = list_runs(result.run.path.parent)
    assert (entry.ratio, entry.ratio_all) == (pairs.query("not node_down")["in_time"].mean(), pairs["in_time"].mean())


@pytest.mark.extended
def test_the_ratio_to_the_bound_over_all_subscribers_names_that_bound(page, pairs):
    bound, ratio = re.search(r"Over all subscribers it is (.*?)\s%, and the ratio to that (.*?)\s%", page).groups()
    assert float(bound) == pytest.approx(100 * pairs["bound"].notna().mean(), abs=0.05)
    assert float(bound) * float(ratio) == pytest.approx(1e4 * pairs["in_time"].mean(), rel=0.002)


def test_the_timeline_has_the_losses_of_hosts_that_were_down(result, pairs):
    data, _ = trace_events(result)
    lost = len(pairs.query("node_down and not in_time"))
    assert (data["reasons"][0]["name"], data["reasons"][0]["count"]) == (SUBSCRIBER_DOWN, lost)
    assert [loss["reason"] for loss in data["losses"]].count(SUBSCRIBER_DOWN) == lost


@pytest.mark.extended
def test_a_loss_just_after_a_restart_keeps_its_own_cause(tmp_path):
    faults = [{"at": 8, "action": "crash", "host": 1}, {"at": 12, "action": "start", "host": 1}]
    run = {"duration": 20, "warm_up": 7, "grace": 3, "deadline": 1}
    positions = [[0, 0], [50, 0]]
    path = simulate(
        tmp_path, {"strategy": "flood"}, positions, {"every": 0.1}, run=run, faults=faults, radio={"loss": 0.3}
    )
    result = analyse_run(path)
    lost = result.tables.read("outcomes").to_pandas().query("not in_time")
    lost = lost.assign(is_down=lost["reason"] == SUBSCRIBER_DOWN)
    down, started, up = map(len, map(lost.query, ["is_down", "node_down and not is_down", "not node_down"]))
    assert min(down, started, up) > 0
    data, _ = trace_events(result)
    expected = lost["reason"].fillna(SUBSCRIBER_DOWN).value_counts().to_dict()
    assert {reason["name"]: reason["count"] for reason in data["reasons"]} == expected
    assert Counter(loss["reason"] for loss in data["losses"]) == expected
    assert re.search(
        f"{down} because .*, {started} for other reasons .* {up} at hosts that stayed up", html.render(result)
    )


@pytest.mark.extended
def test_a_host_that_starts_late_is_down_until_then(tmp_path):
    changes = [(2, "start", 2), (9, "start", 1), (12, "crash", 1)]  # Host 2 is still a part of the start-up.
    faults = [{"at": at, "action": action, "host": host} for at, action, host in changes]
    run = {"duration": 14, "warm_up": 7, "grace": 1, "deadline": 1}
    churn = find_churn(analyse_run(simulate(tmp_path, {}, [[0, 0], [50, 0], [0, 50]], run=run, faults=faults)))
    assert churn.down.values.tolist() == [[1, 0, 9], [2, 0, 2], [1, 12, 14]]
    assert [(row["node"], row["times"], row["seconds"]) for row in churn.by_host()] == [(1, 1, 11), (2, 0, 2)]


@pytest.mark.extended
def test_a_run_whose_hosts_stay_up_has_no_churn(tmp_path):
    assert find_churn(analyse_run(link_break(tmp_path))) is None


def test_hosts_rank_by_their_losses_and_then_by_their_time_down_and_unaffected_ones_are_left_out():
    down = frame("node start end", (1, 0.0, 2.0), (2, 5.0, 8.0), (2, 10.0, 14.0))
    counts = frame("node bin expected_all delivered_all", (0, 0.0, 4, 4), (3, 0.0, 4, 3), (3, 5.0, 6, 2))
    hosts = Churn(down, pd.Series({2: 2}), counts).by_host()
    assert [(row["node"], row["times"], row["seconds"], row["lost"]) for row in hosts] == [
        (3, 0, 0, 5),
        (2, 2, 7, 0),
        (1, 0, 2, 0),
    ]


@pytest.mark.extended
def test_a_loss_after_a_restart_names_the_hosts_disruption_and_the_part_return(tmp_path):
    faults = [{"at": 8, "action": "crash", "host": 2}, {"at": 10, "action": "start", "host": 2}]
    run = {"duration": 16, "warm_up": 7, "grace": 1, "deadline": 1}
    node = {"strategy": "subscription", "backfill_window": 0}
    result = analyse_run(simulate(tmp_path, node, publish={"every": 0.05}, run=run, faults=faults))
    [crash] = result.disruptions.query("kind == 'host'").itertuples()
    losses = [loss for loss in trace_events(result)[0]["losses"] if loss["t"] >= ticks(crash.restarted)]
    assert {(loss["disruption"], loss["part"]) for loss in losses} == {(crash.id, "return")}
    assert f"return {format_seconds(crash.return_seconds)}" in html.render(result)
