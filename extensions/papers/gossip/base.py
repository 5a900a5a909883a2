"""The base class of all recovery algorithms: gossip rounds, gossip routing and replies.

Source: costa-epidemic-reliability, section 4 (startGossipRound, handleGossipMsg). Our gossip records its route, which
prevents loops and leads replies back. A round with an empty digest sends nothing, and unsolicited replies are dropped.
"""

import math
from collections import deque
from random import Random

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.cache import Cache
from roamcast.extensions.papers.gossip.digest import Digest, too_large
from roamcast.extensions.papers.gossip.lost import Loss
from roamcast.node import schema
from roamcast.node.core.base.interfaces import LocalNode, SourceRouting
from roamcast.node.core.base.selfishness import withholds
from roamcast.node.core.routing.duplicates import RecoveredEvents, SeenEvents
from roamcast.node.core.routing.recovery import Context, Recovery
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter, covers
from roamcast.node.types import EventId, LinkId, NodeId, Route, is_valid_route_record
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Limit, Rate
from roamcast.node.wire.events import AnyEvent, age_of, id_of, key_of, record_fields, size_of

MAX_ROUTE = schema.bound("PUSH_GOSSIP", "route")
MAX_MESSAGES = 256  # per neighbor and gossip interval
BACKOFF_FACTOR = 1.5  # per idle round
MAX_BACKOFF = 16  # times the base interval
JITTER = 0.1  # fraction of the interval
MAX_QUEUED_REPLIES = 512
MAX_RECENT_REPLIES = 4096
BATCH_EVENTS = 8
BATCH_BYTES = 16384
BATCH_INTERVAL = 0.02  # s


class ReplyQueue:
    """The cached events that other brokers have requested, which are sent out of band (section 4).

    Replies are paced and rate-limited, because one short request can name a whole cache, and tree repairs share the
    relay with them.
    """

    def __init__(self, endpoint: LocalNode, source_router: SourceRouting) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._source_router = source_router
        self._queue: deque[tuple[Route, AnyEvent, float]] = deque()
        self._replied_at: BoundedDict[tuple[NodeId, EventId], float] = BoundedDict(MAX_RECENT_REPLIES)

    def put(self, route: Route, event: AnyEvent, published_at: float) -> None:
        """Queue an event for `route[-1]`, at most once per gossip interval. A reply over a limit is dropped."""
        now = self._env.now()
        key = (route[-1], id_of(event))
        limiter = self._endpoint.limiter
        if limiter.enforced and now - self._replied_at.get(key, -math.inf) < self._endpoint.config.gossip_interval:
            return
        if withholds(self._endpoint, event):
            return
        if not limiter.enforced:
            self._send(route, event, published_at)
            return
        if len(self._queue) >= MAX_QUEUED_REPLIES or not limiter.allow("gossip_reply_bytes", cost=size_of(event)):
            self._endpoint.dropped("recovery_limit")
            return
        if not self._queue:
            self._env.call_later(0.0, self._send_batch)
        self._replied_at.put(key, now)
        self._queue.append((route, event, published_at))

    def _send(self, route: Route, event: AnyEvent, published_at: float) -> None:
        self._source_router.send(route, wire.GossipAnswer(age_of(published_at, self._env.now()), event))

    def _send_batch(self) -> None:
        sent_bytes = 0
        for _ in range(min(BATCH_EVENTS, len(self._queue))):
            route, event, published_at = self._queue.popleft()
            self._send(route, event, published_at)
            sent_bytes += size_of(event)
            if sent_bytes > BATCH_BYTES:
                break
        if self._queue:
            self._env.call_later(BATCH_INTERVAL, self._send_batch)


class GossipInterval:
    """The seconds between rounds. An adaptive interval grows while nothing is missing (section 5, after PlanetP)."""

    def __init__(self, base: float, adaptive: bool, rng: Random) -> None:
        self._base = self._current = base
        self._adaptive = adaptive
        self._rng = rng

    def next_delay(self) -> float:
        return self._current * self._rng.uniform(1 - JITTER, 1 + JITTER)

    def back_off(self) -> None:
        if self._adaptive:
            self._current = min(self._current * BACKOFF_FACTOR, self._base * MAX_BACKOFF)

    def reset(self) -> bool:
        """Restore the base interval, and return whether the interval was longer."""
        was_longer = self._current > self._base
        self._current = self._base
        return was_longer


