"""Segments: the units that a channel numbers, sends and acknowledges."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.types import NodeId
from roamcast.node.wire.events import carried_event, id_text, with_carried_event
from roamcast.node.wire.options import options_of
from roamcast.node.wire.stamp import with_wait

# A segment has up to this many bytes, which leave room in its datagram for eight recipients.
MAX_SEGMENT_BYTES: Final = 1024
# A fragment of an event for a single link has up to this many bytes, which fill a datagram.
MAX_FRAGMENT_BYTES: Final[int] = schema.bound("CHANNEL_EVENT_FRAGMENT", "data")
# The rest of a datagram takes a fragment only if this many bytes fit. A shorter fragment is not worth its header.
MIN_FRAGMENT_BYTES: Final = 100
# The messages that share a datagram take at most this many bytes. Two are reserved, because more than 23 messages need
# a longer array header.
MAX_BATCH_BYTES: Final = wire.MAX_BODY - 2
# The header of a DATA takes at most this many bytes.
DATA_HEADER_BYTES = 7
# Each recipient adds at most this many bytes.
RECIPIENT_BYTES = 16
# An encoded ACK takes at most this many bytes.
ACK_BYTES = 30
# The header of an event's fragment is longer by at most this many bytes, for the number of its message.
NUMBER_BYTES: Final = 6
# One DATA has at most this many recipients, as its schema allows.
MAX_RECIPIENTS: Final = 16
# Segments share a datagram up to this many seconds of airtime. Longer frames rarely get past a hidden terminal.
MAX_AGGREGATE_TIME: Final = 0.002
# Segments may always share a datagram up to this many bytes. At low rates, the headers of more frames would cost more
# than the collisions.
MIN_AGGREGATE_BYTES: Final = 500
DROPPABLE: Final = wire.having("droppable")
# These messages of a roaming client's channel carry an event. Their `Buffer` (roaming/buffer.py) decides which are
# dropped.
BUFFERED: Final = frozenset({wire.HandOut, wire.Publish})

AnyFragment = wire.ChannelFragment | wire.ChannelEventFragment
DataMessage = wire.Data | AnyFragment


class Segment:
    """The content of one DATA or CHANNEL_FRAGMENT. All channels that queue a segment share one object."""

    __slots__ = ("data", "droppable", "event_id", "is_fragment", "last", "message", "number", "size")

    def __init__(
        self,
        message: wire.Message | None,
        data: bytes,
        last: bool,
        droppable: bool,
        event_id: str | None,
        number: int | None = None,
    ) -> None:
        """`message` is the decoded `data`, or None for a fragment of a larger message."""
        self.message = message  # may be cleared while the segment waits: it can take 100 times the memory
        self.is_fragment = message is None
        self.number = number  # of the message, for a fragment of an event
        self.data = data
        self.last = last
        self.size = len(data)
        self.droppable = droppable
        self.event_id = event_id

    def max_size(self, recipients: int) -> int:
        """Return an upper bound of the size of the DATA or CHANNEL_FRAGMENT, in bytes."""
        header = DATA_HEADER_BYTES if self.number is None else DATA_HEADER_BYTES + NUMBER_BYTES
        return self.size + header + RECIPIENT_BYTES * recipients

    def to_message(self, recipients: tuple[tuple[NodeId, int, int], ...], ack_delay: bytes = b"") -> DataMessage:
        """Return the DATA or CHANNEL_FRAGMENT for these (node, link token, sequence number) triples.

        Only a DATA can state an `ack_delay`.
        """
        if self.message is not None:
            return wire.Data(recipients, self.message, ack_delay)
        if self.number is not None:
            return wire.ChannelEventFragment(recipients, self.number, self.last, self.data)
        if not self.is_fragment:
            with suppress(wire.Malformed):  # then the peer rejects the fragment, and only the link fails
                return wire.Data(recipients, wire.decode_message(self.data))
        return wire.ChannelFragment(recipients, self.last, self.data)


def aggregate_bytes(rate: float) -> int:
    """Return the size up to which waiting segments share a datagram that is sent at `rate` bit/s."""
    return min(max(int(MAX_AGGREGATE_TIME * rate / 8), MIN_AGGREGATE_BYTES), MAX_BATCH_BYTES - ACK_BYTES)


def fragment_room(free_bytes: int) -> int:
    """Return the bytes of an event that fit into what is left of a datagram, or 0 if they are too few."""
    room = free_bytes - DATA_HEADER_BYTES - NUMBER_BYTES - RECIPIENT_BYTES
    return room if room >= MIN_FRAGMENT_BYTES else 0


class QueuedMessage:
    """An encoded message and its segments. All channels that queue a message share one object.

    A long event is cut only as it is sent, so that each fragment fills its datagram. The first channel to reach a
    fragment decides its size.
    """

    __slots__ = (
        "_data", "_max_fragment", "_offset", "droppable", "end", "event_id", "flow", "interleaved", "is_retained",
        "number", "queued_at", "segments", "size",
    )  # fmt: skip

    def __init__(
        self, message: wire.Message, number: int = 0, flow: int = 0, queued_at: float = 0.0, links: int = 1
    ) -> None:
        """`number` counts the node's messages, and `links` is the number of channels. Raises wire.TooLong."""
        self._data = data = wire.encode_message(message)
        self._max_fragment = MAX_FRAGMENT_BYTES if links == 1 else MAX_SEGMENT_BYTES
        self._offset = 0  # bytes of an event that are cut
        self.number = number
        self.flow = flow
        self.queued_at = queued_at  # s
        self.size = size = len(data)
        self.droppable = droppable = type(message) in DROPPABLE
        event = carried_event(message)
        event_id: str | None = None if event is None else id_text(event)
        self.event_id = event_id
        self.is_retained = event is not None and bool(event.options) and options_of(event).key is not None
        self.end = 0  # for a single channel: its position after the message, once that has left the backlog
        self.interleaved = False  # whether other messages may come between the fragments
        self.segments: list[Segment] = []
        if size <= MAX_SEGMENT_BYTES:
            self.segments.append(Segment(message, data, True, droppable, event_id))
        elif event_id is not None or message.family == "events" or type(message) in BUFFERED:
            self.interleaved = True
        else:
            for start in range(0, size, MAX_SEGMENT_BYTES):
                end = start + MAX_SEGMENT_BYTES
                self.segments.append(Segment(None, data[start:end], end >= size, droppable, event_id))

    def segment(self, index: int, room: int = MAX_FRAGMENT_BYTES) -> Segment:
        """Return a segment. The one after the last that exists is cut now, with up to `room` bytes."""
        if index == len(self.segments):
            start = self._offset
            self._offset = end = start + min(room, self._max_fragment)
            number = self.number & 0xFFFFFFFF
            data = self._data[start:end]
            self.segments.append(Segment(None, data, end >= self.size, self.droppable, self.event_id, number))
        return self.segments[index]

    def stamped(self, now: float) -> QueuedMessage:
        """Return a copy of a retained event that states its wait, or else it would seem to be a later write."""
        message = wire.decode_message(self._data)
        event = carried_event(message)
        assert event is not None
        return QueuedMessage(with_carried_event(message, with_wait(event, now - self.queued_at)), self.number)

    def all_segments(self) -> list[Segment]:
        """Cut the rest of the message, and return all its segments."""
        while not (self.segments and self.segments[-1].last):
            self.segment(len(self.segments))
        return self.segments
