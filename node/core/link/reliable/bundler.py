"""Sending on a busy channel: paced broadcasts, each of which carries the segments and ACKs of several links.

When two hidden terminals collide, their radios retry unicasts after a back-off that is shorter than a frame, and so
collide again. On a busy channel these retries take most of the airtime. A broadcast costs one frame whatever happens,
and the channel repeats lost segments at a better time. It also shows every neighbor that the sender is alive.

A backlog of several datagrams leaves in bursts (bursts.py). Where unicasts are much faster than broadcasts, the bundler
sends only these, as unicasts.

The bundler is *idle*, or has one timer for its next bundle or burst. It waits for the end of the neighbors' bursts and
of its own pause, but skips the pause when it has the turn. Bundling changes only when and how a segment is sent, so a
channel can start or cease to be bundled at any time.
"""

from collections.abc import Callable, Collection
from typing import Final, NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.airtime import broadcast_cost, broadcasts_are_fast, unicast_cost
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.reliable.bursts import BURST_BYTES, Turns
from roamcast.node.core.link.reliable.channel import Channel
from roamcast.node.core.link.reliable.segment import (
    ACK_BYTES,
    MAX_BATCH_BYTES,
    MAX_FRAGMENT_BYTES,
    MAX_RECIPIENTS,
    RECIPIENT_BYTES,
    Segment,
    aggregate_bytes,
    fragment_room,
)
from roamcast.node.environment import Timer
from roamcast.node.types import NodeId

# A bundle is delayed at random by up to this many seconds, because the receivers of one broadcast would otherwise
# forward it together (RFC 5148).
JITTER = 0.005
# After a bundle that was less than half full, the next one waits about this many seconds for more segments. That trades
# latency for fewer frames on a busy channel.
AGGREGATION_TIME = 0.03
# At 50 % loss, a node with one link pauses for this many airtimes of its last bundle. The pause is divided by the
# number of links. The value is empirical: a shorter pause causes more collisions, and a longer one leaves the channel
# idle.
LOSS_PAUSE = 24
# A pause lasts at most this many airtimes of the last bundle, so that a lossy link still makes progress.
MAX_PAUSE = 16
# A backlog of more than this many bytes starts a burst, because it needs more than one datagram.
MIN_BURST_BYTES: Final = wire.MAX_BODY
# The header of a datagram takes this many bytes, which the announced duration of a burst must include.
HEADER_BYTES: Final = wire.overhead()

type Recipients = list[tuple[NodeId, int, int]]  # node, link token, sequence number


