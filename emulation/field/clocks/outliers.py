"""Which bounds on the offset of two clocks agree with each other, and which tell nothing (see alignment.py).

A forger can play a datagram again, or predict its counter. The first makes a loose bound, which is still true. The
second makes one that is too tight, and contradicts the true bounds of the other direction. Their number proves nothing,
as forging is cheap. But true bounds lie close together, and a forger has to guess the moment of each. So the estimate
follows the bounds that agree with each other. That is likely and no proof: the error then covers all that was claimed.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import accumulate
from math import inf
from statistics import median_high
from typing import NamedTuple

from roamcast.emulation.field.clocks.bounds import DRIFT, Bound

WINDOWS = (300.0, 60.0)  # s in which bounds are compared, with those of the window before and behind
SUPPORT = 1.0  # s within which the surest bound of one direction alone needs a second one ...
FEW = 8  # ... where there are at least so many
LATE = 1.0  # s by which an event or datagram took longer than others, if it waited somewhere
SLACK = 3 * WINDOWS[0] * DRIFT  # s by which true bounds of neighboring windows may contradict each other
CONFIRMING = 2  # bounds of each direction that lie at an offset, and so confirm it

Delays = tuple[list[Bound], list[Bound]]  # of one direction: those of datagrams, and those of events


class Agreed(NamedTuple):
    """The bounds that are kept, and what became of the others."""

    highest: list[Bound]
    lowest: list[Bound]
    thrown: list[float]  # s by which each of the others contradicts them
    doubt: float  # s by which the kept ones are off if they are the false ones; 0 where the records exclude that


class _Vote(NamedTuple):
    offset: float
    sure: bool  # both directions confirm it, and at most one bound contradicts it


def first_and_last(heard: Sequence[tuple[int, float]]) -> list[tuple[int, float]]:
    """(counter, when) without repetitions, of which at most one is true: the first, or the last after a prediction."""
    heard = sorted(heard, key=lambda one: one[1])
    first = dict(reversed(heard))
    last = {counter: t for counter, t in heard if t - first[counter] > 2 * SLACK}  # else the two confirm each other
    return sorted([*first.items(), *last.items()])


def _timely(bounds: list[Bound], events: Sequence[Bound]) -> list[Bound]:
    """The upper bounds of one direction, without those `events` that waited, as replayed ones do: the nearest datagram
    says more. In a minute without a datagram, such an event would move the estimate by half of its wait."""
    known = sorted(set(bounds).difference(events))

    def waited(t: float, bound: float) -> bool:
        k = bisect_left(known, (t, bound))
        at, other = min(known[max(k - 1, 0) : k + 1], key=lambda one: abs(one[0] - t), default=(t, bound))
        return bound - other > LATE + DRIFT * abs(t - at)

    return [one for one in bounds if not waited(*one)]


def agreeing(forth: Delays, back: Delays) -> Agreed:
    """The bounds from above and from below, without those that contradict the rest or tell nothing."""
    thrown: list[float]
    if not any(forth) or not any(back):
        datagrams, events = forth if any(forth) else back
        kept, thrown = _supported(_timely(datagrams + events, events))
        doubt = _outrun(list(set(kept).difference(events)))
        return Agreed(kept, [], thrown, doubt) if any(forth) else Agreed([], _negated(kept), thrown, doubt)
    highest, lowest = forth[0] + forth[1], _negated(back[0] + back[1])
    reach = max(x for _, x in lowest) - min(x for _, x in highest) + _drift([*highest, *lowest]) + SLACK
    thrown, sure = [], True
    for width in WINDOWS:
        highest, lowest, decided = _uncontradicted(highest, lowest, width, thrown)
        sure &= decided
    highest, lowest, decided = _within_drift(highest, lowest, thrown)
    # only now: beside a predicted datagram, every true event would seem to have waited
    highest, lowest = _timely(highest, forth[1]), _negated(_timely(_negated(lowest), back[1]))
    return Agreed(_unstalled(highest, 1), _unstalled(lowest, -1), thrown, 0.0 if sure and decided else reach)


def telling(tops: Mapping[int, float], floors: Mapping[int, float], width: float) -> list[int]:
    """The windows of `width` (s) with a bound from each side, in order, but those that add nothing: the bounds of the
    one before or behind, widened by drift, leave less room. The middle of such a window is half a wait off."""
    both = sorted(tops.keys() & floors.keys())
    loose = set()
    for windows in (both, both[::-1]):
        last = None
        for k in windows:
            if last is not None:
                drift = DRIFT * width * (abs(k - last) + 1)
                top, floor = tops[last] + drift, floors[last] - drift
                if floors[k] <= top and floor <= tops[k] and tops[k] - floors[k] > abs(top - floor):
                    loose.add(k)
                    continue
            last = k
    return [k for k in both if k not in loose]


def _outrun(datagrams: Sequence[Bound]) -> float:
    """Of one direction alone: by how much (s) the fastest is ahead of the slowest, if it is far ahead of most; else 0.
    Nothing tells whether it was predicted or they were late."""
    values = sorted(bound for _, bound in datagrams)
    return values[-1] - values[0] if values and median_high(values) - values[0] > LATE + _drift(datagrams) else 0.0


def _negated(bounds: Sequence[Bound]) -> list[Bound]:
    return [(t, -bound) for t, bound in bounds]


def _drift(bounds: Sequence[Bound]) -> float:
    """By how much (s) two clocks can part from the first of these to the last."""
    return DRIFT * (max(bounds)[0] - min(bounds)[0])


def _within_drift(
    highest: list[Bound], lowest: list[Bound], thrown: list[float]
) -> tuple[list[Bound], list[Bound], bool]:
    """The bounds, and whether one pair of clocks can have them all, however far apart in time. A single one that
    contradicts many goes into `thrown`."""
    above, below = _beyond(highest, lowest), _beyond(_negated(lowest), _negated(highest))
    if len(above) == 1 and len(below) >= FEW and len(highest) > FEW:
        thrown += above.values()
        return [one for k, one in enumerate(highest) if k not in above], lowest, True
    if len(below) == 1 and len(above) >= FEW and len(lowest) > FEW:
        thrown += below.values()
        return highest, [one for k, one in enumerate(lowest) if k not in below], True
    return highest, lowest, not above


def _beyond(highest: Sequence[Bound], lowest: Sequence[Bound]) -> dict[int, float]:
    """The places of upper bounds that lie below a lower one by more than drift explains, and by how much (s)."""
    lowest = sorted(lowest)
    before = list(accumulate((bound + DRIFT * t for t, bound in lowest), max, initial=-inf))
    after = list(accumulate((bound - DRIFT * t for t, bound in reversed(lowest)), max, initial=-inf))[::-1]
    found = {}
    for place, (t, bound) in enumerate(highest):
        k = bisect_left(lowest, (t, bound))
        if (off := max(before[k] - DRIFT * t, after[k] + DRIFT * t) - bound) > SLACK:
            found[place] = off
    return found


def _unstalled(bounds: list[Bound], sign: int) -> list[Bound]:
    """Without those that are far looser than an earlier and a later one: they waited, as for a host that stalled. A
    clock that jumps does not come back. sign: 1 for upper bounds, -1 for lower ones."""
    bounds = sorted(bounds)
    before = accumulate((sign * bound - DRIFT * t for t, bound in bounds), min, initial=inf)
    after = list(accumulate((sign * bound + DRIFT * t for t, bound in reversed(bounds)), min))
    return [
        (t, bound)
        for (t, bound), earlier, later in zip(bounds, before, reversed(after), strict=False)
        if sign * bound - LATE <= max(earlier + DRIFT * t, later - DRIFT * t)
    ]


def _uncontradicted(
    highest: Sequence[Bound], lowest: Sequence[Bound], width: float, thrown: list[float]
) -> tuple[list[Bound], list[Bound], bool]:
    """The bounds that agree with those near them, and whether the others are surely the false ones. By how much those
    are off goes into `thrown`."""
    tops, floors = _by_window(highest, width), _by_window(lowest, width)
    slack = 3 * width * DRIFT  # s that true bounds may contradict each other
    kept: tuple[list[Bound], list[Bound]] = [], []
    sure = True
    for window in sorted(tops.keys() | floors.keys()):
        # as sets: an event that several clients got is one bound
        above, below = ({one for k in (-1, 0, 1) for one in side.get(window + k, ())} for side in (tops, floors))
        vote = _vote(sorted(bound for _, bound in above), sorted(bound for _, bound in below), slack)
        for bounds, sign, good in ((tops.get(window, ()), 1, kept[0]), (floors.get(window, ()), -1, kept[1])):
            for t, bound in bounds:
                if vote is not None and (off := sign * (vote.offset - bound)) > slack:
                    thrown.append(off)
                    sure &= vote.sure
                else:
                    good.append((t, bound))
    return *kept, sure


def _vote(above: list[float], below: list[float], slack: float) -> _Vote | None:
    """The likeliest offset by sorted bounds; None where they do not contradict each other.

    One that both directions confirm comes first. Then the one that is hardest to forge: the bounds that contradict it
    agree least with each other. Only then does their number count."""
    if not above or not below or below[-1] - above[0] <= slack:
        return None

    def near(bounds: list[float], offset: float) -> int:
        return bisect_right(bounds, offset + slack) - bisect_left(bounds, offset - slack)

    def against(offset: float, by: float) -> tuple[int, int]:
        return bisect_left(above, offset - by), len(below) - bisect_right(below, offset + by)

    # the most that agree with each other, among the k tightest of each side
    tops = list(accumulate((near(above, bound) for bound in above), max, initial=0))
    floors = list(accumulate((near(below, bound) for bound in reversed(below)), max, initial=0))

    def cost(offset: float) -> tuple[bool, int, int, int]:
        confirmed = min(near(above, offset), near(below, offset)) >= CONFIRMING
        high, low = against(offset, slack)
        return not confirmed, max(tops[high], floors[low]), high + low, sum(against(offset, 0.0))

    (unconfirmed, _, contradicting, _), offset = min((cost(end), end) for end in {*above, *below})
    return _Vote(offset, not unconfirmed and contradicting <= 1)


def _supported(bounds: Sequence[Bound]) -> tuple[list[Bound], list[float]]:
    """One direction alone: what lies far below all others is no datagram that was faster, but a record that is
    wrong."""
    kept, thrown = sorted(bounds, key=lambda x: x[1]), []
    while len(kept) >= FEW and kept[1][1] - kept[0][1] > SUPPORT + DRIFT * abs(kept[1][0] - kept[0][0]):
        thrown.append(kept[1][1] - kept[0][1])
        del kept[0]
    return kept, thrown


def _by_window(bounds: Sequence[Bound], width: float) -> dict[int, list[Bound]]:
    found: dict[int, list[Bound]] = defaultdict(list)
    for t, bound in bounds:
        found[int(t // width)].append((t, bound))
    return found
