"""Floods the events that have a hop limit. Times are in seconds.

Summaries must not list such an event, since hosts beyond the limit would request it. So nobody notices its loss, and a
node repeats its broadcast instead, like MPL's proactive forwarding (RFC 7731, section 9). A repeat is speculative
recovery (link/recovery_budget.py): occasional events get all their repeats, and a dense stream of beacons hardly any.

The first copy may have taken a detour. A later one with fewer hops reaches further, so it is passed on too.
"""

from functools import partial
from typing import Final

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.mpl.history import Tag, tag_of, wire_size
from roamcast.node.strategies.mesh.mpl.transmitter import LAST_TURN, MAX_QUEUED, Transmitter
from roamcast.node.strategies.mesh.two_hop import TwoHopNeighbors
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

# An event is repeated this many times, which gives the three transmissions of RFC 7731, section 5.4.
REPEATS: Final = 2
# A repeat waits for a time in this range, in units of the transmitter's `max_jitter`. That outlasts the frames with
# which the previous copy may have collided, and lets both repeats of a small event meet a deadline of 100 ms.
REPEAT_TURNS: Final = (0.25, 0.75)


class LimitedFloods:
    """Decides which copies go to the transmitter."""

    def __init__(
        self, node: LocalNode, budget: RecoveryBudget, two_hop: TwoHopNeighbors, transmitter: Transmitter
    ) -> None:
        self._env = node.env
        self._budget = budget
        self._two_hop = two_hop
        self._transmitter = transmitter
        self._fewest_hops: BoundedDict[Tag, int] = BoundedDict(MAX_QUEUED)  # among an event's copies so far

    def first_copy(self, event: Event, max_hops: int, sender: NodeId | None) -> None:
        """Pass a new event on, unless it has reached its limit. `sender` is None for an own event."""
        if max_hops > 1:  # otherwise all copies are alike
            self._fewest_hops.put(tag_of(event), event.hop_count)
        if event.hop_count >= max_hops:
            return
        tag = tag_of(event)
        size = wire_size(event)
        if sender is None:
            self._transmitter.originate(tag, event, size)
        else:
            self._transmitter.relay(tag, event, size, sender)
        self._schedule_repeat(event, sender, REPEATS)

    def further_copy(self, event: Event, max_hops: int, sender: NodeId) -> None:
        """Handle a duplicate, which may reach further than the earlier copies, or make this node's needless."""
        tag = tag_of(event)
        fewest = self._fewest_hops.get(tag)
        if fewest is None:
            return
        if event.hop_count < fewest:
            self._transmitter.cancel(tag)
            self.first_copy(event, max_hops, sender)
        elif event.hop_count <= fewest + 1:  # with more hops, it ends sooner than this node's copy would
            self._transmitter.overheard(tag, sender)

    def _schedule_repeat(self, event: Event, sender: NodeId | None, repeats: int) -> None:
        if not repeats:
            return
        earliest = 0.0 if sender is None else LAST_TURN  # a relay's own turn comes first
        turn = earliest + self._env.random.uniform(*REPEAT_TURNS)
        delay = self._transmitter.max_jitter(wire_size(event)) * turn
        self._env.call_later(delay, partial(self._repeat, event, sender, repeats))

    def _repeat(self, event: Event, sender: NodeId | None, repeats: int) -> None:
        tag = tag_of(event)
        is_outdone = self._fewest_hops.get(tag, event.hop_count) < event.hop_count
        if is_outdone or not self._budget.has_spare_room():
            return
        neighbors = self._two_hop.dependents()
        if sender is not None and not self._two_hop.not_reached(neighbors, sender):
            return
        size = wire_size(event)
        airtime = self._budget.load.count_broadcast(size)
        self._budget.charge_speculative(airtime * (len(neighbors) + 1))
        self._transmitter.originate(tag, event, size)
        self._schedule_repeat(event, sender, repeats - 1)
