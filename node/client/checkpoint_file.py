"""A checkpoint in an SQLite file, which outlasts the program and its host.

Times are those of `protocol.host_time`, because a Raspberry Pi has no real-time clock. The length of a reboot is
therefore unknown, and subscriptions then reach back as far as the stores do.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError
from roamcast.node.host.control.protocol import MAX_RECEIVED

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
APPLICATION_ID = 0x524F414D
SAVE_INTERVAL = 1.0  # s between updates of the subscriptions' times; ids are written at once
_TABLES = "client (name, boot)", "subscriptions (key PRIMARY KEY, complete_until)", "received (event, arrived_at)"


class CheckpointFile(Checkpoint):
    """Opens or creates the file, and locks it until `close`. Methods that use the file raise CheckpointError."""

    def __init__(self, path: str | Path) -> None:
        super().__init__()
        self._path = path
        self._saved_at = -math.inf
        with self._errors():
            self._database = sqlite3.connect(Path(path).absolute(), timeout=0, check_same_thread=False)
            try:
                self._load(BOOT_ID.read_text())
            except BaseException:
                self.close()
                raise

    def subscribed(self, key: str, now: float) -> None:
        super().subscribed(key, now)
        with self._errors(), self._database as database:
            database.execute("INSERT OR IGNORE INTO subscriptions VALUES (?, ?)", (key, now))

    def unsubscribed(self, key: str) -> None:
        super().unsubscribed(key)
        with self._errors(), self._database as database:
            database.execute("DELETE FROM subscriptions WHERE key = ?", (key,))

    def received(self, event: str, arrived_at: float, is_fresh: bool) -> None:
        super().received(event, arrived_at, is_fresh)
        with self._errors(), self._database as database:
            row = database.execute("INSERT INTO received VALUES (?, ?)", (event, arrived_at)).lastrowid
            database.execute("DELETE FROM received WHERE rowid <= ? - ?", (row, MAX_RECEIVED))
            if arrived_at >= self._saved_at + SAVE_INTERVAL:
                self._saved_at = arrived_at
                self._advance()
                database.executemany("REPLACE INTO subscriptions VALUES (?, ?)", self._complete_until.items())

    def close(self) -> None:
        self._database.close()

    def _load(self, boot: str) -> None:
        database = self._database
        database.execute("PRAGMA locking_mode = EXCLUSIVE")
        is_new = not database.execute("SELECT name FROM sqlite_master").fetchall()
        if not is_new and database.execute("PRAGMA application_id").fetchall() != [(APPLICATION_ID,)]:
            raise sqlite3.DatabaseError("file belongs to another program")
        database.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")  # no fsync for each event
        with database:
            database.execute("BEGIN EXCLUSIVE")
            if is_new:
                database.execute(f"PRAGMA application_id = {APPLICATION_ID}")
                for table in _TABLES:
                    database.execute(f"CREATE TABLE {table}")
                database.execute("INSERT INTO client VALUES (?, ?)", (self.name, boot))
            self.name, previous_boot = database.execute("SELECT name, boot FROM client").fetchone()
            if previous_boot != boot:
                (last,) = database.execute("SELECT max(arrived_at) FROM received").fetchone()
                database.execute("UPDATE received SET arrived_at = arrived_at - ?", (last,))
                database.execute("UPDATE subscriptions SET complete_until = ?", (-math.inf,))
                database.execute("UPDATE client SET boot = ?", (boot,))
        self._complete_until.update(database.execute("SELECT key, complete_until FROM subscriptions"))
        self._received.extend(database.execute("SELECT event, arrived_at FROM received ORDER BY rowid"))

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            raise CheckpointError(
                f"{self._path}: cannot keep the checkpoint ({error}); give each subscriber a writable file of its own"
            ) from None
