"""Mutants of the work queue, the capacity limits, the wildcard fallback and the covering index."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "capacity": [("filters of any size fit", "> quota.limit.encoded_bytes", "< 0")],
        "util/workqueue": [("steps cost nothing", "self._spent += steps", "pass")],
        "routing/subscription": [
            ("a filter waits without the wildcard", "if self._lagging and not self._may_wait:", "if False:"),
            ("FLUSH overtakes subscriptions", "self._barrier.run(action)", "action()"),
        ],
        "routing/announcements/announcer": [
            ("the wildcard goes too early", "if not self._announced.overflowed:", "if True:"),
            ("no flow control", " or not self._has_room(self._link)", ""),
        ],
        "filters/cover_index": [
            ("degenerate filters are indexed", "if any(map(is_degenerate, f.constraints)):", "if False:")
        ],
        "roaming/sessions": [
            ("the device is not told", "self._channels.send([link], wire.Denied(tuple(denied)))", "pass")
        ],
    }
)
