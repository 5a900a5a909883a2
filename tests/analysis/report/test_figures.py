"""Figures from a frame of runs."""

import math
from dataclasses import replace
from itertools import pairwise

import pandas as pd
import pytest
from matplotlib.figure import Figure
from scipy import stats

from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report import figures
from roamcast.analysis.report.points import Chart, require_legible, summarize
from tests.analysis.support.memory_tables import frame

RUNS = pd.DataFrame(
    {"reconcile": name, "pace": pace, "seed": seed, "ratio": 0.5 + 0.02 * math.sin(7 * seed + pace * len(name))}
    for name in ("path", "timed", "informed")
    for pace in (1, 2, 20)
    for seed in (1, 2, 3)
)
RUNS["setting"] = RUNS["reconcile"] + " with a label that continues over several lines"
RUNS["speed"] = pd.cut(RUNS["pace"], [0, 1, 2, 30], labels=["slow", "medium", "fast"])


def ratios(reconcile: str, pace: int) -> list[float]:
    return RUNS["ratio"][(RUNS["reconcile"] == reconcile) & (RUNS["pace"] == pace)].tolist()


def test_points_have_the_t_interval():
    point = summarize(RUNS, x="pace", by="reconcile").points.set_index(["line", "x"]).loc["timed", 2]
    interval = stats.ttest_1samp(ratios("timed", 2), 0).confidence_interval()
    assert [point.low, point.high, point.runs] == pytest.approx([*interval, 3])


@pytest.mark.parametrize(("against", "baseline"), [("path", ("path", 2)), ("20", ("timed", 20))])
def test_differences_are_paired_by_seed(against, baseline):
    chart = summarize(RUNS.sample(frac=1, random_state=1), x="pace", by="reconcile", against=against)
    point = chart.points.set_index(["line", "x"]).loc["timed", 2]
    interval = stats.ttest_rel(ratios("timed", 2), ratios(*baseline)).confidence_interval()
    assert [point.low, point.high] == pytest.approx(list(interval))
    assert len(chart.points) == 6


def test_rows_with_one_seed_are_one_sample():
    assert summarize(RUNS, x="pace").points["runs"].tolist() == [3, 3, 3]


def test_a_measured_column_positions_the_points():
    chart = summarize(RUNS.assign(host_churn=20 / RUNS["pace"] + RUNS["seed"]), x="pace", position="host_churn")
    assert chart.points["x"].tolist() == [22, 12, 3]
    assert chart.xlabel == "host churn (1/min)"


def test_points_without_a_value_are_listed():
    runs = RUNS.assign(ratio=RUNS["ratio"].where(RUNS.index > 2))
    assert summarize(runs, x="pace", by="reconcile").missing == ["path, pace 1"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"metric": "ration"}, "unknown metric"),
        ({"metric": "bound"}, "no run has a value"),
        ({"against": "nobody"}, "give one of '1', '2', '20'"),
        ({"by": ["reconcile", "seed"]}, "found 9 lines"),
    ],
)
def test_errors(options, message):
    with pytest.raises(AnalysisError, match=message):
        require_legible(summarize(RUNS, x="pace", **options))


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    "options",
    [
        {"x": "pace", "by": "reconcile"},
        {"x": "setting", "by": "pace"},
        {"x": "speed", "by": "reconcile", "against": "path"},
        {"x": "reconcile", "against": "path"},
    ],
)
def test_labels_fit_and_do_not_overlap(options):
    figure = figures.draw([summarize(RUNS, **options)])
    figure.draw_without_rendering()
    [axes] = figure.axes
    content = figure.get_tightbbox()
    assert (content.min >= 0).all()
    assert (content.max <= figure.get_size_inches() + 0.01).all()
    for labels in (axes.get_xticklabels(), axes.get_yticklabels()):
        assert not any(a.overlaps(b) for a, b in pairwise(label.get_window_extent() for label in labels))
    assert not any(legend.get_window_extent().overlaps(axes.bbox) for legend in figure.legends)
    assert ("(points)" if "against" in options else "(%)") in axes.get_xlabel() + axes.get_ylabel()
    if "by" in options:
        assert len({bars[0].get_marker() for bars in axes.containers}) == len(axes.containers)


