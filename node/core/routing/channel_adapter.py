"""The base of the layers between a strategy and its channels, which translate or wrap outgoing messages."""

from roamcast.node.core.base.interfaces import Channels
from roamcast.node.mypyc import mypyc_attr


@mypyc_attr(allow_interpreted_subclasses=True)
class ChannelAdapter:
    """A subclass adds `send`. It must send one message for each that it is given, so that positions stay valid."""

    def __init__(self, channels: Channels) -> None:
        self._channels = channels
        self.sent_position = channels.sent_position
        self.received_position = channels.received_position
        self.acknowledged_position = channels.acknowledged_position
