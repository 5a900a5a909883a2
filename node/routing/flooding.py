"""Flooding without a tree: every node repeats every event once, to whoever hears it.

The baseline of all routing in mobile ad hoc networks: no tree, no subscriptions, no acknowledgements; one
broadcast per node and event, after a random while so that those who heard the same broadcast do not all
answer it at once (Ni, Tseng, Chen and Sheu, MobiCom 1999, call what happens otherwise a broadcast storm).
What was seen is known by (source, epoch, sequence), as everywhere. A forger can make two events push each other out of
that memory, and their copies would then go round. So the latest events are also remembered one by one.

Only two-way neighbors are believed, and they share a rate (repeats.py). A host that has just come into range is none
yet, so what it floods is held until it is one. All devices share a lower rate, so that they leave room in that of the
neighbors. A flood cannot wait for a crowd of devices as a channel can, so deliveries to a crowd have a rate, too.
"""

from __future__ import annotations

from itertools import islice

from roamcast.node import wire
from roamcast.node.event import AnyEvent, Key, Version, id_of, key_of, named, version_of
from roamcast.node.ids import PREFIX, LinkId, NodeId, Peer
from roamcast.node.intake import DELIVERY
from roamcast.node.memory import Memory, Once
from roamcast.node.quota import Quota
from roamcast.node.routing.backlog import PAUSE, Budget
from roamcast.node.routing.repeats import Repeats
from roamcast.node.routing.strategy import MAX_HOPS, Strategy, Surroundings

MAX_EVENT = 1150  # bytes of an event, which is one datagram: nothing puts broadcasts together again
OF_DEVICES = 256, 50  # events of all devices, at once and per second; a datagram brings dozens, and an id is free
FEW_DEVICES = 8  # the longest subscribed get an event in any case
TO_DEVICES = 8192, 4000  # deliveries to further ones, at once and per second; each takes about 15 microseconds
HELD = 256  # events that wait for their sender to become a neighbor
HOLD = 10  # beacon intervals for which they do
TAKEN = 4096  # events that are remembered one by one
TOO_LARGE = "to be flooded"  # how the record of such a refusal ends


class Flooding(Strategy):
    def __init__(self, around: Surroundings) -> None:
        super().__init__(around)
        assert around.neighbors is not None, "flooding needs a radio"
        self._two_way = around.neighbors.two_way
        self._interval = around.station.config.hello_interval
        self._repeats = Repeats(around.station, self._two_way, self._repeat)
        self._of_devices = Quota(self._env, "flooded events of devices", *OF_DEVICES)
        self._to_devices = Quota(self._env, "deliveries of flooded events to a crowd of devices", *TO_DEVICES)
        self._held: Memory[tuple[NodeId, Key], tuple[wire.Event, float]] = Memory(HELD)  # and until when
        self._taken: Once[Version] = Once(TAKEN)
        self._budget = Budget(self._env)  # for deliveries to devices
        self.link_messages = {}
        self.hop_messages = {wire.Flood: self._flood_received}

    def next_hops(self, event: AnyEvent, arrival: LinkId | None) -> tuple[list[LinkId], list[str]]:
        clients = self.table.match(event.attributes)[1]
        devices = {client for client in clients if client.startswith(PREFIX)}
        self._budget.allows(DELIVERY * len(devices))
        if len(devices) > FEW_DEVICES and not self._to_devices.allows(self._me, len(devices) - FEW_DEVICES):
            first = set(islice(filter(devices.__contains__, self.table.by_hop()), FEW_DEVICES))
            clients = [client for client in clients if client in first or client not in devices]
        return [], clients

    def publish(self, event: wire.Event) -> None:
        if event.source == self._me or self._of_devices.allows(self._me):
            self._send_first(event)
        else:
            self._station.dropped("not_repeated")
        super().publish(event)

    def _send_first(self, event: wire.Event) -> None:
        message = wire.Flood(event._replace(hops=event.hops + 1))
        size = wire.encoded_size(message)
        if size > MAX_EVENT:
            what = f"event {id_of(event)} of {size} bytes, {TOO_LARGE}"
            self._env.record("refused", what=what, limit=MAX_EVENT)
        else:
            self._station.broadcast(message)

    def _flood_received(self, sender: Peer, message: wire.Flood) -> None:
        event = message.event
        if type(event) is not wire.Event:
            self._station.dropped("misplaced")
        elif sender.node in self._two_way:
            self._take(sender.node, event)
        elif not self._seen.has(*event[:4]):
            if not self._held:
                self._env.call_later(self._interval / 4, self._release)
            key = sender.node, key_of(*event[:3])
            if self._held.remember(key, (event, self._env.now() + HOLD * self._interval)):
                self._station.dropped("not_neighbor")

    def _release(self) -> None:
        """Take the held events whose senders have become neighbors, and drop those that have waited too long."""
        for key, (event, until) in list(self._held.items()):
            if not self._budget.allows(0):
                self._env.call_later(PAUSE, self._release)
                return
            if key[0] in self._two_way or self._seen.has(*event[:4]):
                self._take(key[0], event)
            elif self._env.now() < until:
                continue
            else:
                self._station.dropped("not_neighbor")
            del self._held[key]
        if self._held:
            self._env.call_later(self._interval / 4, self._release)

    def _take(self, neighbor: NodeId, event: wire.Event) -> None:
        if not self._taken.first_time(version := version_of(event)):
            if neighbor in self._two_way:
                self._repeats.again(neighbor, version)
            return  # every neighbor repeats it: no record
        if not self._seen.first_time(*event[:4]):
            if self._seen.is_guess(*event[:3]):
                self._env.record("duplicate", **named(event), link=None)
            return
        self._route(event, None)
        if event.hops >= self._hop_limit:
            self._station.dropped("not_repeated")
        else:
            self._repeats.add(neighbor, event)

    def _repeat(self, event: wire.Event) -> None:
        self._station.broadcast(wire.Flood(event._replace(hops=min(event.hops + 1, MAX_HOPS))))
