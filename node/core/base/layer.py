"""The hooks through which *layers*, our additions to the papers, extend the core. Times are in seconds."""

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any

from roamcast.node import wire
from roamcast.node.core.base.component import Component, LinkHandlers
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.wire.events import AnyEvent

type EventTest = Callable[[AnyEvent], bool]


@mypyc_attr(allow_interpreted_subclasses=True)
class Layer(Component):
    """An addition to a broker or roaming client. Only a late event has a `published_at`, which is an estimate.

    Attributes:
        session_handlers: For messages that are sent over the channel between a roaming client and its broker.
    """

    def __init__(self) -> None:
        super().__init__()
        self.session_handlers: LinkHandlers = {}

    # ---- the radio
    def beacon_messages(self) -> Sequence[wire.Message]:
        """Return the messages to broadcast in this `hello_interval`, with the beacon if one is due."""
        return ()

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        """Called for each beacon of a two-way neighbor."""

    def uses_contacts(self) -> bool:
        """Return whether the layer serves passing neighbors. That takes beacons, but no tree with them."""
        return False

    def tracks_links(self) -> bool:
        """Return whether the layer needs to learn quickly of new and broken links. If none does, beacons back off."""
        return False

    def overheard(self, sender: NodeId, message: wire.Message) -> None:
        """Called for a message of a tree link between other nodes."""

    def admits(self, message: wire.Message, previous_hop: NodeId) -> bool:
        """Return False to drop a received event, or a message that wraps one, before anything else sees it."""
        return True

    def set_keys(self, keys: Any) -> None:
        """Called with the node's new `SigningKeys` (link/auth/signing.py)."""

    # ---- the channels of tree links, sessions and contacts
    def asks_for_ack(self, link: LinkId) -> bool:
        """Called before an event is first sent in one DATA. Return whether the peer should acknowledge it at once."""
        return False

    def data_received(self, link: LinkId) -> None:
        """Called for each segment that a channel receives."""

    def channel_closed(self, link: LinkId) -> None:
        """Called when a channel has been closed."""

    # ---- the routing
    def routed(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        """Called for each event that is new to the routing, under any strategy.

        At a roaming client, it is called for each copy of an event with options.
        """

    def forwarding(
        self, event: AnyEvent, published_at: float | None, in_link: LinkId | None, links: list[LinkId]
    ) -> None:
        """Called for a new event on the tree, which arrived over `in_link` and is about to leave over `links`."""

    def link_missed(
        self, link: LinkId, filters: Collection[Filter], since: float, only: EventTest | None = None
    ) -> None:
        """Called when a tree link may lack the matching events since a time. `only` selects further."""

    def link_removed(self, link: LinkId) -> None:
        """Called when the routing has lost a tree link."""

    def has_backlog(self, link: LinkId) -> bool:
        """Return whether the layer has yet to send events over a tree link."""
        return False

    # ---- clients. A `hop` is a local client's name, or that of a roaming client's session.
    def published(self, event: wire.Event) -> wire.Event:
        """Return a local publication as it is to be routed. May refuse it with RequestError."""
        return event

    def subscribed(self, hop: str, filters: list[Filter], resumes: bool) -> None:
        """Called when a client's filters have entered the routing. `resumes`: they continue earlier subscriptions."""

    def detached(self, client: str) -> None:
        """Called when a local client has left."""

    def publication_time(self, published_at: float) -> float:
        """Return the time that counts for the delivery of a late event."""
        return published_at

    def delivering(self, event: AnyEvent, published_at: float | None) -> None:
        """Called at a broker for each client to which the routing brings an event."""

    def is_new_for(self, hop: str, event: AnyEvent) -> bool | None:
        """Return whether a client is to get an event, or None to leave that to its duplicate filter."""
        return None

    def retained_value(self, key: str) -> AnyEvent | None:
        """Return the node's value or tombstone for a key, if the layer keeps one."""
        return None

    def greeting(self) -> list[wire.Message]:
        """Return the messages with which a broker begins to serve a roaming client."""
        return []

    def session_served(self, hop: str, timed_out: bool) -> None:
        """Called at a broker when a roaming client's handoff has ended, and its events flow."""

    def session_missed(self, hop: str, filters: list[Filter], since: float) -> None:
        """Called, maybe repeatedly, if the events that were buffered for a roaming client since a time are missing."""

    def admitted(self, absence: float) -> None:
        """Called at a roaming client when its broker serves it, before its waiting publications leave.

        `absence` is the time for which it had no broker, which is infinite at the start.
        """

    # ---- a planned stop
    def begin_stop(self) -> None:
        """Called when a broker begins a planned stop."""

    def hand_over_links(self) -> bool:
        """Continue to take the stopping broker out of the tree. Return whether the layer can do no more."""
        return True


class Layers:
    """A node's layers, in the order in which their hooks run."""

    def __init__(self) -> None:
        self._layers: list[Layer] = []
        self._by_hook: dict[str, list[Layer]] = {}
        self._checkers = self.with_hook("admits")

    def __iter__(self) -> Iterator[Layer]:
        return iter(self._layers)

    def add(self, layer: Layer) -> None:
        self._layers.append(layer)
        for hook, layers in self._by_hook.items():
            if _overrides(layer, hook):
                layers.append(layer)

    def with_hook(self, hook: str) -> list[Layer]:
        """Return a live list of the layers that override a hook, so that a hot path skips the others."""
        if hook not in self._by_hook:
            self._by_hook[hook] = [layer for layer in self._layers if _overrides(layer, hook)]
        return self._by_hook[hook]

    def admit(self, message: wire.Message, previous_hop: NodeId) -> bool:
        """Return whether every layer admits a received message."""
        return all(layer.admits(message, previous_hop) for layer in self._checkers)


def _overrides(layer: Layer, hook: str) -> bool:
    return getattr(type(layer), hook) is not getattr(Layer, hook)
