"""Samplers for the distributions in `topologies.scenario.schema.distributions`."""

import random
from bisect import bisect_right
from collections.abc import Callable, Mapping

from roamcast.topologies.scenario.schema.distributions import (
    Choice,
    Distribution,
    Exponential,
    Normal,
    Scalar,
    Uniform,
    Walk,
    Zipf,
)

type Sampler = Callable[[random.Random], Scalar]


def sampler(value: Scalar | Distribution) -> Sampler:
    """Return a sampler for a constant or a distribution. A random walk has state, so hosts cannot share one."""
    if isinstance(value, Walk):
        return _walk_sampler(value)
    if isinstance(value, Uniform):
        low, high = value.uniform
        if isinstance(low, int) and isinstance(high, int):
            return lambda rng: rng.randint(low, high)
        return lambda rng: low + (high - low) * rng.random()
    if isinstance(value, Normal):
        return lambda rng: rng.normalvariate(*value.normal)
    if isinstance(value, Exponential):
        return lambda rng: rng.expovariate(1.0 / value.exponential)
    if isinstance(value, Zipf | Choice):
        values = value.values
        cumulative = value.cumulative()
        return lambda rng: values[min(bisect_right(cumulative, rng.random() * cumulative[-1]), len(values) - 1)]
    return lambda rng: value


def number_sampler(value: int | float | Distribution) -> Callable[[random.Random], float]:
    """Return a sampler whose values are floats."""
    sample = sampler(value)
    return lambda rng: float(sample(rng))


def event_sampler(attributes: Mapping[str, Scalar | Distribution]) -> Callable[[random.Random], dict[str, Scalar]]:
    """Return a sampler of events, which draws the attributes in the order of the table."""
    if not any(isinstance(value, Distribution) for value in attributes.values()):
        return lambda rng: dict(attributes)  # type: ignore[arg-type]
    samplers = [(name, sampler(value)) for name, value in attributes.items()]
    return lambda rng: {name: sample(rng) for name, sample in samplers}


def _walk_sampler(value: Walk) -> Sampler:
    """Return a Gaussian random walk that is reflected at its bounds."""
    position: float | None = None

    def step(rng: random.Random) -> float:
        nonlocal position
        if position is None:
            return (position := value.walk[0])
        position += rng.normalvariate(0.0, value.walk[1])
        if value.within is not None:
            low, high = value.within
            span = high - low
            offset = (position - low) % (2 * span)  # unfolded, the bounds are mirrors
            position = low + (offset if offset <= span else 2 * span - offset)
        return position

    return step
