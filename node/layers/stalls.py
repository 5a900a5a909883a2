"""Stall detection: notices a broken link by the events that stop flowing over it (the setting `stall_detection`).

Our addition. The papers wait for a missing beacon, which takes most of a break's time. Times are in seconds.

Of the two ends of a link, only the child or the roaming client can replace it. We call that end the *seeker*.

1. A sender knows when its event's acknowledgement is due. The link has stalled if the peer stays silent. It asks for a
   prompt ACK where that costs little, because the ACK would travel alone anyway, where a break is likely, or
   within a regular stream on a quiet channel. Each unicast to a departed peer holds up the radio.
2. A seeker that receives a steady stream knows when the next event is due. The link has stalled if nothing comes.
3. The other end broadcasts STALLED, and its neighbors repeat that for the seeker, which is out of its own range.

A stall is only a suspicion: the repair or the keepalive probes the link, and decides. An idle link costs nothing.
On a busy channel, queues explain a short silence, so the layer waits for beacons there.
"""

import math
from collections.abc import Callable
from functools import partial
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Broadcaster, Neighborhood
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.reliable.channels import PROMPT_ACK_DELAY
from roamcast.node.core.link.unicast.relay import urgent_timeout
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.ratelimit import Rate, TokenBucket

# An ACK probably travels alone if a link's events are this many times `ack_delay` apart on average.
SPARSE_GAP: Final = 5.0
# Within a regular stream, a sender asks again after this many seconds. Less would notice a break sooner, for more ACKs.
ACK_SPACING: Final = 0.03
# A perfectly regular stream has stopped after this multiple of its gap.
GAP_FACTOR: Final = 1.5
# Each gap has this weight in the mean, like a round trip in TCP.
GAP_GAIN: Final = 1 / 8
# The longest gap fades by this factor with each event, so that an outage is soon forgotten.
GAP_DECAY: Final = 0.94
# A gap counts up to this many seconds, for the same reason.
MAX_GAP: Final = 1.0
# Events that are less than this many seconds apart count as one, since they have probably shared a datagram.
MIN_GAP: Final = 0.001
# A link stalls at most at this rate, per second. That bounds the probes of a weak link, or of a stream that comes in
# bursts.
STALL_RATE: Final = Rate(burst=3, per_second=0.1)
# Neighbors repeat STALLED within this many of its waits for a reply, so that they can hear each other first.
REPEAT_SPREAD: Final = 0.5
# A neighbor cancels its repetition after this many others, one of which has probably reached the seeker.
ENOUGH_REPEATS: Final = 2


class _Gaps:
    """The gaps between the events in one direction of a link."""

    def __init__(self) -> None:
        self.last_at = -math.inf
        self.mean = self.longest = MAX_GAP

    def add(self, now: float) -> None:
        gap = min(now - self.last_at, MAX_GAP)
        self.last_at = now
        if gap >= MIN_GAP:
            self.mean += GAP_GAIN * (gap - self.mean)
            self.longest = max(gap, GAP_DECAY * self.longest)

    def is_sparse(self, min_gap: float, now: float) -> bool:
        return self.mean >= min_gap or now - self.last_at >= MAX_GAP

    def patience(self) -> float:
        """Return the silence that is unusual for this stream. That grows quickly with its irregularity."""
        irregularity = max(self.longest / self.mean, 1.0)
        return GAP_FACTOR * self.longest * irregularity


class _Flow:
    """The timing of the events on one link."""

    def __init__(self, link: LinkId, peer: NodeId, now: float) -> None:
        self.link = link
        self.peer = peer
        self.sent = _Gaps()
        self.received = _Gaps()
        self.asked_at = -math.inf  # for a prompt ACK
        self.ack_due_at = -math.inf  # when the latest timer checks for an ACK
        self.is_awaited = False  # a timer waits for the stream's next event
        self.stalls = TokenBucket(STALL_RATE, now)


