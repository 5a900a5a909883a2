"""Test whether groups of runs differ in their metrics.

Groups with the same repetitions get a paired t-test, in which movement and workload cancel out. Other groups get
Welch's test. Holm's correction covers all metrics of all comparisons that are made together, and widens their
intervals accordingly. A duration that is known only between two bounds gets the verdict that both support.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import NamedTuple

from roamcast.analysis.comparison.confidence import (
    CONFIDENCE,
    Difference,
    Estimate,
    Repetition,
    between,
    difference,
    estimate,
    holm,
    holm_confidences,
)
from roamcast.analysis.comparison.groups import (
    HASH_KEYS,
    RunGroup,
    Runs,
    factors,
    format_value,
    group_runs,
    have_labels,
    partition,
    runs_of,
    varying_keys,
)
from roamcast.analysis.comparison.relevant_metrics import MAIN_METRICS, following_keys
from roamcast.analysis.comparison.row_metrics import require_metric
from roamcast.analysis.definitions.registry import BUILTIN_METRICS, Metric, bounds, with_counters
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.catalog import FORMAT_KEY, STUDY_KEYS
from roamcast.diagnostics import Diagnostic

ALPHA = 1 - CONFIDENCE
DIFFERS = "differs"
INCONCLUSIVE = "inconclusive"
SIMILAR = "similar"
EQUAL = "equal"
CONSTANT = "constant"
UNTESTED = "-"
RELATIVE_MARGIN = 0.05  # Two means are similar if their difference is confidently below this share of the baseline.
SHARE_MARGIN = 0.01  # The margin for a metric that is itself a share is one percentage point.
type Pair = tuple[RunGroup, RunGroup]


class MetricDifference(NamedTuple):
    """One metric in two groups. The difference is right minus left."""

    metric: Metric
    left: Estimate
    right: Estimate
    difference: Difference
    runs: int  # pairs, or the size of the smaller sample
    p_holm: float = math.nan

    @property
    def verdict(self) -> str:
        if self.difference.is_constant:
            return EQUAL if self.difference.mean == 0 else CONSTANT
        if math.isnan(self.p_holm):
            return UNTESTED
        if self.p_holm <= ALPHA:
            return DIFFERS
        margin = SHARE_MARGIN if self.metric.form == "share" else RELATIVE_MARGIN * abs(self.left.mean)
        return SIMILAR if -margin <= self.difference.low and self.difference.high <= margin else INCONCLUSIVE


@dataclass(frozen=True)
class Comparison:
    """The differences between a baseline, `left`, and another group."""

    left: RunGroup
    right: RunGroup
    paired: bool
    rows: list[MetricDifference]
    test_count: int = 0  # of the whole family, for Holm's correction
    trend_key: str = ""  # if set, the groups are the ends of this key's values, and the rows those of a fitted line

    @property
    def test(self) -> str | None:
        """The name of the test, or None if a group has only one repetition."""
        if min(len(self.left.repetitions), len(self.right.repetitions)) < 2:
            return None
        return "paired t" if self.paired else "Welch t"

    @property
    def runs(self) -> Runs:
        """The runs of both groups."""
        return runs_of([self.left, self.right])

    @property
    def settings(self) -> dict[str, tuple[object, object]]:
        """The left and right values of each key that differs. None stands for an absent key."""
        left, right = self.left.runs[0], self.right.runs[0]
        return {key: (left.value(key), right.value(key)) for key in _differing_keys(self.left, self.right)}


def _differing_keys(left: RunGroup, right: RunGroup) -> list[str]:
    """Return the keys in which two groups differ, except the node's settings that only one's release had."""
    runs = [left.runs[0], right.runs[0]]
    keys = varying_keys(runs)
    if FORMAT_KEY not in keys:
        return keys
    shared = runs[0].keys.keys() & runs[1].keys.keys()
    return [key for key in keys if key in shared or not key.startswith("node.")]


def _default_keys(runs: Runs) -> list[str]:
    """Return the keys to compare at each point of a study's grid: the world, the label, the protocol, or none."""
    if _varies_at_every_point(runs, ["run.world"]):
        return ["run.world"]
    if have_labels(runs) and len(partition(runs, ["label"])) > 1 and factors(runs, ["label"]):
        return ["label"]
    protocols = [key for key in factors(runs) if selects_protocol(runs, key)]
    return protocols if _varies_at_every_point(runs, protocols) else []


