"""The checkpoint of an emulated host's durable subscriber, which a reboot treats as it does a `CheckpointFile`."""

import math
from collections.abc import Callable

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.host.control.protocol import BEFORE_BOOT

WRITEBACK_DELAY = 30.0  # s after which Linux writes unsynced data to the disk (vm.dirty_expire_centisecs)


class EmulatedCheckpoint(Checkpoint):
    """`now` returns the world's time (s). The host's wall clock counts as not synchronized."""

    def __init__(self, now: Callable[[], float]) -> None:
        super().__init__()
        self._now = now
        self._synced_cursors: dict[int, str] = {}
        self._writeback_at = math.inf  # s

    def subscribed(self, filter: str, start: float) -> None:
        if self.subscriptions.get(filter) != start:
            self._sync()
        super().subscribed(filter, start)

    def confirm(self, publisher: int, cursor: str) -> None:
        self._write_back()
        self._writeback_at = min(self._writeback_at, self._now() + WRITEBACK_DELAY)
        super().confirm(publisher, cursor)

    def _write_back(self) -> None:
        if self._now() >= self._writeback_at:
            self._sync()

    def _sync(self) -> None:
        self._synced_cursors = dict(self.cursors)
        self._writeback_at = math.inf

    def power_off(self, is_clean: bool) -> None:
        """Forget when the subscriptions began, and unless the host has shut down cleanly, the unsynced cursors."""
        self._write_back()
        if not is_clean:
            self.cursors = self._synced_cursors
        self._sync()
        self._changes = 0
        self.subscriptions = dict.fromkeys(self.subscriptions, BEFORE_BOOT)
        for index, (filter, claim) in enumerate(list(self.claims)):
            self.claims[index] = filter, claim._replace(start=BEFORE_BOOT, end=0.0)
