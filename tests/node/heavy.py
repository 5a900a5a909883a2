"""Filters that take much memory for their bytes, and a member that sends them under many ids (docs/security.md)."""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.filters import Constraint, Filter
from roamcast.node.ids import LinkId, Peer
from roamcast.node.routing.forwarding import SubscriptionForwarding
from tests.node.radio_world import RadioWorld


def _filter(number: int, constraints: int, op: str, values: Callable[[int], list[object]]) -> Filter:
    """Its attributes are its own, so it shares no place in an index."""
    return Filter([Constraint(f"{number:x}.{at}", op, values(at)) for at in range(constraints)])


SHAPES: dict[str, Callable[[int], Filter]] = {
    "equalities": lambda n: _filter(n, 1, "=", lambda at: [1000 + n]),
    "one set": lambda n: _filter(n, 1, "in", lambda at: list(range(-16, 16))),
    "16 sets": lambda n: _filter(n, 16, "in", lambda at: list(range(-16, 16))),
    "16 sets of texts": lambda n: _filter(n, 16, "in", lambda at: [f"\U0001f600{one}" for one in range(22)]),
    "16 bounds": lambda n: _filter(n, 16, ">", lambda at: [n + 0.5]),
    "long patterns": lambda n: _filter(n, 3, "contains", lambda at: ["\U0001f600" + "x" * 1000]),
    "shared attributes": lambda n: Filter([Constraint(f"{at}", "!=", [1000 + n]) for at in range(16)]),
}


class Member:
    """A whole broker, and the far ends of its links, which acknowledge everything."""

    def __init__(self, ids: int, **config: str) -> None:
        self.world = RadioWorld(1, **config)
        self.broker = self.world.brokers[0]
        self.links = [LinkId.between(0, far, far) for far in range(1, ids + 1)]
        for link in self.links:
            self.broker.gained(link)

    @property
    def tables(self) -> list[SubscriptionForwarding]:
        routing = self.broker.routing
        tables = [one.inner for one in routing.tables] if hasattr(routing, "tables") else [routing]
        return tables + [one.advertisements for one in tables if hasattr(one, "advertisements")]

    def arrive(self, link: LinkId, message: wire.Message) -> None:
        self.broker.links.hop_messages[type(message)](Peer(link.high, 1), message)

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / 0.01)):
            self.world.run(0.01)
            for link, channel in list(self.broker.links._links.items()):
                if channel.flights:
                    self.arrive(link, wire.Ack(0, link.nonce, channel.next_sequence, 0))
