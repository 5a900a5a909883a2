"""When the nodes of the strategy `adaptive` broadcast their events (docs/concepts/adaptive.md)."""

from __future__ import annotations

from collections import defaultdict

import pandas as pd

from roamcast.analysis.metrics.facts import Modes
from roamcast.analysis.network.intervals import Tables, iter_rows
from roamcast.analysis.network.timeline import within
from roamcast.analysis.network.uptime import total_uptime

_COLUMNS = {"node": "int64", "mode": object, "up": float, "down": float}


def mode_intervals(tables: Tables, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return `node`, `mode`, `up` and `down` (s) of each stay in the mode dual or broadcast."""
    changes = defaultdict(list)
    for t, _, node, mode in sorted(iter_rows(tables["mode_changed"], "t", "line", "node", "mode")):
        changes[node].append((t, mode))
    rows = []
    for node, started, stopped in iter_rows(uptime, "node", "up", "down"):
        end = stopped
        for t, mode in reversed(changes[node]):
            if started <= t <= stopped:
                if mode != "tree":
                    rows.append((node, mode, t, end))
                end = t
    return pd.DataFrame(rows, columns=list(_COLUMNS)).astype(_COLUMNS)


def suspensions(tables: Tables, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return the `mode_intervals` during which a node had left the tree."""
    intervals = mode_intervals(tables, uptime)
    return intervals[intervals["mode"] == "broadcast"]


def mode_facts(tables: Tables, uptime: pd.DataFrame, window: tuple[float, float]) -> Modes:
    """Sum the time in each mode within the measurement `window` (s)."""
    intervals = mode_intervals(tables, uptime)
    is_dual = intervals["mode"] == "dual"
    return Modes(
        broadcast=total_uptime(intervals[~is_dual], *window),
        dual=total_uptime(intervals[is_dual], *window),
        uptime=total_uptime(uptime, *window),
        suspensions=len(within(intervals[~is_dual], window, "up")),
    )


class BroadcastTimes:
    """The `mode_intervals`, indexed by node."""

    def __init__(self, intervals: pd.DataFrame) -> None:
        self._by_node: defaultdict[int, list[tuple[float, float]]] = defaultdict(list)
        for node, up, down in iter_rows(intervals, "node", "up", "down"):
            self._by_node[node].append((up, down))

    def overlap(self, node: int, start: float, end: float) -> bool:
        """Return whether the node took part in broadcasts at some time from `start` to `end` (s)."""
        return any(up <= end and start <= down for up, down in self._by_node.get(node, ()))
