"""The chains of all subscribers at one node, and the links that they give to its events and heartbeats.

Every node keeps the chains, since it may publish at any time, and repairs the copies of its neighbors. A chain may be
dropped at any time. Its subscriber then finds no link, and sends a request that brings the filters again.

Times are in seconds of uptime.
"""

import math
from collections import deque
from collections.abc import Collection, Iterable
from typing import NamedTuple, cast

from roamcast.node import schema, wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.versioned import Change, changes_of
from roamcast.node.filters import Attributes, Filter, Index
from roamcast.node.layers.durable import links
from roamcast.node.layers.durable.chain import Chain, Match
from roamcast.node.layers.durable.links import CLOCK_DRIFT, NO_EVENT, TICKS, Link
from roamcast.node.types import NodeId
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.events import size_of

# The links of one event take at most this many bytes, as the schema allows. A subscriber without one asks.
MAX_EVENT_BYTES = schema.bound("EVENT", "silences")
# A heartbeat has this many links, for the chains that have waited longest. Each takes about three times a hint's bytes.
HEARTBEAT_LINKS = 4
# It has at most this many hints, which fit its schema.
MAX_HINTS = 96
# The attributes of this many latest events stay in memory, within this many bytes, to find a new filter's last match.
# An older match is assumed to be more recent than it is, which costs at most a request.
MAX_RECENT = 1024
MAX_RECENT_BYTES = 512 << 10
# That search ends this many seconds before the filter's start, which exceed the time that a link spends in queues.
LOOK_BACK = 15.0
# A chain is dropped after this many seconds without a sign of its subscriber.
CHAIN_LIFETIME = 600.0

# A subscriber is named by its host and its generation.
type Key = tuple[NodeId, int]


class Recent(NamedTuple):
    """A logged event. Without attributes, it matches every filter."""

    sequence: int
    time: float  # at the latest
    attributes: Attributes | None
    size: int = 0  # bytes


