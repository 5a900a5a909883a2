"""Figures for papers: a metric's mean over seeds, or its paired difference, with 95 % confidence intervals.

A figure is one column wide. Its lines differ in color, dashes and marker, so that it also works in black and white.
"""

from __future__ import annotations

import io
import math
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import matplotlib
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from pandas.api.types import is_any_real_numeric_dtype

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.metrics.registry import BY_KEY, FORMS, UNITS, Metric
from roamcast.analysis.quality.messages import enumerate_briefly
from roamcast.analysis.report.text import notes_cell
from roamcast.analysis.stats.confidence import difference, estimate
from roamcast.util.atomic_write import check_destination, write_atomic

COLUMN_WIDTH = 3.5  # inches
MAX_LINES = 8
MAX_CATEGORIES = 30
MAX_TICKS = 8
LABEL_WIDTH = 24  # characters
COLORS = ("#000000", "#0072B2", "#D55E00", "#009E73", "#7F3C8D", "#56B4E9", "#8C6D00", "#CC79A7")
DASHES = ("-", "--", "-.", ":", (0, (5, 1, 1, 1, 1, 1)), (0, (8, 2)), (0, (3, 1)), (0, (1, 1)))
MARKERS = "os^Dv<>P"
STYLE: Any = {
    "font.size": 8,
    "axes.labelsize": 8,
    "xtick.labelsize": 7,
    "ytick.labelsize": 7,
    "legend.fontsize": 7,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "grid.color": "#dddddd",
    "grid.linewidth": 0.5,
    "axes.axisbelow": True,
    "axes.linewidth": 0.7,
    "legend.frameon": False,
    "legend.handlelength": 2.8,
    "lines.linewidth": 1.2,
    "lines.markersize": 3.5,
    "svg.hashsalt": "roamcast",
    "pdf.fonttype": 42,
}
_ERROR_BARS: dict[str, Any] = {"capsize": 2, "elinewidth": 0.8, "capthick": 0.8}
_Samples = dict[tuple[str, Any], dict[int, float]]  # (line, x) -> seed -> value


@dataclass(frozen=True)
class Chart:
    """The data of a figure.

    Attributes:
        points: Columns `line`, `x`, `mean`, `low`, `high` and `runs`, in the metric's unit. The interval's ends
            `low` and `high` are NaN for a single run.
        x: The name of the column on the x axis.
        against: The baseline if the means are differences, otherwise None.
        missing: Labels of the points for which no run has a value.
        averaged: The scenario keys whose values were averaged within each point.
    """

    metric: Metric
    points: pd.DataFrame
    x: str
    xlabel: str
    against: str | None
    missing: list[str]
    averaged: Sequence[str] = ()


class _NotebookFigure(Figure):
    """A figure that Jupyter displays even if pyplot was never imported."""

    def _repr_png_(self) -> bytes:
        return _render(self, "png", dpi=160)


def summarize(
    runs: pd.DataFrame,
    metric: str = "ratio",
    *,
    x: str,
    by: str | Sequence[str] = (),
    against: str | None = None,
    position: str | None = None,
    xlabel: str | None = None,
) -> Chart:
    """Return the mean of a metric over seeds, for each value of `x` and each line.

    Args:
        runs: A row per run, or per run and bin, with the column `seed` and those named below. Rows that share a
            point and a seed are averaged first, because they are not independent samples.
        metric: The column to plot, which is a metric's key.
        x: A column. Numbers and ordered categories give lines, and other values give a dot plot.
        by: The columns whose values make a line each.
        against: A line's label or a value of `x`. The chart then shows differences from it, paired by seed.
        position: A measured column, such as `host_churn`. Each point is drawn at its own mean of that column.
        xlabel: By default, the name of `position` or `x`.

    Raises:
        AnalysisError: A name is unknown, no run has a value, or there are too many lines.
    """
    by = [by] if isinstance(by, str) else list(by)
    if metric not in BY_KEY:
        raise AnalysisError(f"{metric}: unknown metric; give one such as ratio, latency_median or bytes_per_delivery")
    for column in (metric, x, *by, position or x):
        if column not in runs or runs[column].isna().all():
            raise AnalysisError(f"{column}: no run has a value for it; choose another one")
    samples = _group(runs, metric, x, by)
    rows = _means(samples) if against is None else _differences(samples, against)
    points = pd.DataFrame(rows, columns=["line", "x", "mean", "low", "high", "runs"]).astype({"x": runs[x].dtype})
    empty = points[points["mean"].isna()]
    missing = [f"{line}, {_label(x, value)}".removeprefix(", ") for line, value in zip(empty["line"], empty["x"])]
    missing += [f"runs without {x}"] if runs[x].isna().any() else []
    points = points.dropna(subset="mean", ignore_index=True)
    if position is not None:
        measured = _group(runs, position, x, by)
        points["x"] = [estimate(measured[point].values()).mean for point in zip(points["line"], points["x"])]
        if points["x"].isna().any():
            raise AnalysisError(f"{position}: some settings have no value for this metric; choose another one")
    _check_size(points, metric)
    return Chart(BY_KEY[metric], points, position or x, xlabel or _axis_label(position or x), against, missing)


