"""The filters announced on one link, and the SUB and UNSUB messages that are still to be sent.

While a needed filter exceeds the link's capacity, or has waited too long in the work queue, the wildcard `*` is
announced as well. The wildcard attracts needless events, but loses none.
"""

from collections.abc import Callable, Collection, Iterable, Mapping

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import Channels
from roamcast.node.core.routing.table import FilterHash, batches, digest_of
from roamcast.node.filters import Filter
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.types import LinkId

WILDCARD = Filter()
MAX_UNSUB_HASHES = 56  # per UNSUB, which then fits a datagram

type Keys = tuple[FilterHash, ...]


def earliest(first: float | None, second: float | None) -> float | None:
    """Return the earlier of two optional times."""
    return second if first is None else first if second is None else min(first, second)


class AnnouncedFilters:
    """The sender's view of the filters that a link's peer holds. Opposite changes cancel out until they are sent.

    Times are in seconds. `since` is the time from which to request backfill, or None for no backfill. `shared` is the
    quota of all links together.
    """

    def __init__(
        self, missed_since: float | None = None, covering: bool = False, shared: capacity.FilterQuota | None = None
    ) -> None:
        self.filters: dict[FilterHash, Filter] = {}  # including unsent changes
        self._digest: bytes | None = None  # None after a change
        self.position = 0  # channel position after the last message about filters
        self.missed_since = missed_since  # start of the outage before the link opened
        self.to_sub: dict[FilterHash, Filter] = {}
        self.to_repeat: dict[FilterHash, Filter] = {}  # announced already; resent for backfill or to renew a lease
        self.since: float | None = None  # of the next SUB
        self.requested_since: dict[FilterHash, float] = {}  # per filter, the earliest events requested
        self.to_unsub: dict[FilterHash, None] = {}
        self.cover = CoverIndex() if covering else None  # of `filters`
        self._quota = capacity.FilterQuota(capacity.LINK_FILTERS, shared)  # of `filters`
        self.overflowed = False  # a needed filter did not fit, so the wildcard must stay
        self.wildcard_active = False  # the fallback; `filters` holds `*` only if a hop subscribed to it

    def close(self) -> None:
        """Free the link's share of the capacity."""
        self._quota.clear()

    def recount(self) -> None:
        """Count the filters again, because a corrupted count would block capacity forever."""
        self._quota.clear()
        for subscription in self.filters.values():
            self._quota.add(subscription)

    def accepts_changes(self) -> bool:
        """Whether further changes may be made now. Only merging ever delays them."""
        return True

    @property
    def has_changes(self) -> bool:
        """Whether a SUB or UNSUB is due."""
        return bool(self.to_sub or self.to_repeat or self.to_unsub)

    def with_wildcard(self) -> Mapping[FilterHash, Filter]:
        """Return `filters`, plus the wildcard if the fallback is active."""
        return {WILDCARD.hash: WILDCARD} | self.filters if self.wildcard_active else self.filters

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        """Return the filters in the form in which the peer holds them."""
        return self.with_wildcard()

    @property
    def digest(self) -> bytes:
        """The digest of `as_sent`."""
        if self._digest is None:
            self._digest = digest_of(self.as_sent())
        return self._digest

    def exceeded_by(self, subscription: Filter, replaced: Iterable[Filter] = ()) -> tuple[str, int] | None:
        """Return the unit and value of a limit that the filter would exceed, or None. The wildcard always fits."""
        if WILDCARD.hash in self.filters:  # a forwarded wildcard must not crowd out the filters that will replace it
            replaced = (*replaced, WILDCARD)
        return None if subscription.hash == WILDCARD.hash else self._quota.exceeded_by(subscription, replaced)

    def overflow(self, now: float, since: float | None) -> None:
        """Announce the wildcard in place of a filter that does not fit."""
        self.overflowed = True
        self.enable_wildcard(now, since)

    def enable_wildcard(self, now: float, since: float | None) -> None:
        """Subscribe to all events on this link until its filters can be sent."""
        if not self.wildcard_active and WILDCARD.hash not in self.filters:
            self._queue_sub(WILDCARD, now, since)
        elif since is not None:
            self.request_backfill(WILDCARD.hash, since)
        self.wildcard_active = True

    def disable_wildcard(self) -> None:
        if self.wildcard_active and WILDCARD.hash not in self.filters:
            self._queue_unsub(WILDCARD.hash)
        self.wildcard_active = False

    def announce(self, subscription: Filter, now: float, since: float | None) -> None:
        """Announce a new filter. The caller checks `exceeded_by` first."""
        if self._add(subscription):
            self._queue_sub(subscription, now, since)
        elif since is not None:
            self.request_backfill(subscription.hash, since)

    def assume(self, subscription: Filter) -> None:
        """Note that the peer holds this filter without a SUB. A filter that does not fit is withdrawn at once."""
        if subscription.hash in self.filters:
            return
        if self.exceeded_by(subscription):
            self.to_unsub[subscription.hash] = None
        elif self._add(subscription):
            self._digest = None

    def _add(self, subscription: Filter) -> bool:
        """Store a filter and return whether it is new to the peer."""
        self.filters[subscription.hash] = subscription
        self._quota.add(subscription)
        if self.cover is not None:
            self.cover.add(subscription)
        return not (self.wildcard_active and subscription.hash == WILDCARD.hash)

    def _queue_sub(self, subscription: Filter, now: float, since: float | None) -> None:
        key = subscription.hash
        self._digest = None
        self.requested_since[key] = now if since is None else since
        self.since = earliest(self.since, since)
        if key in self.to_unsub:
            del self.to_unsub[key]
            if since is not None:
                self.to_repeat[key] = subscription
        else:
            self.to_sub[key] = subscription

    def request_backfill(self, key: FilterHash, since: float) -> None:
        """Repeat an announced filter with a backfill request, unless an earlier request includes this one."""
        if self.requested_since.get(key, since) <= since:
            return
        self.requested_since[key] = since
        self.since = earliest(self.since, since)
        if key not in self.to_sub:
            self.to_repeat[key] = self.filters.get(key, WILDCARD)

    def withdraw(self, key: FilterHash) -> None:
        """Withdraw a filter, if it is announced."""
        withdrawn = self.filters.pop(key, None)
        if withdrawn is None:
            return
        if self.cover is not None:
            self.cover.discard(withdrawn)
        self._quota.remove(withdrawn)
        if not (self.wildcard_active and key == WILDCARD.hash):
            self._queue_unsub(key)

    def _queue_unsub(self, key: FilterHash) -> None:
        self._digest = None
        self.requested_since.pop(key, None)
        self.to_repeat.pop(key, None)
        if key in self.to_sub:
            del self.to_sub[key]
        else:
            self.to_unsub[key] = None

    def reannounce(self, held: Collection[FilterHash], repeat_all: bool, since: float | None) -> None:
        """Queue the differences from the filters `held` by the peer, or with `repeat_all`, every filter."""
        filters = self.with_wildcard()
        self.to_sub = {key: subscription for key, subscription in filters.items() if repeat_all or key not in held}
        self.to_unsub = dict.fromkeys(sorted(key for key in held if key not in filters))
        if since is not None:
            self.requested_since = dict.fromkeys(filters, since)
            self.since = earliest(self.since, since)

    def take_withdrawals(self, limit: int) -> tuple[FilterHash, ...]:
        """Remove and return up to `limit` unsent withdrawals."""
        keys = tuple(self.to_unsub)[:limit]
        for key in keys:
            del self.to_unsub[key]
        return keys

    def take_subscriptions(self) -> tuple[dict[FilterHash, Filter], float | None]:
        """Remove and return the unsent filters, with the time from which they request backfill."""
        taken = self.to_sub | self.to_repeat, self.since
        self.to_sub = {}
        self.to_repeat = {}
        self.since = None
        return taken


