"""When the nodes of the strategy `adaptive` had left the tree (docs/concepts/adaptive.md)."""

from collections import defaultdict
from collections.abc import Collection

import pandas as pd

from roamcast.analysis.definitions.facts import Modes
from roamcast.analysis.network.intervals import Tables, iter_rows
from roamcast.analysis.network.timeline import within
from roamcast.analysis.network.uptime import total_uptime

_COLUMNS = {"node": "int64", "up": float, "down": float}


def suspensions(tables: Tables, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return `node`, `up` and `down` (s) of each period from a node's leaving the tree until it stopped.

    In runs of earlier releases, a change to another mode also ends the period.
    """
    changes = defaultdict(list)
    for node, t, mode in sorted(iter_rows(tables["mode_changed"], "node", "t", "mode")):
        changes[node].append((t, mode))
    rows = []
    for node, started, stopped in iter_rows(uptime, "node", "up", "down"):
        left = None
        for t, mode in changes[node]:
            if not started <= t <= stopped:
                continue
            if mode == "broadcast" and left is None:
                left = t
            elif mode != "broadcast" and left is not None:
                rows.append((node, left, t))
                left = None
        if left is not None:
            rows.append((node, left, stopped))
    return pd.DataFrame(rows, columns=list(_COLUMNS)).astype(_COLUMNS)


def mode_facts(tables: Tables, uptime: pd.DataFrame, window: tuple[float, float]) -> Modes:
    """Sum the time in mesh routing within the measurement `window` (s)."""
    intervals = suspensions(tables, uptime)
    return Modes(
        broadcast=total_uptime(intervals, *window),
        uptime=total_uptime(uptime, *window),
        suspensions=len(within(intervals, window, "up")),
    )


class BroadcastTimes:
    """The `suspensions`, indexed by node."""

    def __init__(self, intervals: pd.DataFrame) -> None:
        self._by_node: defaultdict[int, list[tuple[float, float]]] = defaultdict(list)
        for node, up, down in iter_rows(intervals, "node", "up", "down"):
            self._by_node[node].append((up, down))

    def overlap(self, node: int, start: float, end: float) -> bool:
        """Return whether the node took part in broadcasts at some time from `start` to `end` (s)."""
        return any(up <= end and start <= down for up, down in self._by_node.get(node, ()))

    def overlap_any(self, nodes: Collection[int], start: float, end: float) -> bool:
        """Return whether one of the nodes did. Without `nodes`, any node counts."""
        return any(self.overlap(node, start, end) for node in nodes or self._by_node)
