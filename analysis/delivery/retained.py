"""Finds how long each retained event was the value of its key."""

import math

import pandas as pd

from roamcast.analysis.network.intervals import iter_rows


def replacement_times(records: pd.DataFrame) -> dict[str, float]:
    """Return when (s) each value was replaced or cleared, or inf, by event id. `records` are of the kind `retained`."""
    replaced: dict[str, float] = {}
    next_change: dict[str, float] = {}
    rows = sorted(iter_rows(records, "t", "event", "key", "clear"), key=lambda row: row[0])
    for t, event, key, clear in reversed(rows):
        if not clear:
            replaced[event] = next_change.get(key, math.inf)
        next_change[key] = t
    return replaced
