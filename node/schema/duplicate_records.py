"""Lines that stand in a record file again, as after a bad copy. `collect` and the analysis find them alike.

A life writes its records in the order of time. So a line is a copy if the same line stands earlier in its life and the
time has moved on since. Within one instant, a node can write equal lines itself, but not of the kinds in ONCE.
"""

from __future__ import annotations

from collections import Counter
from typing import Generic, TypeVar

# reports on the time since the last one, and records that carry a number which is used only once
UNIQUE_KINDS = frozenset(
    """node_started node_stopped traffic clock machine_clock settings datagram_sent datagram_heard records_limited
    published publication_dropped event_recovered link_gained link_lost repair_started repair_ended exchange_started
    moved_in let_in moved_out session_opened handoff_waited table_watched host_up radio_traffic
    radio_overflow""".split()
)
# Only a faulty node writes these twice in an instant. To leave one out would hide that fault, so they are only named.
DELIVERY_KINDS = frozenset({"delivered", "undelivered"})
LOG_WRITER_KINDS = (
    "records_lost",
    "records_thinned",
    "slow_sync",
    "continued",
)  # written with the time of a later record

Place = TypeVar("Place")


class DuplicateDetector(Generic[Place]):
    """Takes the records of one file in their order. `doubtful`: the kinds of those that may be copies."""

    def __init__(self) -> None:
        self.doubtful = Counter[str]()
        self._found: list[Place] = []
        self._seen: set[int] = set()
        self._life = b""  # the line of its start
        self._latest = 0.0  # s, of the last line that was new
        self._block: list[Place] = []  # the copies since then
        self._restarts = False  # whether the first of these is a start

    def add(self, place: Place, t: float, kind: str, line: bytes) -> None:
        starts = kind == "node_started"
        if starts:
            self._life = line
        if (key := hash((self._life, line))) not in self._seen:
            self._seen.add(key)
            if not self._restarts or starts or t >= self._latest:  # else a second life with that epoch began alike
                self._found += self._block
            self._block, self._restarts = [], False
            if kind not in LOG_WRITER_KINDS:
                self._latest = t
        elif self._block or kind in UNIQUE_KINDS or t != self._latest and kind not in LOG_WRITER_KINDS:
            self._restarts |= starts and not self._block
            self._block.append(place)
        else:
            self.doubtful[kind] += 1

    def found(self) -> list[Place]:
        """The places of the copies, once all lines are in."""
        return self._found + self._block
