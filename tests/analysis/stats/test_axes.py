"""The default axis and lines of a figure, and `roamcast plot`."""

import pytest

from roamcast.analysis import Results, load
from tests.analysis.support.summaries import samples, write_grid
from tests.support.command import here


@pytest.fixture
def results(tmp_path):
    write_grid(tmp_path)
    return load(tmp_path)


def test_the_numeric_key_is_the_axis_and_labels_name_the_lines(results):
    chart = results.chart()
    assert (chart.x, chart.xlabel, list(chart.points.line.unique())) == ("churn.uptime", "uptime (s)", ["old", "new"])
    assert list(chart.points["mean"]) == pytest.approx([0.54, 0.55, 0.58, 0.56, 0.57, 0.6])
    assert list(results.chart(against="old").points["mean"]) == pytest.approx([0.02] * 3)
    assert list(results.chart(x="host_churn").points.x) == [5, 4, 3] * 2


def test_lines_can_be_grouped_by_any_key(results):
    points = results.chart(by="uptime").points
    assert set(points.line) == {"uptime=20", "uptime=30", "uptime=60"}
    assert set(points.x) == {"old", "new"}


def test_runs_without_churn_are_drawn_at_zero_churn():
    runs = [
        samples([{"ratio": 1, "host_churn": rate}], churn | {"radio.range": radius})[0]
        for radius in (100.0, 200.0, 300.0)
        for rate, churn in ((0, {}), (2, {"churn.uptime": 30.0}))
    ]
    assert list(Results(runs).chart(x="host_churn").points.x) == [0, 2] * 3
    assert Results(runs).chart(x="range", by="world").averaged == ["churn.uptime"]
    assert list(Results(runs[:1]).chart().points.x) == ["park"]


@pytest.mark.extended
def test_the_command_writes_into_the_studys_folder(results, tmp_path):
    result = here("plot", tmp_path, cwd=tmp_path.parent)
    assert "6 points, 3 seeds each" in result.stdout, result.stderr
    assert {path.suffix for path in tmp_path.glob("figure-ratio.*")} == {".svg", ".pdf", ".png", ".csv"}


@pytest.mark.parametrize(
    "options, message",
    [
        (["--metric", "ration"], "ration: unknown metric"),
        (["--metric", "signal_median"], "signal_median: no run has a value"),
        (["--x", "uptim"], "uptim: not a scenario key"),
        (["--x", "uptime", "--over", "time"], "--over: not allowed with"),
        (["--against", "nobody"], "nobody: neither a line nor a value"),
        (["--where", "uptime"], "--where: found"),
    ],
)
def test_bad_options_write_nothing(results, tmp_path, options, message):
    result = here("plot", ".", *options, cwd=tmp_path)
    assert result.returncode == 2
    assert result.stderr.startswith(f"roamcast: {message}")
    assert not list(tmp_path.glob("figure*"))


def test_each_line_has_its_own_measured_positions():
    runs = [
        samples([{"link_churn": speed * 100 / radius}], {"mobility.speed": speed, "radio.range": radius})[0]
        for radius in (100.0, 200.0)
        for speed in (2.0, 20.0)
    ]
    assert list(Results(runs).chart(x="link_churn").points.x) == [2, 20, 1, 10]
