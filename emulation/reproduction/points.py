"""The points of figures: means over seeds with 95% confidence intervals."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from roamcast.analysis.stats.confidence import estimate

Swept = str | float  # a value of the parameter that a figure sweeps
Sample = NDArray[np.float64]  # one value per seed, NaN if missing; arithmetic on samples pairs the runs of a seed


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
        self.samples: dict[tuple[str, str, Swept], Sample] = {}  # behind the points, except in time series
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

    def add(self, panel: str, series: str, x: Swept, values: Iterable[float]) -> None:
        """Add a point from its values, in the order of the seeds."""
        sample = self.samples[panel, series, x] = np.fromiter(values, float)
        self.points[panel, series, x] = mean(sample)

    def at(self, panel: str, series: str, x: Swept) -> Point:
        return self.points.get((panel, series, x), MISSING)

    def curve(self, panel: str, series: str) -> list[tuple[Swept, Point]]:
        return [(x, point) for (name, label, x), point in self.points.items() if name == panel and label == series]


def mean(values: Iterable[float]) -> Point:
    """Return the mean with Student's 95% interval."""
    interval = estimate(values)
    if not interval.runs:
        return MISSING
    if interval.runs == 1:
        return Point(interval.mean, math.nan, math.nan, 1)
    return Point(interval.mean, interval.mean - interval.half, interval.mean + interval.half, interval.runs)


def ratio(values: Sample, baselines: Sample) -> Sample:
    """Return a sample whose mean is the ratio of the two means, and whose interval is that of the delta method."""
    complete = ~np.isnan(values + baselines)
    if not baselines[complete].sum():
        return np.full(len(values), math.nan)
    scale = float(baselines[complete].mean())
    quotient = float(values[complete].mean()) / scale
    return quotient + (values - quotient * baselines) / scale


def reduction(values: Sample, baselines: Sample) -> Sample:
    """Return the reduction (%) of the mean from that of the baselines, as a sample like that of `ratio`."""
    return 100 * (1 - ratio(values, baselines))
