"""Decides whether a host was in the area to which an event was published (node/filters/location/attributes.py).

Positions are those that the nodes recorded, so the result is exact in every world. Subscriptions to an area need
nothing here, because they are filters on the publisher's position.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict

import numpy as np

from roamcast.analysis.delivery.matching import Attributes, Constraints
from roamcast.analysis.network.intervals import Tables, iter_rows

type Area = tuple[float, ...]  # m: (x_min, y_min, x_max, y_max), or (x, y, radius)
_BOUNDS = ("@x", ">="), ("@y", ">="), ("@x", "<="), ("@y", "<=")


def destination(attributes: Attributes) -> Area | None:
    """Return the area to which an event was published, or None if it has no valid one."""
    values = {item["name"]: item["value"] for item in attributes if item["name"].startswith("@")}
    try:
        if "@area" in values:
            x_min, y_min, x_max, y_max = map(float, str(values["@area"]["s"]).strip("[]()").split(","))
            return x_min, y_min, x_max, y_max
        return tuple(float(values[name]["n"]) for name in ("@x", "@y", "@radius")) if "@radius" in values else None
    except KeyError, TypeError, ValueError:  # a damaged record
        return None


def subscribed_area(constraints: Constraints) -> Area | None:
    """Return the rectangle to which a filter restricts the publisher, if any."""
    values = {}
    for constraint in constraints:
        for value in constraint["values"]:
            values[constraint["name"], constraint["op"]] = value.get("n")
    if any(values.get(key) is None for key in _BOUNDS):
        return None
    return tuple(values[key] for key in _BOUNDS)


def _contains(area: Area, x: float, y: float) -> bool:
    if len(area) == 3:
        return math.hypot(x - area[0], y - area[1]) <= area[2]
    return area[0] <= x <= area[2] and area[1] <= y <= area[3]


class PositionIndex:
    """Looks up the hosts' positions by time (s). A position holds until the next one, or until a restart."""

    def __init__(self, tables: Tables) -> None:
        self._times: defaultdict[int, list[float]] = defaultdict(list)
        self._points: defaultdict[int, list[tuple[float, float]]] = defaultdict(list)  # NaN while unknown
        fixes = tables["position"].dropna(subset=["x", "y"]).sort_values(["t", "line"])
        starts = [(t, host, math.nan, math.nan) for t, host in iter_rows(tables["node_started"], "t", "node")]
        for t, host, x, y in sorted([*starts, *iter_rows(fixes, "t", "node", "x", "y")], key=lambda row: row[0]):
            self._times[host].append(t)
            self._points[host].append((x, y))

    def points(self, host: int, times: np.ndarray) -> np.ndarray:
        """Return the host's x and y (m) at each of the n times, with the shape (n, 2). NaN while unknown."""
        known = np.array([(math.nan, math.nan), *self._points[host]])
        return known[np.searchsorted(self._times[host], times, "right")]

    def stayed_in(self, area: Area, host: int, start: float, end: float) -> bool:
        """Return whether the host was in the area throughout [start, end]."""
        times = self._times[host]
        first, last = bisect_right(times, start) - 1, bisect_right(times, end)
        return first >= 0 and all(_contains(area, *point) for point in self._points[host][first:last])

    def was_in(self, area: Area, host: int, at: float) -> bool:
        """Return whether the host was in the area at an instant, before or after any update at that instant."""
        times = self._times[host]
        first, last = max(bisect_left(times, at) - 1, 0), bisect_right(times, at)
        return any(_contains(area, *point) for point in self._points[host][first:last])
