"""Paces the requests of all streams of a node, so that backlogs yield to fresh events. Times are in seconds.

Each request waits for the recovery budget, which pays for a reply once it arrives. The budget knows only the channel
around the subscriber. For the rest of the path, a growing round trip is the sign to send less, as in LEDBAT (RFC 6817).

A stream has at most one *transfer*. A *probe* sends a single request, and becomes an ordinary transfer if it gets a
reply or the stream asks for a fetch. An ordinary transfer repeats its requests until the stream is no longer behind, or
PATIENCE has run out. Probes are speculative recovery. The first reply closes all open requests of its transfer. Even
a reply that is too late to count tells the round trip, so that the next request waits long enough for its own.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.congestion import clamp
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.environment import Timer
from roamcast.node.layers.durable.fetcher import Request
from roamcast.node.layers.durable.log_server import MAX_BATCH_BYTES
from roamcast.node.layers.durable.stream import Stream
from roamcast.node.util.containers import BoundedDict

# A batch may hold at least this many bytes, so that an event of one datagram needs one request. Batches also start at
# this size, and grow by it.
MIN_BATCH_BYTES = 1200
# A batch should take at most this many seconds, since fresh events may queue behind it. The batches grow while they are
# faster, and halve otherwise.
TARGET_ROUND_TRIP = 0.1
# The next request follows a reply after at least this many seconds, so that a backlog never keeps the node or the
# channel busy without a break.
MIN_PAUSE = 0.01
# The pause is as long as the last round trip, up to this many seconds, so that one very late reply cannot stall all
# streams.
MAX_PAUSE = 2.0
# An unanswered request holds up the other streams for this many seconds, which is three times the target round trip.
TURN_TIME = 0.3
# A stream keeps its turn for this many batches. Its fresh events wait for its whole backlog, so backlogs that end one
# after the other delay fewer events than backlogs that all end together.
TURN_BATCHES = 8
# An unanswered request is repeated after these numbers of seconds, and the last one repeats. The delay doubles because
# congestion may be the cause.
RETRY_DELAYS = (1.0, 2.0, 4.0, 8.0)
# This many requests of a transfer stay open, because a slow route can take longer than several of those delays.
OPEN_REQUESTS = len(RETRY_DELAYS) + 1
# Requests continue for this many seconds after the publisher has last shown that the stream is behind. That is just
# over the interval between heartbeats, so the requests to a present publisher do not stop.
PATIENCE = 16.0
# On a loaded channel, the routing fills a hole more slowly, and at a lower cost than a request. A request then waits
# this many seconds, or half of the subscriber's wait.
LOADED_DELAY = 6.0
# A channel counts as loaded if it is busy for this share of the time around the node.
LOADED_SHARE = 0.3
# A stream that holds events waits for the budget at most this many seconds. It then sends a request for the smallest
# batch free of charge, since on a full channel the budget would keep events that have arrived waiting for a minute.
MAX_BUDGET_WAIT = 2.0
# A request and an empty reply are priced at this many bytes each, which is about their encoded size.
MESSAGE_BYTES = 80


def request_airtime(load: ChannelLoad, request: wire.LogRequest) -> float:
    """Return the airtime (s) of a request on one hop."""
    return load.unicast_airtime(MESSAGE_BYTES + len(request.filters))


@dataclass
class _Transfer:
    due_at: float
    expires_at: float
    is_probe: bool = False  # only the next heartbeat repeats the request
    has_backlog: bool = False
    is_free: bool = False  # the latest request has not waited for the budget
    failures: int = 0
    batches: int = 0  # that have advanced the stream
    max_bytes: int = MIN_BATCH_BYTES
    round_trip: float = 0.0  # of the latest reply
    requests: BoundedDict[int, Request] = field(default_factory=lambda: BoundedDict(OPEN_REQUESTS))  # by number
    routed: set[int] = field(default_factory=set)  # the open requests that did not wait for a route

    def timeout(self) -> float:
        """Return how long the next request waits for its reply."""
        backoff = RETRY_DELAYS[min(self.failures, len(RETRY_DELAYS) - 1)]
        return clamp(2 * self.round_trip, backoff, RETRY_DELAYS[-1])

    def expects_reply(self, now: float) -> bool:
        """Return whether a request has left so lately that its reply may be on its way."""
        patience = max(self.round_trip, TARGET_ROUND_TRIP)
        return any(number in self.routed and now - one.sent_at < patience for number, one in self.requests.items())

    def keeps_turn(self) -> bool:
        """Return whether the next request goes before those of other streams."""
        return not self.failures and self.batches % TURN_BATCHES != 0


def _rank(stream: Stream, transfer: _Transfer) -> tuple[bool, bool, float]:
    """Return the key by which due transfers take their turns. Those for which events wait go before the others."""
    return not transfer.keeps_turn(), not stream.holds_events(), transfer.due_at


class FetchScheduler:
    """Sends one request at a time. Requests without a route wait together, so that one route discovery serves them all.

    `send` returns False for a request that waits for a route. `subscriber_count` returns the number of nodes with
    durable subscribers.
    """

    def __init__(
        self,
        node: LocalNode,
        send: Callable[[wire.LogRequest], bool],
        budget: RecoveryBudget,
        subscriber_count: Callable[[], int],
    ) -> None:
        self._env = node.env
        self._local = node.local.node
        self._send = send
        self._budget = budget
        self._subscriber_count = subscriber_count
        self._transfers: dict[Stream, _Transfer] = {}
        self._free_at = -math.inf
        self._timer: Timer | None = None
        self._budget_timer: Timer | None = None  # runs while a turn is awaited

    def add(self, stream: Stream, delay: float) -> None:
        """Fetch for a stream after a delay, for as long as the stream is behind and its publisher seems reachable."""
        now = self._env.now()
        transfer = self._transfers.get(stream)
        # A probe that still waits for the budget is replaced.
        if transfer is not None and (transfer.requests or not transfer.is_probe):
            transfer.expires_at = now + PATIENCE
            transfer.is_probe = False
        else:
            if any(transfer.has_backlog for transfer in self._transfers.values()):
                # The backlog has probably collided with a broadcast, and would also collide with its repair. Do not
                # wait for that repair.
                delay = 0.0
            elif delay and self._budget.load.neighborhood().total() >= LOADED_SHARE:
                delay = min(LOADED_DELAY, stream.max_wait / 2)
            self._transfers[stream] = _Transfer(now + delay, now + PATIENCE)
            self._schedule()

    def heartbeat_received(self, stream: Stream) -> None:
        """Use the fresh route of a heartbeat: retry a request, or probe a publisher that has no link for the stream.

        Most probes find nothing, and their number grows with the square of the hosts, so they count as speculative.
        A probe waits for that budget, because a restart triggers the heartbeats of all publishers at once.
        """
        now = self._env.now()
        transfer = self._transfers.get(stream)
        if transfer is None and stream.is_behind():
            self._transfers[stream] = _Transfer(now, now + PATIENCE, is_probe=True)
        elif transfer is not None and transfer.failures > 1:
            transfer.failures = 0
            transfer.due_at = now
        self._schedule()

    def hurry(self, stream: Stream) -> None:
        """Send a stream's next request now, unless a reply may be on its way. Earlier failures no longer count."""
        now = self._env.now()
        transfer = self._transfers.get(stream)
        if transfer is None or transfer.expects_reply(now):
            return
        if transfer.requests:  # the lost one holds up no other stream
            self._free_at = min(self._free_at, now)
        transfer.failures = 0
        transfer.due_at = now
        transfer.expires_at = now + PATIENCE
        self._schedule()

    def cancel(self, stream: Stream) -> None:
        self._transfers.pop(stream, None)

    def reply_received(self, reply: wire.LogReply, uptime: float) -> None:
        """Pass a reply to the stream that waits for it, if any. `uptime` is the host's."""
        for stream, transfer in self._transfers.items():
            if reply.request in transfer.requests and stream.cursor.publisher == reply.publisher:
                break
        else:
            return
        now = self._env.now()
        request = transfer.requests[reply.request]
        round_trip = now - request.sent_at
        # The wait for a route is no sign of congestion.
        transfer.round_trip = round_trip if reply.request in transfer.routed else 0.0
        if (request.message.position is None or reply.needs_deadline) and round_trip > request.timeout:
            # On the request's arrival, the subscriptions may have been older than the request said. The reply could
            # then skip events.
            return
        transfer.requests.clear()
        transfer.routed.clear()
        self._charge(stream, transfer, self._budget.load.unicast_airtime(len(wire.encode_message(reply))))
        self._free_at = now + clamp(transfer.round_trip, MIN_PAUSE, MAX_PAUSE)
        if transfer.round_trip > TARGET_ROUND_TRIP:
            transfer.max_bytes = max(transfer.max_bytes // 2, MIN_BATCH_BYTES)
        else:
            transfer.max_bytes = min(transfer.max_bytes + MIN_BATCH_BYTES, MAX_BATCH_BYTES)
        transfer.failures = 0
        transfer.is_probe = False
        transfer.has_backlog = not reply.is_last
        if stream.reply_received(request, reply, uptime):
            transfer.batches += 1
            transfer.due_at = now
            transfer.expires_at = now + PATIENCE
        if not stream.is_behind():
            self.cancel(stream)
        self._schedule()

    def _charge(self, stream: Stream, transfer: _Transfer, airtime: float) -> None:
        if stream.cursor.publisher != self._local and not transfer.is_free:
            self._budget.charge(airtime)

    def _schedule(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._transfers:
            due_at = max(min(transfer.due_at for transfer in self._transfers.values()), self._free_at)
            delay = max(due_at - self._env.now(), 0.0)
            self._timer = self._env.call_later(delay, self._await_turn)

    def _await_turn(self) -> None:
        if self._budget_timer is None:
            self._budget_timer = self._env.call_later(MAX_BUDGET_WAIT, partial(self._send_next, is_free=True))
        self._budget.request(self._send_next)

    def _send_next(self, is_free: bool = False) -> None:
        if self._budget_timer is not None:
            self._budget_timer.cancel()
            self._budget_timer = None
        now = self._env.now()
        due = []
        for stream, transfer in list(self._transfers.items()):
            if not stream.is_behind() or now > transfer.expires_at:
                self.cancel(stream)
            elif transfer.due_at <= now + MIN_PAUSE and (not is_free or stream.holds_events()):
                if transfer.is_probe and not self._budget.may_speculate():
                    transfer.due_at = now + RETRY_DELAYS[0]
                else:
                    due.append((stream, transfer))
        if due and now + MIN_PAUSE >= self._free_at:
            self._request(*min(due, key=lambda pair: _rank(*pair)), is_free)
        self._schedule()

    def _request(self, stream: Stream, transfer: _Transfer, is_free: bool) -> None:
        now = self._env.now()
        is_retry = transfer.failures > 0
        transfer.is_free = is_free
        if is_retry or is_free:
            transfer.max_bytes = MIN_BATCH_BYTES
        number = self._env.random.getrandbits(32)
        delay = transfer.timeout()
        request = stream.request(self._local, number, transfer.max_bytes, delay, has_room=not is_free)
        transfer.requests.put(number, request)
        transfer.routed.intersection_update(transfer.requests)
        transfer.due_at = now + delay * self._env.random.uniform(0.75, 1.0)
        transfer.failures += 1
        if transfer.is_probe:
            transfer.expires_at = transfer.due_at - 2 * MIN_PAUSE
            # The requests of others cannot be overheard, so this one counts as if every subscriber's node sent it.
            load = self._budget.load
            airtime = stream.hops * (request_airtime(load, request.message) + load.unicast_airtime(MESSAGE_BYTES))
            self._budget.charge_speculative(airtime * self._subscriber_count())
        if self._send(request.message._replace(is_retry=is_retry)):
            self._charge(stream, transfer, request_airtime(self._budget.load, request.message))
            self._free_at = now + TURN_TIME
            transfer.routed.add(number)
