"""The subscriptions that a handoff protocol makes for clients that have yet to arrive.

Each client gets a hop in the routing without a session, so the events that reach the hop are discarded.
"""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode, SessionRouter
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.types import SESSION_PREFIX, NodeId


class _Expectation(NamedTuple):
    filters: dict[bytes, Filter]  # by hash
    expiry: Timer


def _hop(client: NodeId) -> str:
    return f"{SESSION_PREFIX}{client}-ahead"


class ExpectedClients:
    """The clients that a broker expects. `changed` gets the hop, each filter, and whether it was added."""

    def __init__(
        self, endpoint: LocalNode, routing: SessionRouter, changed: Callable[[str, Filter, bool], None]
    ) -> None:
        self._endpoint = endpoint
        self._routing = routing
        self._changed = changed
        self._quota = capacity.FilterQuota(capacity.SESSION_FILTERS)
        self._clients: dict[NodeId, _Expectation] = {}

    def add(self, client: NodeId, filters: list[Filter], seconds: float) -> bool:
        """Make these the client's filters for `seconds`. Return False, and keep none of them, beyond a limit."""
        limiter = self._endpoint.limiter
        max_clients = self._endpoint.config.max_devices
        if client not in self._clients and len(self._clients) >= max_clients:
            limiter.limit_reached("expected_clients", max_clients)
            return False
        wanted = {subscription.hash: subscription for subscription in filters}
        before = self._forget(client)
        fits = len(wanted) <= capacity.FILTERS_PER_CLIENT and self._reserve(list(wanted.values()))
        if fits:
            expiry = self._endpoint.env.call_later(max(seconds, 0.0), partial(self.remove, client))
            self._clients[client] = _Expectation(wanted, expiry)
        else:
            limiter.limit_reached("expected_filters", len(wanted), f"device {client}")
        self._update_routing(client, before, wanted if fits else {})
        return fits

    def remove(self, client: NodeId) -> None:
        """Withdraw the client's filters, if any."""
        self._update_routing(client, self._forget(client), {})

    def subscriptions(self) -> list[tuple[str, Filter]]:
        """Return every (hop, filter)."""
        pairs = []
        for client, expectation in self._clients.items():
            for subscription in expectation.filters.values():
                pairs.append((_hop(client), subscription))
        return pairs

    def _forget(self, client: NodeId) -> dict[bytes, Filter]:
        """Return the client's filters, and give back their room."""
        expectation = self._clients.pop(client, None)
        if expectation is None:
            return {}
        expectation.expiry.cancel()
        for subscription in expectation.filters.values():
            self._quota.remove(subscription)
        return expectation.filters

    def _reserve(self, filters: list[Filter]) -> bool:
        """Take room for all of the filters, or for none."""
        for count, subscription in enumerate(filters):
            if self._quota.exceeded_by(subscription):
                for reserved in filters[:count]:
                    self._quota.remove(reserved)
                return False
            self._quota.add(subscription)
        return True

    def _update_routing(self, client: NodeId, before: dict[bytes, Filter], after: dict[bytes, Filter]) -> None:
        hop = _hop(client)
        added = [subscription for key, subscription in after.items() if key not in before]
        removed = [subscription for key, subscription in before.items() if key not in after]
        if added:
            self._routing.subscribe_all(hop, added)
        if removed:
            self._routing.unsubscribe_all(hop, [subscription.hash for subscription in removed])
        for subscription in added + removed:
            self._changed(hop, subscription, subscription.hash in after)
