"""Runs `mpl` beside the tree, and hands it the events that the tree may not have delivered. Times are in seconds.

No node knows which subscribers still lack an event, so the stored events are flooded. Left to the summaries, they would
all spread at once by requests, and crowd out the fresh events.

A cursor moves back in time at each node, and pauses while the floods of old events exceed their budget. All nodes
receive the same floods, so their cursors roughly agree, and the latest events of the whole region go first.
"""

from __future__ import annotations

from bisect import insort

from roamcast.node.link.airtime import AirtimeBudget
from roamcast.node.mesh.base import LATE_AFTER
from roamcast.node.mesh.event import Event
from roamcast.node.mesh.mpl.history import tag_of
from roamcast.node.mesh.mpl.strategy import Deliver, Header, Mpl
from roamcast.node.mesh.mpl.transmitter import wire_size
from roamcast.node.routing.strategy import Context
from roamcast.node.types import EventId, NodeId
from roamcast.node.wire.events import AnyEvent, id_of, untagged

HANDOVER_SHARE = 0.01  # Share of the airtime for one copy of each old event.
MAX_WAITING = 256  # Most events that wait for the cursor.
STEP_INTERVAL = 0.2  # Mean seconds between two steps of the cursor.
CURSOR_STEP = 0.5  # Seconds by which one step moves the cursor back.
RELAY_LAG = 1.5  # Seconds that a relay waits, so that the publisher sends first.


class MplWithHandover(Mpl):
    """`mpl` in a node that has used the tree so far. The arguments are those of `Mpl`."""

    def __init__(self, ctx: Context, started_at: float, deliver: Deliver) -> None:
        super().__init__(ctx, started_at, deliver)
        self._budget = AirtimeBudget(ctx.endpoint, HANDOVER_SHARE)
        self._cursor = self.now()
        self._waiting: list[tuple[float, EventId]] = []  # sorted by the cursor's position at which each is due
        for stored in ctx.store.added_since(self.now() - self._summaries.window)[-MAX_WAITING:]:
            self._enqueue(stored.event, stored.published_at)

    def inject(self, event: AnyEvent, sender: NodeId | None, published_at: float | None) -> None:
        """Spread a new event from a local client or the tree. `published_at` is None unless the event is late."""
        if published_at is None:
            self.on_event(Event(untagged(event), self.now()), sender, None)
        else:
            self._enqueue(event, published_at)

    def stop(self) -> None:
        """Drop the waiting events."""
        self._waiting.clear()

    def on_event(self, event: Event, sender: int | None, header: Header | None) -> None:
        if event.published_at < self.now() - LATE_AFTER:
            self._budget.sent(wire_size(event))
        super().on_event(event, sender, header)

    def on_duplicate(self, event: Event, sender: int, header: Header) -> None:
        """Relay the first broadcast of an event, even if the tree has brought the event before."""
        tag = tag_of(event)
        stored = None if tag in self._history.by_tag else self.stored_event(event.id)
        if stored is not None and tag_of(stored) == tag:
            self.on_event(stored, sender, header)
        else:
            super().on_duplicate(event, sender, header)

    def _enqueue(self, event: AnyEvent, published_at: float) -> None:
        if not self._waiting:
            self._schedule_step()
        insort(self._waiting, (published_at - (RELAY_LAG if event.hop_count else 0.0), id_of(event)))
        del self._waiting[:-MAX_WAITING]

    def _schedule_step(self) -> None:
        self.call_later(STEP_INTERVAL * self.random.uniform(0.5, 1.5), self._step)

    def _step(self) -> None:
        if not self._budget.delay():
            self._cursor -= CURSOR_STEP
        while self._waiting and self._waiting[-1][0] >= self._cursor and not self._budget.delay():
            event = self.stored_event(self._waiting.pop()[1])
            if event is not None and tag_of(event) not in self._history.by_tag:
                self.on_event(event, None, None)
        if self._waiting:
            self._schedule_step()
