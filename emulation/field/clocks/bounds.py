"""How far two aligned clocks can be apart, proved from the datagrams, however the clocks were estimated.

Each datagram bounds the offset of two clocks from one side (alignment.py). Away from it the bound loosens, as fast as
the clocks can part. Bounds add up along a chain of hosts, so the shortest path gives the best one for any two
(Patt-Shamir and Rajsbaum, A theory of clock synchronization, 1994).

The proof assumes that two clocks part by at most DRIFT, and that this rate changes by at most WANDER during a walk.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

DRIFT = 1e-4  # by which two clocks part at most; crystals do by a fifth of that
WANDER = 5e-6  # by which that rate changes, with the temperature of the crystals
STEP = 2.0  # s between the times at which chains are searched
MOST_COMPARED = 64  # bounds of each side from which a rate is found
MOST_CELLS = 1 << 21  # of the matrices that are searched at once

LifeId = tuple[int, int]  # node, boot epoch
Pair = tuple[LifeId, LifeId]
Bound = tuple[float, float]  # when, and of what the offset is at most, or at least


class Timeline(NamedTuple):
    """An aligned clock: its `offsets` (s) to the run's time at its own times `at`, and its life in the run's time."""

    at: np.ndarray
    offsets: np.ndarray
    begins: float
    ends: float

    def of_own(self, t: np.ndarray) -> np.ndarray:
        return np.asarray(np.interp(t, self.at, self.offsets))

    def of_run(self, t: np.ndarray) -> np.ndarray:
        return np.asarray(np.interp(t, self.at + self.offsets, self.offsets))


class _Ceiling:
    """The most that an offset can be at any time, by upper bounds on it and the least and the most of its rate."""

    def __init__(self, bounds: np.ndarray, slowest: float, fastest: float) -> None:
        self._times, values = bounds.T
        self._slowest, self._fastest = slowest, fastest
        self._before = np.append(np.inf, np.minimum.accumulate(values - fastest * self._times))
        self._after = np.append(np.minimum.accumulate((values - slowest * self._times)[::-1])[::-1], np.inf)

    def at(self, t: np.ndarray) -> np.ndarray:
        k = np.searchsorted(self._times, t)
        return np.asarray(np.minimum(self._before[k] + self._fastest * t, self._after[k] + self._slowest * t))


class Corridor:
    """Where the offset of a second clock against a first can be, at times of the first. Needs bounds from both sides;
    `fixed`: the two are one machine's clock."""

    def __init__(self, highest: Sequence[Bound], lowest: Sequence[Bound], fixed: bool = False) -> None:
        above, below = np.array(sorted(highest)), np.array(sorted(lowest)) * (1, -1)
        slowest, fastest = (0.0, 0.0) if fixed else _rates(_best(above), _best(below))
        self.above, self.below = _Ceiling(above, slowest, fastest), _Ceiling(below, -fastest, -slowest)


def _best(bounds: np.ndarray) -> np.ndarray:
    """The lowest of each stretch of upper bounds."""
    return np.array([part[part[:, 1].argmin()] for part in np.array_split(bounds, min(len(bounds), MOST_COMPARED))])


def _rates(above: np.ndarray, below: np.ndarray) -> tuple[float, float]:
    """The least and the most by which the offset grows in a second. `below` holds the lower bounds, negated."""
    later, gap = above[:, :1] - below[:, 0], above[:, 1:] + below[:, 1]
    fastest = float((gap[later > STEP] / later[later > STEP] + WANDER).min(initial=DRIFT))
    slowest = float((gap[later < -STEP] / later[later < -STEP] - WANDER).max(initial=-DRIFT))
    if slowest > fastest:  # no crystal does that: the clock is being slewed
        most = max(DRIFT, abs(slowest), abs(fastest))
        return -most, most
    return slowest, fastest


def errors(
    timelines: Mapping[LifeId, Timeline], corridors: Mapping[Pair, Corridor], spans: Mapping[Pair, np.ndarray]
) -> dict[Pair, float]:
    """For each pair of `spans`, the most (s) by which one of its delays can be wrong; inf if no chain joins the two.

    A span is a row (start by the first life's clock, end by the second's), as from a publication to its delivery.
    """
    if not spans:
        return {}
    ends = {(a, b): rows[:, 1] + timelines[b].of_own(rows[:, 1]) for (a, b), rows in spans.items()}
    steps = {pair: np.round(times / STEP) * STEP for pair, times in ends.items()}
    grid = np.unique(np.concatenate(list(steps.values())))
    worst = dict.fromkeys(spans, 0.0)
    for part in np.array_split(grid, min(len(grid), 1 + len(grid) * len(timelines) ** 2 // MOST_CELLS)):
        due = {pair: rows for pair, times in steps.items() if (rows := (part[0] <= times) & (times <= part[-1])).any()}
        place, most = _chains(timelines, corridors, part, list(due))
        for (a, b), rows in due.items():
            first, second, step, (start, end) = timelines[a], timelines[b], steps[a, b][rows], spans[a, b][rows].T
            k = np.searchsorted(part, step)
            # what the clocks were corrected by at the span's ends, beyond the corrections at the step
            moved = second.of_own(end) - second.of_run(step) - first.of_own(start) + first.of_run(step)
            off = np.maximum(most[place[a], place[b], k] + moved, most[place[b], place[a], k] - moved)
            worst[a, b] = max(worst[a, b], float((off + DRIFT * np.abs(ends[a, b][rows] - step)).max()))
    return worst


def _chains(
    timelines: Mapping[LifeId, Timeline], corridors: Mapping[Pair, Corridor], times: np.ndarray, due: Sequence[Pair]
) -> tuple[dict[LifeId, int], np.ndarray]:
    """The places of lives, and [x, y, k]: the most (s) that y's aligned clock can be ahead of x's at `times`[k].

    The lives of that time usually join the pairs that are `due`; only if they do not are all searched.
    """
    named = {name for pair in due for name in pair}
    living = [n for n, one in timelines.items() if n in named or one.begins <= times[-1] and times[0] <= one.ends]
    for names in (living, timelines):
        place = {name: k for k, name in enumerate(names)}
        most = np.full((len(place), len(place), len(times)), np.inf)
        offsets = {name: timelines[name].of_run(times) for name in place}
        for (a, b), corridor in corridors.items():
            if a in place and b in place:
                own, estimate = times - offsets[a], offsets[a] - offsets[b]
                most[place[a], place[b]] = corridor.above.at(own) - estimate
                most[place[b], place[a]] = corridor.below.at(own) + estimate
        np.maximum(most, 0.0, out=most)  # bounds that contradict each other must not shorten a chain
        for k in place.values():
            np.minimum(most, most[:, k : k + 1] + most[k : k + 1], out=most)
        if all(np.isfinite(most[place[a], place[b], 0]) for a, b in due):
            break
    return place, most
