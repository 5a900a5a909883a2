"""Index and join for closed time intervals. The cost grows with the result, not with the length of the run."""

from bisect import bisect_right
from typing import Any

import numpy as np
import pandas as pd

type Window = tuple[float, float]  # the start and the end of the measurement, in s

STRIDE = 32  # minimum number of intervals between two checkpoints


def in_window(times: Any, window: Window) -> Any:
    """Return whether a time (s), or each of an array of times, is in the window. The window's end is not."""
    start, end = window
    return (start <= times) & (times < end)


def within(rows: pd.DataFrame, window: Window, column: str = "t") -> pd.DataFrame:
    """Return the rows whose time in `column` is in the window."""
    return rows[in_window(rows[column], window)]


def mark_times(rows: pd.DataFrame, window: Window) -> pd.DataFrame:
    """Return the rows with the column `in_window`, which is true where the time `t` is in the window."""
    return rows.assign(in_window=in_window(rows["t"], window))


def mark_intervals(rows: pd.DataFrame, window: Window) -> pd.DataFrame:
    """Return the rows with the column `in_window`, which is true where `up` to `down` overlaps the window."""
    start, end = window
    return rows.assign(in_window=(rows["up"] < end) & (start <= rows["down"]))


def round_time(t: float) -> float:
    """Round a sum of times (s) to the nanosecond.

    Without rounding, 10.6 - 0.3 < 10.3, and a scenario's round times would fall on either side of a boundary.
    """
    return round(t, 9)


class Timeline:
    """Intervals sorted by their start, with checkpoints that list the earlier intervals that are still open."""

    def __init__(self, up: np.ndarray, down: np.ndarray) -> None:
        """`up` and `down` are in s, of shape (n,)."""
        self._down = down
        self._order = np.argsort(up, kind="stable")
        self._ups = up[self._order]
        position = 0
        active = self._order[:0]
        self._times = [-np.inf]
        self._checkpoints = [(position, active)]
        # A stride as long as the previous list keeps all lists together within 2 n rows.
        while (following := position + max(STRIDE, len(active))) < len(up):
            rows = np.concatenate((active, self._order[position:following]))
            position = following
            active = rows[down[rows] >= self._ups[following]]
            self._times.append(float(self._ups[position]))
            self._checkpoints.append((position, active))

    def rows(self, start: float, end: float) -> np.ndarray:
        """Return the ascending indices of the intervals that intersect [start, end] (s)."""
        position, active = self._checkpoints[bisect_right(self._times, start) - 1]
        rows = np.concatenate((active, self._order[position : self._ups.searchsorted(end, "right")]))
        rows = rows[self._down[rows] >= start]
        rows.sort()
        return rows


def overlapping(left: pd.DataFrame, right: pd.DataFrame, on: list[str]) -> pd.DataFrame:
    """Join the rows that agree in the columns `on` and whose intervals (`up`, `down`) intersect.

    The right interval becomes `up2`, `down2`. Rows keep the order of `left`, then of `right`. A merge followed by a
    filter gives the same result, but needs memory quadratic in the number of intervals per key.
    """
    codes: dict[tuple[object, ...], int] = {}
    keys = [
        codes.setdefault(key, len(codes))
        for frame in (left, right)
        for key in zip(*(frame[name].tolist() for name in on), strict=True)
    ]
    times = np.concatenate([np.column_stack((frame["up"], frame["down"])) for frame in (left, right)]).astype(float)
    # Ranks in place of times put all keys on one axis, one after the other, without rounding.
    ranks = np.unique(times.ravel(), return_inverse=True)[1].reshape(-1, 2)
    left_spans, right_spans = np.split(ranks + times.size * np.array(keys, dtype=np.int64)[:, None], [len(left)])
    order = np.argsort(right_spans[:, 0], kind="stable")
    first = np.maximum.accumulate(right_spans[order, 1]).searchsorted(left_spans[:, 0], "left")
    counts = np.maximum(right_spans[order, 0].searchsorted(left_spans[:, 1], "right") - first, 0)
    left_rows = np.repeat(np.arange(len(left)), counts)
    right_rows = order[np.arange(len(left_rows)) + np.repeat(first + counts - np.cumsum(counts), counts)]
    kept = np.lexsort((right_rows, left_rows))
    kept = kept[right_spans[right_rows[kept], 1] >= left_spans[left_rows[kept], 0]]
    joined = left.iloc[left_rows[kept]].reset_index(drop=True)
    for name in right.columns.drop(on):
        joined[f"{name}2" if name in left else name] = right[name].to_numpy()[right_rows[kept]]
    return joined


def intersect(pairs: pd.DataFrame) -> pd.DataFrame:
    """Replace the two intervals in each row of `overlapping` with their intersection."""
    up = np.maximum(pairs["up"], pairs["up2"])
    down = np.minimum(pairs["down"], pairs["down2"])
    return pairs.drop(columns=["up2", "down2"]).assign(up=up, down=down)