@pytest.mark.parametrize("x", ["pace", "setting"])
@pytest.mark.parametrize("value", [0.0, 1.0])
def test_the_axis_of_a_share_has_no_impossible_ticks(x, value):
    [axes] = figures.draw([summarize(RUNS.assign(ratio=value), x=x)]).axes
    axis = axes.yaxis if x == "pace" else axes.xaxis
    low, high = axis.get_view_interval()
    assert low < 100 * value < high
    assert all(0 <= round(tick, 9) <= 100 for tick in axis.get_ticklocs() if low <= tick <= high)


@pytest.mark.parametrize(("values", "length"), [([0.9], 0), ([0.8, 0.9, 1.0], 34.8), ([1.4, 1.5, 1.6], 49.7)])
def test_error_bars_end_at_100_percent_unless_the_mean_is_higher(values, length):
    runs = pd.DataFrame({"pace": 1, "seed": range(len(values)), "airtime_share": values})
    [axes] = figures.draw([summarize(runs, "airtime_share", x="pace")]).axes
    assert math.dist(*axes.collections[0].get_segments()[0]) == pytest.approx(length, abs=0.1)


@pytest.mark.parametrize(("x", "value_axis"), [([1, 2], 1), (["a", "b"], 0)], ids=["lines", "dots"])
def test_each_point_is_drawn_at_its_mean_with_a_bar_from_its_low_end_to_its_high_end(x, value_axis):
    points = pd.DataFrame({"line": "", "x": x, "mean": [0.5, 0.9], "low": [0.4, 0.6], "high": [0.8, 1.0], "runs": 3})
    axes = Figure().subplots()
    figures.draw([replace(summarize(RUNS, x="pace"), points=points)], ax=axes)
    means = [point[value_axis] for line, _, _ in axes.containers for point in line.get_xydata()]
    ends = [end[value_axis] for bars in axes.collections for bar in bars.get_segments() for end in bar]
    assert means == pytest.approx([50, 90])
    assert ends == pytest.approx([40, 80, 60, 100])
    low, high = axes.get_ylim() if value_axis else axes.get_xlim()
    assert (low, high) == pytest.approx((37, 103))


def test_the_label_of_a_narrow_last_panel_stays_in_the_figure():
    charts = []
    for table, settings in (("repairs", 3), ("handoffs", 2), ("disruptions", 3)):
        chart = summarize(RUNS.assign(setting="reconcile=" + RUNS["reconcile"] + ",fast"), x="setting")
        metric = replace(chart.metric, key=table, label=f"median phases of {table}")
        points = chart.points.head(settings).assign(line="detection")
        charts.append(replace(chart, metric=metric, points=points, kind="phases"))
    figure = figures.draw(charts)
    figure.draw_without_rendering()
    for axes in figure.axes:
        assert figure.bbox.count_contains(axes.xaxis.label.get_window_extent().corners()) == 4


@pytest.mark.expensive
def test_saved_files_are_reproducible(tmp_path):
    chart = summarize(RUNS.assign(pace=RUNS["pace"] + 2.0**20), x="pace", by="reconcile")
    first, second = (list(figures.export([chart], tmp_path / name, ["a, note"]).values()) for name in "ab")
    svg, pdf, png, csv = first
    assert first == second
    assert b"<svg" in svg
    assert pdf.startswith(b"%PDF")
    assert png.startswith(b"\x89PNG")
    assert csv.startswith(b"line,pace,mean,low,high,runs,notes\npath,1048577,0.")
    assert b'"a, note"' in csv
    assert figures.draw([chart])._repr_png_().startswith(b"\x89PNG")


def chart_of(metric, *points, **fields):
    """Each point has its line, x, mean, low and high."""
    chart = Chart(BY_KEY[metric], frame("line x mean low high", *points), "pause", "pause time", None, [])
    return replace(chart, **fields)


def test_an_option_goes_to_all_metrics_or_to_each_in_turn():
    charts = [chart_of(metric) for metric in ("ratio", "ratio", "jitter")]
    assert figures.by_metric(charts, "yscale", "log") == {"ratio": "log", "jitter": "log"}
    assert figures.by_metric(charts, "ylabel", ["a", "b"]) == {"ratio": "a", "jitter": "b"}


