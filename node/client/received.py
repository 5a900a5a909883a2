"""An event, as a program receives it."""

from collections.abc import Mapping
from typing import Any, NamedTuple


class Received(NamedTuple):
    """A matching event: its id `source.epoch.sequence`, its attributes and payload, and how it arrived."""

    id: str
    attributes: Mapping[str, Any]
    payload: bytes
    hops: int
    published: float  # s since the publisher's node or run started; to date a reading, send a time as an attribute
    recovered: bool = False  # delayed, and in an ordinary subscription possibly out of order
    retain: str | None = None  # the key of a retained event
    clear: bool = False  # the event deletes the retained value
    position: tuple[float, float] | None = None  # m: where the event was published, if its node knew
    area: tuple[float, float, float, float] | None = None  # m: the rectangle to which the event was published
    radius: float | None = None  # m: its reach around `position`
    age: float = 0.0  # s for which a retained, durable or best-effort event had existed, at least
    late: bool = False  # in a durable subscription: later events of its publisher may have arrived first
    max_hops: int | None = None  # the event's hop limit