def draw(chart: Chart) -> Figure:
    """Return the chart as a Matplotlib figure, which is not registered with pyplot."""
    points = chart.points.copy()
    is_share = chart.metric.form == "share" and chart.against is None
    if is_share:  # only total airtime can exceed 1
        points["low"] = points["low"].clip(lower=0)
        points["high"] = points["high"].where(points["mean"] > 1, points["high"].clip(upper=1))
    factor, label = _scale(chart)
    points[["mean", "low", "high"]] *= factor
    with matplotlib.rc_context(STYLE):
        figure = _NotebookFigure(figsize=(COLUMN_WIDTH, 2.5), layout="constrained")
        axes = figure.subplots()
        if is_vertical := _is_ordered(points["x"]):
            _draw_lines(axes, points, is_measured=chart.x in BY_KEY)
            axes.set(xlabel=chart.xlabel, ylabel=label)
        else:
            figure.set_figheight(_draw_dots(axes, points, chart.x))
            axes.set(xlabel=label)
        if chart.against is not None:
            (axes.axhline if is_vertical else axes.axvline)(0, color="#555555", linewidth=0.7)
        if is_share:  # around equal values, Matplotlib would extend the axis to 104 %
            low, high = axes.get_ylim() if is_vertical else axes.get_xlim()
            top = max(factor, points[["mean", "high"]].max(axis=None))
            margin = 0.05 * (min(high, top) - max(low, 0.0))
            (axes.set_ylim if is_vertical else axes.set_xlim)(max(low, -margin), min(high, top + margin))
        if any(lines := list(points["line"].unique())):
            columns = max(1, min(4, int((COLUMN_WIDTH - 0.2) / (0.55 + 0.062 * max(map(len, lines))))))
            figure.set_figheight(figure.get_figheight() + 0.16 * math.ceil(len(lines) / columns))
            figure.legend(loc="outside lower center", ncols=columns)
    return figure


def save(chart: Chart, stem: Path, notes: Sequence[object] = ()) -> list[Path]:
    """Write STEM.svg, .pdf and .png, and the points with `notes` as STEM.csv. Raises AnalysisError."""
    try:
        images = render_images(draw(chart), stem)
    except ValueError:
        if not (labels := {text for text in map(str, [*chart.points["line"], *chart.points["x"]]) if "$" in text}):
            raise
        raise AnalysisError(
            f"label: found {'; '.join(sorted(labels))}, with a formula that cannot be drawn; correct it in the study, "
            "or write \\$ for a dollar sign"
        ) from None
    table = chart.points.assign(x=chart.points["x"].map(_format), notes="").rename(columns={"x": chart.x})
    table.loc[0, "notes"] = notes_cell(notes)
    return write_files(images | {Path(f"{stem}.csv"): table.to_csv(index=False, lineterminator="\n").encode()})


def render_images(figure: Figure, stem: Path) -> dict[Path, bytes]:
    """Return the contents of STEM.svg, .pdf and .png (300 dpi). Equal figures give equal bytes."""
    return {Path(f"{stem}.{suffix}"): _render(figure, suffix) for suffix in ("svg", "pdf", "png")}


def write_files(files: Mapping[Path, bytes]) -> list[Path]:
    """Check all destinations, then write the files and return their paths. Raises AnalysisError."""
    try:
        for path in files:
            path.parent.mkdir(parents=True, exist_ok=True)
            check_destination(path)
        for path, content in files.items():
            write_atomic(path, content)
    except OSError as error:
        raise AnalysisError(f"{error.filename}: cannot be written: {error.strerror}") from None
    return list(files)


def _render(figure: Figure, suffix: str, dpi: int = 300) -> bytes:
    undated = {"svg": {"Date": None}, "pdf": {"CreationDate": None}}
    buffer = io.BytesIO()
    with matplotlib.rc_context(STYLE):
        figure.savefig(buffer, format=suffix, metadata=undated.get(suffix), dpi=dpi)
    return buffer.getvalue()


def _group(runs: pd.DataFrame, metric: str, x: str, by: list[str]) -> _Samples:
    labels = [", ".join(map(_label, by, values)) for _, *values in runs[by].itertuples()]
    return {
        (label, value): rows.groupby("seed")[metric].mean().dropna().to_dict()
        for label, line in runs.groupby(np.array(labels, dtype=object), sort=False)
        for value, rows in line.groupby(x, sort=_is_ordered(runs[x]), observed=True)
    }


def _means(samples: _Samples) -> list[tuple[Any, ...]]:
    rows = []
    for point, values in samples.items():
        mean, half_width, count = estimate(values.values())
        half_width = half_width if count > 1 else math.nan
        rows.append((*point, mean, mean - half_width, mean + half_width, count))
    return rows


