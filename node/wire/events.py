"""Helpers for both kinds of event: EVENT, and TAGGED_EVENT, which adds the data that pull recovery needs."""

import struct
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.types import EventId

ENTRY_OVERHEAD = 200  # bytes of bookkeeping per stored event
MAX_AGE = (1 << 32) - 1  # ms
COUNTER_BYTES = 21  # a filter's hash and sequence number

type AnyEvent = "wire.Event | wire.TaggedEvent"
type EventVersion = bytes
_WRAPPERS = wire.having("wraps_event")
_VERSION = struct.Struct("!IIId")


def id_of(event: AnyEvent) -> EventId:
    """Return the event's id."""
    return EventId(event.source, event.epoch, event.sequence)


def key_of(event: AnyEvent) -> tuple[int, int, int, float]:
    """Return the id's fields and the publication time, by which duplicates are recognized."""
    return event.source, event.epoch, event.sequence, event.published


def id_text(event: AnyEvent) -> str:
    """Return the event's id as records show it."""
    return f"{event.source}.{event.epoch}.{event.sequence}"


def record_fields(event: AnyEvent) -> Mapping[str, object]:
    """Return the fields that identify an event in a record. The time distinguishes a forgery with the same id."""
    return _record_fields(event.source, event.epoch, event.sequence, event.published)


@lru_cache(maxsize=64)  # an event appears in many records within a short time
def _record_fields(source: int, epoch: int, sequence: int, published: float) -> Mapping[str, object]:
    return {"event": f"{source}.{epoch}.{sequence}", "published": round(published, 6)}


def carried_event(message: wire.Message) -> AnyEvent | None:
    """Return the event that a message is or wraps, if any."""
    if isinstance(message, wire.Event):
        return message
    inner = message.event if type(message) is wire.Late else message
    if type(message) in _WRAPPERS:
        inner = getattr(message, "message")
    return inner if isinstance(inner, (wire.Event, wire.TaggedEvent)) else None


def carried_event_id(message: wire.Message) -> str | None:
    """Return the id of `carried_event`, if any."""
    event = carried_event(message)
    return None if event is None else id_text(event)


def with_carried_event(message: wire.Message, event: AnyEvent) -> wire.Message:
    """Return a message with another event in place of its `carried_event`."""
    if type(message) in _WRAPPERS:
        return message._replace(message=event)
    return wire.Late(message.age, event) if isinstance(message, wire.Late) else event


def version_of(event: AnyEvent) -> EventVersion:
    """Return the id and publication time as a compact key. A forger can predict the id, but not the time."""
    return _VERSION.pack(event.source, event.epoch, event.sequence, event.published)


def age_of(published_at: float, now: float) -> int:
    """Return the ms since publication. Messages carry ages because clocks are not synchronized."""
    return min(max(round((now - published_at) * 1000), 0), MAX_AGE)


class BufferedEvent(NamedTuple):
    """An event buffered for a recipient."""

    event: wire.Event
    published_at: float | None = None  # s; estimated, and set only for a late event

    def to_message(self, now: float) -> wire.Event | wire.Late:
        """Return the event, wrapped in LATE if it is late."""
        return self.event if self.published_at is None else wire.Late(age_of(self.published_at, now), self.event)


def unwrap_event(message: wire.Message, now: float) -> BufferedEvent | None:
    """Return the event in an EVENT or LATE message, or None for any other message."""
    if isinstance(message, wire.Event):
        return BufferedEvent(message)
    if isinstance(message, wire.Late) and isinstance(message.event, wire.Event):
        return BufferedEvent(message.event, now - message.age / 1000)
    return None


def decode_event(data: bytes) -> wire.Event | None:
    """Return the EVENT that these bytes encode, or None."""
    try:
        message = wire.decode_message(data)
    except wire.Malformed:
        return None
    return message if isinstance(message, wire.Event) else None


def untagged(event: AnyEvent) -> wire.Event:
    """Return the event without recovery data, as clients receive it."""
    if isinstance(event, wire.Event):
        return event
    optional = event.signature, event.options, event.silences, event.stamp
    return wire.Event(*key_of(event), event.hop_count, event.attributes, event.payload, *optional)


def size_of(event: AnyEvent) -> int:
    """Return the approximate size of a stored event, in bytes."""
    size = ENTRY_OVERHEAD + len(event.payload) + len(event.signature) + len(event.options) + len(event.silences)
    for name, value in event.attributes.items():
        size += len(name) + (len(value) if isinstance(value, (str, bytes)) else 8)
    if type(event) is wire.TaggedEvent:
        size += COUNTER_BYTES * len(event.counters)
    return size
