"""The quantities that the figures on recovery show, each computed from one run.

From the overlay (`roamcast reproduce overlay`) and from scenarios (`roamcast run --measure`), whose results differ.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from roamcast.emulation.reproduction.evaluation import Quantities, counts, parameter
from roamcast.emulation.studies.engine import Result


def _span(result: Result) -> slice:
    """The bins of the events that are measured, all of which expire from the caches before the run ends."""
    width: float = result["bin"]
    end = parameter(result, "duration") - parameter(result, "cache_lifetime")
    return slice(round(parameter(result, "first") / width), round(end / width))


def _number(result: Result, key: str) -> float:
    """Return a metric of a scenario run, in which an undefined ratio is null."""
    value: float | None = result["numbers"][key]
    return math.nan if value is None else value


def _delivery(result: Result) -> float:
    if "numbers" in result:
        return 100 * _number(result, "ratio")
    span = _span(result)
    return 100 * sum(counts(result, "made")[span]) / max(sum(counts(result, "due")[span]), 1)


def _predicted(result: Result) -> float:
    """Return the predicted delivery without recovery: (1 - e) ** d over d links of error rate e."""
    kept = 1 - parameter(result, "loss")
    distances = counts(result, "distances")
    whole = sum(count * math.pow(kept, links) for links, count in enumerate(distances))
    return 100 * whole / max(sum(distances), 1)


def _overhead(result: Result) -> float:
    """Return the bits of recovery messages and event tags, divided by the bits of events, from `first` on."""
    return (
        100 * _bits(result) / (sum(counts(result, "events")[_span(result).start :]) * parameter(result, "event_bits"))
    )


def _round(result: Result) -> float:
    """Return the kbit that a dispatcher adds per gossip interval, including the events' tags."""
    rounds = (parameter(result, "duration") - parameter(result, "first")) / parameter(result, "gossip_interval")
    return _bits(result) / 1000 / parameter(result, "dispatchers") / rounds


def _bits(result: Result) -> int:
    """Return the bits of recovery messages and event tags."""
    bits: int = sum(sent["bits"] for sent in result["recovery"].values())
    return bits


def _messages(result: Result) -> float:
    count: int = sum(sent["messages"] for name, sent in result["recovery"].items() if name != "TAGGED_EVENT")
    return count / parameter(result, "dispatchers") / (parameter(result, "duration") - parameter(result, "first"))


SCALAR: dict[str, Callable[[Result], float]] = {
    "delivery": _delivery,
    "overhead": _overhead,
    "messages": _messages,
    "round": _round,
    "said": _predicted,
    "late": lambda r: r["late"][0] if r["late"] else math.nan,
    "bound": lambda r: 100 * _number(r, "bound"),
    "bytes": lambda r: _number(r, "bytes_per_host_second"),
}
QUANTITIES = Quantities(lambda name, result: SCALAR[name](result), ("delivery",))
