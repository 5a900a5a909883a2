"""The layer between the routing and the channels, where an exchange colors or withholds outgoing messages.

Source: jaeger-self-managing-thesis, section 4.4.2, algorithm 8 (sendMsg).
"""

from collections.abc import Callable, Sequence

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Channels
from roamcast.node.types import LinkId

type Send = Callable[[Sequence[LinkId], wire.Message], None]


class Interceptor:
    """Implements `Channels` for the routing."""

    def __init__(self, channels: Channels) -> None:
        self.handler: Send | None = None  # set while this broker is locked
        self._send = channels.send
        self.sent_position = channels.sent_position
        self.received_position = channels.received_position
        self.acknowledged_position = channels.acknowledged_position

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        (self.handler or self._send)(links, message)
