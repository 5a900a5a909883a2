"""The recently received events: MPL's Buffered Message Set (RFC 7731, section 7.4), without the events' content.

MPL summarizes this set by ranges of sequence numbers for each publisher. With a hundred publishers and few events from
each, a list of short hashes is smaller.
"""

import math
from collections import deque
from collections.abc import Sequence
from functools import lru_cache
from hashlib import blake2s
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.wire.events import EventVersion, version_of

# A tag has this many bytes. Even in a full history, a collision then hides only one missing event in 4,096.
TAG_BYTES: Final = 3
# A summary lists at most this many events, as its schema allows.
MAX_TAGS = schema.bound("MPL_SUMMARY", "ages")
# The history holds this many events. The limit bounds the memory, and the share of the tags that are in use.
MAX_ENTRIES: Final = 4096
# The envelope adds at most this many bytes to an event in a broadcast.
ENVELOPE_BYTES: Final = 16
# The mean size, which prices a request, follows about this many events. That smooths a mix of sizes, and still follows
# a change of the workload.
SIZE_SAMPLES: Final = 16

Tag = bytes


def wire_size(event: Event) -> int:
    """Return an upper bound for the bytes that an event takes in a broadcast."""
    return len(wire.encode_message(event.message)) + ENVELOPE_BYTES


def tag_of(event: Event) -> Tag:
    """Return a hash of the event's id and publication time."""
    return _hash(version_of(event.message))


@lru_cache(maxsize=64)  # the copies of an event arrive close together
def _hash(version: EventVersion) -> Tag:
    return blake2s(version, digest_size=TAG_BYTES).digest()


@lru_cache(maxsize=1)  # in a simulation, all receivers of a broadcast share the result
def split_tags(data: bytes) -> Sequence[Tag]:
    """Return the concatenated tags of a message, without an incomplete one at the end."""
    return [data[end - TAG_BYTES : end] for end in range(TAG_BYTES, len(data) + 1, TAG_BYTES)]


class Entry:
    """One received event. Times are in seconds on the local clock."""

    __slots__ = ("heard_at", "id", "is_fallback", "is_large", "offered_at", "published_at", "received_at", "tag")

    def __init__(self, event: Event, now: float) -> None:
        self.tag = tag_of(event)
        self.id = event.id
        self.published_at = event.published_at
        self.is_large = wire_size(event) > wire.MAX_BODY
        self.is_fallback = False  # as in the header
        self.received_at = now
        self.heard_at = now  # of the latest copy
        self.offered_at = -math.inf  # by this node or a neighbor


class History:
    """The latest MAX_ENTRIES events. `entries` holds them in the order of their arrival."""

    def __init__(self) -> None:
        self.entries: deque[Entry] = deque()
        self.by_tag: dict[Tag, Entry] = {}
        self.mean_size = float(wire.MAX_BODY)  # bytes, of the latest events that fit a datagram

    def add(self, event: Event, now: float) -> Entry:
        """Return a new entry for the event."""
        if len(self.entries) == MAX_ENTRIES:
            self.by_tag.pop(self.entries.popleft().tag, None)
        entry = Entry(event, now)
        self.entries.append(entry)
        if not entry.is_large:
            self.mean_size += (wire_size(event) - self.mean_size) / min(len(self.entries), SIZE_SAMPLES)
        self.by_tag[entry.tag] = entry
        return entry

    def received_since(self, since: float) -> list[Entry]:
        """Return the entries that arrived at or after `since` (s), latest first."""
        recent = []
        for entry in reversed(self.entries):
            if entry.received_at < since:
                break
            recent.append(entry)
        return recent
