"""Tells the events that were published before this node's start from those published since.

An earlier incarnation may have delivered the former, and only this one can deliver the latter. An event's age cannot
decide, because it leaves out the time in queues. So the node stores a *reference* for each publisher's incarnation: the
time of the latest delivered event, by the publisher's clock and by its own. That dates any other event of that
publisher, however far apart the clocks are.

A clean stop stores the latest references, so nothing is delivered twice. After a crash, a reference is older, and dates
an event too late by its own delay. An event can then arrive again if the node was down for less than that.
"""

import struct
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.routing.duplicates import STALE_AFTER
from roamcast.node.storage import DELIVERED, MAX_KEY, Opened, Row
from roamcast.node.types import AGE_ERROR
from roamcast.node.util.containers import BoundedDict

MAX_REFERENCES: Final = 1024
SAVE_INTERVAL: Final = 60.0  # s; rare enough for an SD card, and often enough for MAX_DRIFT
MAX_DRIFT: Final = 2e-4  # between two quartz clocks
_TIME: Final = struct.Struct("!d")

type Reference = tuple[float, float]  # real s by the publisher's clock, and s by the node's


class RestartFilter:
    """Keeps the references in the table DELIVERED. `published_at` (s, by the node's clock) is never too early."""

    def __init__(self, node: LocalNode, database: Database) -> None:
        self._local = node.local
        self._env = node.env
        self._time_scale = node.config.time_scale
        self._database = database
        self._started_at = self._env.now()
        self._earlier: dict[int, Reference] = {}  # as found at the start, by the key of their row
        self._latest: BoundedDict[int, Reference] = BoundedDict(MAX_REFERENCES)
        self._unsaved: set[int] = set()
        self._saved_at = self._started_at
        database.on_open.append(self._load)
        database.on_close.append(self._save)

    def precedes_start(self, event: wire.Event, published_at: float) -> bool:
        """Return whether an event is known to be older than this incarnation."""
        if event.source == self._local.node:
            return event.epoch != self._local.epoch
        # Without this limit, a forged reference would block its publisher for ever.
        if published_at > self._started_at + STALE_AFTER:
            return False
        reference = self._earlier.get(_key(event))
        if reference is None:
            return False
        elapsed = (event.published - reference[0]) / self._time_scale
        if elapsed <= 0:
            return True
        dated = reference[1] + elapsed * (1 + MAX_DRIFT)
        # The publisher's clock stands still in a suspend, so the age must roughly agree with the date.
        is_plausible = published_at <= min(self._started_at + AGE_ERROR, dated + STALE_AFTER)
        return is_plausible and dated < self._started_at

    def note_delivery(self, event: wire.Event, published_at: float) -> None:
        """Make an event its publisher's reference, if it is the latest."""
        if event.source == self._local.node:
            return
        key = _key(event)
        previous = self._latest.get(key)
        if previous is not None and event.published <= previous[0]:
            return
        self._remember(key, (event.published, published_at))
        self._unsaved.add(key)
        if previous is None or published_at >= self._saved_at + SAVE_INTERVAL:
            self._save()
            self._database.commit_soon()

    def _remember(self, key: int, reference: Reference) -> None:
        evicted = self._latest.put(key, reference)
        if evicted is not None:
            self._unsaved.discard(evicted[0])
            if self._database.error is None:  # or the changes would pile up
                self._database.delete(DELIVERED, evicted[0], evicted[0])

    def _save(self) -> None:
        self._saved_at = self._env.now()
        if not self._unsaved or self._database.error is not None:
            return
        now = self._database.now()
        for key in sorted(self._unsaved):
            published, published_at = self._latest[key]
            time = now - (self._saved_at - published_at) * self._time_scale
            self._database.put(DELIVERED, Row(key, time, _TIME.pack(published)))
        self._unsaved.clear()

    def _load(self, opened: Opened) -> None:
        now = self._database.now()
        for row in sorted(self._database.read(DELIVERED, 0, MAX_KEY), key=lambda row: row.time):
            if row.data and row.key not in self._latest:
                published_at = self._env.now() - (now - row.time) / self._time_scale
                self._earlier[row.key] = _TIME.unpack(row.data)[0], published_at
                self._remember(row.key, self._earlier[row.key])


def _key(event: wire.Event) -> int:
    """Pack the source and the lower 30 bits of the epoch, since a key has only 63."""
    return 1 + (event.source << 30 | event.epoch & 0x3FFFFFFF)