class ChainTable:
    """Keeps the chains within `capacity.DURABLE_FILTERS`.

    Attributes:
        is_full: Whether filters have been refused since room was last made.
    """

    def __init__(self, limiter: RateLimiter) -> None:
        self.is_full = False
        self._limiter = limiter
        self._chains: dict[Key, Chain] = {}
        self._index = Index()  # matches an event to keys with slots
        self._quota = capacity.FilterQuota(capacity.DURABLE_FILTERS)
        self._recent: deque[Recent] = deque()
        self._recent_bytes = 0
        self._earlier = Match(0, math.inf)  # stands for all events before the recent ones

    def get(self, key: Key) -> Chain | None:
        return self._chains.get(key)

    def version_of(self, key: Key) -> int:
        """Return the version of a subscriber's filters that this node has, or 0."""
        return self._chains[key].copy.version if key in self._chains else 0

    # ---- filters
    def apply(self, message: wire.DurableFilters, now: float, may_evict: bool) -> bool:
        """Apply the changes that follow the copy's version, and return whether there were any.

        With `may_evict`, other chains make room. Floods do not evict, because they would displace each other for ever.
        """
        key = (message.host, message.generation)
        version = self.version_of(key)
        if not message.after <= version < message.version:
            return False
        changes = changes_of(message, message.issued)
        if changes is None or any(change.slot >= capacity.FILTERS_PER_CLIENT for change in changes):
            return False
        chain = self._chains.get(key) or Chain(*key, now)
        changes = [change for change in changes if change.version > version]
        if not self._make_room(key, may_evict, changes):
            return False
        self._chains[key] = chain
        for change in changes:
            self._change(key, chain, change)
        chain.copy.version = message.version
        chain.copy.issued_at = message.issued
        chain.lead = max(chain.lead, message.clock / 1000 - now)
        chain.heard_at = now
        chain.found(self._last_matches(key, {change.slot for change in changes if change.filter is not None}))
        return True

    def _make_room(self, key: Key, may_evict: bool, changes: list[Change]) -> bool:
        """Return whether there is room for one message's changes, which may then exceed the limit a little."""
        added = next((change.filter for change in changes if change.filter is not None), None)
        while exceeded := self._exceeded_by(key, added):
            self._limiter.limit_reached("durable_filters", exceeded[1], exceeded[0])
            others = [other for other in self._chains if other != key]
            if not may_evict or not others:
                self.is_full = True
                return may_evict
            self.drop(others[0])
        return True

    def _exceeded_by(self, key: Key, added: Filter | None) -> tuple[str, int] | None:
        if key not in self._chains and len(self._chains) >= capacity.DURABLE_SUBSCRIBERS:
            return "subscribers", capacity.DURABLE_SUBSCRIBERS
        return None if added is None else self._quota.exceeded_by(added)

    def _change(self, key: Key, chain: Chain, change: Change) -> None:
        if change.slot in chain.copy.slots:
            self._forget(key, chain.copy.slots[change.slot])
        chain.apply(change)
        if change.filter is not None:
            self._index.add(change.filter, (key, change.slot))
            self._quota.add(change.filter)

    def _forget(self, key: Key, change: Change) -> None:
        if change.filter is not None:
            self._index.remove(change.filter, (key, change.slot))
            self._quota.remove(change.filter)

    def _last_matches(self, key: Key, slots: set[int]) -> dict[int, Match]:
        """Return, for the filters in these slots, the last recent event that matches or is too old to matter."""
        chain = self._chains[key]
        oldest = min([chain.start_of(slot) for slot in slots], default=math.inf) - chain.lead - LOOK_BACK
        matches: dict[int, Match] = {}
        rest = self._earlier
        for event in reversed(self._recent):
            if event.attributes is None or event.time < oldest or len(matches) == len(slots):
                rest = Match(event.sequence, event.time)
                break
            for slot in slots.intersection(self.matching_starts(key, event.attributes)):
                matches.setdefault(slot, Match(event.sequence, event.time))
        return dict.fromkeys(slots, rest) | matches

    def matching_starts(self, key: Key, attributes: Attributes) -> dict[int, float]:
        """Return the starts of a subscriber's filters that match, by slot."""
        return {slot: self._chains[key].start_of(slot) for other, slot in self._match(attributes) if other == key}

    def _match(self, attributes: Attributes) -> set[tuple[Key, int]]:
        return cast("set[tuple[Key, int]]", self._index.match(attributes))

    def drop(self, key: Key) -> None:
        """Forget a subscriber's filters."""
        for change in self._chains.pop(key).copy.slots.values():
            self._forget(key, change)
        self.is_full = False

    def host_heard(self, host: NodeId, generations: Collection[int] | None, now: float, delay: float) -> None:
        """Keep the chains of a host's subscribers. Drop its others, and those of hosts that have long been silent.

        `generations` is None unless the host has named all its subscribers, which it did at most `delay` ago.
        """
        for key, chain in list(self._chains.items()):
            if key[0] == host and (generations is None or key[1] in generations):
                chain.heard_at = now
            elif now - chain.heard_at > (delay if key[0] == host else CHAIN_LIFETIME):
                self.drop(key)

    # ---- events
    def restore(self, events: Iterable[Recent]) -> None:
        """Take items that stand for all events of the earlier epochs. This precedes the first publication."""
        self._recent.clear()
        self._recent_bytes = 0
        self._earlier = Match(NO_EVENT, -math.inf)
        for event in events:
            self._remember(event)

    def _remember(self, event: Recent) -> None:
        self._recent.append(event)
        self._recent_bytes += event.size
        while len(self._recent) > MAX_RECENT or self._recent_bytes > MAX_RECENT_BYTES:
            oldest = self._recent.popleft()
            self._recent_bytes -= oldest.size
            self._earlier = Match(oldest.sequence, oldest.time)

    def stamp(self, event: wire.Event, now: float) -> wire.Event:
        """Return a new publication with the links of the subscribers that it matches."""
        last = event.sequence - 1
        matching = sorted(self._match(event.attributes))
        field = self._field_for(_one_per_tag([self._chains[key].link(now) for key, _ in matching]), last, now)
        for key, slot in matching:
            self._chains[key].matched(slot, Match(event.sequence, now))
        self._remember(Recent(event.sequence, now, event.attributes, size_of(event) - len(event.payload)))
        return event._replace(silences=field) if field else event

    def _field_for(self, stated: list[Link], last: int, now: float) -> bytes:
        """Return an event's field. Without links, it still serves a subscriber whose first filters are on their way."""
        # Without a field, subscribers assume that the last event matches.
        if not self._chains or (stated and all(link.sequence == last for link in stated)):
            return b""
        while len(field := links.encode(last, self._idle(now), stated)) > MAX_EVENT_BYTES:
            del stated[: len(stated) // 8]
        return field

    def match_all(self, sequence: int, now: float) -> None:
        """Note a new row of the log that every subscriber must read."""
        for chain in self._chains.values():
            for slot, change in chain.copy.slots.items():
                if change.filter is not None:
                    chain.matched(slot, Match(sequence, now))
        self._remember(Recent(sequence, now, None))

    def for_heartbeat(self, last: int, nonce: int, now: float, heard_since: float) -> bytes:
        """Return the links and hints up to the number `last`, for the subscribers that were heard since a time."""
        present = [chain for chain in self._chains.values() if chain.heard_at >= heard_since]
        by_turn = [(chain, chain.link(now)) for chain in sorted(present, key=lambda chain: chain.linked_at)]
        distinct = _one_per_tag([link for _, link in by_turn])
        stated = distinct[:HEARTBEAT_LINKS]
        stated_tags = {link.tag for link in stated}
        for chain, link in by_turn:
            if link.tag in stated_tags:
                chain.note_linked(now)
        hinted = sorted(distinct[HEARTBEAT_LINKS:], key=lambda link: -link.sequence)[:MAX_HINTS]
        return links.encode(last, self._idle(now), stated, hinted, nonce)

    def _idle(self, now: float) -> int:
        """Return the ticks since the last event, at least."""
        last_at = self._recent[-1].time if self._recent else self._earlier.time
        return int(min(max(now - last_at, 0.0) * (1 - CLOCK_DRIFT), CHAIN_LIFETIME) * TICKS)


def _one_per_tag(all_links: Iterable[Link]) -> list[Link]:
    """Return the link with the longest silence for each tag, in the order of the tags' first links.

    Links with one shared tag all hold for that set of filters, and differ only in how far the search looked back.
    """
    by_tag: dict[int, Link] = {}
    for link in all_links:
        if link.tag not in by_tag or link.sequence < by_tag[link.tag].sequence:
            by_tag[link.tag] = link
    return list(by_tag.values())
