"""Segments: the units that a channel numbers, sends and acknowledges."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from roamcast.node import wire
from roamcast.node.types import NodeId
from roamcast.node.wire.events import carried_event_id

MAX_SEGMENT_BYTES: Final = 1024
MAX_BATCH_BYTES: Final = wire.MAX_BODY - 2  # more than 23 messages need a longer array header
DATA_HEADER_BYTES, RECIPIENT_BYTES, ACK_BYTES = 7, 16, 30  # upper bounds of the encoded sizes
UNICAST_HEADER_BYTES: Final = DATA_HEADER_BYTES + RECIPIENT_BYTES
MAX_RECIPIENTS: Final = 16  # of one DATA
MAX_AGGREGATE_TIME: Final = 0.002  # s of airtime; longer frames rarely get past a hidden terminal
MIN_AGGREGATE_BYTES: Final = 500  # at low rates, the headers of more frames would cost more than the collisions
# Messages whose loss leaves the routing state consistent.
DROPPABLE: Final = wire.EVENTS | {wire.Late, wire.Gray, wire.InColor, wire.PushGossip, wire.SubscriberPull}

AnyFragment = wire.ChannelFragment | wire.ChannelEventFragment
DataMessage = wire.Data | AnyFragment


class Segment:
    """The content of one DATA or CHANNEL_FRAGMENT. All channels that queue a segment share one object."""

    __slots__ = ("data", "droppable", "event_id", "is_fragment", "last", "message", "of_event", "size")

    def __init__(
        self,
        message: wire.Message | None,
        data: bytes,
        last: bool,
        droppable: bool,
        event_id: str | None,
        of_event: bool = False,
    ) -> None:
        """`message` is the decoded `data`, or None for a fragment of a larger message."""
        self.message = message  # may be cleared while the segment waits: it can take 100 times the memory
        self.is_fragment = message is None
        self.of_event = of_event  # a fragment that counts as event traffic
        self.data = data
        self.last = last
        self.size = len(data)
        self.droppable = droppable
        self.event_id = event_id

    def max_size(self, recipients: int) -> int:
        """Return an upper bound of the size of the DATA or CHANNEL_FRAGMENT, in bytes."""
        return self.size + DATA_HEADER_BYTES + RECIPIENT_BYTES * recipients

    def to_message(self, recipients: tuple[tuple[NodeId, int, int], ...]) -> DataMessage:
        """Return the DATA or CHANNEL_FRAGMENT for these (node, link token, sequence number) triples."""
        if self.message is not None:
            return wire.Data(recipients, self.message)
        if not self.is_fragment:
            with suppress(wire.Malformed):  # then the peer rejects the fragment, and only the link fails
                return wire.Data(recipients, wire.decode_message(self.data))
        return (wire.ChannelEventFragment if self.of_event else wire.ChannelFragment)(recipients, self.last, self.data)


def aggregate_bytes(rate: float) -> int:
    """Return the size up to which waiting segments share a datagram that is sent at `rate` bit/s."""
    return min(max(int(MAX_AGGREGATE_TIME * rate / 8), MIN_AGGREGATE_BYTES), MAX_BATCH_BYTES - ACK_BYTES)


def split(message: wire.Message) -> list[Segment]:
    """Encode a message as one segment or as several fragments. Raises wire.TooLong."""
    event_id = carried_event_id(message)
    encoded = wire.encode_message(message)
    size = len(encoded)
    droppable = type(message) in DROPPABLE
    if size <= MAX_SEGMENT_BYTES:
        return [Segment(message, encoded, True, droppable, event_id)]
    of_event = event_id is not None or message.family == "events"
    return [
        Segment(None, encoded[i : i + MAX_SEGMENT_BYTES], i + MAX_SEGMENT_BYTES >= size, droppable, event_id, of_event)
        for i in range(0, size, MAX_SEGMENT_BYTES)
    ]
