"""Collects the devices' status at a gateway, for as long as the laptop asks for it.

The gateway floods a poll, and each answer returns by unicast along the reverse path, like a route reply in AODV
(RFC 3561, section 6.6). The poll's nonce dates the answers without a common clock, and excludes replayed ones.
"""

import math
import os
import random
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import trio

from roamcast.extensions.deployment.fleet.management.endpoint import NONCE_BYTES, Endpoint, Poll, Status
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket

WATCH_TIME = 3.0  # s of polling after the laptop's last request
URGENT_INTERVAL = 1.0  # s between polls for the WATCH_TIME after an urgent request, for whose answers the user waits
JITTER = 0.05  # s before a poll is forwarded (RFC 5148)
POLL_RATE = Rate(burst=16, per_second=2)  # of the polls that a device follows
MAX_POLLS = 64  # remembered
MAX_DEVICES = 1024


def poll_interval(devices: int) -> float:
    """Return the s between two polls. A larger fleet is polled less often, to limit the airtime."""
    return max(4.0, devices / 2)


class Answer(NamedTuple):
    """The latest status of a device."""

    polled_at: float  # s, on trio's clock
    hops: int
    report: bytes


class Collection:
    """One device's part in the collection. `sample` returns its own report."""

    def __init__(self, endpoint: Endpoint, sample: Callable[[], Awaitable[bytes]], interval: float) -> None:
        self.answers: BoundedDict[int, Answer] = BoundedDict(MAX_DEVICES)
        self._endpoint = endpoint
        self._sample = sample
        self._interval = interval
        self._own_polls: BoundedDict[bytes, float] = BoundedDict(MAX_POLLS)  # their times
        # The next hop to the gateway, and the devices whose answers have been forwarded.
        self._routes: BoundedDict[bytes, tuple[str, set[int]]] = BoundedDict(MAX_POLLS)
        self._bucket = TokenBucket(POLL_RATE, trio.current_time())
        self._polled_at = -math.inf
        self._deferred_at = -math.inf  # to a gateway with a lower id
        self._watched_until = -math.inf
        self._urgent_until = -math.inf
        self._watched = trio.Event()

    def watch(self, is_urgent: bool = False) -> None:
        """Act as a gateway for the next WATCH_TIME."""
        self._watched_until = trio.current_time() + WATCH_TIME
        if is_urgent:
            self._urgent_until = self._watched_until
        self._watched.set()

    async def run(self) -> None:
        """Send the polls, until cancelled."""
        while True:
            now = trio.current_time()
            interval = URGENT_INTERVAL if now < self._urgent_until else self._interval
            next_poll = max(self._polled_at + interval, self._deferred_at + 1.5 * interval)
            if now > self._watched_until:
                next_poll = math.inf
            if now < next_poll:
                self._watched = trio.Event()
                with trio.move_on_at(next_poll):
                    await self._watched.wait()
            else:
                self._polled_at = now
                self._own_polls.put(nonce := os.urandom(NONCE_BYTES), now)
                self._endpoint.send(Poll(self._endpoint.device, nonce))

    async def on_poll(self, poll: Poll, address: str) -> None:
        """Forward and answer the first copy of a poll."""
        now = trio.current_time()
        if poll.gateway == self._endpoint.device or poll.nonce in self._routes or not self._bucket.try_consume(1, now):
            return
        self._routes.put(poll.nonce, (address, set()))
        if poll.gateway < self._endpoint.device:  # one gateway per partition is enough
            self._deferred_at = now
        await trio.sleep(random.uniform(0, JITTER))
        self._endpoint.send(poll)
        with trio.move_on_after(2 * self._interval):
            self._endpoint.send(Status(poll.nonce, self._endpoint.device, 1, await self._sample()), address)

    def on_status(self, status: Status) -> None:
        """Keep an answer to an own poll, or forward an answer to another gateway's."""
        if (polled_at := self._own_polls.get(status.nonce)) is not None:
            if status.device not in self.answers or polled_at > self.answers[status.device].polled_at:
                self.answers.put(status.device, Answer(polled_at, status.hops, status.report))
        elif status.nonce in self._routes:
            next_hop, forwarded = self._routes[status.nonce]
            if status.device not in forwarded and len(forwarded) < MAX_DEVICES:
                forwarded.add(status.device)
                self._endpoint.send(status._replace(hops=status.hops + 1), next_hop)
