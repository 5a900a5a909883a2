"""Samples over seeds, their means with 95% confidence intervals, and paired comparisons."""

import math
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from roamcast.analysis.comparison.confidence import estimate

type Sample = NDArray[np.float64]  # one value per seed, NaN if missing; arithmetic on samples pairs the runs of a seed


class Point(NamedTuple):
    mean: float
    low: float = math.nan  # with fewer than two runs
    high: float = math.nan
    runs: int = 0

    def __str__(self) -> str:
        """Return the mean and half the interval, with as many decimals as the interval justifies."""
        if not self.runs:
            return "no runs"
        half = self.high - self.mean
        if not half > 0:
            return f"{self.mean:,.0f}" if self.mean == round(self.mean) else f"{self.mean:,.2f}"
        digits = 0 if half >= 2 else 1 if half >= 0.2 or abs(self.mean) >= 10 else 2
        return f"{self.mean:,.{digits}f} ± {half:,.{digits}f}"


MISSING = Point(math.nan)


def mean(values: Iterable[float]) -> Point:
    """Return the mean with Student's 95% interval."""
    interval = estimate(values)
    if not interval.runs:
        return MISSING
    if interval.runs == 1:
        return Point(interval.mean, runs=1)
    return Point(interval.mean, interval.mean - interval.half, interval.mean + interval.half, interval.runs)


def total(counts: Sample) -> Sample:
    """Return a sample whose mean is the sum over all seeds. It has no spread, so that a single violation counts."""
    return np.where(np.isnan(counts), math.nan, np.nansum(counts))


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
