"""The points of a figure: a metric's means over repetitions, or its paired differences, with 95 % intervals."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

import numpy as np
import pandas as pd
from pandas.api.types import is_any_real_numeric_dtype

from roamcast.analysis.comparison.confidence import Repetition, difference, estimate
from roamcast.analysis.comparison.row_metrics import require_metric
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.definitions.registry import UNITS, Metric, find_metric
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report.line_styles import LineStyle
from roamcast.diagnostics import Diagnostic

MAX_LINES = 8
MAX_CATEGORIES = 30
type _Samples = dict[tuple[str, Any], dict[Repetition, float]]  # (line, x) -> repetition -> value


@dataclass(frozen=True)
class Chart:
    """The data of a figure, or of one of its panels.

    Attributes:
        points: Columns `line`, `x`, `mean`, `low`, `high` and `runs`, in the metric's unit. The interval's ends
            `low` and `high` are NaN for a single run.
        x: The name of the column on the x axis.
        against: The baseline if the means are differences, otherwise None.
        missing: Labels of the points for which no run has a value.
        repetitions: The plural noun for the samples of each point, such as "seeds".
        names: The text to print for a line or a value of x, if it is not the value itself.
        warnings: Reasons to doubt the intervals, and notes on rows that are left out.
        styles: For each line, and each row of a dot plot, the style of its protocol if it has just one.
        panel: The label of the runs, if a key divides the figure into panels.
        kind: In a "cdf", `x` is a value in the metric's unit, and `mean` the share of the rows up to it. In "phases",
            `x` is a setting, and `line` a phase.
    """

    metric: Metric
    points: pd.DataFrame
    x: str
    xlabel: str
    against: str | None
    missing: list[str]
    repetitions: str = "seeds"
    names: Mapping[Any, str] = field(default_factory=dict)
    warnings: Sequence[Diagnostic] = ()
    styles: Mapping[str, LineStyle | None] = field(default_factory=dict)
    panel: str = ""
    kind: Literal["means", "cdf", "phases"] = "means"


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
        runs: A row per run, or per run and bin, with the column `seed`, which names the repetition, and those named
            below. Rows that share a point and a repetition are averaged first, because they are not independent.
        metric: The column to plot, which is a metric's key.
        x: A column. Numbers and ordered categories give lines, and other values give a dot plot.
        by: The columns whose values make a line each.
        against: A line's label or a value of `x`. The chart then shows differences from it, paired by seed.
        position: A measured column, such as `host_churn`. Each point is drawn at its own mean of that column.
        xlabel: By default, the name of `position` or `x`.

    Raises:
        AnalysisError: A name is unknown, or no run has a value.
    """
    by = [by] if isinstance(by, str) else list(by)
    definition = require_metric(metric)
    for column in (metric, x, *by, position or x):
        if column not in runs or runs[column].isna().all():
            raise AnalysisError(f"{column}: no run has a value for it; choose another one")
    samples = _group(runs, metric, x, by)
    rows = _means(samples, definition.form) if against is None else _differences(samples, against)
    points = pd.DataFrame(rows, columns=["line", "x", "mean", "low", "high", "runs"]).astype({"x": runs[x].dtype})
    empty = points[points["mean"].isna()]
    missing = [f"{line}, {value_label(x, value)}".removeprefix(", ") for line, value in zip(empty["line"], empty["x"])]
    if runs[x].isna().any():
        missing.append(f"runs without {x}")
    points = points.dropna(subset="mean", ignore_index=True)
    if position is not None:
        measured = _group(runs, position, x, by)
        points["x"] = [estimate(measured[point].values()).mean for point in zip(points["line"], points["x"])]
        if points["x"].isna().any():
            raise AnalysisError(f"{position}: some settings have no value for this metric; choose another one")
    if points.empty:
        raise AnalysisError(f"{metric}: no point has a value; a difference needs two settings with the same seeds")
    return Chart(definition, points, position or x, xlabel or _axis_label(position or x), against, missing)


def _group(runs: pd.DataFrame, metric: str, x: str, by: list[str]) -> _Samples:
    labels = [", ".join(map(value_label, by, values)) for _, *values in runs[by].itertuples()]
    samples = {}
    for label, line in runs.groupby(np.array(labels, dtype=object), sort=False):
        for value, rows in line.groupby(x, sort=is_ordered(runs[x]), observed=True):
            samples[label, value] = rows.groupby("seed")[metric].mean().dropna().to_dict()
    return samples


def _means(samples: _Samples, form: str) -> list[tuple[Any, ...]]:
    rows = []
    for point, values in samples.items():
        mean = estimate(values.values())
        rows.append((*point, *mean.columns("mean", form).values(), mean.runs))
    return rows


def _differences(samples: _Samples, against: str) -> list[tuple[Any, ...]]:
    lines = list(dict.fromkeys(line for line, _ in samples if line))
    xs = {format_x(x): x for _, x in samples}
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


def require_legible(chart: Chart) -> Chart:
    """Return the chart. Raises AnalysisError if it has too many lines or rows for one panel."""
    points = chart.points
    categories = 0 if is_ordered(points["x"]) else points["x"].nunique()
    for count, limit, noun in (
        (points["line"].nunique(), MAX_LINES, "lines"),
        (categories, MAX_CATEGORIES, "settings"),
    ):
        if count > limit:
            raise AnalysisError(
                f"found {count} {noun} for one figure; at most {limit} are legible: give a key to `panels=`, "
                "or choose another x axis or fewer runs"
            )
    return chart


def is_ordered(values: pd.Series) -> bool:
    """Return whether the values of x can be joined by lines."""
    return bool(is_any_real_numeric_dtype(values) or getattr(values.dtype, "ordered", False))


def format_x(value: object) -> str:
    """Return a value of x as text, without a trailing ".0"."""
    return f"{value:.15g}" if isinstance(value, float) else str(value)


def value_label(column: str, value: object) -> str:
    """Return a word as it is, and any other value with its column's name."""
    is_name = column in ("line", "label", "setting")  # in any other column, a bracket begins a list of values
    if isinstance(value, str) and value and (is_name or not value.startswith("[")):
        return value
    name = column.replace("_", " ")
    return f"no {name}" if pd.isna(value) is True else f"{name} {format_x(value)}"


def _axis_label(column: str) -> str:
    if (metric := find_metric(column)) is None:
        return column.replace("_", " ")
    return f"{metric.name} ({UNITS[metric.form]})" if UNITS[metric.form] else metric.name
