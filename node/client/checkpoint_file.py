"""A checkpoint in an SQLite file, which outlasts the program and its host.

A cursor is written after each event, but not synced. A power cut may therefore repeat the last events, but loses none.

A subscription's start is a time of the host's uptime, which a reboot voids. The file therefore also keeps its date. If
the wall clock is synchronized both then and now, that date restores the start. Otherwise the subscription reaches back
without limit, because a host without a battery-backed clock underestimates the time for which it was off.
"""

import math
import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from roamcast.migrations import checkpoint as checkpoint_format
from roamcast.migrations.formats import NewerFormatError
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError, CheckpointInUseError
from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.location.attributes import restrict
from roamcast.node.host.boot import boot_id, is_clock_synchronized, uptime
from roamcast.node.host.control.protocol import BEFORE_BOOT
from roamcast.node.host.files import hide_from_others
from roamcast.node.layers.durable.program import MAX_CLAIMS, Claim

_TABLES = (
    "client (name, boot)",
    "subscriptions (filter PRIMARY KEY, start)",
    "cursors (publisher INTEGER PRIMARY KEY, cursor)",
    checkpoint_format.DATES,
    checkpoint_format.CLAIMS,
    checkpoint_format.NOTES,
)
_RESTORE_STARTS = """
    UPDATE subscriptions SET start = min(unix_time + ?, ?) FROM dates
    WHERE dates.filter = subscriptions.filter AND is_synchronized AND start = ?
"""
_RESTORE_CLAIMS = """
    UPDATE claims SET start = min(start_date + :shift - :error, 0.0), end = min(end_date + :shift + :error, 0.0)
    WHERE end_date IS NOT NULL AND end = 0.0
"""
CLOCK_ERROR = 1.0  # Seconds by which two readings of a synchronized clock may disagree.


