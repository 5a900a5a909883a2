"""Means over runs and what they differ by: intervals, tests, and the correction for many tests at once. Prints nothing.

Every interval is Student's at 95%, over runs that differ in their seed alone, and SciPy computes it.
"""

from __future__ import annotations

import math
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import numpy as np

CONFIDENCE = 0.95
_STEADY = 1e-9  # spread, as a share of the values, below which numbers are the same number


class Estimate(NamedTuple):
    """A mean over runs; `half` is half the width of its 95% confidence interval (0 for one run)."""

    mean: float
    half: float
    runs: int

    def interval(self, form: str) -> tuple[float, float]:
        """The confidence interval; that of a share ends where shares end, unless its mean is above 1 (airtime)."""
        low, high = self.mean - self.half, self.mean + self.half
        return (max(0.0, low), min(1.0, high) if self.mean <= 1 else high) if form == "share" else (low, high)


def estimate(values: Iterable[float]) -> Estimate:
    """The mean of the values that are there, nan are not, with Student's interval; nan of none."""
    known = [value for value in values if not math.isnan(value)]
    if not known:
        return Estimate(math.nan, 0.0, 0)
    mean = math.fsum(known) / len(known)
    if len(known) < 2:
        return Estimate(mean, 0.0, len(known))
    from scipy import stats  # half a second, which one run need not wait for

    half = stats.t.ppf((1 + CONFIDENCE) / 2, len(known) - 1) * stats.sem(known)
    return Estimate(mean, float(half), len(known))


class Difference(NamedTuple):
    """right - left; `low` to `high` is the confidence interval, nan where there is none, and `p` of no difference."""

    mean: float
    low: float
    high: float
    p: float
    steady: bool = False  # the same in all runs: nothing to test by


def difference(left: Mapping[int, float], right: Mapping[int, float], paired: bool) -> Difference:
    """right - left, of numbers by seed. `paired`: seed by seed, by the seeds that both have, and the paired t-test;
    else Welch's."""
    seeds = sorted(left.keys() & right.keys()) if paired else []
    a, b = ([side[seed] for seed in (seeds if paired else side)] for side in (left, right))
    if not a or not b:
        return Difference(math.nan, math.nan, math.nan, math.nan)
    samples = [np.subtract(b, a)] if paired else [np.array(a), np.array(b)]
    mean, size = float(np.mean(b) - np.mean(a)), float(np.abs([*a, *b]).max())
    if min(len(a), len(b)) < 2:
        return Difference(mean, math.nan, math.nan, math.nan)
    if all(np.ptp(sample) <= _STEADY * size for sample in samples):
        mean = 0.0 if abs(mean) <= _STEADY * size else mean
        return Difference(mean, mean, mean, math.nan, True)
    from scipy import stats

    with warnings.catch_warnings():  # of a side without spread, which Welch's test allows
        warnings.simplefilter("ignore", RuntimeWarning)
        test = stats.ttest_rel(b, a) if paired else stats.ttest_ind(b, a, equal_var=False)
        low, high = test.confidence_interval(CONFIDENCE)
    return Difference(mean, float(low), float(high), float(test.pvalue))


def holm(p: Sequence[float]) -> list[float]:
    """The p values after Holm's correction, in the same order; nan (not tested) stays and does not count.

    It keeps the chance of even one false alarm among all of them at what one test alone has (Holm, A simple
    sequentially rejective multiple test procedure, 1979). SciPy has those for the false discovery rate only
    (stats.false_discovery_control)."""
    order = sorted((i for i, value in enumerate(p) if not math.isnan(value)), key=lambda i: p[i])
    out, least = [math.nan] * len(p), 0.0
    for rank, i in enumerate(order):
        least = max(least, min(1.0, (len(order) - rank) * p[i]))
        out[i] = least
    return out
