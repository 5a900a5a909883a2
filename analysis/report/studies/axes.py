"""Choose the x axis and the lines of a figure from the keys in which runs differ."""

import math
from collections.abc import Sequence
from dataclasses import replace

import pandas as pd

from roamcast.analysis.comparison import repetitions
from roamcast.analysis.comparison.groups import Runs, factors, group_runs, have_labels, partition, resolve_keys
from roamcast.analysis.comparison.trends import line_keys
from roamcast.analysis.definitions.registry import find_metric
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.metrics.bins import AXIS_LABELS
from roamcast.analysis.report.line_styles import LineStyle, RunStyles, shared_style
from roamcast.analysis.report.points import Chart, summarize
from roamcast.analysis.report.studies import key_labels

_AVERAGING_REMEDY = "add {key} to `by=`, give it to `panels=`, or choose one of its values with `where=`"


def chart_runs(
    runs: Runs, metric: str, x: str | None, by: Sequence[str], against: str | None, styles: RunStyles
) -> Chart:
    """Return a metric against `x`, which is a scenario key or a measured metric. Raises AnalysisError."""
    position = x if x and find_metric(x) else None
    if not x and not by:
        runs = repetitions.pool_files(runs, ())
    keys = _x_keys(runs, x, by)
    if x or by:
        runs = repetitions.pool_files(runs, [*keys, *by])
    frame = pd.DataFrame([run.metrics for run in runs]).assign(seed=[run.repetition for run in runs])
    xlabel = None
    name = keys[0] if len(keys) == 1 else "setting"
    if position is None and (axis := _numeric_axis(runs, name)):
        frame[name], xlabel = axis
        unbounded = [run for run in runs if run.value(name) == math.inf]
        x_names: dict[object, str] = {math.inf: key_labels.value_text(run, name, runs) for run in unbounded}
    else:
        x_names = dict(key_labels.group_names(runs, keys).items())
        frame[name] = [label or runs[0].name for label in _labels(runs, keys)]
    lines = by or _line_keys(runs, keys)
    repetitions.refuse_averaging(runs, [*keys, *lines], _AVERAGING_REMEDY)
    frame["line"] = _labels(runs, lines)
    frame = frame.assign(run_id=[run.run_id for run in runs]).drop_duplicates()  # studies may share a run
    chart = summarize(
        frame, metric, x=name, by="line" if lines else (), against=against, position=position, xlabel=xlabel
    )
    return replace(
        chart,
        repetitions=repetitions.describe(runs),
        names={**x_names, **key_labels.group_names(runs, lines)},
        warnings=list(repetitions.check_seeds(group_runs(runs, [*keys, *lines]), [metric])),
        styles=_styles(runs, keys, styles) | _styles(runs, lines, styles),
    )


def chart_bins(
    runs: Runs, bins: pd.DataFrame, metric: str, over: str, by: Sequence[str], against: str | None, styles: RunStyles
) -> Chart:
    """Return a metric against the dimension `over`, from its rows of the view `delivery_bins`. Raises AnalysisError."""
    if bins["low"].isna().all():
        raise AnalysisError(f"{over}: no expected delivery of these runs has a value for it; choose another dimension")
    runs, lines = settings_of(runs, by)
    frame = pd.DataFrame([(run.run_id, run.repetition) for run in runs], columns=["run_id", "seed"])
    frame = frame.assign(line=_labels(runs, lines)).drop_duplicates().merge(bins)
    frame[over] = pd.Categorical(frame["bin"], bins.sort_values("low")["bin"].unique(), ordered=True)
    chart = summarize(frame, metric, x=over, by="line" if lines else (), against=against, xlabel=AXIS_LABELS[over])
    return replace(
        chart,
        repetitions=repetitions.describe(runs),
        names=key_labels.group_names(runs, lines),
        styles=_styles(runs, lines, styles),
    )


