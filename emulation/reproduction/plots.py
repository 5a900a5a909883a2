"""Plots of panels: means over seeds, with 95% confidence intervals as bars or bands."""

from __future__ import annotations

import io
import math
from contextlib import AbstractContextManager
from itertools import cycle
from pathlib import Path

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from roamcast.emulation.reproduction.evaluation import Evaluation, Panel, Style
from roamcast.emulation.reproduction.points import Point, Tables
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
        }
    )


def draw(evaluation: Evaluation, panel: Panel, tables: Tables, folder: Path) -> Path:
    """Write figure-NAME.svg and .png; returns the SVG."""
    with _style():
        figure = chart(evaluation, panel, tables)
        for name, options in (("svg", {"metadata": {"Date": None}}), ("png", {"dpi": 150})):
            buffer = io.BytesIO()
            figure.savefig(buffer, format=name, **options)
            write_atomic(folder / f"figure-{panel.name}.{name}", buffer.getvalue())
    return folder / f"figure-{panel.name}.svg"


def chart(evaluation: Evaluation, panel: Panel, tables: Tables) -> Figure:
    """Return the Matplotlib figure of a panel."""
    with _style():
        figure = Figure(figsize=(6.0, 4.2), layout="constrained")
        axes = figure.subplots()
        if panel.bars:
            _bars(axes, panel, tables)
        elif panel.formulas:
            _formulas(axes, panel, tables)
        else:
            _curves(axes, evaluation, panel, tables)
        legend = axes.get_legend_handles_labels()
        if legend[1]:  # below the chart, where it covers nothing
            figure.legend(*legend, loc="outside lower center", ncols=2 if max(map(len, legend[1])) > 20 else 4)
        axes.set_title(f"Figure {panel.name}: {panel.title}", fontsize=9, loc="left")
    return figure


def _curves(axes: Axes, evaluation: Evaluation, panel: Panel, tables: Tables) -> None:
    over_time = panel.quantity in evaluation.quantities.over_time
    names = list(dict.fromkeys(series for name, series, _ in tables.points if name == panel.name))
    for name in names:
        points = [(x, point) for x, point in tables.curve(panel.name, name) if not math.isnan(point.mean)]
        while panel.trimmed and points and not points[-1][1].mean:
            points.pop()
        if not points:
            continue
        protocol, _, rate = name.partition(" ") if over_time and name not in evaluation.styles else (name, "", "")
        style = evaluation.styles.get(protocol) or evaluation.styles.get(name) or Style("#111827")
        xs = [x for x, _ in points]
        means = [point.mean for _, point in points]
        label = (style.label or name) + (f", ρ = {rate}" if rate else "")
        dashes = "--" if rate == "3" else "-"
        axes.plot(
            xs, means, dashes, color=style.color, label=label, markersize=3.5, marker="" if over_time else style.marker
        )
        if not any(math.isnan(point.low) for _, point in points):
            axes.fill_between(
                xs, [p.low for _, p in points], [p.high for _, p in points], color=style.color, alpha=0.12, linewidth=0
            )
    for x in panel.vlines:
        axes.axvline(x, color="#9ca3af", linewidth=0.8, linestyle=":")
    if panel.log:
        axes.set_xscale("log")
        axes.set_xticks(panel.sweep[1], [f"{x:g}" for x in panel.sweep[1]])
        axes.minorticks_off()
    shown = [
        point.mean for (name, _, _), point in tables.points.items() if name == panel.name and not math.isnan(point.mean)
    ]
    if panel.ylog:
        axes.set_yscale("symlog", linthresh=1)
        axes.set_ylim(bottom=0 if panel.trimmed else None)
    elif shown:  # scale to the means, because the bands of few seeds are very wide
        bottom = min(shown) if panel.quantity == "delivery" else min(0.0, *shown)
        margin = 0.08 * (max(shown) - bottom) or 1.0
        axes.set_ylim(bottom - margin * (bottom != 0), max(shown) + 2 * margin)
    axes.set(xlabel=panel.xlabel, ylabel=panel.ylabel)


def _formulas(axes: Axes, panel: Panel, tables: Tables) -> None:
    """Each formula as a line, under the measured points of the same name."""
    for formula, marker in zip(panel.formulas, cycle("os^vDP")):
        (line,) = axes.plot(*zip(*panel.computed(formula)), label=formula.name, linewidth=1.1)
        if points := [(x, point.mean, point.high - point.mean) for x, point in tables.curve(panel.name, formula.name)]:
            xs, means, half_widths = zip(*points)
            bars = [0.0 if math.isnan(half) else half for half in half_widths]
            axes.errorbar(xs, means, bars, fmt=marker, color=line.get_color(), markersize=3, capsize=2, elinewidth=0.8)
    key = " (lines: analysis; points: simulation, with 95% intervals)" if panel.series else ""
    axes.set(xlabel=panel.xlabel + key, ylabel=panel.ylabel, ylim=(0, panel.top))
    for axis in (axes.xaxis, axes.yaxis):
        axis.set_major_formatter("{x:,g}")


def _bars(axes: Axes, panel: Panel, tables: Tables) -> None:
    """Figure 13: for each protocol two bars, messages and normalized cost, in layers by message type."""
    ticks = []
    labels = []
    colors: dict[str, str] = {}
    at = 0.0
    for x in panel.sweep[1]:
        for protocol in dict.fromkeys(series.overrides["protocol"] for series in panel.series):
            for measure in ("messages", "normalized"):
                bottom = 0.0
                for series in panel.series:
                    if not series.name.startswith(f"{protocol} ") or not series.name.endswith(measure):
                        continue
                    kind = series.name.split()[1]
                    point: Point = tables.at(panel.name, series.name, x)
                    if math.isnan(point.mean):
                        continue
                    new = kind not in colors
                    color = colors.setdefault(kind, f"C{len(colors)}")
                    axes.bar(at, point.mean, 0.8, bottom=bottom, color=color, label=kind if new else None)
                    bottom += point.mean
                at += 1
            ticks.append(at - 1.5)
            labels.append(protocol)
            at += 0.5
    axes.set_xticks(ticks, labels, fontsize=7)
    axes.set(ylabel="messages (left), normalized cost (right)")
    axes.grid(axis="x", visible=False)