class Gossip(Recovery):
    """Implements `Recovery`. A subclass adds `start_round`, `_resolve_loss` and its message handlers."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._endpoint = ctx.endpoint
        self._channels = ctx.channels
        self._source_router = ctx.source_router
        self._table = ctx.table
        self._seen = ctx.seen
        self._delivery = ctx.delivery
        self._env = env = ctx.endpoint.env
        self._config = config = ctx.endpoint.config
        self._local = ctx.endpoint.local.node
        self._rng = env.random
        self.cache = Cache(ctx.store, config.cache_lifetime, env.now)
        # Section 5 keeps local events longest, which would starve the other users of the store.
        ctx.store.evicts_transit_first = not config.backfill_window and "carrying" not in config.features()
        self._replies = ReplyQueue(ctx.endpoint, ctx.source_router)
        # Separate from `seen`: a recovered event must still be forwarded when it arrives over the tree.
        self._recovered = SeenEvents(env.now, True) if config.signatures else RecoveredEvents(env.now)
        self._interval = GossipInterval(config.gossip_interval, config.gossip_adaptive, env.random)
        self._timer: Timer | None = None
        self._idle = True  # no event was missing, here or elsewhere, since the last round
        rate = Rate(burst=MAX_MESSAGES, per_second=MAX_MESSAGES / config.gossip_interval)
        self._endpoint.limiter.configure("gossip_messages", Limit(per_neighbor=rate))
        self.routed_handlers = {wire.GossipAnswer: self._reply_received}

    def start_round(self) -> bool:
        """startGossipRound: send one gossip message, or return False if there is none to send."""
        raise NotImplementedError

    def _resolve_loss(self, event: AnyEvent) -> Loss | None:
        """Stop requesting an event. Return its loss, or None if the event was not requested."""
        raise NotImplementedError

    # ---- rounds ----
    def start(self) -> None:
        self._schedule_round()

    def _schedule_round(self) -> None:
        self._timer = self._env.call_later(self._interval.next_delay(), self._run_round)

    def _run_round(self) -> None:
        if self._idle:
            self._interval.back_off()
        self._idle = True
        self.start_round()
        self._schedule_round()

    def _reset_backoff(self) -> None:
        self._idle = False
        if self._interval.reset() and self._timer is not None:
            self._timer.cancel()
            self._schedule_round()

    # ---- input from the routing ----
    def process_event(
        self, event: AnyEvent, in_link: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        self._store(event, in_link is None or bool(clients), published_at)
        if clients and self._recovered.has(*key_of(event), published_at):
            self._env.record("duplicate", **record_fields(event), link=str(in_link))
            return event, []
        return event, clients

    def _store(self, event: AnyEvent, local: bool, published_at: float | None) -> None:
        if type(event) is wire.TaggedEvent and event.route:
            event = event._replace(route=())
        self.cache.add(event, local, published_at)

    # ---- gossip routing ----
    def _is_subscribed(self, key: bytes) -> bool:
        return any(map(self._table.is_local, self._related_patterns(key)))

    def _choose_links(self, key: bytes, route: Route) -> list[LinkId]:
        """Return links "towards one or more subscribers": one at random, and each other with probability 1/2."""
        hops = dict.fromkeys(hop for related in self._related_patterns(key) for hop in self._table.hops_of(related))
        links = [hop for hop in hops if type(hop) is LinkId and hop.other_end(self._local) not in route]
        if not links or len(route) >= MAX_ROUTE:
            return []
        first = links[int(self._rng.random() * len(links))]
        return [link for link in links if link is first or self._rng.random() < 0.5]

    def _pattern(self, key: bytes) -> Filter | None:
        return self._table.filter(key) if self._table.hops_of(key) else None

    def _related_patterns(self, key: bytes) -> list[bytes]:
        """Return the pattern and, with covering, the wider and narrower ones, whose subscribers share its events."""
        if self._config.forwarding != "covering" or (pattern := self._pattern(key)) is None:
            return [key]
        index = self._table.cover
        candidates = self._table.distinct() if index is None else index.wider(pattern)[0] + index.narrower(pattern)[0]
        others = (other for other in candidates if other.hash != key)
        return [key, *(other.hash for other in others if covers(pattern, other) or covers(other, pattern))]

    def _accept_gossip(self, link: LinkId, route: Route, digest: Digest) -> bool:
        if not is_valid_route_record(route, self._local, link.other_end(self._local)):
            self._endpoint.dropped("bad_route")
            return False
        return self._accept(route[-1], digest)

    def _accept(self, neighbor: NodeId, digest: Digest = ()) -> bool:
        """Return whether a message is within the limits, and count it as dropped otherwise."""
        if not self._endpoint.limiter.allow("gossip_messages", neighbor):
            self._endpoint.dropped("recovery_limit")
            return False
        if too_large(digest):
            self._endpoint.dropped("digest")
            return False
        return True

    # ---- replies ----
    def has_received(self, event_id: EventId, published_at: float | None = None) -> bool:
        """isReceived of figure 2. `published_at` (s) defaults to one cache lifetime ago."""
        published_at = self._env.now() - self._config.cache_lifetime if published_at is None else published_at
        cached = self.cache.published_at(event_id) is not None  # forged ids can displace it from the duplicate filters
        return cached or self._seen.contains(*event_id, published_at) or self._recovered.contains(*event_id)

    def _reply(self, route: Route, event: AnyEvent) -> None:
        self._reset_backoff()
        published_at = self.cache.published_at(id_of(event))
        self._replies.put(route, event, self._env.now() if published_at is None else published_at)

    def _reply_received(self, route: Route, message: wire.GossipAnswer) -> None:
        event = message.event
        if not isinstance(event, (wire.Event, wire.TaggedEvent)):
            self._endpoint.dropped("misplaced")
            return
        loss = self._resolve_loss(event)
        published_at = self._env.now() - message.age / 1000
        if self.has_received(id_of(event), published_at):
            self._endpoint.dropped("late")
        elif loss is None:
            self._endpoint.dropped("unsolicited")
        else:
            self._recovered.add_if_new(*key_of(event), published_at)
            event = event._replace(hop_count=min(event.hop_count + len(route) - 1, 255))
            self._store(event, True, published_at)
            fields = record_fields(event)
            seconds = round(self._env.now() - loss.detected_at, 6)
            self._env.record("event_recovered", **fields, received_from=route[0], rounds=loss.rounds, seconds=seconds)
            self._delivery.deliver_recovered(event, published_at)
