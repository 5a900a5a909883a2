"""Grouping runs into settings, and means over their seeds."""

import numpy as np
import pytest

from roamcast.analysis import AnalysisError, Results, load
from roamcast.analysis.comparison.groups import check_runs
from roamcast.analysis.io.catalog import flatten
from roamcast.diagnostics import Diagnostic
from tests.analysis.support.summaries import samples, write_grid


@pytest.mark.parametrize(
    "first, second, labels",
    [
        ({"run.capture": True}, {"run.capture": False, "run.name": "other"}, [""]),
        (
            {"node.lease": 30, "node.strategy": "event"},
            {"node.lease": 5, "node.strategy": "leased"},
            ["event", "leased"],
        ),
        ({"workload.roam": [3]}, {"workload.roam": [], "middleware.system": "mqtt"}, ["roamcast", "mqtt"]),
        ({"mobility.speed": [1.0, 2.0]}, {"mobility.speed": [5.0, 9.0]}, ["speed=[1, 2]", "speed=[5, 9]"]),
        (flatten({"faults": []}), flatten({"faults": [{"at": 3}]}), ["no faults", "faults"]),
        ({"workload.log": "a" * 99}, {"workload.log": "b" * 99}, ["setting 1", "setting 2"]),
    ],
)
def test_labels(first, second, labels):
    assert list(Results(samples([1], first) + samples([1], second)).settings()) == labels


def test_a_summary_never_mixes_settings():
    with pytest.raises(AnalysisError, match="the runs differ in radio.range"):
        Results(samples([1]) + samples([1], {"radio.range": 200.0})).summary()


def test_a_repeated_seed_is_one_sample():
    summary = Results(samples([0.5, 1.0]) + samples([0.7])).summary()
    assert summary.estimate("ratio") == pytest.approx((0.8, 12.7062 * 0.2, 2), rel=1e-4)
    assert "same seed" in summary.warnings[0]


def test_delivery_has_an_interval_over_seeds_and_averages_no_setting(tmp_path):
    write_grid(tmp_path)
    row = load(tmp_path).where(label="old").delivery(by="churn.uptime").iloc[0]
    assert (row.churn_uptime, row.runs, row.repetitions) == (20, 3, 3)
    assert (row.ratio, row.ratio_high) == pytest.approx((0.54, 0.54 + 4.30265 * 0.01 / 3**0.5))
    with pytest.raises(AnalysisError, match="node.reconcile: found several values in one mean"):
        load(tmp_path).delivery(by="churn.uptime")
    assert len(load(tmp_path).delivery()) == 6


def test_where_selects_by_value_and_explains_a_miss(tmp_path):
    write_grid(tmp_path)
    results = load(tmp_path)
    assert len(results.where({"churn.uptime": {20, 30}}, label="new")) == 6
    with pytest.raises(AnalysisError, match="no run has the value 5; give one of 20; 30; 60"):
        results.where(uptime=5)
    with pytest.raises(AnalysisError, match="did you mean churn.uptime"):
        results.where(churn_uptim=5)


def test_warnings_of_many_runs_are_condensed():
    shared = Diagnostic("unused-key", "node.lease", "unused")
    runs = [
        samples(
            [1], first_seed=n, diagnostics=[shared, Diagnostic("congestion", "", f"{n} drops")], version=f"0.{n % 2}"
        )[0]
        for n in range(100)
    ]
    first, second, *_, more, versions = warnings = Results(runs).warnings
    assert len(warnings) == 6
    assert first == shared
    assert second.key == "park, seed 0"
    assert "97 more" in more.message
    assert "different versions" in versions.message


def test_where_takes_lists_and_numpy_values():
    results = Results([samples([1], {"mobility.area": [n, 9.0], "node.on": n > 1}, first_seed=n)[0] for n in (1, 2, 3)])
    assert len(results.where(seed=[1, 3])) == len(results.where(seed=range(1, 3))) == 2
    assert len(results.where(area=[2, 9])) == len(results.where(seed=np.int64(2))) == 1
    assert len(results.where(on=np.True_)) == 2


def test_grouping_by_a_metric_suggests_a_key(tmp_path):
    write_grid(tmp_path)
    with pytest.raises(AnalysisError, match="host_churn: is a metric.*churn.uptime"):
        load(tmp_path).delivery(by="host_churn")


def test_results_compare_with_other_results():
    table = Results(samples([0.5, 0.6])).compare(Results(samples([0.7, 0.9]))).differences()
    assert table.set_index("key").difference["ratio"] == pytest.approx(0.25)


@pytest.mark.parametrize(
    "key, values, shown",
    [
        ("mobility.speed", [[1.0, 1.0], [10.0, 10.0]], [1, 10]),
        ("mobility.speed", [[1.0, 1.0], [1.0, 10.0]], [[1, 1], [1, 10]]),
        ("mobility.area", [[50.0, 50.0], [90.0, 90.0]], [[50, 50], [90, 90]]),
    ],
)
def test_a_fixed_speed_is_a_number_in_the_table_of_delivery(key, values, shown):
    results = Results([run for value in values for run in samples([1], {key: value})])
    assert list(results.delivery(by=key).iloc[:, 0]) == shown


def test_the_runs_that_left_the_tree_share_one_note():
    runs = samples([1])
    for seed in (2, 3):
        runs += samples(
            [1], first_seed=seed, diagnostics=[Diagnostic("left-tree", "", f"it left at {seed}0 s", "keep it")]
        )
    [note] = check_runs(runs)
    assert note.text == "2 of 3 runs gave up the tree. With seed 2, for example, it left at 20 s; keep it"


@pytest.mark.parametrize(("lease", "keys"), [(30, []), (5, ["park, seed 1 and 1 more: node.lease"])])
def test_a_key_that_other_runs_use_with_the_same_value_is_not_unused(lease, keys):
    unused = samples([1, 1], {"node.lease": 30}, diagnostics=[Diagnostic("unused-key", "node.lease", "unused")])
    assert [warning.key for warning in check_runs(unused + samples([1], {"node.lease": lease}))] == keys


def test_an_ambiguous_name_means_the_key_that_varies():
    runs = [run for count in (5, 9) for run in samples([1], {"hosts.count": 20, "workload.flows.count": count})]
    assert Results(runs).where(count=9).runs == runs[1:]
    with pytest.raises(AnalysisError, match="count: matches several keys; did you mean hosts.count or workload"):
        Results(runs[:1]).where(count=5)


def test_keys_that_cannot_affect_a_metric_make_no_setting():
    keys = ["run.journal", "run.fidelity.lag", "run.ignore_warnings"]
    assert len(Results(samples([1], dict.fromkeys(keys, 1)) + samples([1], dict.fromkeys(keys, 2))).settings()) == 1
