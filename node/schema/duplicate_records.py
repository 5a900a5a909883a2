"""Detects repeated lines in a record file, as after a bad copy.

An incarnation writes records in time order. A line is therefore a duplicate if it has occurred before and the time has
advanced since. Within one instant a node can write equal lines itself, except of UNIQUE_KINDS.
"""

from collections import Counter

# Periodic reports, and records with a number that is used only once.
UNIQUE_KINDS = frozenset(
    """node_started node_stopped traffic clock machine_clock settings datagram_sent datagram_heard
    published publication_dropped event_recovered link_gained link_lost repair_ended exchange_started
    device_attached device_admitted device_detached session_opened handoff_wait_ended table_watched host_up
    radio_traffic radio_load radio_overflow""".split()
)
# Only a faulty node repeats these within an instant. Removing them would hide the fault, so they are just reported.
DELIVERY_KINDS = frozenset({"delivered", "undelivered"})
# These carry the time of a later record.
LOG_WRITER_KINDS = ("records_lost", "records_thinned", "slow_sync", "segment_started")


class DuplicateDetector[Position]:
    """Takes the records of one file in order. `ambiguous` counts possible duplicates by kind."""

    def __init__(self) -> None:
        self.ambiguous = Counter[str]()
        self._found: list[Position] = []
        self._seen: set[int] = set()
        self._incarnation = b""  # its node_started line
        self._latest = 0.0  # s, of the last line that was new
        self._block: list[Position] = []  # the duplicates since then
        self._restarts = False  # whether the first of these is a start

    def add(self, position: Position, t: float, kind: str, line: bytes) -> None:
        starts = kind == "node_started"
        if starts:
            self._incarnation = line
        if (key := hash((self._incarnation, line))) not in self._seen:
            self._seen.add(key)
            if not self._restarts or starts or t >= self._latest:  # otherwise a restart reused the epoch
                self._found += self._block
            self._block = []
            self._restarts = False
            if kind not in LOG_WRITER_KINDS:
                self._latest = t
        elif self._block or kind in UNIQUE_KINDS or (t != self._latest and kind not in LOG_WRITER_KINDS):
            self._restarts |= starts and not self._block
            self._block.append(position)
        else:
            self.ambiguous[kind] += 1

    def found(self) -> list[Position]:
        """Return the positions of the duplicates, after all lines have been added."""
        return self._found + self._block
