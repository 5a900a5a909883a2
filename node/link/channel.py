"""One end of a reliable FIFO channel: what is sent and unacknowledged, what has come and is out of order.

The papers assume reliable FIFO links (cugola-frey-murphy-picco-dynamic-topology, section II); this gives them
over datagrams: sequence numbers, cumulative and selective acknowledgement, the timeout of RFC 6298 with
Karn's rule, and retransmission as soon as something sent later has been acknowledged (the order of RFC 8985).
It knows neither clock nor air: `links.Links` tells it the time and carries its messages.
"""

from __future__ import annotations

import math
from collections import deque
from contextlib import suppress
from enum import auto
from typing import TypeAlias

from roamcast.node import capacity, wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Timer
from roamcast.node.interfaces import ChannelOwner, Feeder
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.fsm import State, Transitions, transition

MAX_WINDOW = 64  # sequence numbers in flight at most: what `beyond` of an ACK can name
MAX_SEGMENT_BYTES = 1024  # bytes of encoded message that one DATA or FRAGMENT carries at most
SEQUENCES = 2**32  # a channel that has used them up fails; at a thousand a second that is 50 days
GRANULARITY = 0.001  # s, G of RFC 6298
BAD_LUCK = 2e-4  # a link that is alive may be given up this often when a message needs several tries
MIN_TRIES, MAX_TRIES = 3, 10
MAX_REORDERING = 10.0  # s by which an ACK can arrive after a later one
ACK_THRESHOLD = 8  # arrivals that are acknowledged without waiting for company


Carrier: TypeAlias = "wire.Data | wire.Fragment"  # of a message, or of a piece of one


class Phase(State):
    OPEN = auto()
    FAILED = auto()  # mute; it keeps what `Links.close` records
    ENDED = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.OPEN: {Phase.FAILED, Phase.ENDED},
    Phase.FAILED: {Phase.ENDED},
    Phase.ENDED: set(),
}


class RttEstimator:
    """The retransmission timeout of RFC 6298, in seconds."""

    __slots__ = ("_least", "_most", "smoothed", "timeout", "variation")

    def __init__(self, config: NodeConfig) -> None:
        self._least = config.rto_min
        self._most = config.rto_max
        self.smoothed: float | None = None
        self.variation = 0.0
        self.timeout = min(max(config.rto_initial, self._least), self._most)

    def sample(self, measured: float) -> None:
        """A round trip of a message that was sent once (Karn's rule); it ends a backoff."""
        if self.smoothed is None:
            self.smoothed, self.variation = measured, measured / 2
        else:
            self.variation += (abs(self.smoothed - measured) - self.variation) / 4
            self.smoothed += (measured - self.smoothed) / 8
        timeout = self.smoothed + max(GRANULARITY, 4 * self.variation)
        self.timeout = min(max(timeout, self._least), self._most)

    def back_off(self) -> None:
        """Double the timeout; it stays so until the next sample (RFC 6298, 5.5)."""
        self.timeout = min(self.timeout * 2, self._most)


class Segment:
    """The content of one DATA or FRAGMENT. All channels that queue it share one object."""

    __slots__ = ("droppable", "event", "last", "message", "piece", "size", "whole")

    def __init__(
        self, message: wire.Message | None, piece: bytes, last: bool, droppable: bool, event: str | None
    ) -> None:
        """`message` is the decoded `piece`, or None for a fragment of a larger message."""
        self.message = message  # cleared while the parcel waits: decoded, it can take 100 times the memory
        self.whole = message is not None
        self.piece = piece
        self.last = last
        self.size = len(piece)
        self.droppable = droppable
        self.event = event  # the id of the event that it belongs to, for the records

    def addressed(self, recipients: tuple[tuple[NodeId, int, int], ...]) -> wire.Message:
        """Return the DATA or FRAGMENT for these (node, link token, sequence number) triples."""
        if self.whole:
            with suppress(wire.Malformed):  # then the peer rejects the fragment, and only the link fails
                return wire.Data(recipients, self.message or wire.decode_message(self.piece))
        return wire.Fragment(recipients, self.last, self.piece)


class SentSegment:
    """A parcel sent and not acknowledged."""

    __slots__ = (
        "broadcast",
        "first_order",
        "order",
        "parcel",
        "sent_at",
        "sequence",
        "tries",
    )

    def __init__(self, parcel: Segment, sequence: int) -> None:
        self.parcel = parcel
        self.sequence = sequence
        self.sent_at = 0.0
        self.order = 0  # counts the transmissions of the channel; of the latest one
        self.first_order = 0
        self.tries = 0
        self.broadcast = False  # how it went out first


