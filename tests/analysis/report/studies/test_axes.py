"""The default axis and lines of a figure, and `roamcast plot`."""

import pandas as pd
import pytest
from matplotlib.figure import Figure

from roamcast.analysis import AnalysisError, Results, load
from roamcast.analysis.report import line_styles
from roamcast.analysis.report.studies.axes import chart_bins
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.summaries import pause_study, samples, write_grid
from tests.support.command import here


@pytest.fixture
def results(tmp_path):
    write_grid(tmp_path)
    return load(tmp_path)


def test_the_numeric_key_is_the_axis_and_labels_name_the_lines(results):
    chart = results.chart()
    assert (chart.x, chart.xlabel) == ("churn.uptime", "mean uptime (s)")
    assert list(chart.points.line.unique()) == ["old", "new"]
    assert list(chart.points["mean"]) == pytest.approx([0.54, 0.55, 0.58, 0.56, 0.57, 0.6])
    assert list(results.chart(against="old").points["mean"]) == pytest.approx([0.02] * 3)
    assert list(results.chart(x="host_churn").points.x) == [5, 4, 3] * 2


def test_settings_that_switch_mechanisms_off_are_the_axis():
    base = {"node.repair": True, "node.handoff": True, "node.backfill_window": 120.0}
    changes = {
        "all on": {},
        "no repair": {"node.repair": False},
        "no handoff": {"node.handoff": False},
        "no backfill": {"node.backfill_window": 0.0},
        "neither": {"node.backfill_window": 0.0, "node.repair": False},
    }
    runs = [run for label, keys in changes.items() for run in samples([0.5, 0.6], base | keys, setting=label)]
    assert list(Results(runs).chart().points.x) == list(changes)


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
    with pytest.raises(AnalysisError, match="churn.uptime: found several values in one mean"):
        Results(runs).chart(x="range", by="world")
    assert list(Results(runs[:1]).chart().points.x) == ["park"]


