"""Outlier rejection for bounds on the offset of two clocks (after Marzullo; RFC 5905, section 11.2.1).

A replayed datagram gives a loose but true bound. A datagram with a predicted counter gives a bound that is too tight.
Forging is cheap, so a majority proves nothing; but genuine bounds cluster, and a forger has to guess their times. The
estimate therefore follows the cluster, and the error covers the rejected bounds unless they are clearly false.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import accumulate
from math import inf
from typing import NamedTuple

from roamcast.emulation.clocks.bounds import MAX_DRIFT, Bound

WINDOWS = (300.0, 60.0)  # s; bounds are compared within a window and its two neighbors
SUPPORT = 1.0  # s; the tightest one-way bound needs a second one this close
MIN_SAMPLES = 8  # below this, no sample counts as isolated
QUEUING_DELAY = 1.0  # s of extra delay that indicate queuing
SLACK = 3 * WINDOWS[0] * MAX_DRIFT  # s by which true bounds of neighboring windows may contradict each other
QUORUM = 2  # bounds per direction that confirm an offset

type Delays = tuple[list[Bound], list[Bound]]  # samples of one direction: datagrams, events


class Inliers(NamedTuple):
    """The bounds that remain after outlier rejection."""

    upper: list[Bound]
    lower: list[Bound]
    rejected: list[float]  # deviation (s) of each rejected bound
    uncertainty: float  # additional error (s) in case the wrong bounds were rejected


class _Vote(NamedTuple):
    offset: float
    decisive: bool  # both directions confirm it, and at most one bound contradicts it


def first_and_last(heard: Sequence[tuple[int, float]]) -> list[tuple[int, float]]:
    """Keep the first and last (counter, time) of each counter: forgeries come before or after the genuine one."""
    heard = sorted(heard, key=lambda sample: sample[1])
    first = dict(reversed(heard))
    last = {counter: t for counter, t in heard if t - first[counter] > 2 * SLACK}  # else the two confirm each other
    return sorted([*first.items(), *last.items()])


def _drop_queued(bounds: list[Bound], events: Sequence[Bound]) -> list[Bound]:
    """Drop the upper bounds of events that were queued. Each would shift an estimate by half its queuing delay."""
    known = sorted(set(bounds).difference(events))

    def was_queued(t: float, bound: float) -> bool:
        k = bisect_left(known, (t, bound))
        at, other = min(known[max(k - 1, 0) : k + 1], key=lambda sample: abs(sample[0] - t), default=(t, bound))
        return bound - other > QUEUING_DELAY + MAX_DRIFT * abs(t - at)

    return [sample for sample in bounds if not was_queued(*sample)]


def reject_outliers(forward: Delays, backward: Delays) -> Inliers:
    """Turn the delays of both directions into consistent upper and lower bounds on the offset."""
    rejected: list[float]
    if not any(forward) or not any(backward):
        datagrams, events = forward if any(forward) else backward
        kept, rejected = _drop_isolated(_drop_queued(datagrams + events, events))
        uncertainty = _one_way_uncertainty(list(set(kept).difference(events)))
        return (
            Inliers(kept, [], rejected, uncertainty)
            if any(forward)
            else Inliers([], _negate(kept), rejected, uncertainty)
        )
    upper, lower = forward[0] + forward[1], _negate(backward[0] + backward[1])
    spread = max(x for _, x in lower) - min(x for _, x in upper) + _drift([*upper, *lower]) + SLACK
    rejected = []
    decisive = True
    for width in WINDOWS:
        upper, lower, decided = _filter_by_vote(upper, lower, width, rejected)
        decisive &= decided
    upper, lower, decided = _check_drift(upper, lower, rejected)
    # This comes last: next to a predicted datagram, every genuine event looks queued.
    upper, lower = _drop_queued(upper, forward[1]), _negate(_drop_queued(_negate(lower), backward[1]))
    return Inliers(_drop_stalled(upper, 1), _drop_stalled(lower, -1), rejected, 0.0 if decisive and decided else spread)


def informative_windows(
    tops: Mapping[int, float], floors: Mapping[int, float], width: float, rate_error: float
) -> list[int]:
    """Return the windows of `width` (s) that are bounded on both sides, and tighter than their neighbors imply.

    `rate_error` limits the drift that remains in the bounds.
    """
    both = sorted(tops.keys() & floors.keys())
    loose = set()
    for windows in (both, both[::-1]):
        last = None
        for k in windows:
            if last is not None:
                drift = rate_error * width * (abs(k - last) + 1)
                top = tops[last] + drift
                floor = floors[last] - drift
                if floors[k] <= top and floor <= tops[k] and tops[k] - floors[k] > abs(top - floor):
                    loose.add(k)
                    continue
            last = k
    return [k for k in both if k not in loose]


def _one_way_uncertainty(datagrams: Sequence[Bound]) -> float:
    """Return the spread (s) of one-way delays if many lie far above the smallest, else 0.

    Many means half of them, or a cluster: a clock jump shifts delays equally, whereas a stall spreads them out.
    """
    if not datagrams:
        return 0.0
    values = sorted(bound for _, bound in datagrams)
    late = values[bisect_right(values, values[0] + QUEUING_DELAY + _drift(datagrams)) :]
    clustered = any(high - low <= SLACK for low, high in zip(late, late[MIN_SAMPLES - 1 :], strict=False))
    return values[-1] - values[0] if clustered or 2 * len(late) >= len(values) else 0.0


def _negate(bounds: Sequence[Bound]) -> list[Bound]:
    return [(t, -bound) for t, bound in bounds]


def _drift(bounds: Sequence[Bound]) -> float:
    """Return the maximum drift (s) over the time that the bounds cover."""
    return MAX_DRIFT * (max(bounds)[0] - min(bounds)[0])


def _check_drift(
    upper: list[Bound], lower: list[Bound], rejected: list[float]
) -> tuple[list[Bound], list[Bound], bool]:
    """Reject a single bound that contradicts many across windows. Also return whether the rest is consistent."""
    above = _violations(upper, lower)
    below = _violations(_negate(lower), _negate(upper))
    if len(above) == 1 and len(below) >= MIN_SAMPLES and len(upper) > MIN_SAMPLES:
        rejected += above.values()
        return [sample for k, sample in enumerate(upper) if k not in above], lower, True
    if len(below) == 1 and len(above) >= MIN_SAMPLES and len(lower) > MIN_SAMPLES:
        rejected += below.values()
        return upper, [sample for k, sample in enumerate(lower) if k not in below], True
    return upper, lower, not above


def _violations(upper: Sequence[Bound], lower: Sequence[Bound]) -> dict[int, float]:
    """Return index -> excess (s) for upper bounds that undercut a lower bound by more than drift explains."""
    lower = sorted(lower)
    before = list(accumulate((bound + MAX_DRIFT * t for t, bound in lower), max, initial=-inf))
    after = list(accumulate((bound - MAX_DRIFT * t for t, bound in reversed(lower)), max, initial=-inf))[::-1]
    excess = {}
    for index, (t, bound) in enumerate(upper):
        k = bisect_left(lower, (t, bound))
        if (deviation := max(before[k] - MAX_DRIFT * t, after[k] + MAX_DRIFT * t) - bound) > SLACK:
            excess[index] = deviation
    return excess


def _drop_stalled(bounds: list[Bound], sign: int) -> list[Bound]:
    """Drop bounds far looser than both an earlier and a later one. `sign` is 1 for upper bounds, -1 for lower."""
    bounds = sorted(bounds)
    before = accumulate((sign * bound - MAX_DRIFT * t for t, bound in bounds), min, initial=inf)
    after = list(accumulate((sign * bound + MAX_DRIFT * t for t, bound in reversed(bounds)), min))
    return [
        (t, bound)
        for (t, bound), earlier, later in zip(bounds, before, reversed(after), strict=False)
        if sign * bound - QUEUING_DELAY <= max(earlier + MAX_DRIFT * t, later - MAX_DRIFT * t)
    ]


def _filter_by_vote(
    upper: Sequence[Bound], lower: Sequence[Bound], width: float, rejected: list[float]
) -> tuple[list[Bound], list[Bound], bool]:
    """Keep the bounds that match each window's vote. Also return whether all votes were decisive."""
    tops = _by_window(upper, width)
    floors = _by_window(lower, width)
    slack = 3 * width * MAX_DRIFT  # s that true bounds may contradict each other
    kept: tuple[list[Bound], list[Bound]] = [], []
    decisive = True
    for window in sorted(tops.keys() | floors.keys()):
        # as sets: an event that several clients got is one bound
        above, below = ({sample for k in (-1, 0, 1) for sample in side.get(window + k, ())} for side in (tops, floors))
        vote = _vote(sorted(bound for _, bound in above), sorted(bound for _, bound in below), slack)
        for bounds, sign, good in ((tops.get(window, ()), 1, kept[0]), (floors.get(window, ()), -1, kept[1])):
            for t, bound in bounds:
                if vote is not None and (deviation := sign * (vote.offset - bound)) > slack:
                    rejected.append(deviation)
                    decisive &= vote.decisive
                else:
                    good.append((t, bound))
    return *kept, decisive


