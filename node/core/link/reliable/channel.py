"""The state of one end of a reliable FIFO channel. It does no I/O: `ChannelManager` passes in messages and the time.

The papers assume reliable FIFO links (cugola-frey-murphy-picco-dynamic-topology, section II). We build them from
datagrams as TCP does: sequence numbers, cumulative and selective acknowledgements, the retransmission timeout of
RFC 6298, and fast retransmission once a later transmission has been acknowledged (RFC 8985). Times are in seconds.

A message waits in the *backlog* (backlog.py), is *queued* in its final order, and is then *in flight* as numbered
segments until these are acknowledged. A segment in flight may also be *lost*, which means due for retransmission. A
channel is open until it is *closed*, and never reopens. At most MAX_WINDOW numbers lie between the lowest
unacknowledged segment and the next new one. The receiver passes on each segment once, in the order of the numbers.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Final, NamedTuple

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import AckListener, ChannelOwner
from roamcast.node.core.link.airtime import broadcasts_are_fast, transfer_cost
from roamcast.node.core.link.congestion import (
    MIN_WINDOW_BYTES,
    TARGET_ROUND_TRIP,
    CongestionMonitor,
    CongestionWindow,
    clamp,
)
from roamcast.node.core.link.reliable.backlog import MAX_INTERLEAVED, Backlog
from roamcast.node.core.link.reliable.segment import (
    MAX_FRAGMENT_BYTES,
    AnyFragment,
    DataMessage,
    QueuedMessage,
    Segment,
    fragment_room,
)
from roamcast.node.environment import Timer
from roamcast.node.types import LinkId, NodeId

# At most this many sequence numbers are in flight, because the `sack` of an ACK has that many bits.
MAX_WINDOW: Final = 64
# A channel has this many sequence numbers, which do not wrap. At 1,000 segments per second, the link fails after 50
# days, and is replaced.
SEQUENCE_SPACE: Final = 2**32
# The clock's granularity, G in RFC 6298, is taken to be this many seconds, like that of a host's timers.
GRANULARITY: Final = 0.001
# A segment makes the channel give up a working link with this probability. A lower one would take more tries to find a
# dead link.
FALSE_FAILURE_PROBABILITY: Final = 2e-4
# A segment is tried at least this many times before the link fails, since even a link without losses so far has
# collisions.
MIN_TRIES = 3
# At most this many tries are required before the link fails, so that a lossy link that has died is still given up.
MAX_TRIES = 10
# An ACK can arrive up to this many seconds after a later one, which is far more than any queue delays it. An outdated
# ACK after that shows that the ends are out of sync.
MAX_REORDERING: Final = 10.0
# This many unacknowledged segments trigger an immediate ACK, so that small segments do not fill the sender's window.
ACK_THRESHOLD: Final = 8
# This key stands in for a message number if fragments are not interleaved. It is negative, so no message has it.
CONTIGUOUS: Final = -1
# Control messages may exceed the congestion window by this many bytes, about two datagrams, so that events in flight do
# not hold them up.
CONTROL_ALLOWANCE: Final = 2400
# In broadcast bundles, the window is fixed at this many bytes, about five datagrams. Loss is normal there, and the
# bundler controls the rate.
BUNDLED_WINDOW_BYTES = 6000
# On a bundled or lossy channel, new events wait for an ACK only after this many timeouts in a row. Elsewhere one
# timeout stops them, but here loss is normal.
QUICK_TRIES = 4
# A short timeout waits this many seconds beyond the peer's ACK delay, for the way there and back.
ACK_MARGIN: Final = 0.03
# From this many unacknowledged bytes, the ACK waits only a quarter of `ack_delay`. It is cheap beside that much data.
QUICK_ACK_BYTES: Final = 800
# This many bundles carry the same ACK, because the radio does not retry broadcasts, and a lost ACK would cause a
# retransmission.
ACK_REPEATS: Final = 3
# An ACK states its delay up to this many milliseconds, the most that its 16 bits hold.
MAX_ACK_DELAY: Final = 0xFFFF


class RttEstimator:
    """Computes the retransmission timeout (RFC 6298, section 2)."""

    def __init__(self, config: NodeConfig) -> None:
        self._min, self._max = config.rto_min, config.rto_max
        self.smoothed: float | None = None
        self.variation = 0.0
        self.backed_off = False
        self.timeout = clamp(config.rto_initial, self._min, self._max)

    def sample(self, rtt: float) -> None:
        """Add a measured round-trip time. This ends a backoff."""
        self.backed_off = False
        if self.smoothed is None:
            self.smoothed = rtt
            self.variation = rtt / 2
        else:
            self.variation += (abs(self.smoothed - rtt) - self.variation) / 4
            self.smoothed += (rtt - self.smoothed) / 8
        margin = 4 * self.variation
        timeout = self.smoothed + (margin if margin > GRANULARITY else GRANULARITY)
        self.timeout = clamp(timeout, self._min, self._max)

    def back_off(self) -> None:
        """Double the timeout until the next sample (RFC 6298, 5.5)."""
        self.backed_off = True
        self.timeout = min(self.timeout * 2, self._max)


class SentSegment:
    """A segment that awaits its acknowledgement on one channel."""

    def __init__(self, channel: Channel, segment: Segment, sequence: int) -> None:
        self.channel = channel
        self.segment = segment
        self.sequence = sequence
        self.sent_at = 0.0
        self.tries = 0
        self.first_transmission = self.last_transmission = 0  # a channel numbers all its transmissions
        self.broadcast = False  # whether the first transmission was a broadcast


class Head(NamedTuple):
    """A channel's next segment."""

    priority: tuple[int, float]  # lowest first: retransmissions, the queue, the backlog; then by age
    segment: Segment | None  # None for a fragment that has yet to be cut