class Bundle(NamedTuple):
    destination: NodeId | None  # None for a broadcast
    messages: list[wire.Message]
    size: int  # bytes, at most, of its segments
    airtime: float  # s
    served: list[Channel]  # those with a segment in it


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
        self._base_rate = endpoint.config.base_rate
        self._broadcasts = broadcasts_are_fast(self._base_rate, endpoint.config.data_rate)
        self._enabled = endpoint.config.multicast
        self._rate = self._base_rate if self._broadcasts else endpoint.config.data_rate
        self._channels = channels
        self._monitor = monitor
        self._on_sent = on_sent
        self._max_bytes = aggregate_bytes(self._rate)
        self._turns = Turns(endpoint.local.node, self._rate)
        self._timer: Timer | None = None
        self._resume_at = 0.0
        self._sent_burst = False

    @property
    def _bursts(self) -> bool:
        """Whether to use bursts. On a routed network, neighbors do not share a channel."""
        return self._enabled and not self._monitor.routed

    def serves(self, channel: Channel, now: float) -> bool:
        """Return whether the channel should be `bundled` now."""
        if not self._enabled:
            return False
        if self._turns.is_active(now):
            return True
        is_bulk = self._bursts and channel.backlog.bytes > MIN_BURST_BYTES
        return (is_bulk or (self._broadcasts and channel.ack_listener is None)) and self._monitor.is_busy(now)

    def schedule(self) -> None:
        """Send as soon as the pacing and the neighbors' bursts allow."""
        if self._timer is None:
            has_turn = self._turns.reply_to is not None
            resume_at = self._turns.resume_at()
            delay = (resume_at if has_turn else max(resume_at, self._resume_at)) - self._env.now()
            if delay <= 0:
                delay = 0.0 if has_turn or self._sent_burst else JITTER * self._env.random.random()
            self._timer = self._env.call_later(delay, self._send)

    def on_burst(self, sender: NodeId, burst: wire.Burst) -> None:
        """Handle a neighbor's BURST."""
        if not self._bursts:
            return
        self._turns.on_burst(sender, burst, self._env.now())
        if self._timer is not None or self._turns.reply_to is not None:
            self._reschedule()

    def on_ack(self, channel: Channel) -> None:
        """Note an ACK for a bundled channel."""
        if self._turns.on_ack(channel.peer, self._env.now(), not channel.in_flight):
            self._reschedule()

    def _reschedule(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self.schedule()

    def _send(self) -> None:
        self._timer = None
        now = self._env.now()
        reply_to = self._turns.reply_to
        for channel in self._channels:
            if channel.peer == reply_to and channel.unacknowledged:
                channel.bundled = channel.ack_now = True
        channels = [channel for channel in self._channels if channel.bundled and not channel.closed]
        ready = [channel for channel in channels if channel.lost or channel.may_send()]
        longest = max(ready, key=lambda one: one.backlog.bytes + one.queued_bytes) if ready else None
        if self._bursts and longest and (reply_to is not None or longest.backlog.bytes > MIN_BURST_BYTES):
            self._send_burst(channels, longest.peer, now)
        elif bundle := self._take_bundle(channels, now, False):
            self._sent_burst = False
            self._transmit(bundle)
            more = any(channel.ack_now or channel.peek() for channel in channels)
            pause = bundle.airtime * (1 + self._loss_pause(bundle.served, len(channels)))
            if self._broadcasts and bundle.served and not more and 2 * bundle.size < self._max_bytes:
                pause = max(pause, AGGREGATION_TIME)
            self._resume_at = now + pause * self._env.random.uniform(0.5, 1.5)
        self._turns.end_turn()
        if any(channel.ack_now or channel.peek() for channel in channels):
            self.schedule()

    def _send_burst(self, channels: list[Channel], recipient: NodeId, now: float) -> None:
        bundles: list[Bundle] = []
        duration = 0.0
        while bundle := self._take_bundle(channels, now + duration, True):
            bundles.append(bundle)
            duration += bundle.airtime
            if duration + bundle.airtime > self._turns.max_burst_time:
                break
        for bundle, burst in zip(bundles, self._turns.announce(recipient, [one.airtime for one in bundles], now)):
            bundle.messages.insert(0, burst)
            self._transmit(bundle)
        last = bundles[-1]
        pause = last.airtime * self._loss_pause(last.served, len(channels)) * self._env.random.uniform(0.5, 1.5)
        self._resume_at = now + (duration + pause if pause > last.airtime else 0.0)  # else the reply comes later
        self._sent_burst = True

    def _transmit(self, bundle: Bundle) -> None:
        if bundle.destination is None:
            self._endpoint.broadcast(*bundle.messages)
        else:
            self._endpoint.unicast(bundle.destination, *bundle.messages)
        self._monitor.count(bundle.size)
        for channel in bundle.served:
            self._on_sent(channel)

    def _take_bundle(self, channels: list[Channel], now: float, in_burst: bool) -> Bundle | None:
        """Return the next datagram, which leaves at `now`, unless no segment or ACK is due."""
        due = [channel for channel in channels if channel.ack_now]
        due.sort(key=lambda channel: channel.peer != self._turns.reply_to)
        destination = None
        if not self._broadcasts:
            heads = {channel: head.priority for channel in channels if (head := channel.peek())}
            if not due and not heads:
                return None
            channels = [due[0] if due else min(heads, key=lambda channel: heads[channel])]
            due = due[:1]
            destination = channels[0].peer
        free_bytes = MAX_BATCH_BYTES - (BURST_BYTES if in_burst else 0)
        messages, size, served = self._take_segments(channels, now, free_bytes - ACK_BYTES)
        if not messages and not due:
            return None
        repeated = [channel for channel in channels if channel.ack_repeats and not channel.ack_now]
        messages += [channel.take_ack(now) for channel in (due + repeated)[: (free_bytes - size) // ACK_BYTES]]
        length = size + HEADER_BYTES if in_burst else size
        if destination is None:
            return Bundle(None, messages, size, broadcast_cost(length, self._rate), served)
        return Bundle(destination, messages, size, unicast_cost(length, self._base_rate, self._rate), served)

    def _take_segments(
        self, channels: list[Channel], now: float, free_bytes: int
    ) -> tuple[list[wire.Message], int, list[Channel]]:
        """Return the most urgent segments that fit a bundle, a bound of their size, and their channels."""
        taken: dict[Segment, Recipients] = {}
        served: dict[Channel, None] = {}
        size = 0
        max_bytes = min(self._max_bytes, free_bytes)
        heads = {channel: head for channel in channels if (head := channel.peek())}
        while heads:
            # A further recipient of a segment in the bundle costs almost nothing.
            channel = min(heads, key=lambda one: (heads[one].segment not in taken, heads[one].priority))
            segment = heads[channel].segment
            if segment is None:
                room = fragment_room(max_bytes - size) if taken else MAX_FRAGMENT_BYTES
                if not room:
                    break
                channel.advance_backlog(now, room)
                heads = {one: head for one in heads if (head := one.peek())}  # others may share the new fragment
                continue
            if segment in taken:
                added = RECIPIENT_BYTES
                fits = size + added <= free_bytes and len(taken[segment]) < MAX_RECIPIENTS
            else:
                added = segment.max_size(1)
                fits = size + added <= max_bytes or not taken
            if not fits:
                break
            if sent := channel.lost.pop(0) if channel.lost else channel.take_next():
                channel.on_sent(sent, now, broadcast=self._broadcasts)
                taken.setdefault(segment, []).append((channel.peer, channel.link.link_token, sent.sequence))
                served[channel] = None
                size += added
            else:
                channel.advance_backlog(now)
            if head := channel.peek():
                heads[channel] = head
            else:
                del heads[channel]
        return [segment.to_message(tuple(recipients)) for segment, recipients in taken.items()], size, list(served)

    def _loss_pause(self, served: list[Channel], links: int) -> float:
        """Return the mean pause after a bundle, in multiples of its airtime.

        The rate falls as the loss rises, as in TFRC (RFC 5348). Frames collide at a busy receiver, so its neighbors
        slow down while the receiver itself does not: this is the backpressure that lets it drain its backlog.
        """
        loss = sum([channel.broadcast_loss for channel in served]) / max(len(served), 1)
        retries = loss / max(1 - loss, 1e-3)
        return min(LOSS_PAUSE * retries**2 / links, MAX_PAUSE)
