"""Test whether a metric rises or falls with a numeric key: a linear contrast over the ranks of the key's values.

Ranks suit values that are spaced by factors, and an infinite one. Each repetition gives one fitted line, so the
paired t-test of its two ends tests the slope. Holm's correction covers all trends together.
"""

import math
from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.analysis.comparison.compare import (
    Comparison,
    MetricDifference,
    corrected,
    group_bounds,
    metric_difference,
    selects_protocol,
)
from roamcast.analysis.comparison.confidence import Repetition, between, difference
from roamcast.analysis.comparison.groups import RunGroup, Runs, factors, group_runs, have_labels, partition
from roamcast.analysis.definitions.registry import Metric

MIN_VALUES = 3  # With two, the trend is the ordinary comparison.
type Sample = dict[Repetition, float]


def find_trends(runs: Runs, metrics: Sequence[Metric]) -> list[Comparison]:
    """Return a comparison of the lowest and the highest value of each numeric key, while the other keys are equal."""
    trends = []
    for key, points in _lines(runs):
        rows = []
        for metric in metrics:
            low, high = _fitted_ends([point.values(metric.key) for point in points])
            if low:
                rows.append(_within_bounds(metric_difference(metric, low, high, paired=True), points))
        if any(row.runs > 1 for row in rows):
            trends.append(Comparison(points[0], points[-1], True, rows, trend_key=key))
    return corrected(trends)


def line_keys(runs: Runs, key: str) -> list[str]:
    """Return the keys that must be equal along a trend over `key`. Other numbers may follow it, but no protocol."""
    labels = ["label"] if have_labels(runs) else []
    protocols = [other for other in factors(runs, labels) if selects_protocol(runs, other)]
    return [*labels, *protocols, *factors(runs, [*labels, *protocols, key])]


def _lines(runs: Runs) -> Iterator[tuple[str, list[RunGroup]]]:
    """Yield each numeric key with the settings that differ in it alone, in ascending order."""
    for key in factors(runs):
        for line in partition(runs, line_keys(runs, key)):
            points = group_runs(line, [key])
            is_numeric = all(np.asarray(run.value(key)).dtype.kind in "if" for run in line)
            if is_numeric and len(points) >= MIN_VALUES:  # a range, such as of speeds, counts by its middle
                yield key, sorted(points, key=lambda point: np.mean(point.runs[0].value(key)))


def _within_bounds(row: MetricDifference, points: Sequence[RunGroup]) -> MetricDifference:
    """Widen the trend of a duration to all that its bounds allow. A line is steepest if it begins low and ends high."""
    least, most = zip(*(group_bounds(point, row.metric.key) for point in points), strict=True)
    if least == most:
        return row
    middle = len(points) // 2
    extremes = []
    for samples in (most[:middle] + least[middle:], least[:middle] + most[middle:]):
        is_unlimited = any(math.inf in sample.values() for sample in samples)
        extremes.append(None if is_unlimited else difference(*_fitted_ends(samples), paired=True))
    return row._replace(difference=between(row.difference, *extremes))


def _fitted_ends(samples: Sequence[Sample]) -> tuple[Sample, Sample]:
    """Return the two ends of the least-squares line of each repetition that has a value at every point."""
    low = {}
    high = {}
    for repetition in set(samples[0]).intersection(*samples):
        values = [sample[repetition] for sample in samples]
        rise, low[repetition] = np.polyfit(np.linspace(0, 1, len(samples)), values, 1)
        high[repetition] = low[repetition] + rise
    return low, high
