"""Observation of client activity for an optimizer (jaeger-self-managing-thesis, figure 5.5)."""

from collections.abc import Callable, Sequence

from roamcast.node import wire
from roamcast.node.core.base.interfaces import SessionRouter
from roamcast.node.core.overlay.optimize.optimizer import Optimizer
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import id_of


class Tap:
    """A `SessionRouter` proxy that reports publications and subscription changes to the optimizer."""

    def __init__(self, routing: SessionRouter, optimizer: Optimizer) -> None:
        self._routing = routing
        self._optimizer = optimizer

    def subscribe(self, client: str, subscription: Filter) -> None:
        self._routing.subscribe(client, subscription)
        self._optimizer.subscriptions_changed()

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        self._routing.subscribe_all(client, filters)
        self._optimizer.subscriptions_changed()

    def unsubscribe(self, client: str, key: bytes) -> None:
        self._routing.unsubscribe(client, key)
        self._optimizer.subscriptions_changed()

    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        self._routing.unsubscribe_all(client, keys)
        self._optimizer.subscriptions_changed()

    def publish(self, event: wire.Event) -> None:
        self._optimizer.consumed(id_of(event))
        self._routing.publish(event)

    def mode(self) -> str:
        return self._routing.mode()

    def synchronized_links(self) -> list[LinkId]:
        return self._routing.synchronized_links()

    def after_announcements(self, action: Callable[[], object]) -> None:
        self._routing.after_announcements(action)
