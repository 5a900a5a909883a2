"""Flooding: nodes rebroadcast each event at most once, without acknowledgements.

These are the baselines for mobile ad hoc networks. A random delay reduces collisions among the receivers of one
broadcast. The variants are from Ni et al., "The broadcast storm problem in a mobile ad hoc network", MobiCom 1999.
mpr_flooding.py has another one.

An event is *new*, *waiting* for its delay, or *done*. Only its first copy can start the wait, and no event returns from
being done. A variant differs only in whether the wait starts, how long it is, and whether it ends in a broadcast.
"""

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.routing.strategy import Context
from roamcast.node.schema.record_values import FLOOD_RATE
from roamcast.node.strategies.mesh.base import MeshStrategy
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.forwarding import RECENT_EVENTS, rebroadcast_rate
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Limit
from roamcast.node.wire.events import EventVersion, version_of

# A rebroadcast waits up to this many seconds, so that the receivers of one broadcast do not send together (RFC 5148). A
# longer wait would avoid more collisions, but adds to the latency of every hop.
JITTER = 0.01
# `counter_flood` waits for up to this many airtimes of the event's frame. A node can count only the copies that fit
# into its wait. Twice this wait doubles the latency, and saves hardly any more airtime.
ASSESSMENT_FRAMES = 40


class Flooding(MeshStrategy):
    """Rebroadcasts each new event. Events beyond the setting `flood_rate` are only delivered."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        rate = self.parameters.flood_rate
        ctx.endpoint.limiter.configure(FLOOD_RATE, Limit(total=rebroadcast_rate(rate) if rate else None))

    def on_event(self, event: Event, sender: int | None, header: None) -> None:
        if sender is None:
            self.broadcast_event(event, retransmit=False)
        else:
            self._first_copy(event, sender)

    def _first_copy(self, event: Event, sender: int) -> None:
        """Decide whether to rebroadcast another node's new event."""
        self._schedule_rebroadcast(event)

    def _schedule_rebroadcast(self, event: Event) -> None:
        if self._endpoint.limiter.allow(FLOOD_RATE):
            self.call_later(self._max_delay(event) * self.random.random(), lambda: self._rebroadcast(event))
        else:
            self._endpoint.dropped("not_repeated")

    def _max_delay(self, event: Event) -> float:
        """Return the longest wait (s) before a rebroadcast."""
        return JITTER

    def _rebroadcast(self, event: Event) -> None:
        self.broadcast_event(event, retransmit=False)


class ProbabilisticFlooding(Flooding):
    """Rebroadcasts each new event with the probability `flood_probability` (Ni et al., section 3.1)."""

    def _first_copy(self, event: Event, sender: int) -> None:
        if self.random.random() < self.parameters.flood_probability:
            self._schedule_rebroadcast(event)


class CounterFlooding(Flooding):
    """Cancels a rebroadcast once `flood_copies` copies, including the first, were heard (Ni et al., section 3.2).

    The paper also cancels a frame that waits in the radio, which a UDP socket cannot do.
    """

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._copies: BoundedDict[EventVersion, int] = BoundedDict(RECENT_EVENTS)

    def _first_copy(self, event: Event, sender: int) -> None:
        self._copies.put(version_of(event.message), 1)
        self._schedule_rebroadcast(event)

    def _max_delay(self, event: Event) -> float:
        size = min(len(wire.encode_message(event.message)), wire.MAX_BODY)
        return ASSESSMENT_FRAMES * broadcast_cost(size, self._endpoint.config.base_rate)

    def on_duplicate(self, event: Event, sender: int, header: None) -> None:
        if (version := version_of(event.message)) in self._copies:
            self._copies[version] += 1

    def _rebroadcast(self, event: Event) -> None:
        if self._copies.pop(version_of(event.message), 1) < self.parameters.flood_copies:
            super()._rebroadcast(event)
