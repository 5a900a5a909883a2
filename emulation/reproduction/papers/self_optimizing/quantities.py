"""The figures' quantities, from a run's sums per bin of 1,000 ticks (thesis/meter.py)."""

from __future__ import annotations

from functools import partial

import numpy as np

from roamcast.emulation.reproduction.evaluation import Quantities
from roamcast.emulation.reproduction.thesis.costs import Floats
from roamcast.emulation.reproduction.thesis.meter import BIN
from roamcast.emulation.studies.engine import Result


def binned(name: str, result: Result) -> Floats:
    """Return one of the run's sums, or a derived quantity, with shape (bins,)."""
    of = partial(binned, result=result)
    if name == "control":
        return of("broadcasts") + of("reconfigurations")
    if name == "total":
        return of("forwarding") + of("control")
    if name == "all messages":
        return of("messages") + of("control messages")
    if name == "share":  # of what the same events cost on the initial tree
        return 100 * of("total") / of("static forwarding")
    if name == "saving":
        return of("static forwarding") - of("forwarding")
    if name == "improvement":  # experiment 9 compares with the first bin, in which the heuristic is off
        return 100 - 100 * of("forwarding") / float(of("forwarding")[0])
    if name.endswith(" per event"):
        return of(name.removesuffix(" per event")) / of("events")
    return np.array(result["sums"][name])


def window(name: str, first: int, last: int) -> str:
    """The name of the mean of a quantity over the ticks from `first` to `last`."""
    return f"{name}:{first}:{last}"


def _scalar(name: str, result: Result) -> float:
    if name == "degree 1 or 2":
        return 100 * float(np.mean(np.array(result["degrees"]) <= 2))
    quantity, first, last = name.split(":")
    bins = slice(int(first) // BIN, int(last) // BIN)
    if quantity == "overhead":  # a ratio of sums, because a single bin may save nothing
        control, saving = (float(binned(part, result)[bins].sum()) for part in ("control", "saving"))
        return 100 * control / max(saving, 1)
    return float(binned(quantity, result)[bins].mean())


def _over_time(name: str, result: Result) -> list[tuple[float, float]]:
    return [((number + 1) * BIN, value) for number, value in enumerate(binned(name, result).tolist())]


def _degrees(name: str, result: Result) -> list[tuple[float, float]]:
    """Brokers by degree. The zeros count for the mean over runs."""
    return [(degree, result[name].count(degree)) for degree in range(1, len(result[name]))]


_BINNED = (
    *("total", "static forwarding", "bound", "exchanges", "control messages"),
    *("hops per event", "static hops per event", "messages per event", "static messages per event"),
)
QUANTITIES = Quantities(
    _scalar,
    (),
    over_time={
        name: partial(_over_time if name in _BINNED else _degrees, name)
        for name in (*_BINNED, "degrees", "static degrees")
    },
    differences={"difference": window("total", 29_000, 30_000)},
)
