"""The field `silences` of events and heartbeats, by which a publisher tells subscribers what their filters hide.

A *link* points from an event or a heartbeat back to the last event that a subscriber may be owed. The events after that
one are its *silence* (Bhola et al., DSN 2002, section 2). A silence may be too short, which costs a request. It is
never too long, because the subscriber would then skip an event. A link names its subscribers by a *tag*:

    shared tag   of a set of filters. No event of the silence matches the set.
    own tag      of one version of one subscriber's filters. The silence may have matches from before their filter's
                 start. That holds if the link was written before its *horizon*, by the subscriber's clock.

A heartbeat has only a few links, and a *hint* in place of each other one. A hint has half a tag and no horizon, so it
proves nothing. It only tells whether a request is worthwhile, and the next heartbeat corrects a wrong one.

Numbers up to 0 stand for the last events of the publisher's previous epoch. Times are in ticks.
"""

import struct
from collections.abc import Sequence
from functools import lru_cache
from hashlib import blake2s
from typing import NamedTuple

import cbor2

from roamcast.node.filters import Filter
from roamcast.node.schema import canonical

# A second has this many ticks.
TICKS = 10
# A publisher's clock may run faster than a subscriber's by this share. It is 100 ppm, the order of an ordinary
# crystal's tolerance.
CLOCK_DRIFT = 1e-4
# This number precedes all events. A link to it says that the subscriber is owed nothing.
NO_EVENT = -(2**32)
# A tag has this many bits, so that two of a publisher's tags are hardly ever equal.
TAG_BITS = 32
_SHORT_TAG = struct.Struct(">H")


class Link(NamedTuple):
    tag: int
    sequence: int  # of the last event that may be owed
    horizon: int | None = None  # only with an own tag


class Silences(NamedTuple):
    """A decoded field. It covers the events up to some last one, from which its distances count."""

    idle: int  # the age of that event, at least
    links: dict[int, Link]  # by tag
    hints: dict[int, int]  # sequence numbers, by short tag


NO_SILENCES = Silences(0, {}, {})


def filter_tag(subscription: Filter) -> int:
    """Return a filter's part of a shared tag, which is the exclusive or of all parts."""
    return int.from_bytes(subscription.hash[: TAG_BITS // 8])


def own_tag(generation: int, version: int, shared_tag: int) -> int:
    """Return the tag of one version of one subscriber's filters."""
    return int.from_bytes(blake2s(struct.pack(">III", generation, version, shared_tag), digest_size=4).digest())


def short_tag(tag: int, nonce: int) -> int:
    """Return the tag of a hint. Two tags that collide with one nonce do not with the next (multiply-shift hashing)."""
    return tag * (nonce | 1) % (1 << TAG_BITS) >> TAG_BITS // 2


def encode(last: int, idle: int, links: Sequence[Link], hinted: Sequence[Link] = (), nonce: int = 0) -> bytes:
    """Return the field that covers the events up to the number `last`. `nonce` is that of the heartbeat."""

    def distance(link: Link) -> int | None:
        return None if link.sequence == NO_EVENT else last - link.sequence

    rows = [[link.tag, distance(link), *([] if link.horizon is None else [link.horizon])] for link in links]
    if not hinted:
        return cbor2.dumps([idle, rows])
    tags = b"".join([_SHORT_TAG.pack(short_tag(link.tag, nonce)) for link in hinted])
    return cbor2.dumps([idle, rows, tags, [distance(link) for link in hinted]])


@lru_cache(maxsize=256)  # a field is read again while its event or heartbeat waits
def decode(field: bytes, last: int) -> Silences:
    """Return the content of a field that covers the events up to the number `last`. A malformed one has none."""

    def sequence(distance: object) -> int:
        return NO_EVENT if distance is None else last - _natural(distance)

    if not field:
        return NO_SILENCES
    try:
        idle, rows, *hinted = canonical.loads(field, 3)
        tags, distances = hinted or (b"", ())
        links = [Link(_natural(tag), sequence(distance), *map(_natural, horizon)) for tag, distance, *horizon in rows]
        hints = [(sequence(one), tag) for (tag,), one in zip(_SHORT_TAG.iter_unpack(tags), distances, strict=True)]
        # Of two hints with one tag, the later event counts.
        return Silences(_natural(idle), {one.tag: one for one in links}, {tag: one for one, tag in sorted(hints)})
    except (canonical.NotCbor, canonical.NotCanonical, struct.error, TypeError, ValueError):
        return NO_SILENCES


def _natural(value: object) -> int:
    if type(value) is not int or not 0 <= value < 2**64:
        raise ValueError("not a natural number")
    return value
