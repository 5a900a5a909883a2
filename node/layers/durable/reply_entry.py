"""An item of LOG_REPLY."""

from enum import IntEnum
from typing import NamedTuple

from roamcast.node.types import Epoch


class Kind(IntEnum):
    EVENT = 0  # an encoded event, or its last part
    PART = 1  # any other part of an encoded event
    HELD = 2  # an event that the subscriber has already
    # A gap from the previous entry up to this one. The names are those of `GAP_REASONS`.
    OVERFLOW = 3
    EXPIRED = 4
    LOG_LOST = 5
    RESTORED = 6  # the log has forgotten events from before the start of this epoch, whose age the entry has


# These kinds of entry stand for a span of missing events.
GAPS = Kind.OVERFLOW, Kind.EXPIRED, Kind.LOG_LOST


class Entry(NamedTuple):
    kind: int
    epoch: Epoch
    sequence: int
    age: int  # real ms, at least
    data: bytes
