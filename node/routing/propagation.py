"""The base of the strategies whose subscriptions can ask for events that were missed (recent.py, replay.py)."""

from __future__ import annotations

import math
from collections.abc import Collection

from roamcast.node import capacity
from roamcast.node.filters import Filter
from roamcast.node.routing.announced import WILDCARD
from roamcast.node.routing.backfill import RecentEvents, Replay
from roamcast.node.routing.strategy import Context, Strategy
from roamcast.node.types import LinkId
from roamcast.node.util.containers import SeenSet

TABLES = {"wrapped": 2, "colored": 3}  # strategies with more than one subscription table
MAX_REPAIRS = 64  # links known to replace others
REPAIR_WINDOW = 3.0  # s from the radio loss of a link until another one has taken its place, at most
SINCE_UNIT = 0.01  # s, the unit of `since` in messages
MAX_SINCE = 65535


class PropagatingStrategy(Strategy):
    """Remembers recent events, and works out how far back a link needs them."""

    def __init__(self, ctx: Context, window: float) -> None:
        """`window`: how far back to replay (s); 0 for no replay."""
        super().__init__(ctx)
        self._window = window
        config = ctx.endpoint.config
        tables = TABLES.get(config.strategy, 1) * (2 if config.advertisements == "on" else 1)
        self.table.share_capacity(tables)
        self._announced_quota = capacity.FilterQuota(capacity.ANNOUNCED_FILTERS.divided(tables))
        self._has_room = ctx.has_room
        # Links with a wildcard entry because the table was full. Their peers do not know, so no UNSUB removes it.
        self._fallback_links: set[LinkId] = set()
        self._begun = -math.inf  # s; nothing was missed before
        self._repairs: SeenSet[LinkId] = SeenSet(MAX_REPAIRS)  # links that take the place of a lost one
        self._replay: Replay | None = None
        if self._window:
            self._recent = RecentEvents(self._window, ctx.endpoint.limiter)
            self._replay = Replay(
                self._env,
                ctx.channels,
                self._recent,
                lambda link, one: self._forward(one.event, None, [link], one.published_at),
            )

    def start(self) -> None:
        self._begun = self._env.now()

    def share_backfill(self, router: PropagatingStrategy) -> None:
        """Replay the events of `router`, which routes them on behalf of this strategy."""
        self._replay, self._repairs, self._begun = router._replay, router._repairs, router._begun

    def note_repair(self, link: LinkId) -> None:
        """This link, which is about to open, takes the place of one that was lost just now."""
        self._repairs.add_if_new(link)

    def backfill(self, link: LinkId, entered: Collection[Filter], since: float | None) -> None:
        """Send over the link what it has come to want and may have missed."""
        if self._replay is not None and since is not None and entered:
            self._replay.begin(link, entered, since)

    def is_backfilling(self, link: LinkId) -> bool:
        """Return whether a replay over the link is unfinished."""
        return self._replay is not None and self._replay.is_pending(link)

    def _admits(self, link: LinkId, subscription: Filter) -> bool:
        """Return whether the table has room for a new entry of a link. If not, the caller enters the wildcard."""
        exceeded = self.table.exceeded_by(subscription)
        if exceeded is None or subscription.hash == WILDCARD.hash:
            return True
        unit, limit = exceeded
        self._endpoint.limiter.limit_reached("wildcard_table_full", limit, f"{unit}, link {link}")
        self._fallback_links.add(link)
        return False

    def _missed_since(self, link: LinkId) -> float | None:
        """From when on (s) the far end of a link that opens now may lack events of this side; None without replay."""
        if not self._window:
            return None
        window = min(REPAIR_WINDOW, self._window) if link in self._repairs else self._window
        return max(self._env.now() - window, self._begun)

    def _since(self, ago: int | None) -> float | None:
        """The time (s) that a message's `since` refers to, but no earlier than this node remembers."""
        return None if ago is None or not self._window else self._env.now() - min(ago * SINCE_UNIT, self._window)

    def _ago(self, since: float | None) -> int | None:
        """A time (s) as a message's `since`."""
        return None if since is None else min(max(math.ceil((self._env.now() - since) / SINCE_UNIT), 0), MAX_SINCE)