def selects_protocol(runs: Runs, key: str) -> bool:
    """Return whether a key chooses among protocols, or switches one."""
    is_choice = all(isinstance(run.value(key), str | bool | None) for run in runs)
    return is_choice and key.startswith(("node.", "middleware."))


def _varies_at_every_point(runs: Runs, keys: Sequence[str]) -> bool:
    others = factors(runs, keys)
    return bool(others) and all(len(partition(point, keys)) > 1 for point in partition(runs, others))


def pair_by(runs: Runs, by: Sequence[str] = ()) -> tuple[list[Pair], list[Diagnostic]]:
    """Pair each setting with the first one that differs from it only in `by`, or without `by` with the very first.

    Also returns warnings about settings without a partner, and about confounding keys. Raises AnalysisError.
    """
    by = by or _default_keys(runs)
    keys = by or factors(runs)
    if not keys:
        if len(runs) == 2:
            return [pair_sides(runs[:1], runs[1:])], []
        raise AnalysisError(
            "these runs have only one setting; add runs of another, or give the second side with `other=`"
        )
    pairs = []
    unpaired = []
    settings = group_runs(runs, [*keys, *factors(runs, keys)])
    labels = {run.place: group.label for group in settings for run in group.members}
    for stratum in group_runs(runs, factors(runs, keys)):
        parts = group_runs(stratum.members, keys)
        first, *others = [RunGroup(labels[part.runs[0].place], part.runs) for part in parts]
        for other in others:
            pairs.append((first, other))
        if not others:
            unpaired.append(first.label)
    names = ", ".join(keys)
    if not pairs:
        raise AnalysisError(
            f"{names}: no two settings differ in this alone; the runs differ in {', '.join(factors(runs)) or 'seeds'}"
        )
    warnings = []
    if unpaired:
        warnings.append(Diagnostic("excluded-runs", names, f"no partner for {'; '.join(unpaired)}"))
    if by and not set(STUDY_KEYS) & set(by):
        related = (*HASH_KEYS, *(key.partition(".")[0] for key in by))
        differing = {key for left, right in pairs for key in _differing_keys(left, right)}
        if confounders := sorted(key for key in differing if not key.startswith(related)):
            warnings.append(Diagnostic("mixed-runs", names, f"the groups also differ in {', '.join(confounders[:6])}"))
    return pairs, warnings


def pair_sides(left: Runs, right: Runs) -> Pair:
    """Pair two given sets of runs, which may have the same setting. Raises AnalysisError unless each has just one."""
    for side in (left, right):
        for key in factors(side):
            values = " and ".join(dict.fromkeys(format_value(run.value(key)) for run in side))
            raise AnalysisError(
                f"{key}: found {values} on one side, whose runs may differ only in their seed; select one of the values"
            )
    labels = [group.label for group in group_runs([*left, *right], factors([*left, *right]))]
    left_label, right_label = labels if len(labels) == 2 else ("left", "right")
    return RunGroup(left_label, left), RunGroup(right_label, right)


def compare(pairs: Sequence[Pair], keys: Sequence[str] = ()) -> list[Comparison]:
    """Test the metrics `keys` in every pair of groups: by default the main ones, or "all". Raises AnalysisError."""
    metrics = _select_metrics(RunGroup("", runs_of(chain(*pairs))), keys)
    comparisons = []
    for left, right in pairs:
        shared = set(left.repetitions) & set(right.repetitions)
        is_complete = shared == {*left.repetitions, *right.repetitions}
        # The settings of a study have the same repetitions, except for failed runs.
        paired = is_complete or (bool(left.runs[0].setting) and len(shared) > 1)
        rows = []
        for metric in metrics:
            samples = left.values(metric.key), right.values(metric.key)
            if any(samples):
                rows.append(_within_bounds(metric_difference(metric, *samples, paired), left, right, paired))
        comparisons.append(Comparison(left, right, paired, rows))
    return corrected(comparisons)


