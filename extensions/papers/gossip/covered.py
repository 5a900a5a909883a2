"""Covered patterns: the subscriptions that covering hides from publishers, distributed for pull recovery.

Pull detects a loss by a sequence number per publisher and pattern (costa-epidemic-reliability, section 4.2), so every
publisher must know every pattern. Covering forwards only the widest filters. Their sequence numbers are useless to a
narrower subscriber, who would mistake every event outside its own filter for a loss. The paper does not treat covering.

A broker therefore floods each local filter that another filter in its table covers (PATTERNS). Publishers number their
events for these patterns too. Routing tables are not affected. The set of patterns is the same everywhere and does not
depend on the tree, so the ends of a new link only compare digests (PATTERN_DIGEST) and send the set if these differ.
Patterns are leased and never withdrawn.
"""

from collections.abc import Callable
from itertools import islice
from typing import NamedTuple, cast

from roamcast.extensions.papers import wire
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.core.routing.recovery import Context
from roamcast.node.core.routing.table import FilterHash, batches, digest_of
from roamcast.node.environment import Timer
from roamcast.node.filters import Attributes, Filter, Index, covers
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.types import LinkId

LEASE = 300  # s
RENEWAL_INTERVAL = LEASE / 3  # s; a lease survives one missed renewal
MAX_PATTERNS = 4096
MAX_BYTES = 196608  # encoded size of all patterns
SEND_INTERVAL = 0.05  # s between two batches
BATCH = 2  # messages per link


class Lease(NamedTuple):
    pattern: Filter
    expires_at: float  # s


