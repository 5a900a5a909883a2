"""The views that recompute delivery, delay and churn from the records give the same as the kernels."""

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis import load
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.support import reference
from tests.analysis.support.field_runs import walk_with_a_third_device
from tests.analysis.support.rundirs import Log
from tests.support.command import here

PAIR = ["run_id", "event", "node", "client"]


def churn_scenario(seed):
    """Return six hosts that crash, stop and restart, with overlapping subscriptions that come and go."""
    filters = ['kind prefix "te"', "value > 30", 'kind = "temp" and value <= 30', 'kind != "temp"']
    return {
        "run": {"duration": 30, "warm_up": 4, "grace": seed % 3 * 0.3, "deadline": 2, "capture": False, "seed": seed},
        "hosts": {"count": 6},
        "mobility": {"area": [300, 300], "speed": [4, 16], "pause": [0, 2]},
        "radio": {"loss": 0.1},
        "node": {"strategy": "flood" if seed % 4 == 0 else "subscription"},
        "churn": {"uptime": 3 + seed, "downtime": 1 + seed % 5, "crash_share": 0.5},
        "faults": [{"at": 15, "host": 5, "action": action} for action in ("stop", "start")],
        "workload": {
            "catch_up": seed % 2 == 1,
            "subscribe": [
                {"hosts": [0, 5], "filter": 'kind = "temp"'},
                {"filters": filters[:2], "pick": 1, "on": 4, "off": 3},
                {"filters": filters[2:], "pick": 1, "at": 3, "on": 4.5, "off": 1.5},
            ],
            "publish": [
                {"hosts": [5], "every": 1, "event": {"kind": "temp", "value": 30}},
                {"every": 3, "event": {"kind": "wind", "value": 40.5}},
                {"every": 5, "lifetime": 0.5, "event": {"kind": "text"}},
            ],
        },
    }


def write_departure(path):
    log = Log(2, 30.0, deadline=2.0)
    log.up(0, 1)
    log.contact(0, 1, 0.0, 10.0)
    log.subscribe(1, 0.0, "app", [], "a" * 16)
    log.add(-1, 10.0, "host_down", host=1, cause="stop")
    log.add(-1, 10.0, "host_absent", host=1, seconds=20.0)
    log.add(-1, 10.0, "host_left", host=1)
    for number, t in enumerate((5.0, 9.0, 20.0), start=1):
        log.publish(0, t, f"0.1.{number}", {})
    return log.write(path)


@pytest.fixture(scope="module")
def results(tmp_path_factory, spark):
    """Churn runs, one with a deadline beyond its end, a car that leaves, and a killed run with roaming clients."""
    folder = tmp_path_factory.mktemp("churn")
    for seed in range(1, 21):
        analyse_run(runner.run(topologies.build(churn_scenario(seed)), folder / f"s{seed}"))
    unlimited = churn_scenario(21)
    unlimited["run"] |= {"deadline": 100, "window": [4, 30]}
    analyse_run(runner.run(topologies.build(unlimited), folder / "unlimited"))
    analyse_run(write_departure(folder / "road"))
    analyse_run(reference.extract("roaming", folder))
    return load(folder)


def assert_same_rows(view, kernels, key):
    view, kernels = (frame[view.columns].set_index(key).sort_index() for frame in (view, kernels))
    pd.testing.assert_frame_equal(view, kernels, check_dtype=False, rtol=1e-9, atol=1e-12)


@pytest.mark.expensive
def test_the_views_equal_the_kernels(results, request):
    request.addfinalizer(results.table("expected_pairs").cache().unpersist)  # two more views read it
    pairs = results.to_pandas("expected_pairs")
    assert_same_rows(pairs, results.to_pandas("outcomes"), PAIR)
    assert pairs[pairs.node_down].run_id.nunique() >= 20
    assert pairs[~pairs.local].groupby(["node_down", "in_time"]).ngroups == 4
    for view in ("delivery_ratio", "delay", "churn"):
        assert_same_rows(results.to_pandas(view), results.metrics(), "run_id")


@pytest.fixture(scope="module")
def slow_run(tmp_path_factory, spark):
    """A run with a deadline of 5 s, in which the two matching events of three take 1 s and 3 s."""
    log = Log(2, 30.0, deadline=5.0)
    log.up(0, 1)
    log.subscribe(1, 0.0, "app", [("value", ">", [0])], "a" * 16)
    for number, delay in enumerate((1, 3, 0), start=1):
        log.publish(0, 10.0, f"0.1.{number}", {"value": delay})
        if delay:
            log.deliver(1, 10.0 + delay, f"0.1.{number}", 1, 10.0)
    path = log.write(tmp_path_factory.mktemp("slow") / "run")
    analyse_run(path)
    return path


@pytest.mark.expensive
def test_other_views_follow_a_replaced_view(slow_run, tmp_path):
    shorter = "SELECT run_id, window_start, window_end, grace, 2 AS deadline, run_end FROM measurement"
    (tmp_path / "measurement.sql").write_text(shorter)
    query = "SELECT expected, ratio FROM delivery_ratio"
    result = here("sql", slow_run, query, "--view", "measurement.sql", "--format", "csv", cwd=tmp_path)
    assert result.stdout == "expected,ratio\n2,0.5\n"


@pytest.mark.expensive
def test_a_missing_view_file_gives_a_one_line_error(slow_run, tmp_path):
    result = here("sql", slow_run, "SELECT 1", "--view", "mine.sql", cwd=tmp_path)
    assert (result.returncode, result.stderr.count("\n")) == (2, 1)
    assert "mine.sql: No such file" in result.stderr


@pytest.mark.expensive
def test_any_query_can_match_filters(slow_run):
    query = "SELECT event, filter_matches(constraints, attributes) FROM published JOIN subscribed USING (run_id)"
    assert dict(load(slow_run).sql(query).collect()) == {"0.1.1": True, "0.1.2": True, "0.1.3": False}


@pytest.mark.expensive
def test_a_with_clause_may_use_the_name_of_an_unavailable_view(slow_run):
    assert load(slow_run).sql("WITH airtime AS (SELECT 7) SELECT * FROM airtime").collect() == [(7,)]


@pytest.mark.extended
def test_the_first_of_two_deliveries_decides_the_latency(tmp_path, spark):
    log = Log(2, 30.0, deadline=2.0)
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.subscribe(1, 0.0, "app", [], "a" * 16)
    log.publish(0, 5.0, "0.1.1", {})
    for t in (5.5, 9.0):
        log.deliver(1, t, "0.1.1", 1, 5.0)
    analyse_run(log.write(tmp_path / "run"))
    [pair] = load(tmp_path / "run").table("expected_pairs").collect()
    assert (pair.in_time, pair.latency) == (True, 0.5)


@pytest.mark.expensive
def test_the_churn_of_a_walk_has_its_power_cut_and_leaves_out_a_device_without_records(tmp_path, spark):
    analyse_run(walk_with_a_third_device(tmp_path / "walk", last_record=None))
    walk = load(tmp_path / "walk")
    assert_same_rows(walk.to_pandas("churn"), walk.metrics(), "run_id")
