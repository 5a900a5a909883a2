"""The sentences of "Where we lose": how often, and by how much at most, an alternative beats the default node."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from benchmarks.which_protocol.design import LABELS, METRICS
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report.text import format_value

MIN_DELIVERY_GAP = 0.005  # Smaller differences of the delivery ratio are ties.
MIN_SAVING = 0.1  # Smaller relative differences of latency and airtime are ties.
type Means = Mapping[tuple[str, str], Mapping[str, float]]  # by protocol or system and condition, then by metric


class Loss(NamedTuple):
    size: float  # the difference of the delivery ratios, or the share that the winner saves
    condition: str
    winner: str


def where_we_lose(protocols: Means, systems: Means) -> list[str]:
    """Return the section's Markdown blocks, or none if the default node was not measured."""
    comparisons = (
        (protocols, "adaptive", "Against our other protocols, the default node"),
        (systems, "roamcast", "Against MQTT and Zenoh, Roamcast"),
    )
    paragraphs = [
        " ".join(_sentences(means, ours, subject))
        for means, ours, subject in comparisons
        if any(part == ours for part, _ in means)
    ]
    rule = (
        f"An alternative wins if it delivers {100 * MIN_DELIVERY_GAP:g} points more, or delivers as much with "
        f"{100 * MIN_SAVING:g} % less latency or airtime. One that delivers less is not counted, even if it is "
        "faster. These are means of few seeds, and the figures below show their 95 % intervals."
    )
    return ["## Where we lose", *paragraphs, rule] if paragraphs else []


def losses(means: Means, ours: str, metric: str) -> Iterator[Loss]:
    """Yield each alternative and condition in which `ours` loses on a metric."""
    for (part, condition), other in means.items():
        own = means[ours, condition]
        gap = other["ratio"] - own["ratio"]
        if metric == "ratio":
            if gap >= MIN_DELIVERY_GAP:
                yield Loss(gap, condition, part)
        elif gap > -MIN_DELIVERY_GAP and other[metric] < (1 - MIN_SAVING) * own[metric]:
            yield Loss(1 - other[metric] / own[metric], condition, part)


def _sentences(means: Means, ours: str, subject: str) -> Iterator[str]:
    conditions = len({condition for _, condition in means})
    for metric, name in METRICS.items():
        if found := list(losses(means, ours, metric)):
            _, condition, winner = max(found)
            own, best = (format_value(means[part, condition][metric], BY_KEY[metric].form) for part in (ours, winner))
            count = len({loss.condition for loss in found})
            yield (
                f"{subject} loses on **{name}** in {count} of {conditions} conditions "
                f"({'at worst, ' if count > 1 else ''}{condition}: {own} against {best} for {LABELS[winner]})."
            )
        else:
            yield f"{subject} never loses on **{name}**."
        subject = "It"
