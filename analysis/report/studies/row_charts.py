"""The points of figures over the rows of a table: a column's distribution, and the phases of a disruption."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pandas as pd

from roamcast.analysis.comparison import repetitions, row_metrics
from roamcast.analysis.comparison.confidence import half_widths
from roamcast.analysis.comparison.groups import RunGroup, Runs, group_runs, runs_of
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report.line_styles import RunStyles, shared_style
from roamcast.analysis.report.points import Chart, summarize
from roamcast.analysis.report.studies import axes, key_labels

MAX_STEPS = 400  # of a line of a distribution


def chart_distribution(runs: Runs, key: str, by: Sequence[str], styles: RunStyles) -> Chart:
    """Return a column's cumulative distribution function, with a line for each setting. Raises AnalysisError.

    A line is the mean of its repetitions' own functions, so a run with many rows weighs no more than one with few.
    """
    if not row_metrics.is_row_metric(key):
        row_metrics.require_metric(key)
        raise AnalysisError(f"{key}: has one value per run; for `cdf=True`, give a column such as repairs.seconds")
    metric = row_metrics.parse(key)
    if metric.statistic:
        raise AnalysisError(f"{key}: a distribution shows all rows; leave out {metric.statistic}")
    runs, lines = axes.settings_of(runs, by)
    groups = group_runs(runs, lines)
    samples = row_metrics.read_samples(runs_of(groups), metric)
    remaining = iter(samples.values)
    curves = {group.label: _curve(group, [next(remaining) for _ in group.runs]) for group in groups}
    drawn = [curve.assign(line=label) for label, curve in curves.items() if curve is not None]
    if not drawn:
        raise AnalysisError(f"{key}: no run has a value for it; choose another one")
    return Chart(
        metric=replace(metric.definition(), label=metric.quantity),
        points=pd.concat(drawn, ignore_index=True)[["line", "x", "mean", "low", "high", "runs"]],
        x="value",
        xlabel=metric.quantity,
        against=None,
        missing=[label for label, curve in curves.items() if curve is None],
        repetitions=repetitions.describe(runs),
        names=key_labels.group_names(runs, lines),
        warnings=row_metrics.note_lacking([samples]),
        styles={group.label: shared_style(group.runs, styles) for group in groups},
        kind="cdf",
    )


def _curve(group: RunGroup, samples: Sequence[np.ndarray | None]) -> pd.DataFrame | None:
    """Return the share of the values up to each `x`, as a mean over repetitions with its interval."""
    known = [(run, np.sort(own)) for run, own in zip(group.runs, samples, strict=True) if own is not None and len(own)]
    if not known:
        return None
    pooled = np.concatenate([values for _, values in known])
    steps = np.unique(pooled)
    if len(steps) > MAX_STEPS:
        steps = np.unique(np.quantile(pooled, np.linspace(0, 1, MAX_STEPS), method="inverted_cdf"))
    by_repetition = defaultdict(list)
    for run, values in known:
        by_repetition[run.repetition].append(values.searchsorted(steps, "right") / len(values))
    shares = np.array([np.mean(functions, axis=0) for functions in by_repetition.values()])
    mean = shares.mean(axis=0)
    half = half_widths(shares) if len(shares) > 1 else np.nan
    low, high = np.clip([mean - half, mean + half], 0, 1)
    return pd.DataFrame({"x": steps, "mean": mean, "low": low, "high": high, "runs": len(shares)})


def chart_phases(runs: Runs, selection: str, by: Sequence[str]) -> Chart:
    """Return the phases of a table's rows as `line`, for each setting as `x`. Raises AnalysisError."""
    keys = row_metrics.phase_keys(selection, runs)
    first = row_metrics.parse(next(iter(keys.values())))
    whole = first._replace(conditions={name: values for name, values in first.conditions.items() if name != "name"})
    if first.statistic == "count":
        raise AnalysisError(f"{selection}: phases have durations; leave out count")
    runs, notes = row_metrics.with_row_metrics(runs, keys.values())
    runs, settings = axes.settings_of(runs, by)
    rows = []
    for group in group_runs(runs, settings):
        for run in group.runs:
            rows.append({"setting": group.label or run.name, "seed": run.repetition, **run.metrics})
    frame = pd.DataFrame(rows, columns=["setting", "seed", *keys.values()])
    charts = {phase: summarize(frame, key, x="setting") for phase, key in keys.items() if frame[key].notna().any()}
    if not charts:
        raise AnalysisError(f"{selection}: no run has a row with the times of its phases; choose another table")
    missing = [phase for phase in keys if phase not in charts]
    missing += [f"{phase} in {setting}" for phase, chart in charts.items() for setting in chart.missing]
    points = pd.concat([chart.points.assign(line=phase) for phase, chart in charts.items()])
    positions = {setting: position for position, setting in enumerate(frame["setting"].unique())}
    label = f"{first.statistic or 'mean'} phases of {first.table.replace('part_phases', 'parts')}{whole.selection}"
    return Chart(
        metric=replace(first.definition(), key=f"phases.{selection}", label=label),
        points=points.sort_values("x", key=lambda x: x.map(positions), kind="stable", ignore_index=True),
        x="setting",
        xlabel="",
        against=None,
        missing=missing,
        repetitions=repetitions.describe(runs),
        names=key_labels.group_names(runs, settings),
        warnings=notes,
        kind="phases",
    )
