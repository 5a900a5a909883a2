"""Sentences that say which setting of a study is best in a metric, and which others the runs cannot tell from it."""

from collections.abc import Sequence

from roamcast.analysis.comparison.compare import ALPHA
from roamcast.analysis.comparison.confidence import difference, estimate, holm
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.registry import HIGHER, Metric
from roamcast.analysis.report.text import format_value

MAX_NAMED = 2  # A sentence names this many settings that are close to the best, and counts more.


def describe(metric: Metric, blocks: Sequence[Sequence[RunGroup]]) -> str:
    """Return one sentence, given the blocks of settings that are compared with each other."""
    direction = "Highest" if metric.better == HIGHER else "Lowest"
    scope = ", in each block of the comparison" if len(blocks) > 1 else ""
    measured = [[group for group in block if group.values(metric.key)] for block in blocks]
    return f"{direction} {metric.name}{scope}: {'; '.join(_best(metric, block) for block in measured if block)}."


def _best(metric: Metric, groups: Sequence[RunGroup]) -> str:
    means = {group.label: estimate(group.values(metric.key).values()).mean for group in groups}
    best, *others = sorted(groups, key=lambda group: means[group.label], reverse=metric.better == HIGHER)
    value = format_value(means[best.label], metric.form)
    if others and len(set(means.values())) == 1:
        return f"all are equal ({value})"
    close = _not_worse(metric, best, others)
    if not close:
        return f"{best.label} ({value})"
    named = " or ".join(close) if len(close) <= MAX_NAMED else f"{len(close)} others"
    return f"{best.label} ({value}), but the runs cannot tell it from {named}"


def _not_worse(metric: Metric, best: RunGroup, others: Sequence[RunGroup]) -> list[str]:
    """Return the labels of the groups that do not differ significantly from the best, after Holm's correction."""
    own = best.values(metric.key)
    samples = [other.values(metric.key) for other in others]
    differences = [difference(own, sample, paired=own.keys() == sample.keys()) for sample in samples]
    corrected = holm([one.p for one in differences])
    differs = [p <= ALPHA or (one.is_constant and one.mean != 0) for one, p in zip(differences, corrected, strict=True)]
    return [other.label for other, is_worse in zip(others, differs, strict=True) if not is_worse]
