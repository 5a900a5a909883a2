"""Delivery over something: the time, the subscriber's speed, the hops between the two, the time since the tree changed.

Every pair of a run's `outcomes` falls into one class; a class of a run has the numbers of metrics.py that a group of
pairs can have. Over several seeds each class has a mean and its 95 % interval. The runs are what is independent, never
hosts or pairs.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from scipy.sparse import coo_array
from scipy.sparse.csgraph import shortest_path

from roamcast import mobility
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import Run, read
from roamcast.analysis.metrics import registry
from roamcast.analysis.metrics.facts import Delivered
from roamcast.analysis.metrics.registry import BY_KEY
from roamcast.analysis.network.roaming import SPEEDS
from roamcast.analysis.quality import outsiders
from roamcast.analysis.quality.notes import Info
from roamcast.analysis.report import study_figures as figures
from roamcast.analysis.stats.groups import SETTINGS, caveats, check_outcomes, differing, flat, settings_of, sides
from roamcast.analysis.stats.seeds import samples, unlike

MOST_BINS = 12  # of the window: fewer than in the report, so that each has pairs enough for an interval
SINCE = (0.0, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0, math.inf)  # s since the last reconfiguration
FARTHEST = 8  # hops; more are one class
APART, NEVER, UNKNOWN = "apart", "none before", "not known"
METRICS = tuple(metric.key for metric in registry.OURS if metric.computed.facts is Delivered)


class Dimension(NamedTuple):
    label: str  # of the axis
    classes: Callable[[Run, pd.DataFrame], pd.Categorical]  # of each pair, in order


def numbers(run: Run, over: str) -> dict[str, dict[str, float]]:
    """By class the numbers of the run's pairs in it, in the order of the classes. Raises AnalysisError."""
    pairs = _pairs(run)
    classes = DIMENSIONS[over].classes(run, pairs)
    return {
        str(name): registry.numbers(_delivered(pairs[classes == name], run.radio_known)) for name in classes.categories
    }


def charts(paths: Sequence[Path], over: str, keys: Sequence[str]) -> list[figures.Chart]:
    """A chart for each metric, a line for each setting. Raises AnalysisError."""
    for key in keys:
        if key not in METRICS:
            raise AnalysisError(f"{key}: not a metric for groups of pairs; give one of {', '.join(METRICS)}")
    lines = _lines(paths)
    if len(lines) > figures.MOST_LINES:
        raise AnalysisError(
            f"found {len(lines)} settings for one figure; at most {figures.MOST_LINES} can be told apart: give fewer"
        )
    found = {label: {run.seed: numbers(run, over) for run in runs} for label, runs in lines.items()}
    names = _ordered([list(of) for by_seed in found.values() for of in by_seed.values()])
    drawn = [run for runs in lines.values() for run in runs]
    notes = _notes(paths, drawn) + _legend(lines)
    if over == "speed" and any(way.only_jumps for run in drawn for way in _ways(run)):
        notes += (Info(f"hosts that move only by jumps, as in a trace of steps, count as {UNKNOWN}"),)
    return [_chart(found, names, over, key)._replace(notes=notes) for key in keys]


def _notes(paths: Sequence[Path], drawn: Sequence[Run]) -> tuple[str, ...]:
    """What a figure does not show about its runs."""
    notes = [f"{run.path} is not valid: {reason}" for run in drawn for reason in run.invalid_because]
    notes += [note for run in drawn for note in caveats(run)] + unlike(drawn)
    if len(drawn) < len(paths):
        notes.append(f"left out for repeating a seed: {len(paths) - len(drawn)} of {len(paths)} runs")
    return tuple(notes)


def _legend(lines: Mapping[str, Sequence[Run]]) -> tuple[str, ...]:
    """All settings that tell the lines apart. A label may name only one of them, or none."""
    settings = {label: settings_of(flat(runs[0].scenario)) for label, runs in lines.items()}
    first = next(iter(settings.values()))
    keys = sorted({key for one in settings.values() for key in differing(first, one)})
    return tuple(
        Info(f"line {label}: " + ", ".join(f"{key} = {json.dumps(one[key])}" for key in keys if key in one))
        for label, one in settings.items()
        if keys
    )


