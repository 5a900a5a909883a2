"""Backfill: resends the recent events that a link missed while the tree was broken (the setting `backfill_window`).

Our addition; costa-epidemic-reliability recovers the same losses by gossip. A SUB over a new link states the time since
which its filters may have missed events. It travels to the publishers, or to brokers that received all those events
(cugola-frey-murphy-picco-dynamic-topology, observation 1). Each broker on the way answers from its store. This also
recovers the events that the broken link left unacknowledged.

The peer has seen most of these events, so a broker offers their ids first, as in NNTP's IHAVE (RFC 3977).
"""

import math
from collections import deque
from collections.abc import Callable, Collection
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.core.base.interfaces import Channels
from roamcast.node.core.base.layer import EventTest, Layer
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.routing.propagation import PropagatingStrategy
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter, Index
from roamcast.node.filters.location.attributes import has_hop_limit
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, id_text

MAX_OFFERED_EVENTS = schema.bound("BACKFILL_OFFER", "events")
MAX_OFFERED_BYTES = 16384  # bytes of the events in one offer
# A large event can be under way for much longer than an outage, so it is offered even if it is older.
LARGE_EVENT_BYTES = 16384
TRANSFER_TIME = 30.0  # s
OFFER_TIMEOUT: Final = 30.0  # s; an unanswered offer must not block the link forever


class RecentEvents:
    """The stored events that the tree has routed through this broker in the last `window` seconds."""

    def __init__(self, window: float, store: EventCache) -> None:
        self._window = window
        self.store = store
        self._large_added_at = -math.inf  # s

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
        if entry := self.store.add(event, published_at, is_local, now - published_at + self._window):
            entry.links = (*links,) if in_link is None else (in_link, *links)
            if entry.size > LARGE_EVENT_BYTES:
                self._large_added_at = now

    def missed(
        self, link: LinkId, filters: Collection[Filter], since: float, only: EventTest | None = None
    ) -> list[CachedEvent]:
        """Return the matching events that arrived since `since` (s) and have not crossed the link, oldest first.

        From now on they count as having crossed it. `only` selects further.
        """
        earliest = since - TRANSFER_TIME if self._large_added_at >= since - TRANSFER_TIME else since
        stored = self.store.added_since(earliest)
        recent = [entry for entry in stored if entry.added_at >= since or entry.size > LARGE_EVENT_BYTES]
        candidates = [entry for entry in recent if entry.links is not None and link not in entry.links]
        if not candidates:
            return []
        index = Index()
        for subscription in filters:
            index.add(subscription, link)
        found = [
            entry for entry in candidates if index.match(entry.event.attributes) and (not only or only(entry.event))
        ]
        for entry in found:
            entry.links = (*(entry.links or ()), link)
        return found


