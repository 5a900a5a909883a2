"""The node's access to its storage: group commit (DeWitt et al., SIGMOD 1984), and recovery from errors."""

import math
from collections.abc import Callable, Hashable

from roamcast.migrations import node_log
from roamcast.node.environment import Environment, Timer
from roamcast.node.storage import HEADER, Change, Committed, Delete, Opened, Put, Row, StorageError
from roamcast.node.types import NodeId

LAZY_DELAY = 1.0  # Seconds for which changes gather if nobody waits for them.
MIN_INTERVAL = 0.25  # Seconds between two commits of publications for which nobody waits.
RETRY_DELAY = 1.0  # Seconds between two attempts after an error.


class Database:
    """Commits the changes in batches, one batch at a time. A batch that fails is tried again.

    Attributes:
        error: The reason why changes cannot be committed at present, or None.
        on_open: Called at the start, and again after damage, which drops all uncommitted changes.
        on_close: Called before the last commit.
    """

    def __init__(self, env: Environment, node: NodeId) -> None:
        self.error: StorageError | None = None
        self.is_open = False
        self.on_open: list[Callable[[Opened], None]] = []
        self.on_close: list[Callable[[], None]] = []
        self._env = env
        self._node = node
        self._clock_offset = 0.0  # s
        self._pending: dict[Hashable, Change] = {}  # by table and first key, so that repeated changes take no room
        self._in_progress: dict[Hashable, Change] = {}
        self._waiters: list[Committed] = []  # for the pending changes
        self._current_waiters: list[Committed] = []  # for the changes in progress
        self._timer: Timer | None = None
        self._is_urgent = False
        self._last_commit = -math.inf  # s

    def open(self) -> None:
        """Open the storage, and keep trying if that fails."""
        try:
            self._pending.clear()
            opened = self._claim(self._env.storage.open())
            self._clock_offset = opened.clock_offset
            self.is_open = True
            for callback in self.on_open:
                callback(opened)
            self.error = None
        except StorageError as error:
            self.is_open = False
            self._fail(error)

    def _claim(self, opened: Opened) -> Opened:
        """Write the header, and first set aside the rows of another or an unknown node."""
        storage = self._env.storage
        for row in storage.read(HEADER, 0, 1):
            owner = node_log.owner(row.data)
            if owner == self._node:
                return opened
            if owner is None:
                opened = storage.set_aside("found a damaged header")._replace(was_damaged=True)
            else:
                opened = storage.set_aside(f"found the events of node {owner}, as on a copied card")
        self.put(HEADER, Row(1, 0.0, node_log.header(self._node)))
        return opened

    def close(self) -> None:
        """Commit the remaining changes at once."""
        for callback in self.on_close:
            callback()
        self._env.storage.close(list(self._pending.values()) if self.is_open else [])
        self.is_open = False

    def uptime(self) -> float:
        """Return the real seconds since the host booted."""
        return self._env.storage.uptime()

    def date(self) -> float | None:
        """Return the Unix time, or None unless the host's clock is synchronized."""
        return self._env.storage.date()

    def now(self) -> float:
        """Return the time (real s) for rows, which stands still while the host is off."""
        return self.uptime() + self._clock_offset

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        """Return committed rows, as `Storage.read` does. Raises StorageError."""
        try:
            return self._env.storage.read(table, after, max_bytes)
        except StorageError as error:
            self._fail(error)
            raise

    def latest(self, table: str, row: Row) -> Row:
        """Return a committed row, or its replacement if that is not yet committed."""
        change = self._pending.get((table, row.key)) or self._in_progress.get((table, row.key))
        return change.row if isinstance(change, Put) else row

    def put(self, table: str, row: Row) -> None:
        """Add or replace a row."""
        self._change((table, row.key), Put(table, row))

    def delete(self, table: str, first: int, last: int) -> None:
        """Delete a range of keys. This replaces an uncommitted change with the same first key."""
        self._change((table, first), Delete(table, first, last))

    def _change(self, key: Hashable, change: Change) -> None:
        self._pending.pop(key, None)
        self._pending[key] = change
        # An urgent commit without a timer is already due, and starts when the commit in progress ends.
        if self._timer is None and not self._is_urgent:
            self._schedule(LAZY_DELAY)

    def commit_soon(self) -> None:
        """Commit within MIN_INTERVAL, or at once if somebody calls `when_committed`."""
        if not self._is_urgent and self.error is None:
            self._is_urgent = True
            self._schedule(max(self._last_commit + MIN_INTERVAL - self._env.now(), 0.0))

    def commit_now(self) -> None:
        """Commit at once, or after the commit in progress."""
        self.commit_soon()
        self.when_committed(lambda error: None)

    def when_committed(self, done: Committed) -> None:
        """Call `done` once the changes before the last `commit_soon` are on disk, or with the error."""
        if self.error is not None:
            done(self.error)
        elif self._is_urgent:
            if not self._waiters:
                self._schedule(0.0)
            self._waiters.append(done)
        elif self._in_progress:
            self._current_waiters.append(done)
        else:
            done(None)

    def _schedule(self, delay: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(delay, self._commit)

    def _commit(self) -> None:
        self._timer = None
        if self._in_progress:
            return
        if not self.is_open:
            self.open()
            return
        self._is_urgent = False
        self._last_commit = self._env.now()
        self._in_progress, self._pending = self._pending, {}
        self._current_waiters, self._waiters = self._waiters, []
        if self._in_progress:
            self._env.storage.commit(list(self._in_progress.values()), self._committed)
        else:
            self._committed(None)

    def _committed(self, error: StorageError | None) -> None:
        changes, self._in_progress = self._in_progress, {}
        if error is not None:
            # A repeated key must keep its later place, or a deletion would precede the rows that it covers.
            older = {key: change for key, change in changes.items() if key not in self._pending}
            self._pending = older | self._pending
            self._fail(error)
            return
        if self.is_open and self.error is not None:
            self.error = None
            # The error has ended the urgency of any pending publications, which must not pass as committed.
            if self._pending:
                self.commit_soon()
        if self._timer is None and (self._is_urgent or self._pending or not self.is_open):
            self._schedule(0.0)
        waiters, self._current_waiters = self._current_waiters, []
        for done in waiters:
            done(None)

    def _fail(self, error: StorageError) -> None:
        if self.error is None:
            self._env.record("storage_failed", error=str(error))
        self.error = error
        self._is_urgent = False
        if error.is_damage:
            self.is_open = False
        self._schedule(RETRY_DELAY)
        waiters = self._current_waiters + self._waiters
        self._current_waiters = []
        self._waiters = []
        for done in waiters:
            done(error)