class StallDetection(Layer):
    """Watches all channels of a broker or roaming client.

    `is_seeker(link)` returns whether this node would have to replace the link. `on_stall(link)` tests it.
    """

    def __init__(
        self,
        node: Broadcaster,
        neighbors: Neighborhood,
        monitor: CongestionMonitor,
        is_seeker: Callable[[LinkId], bool],
        on_stall: Callable[[LinkId], None],
    ) -> None:
        super().__init__()
        self._node = node
        self._env = node.env
        self._local = node.local.node
        self._neighbors = neighbors
        self._monitor = monitor
        self._is_seeker = is_seeker
        self._on_stall = on_stall
        self._ack_delay = node.config.ack_delay
        self._beacon_interval = node.config.hello_interval
        self._flows: dict[LinkId, _Flow] = {}
        self._repeats: dict[LinkId, int] = {}  # heard from others, while this node's own waits
        self.hop_handlers = {wire.Stalled: self._on_stalled}

    def _reply_time(self) -> float:
        """Return how long a peer that is present may take to reply."""
        return urgent_timeout(self._node.config.base_rate, self._monitor, self._env.now())

    def _note_timer(self, due_at: float) -> None:
        """Learn from a late timer that this host pauses. Its neighbors are probably no better."""
        now = self._env.now()
        self._monitor.sample_pause(now - due_at, now)

    def channel_closed(self, link: LinkId) -> None:
        self._flows.pop(link, None)

    def _flow_of(self, link: LinkId) -> _Flow:
        flow = self._flows.get(link)
        if flow is None:
            flow = _Flow(link, link.other_end(self._local), self._env.now())
            self._flows[link] = flow
        return flow

    # ---- step 1: the sender
    def asks_for_ack(self, link: LinkId) -> bool:
        now = self._env.now()
        flow = self._flow_of(link)
        is_watched = not self._monitor.is_busy(now)
        asks = is_watched and self._is_worth_asking(flow, now)
        flow.sent.add(now)
        if asks:
            flow.asked_at = now
            self._await_ack(flow, PROMPT_ACK_DELAY, now)
        elif is_watched and now >= flow.ack_due_at:
            self._await_ack(flow, self._ack_delay, now)
        return asks

    def _is_worth_asking(self, flow: _Flow, now: float) -> bool:
        if now - flow.sent.last_at >= self._ack_delay:
            min_gap = SPARSE_GAP * self._ack_delay
            is_sparse = flow.sent.is_sparse(min_gap, now) and flow.received.is_sparse(min_gap, now)
            return is_sparse or self._has_session(flow)
        is_due = now - flow.asked_at >= ACK_SPACING and flow.sent.patience() < self._ack_delay
        return is_due and self._monitor.was_quiet(now)

    def _has_session(self, flow: _Flow) -> bool:
        return flow.peer not in self._neighbors.two_way

    def _await_ack(self, flow: _Flow, ack_delay: float, now: float) -> None:
        timeout = ack_delay + self._reply_time() + self._monitor.timeout(now)
        flow.ack_due_at = now + timeout
        self._env.call_later(timeout, partial(self._check_ack, flow, now, flow.ack_due_at))

    def _check_ack(self, flow: _Flow, sent_at: float, due_at: float) -> None:
        self._note_timer(due_at)
        if self._neighbors.heard_at(flow.peer) <= sent_at:
            self._stall(flow)

    # ---- step 2: the receiver of a stream
    def data_received(self, link: LinkId) -> None:
        flow = self._flow_of(link)
        flow.received.add(self._env.now())
        if not flow.is_awaited and flow.received.patience() < self._beacon_interval and self._is_seeker(link):
            flow.is_awaited = True
            self._check_stream(flow, self._env.now())

    def _check_stream(self, flow: _Flow, due_at: float) -> None:
        self._note_timer(due_at)
        now = self._env.now()
        stream = flow.received
        was_due_at = stream.last_at + stream.longest
        deadline = max(stream.last_at + stream.patience(), was_due_at + self._reply_time())
        if deadline - now > 1e-9:
            self._env.call_later(deadline - now, partial(self._check_stream, flow, deadline))
            return
        flow.is_awaited = False
        if self._neighbors.heard_at(flow.peer) <= was_due_at and not self._monitor.is_busy(now):
            self._stall(flow)

    def _stall(self, flow: _Flow) -> None:
        if flow.link not in self._flows or not flow.stalls.try_consume(1, self._env.now()):
            return
        if not self._is_seeker(flow.link):  # first, because the radio's retries of a probe would hold it up
            self._node.broadcast(wire.Stalled(self._local, flow.peer, flow.link.link_token, self._has_session(flow)))
        self._on_stall(flow.link)

    # ---- step 3: telling the seeker
    def _on_stalled(self, sender: Peer, message: wire.Stalled) -> None:
        if message.origin in (message.node, self._local):
            return
        link = LinkId.between(message.origin, message.node, message.link_token)
        is_repeated = sender.node != message.origin
        if message.node == self._local:
            if is_repeated and link in self._flows and self._is_seeker(link):
                self._told(self._flows[link])
        elif link in self._repeats:
            self._repeats[link] += 1
        elif not is_repeated and self._may_reach(message) and self._node.limiter.allow("stall_notices"):
            self._repeats[link] = 0
            delay = self._env.random.uniform(0.0, REPEAT_SPREAD * self._reply_time())
            self._env.call_later(delay, partial(self._repeat, link, message))

    def _told(self, flow: _Flow) -> None:
        has_heard_origin = self._env.now() - self._neighbors.heard_at(flow.peer) < self._reply_time()
        if not has_heard_origin:
            self._on_stall(flow.link)

    def _may_reach(self, message: wire.Stalled) -> bool:
        neighbors = self._neighbors.two_way
        return message.origin in neighbors and (message.is_device or message.node in neighbors)

    def _repeat(self, link: LinkId, message: wire.Stalled) -> None:
        if self._repeats.pop(link) < ENOUGH_REPEATS:
            self._node.broadcast(message)
