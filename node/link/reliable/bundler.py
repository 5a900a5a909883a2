"""Sending on a busy channel: paced broadcasts, each of which carries the segments and ACKs of several links.

When two hidden terminals collide, their radios retry unicasts after a back-off that is shorter than a frame, and so
collide again. On a busy channel these retries take most of the airtime. A broadcast costs one frame whatever happens,
and the channel repeats lost segments at a better time. It also shows every neighbor that the sender is alive.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from roamcast.node import wire
from roamcast.node.interfaces import Radio
from roamcast.node.link.airtime import broadcast_cost
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.link.reliable.channel import Channel
from roamcast.node.link.reliable.segment import (
    ACK_BYTES,
    MAX_BATCH_BYTES,
    MAX_RECIPIENTS,
    RECIPIENT_BYTES,
    Segment,
    aggregate_bytes,
)
from roamcast.node.types import NodeId
from roamcast.node.util.ratelimit import Rate, TokenBucket

JITTER = 0.005  # s, because the receivers of one broadcast would otherwise forward it together (RFC 5148)
AGGREGATION_TIME = 0.03  # s after a bundle that was less than half full
# In multiples of the last bundle's airtime. The first applies at 50 % loss, and is divided by the number of links.
LOSS_PAUSE = 24
MAX_PAUSE = 16
# A node cannot detect that its backfill collides with fresh events at a neighbor, so backfill gets a fixed share
# while fresh events are around.
BACKFILL_SHARE = 0.04
BACKFILL_BURST = 0.02  # s of airtime

Recipients = list[tuple[NodeId, int, int]]  # node, link token, sequence number


class Bundler:
    """Sends for those of a node's channels that are marked as `bundled`."""

    def __init__(
        self,
        endpoint: Radio,
        channels: Collection[Channel],
        monitor: CongestionMonitor,
        on_sent: Callable[[Channel], None],
    ) -> None:
        """`channels` is a live view. `on_sent` is called for each channel that had a segment in a bundle."""
        self._endpoint = endpoint
        self._env = endpoint.env
        self._rate = endpoint.config.base_rate
        self._channels = channels
        self._monitor = monitor
        self._on_sent = on_sent
        self._max_bytes = aggregate_bytes(self._rate)
        self._backfill = TokenBucket(Rate(BACKFILL_BURST, BACKFILL_SHARE), self._env.now())
        self._fresh_load = CongestionMonitor(self._rate)
        self._scheduled = False
        self._resume_at = 0.0

    def count_fresh(self, size: int) -> None:
        """Count a fresh event of `size` bytes that this node sends or hears."""
        self._fresh_load.count(size)
        self._fresh_load.is_busy(self._env.now())  # ends the measuring interval in time

    def schedule(self) -> None:
        """Send a bundle as soon as the pacing allows."""
        if not self._scheduled:
            self._scheduled = True
            delay = self._resume_at - self._env.now()
            self._env.call_later(delay if delay > 0 else JITTER * self._env.random.random(), self._send)

    def _send(self) -> None:
        self._scheduled = False
        now = self._env.now()
        channels = [channel for channel in self._channels if channel.bundled and not channel.closed]
        messages, size, served = self._take_segments(channels, now)
        due = [channel for channel in channels if channel.ack_now]
        if not messages and not due:
            if any(channel.peek() for channel in channels):  # backfill, waiting for its share
                self.schedule()
            return
        repeated = [channel for channel in channels if channel.ack_repeats and not channel.ack_now]
        messages += [channel.take_ack(now) for channel in (due + repeated)[: (MAX_BATCH_BYTES - size) // ACK_BYTES]]
        self._endpoint.broadcast(*messages)
        self._monitor.count(size)
        for channel in served:
            self._on_sent(channel)
        more = any(channel.ack_now or channel.peek() for channel in channels)
        self._resume_at = now + self._pause(size, served, len(channels), more) * self._env.random.uniform(0.5, 1.5)
        if more:
            self.schedule()

    def _take_segments(self, channels: list[Channel], now: float) -> tuple[list[wire.Message], int, list[Channel]]:
        """Return the most urgent segments that fit a bundle, a bound of their size, and their channels."""
        taken: dict[Segment, Recipients] = {}
        served: dict[Channel, None] = {}
        size = 0
        competing = not self._fresh_load.was_quiet(now)
        spare = not competing or self._backfill.available(now) > 0
        heads = {channel: head for channel in channels if (head := channel.peek(spare))}
        while heads:
            # A further recipient of a segment in the bundle costs almost nothing.
            channel = min(heads, key=lambda one: (heads[one].segment not in taken, heads[one].priority))
            segment = heads[channel].segment
            if segment in taken:
                added = RECIPIENT_BYTES
                fits = size + added <= MAX_BATCH_BYTES - ACK_BYTES and len(taken[segment]) < MAX_RECIPIENTS
            else:
                added = segment.max_size(1)
                fits = size + added <= self._max_bytes or not taken
            if not fits:
                break
            if sent := channel.lost.pop(0) if channel.lost else channel.take_next():
                channel.on_sent(sent, now, broadcast=True)
                taken.setdefault(segment, []).append((channel.peer, channel.link.link_token, sent.sequence))
                served[channel] = None
                size += added
            else:
                if competing and not channel.backlog.events:
                    self._backfill.consume(8 * channel.backlog.backfill[0].size / self._rate, now)
                channel.advance_backlog(now)
            if head := channel.peek(spare):
                heads[channel] = head
            else:
                del heads[channel]
        return [segment.to_message(tuple(recipients)) for segment, recipients in taken.items()], size, list(served)

    def _pause(self, size: int, served: list[Channel], links: int, more: bool) -> float:
        """Return the mean time (s) until the next bundle.

        The rate falls as the loss rises, as in TFRC (RFC 5348). Frames collide at a busy receiver, so its neighbors
        slow down while the receiver itself does not: this is the backpressure that lets it drain its backlog.
        """
        loss = sum([channel.broadcast_loss for channel in served]) / max(len(served), 1)
        retries = loss / max(1 - loss, 1e-3)
        pause = broadcast_cost(size, self._rate) * (1 + min(LOSS_PAUSE * retries**2 / links, MAX_PAUSE))
        if served and not more and 2 * size < self._max_bytes:
            return max(pause, AGGREGATION_TIME)
        return pause
