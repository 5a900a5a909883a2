"""Draws the faults of [churn] from a stationary alternating renewal process per host.

The model is that of Yao, Leonard, Wang and Loguinov, "Modeling Heterogeneous User Churn and Local Resilience of
Unstructured P2P Networks" (ICNP 2006). In the steady state, a host is up with probability
uptime / (uptime + downtime), and the rest of its current period has the density (1 - F(x)) / mean.
"""

import math
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from roamcast.topologies.scenario.schema.churn import Churn
from roamcast.topologies.scenario.schema.faults import HostFault


class _Weibull(NamedTuple):
    """The Weibull distribution with mean 1. With shape 1 it is the exponential distribution."""

    shape: float

    @property
    def scale(self) -> float:
        return 1 / math.gamma(1 + 1 / self.shape)

    def period(self, rng: Random) -> float:
        return rng.weibullvariate(self.scale, self.shape)

    def residual(self, rng: Random) -> float:
        return self.scale * math.pow(rng.gammavariate(1 / self.shape, 1), 1 / self.shape)


class _Pareto(NamedTuple):
    """The Pareto distribution of type II (Lomax) with mean 1: F(x) = 1 - (1 + x / (shape - 1)) ** -shape."""

    shape: float

    def period(self, rng: Random) -> float:
        return (self.shape - 1) * (rng.paretovariate(self.shape) - 1)

    def residual(self, rng: Random) -> float:
        return (self.shape - 1) * (rng.paretovariate(self.shape - 1) - 1)


class _Fixed:
    """The constant 1."""

    def period(self, rng: Random) -> float:
        return 1.0

    def residual(self, rng: Random) -> float:
        return rng.random()


def _distribution(churn: Churn) -> _Weibull | _Pareto | _Fixed:
    match churn.distribution:
        case "fixed":
            return _Fixed()
        case "exponential":
            return _Weibull(1.0)
        case "weibull":
            return _Weibull(churn.shape or 0.5)
        case "pareto":
            return _Pareto(churn.shape or 3.0)


def _state_in_rhythm(uptime: float, downtime: float, phase: float) -> tuple[bool, float]:
    """Return whether a host that wakes at `phase` is up at time 0, and the time of its first change. All are in s."""
    since_waking = -phase % (uptime + downtime)
    if since_waking < uptime:
        return True, uptime - since_waking
    return False, uptime + downtime - since_waking


def draw_faults(churn: Churn, host: int, duration: float, seed: int, group: str | None = None) -> Iterator[HostFault]:
    """Yield a host's stops, crashes and starts before `duration` (s), in order and rounded to milliseconds.

    A host that begins down is stopped at time 0, which the schedule treats as not starting. The times depend neither
    on other hosts nor on `crash_share`, and a longer run extends a shorter one. Hosts with the same `group` get the
    same faults.
    """
    assert churn.uptime is not None
    assert churn.downtime is not None
    rng = Random(f"{seed}/churn/{host}" if group is None else f"{seed}/churn/group/{group}")
    distribution = _distribution(churn)
    is_up = rng.random() < churn.uptime / (churn.uptime + churn.downtime)
    time = distribution.residual(rng) * (churn.uptime if is_up else churn.downtime)
    if churn.phase is not None:
        is_up, time = _state_in_rhythm(churn.uptime, churn.downtime, churn.phase)
    if not is_up:
        yield HostFault(at=0.0, host=host, action="stop")
    while (at := round(time, 3)) < duration:
        if is_up:
            yield HostFault(at=at, host=host, action="crash" if rng.random() < churn.crash_share else "stop")
        else:
            yield HostFault(at=at, host=host, action="start")
        is_up = not is_up
        time += distribution.period(rng) * (churn.uptime if is_up else churn.downtime)
