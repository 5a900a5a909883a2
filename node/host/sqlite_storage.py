"""A real host's storage: one SQLite file. A thread commits, because an SD card can take a second to sync."""

import glob
import sqlite3
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from time import monotonic

from roamcast.migrations import node_log
from roamcast.node.host import print_status
from roamcast.node.host.boot import boot_id, synchronized_time, uptime
from roamcast.node.host.files import hide_from_others
from roamcast.node.host.reactor import CallbackGroup
from roamcast.node.host.set_aside import DAMAGED, FOREIGN, set_aside
from roamcast.node.host.worker_thread import WorkerThread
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

PAGE_BYTES = 1024  # Bytes of a page. A commit writes whole pages, so small ones spare an SD card.
DAMAGE_CODES = sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB
MODE = 0o640  # Of a new database, which holds payloads. SQLite gives its other files the same mode.


def database_path(state: Path) -> Path:
    """Return the database that belongs to a node's state file."""
    return state.with_name(f"{state.name.removesuffix('.json')}.events.db")


def connect(path: Path) -> sqlite3.Connection:
    """Open or create a database for writing, unreadable for other users. Raises sqlite3.Error and OSError."""
    if not path.exists():
        path.touch(MODE)
    hide_from_others(path.parent.glob(f"{glob.escape(path.name)}*"))  # with SQLite's files and those set aside
    database = sqlite3.connect(path, check_same_thread=False)
    try:
        database.executescript(f"PRAGMA page_size = {PAGE_BYTES}; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")
    except sqlite3.Error:
        database.close()
        raise
    return database


def create_tables(database: sqlite3.Connection, path: Path) -> None:
    """Bring a new or earlier database to the current format, within the caller's transaction."""
    for table in TABLES:
        database.execute(f"CREATE TABLE IF NOT EXISTS {table} (key INTEGER PRIMARY KEY, time, checksum, data)")
    database.execute("CREATE TABLE IF NOT EXISTS clock (boot, offset, time)")
    node_log.upgrade(database, path)


def continue_clock(database: sqlite3.Connection) -> tuple[float, bool]:
    """Return the offset (s) of the database's clock from the uptime, and whether this is its first use in this boot."""
    boot, offset, saved_at = database.execute("SELECT * FROM clock").fetchone() or (None, 0.0, 0.0)
    if boot == boot_id():
        return offset, False
    [logged_at] = database.execute(f"SELECT max(time) FROM {LOG}").fetchone()
    offset = max(saved_at, logged_at or 0.0)
    database.execute("DELETE FROM clock")
    database.execute("INSERT INTO clock VALUES (?, ?, ?)", (boot_id(), offset, offset + uptime()))
    return offset, True


def write_row(database: sqlite3.Connection, table: str, row: Row) -> None:
    """Add or replace a row."""
    values = row.key, row.time, node_log.checksum(row.key, row.time, row.data), row.data
    database.execute(f"REPLACE INTO {table} VALUES (?, ?, ?, ?)", values)


def read_rows(database: sqlite3.Connection, table: str, after: int = -1) -> Generator[Row]:
    """Yield the rows of a table whose keys exceed `after`, in their order. A damaged one has no data."""
    query = f"SELECT key, time, CAST(data AS BLOB), checksum FROM {table} WHERE key > ? ORDER BY key"
    with closing(database.execute(query, (after,))) as found:
        for key, time, data, checksum in found:
            is_intact = data and node_log.checksum(key, time, data) == checksum
            yield Row(key, time, data if is_intact else b"")