def _differences(samples: _Samples, against: str) -> list[tuple[Any, ...]]:
    lines = list(dict.fromkeys(line for line, _ in samples if line))
    xs = {_format(x): x for _, x in samples}
    if against not in lines and against not in xs:
        choices = enumerate_briefly(map(repr, [*lines, *xs]))
        raise AnalysisError(f"{against}: neither a line nor a value on the x axis; give one of {choices}")
    rows = []
    for (line, x), values in samples.items():
        point = (against, x) if against in lines else (line, xs[against])
        if point != (line, x):
            baseline = samples.get(point, {})
            paired = difference(baseline, values, paired=True)
            rows.append((line, x, paired.mean, paired.low, paired.high, len(baseline.keys() & values.keys())))
    return rows


def _check_size(points: pd.DataFrame, metric: str) -> None:
    if points.empty:
        raise AnalysisError(f"{metric}: no point has a value; a difference needs two settings with the same seeds")
    categories = 0 if _is_ordered(points["x"]) else points["x"].nunique()
    for count, limit, noun in (
        (points["line"].nunique(), MAX_LINES, "lines"),
        (categories, MAX_CATEGORIES, "settings"),
    ):
        if count > limit:
            raise AnalysisError(
                f"found {count} {noun} for one figure; at most {limit} can be told apart: choose another x axis, or "
                "fewer runs"
            )


def _is_ordered(values: pd.Series) -> bool:
    return bool(is_any_real_numeric_dtype(values) or getattr(values.dtype, "ordered", False))


def _format(value: object) -> str:
    return f"{value:.15g}" if isinstance(value, float) else str(value)


def _label(column: str, value: object) -> str:
    """Return a word as it is, and any other value with its column's name."""
    if isinstance(value, str) and value and not value.startswith("["):
        return value
    name = column.replace("_", " ")
    return f"no {name}" if pd.isna(value) is True else f"{name} {_format(value)}"


def _axis_label(column: str) -> str:
    if (metric := BY_KEY.get(column)) is None:
        return column.replace("_", " ")
    return f"{metric.name} ({UNITS[metric.form]})" if UNITS[metric.form] else metric.name


def _scale(chart: Chart) -> tuple[float, str]:
    """Return the factor from the metric's unit to the displayed unit, and the label of the value axis."""
    metric = chart.metric
    factor, unit, *_ = FORMS[metric.form]
    if metric.form == "seconds" and chart.points["mean"].abs().max() < 1:
        factor = 1000
        unit = "ms"
    if metric.form == "share" and chart.against is not None:
        unit = "points"
    name = metric.name if chart.against is None else f"{metric.name}, difference from {chart.against}"
    return factor, textwrap.fill(f"{name} ({unit.strip()})" if unit else name, 30)


def _draw_lines(axes: Axes, points: pd.DataFrame, is_measured: bool) -> None:
    is_categorical = isinstance(points["x"].dtype, pd.CategoricalDtype)
    positions = (points["x"].cat.codes if is_categorical else points["x"]).astype(float)
    ticks = sorted(set(positions))
    is_log = not is_categorical and not is_measured and ticks[0] > 0 and ticks[-1] / ticks[0] >= 8
    if is_log:
        axes.set_xscale("log")
    lines = points.assign(x=positions).groupby("line", sort=False)
    for index, (label, line) in enumerate(lines):
        line = line.sort_values("x")
        shift = (index - (len(lines) - 1) / 2) * 0.012  # keeps the error bars of different lines apart
        xs = line["x"] * (ticks[-1] / ticks[0]) ** shift if is_log else line["x"] + shift * (ticks[-1] - ticks[0])
        axes.errorbar(xs, line["mean"], _errors(line), label=label, linestyle=DASHES[index], **_style(index))
    if is_categorical:
        names = list(map(str, points["x"].cat.categories))
        axes.set_xticks(range(len(names)), names, rotation=35, ha="right", rotation_mode="anchor")
    elif len(ticks) <= MAX_TICKS and not is_measured:
        axes.set_xticks(ticks, [f"{tick:g}" for tick in ticks])
        axes.minorticks_off()
    axes.margins(x=0.06)


def _draw_dots(axes: Axes, points: pd.DataFrame, column: str) -> float:
    """Draw a row for each value of x, and return the height that the figure needs, in inches."""
    rows, values = pd.factorize(points["x"])
    lines = points.assign(x=rows).groupby("line", sort=False)
    for index, (label, line) in enumerate(lines):
        ys = line["x"] + 0.7 * (index - (len(lines) - 1) / 2) / len(lines)
        axes.errorbar(line["mean"], ys, xerr=_errors(line), label=label, linestyle="", **_style(index))
    labels = [textwrap.fill(_label(column, value), LABEL_WIDTH) for value in values]
    axes.set_yticks(range(len(labels)), labels)
    axes.set_ylim(len(labels) - 0.5, -0.5)
    axes.grid(axis="y", visible=False)
    return 0.7 + len(labels) * (0.1 + 0.12 * max(len(lines), *(label.count("\n") + 1 for label in labels)))


def _style(index: int) -> dict[str, Any]:
    return {"color": COLORS[index], "marker": MARKERS[index], **_ERROR_BARS}


def _errors(line: pd.DataFrame) -> np.ndarray:
    return np.nan_to_num(np.abs([line["mean"] - line["low"], line["high"] - line["mean"]]))
