"""How long a lease must be, and how long healing takes (jaeger-self-managing-thesis, sections 3.3, 3.4 and 4.5).

Pure functions, shared by the node, the scenario checks and the analysis. Times are in seconds. `values` is a complete
node configuration by key. docs/concepts/stabilization.md lists what the bounds assume.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from roamcast.node.schema import config


class Timing(NamedTuple):
    """The parameters of the bounds, with their symbols in the thesis."""

    lease: float  # pi
    refresh: float  # rho
    diameter: int  # d, in hops
    hop_delay_min: float  # delta_min
    hop_delay_max: float  # delta_max

    @property
    def crossing(self) -> float:
        """The longest time that a message takes to cross the tree."""
        return self.diameter * self.hop_delay_max


class Bound(NamedTuple):
    """A time, and the number of the equation that gives it."""

    seconds: float
    equation: str


def timing(values: Mapping[str, Any], brokers: int = 2) -> Timing:
    """Return the parameters of a configuration. Without a diameter, the brokers are assumed to form a chain."""
    diameter = values["diameter"] or max(brokers - 1, 0)
    return Timing(values["lease"], values["refresh"], diameter, values["hop_delay_min"], values["hop_delay_max"])


def general_bound(times: Timing) -> Bound:
    """Return the bound for any routing: a wrong entry expires, a client renews, and the renewal spreads."""
    return Bound(2 * times.lease + times.refresh + times.crossing, "3.1")


def renewal_gap(times: Timing) -> Bound:
    """Return the longest time between two renewals at the farthest broker. A lease must be longer."""
    return Bound(times.refresh + times.diameter * (times.hop_delay_max - times.hop_delay_min), "3.3")


def leased_bound(times: Timing, forwarding: str, variant: int = 1) -> Bound:
    """Return the stabilization time of leased routing, counted from the last fault."""
    if forwarding == "flooding":
        return Bound(max(2 * times.lease, times.crossing), "3.2")
    if variant == 2 and forwarding in ("covering", "merging"):
        return Bound(general_bound(times).seconds, {"covering": "3.7", "merging": "3.9"}[forwarding])
    equation = {"simple": "3.4", "identity": "3.5", "covering": "3.6", "merging": "3.8"}[forwarding]
    return Bound(times.crossing + 2 * times.lease, equation)


def rebuild_time(times: Timing, advertised: bool = False) -> Bound:
    """Return the longest time that the wrapper takes to fill a table (theorem 1). A lease must be longer.

    SWITCH crosses the tree, a client renews, and the renewal crosses the tree. The subscriptions that a renewed
    advertisement pulls cross it a third time.
    """
    return Bound(times.refresh + (3 if advertised else 2) * times.crossing, "3.11" if advertised else "3.10")


def wrapped_bound(times: Timing, advertised: bool = False) -> Bound:
    """Return the stabilization time of the wrapper: the second SWITCH after a fault has reached every broker."""
    layer = 2 * times.lease + times.crossing
    return Bound(2 * layer, "3.11") if advertised else Bound(layer, "3.10")


def colored_bound(times: Timing) -> Bound:
    """Return the stabilization time of the colored tree and its routing. The lease is xi, and the diameter bounds h."""
    return Bound(4 * times.lease + times.diameter * (2 * times.hop_delay_max - times.hop_delay_min), "4.3")


def bound(values: Mapping[str, Any], brokers: int) -> Bound | None:
    """Return the stabilization time of a network of this size, or None if its strategy promises none."""
    strategy = config.base_of("strategy", values["strategy"])
    if strategy == "wrapped":
        return wrapped_bound(timing(values, brokers), values["advertisements"] == "on")
    if strategy == "colored":
        return colored_bound(timing(values, brokers))
    if strategy != "leased":
        return None
    return leased_bound(timing(values, brokers), values["forwarding"], values["variant"])


def lease_errors(values: Mapping[str, Any], brokers: int = 2) -> Iterator[tuple[str, str, str]]:
    """Yield (key, found, advice) if a lease could expire between two renewals, or before a table is rebuilt."""
    if bound(values, brokers) is None or values["forwarding"] == "flooding":  # which only needs refresh <= lease
        return
    times = timing(values, brokers)
    strategy = config.base_of("strategy", values["strategy"])
    gap = renewal_gap(times)
    risk = "expire between two renewals"
    if strategy == "wrapped":
        gap = rebuild_time(times, values["advertisements"] == "on")
        risk = "end before a table is rebuilt"
    if strategy == "colored":
        if not values["diameter"]:
            advice = "give the number of brokers minus one, or a smaller number that no path in the tree will exceed"
            yield "diameter", '0 with node.strategy = "colored", whose timers depend on it', advice
            return
        gap = rebuild_time(times)._replace(equation="4.2")
        risk = "end before a table is rebuilt"
    if times.lease > round(gap.seconds, 9):
        return
    least = (math.floor(round(gap.seconds * 1000, 6)) + 1) / 1000
    chain = not values["diameter"] and brokers > 2
    advice = f"use at least {least:.10g}"
    if (allowed := config.keys()["lease"].range) and least > allowed[1]:
        advice = "no lease is long enough, so lower node.refresh, node.diameter or node.hop_delay_max"
    yield (
        "lease",
        f"{times.lease:.10g} s, which can {risk} with node.refresh = {times.refresh:g} s, a "
        f"diameter of {times.diameter} and {times.hop_delay_min:g} to {times.hop_delay_max:g} s per hop (equation "
        f"{gap.equation})",
        advice + (f", or set node.diameter if the {brokers} brokers never form a chain" if chain else ""),
    )


def lease_warnings(values: Mapping[str, Any], brokers: int) -> Iterator[tuple[str, str]]:
    """Yield (key, warning) for values that satisfy the equations, but that real links may not keep up with."""
    if bound(values, brokers) is None or values["forwarding"] == "flooding":
        return
    if values["hop_delay_min"] and any(lease_errors({**values, "hop_delay_min": 0.0}, brokers)):
        yield (
            "hop_delay_min",
            f"the lease is long enough only if no hop ever takes less than {values['hop_delay_min']:g} s, which "
            "nothing enforces; raise node.lease unless you are sure",
        )