class SqliteStorage:
    """Implements `Storage`. Calls `tick` before it reports the end of a commit.

    With `should_exist`, a missing file counts as damage, so that subscribers get a notice.
    """

    def __init__(
        self, path: Path, callbacks: CallbackGroup, tick: Callable[[], object], should_exist: bool = False
    ) -> None:
        self._path = path
        self._callbacks = callbacks
        self._tick = tick
        self._thread = WorkerThread("storage", callbacks)
        self._writer: sqlite3.Connection | None = None  # of the thread
        self._reader: sqlite3.Connection | None = None
        self._clock_offset = 0.0  # s
        self._was_damaged = should_exist and not path.exists()
        callbacks.call_at(monotonic() + CLOCK_INTERVAL, self._save_clock_periodically)

    def open(self) -> Opened:
        return self._thread.call(self._open)

    def set_aside(self, reason: str) -> Opened:
        return self._thread.call(partial(self._replace, f"{self._path}: {reason}", FOREIGN))

    def uptime(self) -> float:
        return uptime()

    def date(self) -> float | None:
        return synchronized_time()

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        assert self._reader is not None
        rows = []
        with self._errors(), closing(read_rows(self._reader, table, after)) as found:
            for row in found:
                rows.append(row if row.data else row._replace(time=uptime() + self._clock_offset))
                max_bytes -= len(row.data) + ROW_OVERHEAD
                if max_bytes <= 0:
                    break
        return rows

    def commit(self, changes: Sequence[Change], done: Committed) -> None:
        self._thread.start(partial(self._write, changes), partial(self._report, done))

    def _report(self, done: Committed, error: StorageError | None) -> None:
        self._tick()
        done(error)

    def close(self, changes: Sequence[Change]) -> None:
        if changes and (error := self._thread.call(partial(self._write, changes))):
            print_status(f"{error}; the last events are not stored")
        self._thread.call(self._save_clock)
        self._thread.close()
        self._disconnect()

    def _save_clock_periodically(self) -> None:
        self._thread.start(self._save_clock, lambda _: None)
        self._callbacks.call_at(monotonic() + CLOCK_INTERVAL, self._save_clock_periodically)

    # ---- in the thread
    def _open(self) -> Opened:
        try:
            with self._errors():
                return self._connect()
        except StorageError as error:
            if not error.is_damage:
                raise
            self._was_damaged = True
            return self._replace(str(error), DAMAGED)

    def _replace(self, problem: str, kind: str) -> Opened:
        with self._errors():
            self._disconnect()
            kept = set_aside(self._path, kind)
            print_status(f"{problem}; moved it to {kept}, and starting an empty log")
            return self._connect()

    def _connect(self) -> Opened:
        self._disconnect()
        writer = self._writer = connect(self._path)
        writer.isolation_level = None  # a single change then needs neither BEGIN nor COMMIT
        if writer.execute("PRAGMA quick_check(1)").fetchall() != [("ok",)]:
            raise StorageError(f"{self._path}: the database is damaged", is_damage=True)
        with writer:
            writer.execute("BEGIN")
            create_tables(writer, self._path)
            [size] = writer.execute(f"SELECT total(length(data) + {ROW_OVERHEAD}) FROM {LOG}").fetchone()
            offset, has_rebooted = continue_clock(writer)
        self._clock_offset = offset
        self._reader = sqlite3.connect(self._path, check_same_thread=False)
        was_damaged, self._was_damaged = self._was_damaged, False
        return Opened(offset, int(size), has_rebooted, was_damaged)

    def _disconnect(self) -> None:
        for connection in (self._reader, self._writer):
            if connection is not None:
                connection.close()
        self._reader = self._writer = None

    def _write(self, changes: Sequence[Change]) -> StorageError | None:
        assert self._writer is not None
        try:
            with self._writer as writer:
                if len(changes) > 1:
                    writer.execute("BEGIN")
                for change in changes:
                    if isinstance(change, Put):
                        write_row(writer, change.table, change.row)
                    else:
                        span = change.first, change.last
                        writer.execute(f"DELETE FROM {change.table} WHERE key BETWEEN ? AND ?", span)
        except (sqlite3.Error, OSError) as error:
            return self._describe(error)
        return None

    def _save_clock(self) -> None:
        if self._writer is not None:
            with suppress(sqlite3.Error), self._writer as writer:  # the next commit reports a lasting error
                writer.execute("UPDATE clock SET time = offset + ? WHERE boot = ?", (uptime(), boot_id()))

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            raise self._describe(error) from None

    def _describe(self, error: sqlite3.Error | OSError) -> StorageError:
        primary_code = getattr(error, "sqlite_errorcode", 0) & 0xFF
        return StorageError(f"{self._path}: {error}", primary_code in DAMAGE_CODES)
