"""Selects whether a node forwards events by the tree, without it, or both. Times are in seconds.

A node is *unstable* while its links break or lose too much (conditions.py). Many small regions would cost more than
either protocol alone, so all nodes within a few hops of an unstable one leave the tree. They learn their distance to
the nearest one as in RIP (RFC 2453), with a small infinity.

An unstable node stays so until its lasting instability is low, and its flap damping (damping.py) has run out.
The others wait for it, so a region returns to the tree as a whole. Load can make a node leave, but never return.

A node starts in TREE, and has these transitions:

    TREE         -> DUAL       a neighbor is in BROADCAST
    TREE or DUAL -> BROADCAST  an unstable node is fewer than INFINITY hops away
    BROADCAST    -> DUAL       no such node is left, and HOLD_TIME has passed
    DUAL         -> TREE       no neighbor is in BROADCAST

A node never goes from BROADCAST straight to TREE: it stays in DUAL for at least OVERLAP_TIME. No node stays in TREE
once it has the report of a neighbor in BROADCAST, so nodes in DUAL line each border between the two protocols.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from enum import IntEnum
from typing import Final, NamedTuple

from roamcast.node import wire
from roamcast.node.base.interfaces import Broadcaster
from roamcast.node.link.channel_load import ChannelLoad
from roamcast.node.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.strategies.adaptive.conditions import LASTING_TIME, REPORT_LEVEL, ConditionEstimator, Conditions
from roamcast.node.strategies.adaptive.damping import FlapDamping
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.containers import BoundedDict

# An unstable node does not matter from this many hops on. A higher value would give fewer borders between regions, but
# take more stable nodes off the tree, and lengthen the counting to infinity.
INFINITY: Final = 5
# A node becomes unstable at level 1, and stable again below this lasting level. Walkers stay at about half of that. The
# value was found by experiment: a higher one lets fast hosts return in a lull, and a lower one keeps walkers away.
RELEASE_LEVEL: Final = 0.6
# Among walkers, a few links that break together reach level 1 for a moment. Once the lasting instability has had time
# to build up, a moment's breaks must therefore reach this level. A higher one would react later to a real change.
SPIKE_LEVEL: Final = 1.25
# A node that has only followed its neighbors becomes unstable at this lasting level, halfway between RELEASE_LEVEL and
# 1. If it returned to the tree, it would soon leave again.
FOLLOWER_LEVEL: Final = 0.8
# The tree takes about this multiple of the airtime of `shortest_path`, because its paths are longer.
TREE_COST: Final = 2.0
# A node that follows its neighbors leaves the tree for at least this many seconds, because each change costs a replay.
HOLD_TIME: Final = 30.0
# A neighbor's report expires after this many seconds, which outlast several lost beacons. If beacons are rarer, it
# lasts for three of their intervals.
REPORT_LIFETIME: Final = 5.0
# Two updates of the mode are at least this many seconds apart, so that early beacons add no samples.
UPDATE_INTERVAL: Final = 0.8
# A node goes on broadcasting for this many seconds while its tree forms. The value was found by experiment: a shorter
# overlap leaves events to an unfinished tree, and a longer one sends more of them twice.
OVERLAP_TIME: Final = 3.0
# The message MODE gives levels in this unit, so that one byte covers the levels up to 2.55.
LEVEL_UNIT: Final = 0.01


class Mode(IntEnum):
    """The values are those of the message MODE."""

    TREE = 0
    DUAL = 1  # on the tree, and also broadcasting: beside a broadcasting node, or just after being one
    BROADCAST = 2  # the tree is suspended


class _Report(NamedTuple):
    mode: int
    distance: int
    conditions: Conditions
    received_at: float


class ModeSelector:
    """Keeps `mode` and the `distance` to an unstable node, and calls `on_change` with the previous mode."""

    def __init__(
        self, node: Broadcaster, estimator: ConditionEstimator, load: ChannelLoad, on_change: Callable[[Mode], None]
    ) -> None:
        self._node = node
        self._env = node.env
        self._estimator = estimator
        self._load = load
        self._on_change = on_change
        self._created_at = self._env.now()
        self._is_unstable = False
        self._reports: BoundedDict[NodeId, _Report] = BoundedDict(MAX_NEIGHBORS)  # oldest first
        self._was_reporting = False
        self._damping = FlapDamping()
        self._held_until = -math.inf  # in broadcast or dual mode
        self.mode = Mode.TREE
        self.distance = INFINITY

    def takes_broadcasts(self, neighbor: NodeId) -> bool:
        """Return whether a neighbor has said that it receives and repairs broadcast events."""
        report = self._reports.get(neighbor)
        return report is not None and report.mode != Mode.TREE

    def report_received(self, sender: Peer, message: wire.Mode) -> None:
        conditions = Conditions(message.breaks * LEVEL_UNIT, message.losses * LEVEL_UNIT)
        self._reports.put(sender.node, _Report(message.mode, message.distance, conditions, self._env.now()))
        if message.mode == Mode.BROADCAST and self.mode is not Mode.BROADCAST:
            self._select()

    def for_beacon(self) -> tuple[wire.Message, ...]:
        """Update the mode if that is due, and return the report for the next beacon, if any."""
        now = self._env.now()
        if now - self._estimator.updated_at < UPDATE_INTERVAL:
            return ()
        self._update(now)
        was_reporting = self._was_reporting
        self._was_reporting = self.mode is not Mode.TREE or max(self._estimator.estimate) >= REPORT_LEVEL
        return (self._report(),) if was_reporting or self._was_reporting else ()

    def triggered_update(self) -> tuple[wire.Message, ...]:
        """Return a report if the distance has grown, so that counting to infinity need not wait for the beacons."""
        previous = self.distance
        if self.mode is Mode.BROADCAST and previous:
            self._select()
        return (self._report(),) if self.distance > previous else ()

    def _report(self) -> wire.Mode:
        breaks, losses = [min(round(level / LEVEL_UNIT), 0xFF) for level in self._estimator.estimate]
        return wire.Mode(self.mode.value, self.distance, breaks, losses)

    def _update(self, now: float) -> None:
        reports = self._reports
        lifetime = max(REPORT_LIFETIME, 3 * (now - self._estimator.updated_at))
        while reports and now - next(iter(reports.values())).received_at > lifetime:
            reports.popitem(last=False)
        load = self._load.neighborhood().total() * (TREE_COST if self.mode is Mode.BROADCAST else 1.0)
        self._estimator.update([report.conditions for report in reports.values()], load)
        self._is_unstable = self._check_unstable(now)
        self._select()

    def _check_unstable(self, now: float) -> bool:
        estimator = self._estimator
        break_limit = 1.0 if now - self._created_at < LASTING_TIME else SPIKE_LEVEL
        if estimator.levels.breaks >= break_limit or max(estimator.levels.losses, estimator.lasting_instability) >= 1.0:
            return True
        if self.mode is not Mode.BROADCAST:
            return False
        if self._is_unstable:
            return now < self._damping.suppressed_until or estimator.lasting_instability >= RELEASE_LEVEL
        return estimator.lasting_instability >= FOLLOWER_LEVEL

    def _broadcasting_neighbors(self) -> dict[NodeId, int]:
        """Return each broadcasting neighbor's distance to an unstable node."""
        return {node: report.distance for node, report in self._reports.items() if report.mode == Mode.BROADCAST}

    def _select(self) -> None:
        now = self._env.now()
        neighbors = self._broadcasting_neighbors()
        self.distance = 0 if self._is_unstable else min(1 + min(neighbors.values(), default=INFINITY), INFINITY)
        if self.mode is Mode.BROADCAST:
            if self.distance == INFINITY and now >= self._held_until:
                self._held_until = now + OVERLAP_TIME
                # Start afresh. Otherwise the load that the return itself causes could make the node leave again.
                self._estimator.lasting_instability = 0.0
                self._change(Mode.DUAL, "stable")
        elif self.distance < INFINITY and now >= self._held_until:
            self._held_until = now + HOLD_TIME
            self._damping.flap(now)
            self._change(Mode.BROADCAST, self._cause())
        elif self.mode is Mode.TREE and neighbors:
            self._change(Mode.DUAL, "neighbor")
        elif self.mode is Mode.DUAL and not neighbors and now >= self._held_until:
            self._change(Mode.TREE, "stable")

    def _cause(self) -> str:
        levels = self._estimator.levels
        if not self._is_unstable:
            return "neighbor"
        return "losses" if levels.losses >= max(levels.breaks, RELEASE_LEVEL) else "breaks"

    def _change(self, mode: Mode, cause: str) -> None:
        previous = self.mode
        self.mode = mode
        self._env.record("mode_changed", mode=mode.name.lower(), cause=cause)
        if mode is Mode.BROADCAST:  # at once, so that the neighbors follow instead of repairing the tree
            self._node.broadcast(self._report())
        self._on_change(previous)
