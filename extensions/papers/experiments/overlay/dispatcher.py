"""A dispatcher: the node's routing and reconciliation, without encoding, channels or radio.

cugola-frey-murphy-picco-dynamic-topology, section V-A. Clients are not modeled, so each subscribing dispatcher has one
local client.
"""

import math
import random
from collections.abc import Callable, Sequence
from heapq import heappush
from typing import cast

from roamcast.extensions.papers.experiments.overlay.endpoint import OverlayEndpoint
from roamcast.extensions.papers.experiments.overlay.events import PatternTable, SharedSeenEvents, Text
from roamcast.extensions.papers.experiments.overlay.literal import Literal, LiteralInformed
from roamcast.extensions.papers.experiments.overlay.network import End, Network, Timer, loses
from roamcast.extensions.papers.experiments.overlay.parameters import Parameters
from roamcast.extensions.papers.experiments.overlay.scripted_tree import StaticTree
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.reliable.segment import DROPPABLE
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.environment import Runtime
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Route
from roamcast.node.wire.events import AnyEvent


class Env(Runtime):
    """The node's environment: time, timers and records. Records are only counted."""

    def __init__(self, network: Network, records: dict[str, int], rng: random.Random) -> None:
        super().__init__(rng)
        self._network = network
        self._records = records

    def now(self) -> float:
        return self._network.time

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        timer = Timer(action)
        self._network.call_at(self._network.time + delay, timer, self._network.cause)
        return timer

    def record(self, kind: str, **fields: object) -> None:
        detail = fields.get("cause") or fields.get("reason")
        name = f"{kind}:{detail}" if detail else kind
        self._records[name] = self._records.get(name, 0) + 1


def routing_class(parameters: Parameters) -> type[SubscriptionForwarding] | None:
    """Return the routing of the paper's pseudocode, or None if the parameters select the node's own."""
    if parameters.memory == "sent":
        return None
    return LiteralInformed if parameters.protocol == "informed" else Literal


class OutOfBand:
    """Delivers out-of-band messages in one hop, regardless of the tree."""

    def __init__(self, network: Network, peers: list[Dispatcher]) -> None:
        self._network = network
        self._peers = peers
        self.last_fragment_at = -math.inf  # messages travel whole

    def send(self, route: Route, message: wire.Message) -> None:
        network = self._network
        if message.family == "recovery":
            duration = network.account_recovery(message, 1)
            if loses(network.salt(), 0, network.loss):
                return
        else:
            duration = network.account(message, 1)
        handler = self._peers[route[-1]].core.routed_message
        network.call_at(network.time + duration, lambda: handler(route, message), network.cause)


@mypyc_attr(allow_interpreted_subclasses=True)
class Dispatcher(OverlayEndpoint):
    """Serves as the endpoint and the channels of a routing core (`node.base.interfaces`)."""

    def __init__(
        self,
        node: NodeId,
        config: NodeConfig,
        network: Network,
        records: dict[str, int],
        peers: list[Dispatcher],
        rng: random.Random,
        routing: type[SubscriptionForwarding] | None = None,
    ) -> None:
        super().__init__(node, config, Env(network, records, rng))
        self.ends: dict[LinkId, End] = {}
        self._network = network
        self._bit = 1 << node
        self.table = PatternTable()
        self.core = RoutingCore(
            endpoint=self,
            channels=self,
            source_router=OutOfBand(network, peers),
            delivery=self,
            create_tree=lambda listener: StaticTree(),
            table=self.table,
            seen=SharedSeenEvents(node, network.seen),
            strategy=routing,
            record_events=False,
        )
        self.routing = self.core.routing
        self.since: dict[bytes, float] = {}  # filter hash -> time of subscription

    # ---- services ---------------------------------------------------------------------------------
    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        network = self._network
        kind = type(message)
        if kind in wire.EVENTS:
            duration = network.event_time
            count = len(links)
            network.events += count
            network.messages += count
            loss = network.loss
            salt = cast(Text, cast(AnyEvent, message).attributes).salt if loss else 0
            if kind is wire.TaggedEvent:
                duration += network.account_recovery(message, count)
        elif message.family == "recovery":
            duration = network.account_recovery(message, len(links))
            loss = network.loss if kind in DROPPABLE else 0.0  # as in the node, whose channels retransmit COUNTERS
            salt = network.salt()
        else:
            loss = 0.0
            salt = 0
            duration = network.account(message, len(links))
        ends = self.ends
        heap = network.heap
        now = network.time
        cause = network.cause
        order = network.order
        for link in links:
            end = ends[link]
            at = end.free_at
            end.free_at = at = (at if at > now else now) + duration
            if loss and loses(salt, end.code, loss):
                continue
            order += 1
            heappush(heap, (at, order, end, message, cause))
        network.order = order

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        """Deliver an event. A recovered event needs a subscription that is at least as old."""
        text = cast(Text, event.attributes)
        if published_at is not None:
            if not any(self.since.get(key, math.inf) <= text.at for key in text.patterns):
                return False
            if not text.got & self._bit:
                self._network.late.append(self._network.time - text.at)
            text.recovered |= self._bit
        text.got |= self._bit
        return True
