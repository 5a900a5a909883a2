"""Runs `shortest_path` beside the tree, and passes each protocol the events that the other may not have delivered.

No node knows which subscribers still lack an event, so a publisher that leaves the tree sends its stored events again,
latest first and within the recovery budget. The last few seconds may have been stalled by any broken link. They are
replayed backwards at their original pace, because the whole region replays at once, beside its filters' floods.
Older events are missing only in another partition, so their replay is speculative.

The replay has two phases, and the older events wait until all recent ones are sent. It covers only the events that this
node had published before it left the tree. Each is sent at most once, and not at all if it has expired or a flood has
brought it meanwhile.
"""

from __future__ import annotations

from roamcast.node.link.congestion import MIN_PAUSE
from roamcast.node.routing.propagation import REPAIR_WINDOW
from roamcast.node.routing.strategy import Context
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.mpl.history import tag_of
from roamcast.node.strategies.mesh.mpl.strategy import Deliver
from roamcast.node.strategies.mesh.shortest_path.strategy import ShortestPath
from roamcast.node.types import NodeId
from roamcast.node.wire.events import AnyEvent, id_of, untagged

# The replay starts after this many seconds, in which the neighbors leave the tree too.
REPLAY_DELAY = 0.1
# The speculative part starts after this many seconds, in which most announcements and routes arrive.
SPECULATIVE_DELAY = 3.0
# Without room for speculation, the replay tries again after this many seconds, in which that budget refills by half.
RETRY_INTERVAL = 1.0


class MeshWithReplay(ShortestPath):
    """`shortest_path` in a node that has used the tree so far. The arguments are those of `Mpl`."""

    def __init__(self, ctx: Context, started_at: float, deliver: Deliver) -> None:
        super().__init__(ctx, started_at, deliver)
        self._store = ctx.store
        now = self._created_at
        own = [one for one in ctx.store.added_since(now - self._summaries.window) if one.event.hop_count == 0]
        self._recent = [id_of(one.event) for one in own if one.published_at >= now - REPAIR_WINDOW]  # oldest first
        self._older = [id_of(one.event) for one in own if one.published_at < now - REPAIR_WINDOW]  # likewise
        self._schedule_recent(REPLAY_DELAY)
        self._env.call_later(SPECULATIVE_DELAY, self._replay_older)

    def inject(self, event: AnyEvent, sender: NodeId | None, published_at: float | None) -> None:
        """Spread a new event from a local client or the tree. `published_at` (s) is None unless the event is late."""
        onward = Event(untagged(event), self._env.now() if published_at is None else published_at)
        if sender is None:
            self._publish(onward)
        else:  # several nodes may get the event from the tree, and only floods merge
            self._flood(onward, sender, None)

    def stop(self) -> None:
        """Cancel the replay."""
        self._recent.clear()
        self._older.clear()

    def exclude_from_backfill(self) -> None:
        """Keep the tree from sending the routed events again. Few nodes have seen those, so all would want them."""
        unsent = {*self._held, *self._recent, *self._older}
        for stored in self._store:
            event = Event(untagged(stored.event), stored.published_at)
            if event.id not in unsent and tag_of(event) not in self._history.by_tag:
                stored.links = None

    def _schedule_recent(self, delay: float) -> None:
        self._env.call_later(delay, lambda: self._budget.request(self._replay_recent))

    def _replay_recent(self) -> None:
        while self._recent:
            if event := self._unflooded(self._recent[-1]):
                age = self._created_at - event.published_at
                wait = self._created_at + age - self._env.now()
                if wait > MIN_PAUSE or not self._budget.has_credit():
                    self._schedule_recent(max(wait, 0.0))
                    return
                self._budget.charge(self._publish(event, is_late=True))
            self._recent.pop()

    def _replay_older(self) -> None:
        while self._older and not self._recent and self._budget.has_credit() and self._budget.may_speculate():
            if event := self._unflooded(self._older.pop()):
                airtime = self._publish(event, is_late=True)
                self._budget.charge(airtime)
                # All neighbors replay at the same time, so the event counts once for each.
                self._budget.charge_speculative(airtime * (len(self._neighbors.two_way) + 1))
        if self._older:
            self._env.call_later(RETRY_INTERVAL, self._replay_older)

    def _unflooded(self, event_id: tuple[int, int, int]) -> Event | None:
        """Return a stored event, unless it has expired or a flood has brought it meanwhile."""
        event = self.stored_event(event_id)
        return None if event is None or tag_of(event) in self._history.by_tag else event