def _chart(
    found: Mapping[str, Mapping[int, Mapping[str, Mapping[str, float]]]], names: list[str], over: str, key: str
) -> figures.Chart:
    lines = {}
    for label, by_seed in found.items():
        values = {
            name: {seed: of[name][key] for seed, of in by_seed.items() if name in of and not math.isnan(of[name][key])}
            for name in names
        }
        lines[label] = [figures.mean(float(at), values[name]) for at, name in enumerate(names) if values[name]]
    if not any(lines.values()):
        raise AnalysisError(f"{key}: no run has a value for it; choose another metric")
    missing = [name for at, name in enumerate(names) if not any(point.x == at for of in lines.values() for point in of)]
    missing += [f"all of line {label}" for label, of in lines.items() if not of]
    return figures.Chart(
        BY_KEY[key],
        over,
        DIMENSIONS[over].label,
        {label: of for label, of in lines.items() if of},
        [],
        "",
        missing,
        tuple(names),
    )


def _lines(paths: Sequence[Path]) -> dict[str, list[Run]]:
    """The runs by the label of their setting; one without a label where all are of one."""
    runs = [read(path) for path in paths]
    settings = {
        json.dumps(
            {key: value for key, value in flat(run.scenario).items() if key.startswith(SETTINGS)}, sort_keys=True
        )
        for run in runs
    }
    if len(settings) == 1:
        return {"": list(samples(runs)[0])}
    found = {run.path: run for run in runs}
    return {side.label: [found[member.path] for member in side.members] for side in sides(list(paths), (), ())}


def _ordered(lists: Sequence[Sequence[str]]) -> list[str]:
    """Every class once, in the order of the longest list, which the others follow; a class of its own comes last."""
    longest = max(lists, key=len)
    return list(dict.fromkeys([*longest, *(name for one in lists for name in one)]))


def _pairs(run: Run) -> pd.DataFrame:
    """The pairs that count, in the order of publication."""
    try:
        pairs = pd.read_parquet(
            run.tables / "outcomes.parquet",
            columns=[
                "node",
                "source",
                "published",
                "local",
                "node_down",
                "in_time",
                "delivered",
                "latency",
                "hops",
                "recovered",
                "bound",
            ],
        )
    except (OSError, ValueError) as error:
        raise AnalysisError(
            f"{run.path}: has no readable outcomes table ({error}); analyse it: roamcast analyse {run.path}"
        ) from None
    pairs = pairs[~pairs["local"] & ~pairs["node_down"]]
    check_outcomes(run.path, len(pairs))
    return pairs.sort_values(["published", "source", "node"], ignore_index=True)


def _delivered(pairs: pd.DataFrame, radio_known: bool) -> Delivered:
    came = pairs[pairs["in_time"]]
    latency = came["latency"].dropna().to_numpy(float)
    beyond = came["bound"].isna() | (came["delivered"] < came["bound"] - 2e-6)
    return Delivered(
        len(pairs),
        len(came),
        float(pairs["bound"].notna().sum()) if radio_known else math.nan,
        int(beyond.sum()) if radio_known else 0,
        np.percentile(latency, np.arange(101)) if len(latency) else None,
        float(came["hops"].sum()),
        int(came["recovered"].eq(True).sum()),
        len(came) - len(latency),
    )


# ---- the dimensions -------------------------------------------------------------------------------------------------


def _time(run: Run, pairs: pd.DataFrame) -> pd.Categorical:
    low, high = run.window
    width = next(
        (
            width
            for width in (1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 86400)
            if (high - low) / width <= MOST_BINS
        ),
        (high - low) / MOST_BINS,
    )
    edges = low + width * np.arange(max(1, math.ceil((high - low) / width - 1e-9)) + 1)
    return _cut(pairs["published"], np.minimum(edges, high).round(9))


