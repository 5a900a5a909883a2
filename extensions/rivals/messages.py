"""Written by `python -m roamcast.node.schema.generate` from messages.toml; do not edit."""

from collections.abc import Mapping
from typing import Any, Final, final

from roamcast.node.filters.language import Filter, Value
from roamcast.node.schema.message import Message
from roamcast.node.types import Epoch, NodeId


@final
class Mprs(Message):
    """Piggybacked on a beacon under MPR flooding: the sender's multipoint relays."""

    __slots__ = ("nodes",)

    def __init__(self, nodes: tuple[NodeId, ...]) -> None:
        self.nodes: Final = nodes  # neighbors that are to repeat the sender's events
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.nodes,)
