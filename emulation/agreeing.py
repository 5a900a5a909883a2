"""Which bounds on the offset of two clocks agree with each other, and which tell nothing (see alignment.py)."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Sequence
from itertools import accumulate
from math import inf

from emulation.clockbounds import DRIFT, Bound

WINDOWS = (300.0, 60.0)  # s in which bounds are compared, with those of the window before and behind
SUPPORT = 1.0  # s within which the surest bound of one direction alone needs a second one ...
FEW = 8  # ... where there are at least so many
LATE = 1.0  # s by which an event or datagram took longer than others, if it waited somewhere


def timely(datagrams: list[Bound], events: list[Bound]) -> list[Bound]:
    """The upper bounds of one direction, without events that waited, as replayed ones do: the nearest datagram says
    more. In a minute without a datagram, such an event would move the estimate by half of its wait."""
    known = sorted(datagrams)

    def waited(t: float, bound: float) -> bool:
        k = bisect_left(known, (t, bound))
        at, other = min(known[max(k - 1, 0) : k + 1], key=lambda one: abs(one[0] - t), default=(t, bound))
        return bound - other > LATE + DRIFT * abs(t - at)

    return datagrams + [event for event in events if not waited(*event)]


def agreeing(highest: list[Bound], lowest: list[Bound]) -> tuple[list[Bound], list[Bound], list[float]]:
    """Both without the bounds that contradict the rest, and by how much each of those does (s)."""
    thrown: list[float]
    if not highest or not lowest:
        kept, thrown = _supported(highest or [(t, -bound) for t, bound in lowest])
        return (kept, [], thrown) if highest else ([], [(t, -bound) for t, bound in kept], thrown)
    thrown = []
    for width in WINDOWS:
        highest, lowest = _uncontradicted(highest, lowest, width, thrown)
    return _unstalled(highest, 1), _unstalled(lowest, -1), thrown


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
) -> tuple[list[Bound], list[Bound]]:
    """The bounds that agree with most of those near them; by how much the others are off goes into `thrown`."""
    tops, floors = _by_window(highest, width), _by_window(lowest, width)
    slack = 3 * width * DRIFT  # s that true bounds may contradict each other
    kept: tuple[list[Bound], list[Bound]] = [], []
    for window in sorted(tops.keys() | floors.keys()):
        above, below = ([bound for k in (-1, 0, 1) for _, bound in side.get(window + k, ())] for side in (tops, floors))
        offset = _least_contradicted(above, below, slack)
        for bounds, sign, good in ((tops.get(window, ()), 1, kept[0]), (floors.get(window, ()), -1, kept[1])):
            for t, bound in bounds:
                off = 0.0 if offset is None else sign * (offset - bound)
                if off > slack:
                    thrown.append(off)
                else:
                    good.append((t, bound))
    return kept


def _least_contradicted(above: list[float], below: list[float], slack: float) -> float | None:
    """The offset that the fewest bounds contradict; of several the middle. None where nothing tells which of them is
    right: one against one."""
    if not above or not below:
        return None
    above, below = sorted(above), sorted(below)

    def cost(offset: float) -> int:
        return bisect_left(above, offset) + len(below) - bisect_right(below, offset)

    costs = [(cost(end), end) for end in sorted({*above, *below})]
    least = min(costs)[0]
    best = [end for found, end in costs if found == least]
    middle = (best[0] + best[-1]) / 2
    return middle if best[-1] - best[0] <= slack or cost(middle) == least else None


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
