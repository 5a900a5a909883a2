"""Decides which events a node carries, and for whom (the setting `carry`).

- Epidemic routing (Vahdat and Becker, 2000): every node gets a copy. Retained events always spread in this way.
- Binary spray and wait (Spyropoulos, Psounis and Raghavendra, WDTN 2005, section 3): the publisher starts with
  `spray_copies` copies, and a holder hands half of its copies to each neighbor that has none. Any holder delivers to
  the subscribers that it meets. An event has no single destination, so the holder keeps its last copy.

Carrying runs beside the routing strategy. A carried event goes to this node's clients, and never enters the tree.
"""

import math
from collections.abc import Callable, Collection, Container
from dataclasses import dataclass
from hashlib import blake2s
from itertools import islice, takewhile

from roamcast.node import wire
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import Neighborhood, Radio, TreeView
from roamcast.node.core.base.selfishness import withholds
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.strategy import MAX_HOPS
from roamcast.node.filters import Attributes, Filter
from roamcast.node.filters.location.attributes import has_hop_limit
from roamcast.node.layers.carry.contacts import HASH_BYTES, MAX_CURSORS, Contacts, Replica
from roamcast.node.layers.carry.offers import BATCH_BYTES, BATCH_EVENTS, make_offer, raised_revisions
from roamcast.node.layers.carry.persistence import SavedReplicas
from roamcast.node.layers.carry.retained import RetainedValues
from roamcast.node.layers.carry.write_order import revision_of
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket
from roamcast.node.wire.events import (
    AnyEvent,
    EventVersion,
    age_of,
    key_of,
    record_fields,
    size_of,
    untagged,
    version_of,
)
from roamcast.node.wire.options import options_of
from roamcast.node.wire.stamp import stamp_of, with_uncertainty

BATCH_DELAY = 0.1  # s before new events are offered, in which the routing usually delivers them
ROUTING_TIME = 5.0  # Seconds after its publication in which an event is probably still being routed.
SUMMARY_EVENTS = 256  # Most events in a summary vector, which then fits a datagram.
# The routing counts as loaded if flooding its events would take more than these seconds of airtime.
LIGHT_LOAD = Rate(burst=0.1, per_second=0.02)
# With up to this many neighbors, a node is probably in a small partition, and must use each contact in full.
FEW_NEIGHBORS = 3
MAX_DISCARDED = 16384  # events that are no longer carried, and must not be fetched again


@dataclass(frozen=True, kw_only=True)
class Context:
    """A carrier's collaborators."""

    endpoint: Radio
    neighbors: Neighborhood
    channels: ChannelManager
    budget: RecoveryBudget
    tree: TreeView
    store: EventCache
    database: Database
    tree_links: Callable[[], Collection[LinkId]]
    subscribers: Callable[[Attributes], list[str]]  # the matching clients and sessions
    was_routed: Callable[[AnyEvent, float], bool]  # whether routing or recovery brought an event, given its time
    deliver: Callable[[str, AnyEvent, float], bool]  # as in `Delivery`
    report_eviction: Callable[[AnyEvent], None]  # of a retained value


