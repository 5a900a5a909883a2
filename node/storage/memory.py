"""An emulated host's storage. The `Disk` outlasts the host's nodes, and a crash drops the commit in progress."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from functools import partial
from operator import itemgetter

from roamcast.node.storage import LOG, ROW_OVERHEAD, TABLES, Change, Committed, Opened, Put, Row

COMMIT_TIME = 0.005  # Seconds that a commit takes.
_KEY = itemgetter(0)


class Disk:
    """The committed rows of one host."""

    def __init__(self) -> None:
        self.tables: dict[str, list[Row]] = {table: [] for table in TABLES}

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
    """Implements `Storage` for one incarnation, whose `call_later` must run no action after a crash."""

    def __init__(
        self, disk: Disk, uptime: Callable[[], float], call_later: Callable[[float, Callable[[], None]], object]
    ) -> None:
        self._disk = disk
        self._uptime = uptime
        self._call_later = call_later
        self._in_progress: Sequence[Change] = ()

    def open(self) -> Opened:
        return Opened(0.0, sum(len(row.data) + ROW_OVERHEAD for row in self._disk.tables[LOG]))

    def set_aside(self, reason: str) -> Opened:
        for rows in self._disk.tables.values():
            rows.clear()
        return self.open()

    def uptime(self) -> float:
        return self._uptime()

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
        self._disk.apply(self._in_progress)
        self._in_progress = ()
        done(None)

    def close(self, changes: Sequence[Change]) -> None:
        self._disk.apply([*self._in_progress, *changes])
        self._in_progress = ()