@pytest.mark.parametrize(
    ("count", "kind", "appearance", "message"),
    [
        (1, "means", figures.Appearance(yscales={"ratio": "logit"}), "found the scale 'logit'"),
        (1, "means", figures.Appearance(xscale="ln"), "found the scale 'ln'"),
        (2, "means", figures.Appearance(), "found 2 panels for one Axes"),
        (1, "phases", figures.Appearance(yscales={"ratio": "log"}), "only on a linear scale"),
    ],
)
def test_what_cannot_be_drawn_is_refused(count, kind, appearance, message):
    with pytest.raises(AnalysisError, match=message):
        figures.draw([chart_of("ratio", ("", 1, 0.5, 0.5, 0.5), kind=kind)] * count, appearance, ax=object())


def test_differences_have_zero_in_view_and_a_growing_series_has_a_logarithmic_axis():
    points = [("new", x, mean, mean, mean) for x, mean in ((100, 0.5), (1, 0.25), (10, 0.375))]
    axes = Figure().subplots()
    figures.draw([chart_of("jitter", *points, against="old", names={"old": "Tree", "new": "Mesh"})], ax=axes)
    assert axes.containers[0][0].get_xydata().round(6).tolist() == [[1, 250], [10, 375], [100, 500]]
    assert (axes.get_xscale(), axes.get_ylim()) == ("log", pytest.approx((-25, 525)))
    assert axes.get_ylabel().split() == "jitter, difference from Tree (ms)".split()
    assert [text.get_text() for text in axes.get_legend().texts] == ["Mesh"]


def test_a_distribution_has_its_values_on_the_x_axis_in_the_displayed_unit():
    points = [("", x, share, share, share) for x, share in ((0.002, 0.25), (0.004, 0.5), (0.5, 1.0))]
    axes = Figure().subplots()
    figures.draw(
        [chart_of("jitter", *points, kind="cdf", panel="near")], figures.Appearance(yscales={"jitter": "log"}), axes
    )
    assert axes.lines[0].get_xydata().tolist() == [[2, 0], [2, 25], [4, 50], [500, 100]]
    assert (axes.get_title(), axes.get_xlabel(), axes.get_ylabel()) == ("near", "jitter (ms)", "cumulative share (%)")
    assert (axes.get_xscale(), axes.get_yscale()) == ("log", "log")


def test_the_panels_of_phases_share_their_unit_and_the_longest_axis():
    short, long = (chart_of("jitter", ("detection", "a", *[mean] * 3), kind="phases") for mean in (0.125, 0.5))
    figure = figures.draw([short, long], figures.Appearance(title="Repairs"))
    assert [axes.patches[0].get_width() for axes in figure.axes] == [125, 500]
    assert figure.axes[0].get_xlim() == figure.axes[1].get_xlim() >= (0, 500)
    assert figure.get_suptitle() == "Repairs"


def test_the_exported_points_name_their_metric_only_if_there_are_several(tmp_path, monkeypatch):
    monkeypatch.setattr(figures, "draw", lambda charts, appearance: appearance.title)
    monkeypatch.setattr(figures, "render_images", lambda title, stem: {stem.with_suffix(".svg"): title.encode()})
    charts = [chart_of("ratio", ("a", 30.0, 0.5, 0.25, 0.75)), chart_of("jitter", ("a", 0.5, 2.0, 1.0, 3.0))]
    files = figures.export(charts, tmp_path / "new/f", ["mind"], figures.Appearance(title="T"))
    image, table = figures.write_files(files)
    assert image.read_text() == "T"
    assert table.read_text().splitlines() == [
        "metric,line,pause,mean,low,high,notes",
        "ratio,a,30,0.5,0.25,0.75,mind",
        "jitter,a,0.5,2.0,1.0,3.0,",
    ]


def test_no_file_of_a_figure_is_written_if_one_cannot_be(tmp_path):
    (tmp_path / "f.csv").mkdir()
    with pytest.raises(AnalysisError, match="f.csv: cannot be written"):
        figures.write_files({tmp_path / "f.svg": b"", tmp_path / "f.csv": b""})
    assert not (tmp_path / "f.svg").exists()
