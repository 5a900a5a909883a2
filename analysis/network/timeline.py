"""Finds closed intervals by time. The cost grows with the answer, not with the length of the run."""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import pandas as pd

STRIDE = 256  # intervals that begin between two checkpoints, at least


def moment(t: float) -> float:
    """A sum of times (s) as a record would state it. 10.6 - 0.3 is less than 10.3 otherwise, and a scenario's round
    times would fall on either side of an edge."""
    return round(t, 9)


class Timeline:
    """Intervals in the order of their beginnings, with checkpoints that list the earlier ones that are still open."""

    def __init__(self, up: np.ndarray, down: np.ndarray) -> None:
        """up, down: s, of shape (n,)."""
        self._down, self._order = down, np.argsort(up, kind="stable")
        self._ups = up[self._order]
        at, still = 0, self._order[:0]
        self._times, self._checkpoints = [-np.inf], [(at, still)]
        # a stride as long as the last list keeps all lists together within 2 n rows
        while (ahead := at + max(STRIDE, len(still))) < len(up):
            rows = np.concatenate((still, self._order[at:ahead]))
            at, still = ahead, rows[down[rows] >= self._ups[ahead]]
            self._times.append(float(self._ups[at]))
            self._checkpoints.append((at, still))

    def rows(self, start: float, end: float) -> np.ndarray:
        """The indices, ascending, of the intervals that share a moment with [start, end] (s)."""
        at, still = self._checkpoints[bisect_right(self._times, start) - 1]
        rows = np.concatenate((still, self._order[at : self._ups.searchsorted(end, "right")]))
        return np.sort(rows[self._down[rows] >= start])


def overlapping(left: pd.DataFrame, right: pd.DataFrame, on: list[str]) -> pd.DataFrame:
    """The pairs of rows that agree in the columns `on` and whose intervals (`up`, `down`) share a moment.

    The right interval is `up2`, `down2`; rows keep the order of `left`, then of `right`. A merge followed by a filter
    gives the same, but first pairs every interval of a key with every other.
    """
    import pandas as pd

    both = pd.concat([frame[on].astype(left[on].dtypes) for frame in (left, right)])
    keys = both.groupby(on, sort=False).ngroup().to_numpy(np.int64)
    times = np.concatenate([frame[["up", "down"]].to_numpy(float) for frame in (left, right)])
    # ranks in place of times put all keys on one axis, one after the other, without rounding
    axis = np.unique(times.ravel(), return_inverse=True)[1].reshape(-1, 2) + times.size * keys[:, None]
    ours, theirs = axis[: len(left)], axis[len(left) :]
    order = np.argsort(theirs[:, 0], kind="stable")
    first = np.maximum.accumulate(theirs[order, 1]).searchsorted(ours[:, 0], "left")
    counts = np.maximum(theirs[order, 0].searchsorted(ours[:, 1], "right") - first, 0)
    here = np.repeat(np.arange(len(left)), counts)
    there = order[np.arange(len(here)) + np.repeat(first + counts - np.cumsum(counts), counts)]
    kept = np.lexsort((there, here))
    kept = kept[theirs[there[kept], 1] >= ours[here[kept], 0]]
    partners = right.drop(columns=on).iloc[there[kept]].reset_index(drop=True)
    return left.iloc[here[kept]].reset_index(drop=True).join(partners, rsuffix="2")
