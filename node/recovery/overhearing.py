"""Delivery of events that a node hears on their way to other nodes (the setting `overhearing`).

Our addition, after the opportunistic reception of ExOR (Biswas and Morris, SIGCOMM 2005). An overheard event is only
a spare copy: it is delivered, as a late event, if the tree has not brought it within HOLD_TIME. It is never forwarded,
so the routing is unaffected.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import capacity, wire
from roamcast.node.interfaces import LocalNode
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.wire.events import AnyEvent, EventVersion, key_of, size_of, version_of

HOLD_TIME = 1.0  # s


class Overhearing:
    """Holds overheard events for local clients, and remembers which of them were delivered."""

    def __init__(self, node: LocalNode, routed: SeenEvents, deliver: Callable[[wire.Event, float], None]) -> None:
        """`routed` is the routing's duplicate filter. `deliver` takes an event and its publication time (s)."""
        self._env = node.env
        self._limiter = node.limiter
        self._routed = routed
        self._deliver = deliver
        self._delivered = SeenEvents(node.env.now, node.config.signatures)
        self._held: set[EventVersion] = set()
        self._held_bytes = 0

    def is_new(self, event: wire.Event) -> bool:
        routed = self._routed.has(event.source, event.epoch, event.sequence, event.published)
        return not (routed or version_of(event) in self._held or self.was_delivered(event))

    def was_delivered(self, event: AnyEvent, published_at: float | None = None) -> bool:
        """Return whether the local clients have received this event, so that the tree's copy is a duplicate for
        them.
        """
        return self._delivered.has(event.source, event.epoch, event.sequence, event.published, published_at)

    def hold(self, event: wire.Event, published_at: float) -> None:
        """Keep a new event that a local client has subscribed to. `published_at` (s) is an estimate."""
        if self._held_bytes + size_of(event) > capacity.OVERHEARD_BYTES:
            self._limiter.limit_reached("overheard_bytes", capacity.OVERHEARD_BYTES)
            return
        self._held.add(version_of(event))
        self._held_bytes += size_of(event)
        self._env.call_later(HOLD_TIME, lambda: self._release(event, published_at))

    def _release(self, event: wire.Event, published_at: float) -> None:
        self._held.remove(version_of(event))
        self._held_bytes -= size_of(event)
        if not self._routed.has(*key_of(event), published_at) and self._delivered.add_if_new(
            *key_of(event), published_at
        ):
            self._deliver(event, published_at)
