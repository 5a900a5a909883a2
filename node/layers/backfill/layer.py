"""Joins backfill to a broker's routing."""

from collections.abc import Collection

from roamcast.node import wire
from roamcast.node.core.base.layer import EventTest, Layer
from roamcast.node.core.routing.propagation import PropagatingStrategy
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.filters import Filter
from roamcast.node.filters.location.attributes import has_hop_limit
from roamcast.node.layers.backfill.receiver import Receiver
from roamcast.node.layers.backfill.recent import RecentEvents
from roamcast.node.layers.backfill.sender import Sender
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


class Backfill(Layer):
    """Stores the routed events, and offers them to the links that may have missed them.

    Relays pass offers on only if each filter is announced as it is. Otherwise the offers name no filters, and the
    routing itself answers them: it requests every event that it has not seen.
    """

    def __init__(self, ctx: Context, routing: PropagatingStrategy) -> None:
        super().__init__()
        config = ctx.endpoint.config
        self._env = ctx.endpoint.env
        self._store = ctx.store
        self._ctx = ctx
        self._routing = routing
        self._recent = RecentEvents(config.backfill_window, ctx.store)
        self._sender = Sender(self._env, ctx.store, ctx.budget, ctx.channels, routing.forward_late, self._names_filters)
        self.link_handlers = {wire.EventRequest: self._sender.request_received}
        self._plain_routing: SubscriptionForwarding | None = None
        self._receiver: Receiver | None = None
        if isinstance(routing, SubscriptionForwarding) and routing.announces_unchanged:
            self._plain_routing = routing
            self._receiver = Receiver(ctx, routing, self._sender)
            self.link_handlers[wire.BackfillOffer] = self._receiver.offer_received

    def forwarding(
        self, event: AnyEvent, published_at: float | None, in_link: LinkId | None, links: list[LinkId]
    ) -> None:
        if has_hop_limit(event.attributes):
            return
        now = self._env.now()
        self._recent.add(event, now, now if published_at is None else published_at, in_link, links)

    def link_missed(
        self, link: LinkId, filters: Collection[Filter], since: float, only: EventTest | None = None
    ) -> None:
        missed = self._recent.missed(link, filters, self._sender.resume_from(since), only)
        self._sender.offer(link, missed, since)

    def session_missed(self, hop: str, filters: list[Filter], since: float) -> None:
        """Give a client the stored events, and ask the tree for the rest. The client drops those that it has."""

        def deliver_stored() -> None:
            for entry in self._recent.missed(None, filters, since):
                if self._ctx.delivery.deliver(hop, entry.event, entry.published_at):
                    budget.charge(budget.load.count_unicast(entry.size))

        budget = self._ctx.budget
        budget.request(deliver_stored)
        if isinstance(self._routing, SubscriptionForwarding):
            for subscription in list(self._routing.table.filters_of(hop).values()):
                self._routing.add_entry(hop, subscription, since)
            self._routing.flush()

    def has_backlog(self, link: LinkId) -> bool:
        return self._sender.has_backlog(link)

    def link_removed(self, link: LinkId) -> None:
        self._store.remove_link(link)
        if self._receiver is not None:
            self._receiver.remove_link(link)
        self._sender.remove_link(link)

    def _names_filters(self, link: LinkId) -> bool:
        """A reconfiguration path adds entries before the link's peer knows them, which would decline their events."""
        return self._plain_routing is not None and not self._plain_routing.has_unconfirmed(link)


def create_backfill(core: RoutingCore) -> Backfill | None:
    """Return the layer for a routing core, or None if its strategy or its settings have no backfill."""
    if not core.context.endpoint.config.backfill_window or not isinstance(core.routing, PropagatingStrategy):
        return None
    return Backfill(core.context, core.routing)
