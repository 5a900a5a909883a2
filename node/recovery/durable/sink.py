"""The interface between a durable subscriber and its streams."""

from __future__ import annotations

from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.recovery.durable.cursor import Cursor
from roamcast.node.recovery.durable.filter_upload import FilterSet
from roamcast.node.recovery.durable.gap import Gap


class Arrival(NamedTuple):
    """An event that has reached the subscriber's node."""

    event: wire.Event
    published_at: float  # s of the host's uptime; an estimate
    recovered: bool  # from a log or a store


class Sink(Protocol):
    """The subscriber, as its streams see it. `subscriber.Subscriber` documents the members."""

    filters: FilterSet
    digest: str
    room: int

    def is_ready(self) -> bool: ...
    def first_start(self) -> float: ...
    def age(self, margin: float) -> int: ...
    def deliver(self, cursor: Cursor, arrival: Arrival, is_late: bool, is_due: bool) -> None: ...
    def report(self, cursor: Cursor, gap: Gap | None) -> None: ...
    def verify(self, event: wire.Event) -> bool: ...
