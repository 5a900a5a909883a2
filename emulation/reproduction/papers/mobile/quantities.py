"""The study's quantities, from the result of `roamcast run --measure` (analysis/metrics/streaming.py).

Costs exclude the warm-up, in which the first subscriptions flood the tree.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.emulation.reproduction.evaluation import Quantities, counts, parameter
from roamcast.emulation.studies.engine import Result


def measured_minutes(result: Result) -> float:
    """Return the length of a run's measurement window, in minutes."""
    end = parameter(result, "run.duration") - parameter(result, "run.deadline")
    return (end - parameter(result, "run.warm_up")) / 60


def _of(key: str, factor: float = 1.0) -> Callable[[Result], float | None]:
    def value(result: Result) -> float | None:
        found = result["numbers"][key]
        return None if found is None else factor * found

    return value


def _airtime(result: Result) -> float:
    """Return a host's airtime in ms per second."""
    share: float = result["numbers"]["airtime_share"]
    return 1000 * share / parameter(result, "hosts.count")


def _cost(result: Result) -> float | None:
    found: float | None = result["numbers"]["normalized_cost"]
    return None if found is None else found / parameter(result, "hosts.count") / measured_minutes(result)


def _involved(result: Result) -> float | None:
    """None where no link was lost."""
    involved = counts(result, "involved")
    return 100 * sum(involved) / len(involved) / parameter(result, "hosts.count") if involved else None


SCALAR: dict[str, Callable[[Result], float | None]] = {
    "delivered": _of("ratio", 100),
    "bound": _of("bound", 100),
    "bytes": _of("bytes_per_host_second"),
    "price": _of("bytes_per_delivery"),
    "airtime": _airtime,
    "cost": _cost,
    "misrouted": _of("misrouted_share", 100),
    "involved": _involved,
    "losses": lambda result: result["numbers"]["links_lost"] / measured_minutes(result),
    "wrong": lambda result: sum(result["numbers"][key] for key in ("twice", "unpublished", "unsubscribed")),
}

QUANTITIES = Quantities(
    scalar=lambda name, result: SCALAR[name](result), names=tuple(SCALAR), relative={"gain": "cost", "saved": "bytes"}
)
