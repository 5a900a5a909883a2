"""Structure-less routing (cugola-murphy-picco-mobile-environment, section 7.2).

A broker delays its rebroadcast in proportion to its estimated distance from the closest subscriber, and cancels it on
overhearing other brokers. The estimate is the time since that subscriber was last in range.

Two additions keep an event from dying at its first subscriber. Each copy lists the subscribers that were in range of a
sender, and those no longer count. A broker does not cancel while an unlisted subscriber is in its own range.

An event is *pending* from its first copy until it is rebroadcast or canceled. A broker broadcasts each event at most
once, and a publisher does so without a delay.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.strategies.mesh.base import MeshStrategy
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.types import EventId

# A random delay of up to this share of `forward_delay` separates brokers with equal estimates. It is small enough to
# leave a much nearer broker first.
JITTER = 0.25
# A subscriber counts as in range for this many beacon intervals of silence: one interval, and a margin for its jitter.
IN_RANGE = 1.25
# A header lists at most this many subscribers, which bounds the bytes that each copy adds to the event.
MAX_REACHED = 64
# At most this many events are pending, which bounds the memory and the timers. Further ones are rebroadcast at once.
MAX_PENDING = 256


class Filters(NamedTuple):
    """All subscriptions of the sender."""

    filters: tuple[Filter, ...]


class Header(NamedTuple):
    """The subscribers that the event has probably reached, the latest first."""

    reached: tuple[int, ...]


@dataclass(slots=True)
class Pending:
    """A rebroadcast that waits for its timer."""

    timer: Timer
    unreached: set[int]  # subscribers in range that no copy has listed
    copies: int = 1


class Structureless(MeshStrategy):
    """Lets the brokers that met a subscriber most recently rebroadcast first."""

    messages = (Filters,)
    header = Header

    def on_start(self) -> None:
        self._pending: dict[EventId, Pending] = {}
        self._announce_at = 0.0

    def on_subscriptions_changed(self) -> None:
        self._announce_at = 0.0

    def on_neighbor_up(self, neighbor: int) -> None:
        self._announce_at = 0.0

    def on_beacon(self) -> Iterator[Filters]:
        if self.now() >= self._announce_at:
            self._announce_at = self.now() + self.parameters.announce_interval
            yield Filters(self.subscriptions)

    def on_message(self, sender: int, message: Filters) -> None:
        self.subscribers.update(sender, message.filters)

    def on_event(self, event: Event, sender: int | None, header: Header | None) -> None:
        reached = header.reached[:MAX_REACHED] if header else ()
        silence = {node: self.now() - self.last_heard(node) for node in self.subscribers.matching(event)}
        in_range = [node for node in silence if silence[node] <= IN_RANGE * self.parameters.hello_interval]
        onward = Header(tuple(dict.fromkeys((*in_range, *reached)))[:MAX_REACHED])
        if sender is None or len(self._pending) >= MAX_PENDING or event.id in self._pending:
            self.broadcast_event(event, onward)
            return
        unreached = set(silence).difference(reached, (sender, event.id.source))
        closest = min((silence[node] for node in unreached), default=math.inf)
        distance = min(closest / self.parameters.contact_memory, 1.0)
        delay = self.parameters.forward_delay * (distance + JITTER * self.random.random())
        timer = self.call_later(delay, lambda: self._rebroadcast(event, onward))
        self._pending[event.id] = Pending(timer, unreached.intersection(in_range))

    def on_duplicate(self, event: Event, sender: int, header: Header) -> None:
        if pending := self._pending.get(event.id):
            pending.copies += 1
            pending.unreached.difference_update(header.reached, (sender,))
            if pending.copies >= self.parameters.flood_copies and not pending.unreached:
                self._pending.pop(event.id).timer.cancel()

    def _rebroadcast(self, event: Event, header: Header) -> None:
        del self._pending[event.id]
        self.broadcast_event(event, header)
