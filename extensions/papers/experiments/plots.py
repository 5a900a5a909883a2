"""Plots of charts: means over seeds, with 95% confidence intervals as bands or bars.

They have the style of report/figures.py. Its `draw` does not suit them, because it shifts lines apart for the sake of
their error bars, whereas simulated points must lie on their analytical curve.
"""

from pathlib import Path

import matplotlib
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from roamcast.analysis.report import figures
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Curve
from roamcast.extensions.papers.experiments.findings import write_csv
from roamcast.util.atomic_write import write_atomic

SIZE = (5.6, 3.8)  # inches


def draw(chart: ChartSpec, curves: list[Curve], folder: Path) -> Path:
    """Write figure-NAME.svg, .png and .csv, and return the path of the SVG."""
    stem = f"figure-{chart.figure}"
    figure = plot(chart, curves)
    with matplotlib.rc_context({"svg.fonttype": "none"}):  # Text stays text, for the pages that show the figure.
        for suffix in ("svg", "png"):
            write_atomic(folder / f"{stem}.{suffix}", figures.render(figure, suffix))
    rows = [
        [curve.label, f"{x:g}", *(f"{value:.6g}" for value in point)]
        for curve in curves
        for x, point in curve.points.items()
    ]
    write_csv(folder / f"{stem}.csv", [["series", "x", "mean", "low", "high", "runs"], *rows])
    return folder / f"{stem}.svg"


def plot(chart: ChartSpec, curves: list[Curve]) -> Figure:
    """Return the Matplotlib figure of a chart."""
    with matplotlib.rc_context(figures.STYLE):
        figure = Figure(figsize=SIZE, layout="constrained")
        axes = figure.subplots()
        curves = [curve for curve in curves if curve.points]
        for curve in curves:
            _plot_curve(axes, curve)
        if chart.xlog:
            ticks = sorted({x for curve in curves for x in curve.points})
            axes.set_xscale("log")
            axes.set_xticks(ticks, [f"{x:g}" for x in ticks])
        else:
            axes.xaxis.set_major_formatter("{x:,g}")
        if chart.ylog:
            axes.set_yscale("log")
        axes.minorticks_off()
        axes.yaxis.set_major_formatter("{x:,g}")
        axes.set(xlabel=chart.xlabel, ylabel=chart.ylabel)
        axes.set_title(chart.title, loc="left")
        if curves:
            figure.legend(loc="outside lower center", ncols=2)  # below the chart, where it covers nothing
    return figure


def _plot_curve(axes: Axes, curve: Curve) -> None:
    xs = list(curve.points)
    means, lows, highs, _ = np.array(list(curve.points.values())).T
    if curve.line:
        axes.plot(xs, means, linestyle=curve.line, marker=curve.marker, color=curve.color, label=curve.label)
        axes.fill_between(xs, lows, highs, color=curve.color, alpha=0.12, linewidth=0)
    else:
        axes.errorbar(xs, means, highs - means, fmt=curve.marker, color=curve.color, capsize=2, label=curve.label)
