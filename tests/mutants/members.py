"""Mutants of what bounds a member's filters: the umbrella, the slices, the index for covering, the devices' shares."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "routing/told": [
            ("no place is reserved for the umbrella", "< MAX_FILTERS_PER_LINK - 1", "< MAX_FILTERS_PER_LINK"),
            ("filters of any size are told", "<= MAX_TOLD_BYTES", ">= 0"),
        ],
        "routing/forwarding": [
            ("a filter waits without the umbrella", "state))) and urgent:", "state))) and False:"),
        ],
        "routing/comparing": [
            ("the umbrella goes too early", "if not state.backlog and not state.excess:", "if not state.backlog:"),
        ],
        "routing/backlog": [("steps cost nothing", "self._left -= steps", "pass")],
        "routing/table": [("a lost link attracts events", "if self.lost:", "if False:")],
        "filters/candidates": [
            ("unusual filters are shelved", "if any(map(is_unusual, one.constraints)):", "if False:")
        ],
        "roaming/shares": [("a device has no share of its own", "OWN, POOL = 16, 2048", "OWN, POOL = 0, 2048")],
        "roaming/sessions": [
            ("the device is not told", "self._channels.send([link], wire.Denied(tuple(denied)))", "pass")
        ],
    }
)
