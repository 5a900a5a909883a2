"""The base of the plug-ins and baselines that forward events between radio neighbors, without an overlay."""

from collections.abc import Callable
from typing import Any

from roamcast.node.core.routing.services import BaseStrategy
from roamcast.node.core.routing.strategy import Context
from roamcast.node.filters import Attributes, Filter
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.forwarding import MeshForwarding
from roamcast.node.strategies.mesh.subscribers import Subscribers
from roamcast.node.types import SendFailure
from roamcast.node.wire.events import untagged
from roamcast.node.wire.options import options_of


class MeshStrategy(BaseStrategy, MeshForwarding):
    """A strategy of mesh routing, which has no tree, and decides only where events go next.

    The node verifies signatures, detects duplicates and delivers to its clients. So no strategy can deliver an event
    twice, or to a client that has not subscribed.

    Attributes:
        header: The NamedTuple class of the data that travels with each event, if any. Set this in the class body.
        subscribers: A `Subscribers` table, empty until the strategy fills it.
    """

    def __init__(self, ctx: Context | None = None) -> None:
        if ctx is None:  # from a plug-in's plain `__init__`, before which `create_strategy` has passed the context
            return
        super().__init__(ctx)
        assert ctx.transport is not None
        self.subscribers = Subscribers(ctx.endpoint.limiter)
        self.__transport = ctx.transport
        self.__store = ctx.store

    @classmethod
    def why_undeliverable(
        cls, attributes: Attributes, subscriber: int | None, wanted: Filter, parameters: Any
    ) -> str | None:
        """Return why the protocol cannot bring such an event to a node whose filter matches, and what would work.

        Called before a run, which is refused unless the result is None for all of its workload. `subscriber` is the
        node's id, or None for a roaming client.
        """
        return None

    # ---- services
    def has_seen(self, event_id: tuple[int, int, int]) -> bool:
        """Return whether this node has received or published the event."""
        return self._seen.contains(*event_id)

    def broadcast_event(self, event: Event, header: Any = None, retransmit: bool = True) -> None:
        """Send an event once to all nodes in range. Raises ValueError unless `header` has the declared class.

        `retransmit` matters only if the event exceeds a datagram and the strategy uses "neighbors". Each neighbor then
        gets its own, acknowledged fragments. Otherwise they are broadcast once, and a node needs all of them.
        """
        if (envelope := self._event_envelope(event, header)) and self._broadcast_envelope(envelope, retransmit):
            self._record_event_sent(event, None)

    def send_event(
        self,
        neighbor: int,
        event: Event,
        header: Any = None,
        retransmit: bool = True,
        on_failure: Callable[[SendFailure], None] | None = None,
    ) -> None:
        """Send an event to one node, like `send`. Raises ValueError unless `header` has the declared class."""
        envelope = self._event_envelope(event, header)
        if envelope and self.__transport.send(neighbor, envelope, retransmit, on_failure):
            self._record_event_sent(event, neighbor)

    def stored_events(self) -> list[Event]:
        """Return all stored events, in the order of their arrival."""
        return [Event(untagged(entry.event), entry.published_at) for entry in self.__store]

    def discard_event(self, event_id: tuple[int, int, int]) -> None:
        """Remove an event from the store, unless it is a retained value."""
        if (entry := self.__store.get(event_id)) and not options_of(entry.event).retain:
            self.__store.remove(event_id)
