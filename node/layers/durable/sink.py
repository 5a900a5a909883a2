"""The interface between a durable subscriber and its streams."""

from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.own_filters import OwnFilters
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.saved_parts import SavedParts


class Arrival(NamedTuple):
    """An event that has reached the subscriber's node."""

    event: wire.Event
    published_at: float  # s of the host's uptime; an estimate
    recovered: bool  # from a log or a store
    received_at: float = 0.0  # s, by the node's clock
    time_error: float = 0.0  # s by which the publication may have preceded that estimate


class Sink(Protocol):
    """The subscriber, as its streams see it. `subscriber.Subscriber` documents the members."""

    max_wait: float
    room: int
    parts: SavedParts

    def is_ready(self, cursor: Cursor) -> bool: ...
    def filters_for(self, cursor: Cursor) -> OwnFilters: ...
    def has_open_claims(self, cursor: Cursor) -> bool: ...
    def settle_claims(self, cursor: Cursor, read_until: float) -> bool: ...
    def uptime(self, margin: float = 0.0) -> float: ...
    def first_start(self) -> float: ...
    def age(self, margin: float) -> int: ...
    def deliver(self, cursor: Cursor, arrival: Arrival, is_late: bool) -> None: ...
    def report(self, cursor: Cursor, gap: Gap | None) -> None: ...
    def verify(self, event: wire.Event) -> bool: ...
