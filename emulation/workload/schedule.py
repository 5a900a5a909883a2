"""Draws the times of publications and the periods of subscriptions.

Each table, host and purpose has its own random stream, so adding an attribute or a host changes no other draw.
"""

import heapq
import math
import random
from collections.abc import Iterator
from typing import NamedTuple

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.workload import sampling
from roamcast.topologies.scenario.schema.distributions import Amount, Exponential, Normal, Walk, bounds
from roamcast.topologies.scenario.schema.workload import MAX_PAYLOAD, MIN_INTERVAL, Source, Subscribe, snap_time

BISECTION_STEPS = 60
MAX_REJECTIONS = 10_000
EPSILON = 1e-9  # s: an event that is due this close to the end of an on period belongs to the next one


def on_periods(
    seed: int, key: str, on: Amount | None, off: Amount | None, begin: float, end: float, random_phase: bool
) -> Iterator[tuple[float, float]]:
    """Yield (start, end) of each on period between `begin` and `end` (s).

    `key` identifies the table and the host. With `random_phase`, the process starts in its steady state.
    """
    if on is None or off is None:
        yield begin, end
        return
    rng = keyed_random.stream(seed, f"workload.on/{key}")
    sample_on = sampling.number_sampler(on)
    sample_off = sampling.number_sampler(off)
    time = begin
    first = True
    while time < end:
        up = max(sample_on(rng), MIN_INTERVAL)
        down = max(sample_off(rng), MIN_INTERVAL)
        if first and random_phase:
            up, down = _length_biased_cycle(rng, on, off, up, down)
            time -= rng.random() * (up + down)
        first = False
        if time + up > begin:
            yield max(time, begin), min(snap_time(time + up), end)
        time = snap_time(time + (up + down))


def _length_biased_cycle(rng: random.Random, on: Amount, off: Amount, up: float, down: float) -> tuple[float, float]:
    """Return the on and off durations (s) of the cycle that contains a random instant.

    Such a cycle is chosen in proportion to its length (the inspection paradox), here by rejection sampling from the
    candidate `up`, `down`. Without the bias, too many hosts would be on at the start.
    """
    on, off = (span.mean() if isinstance(span, Walk) else span for span in (on, off))
    sample_on = sampling.number_sampler(on)
    sample_off = sampling.number_sampler(off)
    longest = _upper_quantile(on) + _upper_quantile(off)
    for _ in range(MAX_REJECTIONS):
        if up + down >= longest or rng.random() * longest < up + down:
            break
        up = max(sample_on(rng), MIN_INTERVAL)
        down = max(sample_off(rng), MIN_INTERVAL)
    return up, down


def _upper_quantile(span: Amount) -> float:
    """Return a duration (s) that fewer than one draw in a million exceeds."""
    if isinstance(span, Exponential):
        return 14 * span.exponential
    return max(span.normal[0] + 5 * span.normal[1] if isinstance(span, Normal) else bounds(span)[1], MIN_INTERVAL)


def publication_times(
    table: Source, index: int | str, host: int, rank: int, hosts: int, seed: int, end: float
) -> Iterator[float]:
    """Yield, in ascending order, the times before `end` (s) at which a host publishes from a table.

    `index` keys the random streams. The table has `hosts` publishers, among which this host has the position `rank`.
    """
    key = f"{index}/{host}"
    rng = keyed_random.stream(seed, f"workload.times/{key}")
    stop = min(end, math.inf if table.until is None else table.until)
    burst = sampling.number_sampler(table.burst)
    pending: list[float] = []  # remaining events of earlier bursts
    for time in _arrival_times(table, key, rank, hosts, seed, stop):
        while pending and pending[0] <= time:
            yield heapq.heappop(pending)
        burst_size = 1 if table.burst == 1 else max(round(burst(rng)), 0)
        for k in range(burst_size):
            if (due := snap_time(time + k * table.gap)) < stop:
                heapq.heappush(pending, due)
    while pending:
        yield heapq.heappop(pending)


def _arrival_times(table: Source, key: str, rank: int, hosts: int, seed: int, stop: float) -> Iterator[float]:
    """Yield the start times (s) of a host's events or bursts.

    Arrivals are drawn in operational time, which runs only during on periods and at the diurnal rate.
    """
    rng = keyed_random.stream(seed, f"workload.occasions/{key}")
    random_phase = table.spread is None and hosts > 1 and table.every is not None
    begin = snap_time(table.at + (table.spread or 0.0) * rank / hosts)
    if table.every is None:
        if begin < stop:
            yield begin
        return
    wait = rng.random() * table.every if random_phase else 0.0
    stationary = table.on is None and table.day is None
    periods = iter(()) if stationary else on_periods(seed, key, table.on, table.off, begin, stop, random_phase)
    time = begin + wait
    count = 0
    span = (0.0, 0.0)
    elapsed = 0.0
    if table.process == "poisson":
        time = begin + rng.expovariate(1.0 / table.every)
    first = time
    while True:
        if stationary:
            if time >= stop:
                return
            yield time
        else:
            while elapsed + table.integrated_rate(span[1]) - table.integrated_rate(span[0]) <= time - begin + EPSILON:
                elapsed += table.integrated_rate(span[1]) - table.integrated_rate(span[0])
                if (following := next(periods, None)) is None:
                    return
                span = following
            yield _to_run_time(table, span, max(time - begin - elapsed, 0.0))
        count += 1
        if table.process == "poisson":
            time += rng.expovariate(1.0 / table.every)
        else:
            shift = table.jitter * (2.0 * rng.random() - 1.0) if table.jitter else 0.0
            time = snap_time(first + (count + shift) * table.every)


def _to_run_time(table: Source, span: tuple[float, float], elapsed: float) -> float:
    """Return the time (s) at which `elapsed` of operational time has passed since the start of `span`."""
    if table.day is None:
        moment = snap_time(span[0] + elapsed)
        drifted = table.process != "poisson" and abs(round(moment, 6) - moment) < EPSILON  # by summing many spans
        return round(moment, 6) if drifted else moment
    low, high = span
    target = table.integrated_rate(low) + elapsed
    for _ in range(BISECTION_STEPS):
        middle = (low + high) / 2
        low, high = (middle, high) if table.integrated_rate(middle) < target else (low, middle)
    return high


class SubscriptionPeriod(NamedTuple):
    """A period during which a host subscribes to some filters."""

    begin: float  # s
    until: float | None  # s; None: until the end of the run
    filters: tuple[str, ...]


def subscription_periods(
    table: Subscribe, index: int, host: int, hosts: int, seed: int, end: float
) -> Iterator[SubscriptionPeriod]:
    """Yield a host's periods from workload.subscribe[index] in time order. The table has `hosts` subscribers."""
    key = f"subscribe/{index}/{host}"
    rng = keyed_random.stream(seed, f"workload.filters/{key}")
    stop = min(end, math.inf if table.until is None else table.until)
    for begin, until in on_periods(seed, key, table.on, table.off, table.at, stop, hosts > 1):
        picked = table.all_filters if table.pick is None else tuple(rng.sample(table.all_filters, table.pick))
        yield SubscriptionPeriod(begin, table.until if until >= stop else until, picked)


def payloads(table: Source, index: int | str, host: int, seed: int) -> Iterator[bytes]:
    """Yield the payload of each of a host's events, without end."""
    rng = keyed_random.stream(seed, f"workload.payload/{index}/{host}")
    size = sampling.number_sampler(table.payload)
    while True:
        yield rng.randbytes(min(max(round(size(rng)), 0), MAX_PAYLOAD)) if table.payload != 0 else b""