def _speed(run: Run, pairs: pd.DataFrame) -> pd.Categorical:
    """Of the subscriber's host at publication."""
    ways = _ways(run)
    speeds = [
        ways[node].speed(t) if node < len(ways) else math.nan
        for node, t in zip(pairs["node"], pairs["published"], strict=True)
    ]
    return _cut(pd.Series(speeds, dtype=float), SPEEDS, UNKNOWN)


def _ways(run: Run) -> list[mobility.Trajectory]:
    if run.contacts_only:
        raise AnalysisError(f"{run.path}: a contact trace has no speeds; choose another --over")
    try:
        return mobility.read(run.path / "trace.movements.gz", "bonnmotion").trajectories
    except (OSError, mobility.TraceError) as error:
        raise AnalysisError(f"{run.path}: host speeds are unknown: {error}; choose another --over") from None


def _distance(run: Run, pairs: pd.DataFrame) -> pd.Categorical:
    """Radio hops from the publisher to the subscriber at publication, over one-way links too, as the bound counts
    them."""
    if not run.radio_known:
        raise AnalysisError(
            f"{run.path}: the world recorded no radio links, so hops between hosts are not known; choose another --over"
        )
    links = outsiders.stored(run).without_bystanders(pd.read_parquet(run.tables / "radio_links.parquet"))
    hops = np.full(len(pairs), np.inf)
    count = 1 + int(max([*links["tail"], *links["head"], *pairs["node"], *pairs["source"]], default=0))
    for (t, source), rows in pairs.groupby(["published", "source"]).indices.items():
        there = links[(links["up"] <= t) & (links["down"] > t)]
        graph = coo_array((np.ones(len(there)), (there["tail"], there["head"])), shape=(count, count)).tocsr()
        hops[rows] = shortest_path(graph, unweighted=True, indices=source)[pairs["node"].to_numpy()[rows]]
    names = [*map(str, range(1, FARTHEST)), f"{FARTHEST} and more", APART]
    chosen = [APART if math.isinf(one) else names[min(int(one), FARTHEST) - 1] for one in hops]
    return pd.Categorical(chosen, names)


def _change(run: Run, pairs: pd.DataFrame) -> pd.Categorical:
    """Since the last reconfiguration began anywhere: a tree link that both ends held was there no more."""
    if run.treeless:
        raise AnalysisError(f"{run.path}: keeps no tree, so nothing is reconfigured; choose another --over")
    links = pd.read_parquet(run.tables / "tree_links.parquet")
    ends = np.sort(links["down"].to_numpy(float))  # the run's own end comes after every publication that counts
    at = pairs["published"].to_numpy(float)
    before = np.searchsorted(ends, at, side="right") - 1
    since = np.where(before >= 0, at - ends[np.maximum(before, 0)] if len(ends) else np.nan, np.nan)
    return _cut(pd.Series(since), SINCE, NEVER)


DIMENSIONS = {
    "time": Dimension("time of publication (s)", _time),
    "speed": Dimension("subscriber's speed at publication (m/s)", _speed),
    "distance": Dimension("radio hops at publication", _distance),
    "change": Dimension("time since the last reconfiguration (s)", _change),
}


def _cut(values: pd.Series, edges: Sequence[float] | np.ndarray, missing: str | None = None) -> pd.Categorical:
    """Classes between the edges, each with its lower one; the last has its upper one, too. nan is `missing`."""
    names = [
        f"{low:g} and more" if math.isinf(high) else f"{low:g} to {high:g}"
        for low, high in zip(edges[:-1], edges[1:], strict=True)
    ]
    places = np.clip(
        np.searchsorted(np.asarray(edges, float), values.to_numpy(float).round(9), side="right") - 1, 0, len(names) - 1
    )
    chosen = [missing if math.isnan(value) else names[place] for value, place in zip(values, places, strict=True)]
    return pd.Categorical(chosen, names if missing is None else [*names, missing])
