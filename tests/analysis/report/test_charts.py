"""The charts of the HTML reports."""

import io
import re

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.report import charts
from roamcast.analysis.report.line_styles import PALETTE

SPIKE = pd.DataFrame({"t": np.arange(0.5, 300), "fragments": [30, 30] + [2] * 298, "partitions": 1})
STYLES = {f"node.reconcile = {index}": PALETTE[index] for index in range(6)}
BINS = pd.DataFrame({"bin": [0.0, 200.0, 205.0], "expected": [1, 8, 8], "delivered": [0, 8, 4], "reachable": [1, 8, 8]})


@pytest.fixture
def return_axes(monkeypatch):
    monkeypatch.setattr(charts, "_export", lambda axes, *_: axes)


@pytest.mark.parametrize("counts", [{1: 3}, {1: 16, 2: 1}])
def test_hops_have_integer_ticks(counts):
    chart = charts.hops(pd.DataFrame(counts.items(), columns=["hops", "expected"]))
    ticks = re.findall(r">([\d.]+)</text>", chart.svg)
    assert ticks
    assert all(map(str.isdigit, ticks))


def test_lines_cover_only_bins_with_events(return_axes):
    lines = [
        *charts.delivery_over_time(BINS, 5.0, (0.0, 210.0), "physical bound").lines,
        *charts.delivery_of_runs({"": {"seed 1": BINS}}, 5.0, {"": PALETTE[0]}).lines,
    ]
    points = [line.get_xydata().T for line in lines]
    assert [np.diff(x)[~np.isnan(y[1:] + y[:-1])].sum() for x, y in points] == [15] * 4


@pytest.mark.parametrize(
    "draw",
    [
        lambda: charts.hops(pd.DataFrame({"hops": [1], "expected": [800_000]})),
        lambda: charts.latency(np.linspace(0.1, 0.9, 101)),
        lambda: charts.overhead(pd.DataFrame({"type": ["UNADVERTISE_COMMAND"], "bytes": [9e8]})),
        lambda: charts.delivery_of_runs({label: {"1": BINS} for label in STYLES}, 5.0, STYLES),
    ],
)
def test_labels_fit_within_the_fixed_margins(return_axes, draw):
    figure = draw().figure
    content = figure.get_tightbbox()
    assert (content.min >= 0).all()
    assert (content.max <= figure.get_size_inches()).all()


def test_a_spike_is_clipped_in_the_drawing_but_not_in_the_data():
    chart = charts.fragments(SPIKE, True)
    assert "The peak of 30 at 0 s is off the scale." in chart.svg
    assert pd.read_csv(io.StringIO(chart.csv))["fragments"].max() == 30
    assert "off the scale" not in charts.fragments(SPIKE.assign(fragments=2), True).svg


def test_the_note_on_a_spike_hides_neither_the_curve_nor_a_label(return_axes):
    axes = charts.fragments(SPIKE, True)
    [note] = axes.figure.texts
    assert 0 <= note.get_window_extent().y0 < note.get_window_extent().y1 <= axes.get_tightbbox().y0


@pytest.mark.parametrize(
    ("values", "limit"), [([], None), ([1] * 199 + [40], 2.2), ([10] * 50 + [20] * 50, None), ([0] * 5, None)]
)
def test_axis_limit(values, limit):
    assert charts.axis_limit(np.array(values, dtype=float)) == limit


@pytest.mark.parametrize(("longest", "label", "end"), [(0.5, "latency (ms)", 500), (600, "latency (s)", 600)])
def test_long_latencies_are_in_seconds(return_axes, longest, label, end):
    axes = charts.latency(np.linspace(longest / 2, longest, 101))
    assert (axes.get_xlabel(), axes.lines[0].get_xdata()[-1]) == (label, end)
