"""Measures how long the two ends of a new tree link were in different trees, so that backfill covers that time.

Our addition. A node remembers when it last followed each of its recent leaders. The ends of a new link exchange these
histories, and the last time at which both followed the same leader is the start of their outage. An ordinary repair
therefore costs one short message each way.

After a long outage, either side may still hold or lack events of a third partition. So the outage is announced through
the tree, and a later outage that overlaps it reaches back to its start. Times are in seconds on the local clock.
"""

from __future__ import annotations

import math
from collections import deque

from roamcast.node import wire
from roamcast.node.component import Component
from roamcast.node.interfaces import Channels, LocalNode, TreeView
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.routing.backfill import MAX_OFFERED_BYTES
from roamcast.node.routing.propagation import MERGE_WINDOW, PropagatingStrategy
from roamcast.node.routing.strategy import MAX_HOPS
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.store import EventStore
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.containers import BoundedDict

MAX_LEADERS = 8  # schema/messages.toml
MAX_OUTAGES = 4  # schema/messages.toml
SETTLING_TIME = 4.0  # under a new leader, until backfill has probably ended
SHORT_OUTAGE = MERGE_WINDOW - 3.0  # which the backfill of any merge covers, with a usual detection time
DETECTION_TIME = 6.0  # for which a link may have been broken before the tree changed
BUSY_DELAY = 3.0  # for which old events give way to the recent ones; below SETTLING_TIME


class Outages(Component):
    """Extends the backfill of `routing` on the links that end a long outage."""

    def __init__(
        self,
        node: LocalNode,
        channels: Channels,
        tree: TreeView,
        routing: PropagatingStrategy,
        monitor: CongestionMonitor,
        store: EventStore,
    ) -> None:
        super().__init__()
        self._env = node.env
        self._monitor = monitor
        self._store = store
        self._postponed: set[LinkId] = set()
        self._now = node.env.now
        self._window = node.config.replay_window
        self._channels = channels
        self._tree = tree
        self._routing = routing
        self._leader: NodeId | None = None  # None during a repair
        self._settled_at = math.inf
        self._followed_until: BoundedDict[NodeId, float] = BoundedDict(MAX_LEADERS)
        self._outages: deque[tuple[float, float]] = deque(maxlen=MAX_OUTAGES)  # start and end
        self.link_handlers = {wire.History: self._history_received, wire.Outage: self._outage_received}

    def start(self) -> None:
        self.tree_changed()

    def tree_changed(self) -> None:
        status = self._tree.status()
        now = self._now()
        leader = None if status.repairing else status.leader
        if leader != self._leader:
            resumed = now - self._history().get(status.leader, -math.inf) <= SHORT_OUTAGE
            self._leader = leader
            self._settled_at = now if resumed else now + SETTLING_TIME

    def link_opened(self, link: LinkId) -> None:
        """Send the history, ahead of the link's subscriptions."""
        if history := self._history():
            cutoff = min(self._now() - self._window, max(history.values()))
            leaders = tuple((leader, self._age(until)) for leader, until in history.items() if until >= cutoff)
            outages = tuple((self._age(start), self._age(end)) for start, end in self._outages if end >= cutoff)
            self._channels.send([link], wire.History(leaders, outages))

    def _history(self) -> BoundedDict[NodeId, float]:
        if self._leader is not None and self._now() >= self._settled_at:
            self._followed_until.put(self._leader, self._now())
        return self._followed_until

    def _age(self, time: float) -> int:
        return round(min(max(self._now() - time, 0), self._window))

    def _history_received(self, link: LinkId, message: wire.History) -> None:
        now = self._now()
        ours = self._history()
        theirs = {leader: now - age for leader, age in message.leaders}
        outages = [(now - start, now - end) for start, end in message.outages]
        if not ours:  # this node has just started, and may be the bridge between two older trees
            ours.update(theirs)
            self._outages.extend(outages)
            for other in self._links_except(link):
                self.link_opened(other)
            return
        shared = [min(ours[leader], until) for leader, until in theirs.items() if leader in ours]
        parted_at = max([now - self._window, *shared])
        since = min([parted_at, *(start for start, end in (*self._outages, *outages) if end > parted_at)])
        if now - since > SHORT_OUTAGE:
            self._extend(link, since - DETECTION_TIME)
        if now - parted_at > SHORT_OUTAGE:
            self._outage_received(link, wire.Outage(self._age(since), 0))

    def _extend(self, link: LinkId, since: float) -> None:
        def resume() -> None:
            self._postponed.remove(link)
            self._routing.extend_backfill(link, since)

        can_wait = isinstance(self._routing, SubscriptionForwarding)  # the others extend only subscriptions to come
        if can_wait and link not in self._postponed and self._would_delay_recent(since):
            self._postponed.add(link)
            self._env.call_later(BUSY_DELAY, resume)
        else:
            self._routing.extend_backfill(link, since)

    def _would_delay_recent(self, since: float) -> bool:
        """A returning host has not measured the channel yet, so the volume of old events counts too."""
        recent = self._now() - MERGE_WINDOW
        old_bytes = sum(entry.size for entry in self._store.added_since(since) if entry.added_at < recent)
        return old_bytes > MAX_OFFERED_BYTES / 2 or self._monitor.is_busy(self._now())

    def _outage_received(self, link: LinkId, message: wire.Outage) -> None:
        start = self._now() - message.duration
        outages = self._outages
        while outages and outages[-1][0] >= start:
            outages.pop()
        outages.append((start, self._now()))
        if message.hop_count < MAX_HOPS:
            self._channels.send(self._links_except(link), message._replace(hop_count=message.hop_count + 1))

    def _links_except(self, link: LinkId) -> list[LinkId]:
        return [other for other in self._routing.links if other != link]
