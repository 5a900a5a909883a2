"""Guaranteed error bounds for aligned clocks, independent of how the clocks were estimated.

Each datagram bounds the offset of two clocks from one side, and the bound loosens with the time since. Bounds add up
along a chain of hosts, so the shortest path gives the tightest (Patt-Shamir and Rajsbaum, A theory of clock
synchronization, 1994). The bounds hold as long as MAX_DRIFT and MAX_WANDER do.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

MAX_DRIFT = 1e-4  # relative rate of two clocks; 20 ppm is typical of crystals
MAX_WANDER = 5e-6  # change of that rate during a walk, due to temperature
GRID_STEP = 2.0  # s between the times at which chains are searched
MAX_RATE_SAMPLES = 64  # bounds of each side from which a rate is found
MAX_CELLS = 1 << 21  # limits the memory of one search

type IncarnationId = tuple[int, int]  # node, boot epoch
type Pair = tuple[IncarnationId, IncarnationId]
type Bound = tuple[float, float]  # (local time, upper or lower bound on the offset)


class Timeline(NamedTuple):
    """An aligned clock: `offsets` (s) to run time at the local times `at`, and its uptime interval in run time."""

    at: np.ndarray
    offsets: np.ndarray
    begins: float
    ends: float

    def offset_at_local(self, t: np.ndarray) -> np.ndarray:
        return np.asarray(np.interp(t, self.at, self.offsets))

    def offset_at_run(self, t: np.ndarray) -> np.ndarray:
        return np.asarray(np.interp(t, self.at + self.offsets, self.offsets))


class Rates(NamedTuple):
    """The range of the rate at which an offset changes."""

    slowest: float
    fastest: float
    is_measured: bool  # the bounds limit it from both sides, and agree with a steady rate


class _Envelope:
    """The upper envelope of an offset, given upper bounds and the range of its drift rate."""

    def __init__(self, bounds: np.ndarray, slowest: float, fastest: float) -> None:
        self._times, values = bounds.T
        self._slowest = slowest
        self._fastest = fastest
        self._before = np.append(np.inf, np.minimum.accumulate(values - fastest * self._times))
        self._after = np.append(np.minimum.accumulate((values - slowest * self._times)[::-1])[::-1], np.inf)

    def at(self, t: np.ndarray) -> np.ndarray:
        k = np.searchsorted(self._times, t)
        return np.asarray(np.minimum(self._before[k] + self._fastest * t, self._after[k] + self._slowest * t))


class OffsetRange:
    """The feasible offsets of a second clock against a first. `fixed` means that both are one machine's clock."""

    def __init__(self, upper: Sequence[Bound], lower: Sequence[Bound], fixed: bool = False) -> None:
        above = np.array(sorted(upper))
        below = np.array(sorted(lower)) * (1, -1)
        self.rates = Rates(0.0, 0.0, True) if fixed else _rates(tightest(above), tightest(below))
        self.above = _Envelope(above, self.rates.slowest, self.rates.fastest)
        self.below = _Envelope(below, -self.rates.fastest, -self.rates.slowest)


def tightest(bounds: np.ndarray, stretches: int = MAX_RATE_SAMPLES) -> np.ndarray:
    """Subsample (n, 2) upper bounds in order of time, keeping the tightest of each stretch."""
    return np.array([part[part[:, 1].argmin()] for part in np.array_split(bounds, min(len(bounds), stretches))])


def _rates(above: np.ndarray, below: np.ndarray) -> Rates:
    """Return the feasible drift rates. `below` holds the negated lower bounds."""
    later = above[:, :1] - below[:, 0]
    gap = above[:, 1:] + below[:, 1]
    steepest = float((gap[later > GRID_STEP] / later[later > GRID_STEP] + MAX_WANDER).min(initial=np.inf))
    flattest = float((gap[later < -GRID_STEP] / later[later < -GRID_STEP] - MAX_WANDER).max(initial=-np.inf))
    is_measured = -np.inf < flattest <= steepest < np.inf
    fastest = min(steepest, MAX_DRIFT)
    slowest = max(flattest, -MAX_DRIFT)
    if slowest > fastest and is_measured:  # steadily beyond MAX_DRIFT, as a poor oscillator is
        return Rates(flattest, steepest, True)
    if slowest > fastest:  # no crystal does that: the clock is being slewed
        fastest = max(MAX_DRIFT, abs(slowest), abs(fastest))
        slowest = -fastest
    return Rates(slowest, fastest, is_measured)


