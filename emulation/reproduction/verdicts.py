"""Verdicts, which compare a paper's claims with the measured points.

agrees      a number within 10% of ours (5 points where it is a percentage), or within our 95% interval where
            that is no wider than `close`; an order or an inequality that our means satisfy
close       a number within 25% of ours (10 points)
unsure      a number within our interval, which is wider than that; an order contradicted only by means whose
            intervals overlap; a threshold within the interval of a paired comparison: too few seeds
differs     anything else
unmeasured  the runs are missing
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from roamcast.emulation.reproduction.evaluation import Claim
from roamcast.emulation.reproduction.points import Point, Sample, Swept, Tables, mean


class Verdict(NamedTuple):
    figure: str  # or the source of a general claim, such as "abstract"
    says: str
    measured: str
    verdict: str


class Unmeasured(Exception):
    """The points that a claim needs are missing."""


def judge(claims: Iterable[Claim], tables: Tables) -> list[Verdict]:
    """Return the verdict on each claim."""
    verdicts = []
    for figure, statement, check in claims:
        try:
            measured, verdict = check(tables)
        except Unmeasured as error:
            measured = str(error)
            verdict = "unmeasured"
        verdicts.append(Verdict(figure, statement, measured, verdict))
    return verdicts


def at(tables: Tables, panel: str, series: str, x: Swept) -> Point:
    """Return a measured point. Raises Unmeasured."""
    point = tables.at(panel, series, x)
    if math.isnan(point.mean):
        raise Unmeasured(f"no runs for {series} at {x} in figure {panel}")
    return point


def sample(tables: Tables, panel: str, series: str, x: Swept) -> Sample:
    """Return the values behind a measured point. Raises Unmeasured."""
    at(tables, panel, series, x)
    return tables.samples[panel, series, x]


def pooled(tables: Tables, panel: str, series: str) -> Sample:
    """Return each seed's mean over the points of a curve. Raises Unmeasured."""
    samples = [tables.samples[panel, series, x] for x, _ in _measured(tables, panel, series)]
    return np.asarray(np.mean(samples, axis=0), float)


def ends(tables: Tables, panel: str, series: str) -> tuple[float, float]:
    """Return the first and the last measured x of a curve. Raises Unmeasured."""
    points = curve(tables, panel, series)
    return points[0][0], points[-1][0]


def number(x: Swept) -> float:
    """Narrow a swept value to a number."""
    assert not isinstance(x, str)
    return x


def curve(tables: Tables, panel: str, series: str) -> list[tuple[float, Point]]:
    """Return the measured points of a curve over numbers. Raises Unmeasured."""
    return [(number(x), point) for x, point in _measured(tables, panel, series)]


def _measured(tables: Tables, panel: str, series: str) -> list[tuple[Swept, Point]]:
    points = [(x, point) for x, point in tables.curve(panel, series) if not math.isnan(point.mean)]
    if not points:
        raise Unmeasured(f"no runs for {series} in figure {panel}")
    return points


def average(tables: Tables, panel: str, series: Sequence[str]) -> float:
    """Return the mean over all points of the series. Raises Unmeasured."""
    values = [point.mean for name in series for _, point in _measured(tables, panel, name)]
    return sum(values) / len(values)


def format_point(point: Point, digits: int = 1) -> str:
    if math.isnan(point.low):
        return f"{point.mean:.{digits}f}"
    return f"{point.mean:.{digits}f} ± {point.high - point.mean:.{digits}f}"


def format_samples(samples: dict[str, Sample], digits: int = 1) -> str:
    """Return each name with its mean and interval."""
    return ", ".join(f"{name} {format_point(mean(values), digits)}" for name, values in samples.items())


def above(threshold: float, *samples: Sample) -> str:
    """Return the verdict on the claim that each sample's mean exceeds a threshold, by the 95% intervals."""
    points = [mean(values) for values in samples]
    if any(point.high <= threshold for point in points):
        return "differs"
    return "agrees" if all(point.low > threshold for point in points) else "unsure"


def below(threshold: float, *samples: Sample) -> str:
    """Return the verdict on the claim that each sample's mean is less than a threshold, as `above` does."""
    return above(-threshold, *(-values for values in samples))


def near(stated: float, point: Point, percent: bool = False) -> str:
    """Return the verdict on a stated number."""
    error = abs(stated - point.mean)
    half = point.high - point.mean
    tight, loose = (5.0, 10.0) if percent else (0.1 * abs(point.mean), 0.25 * abs(point.mean))
    if error <= tight or error <= half <= loose:
        return "agrees"
    if error <= loose:
        return "close"
    return "unsure" if error <= half else "differs"


def worst(*verdicts: str) -> str:
    return max(verdicts, key=("agrees", "close", "unsure", "differs").index)


def ascending(points: Sequence[Point]) -> str:
    """Return the verdict on an ascending order. A single run has no interval, so it cannot refute the order."""
    inversions = [(before, after) for before, after in zip(points, points[1:]) if before.mean > after.mean]
    if not inversions:
        return "agrees"
    return "differs" if any(before.low > after.high for before, after in inversions) else "unsure"


def holds(condition: bool) -> str:
    return "agrees" if condition else "differs"
