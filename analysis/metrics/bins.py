"""The bins of the view `delivery_bins`."""

import math
from collections.abc import Sequence
from itertools import pairwise

import pyarrow as pa

from roamcast.analysis.network.roaming import SPEEDS

AXIS_LABELS = {
    "time": "time of publication (s)",
    "speed": "subscriber's speed at publication (m/s)",
    "distance": "radio hops at publication",
    "meters": "distance from the publisher (m)",
    "change": "time since the last reconfiguration (s)",
    "subscriber_start": "time since the subscriber's start (s)",
    "publisher_start": "time since the publisher's start (s)",
    "hosts_down": "hosts down at publication",
}
MAX_TIME_BINS = 12  # so that each has enough pairs for an interval
TIME_WIDTHS = (1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 86400)  # s
CHANGE_EDGES = (0.0, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0, math.inf)  # s
START_EDGES = (0.0, 1.0, 2.0, 5.0, 10.0, 30.0, math.inf)  # s
HOP_EDGES = (*range(1, 9), math.inf)
METER_EDGES = (0, 10, 25, *range(50, 400, 50), 400, 500, 600, 800, 1000, 1500, 2000, 3000, 5000, 10_000, math.inf)
HOSTS_DOWN_EDGES = (0, 1, 2, 3, 4, 5, 7, 10, 15, 20, 30, 50, 100, math.inf)
type _Bin = tuple[str, float | None, float | None]  # label, inclusive lower edge, upper edge; no edges for null values


def bins_table(start: float, end: float) -> pa.Table:
    """Return the columns `dimension`, `bin`, `low` and `high`, for events published from `start` to `end` (s)."""
    min_width = (end - start) / MAX_TIME_BINS
    width = next((width for width in TIME_WIDTHS if width >= min_width), min_width)
    count = max(1, math.ceil((end - start) / width - 1e-9))
    dimensions: dict[str, list[_Bin]] = {
        "time": _between([*(round(start + index * width, 9) for index in range(count)), end]),
        "speed": [*_between(SPEEDS), ("not known", None, None)],
        "distance": [*_counts(HOP_EDGES), ("no path", None, None)],
        "meters": [*_between(METER_EDGES), ("not known", None, None)],
        "change": [*_between(CHANGE_EDGES), ("none before", None, None)],
        "subscriber_start": _between(START_EDGES),
        "publisher_start": [*_between(START_EDGES), ("down", None, None)],
        "hosts_down": _counts(HOSTS_DOWN_EDGES),
    }
    rows = [(dimension, *row) for dimension, bins in dimensions.items() for row in bins]
    return pa.table(list(map(list, zip(*rows, strict=True))), names=["dimension", "bin", "low", "high"])


def _between(edges: Sequence[float]) -> list[_Bin]:
    """Return the bins between consecutive edges. The last bin includes its upper edge."""
    return [
        (
            f"{low:g} and more" if math.isinf(high) else f"{low:g} to {high:g}",
            low,
            high if high < edges[-1] else math.inf,
        )
        for low, high in pairwise(edges)
    ]


def _counts(edges: Sequence[float]) -> list[_Bin]:
    """Return the bins of whole numbers between consecutive edges, with labels such as "4" and "5 to 6"."""
    bins: list[_Bin] = []
    for low, high in pairwise(edges):
        if math.isinf(high):
            label = f"{low} and more"
        elif high == low + 1:
            label = str(low)
        else:
            label = f"{low} to {high - 1}"
        bins.append((label, low, high))
    return bins
