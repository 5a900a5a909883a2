"""Floods heartbeats inside the beacons. A neighbor's copy is a passive acknowledgement (RFC 4728, section 8.3.2).

A broker keeps only the latest heartbeat of each source. That heartbeat is sent with the next beacon that has room, and
repeated until it is acknowledged, has been sent MAX_TRANSMISSIONS times, or has waited for HEARTBEAT_INTERVAL. On a
quiet channel, it is sent at least once even if the neighbors' copies came first.

On a busy channel, a few such copies cancel it (the counter-based scheme of Ni et al., MobiCom 1999), because the floods
of many hosts would take the room that fetches need. A host behind this broker then gets only some of the heartbeats.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode, Neighborhood
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.layers.durable import greeting
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL, MAX_HEARTBEAT_AGE
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict, SeenSet

# The heartbeats in one beacon take about this many seconds of airtime, and the others wait. Longer frames rarely get
# past a hidden terminal.
BEACON_AIRTIME = 0.002
# This many heartbeats are recognized as duplicates: eight for each publisher that a node can keep.
MAX_SEEN = 8192
# A broker sends one heartbeat at most this many times. Each repetition makes a loss less likely, but costs airtime in
# vain if a neighbor's copy was merely missed.
MAX_TRANSMISSIONS = 3
# A repetition waits for this many times `hello_interval`, in which the neighbors pass a heartbeat on.
RETRY_BEACONS = 4
# The copies of this many neighbors make a repetition needless, even if there are more neighbors. In a dense network,
# some copy would nearly always be missed.
REDUNDANCY = 3
# A channel is busy from this share of the time around the node.
BUSY_SHARE = 0.15
# The copies of this many neighbors then cancel a heartbeat. It must not exceed REDUNDANCY.
BUSY_REDUNDANCY = 2


@dataclass
class _Waiting:
    heartbeat: wire.Heartbeat
    received_at: float  # s
    due_at: float  # s
    transmissions: int = 0
    heard_from: set[NodeId] = field(default_factory=set)


class HeartbeatFlood:
    """The heartbeats that this broker has yet to send or to repeat."""

    def __init__(self, node: LocalNode, neighbors: Neighborhood, load: ChannelLoad) -> None:
        self._node = node
        self._load = load
        self._neighbors = neighbors
        self._max_bytes = min(BEACON_AIRTIME * node.config.base_rate / 8, wire.MAX_BODY / 2)
        self._seen: SeenSet[tuple[NodeId, int]] = SeenSet(MAX_SEEN)
        self._waiting: BoundedDict[NodeId, _Waiting] = BoundedDict(capacity.DURABLE_PUBLISHERS)

    def add_if_new(self, heartbeat: wire.Heartbeat) -> bool:
        """Queue a heartbeat and return True, or return False for a duplicate."""
        if not self._seen.add_if_new((heartbeat.source, heartbeat.nonce)):
            return False
        now = self._node.env.now()
        onward = heartbeat._replace(route=(*heartbeat.route, self._node.local.node))
        self._waiting.put(heartbeat.source, _Waiting(onward, now, now))
        return True

    def hurry(self, source: NodeId, broadcast: Callable[[wire.Heartbeat], object]) -> None:
        """Send and repeat a source's queued greeting without waiting for beacons."""
        waiting = self._waiting[source]
        waiting.due_at = math.inf
        delay = greeting.JITTER * self._node.env.random.random()
        self._node.env.call_later(delay, partial(self._send_early, waiting, broadcast))

    def _send_early(self, waiting: _Waiting, broadcast: Callable[[wire.Heartbeat], object]) -> None:
        if self._waiting.get(waiting.heartbeat.source) is waiting and not self._is_done(waiting):
            broadcast(self._next_copy(waiting))
            delay = greeting.REPEAT_DELAY + greeting.JITTER * self._node.env.random.random()
            self._node.env.call_later(delay, partial(self._send_early, waiting, broadcast))

    def _next_copy(self, waiting: _Waiting) -> wire.Heartbeat:
        waiting.transmissions += 1
        waited = int((self._node.env.now() - waiting.received_at) * self._node.config.time_scale * 1000)
        return waiting.heartbeat._replace(age=min(waiting.heartbeat.age + waited, MAX_HEARTBEAT_AGE))

    def heard(self, neighbor: NodeId, heartbeat: wire.Heartbeat) -> None:
        """Note that a neighbor has a heartbeat."""
        waiting = self._waiting.get(heartbeat.source)
        if waiting is not None and waiting.heartbeat.nonce == heartbeat.nonce and len(waiting.heard_from) < REDUNDANCY:
            waiting.heard_from.add(neighbor)

    def beacon_messages(self) -> list[wire.Message]:
        """Return the heartbeats to send with the next beacon."""
        messages: list[wire.Message] = []
        now = self._node.env.now()
        size = 0
        for source, waiting in list(self._waiting.items()):
            if now > waiting.received_at + HEARTBEAT_INTERVAL or self._is_done(waiting):
                del self._waiting[source]
            elif now >= waiting.due_at and size < self._max_bytes:
                messages.append(self._next_copy(waiting)._replace(greeting=greeting.NONE))
                size += wire.encoded_size(messages[-1])
                waiting.due_at = now + RETRY_BEACONS * self._node.config.hello_interval
                self._waiting.move_to_end(source)
        return messages

    def _is_done(self, waiting: _Waiting) -> bool:
        if len(waiting.heard_from) >= BUSY_REDUNDANCY and self._load.neighborhood().total() >= BUSY_SHARE:
            return True
        is_acknowledged = len(waiting.heard_from) >= min(len(self._neighbors.two_way), REDUNDANCY)
        return waiting.transmissions >= (1 if is_acknowledged else MAX_TRANSMISSIONS)
