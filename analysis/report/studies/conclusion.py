"""The sentences with which a study begins: which settings differ from their baselines, and in what."""

from collections.abc import Iterator, Sequence

from roamcast.analysis.comparison import compare
from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.definitions.registry import Metric
from roamcast.analysis.report.studies.comparison_table import Setting
from roamcast.analysis.report.text import format_value
from roamcast.topologies.scenario.errors import one_line

MAX_NAMED = 4  # settings in a clause
_NOUNS = {"ratio_all": "ratio over all subscribers", "interruption_time": "interrupted time"}


def conclusions(comparisons: Sequence[Comparison]) -> list[str]:
    """Return the spread of the first metric, each main metric with significant differences, and those without."""
    tested = compare.tested_metrics(comparisons)
    metrics = [metric for metric in tested if metric.key in BRIEF_METRICS] or tested
    sentences = list(_spread(comparisons, metrics[0])) if metrics else []
    if not any(comparison.test for comparison in comparisons):
        return [*sentences, "One run per setting cannot show whether a difference is chance."]
    baselines = {comparison.left.label for comparison in comparisons}
    baseline = min(baselines) if len(baselines) == 1 else "the first setting of each block"
    undecided = []
    for metric in metrics:
        if clauses := list(_clauses(comparisons, metric)):
            sentences.append(f"Compared with {baseline}, the {_noun(metric)} is {', and '.join(clauses)}.")
        else:
            undecided.append(_noun(metric))
    if undecided:
        sentences.append(f"No significant difference is shown in: {', '.join(undecided)}.")
    return list(map(one_line, sentences))


def _spread(comparisons: Sequence[Comparison], metric: Metric) -> Iterator[str]:
    groups = {group.label: group for one in comparisons for group in (one.left, one.right)}
    means = {label: group.estimate(metric.key).mean for label, group in groups.items() if group.values(metric.key)}
    has_bounds = any(group.values(f"{metric.key}_min") for group in groups.values())
    if len(means) < 2 or has_bounds:
        return
    lowest, highest = min(means, key=means.__getitem__), max(means, key=means.__getitem__)
    low, high = (format_value(means[label], metric.form) for label in (lowest, highest))
    if low == high:
        yield f"The {_noun(metric)} is {low} in every setting."
    else:
        yield one_line(f"The {_noun(metric)} ranges from {low} for {lowest} to {high} for {highest}.")


def _noun(metric: Metric) -> str:
    return _NOUNS.get(metric.key, metric.name)


def _clauses(comparisons: Sequence[Comparison], metric: Metric) -> Iterator[str]:
    labels: dict[str, list[str]] = {"higher": [], "lower": []}
    for comparison in comparisons:
        row = Setting(comparison.right, comparison).difference(metric)
        if row and row.verdict in (compare.DIFFERS, compare.CONSTANT):
            labels["higher" if row.difference.mean > 0 else "lower"].append(comparison.right.label)
    for direction, own in labels.items():
        if own:
            yield f"{direction} for {enumerate_briefly(own, MAX_NAMED)}"
