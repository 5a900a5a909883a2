"""The one rule by which every claim is judged; see `RULE`."""

import math
from collections.abc import Iterable
from typing import NamedTuple

from roamcast.extensions.papers.experiments.points import Sample, mean

POINTS = 10  # The tolerance of a printed percentage, in points.
SHARE = 0.25  # The tolerance of any other printed number, as a share of it.
RULE = (
    "Runs with the same seed are paired, and give one value per seed. A claim agrees if the 95 % confidence interval "
    "of their mean lies within the range that the paper allows, differs if it lies outside, and is unsure otherwise. "
    f"A printed percentage allows {POINTS} points either way, and any other number {100 * SHARE:g} %. A guarantee "
    "allows no exception. Other limits are our reading of words such as “negligible”."
)
VERDICTS = ("agrees", "unsure", "differs", "unmeasured")  # A claim gets the last that one of its conditions has.


class Range(NamedTuple):
    """The values that a claim allows, including both ends."""

    low: float
    high: float
    text: str  # as shown to the reader, without the unit
    unit: str


def about(value: float, unit: str = "") -> Range:
    """Return the range around a number that the paper prints."""
    tolerance = POINTS if unit in ("%", "points") else SHARE * value
    return Range(value - tolerance, value + tolerance, f"{value:,g}", unit)


def within(tolerance: float, unit: str = "") -> Range:
    """Return the range of a difference that counts as none."""
    return Range(-tolerance, tolerance, f"within {tolerance:g}", unit)


def above(limit: float, unit: str = "") -> Range:
    return Range(math.nextafter(limit, math.inf), math.inf, f"over {limit:g}", unit)


def below(limit: float, unit: str = "") -> Range:
    return Range(-math.inf, math.nextafter(limit, -math.inf), f"under {limit:g}", unit)


NEVER = Range(0, 0, "0", "")  # for a guarantee, whose sample is the `points.total` of its violations


class Condition(NamedTuple):
    """A measured quantity, and the range in which a claim puts it."""

    label: str
    sample: Sample
    allowed: Range

    @property
    def verdict(self) -> str:
        point = mean(self.sample)
        if not point.runs:
            return "unmeasured"
        if self.allowed.low <= point.low and point.high <= self.allowed.high:
            return "agrees"
        return "differs" if point.high < self.allowed.low or point.low > self.allowed.high else "unsure"


def each(samples: dict[str, Sample], allowed: Range) -> list[Condition]:
    """Return a condition per labelled sample, so that errors in opposite directions do not cancel."""
    return [Condition(label, sample, allowed) for label, sample in samples.items()]


def judge(conditions: Iterable[Condition]) -> str:
    """Return the verdict on a claim, which needs all its conditions."""
    return max((condition.verdict for condition in conditions), key=VERDICTS.index)
