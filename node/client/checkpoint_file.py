"""A checkpoint in an SQLite file, which outlasts the program and its host.

A cursor is written after each event, but not synced. A power cut may therefore repeat the last events, but loses none.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from roamcast.migrations import checkpoint as checkpoint_format
from roamcast.migrations.formats import NewerFormatError
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError, CheckpointInUseError
from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.location.attributes import restrict
from roamcast.node.host.boot import boot_id
from roamcast.node.host.control.protocol import BEFORE_BOOT

_TABLES = (
    "client (name, boot)",
    "subscriptions (filter PRIMARY KEY, start)",
    "cursors (publisher INTEGER PRIMARY KEY, cursor)",
)


class CheckpointFile(Checkpoint):
    """Opens or creates the file, and locks it until `close`. Methods that use the file raise CheckpointError."""

    def __init__(self, path: str | Path) -> None:
        super().__init__()
        self._path = path
        with self._errors():
            self._database = sqlite3.connect(Path(path).absolute(), timeout=0, check_same_thread=False)
            try:
                self._load(boot_id())
            except BaseException:
                self.close()
                raise

    def subscribed(self, filter: str, start: float) -> None:
        if self.subscriptions.get(filter) != start:
            self._execute("REPLACE INTO subscriptions VALUES (?, ?)", filter, start)
            self._execute("PRAGMA wal_checkpoint")  # syncs; without its start, a subscription would lose its backlog
        super().subscribed(filter, start)

    def unsubscribed(self, filter: str) -> None:
        self._execute("DELETE FROM subscriptions WHERE filter = ?", filter)
        super().unsubscribed(filter)

    def confirm(self, publisher: int, cursor: str) -> None:
        if self.cursors.get(publisher) != cursor:
            self._execute("REPLACE INTO cursors VALUES (?, ?)", publisher, cursor)
        super().confirm(publisher, cursor)

    def _forget(self, publisher: int) -> None:
        self._execute("DELETE FROM cursors WHERE publisher = ?", publisher)
        super()._forget(publisher)

    def _execute(self, statement: str, *values: object) -> None:
        with self._errors(), self._database as database:
            database.execute(statement, values).fetchall()

    def close(self) -> None:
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
                database.execute("UPDATE client SET boot = ?", (boot,))
        self.subscriptions.update(database.execute("SELECT filter, start FROM subscriptions"))
        self.cursors.update(database.execute("SELECT publisher, cursor FROM cursors"))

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
