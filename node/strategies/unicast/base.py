"""The base of the plug-ins and baselines that route each packet to one host."""

from collections.abc import Callable, Hashable
from typing import Any

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.core.parts.part import Part
from roamcast.node.core.routing.services import BaseStrategy
from roamcast.node.core.routing.strategy import MAX_HOPS, Context
from roamcast.node.filters import Filter
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.forwarding import RECENT_EVENTS, MeshForwarding
from roamcast.node.strategies.mesh.subscribers import Subscribers
from roamcast.node.strategies.unicast.central_broker import CentralBroker, CentralBrokerUsed
from roamcast.node.strategies.unicast.packets import (
    CentralAck,
    CentralSubscribe,
    DataPacket,
    addressed,
    event_header,
    flow_destination,
    is_flow_filter,
)
from roamcast.node.strategies.unicast.registration import Registration
from roamcast.node.strategies.unicast.sender import Sender
from roamcast.node.types import NodeId, SendFailure
from roamcast.node.util.containers import SeenSet
from roamcast.node.wire.events import record_fields, version_of


class _CentralMessages(Part):
    """A part of its own, so that the routing protocol's `on_message` and counters stay the protocol's."""

    messages = (CentralSubscribe, CentralAck)
    records = (CentralBrokerUsed,)
    counters = ("central_retries", "central_given_up")

    def __init__(self, receive: Callable[[int, CentralSubscribe | CentralAck], None]) -> None:
        self._receive = receive

    def on_message(self, sender: int, message: CentralSubscribe | CentralAck) -> None:
        self._receive(sender, message)