class Channel:
    """The state of one link incarnation at one of its ends."""

    def __init__(self, link: LinkId, far: NodeId, config: NodeConfig, owner: ChannelOwner) -> None:
        self.owner = owner
        self.link = link
        self.far = far
        self._phase = Phase.OPEN
        self.closed = False  # it is open no more: nothing is sent or delivered
        self.feeder: Feeder | None = None
        self._window = min(config.channel_window, MAX_WINDOW)
        self._give_up = config.channel_give_up
        # sending
        self.round_trip = RttEstimator(config)
        self.queue: deque[Segment] = deque()
        self.in_flight: dict[int, SentSegment] = {}  # by sequence number, ascending
        self.lost: list[SentSegment] = []  # of the flights, those to send again
        self._waiting: dict[int, str] = {}  # events that came there out of order, and are not delivered yet
        self.next_sequence = 0
        self.queued_bytes = 0  # waiting and in flight
        self.control_bytes = 0  # of those, the ones that may not be dropped
        self.missing = 0.0  # share of broadcasts that did not reach the far end
        self._answered = 0.6  # share of unicasts answered at the first try; a new link gets some credit
        self._orders = 0  # transmissions
        self._told_order = 0  # the latest transmission known to have come
        self._since = 0.0  # the retransmission timer runs from here
        self._progress_at = 0.0
        self.timer: Timer | None = None
        self.timer_at = 0.0
        # receiving
        self.expected = 0
        self.held: dict[int, wire.Fragment] = {}  # out of order, at most MAX_WINDOW; encoded, to save memory
        self.gap_timer: Timer | None = None
        self.idle_timer: Timer | None = None
        self.unacknowledged = 0  # arrivals that no ACK has told
        self.ack_now = False
        self.ack_timer: Timer | None = None
        self._pieces = bytearray()

    # ---- sending ----------------------------------------------------------------------------
    @property
    def position(self) -> int:
        """The sequence number that the next message queued will have."""
        return self.next_sequence + len(self.queue)

    @property
    def memory(self) -> int:
        """The approximate bytes of memory that the send queue takes."""
        return self.queued_bytes + capacity.SEGMENT_OVERHEAD * (len(self.queue) + len(self.in_flight))

    def add(self, parcels: list[Segment], size: int) -> None:
        """Queue the parcels of one message, `size` bytes in all."""
        self.queue.extend(parcels)
        self.queued_bytes += size
        if not parcels[0].droppable:
            self.control_bytes += size

    def take(self) -> list[SentSegment]:
        """Parcels that the window lets go now; `transmitted` is to be called for each."""
        oldest = next(iter(self.in_flight)) if self.in_flight else self.next_sequence
        taken = []
        while self.queue and self.next_sequence - oldest < self._window:
            flight = SentSegment(self.queue.popleft(), self.next_sequence)
            self.in_flight[self.next_sequence] = flight
            self.next_sequence += 1
            taken.append(flight)
        return taken

    def transmitted(self, flight: SentSegment, now: float, broadcast: bool) -> None:
        if flight.tries == 0 and flight.sequence == next(iter(self.in_flight)):  # nothing else is in flight
            self._since = self._progress_at = now
        self._orders += 1
        flight.order = self._orders
        if flight.tries == 0:
            flight.first_order = self._orders
            flight.broadcast = broadcast
        flight.tries += 1
        flight.sent_at = now

    def transmissions(self) -> tuple[int, int]:
        """All so far, and the repetitions among them."""
        return self._orders, self._orders - self.next_sequence

    def deadline(self) -> float | None:
        """When to retransmit, or to give up, unless an acknowledgement comes first."""
        if not self.in_flight:
            return None
        return self._since + self.round_trip.timeout

    def _patience(self) -> int:
        """Tries of one message, all unanswered, that tell a dead link from bad luck."""
        unanswered = min(max(1 - self._answered, 1e-6), 0.5)
        return min(max(math.ceil(math.log(BAD_LUCK) / math.log(unanswered)), MIN_TRIES), MAX_TRIES)

    def acknowledged(self, expected: int, beyond: int, now: float) -> bool:
        """Take an ACK in; False if it tells nothing new. Moves to `lost` what it shows to be lost."""
        flights = self.in_flight
        if expected > self.next_sequence:
            return False
        told = [s for s in flights if s < expected or (s > expected and beyond >> s - expected - 1 & 1)]
        if not told:
            return False
        latest: SentSegment | None = None
        for sequence in told:
            flight = flights.pop(sequence)
            self.queued_bytes -= flight.parcel.size
            if not flight.parcel.droppable:
                self.control_bytes -= flight.parcel.size
            if sequence > expected and flight.parcel.event is not None:
                self._waiting[sequence] = flight.parcel.event
            if flight.broadcast:
                self.missing += ((flight.tries > 1) - self.missing) / 16
            else:
                self._answered += ((flight.tries == 1) - self._answered) / 16
            if flight.tries == 1:
                if latest is None or flight.order > latest.order:
                    latest = flight
                self._told_order = max(self._told_order, flight.order)
            else:  # which of its transmissions came is not known; the first, to be careful
                self._told_order = max(self._told_order, flight.first_order)
        if self._waiting:
            self._waiting = {s: event for s, event in self._waiting.items() if s >= expected}
        if latest is not None:
            self.round_trip.sample(now - latest.sent_at)
        self._since = self._progress_at = now
        # what was sent before something that has come is lost: one hop keeps the order
        self.lost = [f for f in flights.values() if f.order < self._told_order]
        return True

    def names_unsent(self, expected: int, beyond: int) -> bool:
        """Whether this ACK has a number that was never sent."""
        return expected + (beyond and beyond.bit_length() + 1) > self.next_sequence

    def is_reneged(self, expected: int, now: float) -> bool:
        """Return whether a cumulative ACK on an idle channel lacks segments that were acknowledged long ago."""
        return expected < self.next_sequence and not self.in_flight and now - self._progress_at > MAX_REORDERING

    def timed_out(self, now: float, room: int) -> bool:
        """The deadline has passed: back off and put the oldest flights that fit into `room` bytes in `lost`.

        False if it is time to give up.
        """
        oldest = next(iter(self.in_flight.values()))
        if now - self._progress_at >= self._give_up - 1e-9 and oldest.tries >= self._patience():
            return False
        before = now - self.round_trip.timeout
        self.round_trip.back_off()
        self._since = now
        self.lost = []
        for flight in self.in_flight.values():
            room -= flight.parcel.size
            if self.lost and (room < 0 or flight.sent_at > before):
                break
            self.lost.append(flight)
        return True

    def acknowledged_position(self) -> int:
        """The sequence number below which everything has come there in order."""
        return next(iter(self.in_flight), self.next_sequence)

    def take_lost(self) -> list[SentSegment]:
        lost, self.lost = self.lost, []
        return lost

    def undelivered_events(self) -> list[str]:
        """Events that are not known to be delivered at the far end, each once, in order."""
        sent = self._waiting | {s: f.parcel.event for s, f in self.in_flight.items()}
        events = [sent[s] for s in sorted(sent)] + [p.event for p in self.queue]
        return list(dict.fromkeys(event for event in events if event is not None))

    # ---- receiving --------------------------------------------------------------------------
    def arrived(self, sequence: int, content: Carrier) -> bool:
        """Accept a DATA or FRAGMENT. Return True if it is next in order; otherwise it is buffered or ignored."""
        ahead = sequence - self.expected
        self.unacknowledged += 1
        in_order = not ahead and sequence not in self.held
        if in_order:
            self.expected += 1
        elif 0 < ahead < MAX_WINDOW:
            self.held[sequence] = (
                wire.Fragment((), True, wire.encode_message(content.message))
                if isinstance(content, wire.Data)
                else content
            )
        # After a repetition our ACK was lost, and after a gap the peer can retransmit at once.
        if not in_order or self.unacknowledged >= ACK_THRESHOLD:
            self.ack_now = True
        return in_order

    def take_buffered(self) -> wire.Fragment | None:
        """Remove and return the buffered segment that is next in order, if any."""
        fragment = self.held.pop(self.expected, None)
        if fragment is not None:
            self.expected += 1
            self.unacknowledged = max(self.unacknowledged, 1)
        return fragment

    @property
    def has_gap(self) -> bool:
        """Whether messages wait for an earlier one."""
        return bool(self.held) and self.expected not in self.held

    def assemble(self, content: Carrier) -> wire.Message | None:
        """Return the message that this segment completes, if any. Raises wire.Malformed."""
        if isinstance(content, wire.Data):
            if self._pieces:
                raise wire.Malformed("message", "between the fragments of another")
            return content.message
        if len(self._pieces) + len(content.data) > wire.MAX_MESSAGE:
            raise wire.Malformed("oversize", f"more than {wire.MAX_MESSAGE} bytes")
        self._pieces += content.data
        if not content.last:
            return None
        whole = bytes(self._pieces)
        self._pieces.clear()
        return wire.decode_message(whole)

    def acknowledgement(self) -> wire.Ack:
        """The ACK that tells all that has come so far."""
        self.unacknowledged = 0
        self.ack_now = False
        beyond = 0
        for sequence in self.held:
            if sequence > self.expected:
                beyond |= 1 << sequence - self.expected - 1
        return wire.Ack(self.far, self.link.link_token, self.expected, beyond)

    def fail(self) -> None:
        """Nothing is sent or delivered any more."""
        self._phase, self.closed = transition(TRANSITIONS, self._phase, Phase.FAILED), True

    def end(self) -> None:
        """Likewise, and the memory is given back."""
        self._phase, self.closed = transition(TRANSITIONS, self._phase, Phase.ENDED), True
        for timer in (self.timer, self.ack_timer, self.gap_timer, self.idle_timer):
            if timer is not None:
                timer.cancel()
        self.timer = self.ack_timer = self.gap_timer = self.idle_timer = None
        self.queue.clear()
        self.in_flight.clear()
        self._waiting.clear()
        self.held.clear()
        self.lost = []
        self._pieces.clear()
