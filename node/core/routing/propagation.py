"""The base of the strategies that propagate subscriptions: backfill requests and table capacity."""

from __future__ import annotations

import math
from collections.abc import Collection

from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import WILDCARD
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId
from roamcast.node.util.containers import SeenSet

MAX_REPAIRS = 64  # links known to replace others
REPAIR_WINDOW = 6.0  # s; the longest outage assumed before a repair: a weak or busy link stalls long before it closes
SINCE_UNIT = 0.01  # s, the unit of `since` in messages
MAX_SINCE = 65535  # in units of SINCE_UNIT; exceeds any window


@mypyc_attr(allow_interpreted_subclasses=True)
class PropagatingStrategy(TreeStrategy):
    """Computes how far back a link needs events, up to `window` seconds. A layer supplies them. 0 turns that off."""

    def __init__(self, ctx: Context, window: float) -> None:
        super().__init__(ctx)
        self._window = window
        tables = ctx.endpoint.config.table_count()
        self.table.share_capacity(tables)
        self._announced_quota = capacity.FilterQuota(capacity.ANNOUNCED_FILTERS.divided(tables))
        self._has_room = ctx.has_room
        # Links with a wildcard entry because the table was full. Their peers do not know, so no UNSUB removes it.
        self._fallback_links: set[LinkId] = set()
        self._needed_since = -math.inf  # s; this node's start, or the earliest time that a neighbor has asked for
        self._repairs: SeenSet[LinkId] = SeenSet(MAX_REPAIRS)

    def start(self) -> None:
        self._needed_since = self._env.now()

    def share_backfill(self, router: PropagatingStrategy) -> None:
        """Share the history of `router`, which forwards events on behalf of this strategy."""
        self._repairs = router._repairs
        self._needed_since = router._needed_since

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link)
        self._fallback_links.discard(link)
        if self._window:
            for layer in self._endpoint.layers:
                layer.link_removed(link)

    def note_repair(self, link: LinkId) -> None:
        self._repairs.add_if_new(link)

    def backfill(self, link: LinkId, filters: Collection[Filter], since: float | None) -> None:
        if self._window and since is not None and filters:
            self._needed_since = min(self._needed_since, since)  # a restarted node may bridge two older trees
            for layer in self._endpoint.layers.with_hook("link_missed"):
                layer.link_missed(link, filters, since)

    def is_backfilling(self, link: LinkId) -> bool:
        """Return whether backfill over the link is unfinished."""
        return any(layer.has_backlog(link) for layer in self._endpoint.layers)

    def _admits(self, link: LinkId, subscription: Filter) -> bool:
        """Return whether a link's new entry fits in the table. If not, the caller adds the wildcard instead."""
        exceeded = self.table.exceeded_by(subscription)
        if exceeded is None or subscription.hash == WILDCARD.hash:
            return True
        unit, limit = exceeded
        self._endpoint.limiter.limit_reached("wildcard_table_full", limit, f"{unit}, link {link}")
        self._fallback_links.add(link)
        return False

    def _missed_since(self, link: LinkId) -> float | None:
        """Return the time (s) from which a new link may have missed events, or None without backfill."""
        if not self._window:
            return None
        # Two trees may have been apart for any time. Backfill offers ids first, so asking for too much costs little.
        window = min(REPAIR_WINDOW, self._window) if link in self._repairs else self._window
        return max(self._env.now() - window, self._needed_since)

    def _decode_since(self, ago: int | None) -> float | None:
        """Convert a SUB's `since` to local time (s), limited to the backfill window."""
        if ago is None or not self._window:
            return None
        return self._env.now() - min(ago * SINCE_UNIT, self._window)

    def _encode_since(self, since: float | None) -> int | None:
        """Convert local time (s) to a SUB's `since`."""
        return None if since is None else min(max(math.ceil((self._env.now() - since) / SINCE_UNIT), 0), MAX_SINCE)
