"""The layer between the routing and the channels, where an exchange colors or withholds what the routing sends.

jaeger-self-managing-thesis, section 4.4.2, algorithm 8 (sendMsg).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from roamcast.node import wire
from roamcast.node.interfaces import Channels
from roamcast.node.types import LinkId

Send = Callable[[Sequence[LinkId], wire.Message], None]


class Interceptor:
    """A core builds it first, and gives it to the routing as its channels."""

    def __init__(self, channels: Channels) -> None:
        self.diverted: Send | None = None  # while this broker is locked
        self._send = channels.send
        self.sent_position = channels.sent_position
        self.received_position = channels.received_position
        self.acknowledged_position = channels.acknowledged_position

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        (self.diverted or self._send)(links, message)