class Carrier:
    """The replicas of one node. Implements `Replicator`."""

    def __init__(self, ctx: Context) -> None:
        self._ctx = ctx
        self._store = ctx.store
        self._env = env = ctx.endpoint.env
        self._config = config = ctx.endpoint.config
        self._sprays = config.carry == "spray_and_wait"
        self._routed = TokenBucket(LIGHT_LOAD, env.now())
        self.contacts = Contacts(ctx.endpoint, ctx.neighbors, ctx.channels, self, ctx.budget)
        self.retained = RetainedValues(ctx.store, config.backfill_window, env.now)
        self._saved = SavedReplicas(ctx.endpoint, ctx.database)
        self._fetched = SeenEvents(env.now, config.signatures)  # for subscribers here; not to be requested again
        self._replicas: dict[EventVersion, Replica] = {}  # by ascending serial
        self._discarded: BoundedDict[EventVersion, int] = BoundedDict(MAX_DISCARDED)  # with their revisions
        self._requested_at: BoundedDict[NodeId, float] = BoundedDict(MAX_CURSORS)  # s, of the last EVENT_REQUEST
        self._leaders: dict[NodeId, NodeId] = {}  # of the two-way neighbors
        self._summarized: BoundedDict[Peer, int] = BoundedDict(MAX_CURSORS)  # the serial at a peer's last summary
        self._serial = 0
        self._poll_scheduled = False
        ctx.store.on_remove.append(self._removed)

    # ---- input from the node
    def observe(self, event: AnyEvent, published_at: float | None, published_here: bool = False) -> None:
        """Consider carrying an event that the routing handles. `published_at` (s) is None unless it is late."""
        copies = self._config.spray_copies if published_here else 0
        self._take(event, self._env.now() if published_at is None else published_at, copies, None)

    def restore(self, has_rebooted: bool) -> None:
        """Merge the replicas of a storage that has just been opened with those in memory. Raises StorageError."""
        for event, published_at, copies in self._saved.take_all(has_rebooted):
            self._take(event, published_at, copies, None)
        for replica in self._replicas.values():
            self._saved.save(replica.entry, replica.copies)

    def latest(self, filters: Collection[Filter], max_bytes: int) -> list[CachedEvent]:
        """Return the latest matching events that fit in `max_bytes`, oldest first, without the retained ones."""
        entries = []
        for replica in reversed(self._replicas.values()):
            entry = replica.entry
            event = replica.entry.event
            if entry.size > max_bytes or not self._store.holds(entry) or options_of(event).key is not None:
                continue
            if any(subscription.matches(event.attributes) for subscription in filters):
                max_bytes -= entry.size
                entries.append(entry)
        return entries[::-1]

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self._leaders[peer.node] = hello.leader
        self.contacts.poll(peer)

    def neighbor_down(self, peer: Peer) -> None:
        self._leaders.pop(peer.node, None)
        self.contacts.neighbor_down(peer)

    # ---- replicas
    def _take(self, event: AnyEvent, published_at: float, copies: int, previous_hop: Peer | None) -> None:
        if self._has_carried(version_of(event), stamp_of(event).revision) or has_hop_limit(event.attributes):
            return
        is_own = event.source == self._ctx.endpoint.local.node
        if self._config.carry != "none" and not is_own and self._env.now() - published_at < ROUTING_TIME:
            self._count_routed(size_of(event))
        if options_of(event).key is not None:
            self._take_value(event, published_at, previous_hop)
        elif self._config.carry == "epidemic" or (self._sprays and copies):
            entry = self._store.add(event, published_at, local=is_own)
            if entry is None:
                self._discard(event)
            else:
                self._replicate(entry, copies if self._sprays else 0, previous_hop)

    def _take_value(self, event: AnyEvent, published_at: float, previous_hop: Peer | None) -> None:
        key = options_of(event).key
        old = self.retained.get(key)
        entry = self.retained.update(event, published_at)
        value = self.retained.get(key)
        if old is not None and value is not old:
            self._discard(old.entry.event)
        if value is None or value.supersedes(event):
            self._discard(event)
            if size_of(event) > self._store.max_bytes:
                self._record_eviction(event)
        if entry is None or value is None:
            return
        is_raised_here = value.overrules(event)
        self._replicate(entry, 0, None if is_raised_here else previous_hop)
        if is_raised_here:  # a roaming client may have preferred the loser
            self._env.call_later(0.0, lambda: self._deliver(entry.event, entry.published_at))

    def _replicate(self, entry: CachedEvent, copies: int, previous_hop: Peer | None) -> None:
        """Save an entry, and offer it to all neighbors, even to those that were offered a lower revision of it."""
        self._serial += 1
        version = version_of(entry.event)
        revision = stamp_of(entry.event).revision
        digest = blake2s(version + (revision.to_bytes(4) if revision else b""), digest_size=HASH_BYTES).digest()
        self._replicas.pop(version, None)
        self._replicas[version] = Replica(entry, self._serial, copies, previous_hop, digest)
        self._saved.save(entry, copies)
        if not self._poll_scheduled:
            self._poll_scheduled = True
            self._env.call_later(BATCH_DELAY * self._env.random.uniform(0.5, 1.5), self._poll)

    def _count_routed(self, size: int) -> None:
        """Count another node's recent event, at the cost of flooding it. The debt is at most one burst."""
        now = self._env.now()
        airtime = self._ctx.budget.load.broadcast_airtime(size) * (len(self._ctx.neighbors.two_way) + 1)
        self._routed.consume(min(airtime, self._routed.available(now) + LIGHT_LOAD.burst), now)

    def _has_carried(self, version: EventVersion, revision: int) -> bool:
        """Return whether an event is known. A raised revision makes it new."""
        if version in self._replicas:
            return revision <= revision_of(self._replicas[version].entry.event)
        return revision <= self._discarded.get(version, -1)

    def _discard(self, event: AnyEvent) -> None:
        if self._replicas.pop(version_of(event), None) is not None:
            self._saved.delete(event)
        self._discarded.put(version_of(event), revision_of(event))

    def _removed(self, entry: CachedEvent) -> None:
        if version_of(entry.event) in self._replicas:
            self._discard(entry.event)
            if entry.expires_at >= self._env.now():
                self._record_eviction(entry.event)
                self._store.check_complete(entry.added_at)

    def _record_eviction(self, event: AnyEvent) -> None:
        fields = dict(record_fields(event))
        if (key := options_of(event).key) is not None:
            fields["key"] = key
        self._env.record("event_evicted", **fields)
        if options_of(event).is_value:
            self.retained.note_eviction(event)
            self._ctx.report_eviction(event)

    def _poll(self) -> None:
        self._poll_scheduled = False
        peers = list(self._ctx.neighbors.two_way.values())
        self._env.random.shuffle(peers)  # the rate limit may not admit all
        for peer in peers:
            self.contacts.poll(peer)

    # ---- Replicator
    def is_loaded(self) -> bool:
        return len(self._ctx.neighbors.two_way) > FEW_NEIGHBORS and self._routed.available(self._env.now()) < 0

    def summary(self, peer: Peer) -> bytes:
        """Summarize a replica at most once per peer, so that a lasting neighbor costs little."""
        if self._config.carry != "epidemic":  # otherwise two nodes have few replicas in common
            return b""
        since = self._summarized.get(peer, 0)
        self._summarized.put(peer, self._serial)
        latest = islice(reversed(self._replicas.values()), SUMMARY_EVENTS)
        return b"".join([one.hash for one in latest if one.serial > since])

    def next_batch(self, peer: Peer, cursor: int, held: Container[bytes] = ()) -> tuple[list[Replica], int]:
        batch: list[Replica] = []
        if cursor == self._serial or not self._is_due(peer.node):
            return batch, cursor
        size = 0
        leaves_recent = self.is_loaded()  # a transfer would race with the routing and its repairs
        for replica in reversed([*takewhile(lambda one: one.serial > cursor, reversed(self._replicas.values()))]):
            if leaves_recent and self._env.now() - replica.entry.published_at < ROUTING_TIME:
                return batch, replica.serial - 1
            if replica.hash not in held and replica.previous_hop != peer and self._store.holds(replica.entry):
                if withholds(self._ctx.endpoint, replica.entry.event):
                    continue
                size += replica.entry.size
                if batch and (size > BATCH_BYTES or len(batch) == BATCH_EVENTS):
                    return batch, batch[-1].serial
                batch.append(replica)
        return batch, self._serial

    def _is_due(self, neighbor: NodeId) -> bool:
        """Within one tree, epidemic routing uses only tree links, and only while the routing leaves them idle."""
        ctx = self._ctx
        links = ctx.tree_links()
        for link in links:
            if link.other_end(ctx.endpoint.local.node) == neighbor:
                return not ctx.channels.has_waiting(link)
        leader = ctx.tree.status().leader
        return self._sprays or not links or self._leaders.get(neighbor, leader) != leader

    def offer(self, batch: list[Replica]) -> wire.CarryOffer:
        return make_offer([(one.entry.event, one.copies) for one in batch])

    def select(self, node: NodeId, offer: wire.CarryOffer) -> wire.EventRequest:
        self._requested_at.put(node, self._env.now())
        revisions = raised_revisions(offer)
        wanted = 0
        for index, (source, epoch, sequence, published, copies, attributes) in enumerate(offer.events):
            event = wire.Event(source, epoch, sequence, published, 0, attributes, b"")
            if not self._has_carried(version_of(event), revisions[index]) and (
                copies != 1 or (self._ctx.subscribers(attributes) and self._is_new(event, self._env.now()))
            ):
                wanted |= 1 << index
        return wire.EventRequest(wanted)

    def hand_over(self, batch: list[Replica], request: wire.EventRequest) -> list[wire.Carried]:
        messages = []
        for index, replica in enumerate(batch):
            if request.wanted >> index & 1 and self._store.holds(entry := replica.entry):
                handed = replica.copies // 2
                if handed:
                    replica.copies -= handed
                    self._saved.save(entry, replica.copies)
                event = untagged(entry.event)._replace(hop_count=min(entry.event.hop_count + 1, MAX_HOPS))
                messages.append(wire.Carried(age_of(entry.published_at, self._env.now()), handed, event))
        return messages

    def receive(self, peer: Peer, message: wire.Carried) -> None:
        ctx = self._ctx
        event = message.event
        published_at = self._env.now() - message.age / 1000
        if type(event) is not wire.Event:
            ctx.endpoint.dropped("misplaced")
            return
        if not ctx.endpoint.layers.admit(event, peer.node):
            return
        if self._has_carried(version_of(event), stamp_of(event).revision):  # two neighbors offered it at once
            return
        # The age was written after the request, and leaves out the time in queues since.
        event = with_uncertainty(event, self._env.now() - self._requested_at.get(peer.node, -math.inf))
        self._take(event, published_at, message.copies, peer)
        self._env.record("event_carried", **record_fields(event), received_from=peer.node, copies=message.copies)
        self._deliver(event, published_at)

    def _deliver(self, event: AnyEvent, published_at: float) -> None:
        if clients := self._ctx.subscribers(event.attributes):
            self._fetched.add_if_new(*key_of(event), published_at)
        for client in clients:
            self._ctx.deliver(client, event, published_at)

    def _is_new(self, event: AnyEvent, published_at: float) -> bool:
        return not (self._ctx.was_routed(event, published_at) or self._fetched.has(*key_of(event), published_at))
