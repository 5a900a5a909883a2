"""Makes the offers on a broker's links, and sends the requested events. Times are in seconds on the local clock.

A request does not name its offer, so a link has one open offer at most. Each offer follows the events of the previous
one through the channel, and a relay answers only after its subscribers. So one batch at most is under way to them.
"""

import math
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.core.base.interfaces import Channels
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.environment import Runtime
from roamcast.node.layers.backfill.offer import MAX_OFFERED_EVENTS, Item, offer_of
from roamcast.node.layers.backfill.recent import Matches
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, id_text, key_of

MAX_BATCH_BYTES: Final = 16384  # of the events sent for one request; the other requested ones are offered again
OFFER_TIMEOUT: Final = 30.0  # s; an unanswered offer must not block the link forever
MAX_RECENT_BATCHES: Final = 64
ALL_WANTED: Final = (1 << MAX_OFFERED_EVENTS) - 1


class RelayedOffer:
    """A part of another broker's offer, on its way to subscribers. `answered` gets the field `wanted` of the answer."""

    def __init__(self, items: Sequence[Item], answered: Callable[[int], None]) -> None:
        self.items = items
        self.answered = answered


class _Transfer:
    """The backfill in progress on one link."""

    __slots__ = ("is_lacking", "offered", "offered_at", "relayed", "relaying", "since", "waiting")

    def __init__(self) -> None:
        self.waiting: Matches = {}
        self.relaying: deque[RelayedOffer] = deque()
        # The open offer is either of stored events or relayed.
        self.offered: Matches = {}
        self.relayed: RelayedOffer | None = None
        self.offered_at = 0.0
        self.is_lacking = False  # the peer has requested a full batch, so a longer offer would be wasted
        self.since = math.inf  # the earliest time that the peer has asked for since its last answer

    def has_open_offer(self) -> bool:
        return bool(self.offered) or self.relayed is not None