def _within_bounds(row: MetricDifference, left: RunGroup, right: RunGroup, paired: bool) -> MetricDifference:
    """Widen the difference of a duration to all that the two groups' bounds allow."""
    left_min, left_max = group_bounds(left, row.metric.key)
    right_min, right_max = group_bounds(right, row.metric.key)
    if left_min == left_max and right_min == right_max:
        return row
    least = None if math.inf in left_max.values() else difference(left_max, right_min, paired)
    most = None if math.inf in right_max.values() else difference(left_min, right_max, paired)
    return row._replace(difference=between(row.difference, least, most))


def group_bounds(group: RunGroup, key: str) -> tuple[dict[Repetition, float], dict[Repetition, float]]:
    """Return the lower and the upper bound of a metric, each by repetition."""
    values = {name: group.values(name) for name in (key, f"{key}_min", f"{key}_max")}
    least, most = {}, {}
    for repetition in values[key]:
        numbers = {name: own.get(repetition, math.nan) for name, own in values.items()}
        least[repetition], most[repetition] = bounds(numbers, key)
    return least, most


def corrected(comparisons: Sequence[Comparison]) -> list[Comparison]:
    """Return the comparisons with Holm's correction for all their tests, which settles their verdicts."""
    p_values = [row.difference.p for comparison in comparisons for row in comparison.rows]
    test_count = sum(not math.isnan(p) for p in p_values)
    corrections = zip(holm(p_values), holm_confidences(p_values), strict=True)
    results = []
    for comparison in comparisons:
        rows = []
        for row in comparison.rows:
            p_holm, confidence = next(corrections)
            rows.append(row._replace(difference=row.difference.at(confidence), p_holm=p_holm))
        results.append(replace(comparison, rows=rows, test_count=test_count))
    return results


def tested_metrics(comparisons: Sequence[Comparison]) -> list[Metric]:
    """Return the metrics for which some setting has a value."""
    return list({row.metric.key: row.metric for comparison in comparisons for row in comparison.rows}.values())


def _select_metrics(group: RunGroup, keys: Sequence[str]) -> list[Metric]:
    named = [require_metric(key) for key in keys if key != "all"]
    for metric in named:
        if not group.values(metric.key):
            raise AnalysisError(f"{metric.key}: no run has a value for it; choose another one")
    compared = []
    for metric in with_counters(key for run in group.runs for key in run.metrics):
        if metric.compared and (metric.shown in ("always", "known") or any(group.values(metric.key).values())):
            compared.append(metric)
    if keys:
        selected = named
        if "all" in keys:
            selected = compared + named
        return list({metric.key: metric for metric in selected}.values())
    main = [metric for metric in compared if metric.key in MAIN_METRICS]
    of_plugins = [metric for metric in compared if metric not in BUILTIN_METRICS]
    return [*main, *map(require_metric, following_keys(group.runs)), *of_plugins]


def metric_difference(
    metric: Metric, left: Mapping[Repetition, float], right: Mapping[Repetition, float], paired: bool
) -> MetricDifference:
    """Return the difference of a metric's values, without Holm's correction."""
    shared = left.keys() & right.keys()
    if paired and shared:  # the means must cover the same seeds as their difference
        left = {seed: left[seed] for seed in sorted(shared)}
        right = {seed: right[seed] for seed in sorted(shared)}
    runs = len(shared) if paired else min(len(left), len(right))
    means = estimate(left.values()), estimate(right.values())
    return MetricDifference(metric, *means, difference(left, right, paired), runs)
