"""What stood between the two hosts of each wait, from moment to moment. All times are in s.

This shows that a wait and an episode coincided, and is no proof of cause.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.reasons import OUT_OF_RANGE, SUBSCRIBER_DOWN
from roamcast.analysis.disruptions.episodes import Episode, Gap, Span
from roamcast.analysis.disruptions.host_sets import HostSet, only
from roamcast.analysis.disruptions.paths import path_changes
from roamcast.analysis.disruptions.waits import Circumstance, Wait
from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import Timeline

_BEGAN = attrgetter("began")


class _Parting(NamedTuple):
    """A time in which a gap had these hosts on one side."""

    start: float
    stop: float
    side: HostSet
    gap: Gap
    episode: Episode


def add_circumstances(
    waits: Sequence[Wait],
    episodes: Iterable[Episode],
    contacts: pd.DataFrame | None,
    uptime: pd.DataFrame,
    clients: Collection[int],
) -> None:
    """Fill in `Wait.circumstances`. `contacts` is None if the radio links are unknown."""
    stretches = [list(own) for _, own in groupby(waits, attrgetter("stretch"))]
    paths = _paths(stretches, contacts, clients)
    partings = list(_partings(episodes))
    index = Timeline(np.array([one.start for one in partings]), np.array([one.stop for one in partings]))
    lives: defaultdict[int, list[float]] = defaultdict(list)  # by host: when it started, went down, and so on
    for host, up, down in sorted(iter_rows(uptime, "node", "up", "down")):
        lives[host] += [up, down]

    for stretch, path in zip(stretches, paths, strict=True):
        first = stretch[0]
        span = first.published, max(wait.ended for wait in stretch)
        ends = only(first.source) | only(first.node)
        candidates = (partings[row] for row in index.rows(*span).tolist())
        between = [one for one in candidates if (one.side & ends).bit_count() == 1]
        history = list(_history(first.node, span, lives[first.node], path, between))
        for wait in stretch:
            start = bisect_right(history, wait.published, key=_BEGAN) - 1
            stop = bisect_left(history, wait.ended, key=_BEGAN)
            wait.circumstances = history[start : max(stop, start + 1)]


def _paths(
    stretches: Sequence[list[Wait]], contacts: pd.DataFrame | None, clients: Collection[int]
) -> list[list[float]]:
    """Return the `path_changes` of each stretch, for all the time in which its flow may have been interrupted."""
    if contacts is None:
        return [[-math.inf, math.inf]] * len(stretches)
    queries = {}
    for number, stretch in enumerate(stretches):
        if avoidable := [wait for wait in stretch if wait.is_avoidable]:  # The others had no path in time.
            first = avoidable[0]
            end = max(max(wait.ended, wait.resumed) for wait in avoidable)
            queries[number] = first.source, first.node, first.last_came, math.nextafter(end, math.inf)
    found = dict(zip(queries, path_changes(list(queries.values()), contacts, clients), strict=True))
    return [found.get(number, []) for number in range(len(stretches))]


def _partings(episodes: Iterable[Episode]) -> Iterator[_Parting]:
    for episode in episodes:
        for gap in episode.gaps:
            stops = [*(t for t, _ in gap.sides[1:]), gap.closed]
            for (start, side), stop in zip(gap.sides, stops, strict=True):
                yield _Parting(start, stop, side, gap, episode)


def _history(
    subscriber: int, span: Span, life: list[float], path: list[float], partings: list[_Parting]
) -> Iterator[Circumstance]:
    """Yield the circumstances of two hosts within the span. `life` and `path` alternate between starts and ends."""
    start, end = span
    changes = {*life[bisect_right(life, start) : bisect_left(life, end)], *path}
    for one in partings:
        changes |= {one.start, one.stop, one.episode.search_began, one.episode.restarted}
    for t in [start, *sorted(t for t in changes if start < t < end)]:
        parted = [one for one in partings if one.start <= t < one.stop]
        if bisect_right(life, t) % 2 == 0:
            own = [one.episode for one in parted if one.episode.is_fall_of(subscriber)]
            yield Circumstance(t, SUBSCRIBER_DOWN, own[-1] if own else None, (t, t))
            continue
        count = bisect_right(path, t)
        has_path = count % 2 == 1
        # Of several gaps, one that explains the state of the radio counts, and then the oldest.
        fitting = [one for one in parted if one.gap.has_path(t) == has_path] or parted
        episode = fitting[0].episode if fitting else None
        if has_path:
            yield Circumstance(t, None, episode, (path[count - 1], path[count]))
        else:
            yield Circumstance(t, OUT_OF_RANGE, episode, (t, t))
