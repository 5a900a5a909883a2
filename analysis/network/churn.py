"""Measured churn: how often hosts go down and radio links break."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from roamcast.analysis.metrics.facts import Churn

if TYPE_CHECKING:
    import pandas as pd


def measure_churn(lives: pd.DataFrame, contacts: pd.DataFrame | None, hosts: int, window: tuple[float, float]) -> Churn:
    """Count the departures and link breaks within the measurement `window` (s).

    `lives` and `contacts` have the columns `up` and `down` (s). `contacts` is None if radio links were not recorded.
    The window's edges are excluded, because all intervals end with the run.
    """
    start, end = window

    def count_ends(intervals: pd.DataFrame) -> int:
        return int(intervals["down"].between(start, end, inclusive="neither").sum())

    return Churn(
        departures=count_ends(lives),
        link_breaks=math.nan if contacts is None else count_ends(contacts),
        uptime=float((lives["down"].clip(start, end) - lives["up"].clip(start, end)).sum()),
        host_seconds=hosts * (end - start),
    )
