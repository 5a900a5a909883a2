"""An emulated host's storage. The `Disk` outlasts the host's nodes, and a crash drops the commit in progress."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from functools import partial
from operator import itemgetter

from roamcast.node.storage import (
    CLOCK_INTERVAL,
    LOG,
    ROW_OVERHEAD,
    TABLES,
    Change,
    Committed,
    Opened,
    Put,
    Row,
    StorageError,
)

COMMIT_TIME = 0.005  # Seconds that a commit takes.
_KEY = itemgetter(0)


class Disk:
    """The committed rows of one host, and its clock, which continues across reboots as that of `SqliteStorage` does.

    Times are in seconds of the world, unless they are the clock's.

    Attributes:
        is_full: Whether commits fail.
    """

    def __init__(self) -> None:
        self.tables: dict[str, list[Row]] = {table: [] for table in TABLES}
        self.is_full = False
        self.booted_at = 0.0
        self._is_off = False
        self._clock_offset = 0.0  # from the uptime
        self._saved_clock = 0.0
        self._opened_at: float | None = None  # until the storage is closed

    def power_off(self, now: float) -> None:
        """Make the next `open` a boot. A storage that was not closed has last saved its clock up to a minute ago."""
        self._is_off = True
        if self._opened_at is not None:
            self.close(now - (now - self._opened_at) % CLOCK_INTERVAL)

    def open(self, now: float) -> Opened:
        """Boot the host if it is off, and return the state of its storage."""
        has_rebooted, self._is_off = self._is_off, False
        if has_rebooted:
            self.booted_at = now
            self._clock_offset = max([self._saved_clock, *(row.time for row in self.tables[LOG])])
        self._opened_at = now
        return Opened(self._clock_offset, sum(len(row.data) + ROW_OVERHEAD for row in self.tables[LOG]), has_rebooted)

    def close(self, now: float) -> None:
        """Save the clock."""
        self._saved_clock = self._clock_offset + now - self.booted_at
        self._opened_at = None

    def apply(self, changes: Sequence[Change]) -> None:
        for change in changes:
            if isinstance(change, Put):
                self._replace(change.table, change.row.key, change.row.key, [change.row])
            else:
                self._replace(change.table, change.first, change.last, [])

    def _replace(self, table: str, first: int, last: int, new: list[Row]) -> None:
        rows = self.tables[table]
        rows[bisect_left(rows, first, key=_KEY) : bisect_right(rows, last, key=_KEY)] = new


class MemoryStorage:
    """Implements `Storage` for one incarnation, whose `call_later` must run no action after a crash.

    `now` returns the seconds since the host's first boot. By default, the host's wall clock is not synchronized.
    """

    def __init__(
        self,
        disk: Disk,
        now: Callable[[], float],
        call_later: Callable[[float, Callable[[], None]], object],
        date: Callable[[], float | None] = lambda: None,
    ) -> None:
        self._disk = disk
        self._now = now
        self._date = date
        self._call_later = call_later
        self._in_progress: Sequence[Change] = ()

    def open(self) -> Opened:
        return self._disk.open(self._now())

    def set_aside(self, reason: str) -> Opened:
        for rows in self._disk.tables.values():
            rows.clear()
        return self.open()

    def uptime(self) -> float:
        return self._now() - self._disk.booted_at

    def date(self) -> float | None:
        return self._date()

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        rows = self._disk.tables[table]
        start = end = bisect_right(rows, after, key=_KEY)
        while end < len(rows) and max_bytes > 0:
            max_bytes -= len(rows[end].data) + ROW_OVERHEAD
            end += 1
        return rows[start:end]

    def commit(self, changes: Sequence[Change], done: Committed) -> None:
        self._in_progress = changes
        self._call_later(COMMIT_TIME, partial(self._finish, done))

    def _finish(self, done: Committed) -> None:
        changes, self._in_progress = self._in_progress, ()
        if self._disk.is_full:
            done(StorageError("database or disk is full"))
            return
        self._disk.apply(changes)
        done(None)

    def close(self, changes: Sequence[Change]) -> None:
        if not self._disk.is_full:
            self._disk.apply([*self._in_progress, *changes])
        self._disk.close(self._now())
        self._in_progress = ()
