"""What the far end of a link was told, and what is still to be sent: the *told* of wanted against told
(forwarding.py).

While a needed filter exceeds the link's capacity, or has waited too long in the work queue, the wildcard `*` (WILDCARD)
is announced as well. The wildcard attracts needless events, but loses none.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from roamcast.node import capacity, wire
from roamcast.node.filters import Filter
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.interfaces import Channels
from roamcast.node.routing.table import (
    FilterHash,
    batches,
    digest_of,
)
from roamcast.node.types import LinkId

WILDCARD = Filter()


def earliest(first: float | None, second: float | None) -> float | None:
    """Return the earlier of two optional times."""
    return second if first is None else first if second is None else min(first, second)


class AnnouncedFilters:
    """One link: what its far end was told, and what is still to be sent."""

    def __init__(
        self, missed_since: float | None = None, covering: bool = False, shared: capacity.FilterQuota | None = None
    ) -> None:
        """`shared` is the quota of all links together."""
        self.filters: dict[FilterHash, Filter] = {}  # as the far end will know them once all is sent
        self._digest: bytes | None = None  # None after a change
        self.position = 0  # of the channel, behind the last message about filters
        self.missed_since = missed_since  # s; what was published from then until the link opened may have been missed
        self.to_sub: dict[FilterHash, Filter] = {}
        self.again: dict[FilterHash, Filter] = {}  # told before, to be told anew for what was missed
        self.since: float | None = None  # s; events since then are asked for with these two; None: none
        self.asked: dict[FilterHash, float] = {}  # from when on (s) the far end was asked for events
        self.to_unsub: dict[FilterHash, None] = {}
        self.cover = CoverIndex() if covering else None  # of `filters`
        self._quota = capacity.FilterQuota(capacity.LINK_FILTERS, shared)  # of `filters`
        self.overflowed = False  # a needed filter did not fit, so the wildcard must stay
        self.wildcard_active = False  # the umbrella is up; it is in `filters` only if somebody wants `*`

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
        return bool(self.to_sub or self.again or self.to_unsub)

    def whole(self) -> Mapping[FilterHash, Filter]:
        """`filters` and the umbrella."""
        return {WILDCARD.hash: WILDCARD} | self.filters if self.wildcard_active else self.filters

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        """The filters in the form in which the far end holds them."""
        return self.whole()

    @property
    def digest(self) -> bytes:
        """The digest of `as_sent`."""
        if self._digest is None:
            self._digest = digest_of(self.as_sent())
        return self._digest

    def exceeded_by(self, subscription: Filter, replaced: Iterable[Filter] = ()) -> tuple[str, int] | None:
        """Return the unit and value of a limit that the filter would exceed, or None. The wildcard always fits."""
        return None if subscription.hash == WILDCARD.hash else self._quota.exceeded_by(subscription, replaced)

    def overflow(self, now: float, since: float | None) -> None:
        """Announce the wildcard in place of a filter that does not fit."""
        self.overflowed = True
        self.shelter(now, since)

    def shelter(self, now: float, since: float | None) -> None:
        """Put up the umbrella, and ask for the events from `since` (s) on with it."""
        if not self.wildcard_active and WILDCARD.hash not in self.filters:
            self._announce(WILDCARD.hash, WILDCARD, now, since)
        elif since is not None:
            self.ask(WILDCARD.hash, since)
        self.wildcard_active = True

    def disable_wildcard(self) -> None:
        if self.wildcard_active and WILDCARD.hash not in self.filters:
            self._recall(WILDCARD.hash)
        self.wildcard_active = False

    def tell(self, key: FilterHash, wanted: Filter, now: float, since: float | None) -> None:
        """`since`: from when on events may have been missed (s), None for none."""
        if self._add(key, wanted):
            self._announce(key, wanted, now, since)
        elif since is not None:
            self.ask(key, since)

    def assume(self, wanted: Filter) -> None:
        """Note that the peer holds this filter without a SUB. A filter that does not fit is withdrawn at once."""
        if wanted.hash in self.filters:
            return
        if self.exceeded_by(wanted):
            self.to_unsub[wanted.hash] = None
        elif self._add(wanted.hash, wanted):
            self._digest = None

    def _add(self, key: FilterHash, wanted: Filter) -> bool:
        """Returns whether the filter is new to the far end."""
        self.filters[key] = wanted
        self._quota.add(wanted)
        if self.cover is not None:
            self.cover.add(wanted)
        return not (self.wildcard_active and key == WILDCARD.hash)

    def _announce(self, key: FilterHash, wanted: Filter, now: float, since: float | None) -> None:
        self._digest = None
        self.asked[key] = now if since is None else since
        self.since = earliest(self.since, since)
        if key in self.to_unsub:
            del self.to_unsub[key]
            if since is not None:
                self.again[key] = wanted
        else:
            self.to_sub[key] = wanted

    def ask(self, key: FilterHash, since: float) -> bool:
        """What was told already is told anew, if events from earlier on are wanted now; whether it is."""
        if self.asked.get(key, since) <= since:
            return False
        self.asked[key] = since
        self.since = earliest(self.since, since)
        if key not in self.to_sub:
            self.again[key] = self.filters.get(key, WILDCARD)
        return True

    def withdraw(self, key: FilterHash) -> None:
        """Withdraw a filter, if it is announced."""
        gone = self.filters.pop(key, None)
        if gone is None:
            return
        if self.cover is not None:
            self.cover.discard(gone)
        self._quota.remove(gone)
        if not (self.wildcard_active and key == WILDCARD.hash):
            self._recall(key)

    def _recall(self, key: FilterHash) -> None:
        self._digest = None
        self.asked.pop(key, None)
        self.again.pop(key, None)
        if key in self.to_sub:
            del self.to_sub[key]
        else:
            self.to_unsub[key] = None

    def retell(self, held: Collection[FilterHash], whole: bool, since: float | None) -> None:
        """The far end holds these: the difference is still to be sent, or with `whole` every filter."""
        filters = self.whole()
        self.to_sub = {key: wanted for key, wanted in filters.items() if whole or key not in held}
        self.to_unsub = dict.fromkeys(sorted(key for key in held if key not in filters))
        if since is not None:
            self.asked = dict.fromkeys(filters, since)
            self.since = earliest(self.since, since)

    def take_withdrawals(self, most: int) -> tuple[FilterHash, ...]:
        """The first of those that are still to be sent; from here on they are sent."""
        keys = tuple(self.to_unsub)[:most]
        for key in keys:
            del self.to_unsub[key]
        return keys

    def take_subscriptions(self) -> tuple[dict[FilterHash, Filter], float | None]:
        """What is to be told, and since when events are asked for with it; from here on it is told."""
        taken = self.to_sub | self.again, self.since
        self.to_sub, self.again, self.since = {}, {}, None
        return taken


MAX_UNSUB = 56  # hashes in one UNSUB, which then fits a datagram

Keys = tuple[FilterHash, ...]


def send_differences(
    channels: Channels,
    unsent: Mapping[LinkId, AnnouncedFilters],
    since_of: Callable[[float | None], int | None],
    rider: LinkId | None,
) -> list[LinkId]:
    """Send the `differences`. Returns the links that the `rider` went over."""
    ridden = []
    for links, message in differences(unsent, since_of, rider):
        channels.send(links, message)
        if type(message) is wire.SubFlush:
            ridden += links
    for link, state in unsent.items():
        state.position = channels.sent_position(link)
    return ridden


def differences(
    unsent: Mapping[LinkId, AnnouncedFilters], since_of: Callable[[float | None], int | None], rider: LinkId | None
) -> Iterator[tuple[list[LinkId], wire.Message]]:
    """Take what is due, as messages with their links: SUB before UNSUB. `since_of` turns a time into a SUB's `since`.
    The last SUB of each link carries the FLUSH of the `rider`."""
    subs: dict[tuple[int | None, Keys], tuple[list[LinkId], dict[FilterHash, Filter]]] = {}
    unsubs: dict[Keys, list[LinkId]] = {}
    for link, state in unsent.items():
        told, since = state.take_subscriptions()
        if told:
            subs.setdefault((since_of(since), tuple(told)), ([], told))[0].append(link)
        if state.to_unsub:
            unsubs.setdefault(tuple(state.to_unsub), []).append(link)
            state.to_unsub = {}
    for (ago, _), (links, filters) in subs.items():
        *pieces, last = batches(filters.values())
        for part in pieces:
            yield links, wire.Sub(part, ago)
        yield links, wire.Sub(last, ago) if rider is None else wire.SubFlush(last, ago, rider)
    for keys, links in unsubs.items():
        for message in withdrawals(keys):
            yield links, message


def withdrawals(keys: Keys) -> list[wire.Unsub]:
    """The UNSUB messages for these filters, each small enough for a datagram."""
    return [wire.Unsub(keys[i : i + MAX_UNSUB]) for i in range(0, len(keys), MAX_UNSUB)]
