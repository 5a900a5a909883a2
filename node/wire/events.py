"""A published event of either kind: plain, or tagged with the data that recovery needs (node/recovery/)."""

from __future__ import annotations

import struct
from typing import NamedTuple, TypeAlias

from roamcast.node import wire
from roamcast.node.types import EventId

ENTRY = 200  # bytes that what holds an event takes for it, counted in
OLDEST = (1 << 32) - 1  # ms
COUNTER = 21  # bytes of a filter's hash and number

AnyEvent: TypeAlias = "wire.Event | wire.TaggedEvent"
EventVersion: TypeAlias = bytes
EventKey: TypeAlias = bytes
_VERSION, _KEY = struct.Struct("!IIId"), struct.Struct("!IIQ")


def id_of(event: AnyEvent) -> EventId:
    """The event's permanent id; both kinds of event begin with these fields."""
    return EventId(event[0], event[1], event[2])


def record_fields(event: AnyEvent) -> dict[str, object]:
    """The fields by which a record names an event. Its time tells it from a forged one with its id."""
    return {"event": str(id_of(event)), "published": round(event.published, 6)}


def carried_event_id(message: wire.Message) -> str | None:
    """The id of the event that a message is or carries."""
    inner = message.event if type(message) is wire.Late else message
    if type(message) is wire.Gray or type(message) is wire.InColor:
        inner = message.message
    return str(id_of(inner)) if isinstance(inner, (wire.Event, wire.TaggedEvent)) else None


def version_of(event: AnyEvent) -> EventVersion:
    """Its id and time of publication. A forger can claim an id in advance, but not the time (routing/duplicates.py).
    As bytes, whose hash is salted: a forger could give thousands of tuples one hash, and make a dict quadratic."""
    return _VERSION.pack(*event[:4])


def key_of(source: int, epoch: int, number: int) -> EventKey:
    """An event's id, or its number for a filter, as the key of a dict. As bytes, for the same reason."""
    return _KEY.pack(source, epoch, number)


def age_of(published_at: float, now: float) -> int:
    """The age as carried in messages: ms since publication. Different nodes' clocks are never compared."""
    return min(max(round((now - published_at) * 1000), 0), OLDEST)


class BufferedEvent(NamedTuple):
    """An event buffered for a recipient."""

    event: wire.Event
    published_at: float | None = None  # when it was published (s), about, if it came late

    def to_message(self, now: float) -> wire.Event | wire.Late:
        """The event as a message."""
        return self.event if self.published_at is None else wire.Late(age_of(self.published_at, now), self.event)


def unwrap_event(message: wire.Message, now: float) -> BufferedEvent | None:
    """The event that this message carries; None for any other kind of message."""
    if isinstance(message, wire.Event):
        return BufferedEvent(message)
    if isinstance(message, wire.Late) and isinstance(message.event, wire.Event):
        return BufferedEvent(message.event, now - message.age / 1000)
    return None


def untagged(event: AnyEvent) -> wire.Event:
    """The event as local clients receive it."""
    return event if isinstance(event, wire.Event) else wire.Event(*event[:7], event.signature)


def size_of(event: AnyEvent) -> int:
    """The approximate size of a stored event, in bytes."""
    size = ENTRY + len(event.payload) + len(event.signature)
    for name, value in event.attributes.items():
        size += len(name) + (len(value) if isinstance(value, (str, bytes)) else 8)
    if type(event) is wire.TaggedEvent:
        size += COUNTER * len(event.counters)
    return size
