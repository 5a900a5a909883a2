"""Lies between the routing and the channels, so that a component can change or withhold outgoing messages."""

from collections.abc import Callable, Sequence

from roamcast.node import wire
from roamcast.node.core.base.interfaces import ManagedChannels
from roamcast.node.types import LinkId

type Send = Callable[[Sequence[LinkId], wire.Message], None]


class Interceptor:
    """Implements `Channels` for the routing."""

    def __init__(self, channels: ManagedChannels) -> None:
        self.channels = channels
        self.handler: Send | None = None  # while set, it gets all messages in place of the channels
        self._send = channels.send
        self.sent_position = channels.sent_position
        self.received_position = channels.received_position
        self.acknowledged_position = channels.acknowledged_position

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        (self.handler or self._send)(links, message)
