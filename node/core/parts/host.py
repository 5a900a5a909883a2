"""The node's side of its parts: it provides their services, calls their common hooks and brings their messages."""

from random import Random
from typing import Any

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import SourceRouting
from roamcast.node.core.parts import distant, message_codec
from roamcast.node.core.parts.part import NodeServices, Part
from roamcast.node.types import Peer, Route


class PartHost(Component):
    """All parts of one node.

    Attributes:
        parts: In the order of their creation.
    """

    def __init__(self, services: NodeServices, router: SourceRouting | None = None) -> None:
        """With a `router`, the parts can send to distant brokers."""
        super().__init__()
        self._distant: distant.DistantSender | None = None
        if router is not None and services.transport is not None:
            self._distant = distant.DistantSender(services.endpoint, services.neighbors, services.transport, router)
            services.send_distant = self._distant.send
        self.parts: list[Part] = []
        self._services = services
        self._beaconing: list[Part] = []
        self._located: list[Part] = []
        self._receivers: dict[str, tuple[Part, type]] = {}  # by a message's name on the wire
        self.hop_handlers = {wire.StrategyControl: self._on_hop_message}
        self.routed_handlers = {wire.StrategyControl: self._received}

    def add(self, part: Part, purpose: str, random: Random) -> None:
        """Provide a part's services. Raises TypeError for a wrong declaration in its class body.

        `purpose` is a key of `record_values.PURPOSES`, or empty for a strategy. It is that of the part's messages,
        unless they state their own.
        """
        for name, cls in part._attach_services(self._services, purpose, random).items():
            if self._receivers.get(name, (part,))[0] is not part:
                raise TypeError(f"two parts have a message {cls.__name__} with the same purpose; rename one")
            self._receivers[name] = part, cls
        self.parts.append(part)
        if type(part).on_beacon is not Part.on_beacon:
            self._beaconing.append(part)
        if "position" in part.uses:
            self._located.append(part)

    def allocate(self, cls: Any, purpose: str) -> Any:
        """Return a part that has its services, but whose `__init__` has yet to run, so that it can use them."""
        part = cls.__new__(cls)
        self.add(part, purpose, self._services.endpoint.env.random)
        return part

    def needs_beacons(self) -> bool:
        """Return whether a part reads the neighbors or adds to the beacons."""
        return bool(self._beaconing) or any("neighbors" in part.uses for part in self.parts)

    def start(self) -> None:
        for part in self.parts:
            part._record_declarations()
            part.on_start()

    def neighbor_up(self, peer: Peer) -> None:
        for part in self.parts:
            part.on_neighbor_up(peer.node)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        for part in self.parts:
            part.on_neighbor_down(peer.node)

    def position_changed(self, x: float, y: float) -> None:
        self._services.position = x, y
        for part in self._located:
            part.on_position_changed()

    def beacon_messages(self) -> tuple[wire.Message, ...]:
        """Return the messages to broadcast in this `hello_interval`, with the beacon if one is due."""
        messages: list[wire.Message] = []
        for part in self._beaconing:
            messages += part._beacon_envelopes()
        return tuple(messages)

    def overheard(self, sender: Peer, envelope: wire.StrategyControl) -> None:
        """Handle a message at a roaming client, which ignores those that brokers send to each other."""
        if envelope.kind in self._receivers:
            self._on_hop_message(sender, envelope)

    def routed_message(self, route: Route, message: wire.Message) -> None:
        """Handle an acknowledged message at a roaming client."""
        if isinstance(message, wire.StrategyControl):
            self._received(route, message)

    def _on_hop_message(self, sender: Peer, envelope: wire.StrategyControl) -> None:
        self._received((sender.node, self._services.endpoint.local.node), envelope)

    def _received(self, route: Route, envelope: wire.StrategyControl) -> None:
        if envelope.kind not in self._receivers:
            if self._distant is not None and self._receivers and distant.is_own(envelope):
                self._distant.received(route, envelope)
            else:
                self._services.endpoint.dropped("misplaced")
            return
        part, cls = self._receivers[envelope.kind]
        message = message_codec.decode(cls, envelope.data)
        if message is None:
            self._services.endpoint.dropped("field")
            return
        if self._distant is not None and len(route) > 2:
            self._distant.confirm(route, envelope)
        part.on_message(route[0], message)
