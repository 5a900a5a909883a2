"""Plots of charts: means over seeds, with 95% confidence intervals as bands or bars."""

from __future__ import annotations

import io
from contextlib import AbstractContextManager
from pathlib import Path

import matplotlib
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from roamcast.experiments.reproduction.evaluation import Chart, Curve
from roamcast.experiments.reproduction.findings import write_csv
from roamcast.util.atomic_write import write_atomic


def _style() -> AbstractContextManager[None]:
    return matplotlib.rc_context(
        {
            "svg.fonttype": "none",
            "svg.hashsalt": "roamcast",
            "font.family": "sans-serif",
            "font.size": 9,
            "axes.labelsize": 8,
            "axes.spines.top": False,
            "axes.spines.right": False,
            "axes.grid": True,
            "grid.color": "#e5e7eb",
            "axes.axisbelow": True,
            "legend.frameon": False,
            "legend.fontsize": 8,
            "lines.linewidth": 1.5,
            "lines.markersize": 3.5,
        }
    )


def draw(chart: Chart, curves: list[Curve], folder: Path) -> Path:
    """Write figure-NAME.svg, .png and .csv, and return the path of the SVG."""
    stem = f"figure-{chart.figure}"
    with _style():
        figure = plot(chart, curves)
        for name, options in (("svg", {"metadata": {"Date": None}}), ("png", {"dpi": 150})):
            buffer = io.BytesIO()
            figure.savefig(buffer, format=name, **options)
            write_atomic(folder / f"{stem}.{name}", buffer.getvalue())
    rows = [
        [curve.label, f"{x:g}", *(f"{value:.6g}" for value in point)]
        for curve in curves
        for x, point in curve.points.items()
    ]
    write_csv(folder / f"{stem}.csv", [["series", "x", "mean", "low", "high", "runs"], *rows])
    return folder / f"{stem}.svg"


def plot(chart: Chart, curves: list[Curve]) -> Figure:
    """Return the Matplotlib figure of a chart."""
    with _style():
        figure = Figure(figsize=(6.0, 4.2), layout="constrained")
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
        axes.set_title(chart.title, fontsize=9, loc="left")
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