class CoveredPatterns:
    """One broker's copy of the set. Stays empty and sends nothing unless the routing uses covering."""

    def __init__(
        self, ctx: Context, on_added: Callable[[FilterHash], None], on_expired: Callable[[Filter], None]
    ) -> None:
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._channels = ctx.channels
        self._table = ctx.table
        self._tree_links = ctx.tree_links
        self._on_added = on_added
        self._on_expired = on_expired
        self._leases: dict[FilterHash, Lease] = {}
        self._bytes = 0
        self._match_index = Index()
        self._cover_index = CoverIndex()
        self._local: dict[FilterHash, Filter] = {}  # the covered filters of local clients
        self._compared_links: set[LinkId] = set()
        self._unsent: dict[LinkId, dict[FilterHash, None]] = {}
        self._send_timer: Timer | None = None
        self.link_handlers: LinkHandlers = {
            wire.Patterns: self._patterns_received,
            wire.PatternDigest: self._digest_received,
        }

    def start(self) -> None:
        if self._table.cover is not None:
            self._maintain()

    def get(self, key: FilterHash) -> Filter | None:
        """Return the pattern with this hash, if any."""
        return self._leases[key].pattern if key in self._leases else None

    def matching(self, attributes: Attributes) -> set[FilterHash]:
        """Return the hashes of the patterns that match an event."""
        return cast("set[FilterHash]", self._match_index.match(attributes))

    def covered_by(self, key: FilterHash) -> list[FilterHash]:
        """Return the hashes of the patterns that this filter of the routing table covers."""
        return [one.hash for one in _narrower(self._cover_index, self._table.filter(key))] if self._leases else []

    def links_for(self, key: FilterHash) -> list[LinkId]:
        """Return the links that subscribe to this pattern, directly or through a filter that covers it."""
        hops = self._table.hops_of(key)
        if key in self._leases:
            for wider in self._covering(self._leases[key].pattern):
                hops = {**hops, **self._table.hops_of(wider.hash)}
        return [hop for hop in hops if type(hop) is LinkId]

    def entry_added(self, key: FilterHash) -> None:
        """Announce the local filters that are covered now that the routing table has a new entry."""
        table = self._table
        if table.cover is None:
            return
        added = table.filter(key)
        covered = [one for one in _narrower(table.cover, added) if table.is_local(one.hash)]
        if table.is_local(key) and self._covering(added):
            covered.append(added)
        for pattern in covered:
            self._local[pattern.hash] = pattern
            self._renew_if_due(pattern)

    def _covering(self, pattern: Filter) -> list[Filter]:
        candidates = [] if self._table.cover is None else self._table.cover.wider(pattern)[0]
        return [one for one in candidates if one.hash != pattern.hash and covers(one, pattern)]

    # ---- leases ----
    def _maintain(self) -> None:
        now = self._env.now()
        self._local = {key: pattern for key, pattern in self._local.items() if self._table.is_local(key)}
        for pattern in self._local.values():
            self._renew_if_due(pattern)
        for pattern in [lease.pattern for lease in self._leases.values() if lease.expires_at <= now]:
            self._remove(pattern)
        if new := [link for link in self._tree_links() if link not in self._compared_links]:
            self._channels.send(new, wire.PatternDigest(digest_of(self._leases)))
        self._compared_links = set(self._tree_links())
        self._env.call_later(self._endpoint.config.gossip_interval, self._maintain)

    def _renew_if_due(self, pattern: Filter) -> None:
        lease = self._leases.get(pattern.hash)
        expires_at = self._env.now() + LEASE
        if lease is None or expires_at - lease.expires_at >= RENEWAL_INTERVAL:
            self._store(pattern, expires_at, None)

    def _store(self, pattern: Filter, expires_at: float, in_link: LinkId | None) -> None:
        """Add or renew a lease, and flood it."""
        key = pattern.hash
        known = self._leases.get(pattern.hash)
        if known is not None and expires_at - known.expires_at < RENEWAL_INTERVAL / 2:
            return  # another copy of the same renewal
        if known is None and (len(self._leases) >= MAX_PATTERNS or self._bytes + len(pattern.key) > MAX_BYTES):
            self._endpoint.limiter.limit_reached("covered_patterns", len(self._leases))
            return
        self._leases[key] = Lease(pattern if known is None else known.pattern, expires_at)
        for link in self._tree_links():
            if link != in_link:
                self._unsent.setdefault(link, {})[key] = None
        self._schedule_send()
        if known is None:
            self._bytes += len(pattern.key)
            self._match_index.add(pattern, key)
            self._cover_index.add(pattern)
            self._on_added(key)

    def _remove(self, pattern: Filter) -> None:
        del self._leases[pattern.hash]
        self._bytes -= len(pattern.key)
        self._match_index.remove(pattern, pattern.hash)
        self._cover_index.discard(pattern)
        for keys in self._unsent.values():
            keys.pop(pattern.hash, None)
        self._on_expired(pattern)

    # ---- messages ----
    def _patterns_received(self, link: LinkId, message: wire.Patterns) -> None:
        if self._table.cover is None:
            self._endpoint.dropped("misplaced")
            return
        for pattern, lifetime in zip(message.filters, message.lifetimes):
            self._store(pattern, self._env.now() + min(lifetime, LEASE), link)

    def _digest_received(self, link: LinkId, message: wire.PatternDigest) -> None:
        if message.digest != digest_of(self._leases):
            self._unsent[link] = dict.fromkeys(self._leases)
            self._schedule_send()

    def _schedule_send(self) -> None:
        if self._send_timer is None and any(self._unsent.values()):
            self._send_timer = self._env.call_later(SEND_INTERVAL, self._send)

    def _send(self) -> None:
        self._send_timer = None
        now = self._env.now()
        self._unsent = {link: keys for link, keys in self._unsent.items() if link in self._tree_links()}
        for link, keys in self._unsent.items():
            for filters in list(islice(batches(self._leases[key].pattern for key in keys), BATCH)):
                lifetimes = tuple(max(int(self._leases[one.hash].expires_at - now), 0) for one in filters)
                self._channels.send([link], wire.Patterns(filters, lifetimes))
                for one in filters:
                    del keys[one.hash]
        self._schedule_send()


def _narrower(index: CoverIndex, wide: Filter) -> list[Filter]:
    return [one for one in index.narrower(wide)[0] if one.hash != wide.hash and covers(wide, one)]