def settings_of(runs: Runs, by: Sequence[str]) -> tuple[Runs, Sequence[str]]:
    """Return the runs with their repetitions, and the keys that tell all their settings apart. Raises AnalysisError."""
    runs = repetitions.pool_files(runs, by)
    keys = by or _line_keys(runs, ())
    repetitions.refuse_averaging(runs, keys, _AVERAGING_REMEDY)
    return runs, keys


def _x_keys(runs: Runs, x: str | None, by: Sequence[str]) -> list[str]:
    """Return the keys whose values make the points of a line."""
    if x is not None and not find_metric(x):
        return resolve_keys(runs, x)
    candidates = factors(runs, by)
    if have_labels(runs):  # the grid makes the axis, even if the settings differ in numbers too
        candidates = factors(runs, [*by, "label"]) or candidates
    if x is not None:  # the key that controls the measured value, as churn.uptime controls host_churn
        return sorted(candidates, key=lambda key: -_effect(runs, key, x))[:1]
    numeric = [key for key in candidates if _numeric_axis(runs, key)]
    if not by and not (have_labels(runs) and factors(runs, ["label"])):
        numeric = [key for key in numeric if _makes_lines(runs, key)]
    return sorted(numeric, key=lambda key: -len(partition(runs, [key])))[:1] or candidates


def _makes_lines(runs: Runs, key: str) -> bool:
    """Return whether a key makes curves. One that only a few settings switch does not."""
    lengths = [len(partition(line, [key])) for line in partition(runs, line_keys(runs, key))]
    alone = lengths.count(1)
    return not alone or (len(partition(runs, [key])) > 2 and alone < sum(lengths) / 2)


def _line_keys(runs: Runs, x_keys: Sequence[str]) -> list[str]:
    """Return the keys that distinguish the settings at one value of x, beginning with a study's labels."""
    if have_labels(runs) and len(partition(runs, [*x_keys, "label"])) > len(partition(runs, x_keys)):
        return ["label", *factors(runs, [*x_keys, "label"])]
    return factors(runs, x_keys)


def _styles(runs: Runs, keys: Sequence[str], styles: RunStyles) -> dict[str, LineStyle | None]:
    return {group.label: shared_style(group.runs, styles) for group in group_runs(runs, keys)}


def _effect(runs: Runs, key: str, metric: str) -> float:
    means = pd.Series([run.metrics.get(metric, math.nan) for run in runs]).groupby(_labels(runs, [key])).mean()
    return float(means.max() - means.min())


def _numeric_axis(runs: Runs, key: str) -> tuple[list[float], str] | None:
    """Return each run's position and the axis label, or None unless the key's values map to distinct numbers.

    A range is drawn at the end that varies, or at its middle if both do.
    """
    pairs = [value if isinstance(value := run.value(key), list) else [value, value] for run in runs]
    if not all(len(pair) == 2 and set(map(type, pair)) <= {int, float} for pair in pairs):
        return None
    lows = [low for low, _ in pairs]
    highs = [high for _, high in pairs]
    name = key_labels.name_of(key)
    unit = key_labels.unit_of(key)
    is_area = name == "area"  # a width and a height
    if lows == highs:
        positions = lows
        name = "side of the area" if is_area else name
    elif len(set(lows)) == 1:
        positions = highs
        name = "height of the area" if is_area else f"maximum {name}"
    elif len(set(highs)) == 1:
        positions = lows
        name = "width of the area" if is_area else f"minimum {name}"
    elif is_area:
        positions = [width * height / 1e6 for width, height in pairs]
        unit = "km²"
    else:
        positions = [(low + high) / 2 for low, high in pairs]
        name = f"{name}, middle of the range"
    if len(set(positions)) < len(set(map(tuple, pairs))):
        return None
    return positions, f"{name} ({unit})" if unit else name


def _labels(runs: Runs, keys: Sequence[str]) -> list[str]:
    labels = {run.place: group.label for group in group_runs(runs, keys) for run in group.members}
    return [labels[run.place] for run in runs]