class Sender:
    """Offers stored events within the recovery budget. A relayed offer goes first, and does not wait for the budget.

    Events that leave the store while they wait are dropped, and counted in the record `backfilled`.

    Args:
        forward: Sends a late event over a link, given its publication time.
        names_filters: Tells whether the offers on a link may name filters.
    """

    def __init__(
        self,
        env: Runtime,
        store: EventCache,
        budget: RecoveryBudget,
        channels: Channels,
        forward: Callable[[AnyEvent, LinkId, float], object],
        names_filters: Callable[[LinkId], bool],
    ) -> None:
        self._env = env
        self._store = store
        self._budget = budget
        self._channels = channels
        self._forward = forward
        self._names_filters = names_filters
        self._due: dict[LinkId, None] = {}  # the links whose next offer waits for the budget
        self._links: dict[LinkId, _Transfer] = {}
        # When a batch was sent, and when its oldest event had arrived here.
        self._batches: deque[tuple[float, float]] = deque(maxlen=MAX_RECENT_BATCHES)

    def resume_from(self, since: float) -> float:
        """Return the time from which a subscriber may lack stored events, if it was cut off at `since`.

        The break may have interrupted a backfill of older events, anywhere on their way.
        """
        return min([since, *[added_at for sent_at, added_at in self._batches if sent_at >= since]])

    def offer(self, link: LinkId, missed: Matches, since: float) -> None:
        """Queue the stored events that a link may have missed since a time."""
        transfer = self._links.setdefault(link, _Transfer())
        for entry, keys in missed.items():
            transfer.waiting.setdefault(entry, set()).update(keys)
        if missed:
            transfer.since = min(transfer.since, since)
        self._drop_evicted(link, transfer)
        self._proceed(link, transfer)

    def relay(self, link: LinkId, offer: RelayedOffer) -> None:
        """Pass an offer on. If the link closes first, all its events count as wanted."""
        transfer = self._links.setdefault(link, _Transfer())
        transfer.relaying.append(offer)
        self._proceed(link, transfer)

    def cancel(self, link: LinkId, offer: RelayedOffer) -> None:
        """Drop a relayed offer, unless it has left."""
        transfer = self._links.get(link)
        if transfer is not None and offer in transfer.relaying:
            transfer.relaying.remove(offer)

    def request_received(self, link: LinkId, message: wire.EventRequest) -> None:
        """Serve the answer to the open offer, and make the next one."""
        if (transfer := self._links.get(link)) is None:
            return
        relayed = transfer.relayed
        if transfer.offered:
            self._send_wanted(link, transfer, message.wanted)
        transfer.offered = {}
        transfer.relayed = None
        self._proceed(link, transfer)
        if relayed is not None:
            relayed.answered(message.wanted)

    def has_backlog(self, link: LinkId) -> bool:
        """Return whether an offer on the link is open or due."""
        transfer = self._links.get(link)
        return transfer is not None and (transfer.has_open_offer() or bool(transfer.waiting))

    def remove_link(self, link: LinkId) -> None:
        """Drop the waiting events. The link's replacement will request them again."""
        self._due.pop(link, None)
        if (transfer := self._links.pop(link, None)) is None:
            return
        self._record(link, [], len(transfer.offered.keys() | transfer.waiting.keys()))
        for relayed in (transfer.relayed, *transfer.relaying):
            if relayed is not None:
                relayed.answered(ALL_WANTED)

    def _send_wanted(self, link: LinkId, transfer: _Transfer, wanted: int) -> None:
        if wanted & 1:  # a peer that lacks the oldest event probably lacks the evicted ones too
            self._store.check_complete(transfer.since)
        transfer.since = math.inf
        entries = [entry for index, entry in enumerate(transfer.offered) if wanted >> index & 1]
        batch = _first_batch(entries)
        rest = {entry: transfer.offered[entry] for entry in entries[len(batch) :]}
        transfer.waiting = rest | transfer.waiting
        transfer.is_lacking = bool(rest) or (transfer.is_lacking and len(batch) == len(transfer.offered))
        self._record(link, batch, 0)
        for entry in batch:
            entry.links = (*(entry.links or ()), link)
            transfer.waiting.pop(entry, None)  # another filter may have asked for it meanwhile
            self._forward(entry.event, link, entry.published_at)
        if batch:
            self._batches.append((self._env.now(), batch[0].added_at))
            self._budget.charge(self._budget.load.unicast_airtime(sum([entry.size for entry in batch])))

    def _proceed(self, link: LinkId, transfer: _Transfer) -> None:
        if transfer.has_open_offer() and self._env.now() - transfer.offered_at <= OFFER_TIMEOUT:
            return
        transfer.offered = {}
        transfer.relayed = None
        if transfer.relaying:
            self._due.pop(link, None)
            transfer.relayed = relayed = transfer.relaying.popleft()
            self._send_offer(link, transfer, relayed.items)
        elif transfer.waiting:
            self._due[link] = None
            self._budget.request(self._offer_next)

    def _offer_next(self) -> None:
        if self._due:
            link = next(iter(self._due))
            del self._due[link]
            self._offer_stored(link, self._links[link])
        if self._due:
            self._budget.request(self._offer_next)

    def _offer_stored(self, link: LinkId, transfer: _Transfer) -> None:
        self._drop_evicted(link, transfer)
        entries = list(transfer.waiting)[:MAX_OFFERED_EVENTS]
        if transfer.is_lacking:
            entries = _first_batch(entries)
        transfer.offered = {entry: transfer.waiting.pop(entry) for entry in entries}
        if entries:
            self._send_offer(link, transfer, [(key_of(one.event), keys) for one, keys in transfer.offered.items()])

    def _send_offer(self, link: LinkId, transfer: _Transfer, items: Sequence[Item]) -> None:
        if not self._names_filters(link):
            items = [(version, ()) for version, _ in items]
        offer = offer_of(items)
        transfer.offered_at = self._env.now()
        self._budget.charge(self._budget.load.count_unicast(len(wire.encode_message(offer))))
        self._channels.send([link], offer)

    def _drop_evicted(self, link: LinkId, transfer: _Transfer) -> None:
        evicted = [entry for entry in transfer.waiting if not self._store.holds(entry)]
        self._record(link, [], len(evicted))
        for entry in evicted:
            del transfer.waiting[entry]

    def _record(self, link: LinkId, batch: list[CachedEvent], dropped: int) -> None:
        if batch or dropped:
            self._env.record(
                "backfilled", link=str(link), events=[id_text(entry.event) for entry in batch], skipped=dropped
            )


def _first_batch(entries: list[CachedEvent]) -> list[CachedEvent]:
    """Return the leading entries that fit into MAX_BATCH_BYTES, and at least one."""
    size = 0
    for count, entry in enumerate(entries):
        size += entry.size
        if count and size > MAX_BATCH_BYTES:
            return entries[:count]
    return entries
