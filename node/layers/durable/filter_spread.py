"""Brings the filters of durable subscribers to all publishers, by one flood per change.

The routing's own announcements would not do: they merge a broker's clients and roaming clients, and roaming clients do
not get them.

A heartbeat names the versions of its node's subscribers. A node that lacks one asks its neighbors, by a message without
changes. All this only saves requests, since a request brings whatever its publisher lacks (fetcher.py). So a message
may be lost or withheld at any time.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from roamcast.node import schema, wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.layers.durable.chain_table import ChainTable, Key
from roamcast.node.layers.durable.own_filters import OwnFilters, changes_message
from roamcast.node.util.ratelimit import Rate, TokenBucket

# A message waits for up to this many seconds, so that overheard copies can cancel it.
JITTER = 0.15
# The first message of a flood waits for up to this many, so that subscribers that start together do not collide.
OWN_JITTER = 0.02
# This many overheard copies cancel a node's part in a flood. One cancels a repair.
REDUNDANCY = 2
# A node that overhears no copy of its message sends it again after this many seconds, since it has probably collided.
REPEAT_DELAY = 2 * JITTER
# It does so this many times for its own filters, which nobody else has, and for those of others.
OWN_REPEATS = 3
RELAY_REPEATS = 1
# A new filter is announced after this many seconds, so that the filters of one start share a flood.
GATHER_TIME = 0.005
# A withdrawal waits this many seconds for a new filter to share its flood, since it only lengthens silences.
WITHDRAWAL_DELAY = 2.0
# One subscriber starts floods at most at this rate, per second. Faster changes wait, and share one.
FLOODS = Rate(burst=5, per_second=0.5)
# A node asks this many times for the same changes, this many seconds apart.
MAX_ASKS = 3
ASK_INTERVAL = 1.0
# A heartbeat names at most this many versions, as its schema allows.
MAX_NAMED = schema.bound("HEARTBEAT", "versions")


@dataclass
class _Own:
    filters: OwnFilters
    floods: TokenBucket
    flooded: int = 0  # a version
    due_at: float = math.inf  # s, of the next flood


@dataclass
class _Unsent:
    after: int  # a version
    redundancy: float  # the copies that make a message needless
    repeats: int
    overheard: int = 0


class FilterSpread:
    """Announces this node's filters, and copies all announcements into `chains`. A relay passes them on."""

    def __init__(
        self,
        node: LocalNode,
        chains: ChainTable,
        uptime: Callable[[], float],
        send: Callable[[wire.DurableFilters], object],
        is_relay: bool,
    ) -> None:
        self._env = node.env
        self._local = node.local.node
        self._chains = chains
        self._uptime = uptime
        self._send = send
        self._is_relay = is_relay
        self._own: dict[int, _Own] = {}  # by generation
        self._unsent: dict[Key, _Unsent] = {}
        self._wanted: dict[Key, int] = {}  # versions

    # ---- this node's subscribers
    def new_filters(self) -> OwnFilters:
        """Return the empty filters of a new subscriber."""
        return OwnFilters(self._local, self._env.random.getrandbits(32))

    def open(self, filters: OwnFilters) -> None:
        """Announce a subscriber's filters from now until `close`."""
        self._own[filters.announcement.generation] = _Own(filters, TokenBucket(FLOODS, self._env.now()))

    def close(self, filters: OwnFilters) -> None:
        del self._own[filters.announcement.generation]

    def changed(self, filters: OwnFilters, is_new_filter: bool) -> None:
        """Flood a change soon."""
        own = self._own[filters.announcement.generation]
        now = self._env.now()
        delay = max(GATHER_TIME if is_new_filter else WITHDRAWAL_DELAY, own.floods.delay(1, now))
        if now + delay < own.due_at - GATHER_TIME:
            own.due_at = now + delay
            self._env.call_later(delay, partial(self._flood, own, own.due_at))

    def _flood(self, own: _Own, due_at: float) -> None:
        announcement = own.filters.announcement
        if due_at != own.due_at or announcement.generation not in self._own:
            return
        own.due_at = math.inf
        own.floods.consume(1, self._env.now())
        now = self._uptime()
        own.filters.issue(now)
        key = (self._local, announcement.generation)
        while (version := self._chains.version_of(key)) < announcement.version:
            if not self._chains.apply(changes_message(announcement, version, now), now, may_evict=True):
                break
        self._schedule(key, _Unsent(own.flooded, math.inf, OWN_REPEATS), OWN_JITTER)
        own.flooded = announcement.version

    def versions(self) -> tuple[tuple[int, int], ...]:
        """Return the generations and versions for a heartbeat."""
        return tuple([(generation, own.flooded) for generation, own in self._own.items()][:MAX_NAMED])

    # ---- the messages of others
    def heartbeat_received(self, heartbeat: wire.Heartbeat) -> None:
        for generation, version in heartbeat.versions:
            self._want((heartbeat.source, generation), version)

    def received(self, message: wire.DurableFilters) -> None:
        key = (message.host, message.generation)
        version = self._chains.version_of(key)
        if not message.changes:
            if message.after < version:
                self._schedule(key, _Unsent(message.after, 1, 0), JITTER)
            return
        self._overheard(key, message)
        if message.host == self._local:
            return
        if self._chains.apply(message, self._uptime(), may_evict=False):
            self._schedule(key, _Unsent(version, REDUNDANCY, RELAY_REPEATS), JITTER)
        else:
            self._want(key, message.version)

    def _overheard(self, key: Key, message: wire.DurableFilters) -> None:
        unsent = self._unsent.get(key)
        if unsent is not None and message.after <= unsent.after < message.version:
            unsent.overheard += 1
            if unsent.overheard >= unsent.redundancy:
                unsent.after = message.version
                unsent.overheard = 0

    # ---- asking
    def _want(self, key: Key, version: int) -> None:
        if version <= self._chains.version_of(key) or self._chains.is_full:
            return
        if key in self._wanted:
            self._wanted[key] = max(self._wanted[key], version)
        elif len(self._wanted) < capacity.DURABLE_SUBSCRIBERS:
            self._wanted[key] = version
            self._env.call_later(JITTER * (1 + self._env.random.random()), partial(self._ask, key, -1, 0))

    def _ask(self, key: Key, asked_after: int, asks: int) -> None:
        version = self._chains.version_of(key)
        asks = asks + 1 if version == asked_after else 1
        if version >= self._wanted[key] or asks > MAX_ASKS:
            del self._wanted[key]
            return
        self._send(wire.DurableFilters(*key, version, version, 0, 0, b""))
        self._env.call_later(ASK_INTERVAL, partial(self._ask, key, version, asks))

    # ---- sending
    def _schedule(self, key: Key, new: _Unsent, jitter: float) -> None:
        if not self._is_relay and key[0] != self._local:
            return
        if (unsent := self._unsent.get(key)) is None:
            self._unsent[key] = new
            self._env.call_later(jitter * self._env.random.random(), partial(self._send_next, key))
        else:
            unsent.after = min(unsent.after, new.after)
            unsent.redundancy = max(unsent.redundancy, new.redundancy)
            unsent.repeats = max(unsent.repeats, new.repeats)

    def _send_next(self, key: Key) -> None:
        """Send one message. A long announcement pauses after each, so that the neighbors can pass it on."""
        unsent = self._unsent.pop(key)
        chain = self._chains.get(key)
        if chain is None or unsent.after >= chain.copy.version:
            return
        message = changes_message(chain.copy, unsent.after, self._uptime() + chain.lead)
        if not wire.fits(message):  # such a filter travels only in requests
            return
        self._send(message)
        if message.version < chain.copy.version:
            self._unsent[key] = _Unsent(message.version, unsent.redundancy, unsent.repeats)
            self._env.call_later(JITTER, partial(self._send_next, key))
        elif unsent.repeats and not unsent.overheard:
            self._unsent[key] = _Unsent(unsent.after, 1, unsent.repeats - 1)
            self._env.call_later(REPEAT_DELAY * (1 + self._env.random.random() / 2), partial(self._send_next, key))
