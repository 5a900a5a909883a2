"""Flooding without a tree: nodes rebroadcast each event at most once, without acknowledgements.

These are the baselines for mobile ad hoc networks. A random delay reduces collisions among the receivers of one
broadcast. The variants are from Ni et al., "The broadcast storm problem in a mobile ad hoc network", MobiCom 1999.
mpr.py has another one.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.routing.strategy import Context, Strategy
from roamcast.node.schema.record_values import FLOOD_RATE
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.util.ratelimit import Limit, Rate
from roamcast.node.wire.events import AnyEvent, EventVersion, id_of, key_of, record_fields, version_of

MAX_EVENT_BYTES = 1150  # bytes; broadcasts are not fragmented
JITTER = 0.01  # s before a rebroadcast, at most
RECENT_EVENTS = 4096  # remembered individually, or forged events could evict each other's windows and circulate
TOO_LARGE = "flood_event_bytes"  # name of the limit in `limit_reached`


def rebroadcast_rate(flood_rate: int) -> Rate:
    """Return the token bucket for the setting `flood_rate`, which allows bursts of two seconds."""
    return Rate(burst=2 * flood_rate, per_second=flood_rate)


class Flooding(Strategy):
    """Delivers and rebroadcasts each new event. Events beyond the setting `flood_rate` are only delivered."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._limiter, rate = ctx.endpoint.limiter, ctx.endpoint.config.flood_rate
        self._limiter.configure(FLOOD_RATE, Limit(total=rebroadcast_rate(rate) if rate else None))
        self._recent_events: SeenSet[EventVersion] = SeenSet(RECENT_EVENTS)
        self.needs_beacons = ctx.endpoint.config.flood_beacons
        self.hop_handlers = {wire.Flood: self._flood_received}

    def publish(self, event: AnyEvent) -> None:
        message = wire.Flood(event._replace(hop_count=event.hop_count + 1))
        if (size := wire.encoded_size(message)) > MAX_EVENT_BYTES:
            self._limiter.limit_reached(TOO_LARGE, MAX_EVENT_BYTES, f"{size} bytes", event=str(id_of(event)))
        else:
            self._endpoint.broadcast(message)
        if self._accept_publication(event):
            self._deliver_locally(event)

    def _flood_received(self, sender: Peer, message: wire.Flood) -> None:
        event = message.event
        if type(event) is not wire.Event:
            self._endpoint.dropped("misplaced")
            return
        if not self._recent_events.add_if_new(version_of(event)):
            self._further_copy(sender.node, event)
            return  # every neighbor rebroadcasts it, so this needs no record
        if not self._seen.add_if_new(*key_of(event)):
            if self._seen.is_outside_window(event.source, event.epoch, event.sequence):
                self._env.record("duplicate", **record_fields(event), link=None)
            return
        self._deliver_locally(event)
        self._first_copy(sender.node, event)

    def _first_copy(self, sender: NodeId, event: wire.Event) -> None:
        """Decide whether to rebroadcast a new event."""
        self._schedule_rebroadcast(event)

    def _further_copy(self, sender: NodeId, event: wire.Event) -> None:
        """Called for each duplicate of a recent event."""

    def _schedule_rebroadcast(self, event: wire.Event) -> None:
        if event.hop_count < self._hop_limit and self._limiter.allow(FLOOD_RATE):
            self._env.call_later(JITTER * self._env.random.random(), lambda: self._rebroadcast(event))
        else:
            self._endpoint.dropped("not_repeated")

    def _rebroadcast(self, event: wire.Event) -> None:
        self._endpoint.broadcast(wire.Flood(wire.forwarded(event)))


class ProbabilisticFlooding(Flooding):
    """Rebroadcasts each new event with the probability `flood_probability` (Ni et al., section 3.1)."""

    def _first_copy(self, sender: NodeId, event: wire.Event) -> None:
        if self._env.random.random() < self._endpoint.config.flood_probability:
            self._schedule_rebroadcast(event)


class CounterFlooding(Flooding):
    """Cancels a rebroadcast once `flood_copies` copies, including the first, were heard (Ni et al., section 3.2).

    The paper also cancels a frame that waits in the radio, which a UDP socket cannot do.
    """

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._copies: BoundedDict[EventVersion, int] = BoundedDict(RECENT_EVENTS)

    def _first_copy(self, sender: NodeId, event: wire.Event) -> None:
        self._copies.put(version_of(event), 1)
        self._schedule_rebroadcast(event)

    def _further_copy(self, sender: NodeId, event: wire.Event) -> None:
        if (version := version_of(event)) in self._copies:
            self._copies[version] += 1

    def _rebroadcast(self, event: wire.Event) -> None:
        if self._copies.pop(version_of(event), 1) < self._endpoint.config.flood_copies:
            super()._rebroadcast(event)