def _vote(above: list[float], below: list[float], slack: float) -> _Vote | None:
    """Return the likeliest offset given sorted bounds, or None if they are consistent.

    Prefer an offset that both directions confirm, then one whose opponents cluster least, then one with the fewest.
    """
    if not above or not below or below[-1] - above[0] <= slack:
        return None

    def near(bounds: list[float], offset: float) -> int:
        return bisect_right(bounds, offset + slack) - bisect_left(bounds, offset - slack)

    def against(offset: float, margin: float) -> tuple[int, int]:
        return bisect_left(above, offset - margin), len(below) - bisect_right(below, offset + margin)

    # size of the largest cluster among the k tightest bounds of each side
    tops = list(accumulate((near(above, bound) for bound in above), max, initial=0))
    floors = list(accumulate((near(below, bound) for bound in reversed(below)), max, initial=0))

    def cost(offset: float) -> tuple[bool, int, int, int]:
        confirmed = min(near(above, offset), near(below, offset)) >= QUORUM
        high, low = against(offset, slack)
        return not confirmed, max(tops[high], floors[low]), high + low, sum(against(offset, 0.0))

    (unconfirmed, _, contradicting, _), offset = min((cost(end), end) for end in {*above, *below})
    return _Vote(offset, not unconfirmed and contradicting <= 1)


def _drop_isolated(bounds: Sequence[Bound]) -> tuple[list[Bound], list[float]]:
    """Reject isolated minima among one-way delays. Return the remaining bounds and the deviations (s)."""
    kept = sorted(bounds, key=lambda x: x[1])
    rejected = []
    while len(kept) >= MIN_SAMPLES and kept[1][1] - kept[0][1] > SUPPORT + MAX_DRIFT * abs(kept[1][0] - kept[0][0]):
        rejected.append(kept[1][1] - kept[0][1])
        del kept[0]
    return kept, rejected


def _by_window(bounds: Sequence[Bound], width: float) -> dict[int, list[Bound]]:
    windows: dict[int, list[Bound]] = defaultdict(list)
    for t, bound in bounds:
        windows[int(t // width)].append((t, bound))
    return windows
