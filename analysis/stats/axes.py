"""Choose the x axis and the lines of a figure from the keys in which runs differ."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace

import pandas as pd

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.metrics.registry import BY_KEY
from roamcast.analysis.report.figures import Chart, summarize
from roamcast.analysis.sql.bins import AXIS_LABELS
from roamcast.analysis.stats.groups import Runs, factors, group_runs, partition, resolve_keys
from roamcast.topologies import Scenario
from roamcast.topologies.errors import describe_key


def chart_runs(runs: Runs, metric: str, x: str | None, by: Sequence[str], against: str | None) -> Chart:
    """Return a metric against `x`, which is a scenario key or a measured metric. Raises AnalysisError."""
    frame = pd.DataFrame([run.metrics for run in runs]).assign(seed=[run.seed for run in runs])
    position = x if x in BY_KEY else None
    xlabel = None
    keys = _x_keys(runs, x, by)
    name = keys[0] if len(keys) == 1 else "setting"
    if position is None and _is_numeric(runs, name):
        frame[name] = [run.value(name) for run in runs]
        unit = describe_key(name, Scenario)[0]
        xlabel = name.rpartition(".")[2].replace("_", " ") + (f" ({unit})" if unit else "")
    else:
        frame[name] = [label or runs[0].name for label in _labels(runs, keys)]
    lines = by or factors(runs, keys)
    frame["line"] = _labels(runs, lines)
    chart = summarize(
        frame, metric, x=name, by="line" if lines else (), against=against, position=position, xlabel=xlabel
    )
    return replace(chart, averaged=factors(runs, [*keys, *lines]))


def chart_bins(runs: Runs, bins: pd.DataFrame, metric: str, over: str, by: Sequence[str], against: str | None) -> Chart:
    """Return a metric against the dimension `over`, from its rows of the view `delivery_bins`. Raises AnalysisError."""
    if metric not in (metrics := [name for name in bins if name in BY_KEY]):
        raise AnalysisError(f"{metric}: not available over {over}; give one of {', '.join(metrics)}")
    if bins["low"].isna().all():
        raise AnalysisError(f"{over}: no expected delivery of these runs has a value for it; choose another dimension")
    lines = by or factors(runs)
    frame = pd.DataFrame([(run.run_id, run.seed) for run in runs], columns=["run_id", "seed"])
    frame = frame.assign(line=_labels(runs, lines)).merge(bins)
    frame[over] = pd.Categorical(frame["bin"], bins.sort_values("low")["bin"].unique(), ordered=True)
    chart = summarize(frame, metric, x=over, by="line" if lines else (), against=against, xlabel=AXIS_LABELS[over])
    return replace(chart, averaged=factors(runs, lines))


def _x_keys(runs: Runs, x: str | None, by: Sequence[str]) -> list[str]:
    """Return the keys whose values make the points of a line."""
    if x is not None and x not in BY_KEY:
        return resolve_keys(runs, x)
    candidates = factors(runs, by)
    if x is not None:  # the key that controls the measured value, as churn.uptime controls host_churn
        return sorted(candidates, key=lambda key: -_effect(runs, key, x))[:1]
    numeric = [key for key in candidates if _is_numeric(runs, key)]
    return sorted(numeric, key=lambda key: -len(partition(runs, [key])))[:1] or candidates


def _effect(runs: Runs, key: str, metric: str) -> float:
    means = pd.Series([run.metrics.get(metric, math.nan) for run in runs]).groupby(_labels(runs, [key])).mean()
    return float(means.max() - means.min())


def _is_numeric(runs: Runs, key: str) -> bool:
    return all(type(run.value(key)) in (int, float) for run in runs)


def _labels(runs: Runs, keys: Sequence[str]) -> list[str]:
    labels = {run.run_id: group.label for group in group_runs(runs, keys) for run in group.runs}
    return [labels[run.run_id] for run in runs]
