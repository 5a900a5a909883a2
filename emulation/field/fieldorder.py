"""Which records of a life stand out of the order of its clock."""

from __future__ import annotations

from array import array
from bisect import bisect_right

PAUSE = 3600.0  # s between two records of a life at most: it looks at its clock each minute
FEW = 10  # records that such a pause cuts off from all others at an end of their life, and that are not believed


def disorder(times: array[float], late: bool) -> set[int]:
    """Which of these times, in the order of their lines, stand out of order: all but a longest run that never falls,
    and the few at an end of it that a long pause cuts off."""
    kept = list(range(len(times)))
    if any(times[i] < times[i - 1] for i in range(1, len(times))):
        kept = _longest_rise(times)
    begin, end = 0, len(kept)
    if len(kept) >= 2 * FEW:
        for k in range(1, FEW):
            if not late and times[kept[k]] - times[kept[k - 1]] > PAUSE:
                begin = k
            if times[kept[-k]] - times[kept[-k - 1]] > PAUSE:
                end = len(kept) - k
    return set(range(len(times))) - set(kept[begin:end])


def _longest_rise(times: array[float]) -> list[int]:
    """Places of a longest subsequence that never falls (patience sorting, Fredman 1975)."""
    tails: list[float] = []  # the least last time of a rise of each length
    ends: list[int] = []
    before = array("q", bytes(8 * len(times)))
    for i, t in enumerate(times):
        length = bisect_right(tails, t)
        before[i] = ends[length - 1] if length else -1
        if length == len(tails):
            tails.append(t)
            ends.append(i)
        else:
            tails[length], ends[length] = t, i
    rise, i = [], ends[-1] if ends else -1
    while i >= 0:
        rise.append(i)
        i = before[i]
    return rise[::-1]
