"""The points of figures: means over seeds with 95% confidence intervals."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from roamcast.analysis.stats.confidence import estimate

Swept = str | float  # a value of the parameter that a figure sweeps


class Point(NamedTuple):
    mean: float
    low: float  # nan with fewer than two runs
    high: float
    runs: int


MISSING = Point(math.nan, math.nan, math.nan, 0)


class Tables:
    """The points of all panels by (panel name, series name, x), and statistics about their runs."""

    def __init__(self) -> None:
        self.points: dict[tuple[str, str, Swept], Point] = {}
        self.missing: list[str] = []  # a description of each missing run
        self.runs = 0
        self.compared = 0  # runs whose subscription tables were compared at their end
        self.wrong = 0  # table entries that were wrong at the end of some run
        self.messages = 0
        self.seconds = 0.0  # CPU time
        self.other_code = 0  # runs from another version of the code
        self.noted = 0  # runs whose results have notes
        self.unsafe = 0  # runs that delivered something twice, unpublished or unsubscribed

    @property
    def notes(self) -> list[str]:
        """Warnings about the runs behind the points."""
        counts = (
            (self.other_code, "results come from a different version of the code"),
            (self.unsafe, "runs VIOLATE safety (nothing twice, unpublished, unsubscribed)"),
            (self.noted, "runs have notes, in their files in the results folder"),
        )
        return [f"{count:,} of {self.runs:,} {text}" for count, text in counts if count]

    def at(self, panel: str, series: str, x: Swept) -> Point:
        return self.points.get((panel, series, x), MISSING)

    def curve(self, panel: str, series: str) -> list[tuple[Swept, Point]]:
        return [(x, point) for (name, label, x), point in self.points.items() if name == panel and label == series]


def mean(values: Sequence[float]) -> Point:
    """Return the mean with Student's 95% interval."""
    interval = estimate(values)
    if not interval.runs:
        return MISSING
    if interval.runs == 1:
        return Point(interval.mean, math.nan, math.nan, 1)
    return Point(interval.mean, interval.mean - interval.half, interval.mean + interval.half, interval.runs)


def reduction(pairs: Sequence[tuple[float, float]]) -> Point:
    """Return the reduction (%) of the mean over (value, baseline) pairs, with the interval of the delta method."""
    values = np.array([pair[0] for pair in pairs])
    baselines = np.array([pair[1] for pair in pairs])
    if not len(pairs) or not baselines.mean():
        return MISSING
    ratio = values.mean() / baselines.mean()
    spread = mean(list((values - ratio * baselines) / baselines.mean()))
    half = spread.high - spread.mean
    gain = 100 * (1 - float(ratio))
    return Point(gain, gain - 100 * half, gain + 100 * half, len(pairs))
