"""The queue of cached events that other brokers have requested.

Source: costa-epidemic-reliability, section 4 (missing events are sent out of band). Replies are paced and
rate-limited, because one short request can name a whole cache, and tree repairs share the relay with them.
"""

import math
from collections import deque

from roamcast.node import wire
from roamcast.node.core.base.interfaces import LocalNode, SourceRouting
from roamcast.node.core.base.selfishness import withholds
from roamcast.node.types import EventId, NodeId, Route
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, age_of, id_of, size_of

MAX_QUEUED_REPLIES = 512
MAX_RECENT_REPLIES = 4096
BATCH_EVENTS = 8
BATCH_BYTES = 16384
BATCH_INTERVAL = 0.02  # s


class ReplyQueue:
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