@pytest.mark.expensive
def test_the_command_writes_into_the_studys_folder(results, tmp_path):
    result = here("plot", tmp_path, cwd=tmp_path.parent)
    assert "6 points, 3 seeds each" in result.stdout, result.stderr
    assert {path.suffix for path in tmp_path.glob("figure-ratio.*")} == {".svg", ".pdf", ".png", ".csv"}


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    "options, message",
    [
        (["--metric", "ration"], "ration: unknown metric"),
        (["--metric", "signal_median"], "signal_median: no run has a value"),
        (["--x", "uptim"], "uptim: not a scenario key"),
        (["--x", "uptime", "--over", "time"], "--over: not allowed with"),
        (["--against", "nobody"], "nobody: neither a line nor a value"),
        (["--ylabel", "a", "--ylabel", "b"], "--ylabel: found 2 values"),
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


@pytest.mark.parametrize(
    "key, values, positions, label",
    [
        ("pause", [[0, 0], [10, 10]], [0, 10], "pause time (s)"),
        ("speed", [[1, 5], [1, 20]], [5, 20], "maximum speed (m/s)"),
        ("speed", [[1, 20], [5, 20]], [1, 5], "minimum speed (m/s)"),
        ("speed", [[1, 3], [5, 15]], [2, 10], "speed, middle of the range (m/s)"),
        ("speed", [[1, 9], [4, 6]], ["speed=[1, 9]", "speed=[4, 6]"], "mobility.speed"),
        ("area", [[500, 300], [900, 300]], [500, 900], "width of the area (m)"),
        ("area", [[1500, 300], [2200, 600]], [0.45, 1.32], "area (km²)"),
    ],
)
def test_ranges_give_a_numeric_axis_unless_two_would_coincide(key, values, positions, label):
    chart = Results([samples([1], {f"mobility.{key}": value})[0] for value in values]).chart()
    assert list(chart.points.x) == positions
    assert chart.xlabel == label


def test_a_range_of_one_value_is_selected_by_that_value():
    results = Results(pause_study())
    assert len(results.where(mobility_pause=30)) == len(results.where(pause=[30, 30])) == 12
    assert len(results.where(pause=[0, 30])) == 24


def test_labeled_settings_are_the_curves():
    chart = Results(pause_study()).chart()
    assert chart.x == "mobility.pause"
    assert list(chart.points.line.unique())[:3] == ["Tree, range=100", "Tree, range=200", "Flooding, range=100"]


def test_the_default_figure_has_the_classic_panels():
    figure = Results(pause_study()).where(range=100).plot()
    labels = [axes.get_ylabel() for axes in figure.axes]
    assert labels == ["packet delivery ratio (%)", "mean end-to-end delay (s)", "airtime per delivery (s)"]
    assert [axes.get_yscale() for axes in figure.axes[:2]] == ["linear", "log"]
    assert [text.get_text() for text in figure.legends[0].texts] == ["Tree", "Flooding", "Mine"]


def test_a_drawn_interval_has_no_negative_delays():
    assert set(Results(pause_study()).chart("latency_mean").points.low) == {0}


def test_the_panels_of_a_key_share_their_axis():
    near, far = Results(pause_study()).plot("ratio", panels="range").axes
    assert [near.get_title(), far.get_title()] == ["range = 100 m", "range = 200 m"]
    assert near.get_ylim() == far.get_ylim()
    assert far.containers[0][0].get_ydata() == pytest.approx([51.5] * 3)


def test_labels_and_log_scales_in_the_users_own_axes():
    figure = Figure()
    axes = figure.subplots()
    options = {"title": "T", "xlabel": "X", "ylabel": "Y", "xscale": "log", "yscale": "log"}
    assert Results(pause_study()).plot(ax=axes, **options) is figure
    assert [axes.get_title(), axes.get_xlabel(), axes.get_ylabel(), axes.get_yscale()] == ["T", "X", "Y", "log"]
    assert axes.get_xscale() == "symlog"
    assert axes.get_xlim()[0] < 0  # the pause time 0 is drawn


@pytest.mark.expensive
def test_the_command_writes_each_metric_and_all_panels(results, tmp_path):
    options = "--metric ratio --metric host_churn --panels label --ylabel PDR --ylabel Churn --title Mine"
    assert here("plot", ".", *options.split(), cwd=tmp_path).returncode == 0
    assert "<!-- Churn -->" in (tmp_path / "figure-host_churn.svg").read_text()
    assert "<!-- Mine -->" in (tmp_path / "figure-panels.svg").read_text()
    points = pd.read_csv(tmp_path / "figure-panels.csv").set_index(["metric", "panel", "churn.uptime"])
    assert points["mean"]["ratio", "new", 60] == pytest.approx(0.6)


def test_bins_are_in_the_order_of_their_edges_with_a_line_for_each_setting():
    runs = samples([0, 0]) + samples([0, 0], {"node.reconcile": "path"})
    rows = [
        (run.run_id, label, low, ratio + index / 8)
        for index, run in enumerate(runs)
        for label, low, ratio in (("not known", None, 0.0), ("10 to 30", 10.0, 0.25), ("5 to 10", 5.0, 0.5))
    ]
    bins, styles = frame("run_id bin low ratio", *rows), line_styles.of_runs(runs)
    chart = chart_bins(runs, bins, "ratio", "speed", (), None, styles)
    assert chart.points[["line", "x", "mean", "runs"]][:4].to_numpy().tolist() == [
        ["timed", "5 to 10", 0.5625, 2],
        ["timed", "10 to 30", 0.3125, 2],
        ["timed", "not known", 0.0625, 2],
        ["path", "5 to 10", 0.8125, 2],
    ]
    assert (chart.xlabel[-5:], chart.styles["path"]) == ("(m/s)", line_styles.PROTOCOLS["path"])
    assert list(chart_bins(runs, bins, "ratio", "speed", (), "timed", styles).points["mean"]) == [0.25] * 3
    with pytest.raises(AnalysisError, match="speed: no expected delivery"):
        chart_bins(runs, bins[bins["low"].isna()], "ratio", "speed", (), None, styles)


@pytest.mark.parametrize("grid", ["", ": uptime=15"])
def test_variants_that_each_change_another_key_get_a_row_each(grid):
    base = {"node.refresh": 10, "node.hello_interval": 0.5, "node.hello_up": 3}
    variants = {
        "as given": {},
        "quick": {"node.hello_interval": 0.25},
        "first": {"node.hello_up": 1},
        "slow refresh": {"node.reconcile": "none", "node.refresh": 2},
        "quick refresh": {"node.reconcile": "none", "node.refresh": 0.1},
    }
    runs = [run for name, keys in variants.items() for run in samples([0.5, 0.6], base | keys, setting=name + grid)]
    assert list(Results(runs).chart().points["x"]) == list(variants)
