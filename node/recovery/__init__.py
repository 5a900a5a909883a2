"""The interface of a recovery algorithm: it caches events, detects missing ones, and gets them from other nodes.

costa-epidemic-reliability, sections 4 and 5. There are four algorithms, each in one file with its pseudo-code from
figures 2 and 3: push, subscriber_pull, publisher_pull, and combined (one of the two pulls in each round). They share
these helpers: cache, lost, counters, covered, answers, interval, digest.

**Interfaces.** Other parts call the Protocol `Recovery`. An algorithm calls only its `Context`, so it works with
any core that provides them. It never sees a datagram, a link's channel or the radio. The radio, the simulator and the
papers' overlay differ only in how they carry and lose these messages.

**Event tags.** As in figure 3, a pull needs the publisher's sequence number for each pattern that an event matches.
Publisher pull also needs the dispatchers that the event has visited. Both travel in TAGGED_EVENT, whose first fields
are those of EVENT, so routing accepts either. With push or none, an event is a plain EVENT and costs nothing extra.
Local clients always get plain EVENTs.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple, Protocol

from roamcast.node.filters import Filter
from roamcast.node.interfaces import Channels, LinkHandlers, LocalNode, RecoveryDelivery, RoutedHandlers, SourceRouting
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


class Context(NamedTuple):
    """The collaborators that recovery may call. It only reads the routing's table and memory of events."""

    endpoint: LocalNode
    channels: Channels  # gossip and counters, over tree links. May get lost
    source_router: SourceRouting  # may get lost. A neighbor is a route of two
    table: SubscriptionTable
    seen: SeenEvents  # what came here over the tree, or began here
    delivery: RecoveryDelivery
    tree_links: Callable[[], Collection[LinkId]] = tuple  # returns the open links; needed only with covering


class Recovery(Protocol):
    link_handlers: LinkHandlers
    routed_handlers: RoutedHandlers

    def start(self) -> None:
        """Called when the node starts; begins the gossip rounds."""

    def process_event(
        self, event: AnyEvent, arrival: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        """Called once per event, when it is published here (`arrival` is None) or first arrives over a tree link.

        `clients` are its local recipients; `published_at` is its publication time (s) if it arrives late. Returns the event to
        forward instead (tagged at its source; elsewhere, with its route extended by one hop) and the clients to deliver
        it to: none if it was already recovered.
        """

    def link_subscribed(self, link: LinkId, key: bytes) -> None:
        """The filter with this hash was added to the table for a tree link."""

    def link_unsubscribed(self, wanted: Filter) -> None:
        """This filter was removed from the table for a tree link; other entries for it may remain."""

    def client_subscribed(self, key: bytes) -> None:
        """The filter with this hash was added to the table for a local client."""

    def client_unsubscribed(self, key: bytes) -> None:
        """No local client subscribes to the filter with this hash any more."""
