"""The planned exchange: replace a working tree link by another, without losing or duplicating events.

Source: jaeger-self-managing-thesis, section 4.4.2 (advanced coordinated reconfiguration).

    coordinator        accepts requests, grants locks and dispatches messages
    participant        one broker's state machine, from LOCK to UNLOCK or the fallback
    colors             decides which link an event may cross, and queues events to keep their order
    interceptor        passes the routing's outgoing messages to the participant
    spare_search       finds a radio link that can replace the link to the parent
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Protocol

from roamcast.node import wire
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.core.base.interfaces import ExchangeListener, LocalNode, ManagedChannels
from roamcast.node.core.overlay import ExchangeableTree
from roamcast.node.core.overlay.exchange.interceptor import Interceptor
from roamcast.node.core.routing.table import FilterHash, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


class Routing(Protocol):
    """The operations that an exchange needs from subscription forwarding; see node/core/routing/subscription.py."""

    blocked_link: LinkId | None
    reconfiguring: bool
    link_handlers: LinkHandlers

    @property
    def links(self) -> Mapping[LinkId, object]: ...
    def is_reconciling(self, link: LinkId) -> bool: ...
    def is_backfilling(self, link: LinkId) -> bool: ...
    def handle_sub(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None: ...
    def add_planned_link(self, link: LinkId) -> None: ...
    def remove_link(self, link: LinkId) -> None: ...
    def reset_backfill(self, link: LinkId) -> None: ...
    def announce_counters(self, link: LinkId) -> None: ...
    def entries_as_subs(self, link: LinkId) -> list[wire.Message]: ...
    def clear_entries(self, link: LinkId) -> None: ...
    def reannounce(self, link: LinkId, held: Collection[FilterHash], missed: bool) -> None: ...
    def send_snapshot(self, link: LinkId) -> None: ...
    def publish(self, event: AnyEvent) -> None: ...


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that an exchange may call. The table is read-only."""

    endpoint: LocalNode
    channels: ManagedChannels
    interceptor: Interceptor  # the routing's channels
    tree: ExchangeableTree
    routing: Routing
    table: SubscriptionTable
    listener: ExchangeListener
    order: str  # a choice of the setting `order`
