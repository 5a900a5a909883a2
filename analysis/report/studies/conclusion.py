"""The sentences with which a study begins: which settings differ from their baselines, and in what."""

from collections.abc import Iterator, Sequence

from roamcast.analysis.comparison import compare
from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.definitions.registry import Metric
from roamcast.analysis.report.studies.comparison_table import Setting
from roamcast.topologies.scenario.errors import one_line

MAX_NAMED = 4  # settings in a clause
_NOUNS = {"ratio_all": "ratio over all subscribers", "interruption_time": "interrupted time"}


def conclusions(comparisons: Sequence[Comparison]) -> list[str]:
    """Return a sentence for each main metric in which settings differ significantly, and one for the other metrics."""
    tested = compare.tested_metrics(comparisons)
    metrics = [metric for metric in tested if metric.key in BRIEF_METRICS] or tested
    if not any(comparison.test for comparison in comparisons):
        return ["No conclusion is possible, because each setting has only one run."]
    baselines = {comparison.left.label for comparison in comparisons}
    baseline = min(baselines) if len(baselines) == 1 else "the first setting of each block"
    sentences = []
    undecided = []
    for metric in metrics:
        if clauses := list(_clauses(comparisons, metric)):
            sentences.append(f"Compared with {baseline}, the {_noun(metric)} is {', and '.join(clauses)}.")
        else:
            undecided.append(_noun(metric))
    if undecided:
        sentences.append(f"No setting differs significantly in the {' or the '.join(undecided)}.")
    return list(map(one_line, sentences))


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
