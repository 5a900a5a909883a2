"""A run that two studies share belongs to both, and counts once in a mean, an interval or a test."""

from dataclasses import replace

import pytest

from roamcast.analysis import Results
from roamcast.analysis.io import catalog
from tests.analysis.support.summaries import samples


def point(uptime, downtime, ratios):
    return samples(ratios, {"churn.uptime": uptime, "churn.downtime": downtime})


def named(runs, study, setting):
    return [replace(run, study=study, study_folder=study, setting=setting) for run in runs]


@pytest.fixture(params=["in order", "reversed"])
def results(request):
    shared = point(30.0, 5.0, [0.5, 0.6, 0.9])
    first = named(point(60.0, 5.0, [0.7, 0.9, 1.0]), "up", "calm") + named(shared, "up", "usual")
    second = named(shared[:2], "down", "base") + named(point(30.0, 10.0, [0.1, 0.3]), "down", "slow")
    return Results(first + second if request.param == "in order" else second + first)


def test_each_study_keeps_its_points_and_labels(results):
    assert len(results) == 8
    assert set(results.where(study="up").settings()) == {"calm", "usual"}
    assert set(results.where(study="down").settings()) == {"base", "slow"}
    assert set(results.settings()) == {"calm", "base | usual", "slow"}
    assert len(results.where(label="base")) == 2
    table = results.delivery(by=["study", "uptime", "downtime"]).set_index(["study", "churn_uptime", "churn_downtime"])
    assert (table.runs["up", 30, 5], table.runs["down", 30, 5]) == (3, 2)
    panels = {chart.panel: len(chart.points) for chart in results.charts("ratio", panels="study")}
    assert panels == {"up": 2, "down": 2}


def test_a_mean_over_both_counts_a_shared_run_once(results):
    shared = results.where(uptime=30, downtime=5)
    [row] = shared.delivery().itertuples()
    assert (row.runs, row.ratio) == (3, pytest.approx(2 / 3))
    assert list(shared.overview().runs) == [3]
    assert not shared.summary().warnings
    assert sorted(results.chart().points["runs"]) == [2, 3, 3]
    [comparison] = results.compare("uptime", metrics="ratio").comparisons
    assert (len(comparison.left.runs), len(comparison.right.runs), comparison.rows[0].runs) == (3, 3, 3)


@pytest.mark.extended
def test_the_report_of_both_has_each_run_once(results, tmp_path):
    results.write_report(tmp_path / "report.html")
    assert "3 settings, 8 runs" in (tmp_path / "report.html").read_text()


def test_a_shared_seed_has_no_extra_weight_in_its_file():
    files = [samples([0.0, 1.0], {"mobility.trace": name}) for name in "abc"]
    runs = [run for file in files for run in named(file, "all", "one")] + named(files[0][:1], "part", "one")
    assert list(Results(runs).delivery(by="world").ratio) == [0.5]
    assert list(Results(runs).chart(x="range").points["mean"]) == [0.5]


def test_one_end_of_a_range_does_not_split_a_shared_setting():
    shared = samples([0.5, 0.6], {"mobility.speed": [1.0, 5.0]})
    varied = {"mobility.maxspeed": 5.0}
    first = [replace(run, keys=varied | run.keys, study_values=varied) for run in named(shared[:1], "fast", "5")]
    assert len(Results(catalog.combine([first, named(shared, "far", "150")])).settings()) == 1
