"""Decides from a node's conditions whether its region should broadcast. Times are in seconds.

Two thresholds and a hold time keep the decision from flapping. A suspended tree cannot show whether it would work
again. So if movement does not explain its stalls, the tree is retried with exponential backoff.
"""

from __future__ import annotations

import math

from roamcast.node.adaptive.conditions import Conditions

SUPPORT_LEVEL = 0.85  # Level that sets the trigger, in place of 1, at a node that already broadcasts.
RELEASE_LEVEL = 0.75  # Level below which the trigger is released.
STALL_WEIGHT = 0.5  # Weight of the stalls beside the breaks: fewer breaks are too many if their repairs are slow.
HOLD_TIME = 10.0  # Shortest time for which the trigger stays set after breaks, in seconds.
RETRY_TIME = 60.0  # First hold time after stalls, in seconds.
MAX_RETRY_TIME = 960.0  # Longest hold time after stalls, in seconds.


class Trigger:
    """A Schmitt trigger. `cause` is "breaks" or "stalls" while the trigger is set, and otherwise None."""

    def __init__(self) -> None:
        self.cause: str | None = None
        self._was_above = False
        self._held_until = -math.inf
        self._retry_time = RETRY_TIME

    def update(self, levels: Conditions, is_broadcasting: bool, now: float) -> None:
        """Set the trigger if a level is too high twice in a row, or release it."""
        level = max(levels.breaks + STALL_WEIGHT * levels.stalls, levels.stalls)
        threshold = SUPPORT_LEVEL if is_broadcasting else 1.0
        is_above = level >= threshold
        if self.cause is None and is_above and self._was_above:
            self._set("breaks" if levels.breaks >= max(levels.stalls, threshold) else "stalls", now)
        elif self.cause == "stalls" and levels.breaks >= max(levels.stalls, 1.0):
            self._set("breaks", now)
        elif level < RELEASE_LEVEL and now >= self._held_until:
            self.cause = None
        self._was_above = is_above

    def _set(self, cause: str, now: float) -> None:
        if now - self._held_until > MAX_RETRY_TIME:
            self._retry_time = RETRY_TIME
        self.cause = cause
        self._held_until = now + HOLD_TIME
        if cause == "stalls":
            self._held_until = now + self._retry_time
            self._retry_time = min(2 * self._retry_time, MAX_RETRY_TIME)
