"""The stored events that backfill can offer. Times are in seconds on the local clock."""

import math
from collections.abc import Collection
from typing import cast

from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.core.base.layer import EventTest
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter, Index
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent

# A large event can be under way for much longer than an outage, so it is offered even if it is older.
LARGE_EVENT_BYTES = 16384
TRANSFER_TIME = 30.0  # s

type Matches = dict[CachedEvent, set[FilterHash]]  # events, oldest first, with the filters that each matches


class RecentEvents:
    """The stored events that the tree has routed through this broker in the last `window` seconds."""

    def __init__(self, window: float, store: EventCache) -> None:
        self._window = window
        self._store = store
        self._large_added_at = -math.inf

    def add(
        self,
        event: AnyEvent,
        now: float,
        published_at: float,
        in_link: LinkId | None,
        links: list[LinkId],
    ) -> None:
        """Store an event that arrived over `in_link` and leaves over `links`."""
        is_local = in_link is None and event.hop_count == 0
        if entry := self._store.add(event, published_at, is_local, now - published_at + self._window):
            entry.links = (*links,) if in_link is None else (in_link, *links)
            if entry.size > LARGE_EVENT_BYTES:
                self._large_added_at = now

    def missed(
        self, link: LinkId | None, filters: Collection[Filter], since: float, only: EventTest | None = None
    ) -> Matches:
        """Return the matching events that arrived since `since` and have not crossed the link.

        `only` selects further.
        """
        earliest = since - TRANSFER_TIME if self._large_added_at >= since - TRANSFER_TIME else since
        stored = self._store.added_since(earliest)
        recent = [entry for entry in stored if entry.added_at >= since or entry.size > LARGE_EVENT_BYTES]
        candidates = [entry for entry in recent if entry.links is not None and link not in entry.links]
        if not candidates:
            return {}
        index = Index()
        for subscription in filters:
            index.add(subscription, subscription.hash)
        found: Matches = {}
        for entry in candidates:
            keys = index.match(entry.event.attributes)
            if keys and (not only or only(entry.event)):
                found[entry] = cast("set[FilterHash]", keys)
        return found
