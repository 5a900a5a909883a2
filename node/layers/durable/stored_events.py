"""Offers a returning durable subscriber the events in its broker's store, whose publishers may be out of reach."""

from functools import partial

from roamcast.node.core.base.layer import Layer
from roamcast.node.core.broker import BaseBroker
from roamcast.node.filters import Filter
from roamcast.node.wire.options import options_of


class StoredEvents(Layer):
    def __init__(self, broker: BaseBroker) -> None:
        super().__init__()
        self._broker = broker

    def subscribed(self, hop: str, filters: list[Filter], resumes: bool) -> None:
        if resumes:  # later, so that the client's request is answered first
            self._broker.endpoint.env.call_later(0.0, partial(self._deliver, hop, filters))

    def _deliver(self, client: str, filters: list[Filter]) -> None:
        for entry in self._broker.store:
            is_wanted = any(subscription.matches(entry.event.attributes) for subscription in filters)
            if is_wanted and not options_of(entry.event).is_value:
                self._broker.delivery.deliver(client, entry.event, entry.published_at)
