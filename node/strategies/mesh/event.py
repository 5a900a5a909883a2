"""An event as a strategy sees it."""

from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.filters import Attributes
from roamcast.node.types import EventId
from roamcast.node.wire.events import id_of


class Event(NamedTuple):
    """An event at this node. `published_at` estimates its publication (s) on the clock of `now()`."""

    message: wire.Event
    published_at: float

    @property
    def id(self) -> EventId:
        """The named tuple (source, epoch, sequence), where `source` is the publisher's node."""
        return id_of(self.message)

    @property
    def attributes(self) -> Attributes:
        """The values that filters match against, by name."""
        return self.message.attributes

    @property
    def payload(self) -> bytes:
        """The application's data."""
        return self.message.payload

    @property
    def hop_count(self) -> int:
        """The number of radio hops that this copy has crossed."""
        return self.message.hop_count
