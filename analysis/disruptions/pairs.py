"""Assigns pairs to the episodes that parted their hosts. This shows coincidence in time, and is no proof of cause."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.definitions.reasons import SUBSCRIBER_DOWN
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.host_sets import HostSet, as_mask

IN_FLIGHT = 1.0  # s after its publication in which a cut can still catch an event
_NO_EPISODE = -1


class _Division(NamedTuple):
    """A time (s) in which no open gap of an episode changed, with one side of each."""

    start: float
    stop: float
    sides: list[HostSet]


class _Pairs:
    """The columns of some outcomes, in order of publication. A pair is known by its row here."""

    def __init__(self, outcomes: pa.Table, resumed: Mapping[int, float], deadline: float, host_count: int) -> None:
        self.order = pc.sort_indices(outcomes["published"]).to_numpy()
        self.published = self._column(outcomes, "published")
        flow_resumed = np.full(len(outcomes), np.inf)
        flow_resumed[list(resumed)] = list(resumed.values())
        given_up = np.minimum(flow_resumed[self.order], self.published + deadline)
        self.waited_until = np.where(self._column(outcomes, "in_time"), self._column(outcomes, "delivered"), given_up)
        is_lost_to_fall = pc.is_in(outcomes["reason"].cast("string"), pa.array([SUBSCRIBER_DOWN]))
        self._is_lost_to_fall = is_lost_to_fall.to_numpy()[self.order]
        self._source = self._column(outcomes, "source")
        self._node = self._column(outcomes, "node")
        self._deadline = deadline
        self._host_count = host_count

    def _column(self, outcomes: pa.Table, name: str) -> np.ndarray:
        return np.asarray(outcomes[name].to_numpy()[self.order])

    def due_during(self, start: float, stop: float) -> slice:
        """Return the rows that were published by `stop` (s), and whose deadline had not passed at `start`."""
        first = self.published.searchsorted(start - self._deadline)
        end = self.published.searchsorted(stop, "right")
        return slice(first, end)

    def lost_at_fallen(self, episode: Episode, rows: slice) -> np.ndarray:
        """Return for these rows whether they were lost because of the downtime that the episode is."""
        return np.asarray(self._is_lost_to_fall[rows] & (self._node[rows] == episode.host) & (episode.kind == "host"))

    def parted_by(self, division: _Division) -> np.ndarray:
        """Return the rows that still waited for their event, with their two hosts on different sides."""
        rows = self.due_during(division.start, division.stop)
        is_parted = np.zeros(rows.stop - rows.start, bool)
        for side in division.sides:
            is_inside = as_mask(side, self._host_count)
            is_parted |= is_inside[self._source[rows]] != is_inside[self._node[rows]]
        is_waiting = self.waited_until[rows] > division.start
        return np.asarray(rows.start + np.flatnonzero(is_parted & is_waiting))


def assign_pairs(
    outcomes: pa.Table,
    resumed: Mapping[int, float],
    episodes: Sequence[Episode],
    deadline: float,
    in_flight: float,
    host_count: int,
) -> dict[int, Episode]:
    """Return the episode of each row of the outcomes that one caught. Times are in s.

    An episode catches a pair if it parted its hosts within `in_flight`, or if it is the subscriber's downtime and that
    is the reason of the loss. Of several that caught it, that which parted them longest counts, and in a tie the
    oldest. For a lost pair, only the time until its flow `resumed` counts, which is given by row.
    """
    pairs = _Pairs(outcomes, resumed, deadline, host_count)
    longest_episode = np.full(len(pairs.order), _NO_EPISODE)
    longest_seconds = np.full(len(pairs.order), -1.0)
    for index, episode in enumerate(episodes):
        ended = max((gap.closed for gap in episode.gaps), default=episode.broke)
        rows = pairs.due_during(episode.broke, ended)
        seconds = np.full(rows.stop - rows.start, np.nan)  # NaN where it never parted the pair
        is_caught = pairs.lost_at_fallen(episode, rows)
        for division in _divisions(episode):
            parted = pairs.parted_by(division)
            since = np.maximum(pairs.published[parted], division.start)
            until = np.minimum(pairs.waited_until[parted], division.stop)
            age_at_cut = division.start - pairs.published[parted]
            offsets = parted - rows.start
            seconds[offsets] = np.nan_to_num(seconds[offsets]) + (until - since)
            is_caught[offsets] |= age_at_cut <= in_flight
        seconds = seconds.round(6)
        is_longer = is_caught & (seconds > longest_seconds[rows])
        longest_seconds[rows][is_longer] = seconds[is_longer]
        longest_episode[rows][is_longer] = index
    caught = np.flatnonzero(longest_episode != _NO_EPISODE)
    rows_and_indices = zip(pairs.order[caught].tolist(), longest_episode[caught].tolist(), strict=True)
    return {row: episodes[index] for row, index in rows_and_indices}


def _divisions(episode: Episode) -> Iterator[_Division]:
    changes: defaultdict[float, dict[int, HostSet]] = defaultdict(dict)  # the new sides, by time and number of the gap
    for number, gap in enumerate(episode.gaps):
        for t, side in gap.sides:
            changes[t][number] = side
        changes[gap.closed][number] = 0
    if len(changes) == 1:  # A host restarted at once.
        yield _Division(episode.broke, episode.broke, [gap.side for gap in episode.gaps])
    sides: dict[int, HostSet] = {}
    for start, stop in pairwise(sorted(changes)):
        sides |= changes[start]
        yield _Division(start, stop, [side for side in sides.values() if side])
