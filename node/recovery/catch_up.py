"""Requests backfill for subscriptions that reach into the past, because their client or its host was down.

Our addition. CATCH_UP spreads through the tree, and each broker backfills the link on which the request arrived. Only
the subscriber's broker keeps state: the tree may still be forming after a restart, so that broker repeats the request.
A repetition is cheap, because no event is offered twice over one link. Later merges have their own backfill.

Times are in seconds on the local clock.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.component import Component
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.interfaces import LocalNode, ManagedChannels
from roamcast.node.routing.strategy import MAX_HOPS, Strategy
from roamcast.node.routing.table import batches
from roamcast.node.types import LinkId
from roamcast.node.wire.events import age_of

BATCH_DELAY = 0.05  # Seconds that a request waits for the client's other subscriptions.
RETRY_INTERVAL = 4.0  # Seconds between two repetitions of a request.
REQUEST_TIME = 15.0  # Seconds for which a request is repeated.


class _Request(NamedTuple):
    since: float
    expires_at: float


class CatchUp(Component):
    """Sends and answers CATCH_UP. `subscriptions` returns the (hop, filter) pairs of the clients and devices."""

    def __init__(
        self,
        node: LocalNode,
        channels: ManagedChannels,
        routing: Strategy,
        subscriptions: Callable[[], Iterable[tuple[str, Filter]]],
    ) -> None:
        super().__init__()
        self._node = node
        self._env = node.env
        self._channels = channels
        self._routing = routing
        self._subscriptions = subscriptions
        self._requests: dict[Filter, _Request] = {}
        self._timer: Timer | None = None
        self._is_batching = False
        self.link_handlers = {wire.CatchUp: self._request_received}

    def request(self, filters: Collection[Filter], since: float) -> None:
        """Ask the other nodes for the matching events that were published from `since` on."""
        self._routing.extend_repair(since)
        for subscription in filters:
            earlier = self._requests.get(subscription)
            start = since if earlier is None else min(since, earlier.since)
            self._requests[subscription] = _Request(start, self._env.now() + REQUEST_TIME)
        self._send_soon()

    def link_gained(self, link: LinkId) -> None:
        if self._requests:
            self._send_soon()

    def _send_soon(self) -> None:
        if not self._is_batching:
            self._is_batching = True
            if self._timer is not None:
                self._timer.cancel()
            self._timer = self._env.call_later(BATCH_DELAY, self._send)

    def _send(self) -> None:
        now = self._env.now()
        subscribed = {subscription for _, subscription in self._subscriptions()}
        self._requests = {
            subscription: request
            for subscription, request in self._requests.items()
            if request.expires_at >= now and subscription in subscribed
        }
        for batch in batches(self._requests):
            since = min(self._requests[subscription].since for subscription in batch)
            self._forward(wire.CatchUp(batch, age_of(since, now), 0), None)
        self._is_batching = False
        self._timer = self._env.call_later(RETRY_INTERVAL, self._send) if self._requests else None

    def _request_received(self, link: LinkId, message: wire.CatchUp) -> None:
        if link not in self._routing.links:
            self._node.dropped("dead_link")
        elif self._node.limiter.allow("catch_up_requests", link.other_end(self._node.local.node)):
            since = self._env.now() - min(message.since / 1000, self._node.config.backfill_window)
            self._routing.extend_repair(since)
            self._routing.backfill(link, message.filters, since)
            if message.hop_count < MAX_HOPS:
                self._forward(message._replace(hop_count=message.hop_count + 1), link)

    def _forward(self, message: wire.CatchUp, in_link: LinkId | None) -> None:
        """Skip the links whose queues are full. A repetition will reach them."""
        links = [link for link in self._routing.links if link != in_link and self._channels.accepts_control(link)]
        if links:
            self._channels.send(links, message)
