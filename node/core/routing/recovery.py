"""The interface between the core and the algorithm that the setting `recovery` selects."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Protocol

from roamcast.node.core.base.component import Component
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import Channels, LocalNode, SourceRouting
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.types import EventId, LinkId
from roamcast.node.wire.events import AnyEvent


class Recovery(Component):
    """Fetches lost events. The routing notifies it of each event and each change of the table."""

    def process_event(
        self, event: AnyEvent, in_link: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        """Cache a new event, and return the event to forward and those of its `clients` that still need it.

        `in_link` is None for a local publication. `published_at` (s) is given only for late events.
        """
        raise NotImplementedError

    def has_received(self, event_id: EventId, published_at: float | None = None) -> bool:
        """Return whether the event has arrived over the tree or been recovered."""
        raise NotImplementedError

    def link_subscribed(self, link: LinkId, key: bytes) -> None:
        """Note a table entry for a tree link that is new, or has just been unblocked."""

    def link_unsubscribed(self, pattern: Filter) -> None:
        """Note that a tree link's entry was removed. Other entries for the pattern may remain."""

    def client_subscribed(self, key: bytes) -> None:
        """Note a new table entry for a local client."""

    def client_unsubscribed(self, key: bytes) -> None:
        """Note that the pattern has lost its last local subscriber."""


class RecoveryDelivery(Protocol):
    """Local clients and sessions, as recovery sees them."""

    def deliver_recovered(self, event: AnyEvent, published_at: float) -> int:
        """Deliver to the clients that are subscribed and were so at `published_at` (s). Return their number."""


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that an algorithm may call. `table` and `seen` are read-only, and any message may get lost."""

    endpoint: LocalNode
    channels: Channels  # for the recovery's own messages
    source_router: SourceRouting  # for requests and replies
    table: SubscriptionTable
    seen: SeenEvents  # events published here or received over the tree
    delivery: RecoveryDelivery
    tree_links: Callable[[], Collection[LinkId]]  # returns the open links; needed only with covering
    store: EventCache