def send_changes(
    channels: Channels,
    unsent: Mapping[LinkId, AnnouncedFilters],
    encode_since: Callable[[float | None], int | None],
    flush_id: LinkId | None = None,
) -> list[LinkId]:
    """Send the links' changes, SUB before UNSUB, and return the links that got a SUB.

    Links with equal changes share a message. Each link's last SUB carries the FLUSH of reconfiguration `flush_id`.
    """
    subs: dict[tuple[int | None, Keys], tuple[list[LinkId], dict[FilterHash, Filter]]] = {}
    unsubs: dict[Keys, list[LinkId]] = {}
    for link, announced in unsent.items():
        filters, since = announced.take_subscriptions()
        if filters:
            subs.setdefault((encode_since(since), tuple(filters)), ([], filters))[0].append(link)
        if announced.to_unsub:
            unsubs.setdefault(tuple(announced.to_unsub), []).append(link)
            announced.to_unsub = {}
    for (ago, _), (links, filters) in subs.items():
        *leading, last = batches(filters.values())
        for batch in leading:
            channels.send(links, wire.Sub(batch, ago))
        channels.send(links, wire.Sub(last, ago) if flush_id is None else wire.SubFlush(last, ago, flush_id))
    for keys, links in unsubs.items():
        for start in range(0, len(keys), MAX_UNSUB_HASHES):
            channels.send(links, wire.Unsub(keys[start : start + MAX_UNSUB_HASHES]))
    for link, announced in unsent.items():
        announced.position = channels.sent_position(link)
    return [link for links, _ in subs.values() for link in links]