class CheckpointFile(Checkpoint):
    """Opens or creates the file, and locks it until `close`. Methods that use the file raise CheckpointError."""

    def __init__(self, path: str | Path) -> None:
        super().__init__()
        self._path = path
        self._dates: dict[str, float] = {}  # the Unix time of each start, by filter
        self._opened_at = uptime()
        file = Path(path).absolute()
        with self._errors():
            with suppress(FileExistsError):  # closing an existing file would release this process's locks on it
                os.close(os.open(file, os.O_CREAT | os.O_EXCL, 0o600))
            self._database = sqlite3.connect(file, timeout=0, check_same_thread=False)
            try:
                self._load(boot_id())
                hide_from_others(Path(f"{file.resolve()}{suffix}") for suffix in ("", "-wal"))
            except BaseException:
                self._database.close()
                raise

    def age(self) -> float:
        """Return the age (s) of the oldest subscription. After a reboot, that is an estimate by the wall clock."""
        return max(map(self._age_of, self.subscriptions), default=0.0)

    def _age_of(self, filter: str) -> float:
        start = self.subscriptions[filter]
        if start > BEFORE_BOOT:
            return uptime() - start
        by_date = time.time() - self._dates.get(filter, -math.inf)
        return max(by_date, uptime() - self._opened_at)  # the clock may have gone back

    def subscribed(self, filter: str, start: float) -> None:
        if self.subscriptions.get(filter) != start:
            self._execute("REPLACE INTO subscriptions VALUES (?, ?)", filter, start)
            with self._errors(), self._database:
                self._date(filter, start)
            self._sync()  # without its start, a subscription would lose its backlog
        super().subscribed(filter, start)

    def unsubscribed(self, filter: str) -> None:
        self._execute("DELETE FROM subscriptions WHERE filter = ?", filter)
        self._execute("DELETE FROM dates WHERE filter = ?", filter)
        super().unsubscribed(filter)

    def claimed(self, filter: str, claim: Claim) -> None:
        booted_at = time.time() - uptime()
        dates = (booted_at + claim.start, booted_at + claim.end) if is_clock_synchronized() else (None, None)
        self._execute("REPLACE INTO claims VALUES (?, ?, ?, ?, ?, ?)", *claim, filter, *dates)
        self._execute("DELETE FROM claims WHERE number <= ?", claim.number - MAX_CLAIMS)
        super().claimed(filter, claim)

    def note(self, name: str, text: str, is_synced: bool = False) -> None:
        if self.notes.get(name) != text:
            self._execute("REPLACE INTO notes VALUES (?, ?)", name, text)
            if is_synced:
                self._sync()
        super().note(name, text)

    def confirm(self, publisher: int, cursor: str) -> None:
        if self.cursors.get(publisher) != cursor:
            self._execute("REPLACE INTO cursors VALUES (?, ?)", publisher, cursor)
        super().confirm(publisher, cursor)

    def _sync(self) -> None:
        self._execute("PRAGMA wal_checkpoint")

    def _forget(self, publisher: int) -> None:
        self._execute("DELETE FROM cursors WHERE publisher = ?", publisher)
        super()._forget(publisher)

    def _execute(self, statement: str, *values: object) -> None:
        with self._errors(), self._database as database:
            database.execute(statement, values).fetchall()

    def _date(self, filter: str, start: float) -> None:
        """Store the date of a start, within the caller's transaction."""
        if start > BEFORE_BOOT:
            date = time.time() - (uptime() - start)
        else:  # the filter has replaced others, and has their start
            date = min(self._dates.get(other, -math.inf) for other in self.subscriptions or [filter])
        is_synchronized = start > BEFORE_BOOT and is_clock_synchronized()
        self._database.execute("REPLACE INTO dates VALUES (?, ?, ?)", (filter, date, is_synchronized))
        self._dates[filter] = date

    def _improve_dates(self) -> None:
        """Date the starts again, in case the clock has been set since. The caller has begun a transaction."""
        synchronized = self._database.execute("SELECT filter FROM dates WHERE is_synchronized").fetchall()
        for filter, start in self.subscriptions.items():
            if start > BEFORE_BOOT and (filter,) not in synchronized:
                self._date(filter, start)

    def close(self) -> None:
        with suppress(sqlite3.Error), self._database:
            self._improve_dates()
        self._database.close()

    def _load(self, boot: str) -> None:
        database = self._database
        database.execute("PRAGMA locking_mode = EXCLUSIVE")
        is_new = not database.execute("SELECT name FROM sqlite_master").fetchall()
        if not is_new:
            checkpoint_format.check(database, self._path)
        database.executescript("PRAGMA page_size = 512; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")
        with database:
            database.execute("BEGIN EXCLUSIVE")
            if is_new:
                checkpoint_format.label(database)
                for table in _TABLES:
                    database.execute(f"CREATE TABLE {table}")
                database.execute("INSERT INTO client VALUES (?, ?)", (self.name, boot))
            checkpoint_format.upgrade(database, _normal_form, BEFORE_BOOT)
            self.name, previous_boot = database.execute("SELECT name, boot FROM client").fetchone()
            if previous_boot != boot:
                database.execute("UPDATE subscriptions SET start = ?", (BEFORE_BOOT,))
                database.execute("UPDATE claims SET start = ?, end = 0.0", (BEFORE_BOOT,))
                database.execute("UPDATE client SET boot = ?", (boot,))
            if is_clock_synchronized():
                database.execute(_RESTORE_STARTS, (uptime() - time.time() - CLOCK_ERROR, uptime(), BEFORE_BOOT))
                database.execute(_RESTORE_CLAIMS, {"shift": uptime() - time.time(), "error": CLOCK_ERROR})
            self.subscriptions.update(database.execute("SELECT filter, start FROM subscriptions"))
            self.cursors.update(database.execute("SELECT publisher, cursor FROM cursors"))
            self.notes.update(database.execute("SELECT name, text FROM notes"))
            self._dates.update(database.execute("SELECT filter, unix_time FROM dates"))
            self._improve_dates()
            for *claim, filter in database.execute("SELECT number, start, end, filter FROM claims ORDER BY number"):
                self.claims.append((filter, Claim(*claim)))

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except NewerFormatError as error:
            raise CheckpointError(str(error)) from None
        except (sqlite3.Error, OSError, FilterError) as error:
            is_locked = getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_BUSY
            raise (CheckpointInUseError if is_locked else CheckpointError)(
                f"{self._path}: cannot keep the checkpoint ({error}); give each subscriber a writable file of its own"
            ) from None


def _normal_form(filter: str, area: object) -> str:
    return str(restrict(parse(filter), area))