class Channel:
    """The send queue and the reorder buffer of one link incarnation."""

    # Beyond 30 attributes, CPython would give each instance a dictionary of its own.
    __slots__ = (
        "link", "link_token", "peer", "owner", "ack_listener", "closed", "_window", "_give_up", "rtt", "_monitor",
        "congestion", "backlog", "_max_event_bytes", "queue", "_control_position", "_bytes_in_flight", "bundled",
        "lossy", "_ack_delay", "_timeouts", "in_flight", "lost", "next_sequence", "acknowledged_position",
        "queued_bytes", "control_bytes", "transmissions", "broadcast_loss", "_unicast_success", "_sacked_events",
        "_newest_acked", "_timer_started_at", "progress_at", "retransmit_timer", "retransmit_at", "next_expected",
        "reorder_buffer", "reassembly", "reassembly_bytes", "unacknowledged", "unacknowledged_bytes", "_received_at",
        "ack_now", "ack_repeats", "ack_timer", "gap_timer", "idle_timer", "_fast_broadcasts", "_base_rate",
        "_data_rate",
    )  # fmt: skip

    def __init__(
        self,
        link: LinkId,
        peer: NodeId,
        config: NodeConfig,
        owner: ChannelOwner,
        monitor: CongestionMonitor,
        backlog: Backlog,
    ) -> None:
        self.link = link
        self.link_token = link.link_token
        self.peer = peer
        self.owner = owner
        self.ack_listener: AckListener | None = None  # set only on the channels of roaming clients and contacts
        self.closed = False  # nothing is sent or delivered any more
        self._window = min(config.channel_window, MAX_WINDOW)
        self._give_up = config.channel_give_up
        # Sender
        self.rtt = RttEstimator(config)
        self._monitor = monitor
        self._base_rate = config.base_rate
        self._data_rate = config.data_rate
        self.congestion = CongestionWindow()
        self.backlog = backlog
        self._max_event_bytes = config.channel_queue
        self.queue: deque[Segment] = deque()  # in their final order
        self._control_position = 0  # after the last control message
        self._bytes_in_flight = 0
        self.bundled = False  # sent by the bundler
        self._fast_broadcasts = broadcasts_are_fast(config.base_rate, config.data_rate)
        self.lossy = False  # the link loses beacons although the radio channel is not busy
        self._ack_delay = config.ack_delay
        self._timeouts = 0  # since the last acknowledgement
        self.in_flight: dict[int, SentSegment] = {}  # by ascending sequence number
        self.lost: list[SentSegment] = []  # in flight, and due for retransmission
        self.next_sequence = 0
        self.acknowledged_position = 0  # the lowest unacknowledged sequence number
        self.queued_bytes = 0  # in `queue` and in flight
        self.control_bytes = 0  # the share of `queued_bytes` that is not droppable
        self.transmissions = 0
        self.broadcast_loss = 0.0  # moving average
        self._unicast_success = 0.6  # moving average, of first tries
        self._sacked_events: dict[int, str] = {}  # in the peer's reorder buffer, so not yet delivered
        self._newest_acked = 0  # a transmission number
        self._timer_started_at = self.progress_at = 0.0
        self.retransmit_timer: Timer | None = None
        self.retransmit_at = 0.0
        # Receiver
        self.next_expected = 0
        self.reorder_buffer: dict[int, AnyFragment] = {}  # encoded, to save memory
        self.reassembly: dict[int, bytearray] = {}  # by message number
        self.reassembly_bytes = 0
        self.unacknowledged = 0  # segments received since our last ACK
        self.unacknowledged_bytes = 0
        self._received_at = 0.0
        self.ack_now = False
        self.ack_repeats = 0
        self.ack_timer: Timer | None = None
        self.gap_timer: Timer | None = None
        self.idle_timer: Timer | None = None

    def close(self) -> None:
        """Cancel the timers and free the buffers."""
        self.closed = True
        for timer in (self.retransmit_timer, self.ack_timer, self.gap_timer, self.idle_timer):
            if timer is not None:
                timer.cancel()
        self.retransmit_timer = self.ack_timer = self.gap_timer = self.idle_timer = None
        for buffer in (self.backlog, self.queue, self.in_flight, self.lost, self.reorder_buffer, self.reassembly):
            buffer.clear()

    # ---- sender -----------------------------------------------------------------------------
    @property
    def position(self) -> int:
        """The sequence number of the next segment to be queued."""
        return self.next_sequence + len(self.queue)

    @property
    def memory(self) -> int:
        """The approximate memory use of the send queue, in bytes."""
        count = len(self.backlog) + len(self.queue) + len(self.in_flight)
        return self.backlog.bytes + self.queued_bytes + capacity.SEGMENT_OVERHEAD * count

    def enqueue(self, segments: list[Segment], size: int) -> None:
        """Queue the segments of one message, `size` bytes in all."""
        self.queue.extend(segments)
        self.queued_bytes += size
        if not segments[0].droppable:
            self.control_bytes += size
            self._control_position = self.position

    def make_room(self, message: QueuedMessage) -> bool:
        """Drop events of the longest flows until the message fits `channel_queue`. Return whether it does."""
        limit = self._max_event_bytes - message.size - (self.queued_bytes - self.control_bytes)
        while self.backlog.bytes > limit:
            if limit < 0 or not self.backlog.evict(message):
                return False
        return True

    def advance_backlog(self, now: float, room: int = MAX_FRAGMENT_BYTES) -> None:
        """Move the backlog's next message to the queue, or up to `room` bytes of a long event."""
        message, segments = self.backlog.pop(now, room)
        self.enqueue(segments, segments[0].size if len(segments) == 1 else message.size)
        if segments[-1].last:
            message.end = self.position

    @property
    def is_broadcast(self) -> bool:
        """Whether the bundler sends all segments as broadcasts."""
        return self.bundled and self._fast_broadcasts

    @property
    def has_control(self) -> bool:
        """Whether a control message is queued."""
        return self.next_sequence < self._control_position

    def may_send(self) -> bool:
        """Return whether a new segment waits and the windows admit it. After timeouts, events wait for an ACK."""
        if not (self.queue or self.backlog.bytes) or self.next_sequence - self.acknowledged_position >= self._window:
            return False
        if not self.in_flight:
            return True
        window = BUNDLED_WINDOW_BYTES if self.is_broadcast else self.congestion.size
        if self.has_control:
            return self._bytes_in_flight < window + CONTROL_ALLOWANCE
        return self._bytes_in_flight < window and self._timeouts < (QUICK_TRIES if self.bundled or self.lossy else 1)

    def peek(self) -> Head | None:
        """Return the segment to send next, if any may be sent."""
        if self.lost:
            return Head((0, self.lost[0].sent_at), self.lost[0].segment)
        if not self.may_send():
            return None
        if self.queue:
            return Head((1, 0.0), self.queue[0])
        message, segment = self.backlog.peek()
        return Head((2, message.queued_at), segment)

    def take_new(self, now: float, max_bytes: int) -> list[SentSegment]:
        """Number and return the next segment, and further ones up to `max_bytes`. Call `on_sent` for each."""
        taken: list[SentSegment] = []
        while self.queue or self.backlog.bytes:
            if not self.queue:
                room = fragment_room(max_bytes) if taken else MAX_FRAGMENT_BYTES
                if not room and self.backlog.peek()[1] is None:
                    break
                self.advance_backlog(now, room or MAX_FRAGMENT_BYTES)
            max_bytes -= self.queue[0].max_size(1)
            if (taken and max_bytes < 0) or (sent := self.take_next()) is None:
                break
            taken.append(sent)
        return taken

    def take_next(self) -> SentSegment | None:
        """Number and return the first queued segment, if the peer can buffer it. Call `on_sent` for it."""
        if not self.queue or self.next_sequence - self.acknowledged_position >= self._window:
            return None
        sent = self.in_flight[self.next_sequence] = SentSegment(self, self.queue.popleft(), self.next_sequence)
        self.next_sequence += 1
        self._bytes_in_flight += sent.segment.size
        return sent

    def take_lost(self) -> list[SentSegment]:
        """Return the segments to retransmit. Call `on_sent` for each."""
        lost, self.lost = self.lost, []
        return lost

    def on_sent(self, sent: SentSegment, now: float, broadcast: bool) -> None:
        self.transmissions += 1
        if sent.tries == 0:
            sent.first_transmission = self.transmissions
            sent.broadcast = broadcast
            if sent.sequence == self.acknowledged_position:  # the channel was idle
                self._timer_started_at = self.progress_at = now
        sent.last_transmission = self.transmissions
        sent.sent_at = now
        sent.tries += 1

    def on_ack(self, cumulative_ack: int, sack: int, now: float, ack_delay: float = 0.0) -> bool:
        """Process an ACK that the peer delayed by `ack_delay`, and detect losses.

        Return whether it acknowledged new data.
        """
        acked = self._newly_acked(cumulative_ack, sack)
        if not acked:
            return False
        before = self._bytes_in_flight
        latest = self._remove_acked(acked, cumulative_ack, now)
        unicast_lost = self._detect_losses()
        self._timer_started_at = self.progress_at = now
        self.acknowledged_position = next(iter(self.in_flight)) if self.in_flight else self.next_sequence
        self._timeouts = 0
        round_trip = now - latest - ack_delay  # a lower bound after a retransmission
        self._monitor.sample(round_trip, now)
        if not self.rtt.backed_off:
            self._monitor.sample_first_try(round_trip, now)
        self._monitor.sample_unicast(transfer_cost(max(before, 1), self._base_rate, self._data_rate), round_trip, now)
        if round_trip > TARGET_ROUND_TRIP or unicast_lost:
            self.congestion.on_congestion(latest, now)
        elif before >= self.congestion.size:
            self.congestion.on_acknowledged(before - self._bytes_in_flight)
        return True

    def _newly_acked(self, cumulative_ack: int, sack: int) -> list[int]:
        """Return the sequence numbers in flight that an ACK covers."""
        acked: list[int] = []
        for n in self.in_flight:
            if n < cumulative_ack or (n > cumulative_ack and sack >> (n - cumulative_ack - 1) & 1):
                acked.append(n)
            elif not sack:
                break
        return acked

    def _remove_acked(self, acked: list[int], cumulative_ack: int, now: float) -> float:
        """Remove these segments, and update the loss and RTT estimates. Return their latest transmission time (s)."""
        rtt = None
        latest = -math.inf
        for sequence in acked:
            sent = self.in_flight.pop(sequence)
            segment = sent.segment
            if sent.sent_at > latest:
                latest = sent.sent_at
            self.queued_bytes -= segment.size
            self._bytes_in_flight -= segment.size
            if not segment.droppable:
                self.control_bytes -= segment.size
            if sequence > cumulative_ack and segment.event_id is not None:
                self._sacked_events[sequence] = segment.event_id
            if sent.broadcast:
                self.broadcast_loss += ((sent.tries > 1) - self.broadcast_loss) / 16
            else:
                self._unicast_success += ((sent.tries == 1) - self._unicast_success) / 16
            if sent.tries == 1:  # Karn's rule
                rtt = max(now - sent.sent_at, 0.0)  # within a burst, `sent_at` is an estimate
            # The ACK may be for any transmission of the segment, so assume the first.
            if sent.first_transmission > self._newest_acked:
                self._newest_acked = sent.first_transmission
        if self._sacked_events:
            self._sacked_events = {n: event for n, event in self._sacked_events.items() if n >= cumulative_ack}
        if rtt is not None:
            self.rtt.sample(rtt)
        return latest

    def _detect_losses(self) -> bool:
        """Collect the lost segments in `lost`, and return whether one of them was a unicast."""
        # A single hop does not reorder, so everything sent before an acknowledged transmission is lost.
        self.lost = []
        unicast_lost = False
        for sent in self.in_flight.values():
            if sent.last_transmission < self._newest_acked:
                self.lost.append(sent)
                unicast_lost = unicast_lost or not sent.broadcast
        return unicast_lost

    def is_out_of_sync(self, cumulative_ack: int, sack: int, now: float) -> bool:
        """Return whether an ACK covers unsent segments, or lacks segments that were acknowledged long ago."""
        if cumulative_ack + (sack and sack.bit_length() + 1) > self.next_sequence:
            return True
        return cumulative_ack < self.next_sequence and not self.in_flight and now - self.progress_at > MAX_REORDERING

    def deadline(self) -> float | None:
        """Return the time of the retransmission timeout, or None if nothing is in flight."""
        return self._timer_started_at + self._timeout() if self.in_flight else None

    def ack_delay(self, size: int) -> float:
        """Return how long the ACK of `size` bytes may wait."""
        return self._ack_delay / 4 if size >= QUICK_ACK_BYTES else self._ack_delay

    def _timeout(self) -> float:
        probe = not self._timeouts and self._bytes_in_flight >= self.congestion.size
        if not (probe or self.bundled or self.lossy or self.rtt.backed_off):
            return self.rtt.timeout
        short = self.ack_delay(self._bytes_in_flight) + ACK_MARGIN
        if self.bundled:
            return min(short * (1 + self._timeouts / 2), self.rtt.timeout)
        queueing = self._monitor.timeout(self._timer_started_at)
        # Backing off does not help against a weak signal. And behind a full window, no later segment can reveal a
        # loss, so the first timeout is a tail loss probe (RFC 8985, section 7).
        if (self.lossy or probe) and queueing < self._ack_delay + ACK_MARGIN:
            return min(self.rtt.timeout, short + queueing)
        return self.rtt.timeout + (queueing if self.rtt.backed_off else 0.0)

    def on_timeout(self, now: float, max_bytes: int, grace: float = 0.0) -> bool:
        """Back off, and mark the oldest segments as lost, up to `max_bytes`. Return False to give up the link.

        `grace` extends `channel_give_up`.
        """
        oldest = next(iter(self.in_flight.values()))
        if now - self.progress_at >= self._give_up + grace - 1e-9 and oldest.tries >= self._tries_before_failure():
            return False
        overdue_before = now - self._timeout()
        self.rtt.back_off()
        self.congestion.on_congestion(oldest.sent_at, now)
        self._timeouts += 1
        self._timer_started_at = now
        self.lost = []
        for sent in self.in_flight.values():
            max_bytes -= sent.segment.size
            if self.lost and (max_bytes < 0 or sent.sent_at > overdue_before):
                break
            self.lost.append(sent)
        return True

    def _tries_before_failure(self) -> int:
        """Return how many unanswered tries distinguish a dead link from random loss."""
        if self.bundled:
            return MAX_TRIES
        loss = min(max(1 - self._unicast_success, 1e-6), 0.5)
        return min(max(math.ceil(math.log(FALSE_FAILURE_PROBABILITY) / math.log(loss)), MIN_TRIES), MAX_TRIES)

    def undelivered_events(self) -> list[str]:
        """Return the ids of the events that the peer may not have delivered, in order and without duplicates."""
        numbered = self._sacked_events | {n: sent.segment.event_id for n, sent in self.in_flight.items()}
        events = [numbered[n] for n in sorted(numbered)] + [segment.event_id for segment in self.queue]
        events += [message.event_id for message in self.backlog]
        return list(dict.fromkeys(event for event in events if event is not None))

    # ---- receiver ---------------------------------------------------------------------------
    @property
    def has_gap(self) -> bool:
        """Whether buffered segments wait for a missing one."""
        return bool(self.reorder_buffer) and self.next_expected not in self.reorder_buffer

    def on_data(self, sequence: int, content: DataMessage, now: float) -> bool:
        """Accept a DATA or a fragment. Return True if it is next in order; otherwise it is buffered or ignored."""
        ahead = sequence - self.next_expected
        self.unacknowledged += 1
        self.ack_repeats = ACK_REPEATS
        self.unacknowledged_bytes += wire.encoded_size(content)
        self._received_at = now
        in_order = not ahead and sequence not in self.reorder_buffer
        if in_order:
            self.next_expected += 1
        elif 0 < ahead < MAX_WINDOW:
            if isinstance(content, wire.Data):
                content = wire.ChannelFragment((), True, wire.encode_message(content.message))
            content.encoded = b""  # the cached encoding would hold the data a second time
            self.reorder_buffer[sequence] = content
        # A duplicate means that our ACK was lost. After a gap, an ACK lets the peer retransmit at once.
        window_may_be_full = self.unacknowledged >= ACK_THRESHOLD or self.unacknowledged_bytes >= MIN_WINDOW_BYTES
        if not in_order or window_may_be_full:
            self.ack_now = True
        return in_order

    def take_buffered(self) -> AnyFragment | None:
        """Remove and return the buffered segment that is next in order, if any."""
        fragment = self.reorder_buffer.pop(self.next_expected, None)
        if fragment is not None:
            self.next_expected += 1
            self.unacknowledged = max(self.unacknowledged, 1)
        return fragment

    def reassemble(self, content: DataMessage) -> wire.Message | None:
        """Return the message that this segment completes, if any. Raises wire.Malformed."""
        if isinstance(content, wire.Data):
            if CONTIGUOUS in self.reassembly:
                raise wire.Malformed("message", "DATA between the fragments of another message")
            return content.message
        number = content.number if isinstance(content, wire.ChannelEventFragment) else CONTIGUOUS
        received = self.reassembly.setdefault(number, bytearray())
        if len(received) + len(content.data) > wire.MAX_MESSAGE:
            raise wire.Malformed("oversize", f"more than {wire.MAX_MESSAGE} bytes")
        received += content.data
        self.reassembly_bytes += len(content.data)
        if content.last:
            del self.reassembly[number]
            self.reassembly_bytes -= len(received)
            return wire.decode_message(bytes(received))
        if len(self.reassembly) - (CONTIGUOUS in self.reassembly) > MAX_INTERLEAVED:
            raise wire.Malformed("message", f"more than {MAX_INTERLEAVED} incomplete messages")
        return None

    def take_ack(self, now: float) -> wire.Ack:
        """Return an ACK for everything received so far. The caller must send it."""
        self.unacknowledged = 0
        self.unacknowledged_bytes = 0
        self.ack_now = False
        if self.ack_repeats:
            self.ack_repeats -= 1
        sack = 0
        for sequence in self.reorder_buffer:
            if sequence > self.next_expected:
                sack |= 1 << (sequence - self.next_expected - 1)
        delay = round(clamp((now - self._received_at) * 1000, 0.0, MAX_ACK_DELAY))
        return wire.Ack(self.peer, self.link_token, self.next_expected, sack, delay)