class _Transfer:
    """The backfill in progress on one link."""

    __slots__ = ("offered", "offered_at", "since", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[CachedEvent] = deque()  # oldest first
        self.offered: list[CachedEvent] = []  # in the unanswered offer
        self.offered_at = 0.0  # s
        self.since = math.inf  # s, the earliest time that the peer has asked for since its last answer


class Backfill(Layer):
    """Offers the ids of cached events in batches, and sends the requested events with `forward`.

    Each offer follows the events of the previous one through the channel, so one batch at most waits there.
    Events that leave the cache while they wait are dropped, and counted in the record `backfilled`.
    """

    def __init__(
        self,
        env: Runtime,
        store: EventCache,
        budget: RecoveryBudget,
        channels: Channels,
        window: float,
        forward: Callable[[AnyEvent, LinkId, float], object],
    ) -> None:
        super().__init__()
        self._env = env
        self._channels = channels
        self._recent = RecentEvents(window, store)
        self._forward = forward
        self._budget = budget
        self._due: dict[LinkId, None] = {}  # the links whose next offer waits for the budget
        self._links: dict[LinkId, _Transfer] = {}
        self.link_handlers = {wire.EventRequest: self.request_received}

    def forwarding(
        self, event: AnyEvent, published_at: float | None, in_link: LinkId | None, links: list[LinkId]
    ) -> None:
        if has_hop_limit(event.attributes):
            return
        now = self._env.now()
        self._recent.add(event, now, now if published_at is None else published_at, in_link, links)

    def link_missed(
        self, link: LinkId, filters: Collection[Filter], since: float, only: EventTest | None = None
    ) -> None:
        transfer = self._links.setdefault(link, _Transfer())
        if missed := self._recent.missed(link, filters, since, only):
            transfer.waiting.extend(missed)
            transfer.since = min(transfer.since, since)
        self._drop_evicted(link, transfer)
        # A request does not name its offer, so only one offer may be open.
        if not transfer.offered or self._env.now() - transfer.offered_at > OFFER_TIMEOUT:
            self._offer_soon(link, transfer)

    def request_received(self, link: LinkId, message: wire.EventRequest) -> None:
        """Send the requested events, and offer the next batch."""
        if (transfer := self._links.get(link)) is None:
            return
        wanted = [entry for index, entry in enumerate(transfer.offered) if message.wanted >> index & 1]
        if message.wanted & 1:  # a peer that lacks the oldest event probably lacks the evicted ones too
            self._recent.store.check_complete(transfer.since)
        transfer.since = math.inf
        self._record(link, wanted, 0)
        for entry in wanted:
            self._forward(entry.event, link, entry.published_at)
        if wanted:
            self._budget.charge(self._budget.load.unicast_airtime(sum([entry.size for entry in wanted])))
        self._offer_soon(link, transfer)

    def has_backlog(self, link: LinkId) -> bool:
        return link in self._links and bool(self._links[link].offered or self._links[link].waiting)

    def link_removed(self, link: LinkId) -> None:
        """Drop the waiting events. The link's replacement will request them again."""
        self._recent.store.remove_link(link)
        self._due.pop(link, None)
        if (transfer := self._links.pop(link, None)) is not None:
            self._record(link, [], len(transfer.offered) + len(transfer.waiting))

    def _drop_evicted(self, link: LinkId, transfer: _Transfer) -> None:
        waiting = deque(entry for entry in transfer.waiting if self._recent.store.holds(entry))
        self._record(link, [], len(transfer.waiting) - len(waiting))
        transfer.waiting = waiting

    def _offer_soon(self, link: LinkId, transfer: _Transfer) -> None:
        transfer.offered = []
        if transfer.waiting:
            self._due[link] = None
            self._budget.request(self._offer_next)

    def _offer_next(self) -> None:
        if self._due:
            link = next(iter(self._due))
            del self._due[link]
            self._offer(link, self._links[link])
        if self._due:
            self._budget.request(self._offer_next)

    def _offer(self, link: LinkId, transfer: _Transfer) -> None:
        self._drop_evicted(link, transfer)
        batch: list[CachedEvent] = []
        waiting = transfer.waiting
        size = 0
        while waiting and len(batch) < MAX_OFFERED_EVENTS:
            size += waiting[0].size
            if batch and size > MAX_OFFERED_BYTES:
                break
            batch.append(waiting.popleft())
        transfer.offered = batch
        transfer.offered_at = self._env.now()
        if batch:
            versions = tuple([(*entry.key, entry.event.published) for entry in batch])
            offer = wire.BackfillOffer(versions)
            self._budget.charge(self._budget.load.count_unicast(len(wire.encode_message(offer))))
            self._channels.send([link], offer)

    def _record(self, link: LinkId, batch: list[CachedEvent], dropped: int) -> None:
        if batch or dropped:
            self._env.record(
                "backfilled", link=str(link), events=[id_text(entry.event) for entry in batch], skipped=dropped
            )


def create_backfill(core: RoutingCore) -> Backfill | None:
    """Return the layer for a routing core, or None if its strategy or its settings have no backfill."""
    ctx = core.context
    window = ctx.endpoint.config.backfill_window
    if not window or not isinstance(core.routing, PropagatingStrategy):
        return None
    return Backfill(ctx.endpoint.env, ctx.store, ctx.budget, ctx.channels, window, core.routing.forward_late)
