"""The field `stamp` of a retained event: what the nodes know of its place among the writes of its key.

Unlike the rest of the event, it changes on the way. layers/carry/write_order.py has its use.
"""

import math
from functools import lru_cache
from typing import NamedTuple, cast

import cbor2

from roamcast.node.schema import canonical
from roamcast.node.wire.events import AnyEvent
from roamcast.node.wire.options import MAX_REVISION, options_of

# A wait of less than this many seconds is left out, since every age has a larger error.
MIN_WAIT = 0.1


class Stamp(NamedTuple):
    """Durations are in seconds of the nodes' clocks, as ages are."""

    revision: int = 0  # takes the place of a lower one in the event's options
    waited: float = 0.0  # the event is older than its age by at least this
    uncertainty: float = 0.0  # and at most by this much more, which is infinite after a reboot
    date: float | None = None  # the Unix time of the write, if the writer's clock was synchronized


NO_STAMP = Stamp()


def stamp_of(event: AnyEvent) -> Stamp:
    """Return an event's stamp. A malformed one counts as none."""
    return _decode(event.stamp) if event.stamp else NO_STAMP


def with_stamp[E: AnyEvent](event: E, stamp: Stamp) -> E:
    """Return a copy of an event with another stamp."""
    revision, waited, uncertainty, date = stamp
    fields = [
        min(revision, MAX_REVISION),
        math.floor(waited * 1000),
        None if uncertainty == math.inf else math.ceil(uncertainty * 1000),
        None if date is None else round(date * 1000),
    ]
    return cast("E", event._replace(stamp=b"" if stamp == NO_STAMP else cbor2.dumps(fields)))


def with_wait[E: AnyEvent](event: E, seconds: float) -> E:
    """Return an event whose age leaves out this further time. Only a retained event changes."""
    if seconds < MIN_WAIT or options_of(event).key is None:
        return event
    stamp = stamp_of(event)
    return with_stamp(event, stamp._replace(waited=stamp.waited + seconds))


def with_uncertainty[E: AnyEvent](event: E, seconds: float) -> E:
    """Return an event whose age may leave out up to this further time. Only a retained event changes."""
    if seconds < MIN_WAIT or options_of(event).key is None:
        return event
    stamp = stamp_of(event)
    return with_stamp(event, stamp._replace(uncertainty=stamp.uncertainty + seconds))


@lru_cache(maxsize=256)
def _decode(field: bytes) -> Stamp:
    try:
        revision, waited, uncertainty, date = canonical.loads(field, 2)
        return Stamp(
            min(_natural(revision), MAX_REVISION),
            _natural(waited) / 1000,
            math.inf if uncertainty is None else _natural(uncertainty) / 1000,
            None if date is None else _natural(date) / 1000,
        )
    except (canonical.NotCbor, canonical.NotCanonical, TypeError, ValueError):
        return NO_STAMP


def _natural(value: object) -> int:
    if type(value) is not int or not 0 <= value < 2**53:
        raise ValueError("not a natural number")
    return value
