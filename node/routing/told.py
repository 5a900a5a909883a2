"""What the far end of a link was told, and what is still to be sent: the *told* of wanted against told
(forwarding.py).

The teller keeps the link's limits. While a wanted filter finds no room, or has to wait for its comparisons, the link is
told the *umbrella* `*` as well. That attracts needless events, but loses none and displaces no other filter.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Collection, Mapping

from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.filters.candidates import Candidates
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import Backlog
from roamcast.node.routing.pace import Pace
from roamcast.node.routing.table import (
    MAX_FILTERS_PER_LINK,
    MAX_TOLD_BYTES,
    MAX_TOLD_FOOTPRINT,
    FilterHash,
    SubscriptionTable,
    digest_of,
)

UMBRELLA = Filter()
AT_ONCE = MAX_TOLD_BYTES // 4  # bytes of filters; up to four tables share the queue of one link


def are_long(table: SubscriptionTable, keys: Collection[FilterHash]) -> bool:
    """Whether the table's filters with these hashes must keep the pace of a link (pace.py)."""
    filters = [table.filter(key) for key in keys if table.hops_of(key)]
    return sum([len(one.key) for one in filters]) > AT_ONCE


class Told:
    """One link: what its far end was told, and what is still to be sent."""

    __slots__ = (
        "filters",
        "_digest",
        "position",
        "missed_since",
        "to_sub",
        "again",
        "since",
        "asked",
        "to_unsub",
        "refused",
        "cover",
        "bytes",
        "excess",
        "overflowed",
        "backlog",
        "sheltered",
        "footprint",
        "shut",
        "pace",
    )

    def __init__(self, missed_since: float | None = None, covering: bool = False) -> None:
        self.filters: dict[FilterHash, Filter] = {}  # as the far end will know them once all is sent
        self._digest: bytes | None = None  # None after a change
        self.position = 0  # of the channel, behind the last message about filters
        self.missed_since = missed_since  # s; what was published from then until the link opened may have been missed
        self.to_sub: dict[FilterHash, Filter] = {}
        self.again: dict[FilterHash, Filter] = {}  # told before, to be told anew for what was missed
        self.since: float | None = None  # s; events since then are asked for with these two; None: none
        self.asked: dict[FilterHash, float] = {}  # from when on (s) the far end was asked for events
        self.to_unsub: dict[FilterHash, None] = {}
        self.refused = False  # its far end went past MAX_FILTERS_PER_LINK
        self.cover = Candidates() if covering else None  # of `filters` and `excess`
        self.bytes = 0  # of `filters`
        self.excess: OrderedDict[FilterHash, Filter] = OrderedDict()  # wanted, but without room
        self.overflowed = False  # there has been excess
        self.backlog = Backlog()
        self.sheltered = False  # the umbrella is up; it is in `filters` only if somebody wants `*`
        self.footprint = 0  # of `filters`
        self.shut = False  # the broker has no memory for this link, which is told only the umbrella (room.py)
        self.pace = Pace()

    def drop_jobs(self) -> Backlog:
        """Call it when the link ends: its jobs refer to this object, so only a full collection would free them.
        Returns them, for a caller that frees them in slices."""
        dropped, self.backlog = self.backlog, Backlog()
        return dropped

    def whole(self) -> Mapping[FilterHash, Filter]:
        """`filters` and the umbrella."""
        return {UMBRELLA.hash: UMBRELLA} | self.filters if self.sheltered else self.filters

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        """The filters in the form in which the far end holds them."""
        return self.whole()

    @property
    def digest(self) -> bytes:
        """The digest of `as_sent`."""
        if self._digest is None:
            self._digest = digest_of(self.as_sent())
        return self._digest

    def has_room(self, wanted: Filter) -> bool:
        """One place is reserved for `*`. SUB goes before UNSUB, so unsent withdrawals still take theirs."""
        if self.shut:
            return False
        return wanted.hash == UMBRELLA.hash or (
            len(self.filters) - (UMBRELLA.hash in self.filters) + len(self.to_unsub) < MAX_FILTERS_PER_LINK - 1
            and self.bytes + len(wanted.key) <= MAX_TOLD_BYTES
            and self.footprint + wanted.footprint <= MAX_TOLD_FOOTPRINT
        )

    def defer(self, wanted: Filter) -> None:
        """Remember a filter that has no room. It stands for narrower ones all the same, which frees their room."""
        self.excess[wanted.hash] = wanted
        if self.cover is not None:
            self.cover.add(wanted)

    def overflow(self, link: LinkId, wanted: Filter, env: Runtime, since: float | None) -> None:
        """Let the umbrella stand in for a filter that has no room, and record that once."""
        self.shelter(env.now(), since)
        if self.shut:
            return
        self.defer(wanted)
        if not self.overflowed:
            self.overflowed = True
            what = f"filters told over link {link}, which is asked for all events instead"
            env.record("refused", what=what, limit=len(self.filters))

    def next_excess(self) -> Filter | None:
        """The filter that has waited longest for room, if it fits now."""
        first = next(iter(self.excess.values()), None)
        return first if first is not None and self.has_room(first) else None

    def is_behind(self) -> bool:
        """Whether a slice would find work."""
        needless = self.sheltered and not self.excess and not self.shut
        return bool(self.backlog) or self.next_excess() is not None or needless

    def shelter(self, now: float, since: float | None) -> None:
        """Put up the umbrella, and ask for the events from `since` (s) on with it."""
        if not self.sheltered and UMBRELLA.hash not in self.filters:
            self._announce(UMBRELLA.hash, UMBRELLA, now, since)
        elif since is not None:
            self.ask(UMBRELLA.hash, since)
        self.sheltered = True

    def shut_down(self, now: float, since: float | None) -> None:
        """Let the umbrella stand in for everything, also for what was asked for and is not sent yet."""
        self._ask(since)
        self.shelter(now, self.since)
        for key in self.filters:
            if key != UMBRELLA.hash:
                self._recall(key)
        self.filters, self.excess, self.backlog = {}, OrderedDict(), Backlog()
        self.asked = dict(self.asked.items())  # a dict does not shrink by itself
        self.cover = None if self.cover is None else Candidates()
        self.bytes = self.footprint = 0
        self.shut = True

    def unshelter(self) -> None:
        if self.shut:
            return
        if self.sheltered and UMBRELLA.hash not in self.filters:
            self._recall(UMBRELLA.hash)
        self.sheltered = False

    def tell(self, key: FilterHash, wanted: Filter, now: float, since: float | None) -> None:
        """`since`: from when on events may have been missed (s), None for none."""
        if self._add(key, wanted):
            self._announce(key, wanted, now, since)
        elif since is not None:
            self.ask(key, since)

    def assume(self, wanted: Filter) -> None:
        """The far end holds this filter without a SUB. No broker assumes more than a table, so beyond that it is
        withdrawn at once."""
        if self.shut or self.footprint > 2 * MAX_TOLD_FOOTPRINT:
            if wanted.hash != UMBRELLA.hash and wanted.hash not in self.filters:
                self.to_unsub[wanted.hash] = None
        elif wanted.hash not in self.filters and self._add(wanted.hash, wanted):
            self._digest = None

    def _add(self, key: FilterHash, wanted: Filter) -> bool:
        """Returns whether the filter is new to the far end."""
        self.filters[key] = wanted
        self.bytes += len(wanted.key)
        self.footprint += wanted.footprint
        # An excess filter is in the cover already, or a paused job has taken it out to tell what it stood for.
        if self.excess.pop(key, None) is None and self.cover is not None:
            self.cover.add(wanted)
        return not (self.sheltered and key == UMBRELLA.hash)

    def _announce(self, key: FilterHash, wanted: Filter, now: float, since: float | None) -> None:
        self._digest = None
        self.asked[key] = now if since is None else since
        self._ask(since)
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
        self._ask(since)
        if key not in self.to_sub:
            self.again[key] = self.filters.get(key, UMBRELLA)
        return True

    def _ask(self, since: float | None) -> None:
        if since is not None:
            self.since = since if self.since is None else min(since, self.since)

    def withdraw(self, key: FilterHash) -> None:
        """Remove a filter from `filters` or `excess`."""
        told = key in self.filters
        if not told and key not in self.excess:  # a memory fault has left it in `cover` alone
            return
        gone = self.filters.pop(key) if told else self.excess.pop(key)
        if self.cover is not None:
            self.cover.discard(gone)
        if not told:
            return
        self.bytes -= len(gone.key)
        self.footprint -= gone.footprint
        if not (self.sheltered and key == UMBRELLA.hash):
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
            self._ask(since)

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