class UnicastStrategy(BaseStrategy, MeshForwarding):
    """A one-to-one routing protocol, which decides only where a packet goes next on its way to one node.

    The node builds publish-subscribe on it: a flow's events go straight to their destination, and all others through a
    central broker. It verifies signatures, detects duplicates, and delivers an event only at a packet's destination.

    Attributes:
        header: The NamedTuple class of the data that travels with each packet, if any. Set this in the class body.
    """

    def __init__(self, ctx: Context | None = None) -> None:
        if ctx is None:  # from a plug-in's plain `__init__`, before which `create_strategy` has passed the context
            return
        super().__init__(ctx)
        assert ctx.transport is not None
        config = ctx.endpoint.config
        # Mangled names, so that the attributes of plug-ins cannot collide with them.
        self.__config = config
        self.__transport = ctx.transport
        self.__store = ctx.store
        self.__event_header = event_header(self.header)
        self.__packets: SeenSet[Hashable] = SeenSet(RECENT_EVENTS)
        self.__central = max(config.central_broker, 0)
        self.__part = part = _CentralMessages(self.__control_received)
        ctx.parts.add(part, "", self.random)
        self.__sender = Sender(part, self.__originate)
        self.__registration = Registration(part, self.__central, self.__sender, self.__originate)
        self.__broker = CentralBroker(part, self.__sender, Subscribers(ctx.endpoint.limiter), ctx.store)
        self.hop_handlers[wire.StrategyEvent] = lambda sender, envelope: self.__event_received(sender.node, envelope)
        self.routed_handlers[wire.StrategyEvent] = lambda route, envelope: self.__event_received(route[-2], envelope)

    # ---- callbacks, whose results are ignored
    def on_packet(self, packet: DataPacket, sender: int | None, header: Any) -> object:
        """Called for each new packet to another node. For this node's own, `sender` and `header` are None. Required."""
        raise NotImplementedError

    def on_packet_returned(self, packet: DataPacket, sender: int, header: Any) -> object:
        """Called instead for a packet that has been here before. By default it is dropped, which ends routing loops."""
        return None

    def on_packet_arrived(self, packet: DataPacket, sender: int, header: Any) -> object:
        """Called for each new packet to this node, so that the protocol can learn from it."""
        return None

    # ---- services
    def send_packet(
        self,
        neighbor: int,
        packet: DataPacket,
        header: Any = None,
        retransmit: bool = True,
        on_failure: Callable[[SendFailure], None] | None = None,
    ) -> None:
        """Send a packet to one node, like `send`. Raises ValueError unless `header` has the declared class.

        A packet that has crossed 255 hops is dropped.
        """
        self._check_header(header)
        content = packet.content
        if content.hop_count >= MAX_HOPS:
            self._endpoint.dropped("not_repeated")
        elif isinstance(content, Event):
            is_bare = packet.address is None and header is None
            envelope = self._wrap_event(content, None if is_bare else self.__event_header(packet.address, header))
            if envelope and self.__transport.send(neighbor, envelope, retransmit, on_failure):
                self._record_event_sent(content, neighbor)
        else:
            encoded = b"" if header is None else message_codec.encode(header)
            onward = content._replace(hop_count=content.hop_count + 1, header=encoded)
            self.__part.send(neighbor, onward, retransmit, on_failure)

    # ---- the broker's side
    @classmethod
    def used_services(cls) -> frozenset[str]:
        return super().used_services() | {"central_broker"}

    def on_event(self, event: Event, sender: int | None, header: Any) -> None:
        destination = self.__flow_destination(event.message)
        if destination is not None:
            if destination != self._local:
                self.__originate(DataPacket(event.message.source, destination, None, event))
        elif self._local == self.__central:
            self.__broker.distribute(event, self._local)
        else:
            self.__sender.send(self.__central, event)

    def on_subscriptions_changed(self) -> None:
        if self._local != self.__central:
            self.__registration.update(tuple(filter(self.__needs_central, self.subscriptions)))

    def session_missed(self, hop: str, since: float) -> None:
        if self._local == self.__central:
            for entry in self.__store.added_since(since):
                if hop in self.table.match(entry.event.attributes)[1]:
                    self._delivery.deliver(hop, entry.event, entry.published_at)
        else:
            self.on_subscriptions_changed()  # so that no event falls between the missed ones and the subscription
            self.__registration.request_missed(filter(self.__needs_central, self.table.filters_of(hop).values()), since)

    def session_forgone(self, hop: str, since: float) -> None:
        self.session_missed(hop, since)

    def __flow_destination(self, event: wire.Event) -> int | None:
        return flow_destination(event.attributes) if self.__config.direct_flows else None

    def __needs_central(self, wanted: Filter) -> bool:
        return not (self.__config.direct_flows and is_flow_filter(wanted, self._local))

    # ---- packets on their way
    def __originate(self, packet: DataPacket) -> None:
        self.__packets.add_if_new(_identity(packet))
        self.on_packet(packet, None, None)

    def __event_received(self, sender: NodeId, envelope: wire.StrategyEvent) -> None:
        message = envelope.event
        headers = message_codec.decode(self.__event_header, envelope.header) if envelope.header else (None, None)
        if type(message) is not wire.Event or headers is None:
            self._endpoint.dropped("misplaced")
            return
        address, header = headers
        event = Event(message, self._env.now() - envelope.age / 1000)
        if address is not None:
            self.__packet_received(addressed(address, event), sender, header)
        elif (destination := self.__flow_destination(message)) is not None:
            self.__packet_received(DataPacket(message.source, destination, None, event), sender, header)
        else:
            self._endpoint.dropped("misplaced")

    def __control_received(self, sender: NodeId, message: CentralSubscribe | CentralAck) -> None:
        header = None if self.header is None else message_codec.decode(self.header, message.header)
        self.__packet_received(addressed(message.address, message), sender, header)

    def __packet_received(self, packet: DataPacket, sender: NodeId, header: Any) -> None:
        if (header is None) != (self.header is None):
            self._endpoint.dropped("misplaced")
            return
        is_new = self.__packets.add_if_new(_identity(packet))
        is_for_others = packet.destination != self._local
        if isinstance(packet.content, Event) and (is_new or is_for_others):
            self._env.record("event_received", **record_fields(packet.content.message), sender=sender)
        if is_new and is_for_others:
            self.on_packet(packet, sender, header)
        elif is_for_others:
            self.on_packet_returned(packet, sender, header)
        elif is_new:
            self.on_packet_arrived(packet, sender, header)
            self.__arrived(packet)

    # ---- packets at their destination
    def __arrived(self, packet: DataPacket) -> None:
        match packet.content:
            case Event() as event:
                if self.__config.central_retries:
                    self.__acknowledge(packet)
                self.__event_arrived(event, packet)
            case CentralSubscribe() as message if self._local == self.__central:
                self.__acknowledge(packet)
                self.__broker.subscribe(message)
            case CentralAck() as ack if ack.address.epoch == self.epoch:
                self.__sender.finish(packet.source, ack.address.serial)
                if packet.source == self.__central:
                    self.__registration.acknowledged(ack)

    def __acknowledge(self, packet: DataPacket) -> None:
        if packet.address is not None and packet.source != self._local:
            address = packet.address.swapped()
            self.__originate(addressed(address, CentralAck(address, self.epoch)))

    def __event_arrived(self, event: Event, packet: DataPacket) -> None:
        if self._is_new(event):
            self._deliver_received(event, None)
            if packet.address is not None and self._local == self.__central:
                self.__broker.distribute(event, packet.source)
        elif packet.source == self.__central:  # A roaming client may have missed it. Clients drop what they have.
            for client in self.table.match(event.attributes)[1]:
                self._delivery.deliver(client, event.message, event.published_at)


def _identity(packet: DataPacket) -> Hashable:
    if packet.address is None and isinstance(packet.content, Event):
        return version_of(packet.content.message)
    return packet.address, isinstance(packet.content, CentralAck)
