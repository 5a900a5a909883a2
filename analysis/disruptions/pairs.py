"""Assigns pairs to the episodes that parted their hosts. This shows coincidence in time, and is no proof of cause."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import TYPE_CHECKING

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.disruptions.parts import as_mask

if TYPE_CHECKING:
    from roamcast.analysis.disruptions.replay import Episode
    from roamcast.analysis.io.run import Run

IN_FLIGHT = 1.0  # s after its publication in which a cut can still catch an event
COUNTS = ("lost_pairs", "lost_expected_pairs", "delayed_pairs")


def disruption_id(index: int) -> str:
    """Return the name by which tables and users refer to an episode."""
    return f"disruption-{index}"


def assign_pairs(
    outcomes: pa.Table, episodes: Sequence[Episode], run: Run, host_count: int
) -> tuple[pa.Table, np.ndarray]:
    """Return the outcomes with their `disruption`, and the COUNTS of shape (episodes, 3).

    A pair belongs to an episode if its hosts were parted within IN_FLIGHT, or if its subscriber went down before the
    event came. Of several episodes, that which parted them longest counts, and in a tie the oldest.
    """
    order = pc.sort_indices(outcomes["published"]).to_numpy()
    published, delivered, source, node, in_time, subscriber_up, node_down = (
        outcomes[name].to_numpy()[order]
        for name in ("published", "delivered", "source", "node", "in_time", "subscriber_up", "node_down")
    )
    in_flight = IN_FLIGHT * run.scenario.get("node", {}).get("time_scale", 1.0)
    waited_until = np.where(in_time, delivered, published + run.deadline)
    is_caught = ~in_time & ~subscriber_up
    longest = np.full(len(order), -1.0)
    owner = np.full(len(order), -1)
    for index, episode in enumerate(episodes):
        ended = max((gap.closed for gap in episode.gaps), default=episode.broke)
        first = published.searchsorted(episode.broke - run.deadline)
        seconds = np.full(published.searchsorted(ended, "right") - first, np.nan)
        for start, stop, sides in _divisions(episode):
            rows = slice(published.searchsorted(start - run.deadline), published.searchsorted(stop, "right"))
            is_parted = np.zeros(rows.stop - rows.start, bool)
            for side in sides:
                inside = as_mask(side, host_count)
                is_parted |= inside[source[rows]] != inside[node[rows]]
            parted = rows.start + np.flatnonzero(is_parted & (waited_until[rows] > start))
            overlap = np.minimum(waited_until[parted], stop) - np.maximum(published[parted], start)
            seconds[parted - first] = np.nan_to_num(seconds[parted - first]) + overlap
            is_caught[parted] |= start - published[parted] <= in_flight
        seconds = seconds.round(6)
        longer = np.flatnonzero(seconds > longest[first : first + len(seconds)])
        longest[first + longer] = seconds[longer]
        owner[first + longer] = index
    owner[~is_caught] = -1
    classes = ~in_time, ~in_time & ~node_down, in_time
    counts = [np.bincount(owner[rows & (owner >= 0)], minlength=len(episodes)) for rows in classes]
    owner[order] = owner.copy()
    ids = pa.array(map(disruption_id, range(len(episodes))), pa.string()).take(pa.array(owner, mask=owner < 0))
    column = outcomes.column_names.index("disruption")
    return outcomes.set_column(column, "disruption", ids), np.column_stack(counts)


def _divisions(episode: Episode) -> list[tuple[float, float, list[int]]]:
    """Return the start, the end (s) and the open gaps' sides of each time in which none of these changed."""
    changes: defaultdict[float, dict[int, int]] = defaultdict(dict)
    for number, gap in enumerate(episode.gaps):
        for t, side in (*gap.sides, (gap.closed, 0)):
            changes[t][number] = side
    if len(changes) == 1:  # A host restarted at once.
        return [(episode.broke, episode.broke, [gap.side for gap in episode.gaps])]
    sides: dict[int, int] = {}
    divisions = []
    for start, stop in pairwise(sorted(changes)):
        sides |= changes[start]
        divisions.append((start, stop, list(filter(None, sides.values()))))
    return divisions
