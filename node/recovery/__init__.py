"""Epidemic recovery: brokers cache events, detect missing ones, and fetch them from other caches by gossip.

Source: costa-epidemic-reliability, sections 4 and 5. The algorithms are `push`, `subscriber_pull`, `publisher_pull` and
`combined`; `gossip` and `pull` hold their base classes. A *pattern* is the paper's term for a subscription filter, and
is identified by its hash, `key`.

Pull needs the publisher's sequence number for each pattern that an event matches, and publisher pull also needs the
event's route. Both travel in TAGGED_EVENT, which extends EVENT. Push uses plain events, as do local clients.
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
    """The components that an algorithm may call. `table` and `seen` are read-only, and any message may get lost."""

    endpoint: LocalNode
    channels: Channels  # for gossip and counters
    source_router: SourceRouting  # for requests and replies
    table: SubscriptionTable
    seen: SeenEvents  # events published here or received over the tree
    delivery: RecoveryDelivery
    tree_links: Callable[[], Collection[LinkId]] = tuple  # returns the open links; needed only with covering


class Recovery(Protocol):
    link_handlers: LinkHandlers
    routed_handlers: RoutedHandlers

    def start(self) -> None:
        """Start the gossip rounds."""

    def process_event(
        self, event: AnyEvent, in_link: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        """Cache a new event, and return the event to forward and those of its `clients` that still need it.

        `in_link` is None for a local publication. `published_at` (s) is given only for late events.
        """

    def link_subscribed(self, link: LinkId, key: bytes) -> None:
        """Note a new table entry for a tree link."""

    def link_unsubscribed(self, pattern: Filter) -> None:
        """Note that a tree link's entry was removed. Other entries for the pattern may remain."""

    def client_subscribed(self, key: bytes) -> None:
        """Note a new table entry for a local client."""

    def client_unsubscribed(self, key: bytes) -> None:
        """Note that the pattern has lost its last local subscriber."""