def errors(
    timelines: Mapping[IncarnationId, Timeline], ranges: Mapping[Pair, OffsetRange], spans: Mapping[Pair, np.ndarray]
) -> dict[Pair, float]:
    """Return the maximum latency error (s) for each pair in `spans`; inf if no chain joins the pair.

    `spans` holds (n, 2) arrays of (start by the first clock, end by the second), such as publication and delivery.
    """
    if not spans:
        return {}
    ends = {(a, b): rows[:, 1] + timelines[b].offset_at_local(rows[:, 1]) for (a, b), rows in spans.items()}
    steps = {pair: np.round(times / GRID_STEP) * GRID_STEP for pair, times in ends.items()}
    grid = np.unique(np.concatenate(list(steps.values())))
    worst = dict.fromkeys(spans, 0.0)
    for part in np.array_split(grid, min(len(grid), 1 + len(grid) * len(timelines) ** 2 // MAX_CELLS)):
        pairs = {
            pair: rows for pair, times in steps.items() if (rows := (part[0] <= times) & (times <= part[-1])).any()
        }
        index, lead = _shortest_paths(timelines, ranges, part, list(pairs))
        for (a, b), rows in pairs.items():
            first = timelines[a]
            second = timelines[b]
            step = steps[a, b][rows]
            (start, end) = spans[a, b][rows].T
            k = np.searchsorted(part, step)
            # change of the corrections between the grid point and the span's ends
            moved = (
                second.offset_at_local(end)
                - second.offset_at_run(step)
                - first.offset_at_local(start)
                + first.offset_at_run(step)
            )
            error = np.maximum(lead[index[a], index[b], k] + moved, lead[index[b], index[a], k] - moved)
            worst[a, b] = max(worst[a, b], float((error + MAX_DRIFT * np.abs(ends[a, b][rows] - step)).max()))
    return worst


def _shortest_paths(
    timelines: Mapping[IncarnationId, Timeline],
    ranges: Mapping[Pair, OffsetRange],
    times: np.ndarray,
    pairs: Sequence[Pair],
) -> tuple[dict[IncarnationId, int], np.ndarray]:
    """Return an index of incarnations and an array [x, y, k]: how far (s) y can be ahead of x at `times[k]`.

    Uses Floyd-Warshall, first on the incarnations running at those times, and on all only if that leaves a pair apart.
    """
    required = {name for pair in pairs for name in pair}
    running = [
        n
        for n, timeline in timelines.items()
        if n in required or (timeline.begins <= times[-1] and times[0] <= timeline.ends)
    ]
    for names in (running, timelines):
        index = {name: k for k, name in enumerate(names)}
        lead = np.full((len(index), len(index), len(times)), np.inf)
        offsets = {name: timelines[name].offset_at_run(times) for name in index}
        for (a, b), offset_range in ranges.items():
            if a in index and b in index:
                local = times - offsets[a]
                estimate = offsets[a] - offsets[b]
                lead[index[a], index[b]] = offset_range.above.at(local) - estimate
                lead[index[b], index[a]] = offset_range.below.at(local) + estimate
        np.maximum(lead, 0.0, out=lead)  # bounds that contradict each other must not shorten a chain
        for k in index.values():
            np.minimum(lead, lead[:, k : k + 1] + lead[k : k + 1], out=lead)
        if all(np.isfinite(lead[index[a], index[b], 0]) for a, b in pairs):
            break
    return index, lead
