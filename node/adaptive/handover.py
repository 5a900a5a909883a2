"""Runs `shortest_path` beside the tree, and hands it the events that the tree may not have delivered.

No node knows which subscribers still lack an event, so a publisher that leaves the tree sends its stored events again.
It replays them backwards at their original pace: the latest go first, and the load at most doubles. A busy channel
has no room for that, so most replays are postponed there.
"""

from __future__ import annotations

from functools import partial

from roamcast.node.environment import Timer
from roamcast.node.mesh.event import Event
from roamcast.node.mesh.mpl.history import tag_of
from roamcast.node.mesh.mpl.strategy import Deliver
from roamcast.node.mesh.shortest_path.strategy import ShortestPath
from roamcast.node.routing.strategy import Context
from roamcast.node.types import EventId, NodeId
from roamcast.node.wire.events import AnyEvent, id_of, untagged

MIN_DELAY = 0.1  # Seconds before a replay, at least.
MAX_DELAY = 30.0  # Seconds before a replay, at most, or old events would expire first.
BUSY_SHARE = 0.2  # Share of the replays that a busy channel does not postpone.
MAX_REPLAYED = 256  # Latest entries of the store among which a publisher's own events are sent again.


class MeshWithHandover(ShortestPath):
    """`shortest_path` in a node that has used the tree so far. The arguments are those of `Mpl`."""

    def __init__(self, ctx: Context, started_at: float, deliver: Deliver) -> None:
        super().__init__(ctx, started_at, deliver)
        self._is_busy = ctx.is_busy
        self._replays: dict[EventId, Timer] = {}
        for stored in ctx.store.added_since(self._env.now() - self._summaries.window)[-MAX_REPLAYED:]:
            if stored.event.hop_count == 0:
                self._schedule_replay(id_of(stored.event), stored.published_at)

    def inject(self, event: AnyEvent, sender: NodeId | None, published_at: float | None) -> None:
        """Spread a new event from a local client or the tree. `published_at` (s) is None unless the event is late."""
        onward = Event(untagged(event), self._env.now() if published_at is None else published_at)
        if sender is None:
            self._publish(onward)
        else:  # several nodes may get the event from the tree, and only floods merge
            self._flood(onward, sender, None)

    def stop(self) -> None:
        """Cancel the replay."""
        for timer in self._replays.values():
            timer.cancel()

    def _schedule_replay(self, event_id: EventId, published_at: float) -> None:
        """Wait until the event's age has doubled, within limits."""
        delay = min(max(self._env.now() - published_at, MIN_DELAY), MAX_DELAY)
        self._replays[event_id] = self._env.call_later(delay, partial(self._replay, event_id))

    def _replay(self, event_id: EventId) -> None:
        event = self.stored_event(event_id)
        if event is None or tag_of(event) in self._history.by_tag:
            return
        if self._is_busy() and self._random.random() > BUSY_SHARE:
            self._schedule_replay(event_id, event.published_at)
        else:
            self._publish(event)
