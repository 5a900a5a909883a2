"""Identifiers of nodes, links and events, and routes. Records carry the identifiers in their `str` form."""

from __future__ import annotations

from enum import Enum
from functools import lru_cache
from typing import NamedTuple, final

NodeId = int  # from 0 to MAX_NODE_ID, unique in a network
MAX_NODE_ID = 2**32 - 1
Epoch = int  # 1 <= epoch < 2**32; random at every start of a real node, so epochs have no order
type Route = tuple[NodeId, ...]
Address = bytes  # on a routed network: the IPv4 address and UDP port (schema/seeds.py)

# Seconds by which an event's age can be too low, since it leaves out queues and retransmissions. Not a round number:
# nodes may disagree about two events exactly this far apart, and programs publish at round intervals.
AGE_ERROR = 1.13
SESSION_PREFIX = "@"  # starts the client name of a roaming client in routing tables


class SendFailure(Enum):
    """The reason why a unicast has failed, which `on_failure` receives.

    Attributes:
        NO_ACK: The recipient did not acknowledge the message, or was never heard. The link is probably broken.
        QUEUE_FULL: A queue was full, or the message waited in it for a second. The link may still work.
        NO_ROUTE: A search for a distant broker has not found it.
        TOO_LONG: The message exceeds the size limit, and was not sent.
    """

    NO_ACK = "no_ack"
    QUEUE_FULL = "queue_full"
    NO_ROUTE = "no_route"
    TOO_LONG = "too_long"


class BatteryStatus(NamedTuple):
    """The energy that is left in a host's battery."""

    joules: float
    share: float  # of the battery at the start of the run, from 0 to 1


class Peer(NamedTuple):
    """One incarnation of a node."""

    node: NodeId
    epoch: Epoch


@final
class LinkId(NamedTuple):
    """One incarnation of a link. `low < high`, and the token comes from the handshake.

    Tables are keyed by link, never by neighbor: over radio, a lost neighbor often returns before its timers expire.
    """

    low: NodeId
    high: NodeId
    link_token: int

    @classmethod
    def between(cls, a: NodeId, b: NodeId, link_token: int) -> LinkId:
        return cls(a, b, link_token) if a < b else cls(b, a, link_token)

    def has_end(self, node: NodeId) -> bool:
        return node == self.low or node == self.high

    def joins(self, a: NodeId, b: NodeId) -> bool:
        """Return whether these nodes are the link's ends, in either order."""
        return (a == self.low and b == self.high) or (a == self.high and b == self.low)

    def other_end(self, node: NodeId) -> NodeId:
        return self.high if node == self.low else self.low

    def __str__(self) -> str:
        return f"{self.low}-{self.high}.{self.link_token:08x}"


link_text = lru_cache(maxsize=2048)(LinkId.__str__)  # for the records that every event causes


class EventId(NamedTuple):
    """The globally unique id of an event."""

    source: NodeId
    epoch: Epoch
    sequence: int

    def __str__(self) -> str:
        return f"{self.source}.{self.epoch}.{self.sequence}"


def has_loop(route: Route) -> bool:
    """Return whether a route visits a node twice."""
    return len(set(route)) != len(route)


def route_index(route: Route, local: NodeId, sender: NodeId) -> int:
    """Return this node's index in a received source route, or 0 if the route is invalid.

    A valid route has no loop and lists `sender` directly before this node.
    """
    index = route.index(local) if local in route else 0
    return index if index and route[index - 1] == sender and len(set(route)) == len(route) else 0


def is_valid_route_record(route: Route, local: NodeId, sender: NodeId) -> bool:
    """Return whether a route that was recorded hop by hop ends at `sender`, and has no loop with this node added."""
    return route[-1:] == (sender,) and local not in route and len(set(route)) == len(route)


def tree_path(first: Route, second: Route) -> Route:
    """Return the path between two nodes, given the path from each to the root, or () if those paths do not meet."""
    ancestor = next((node for node in first if node in second), None)
    if ancestor is None:
        return ()
    return (*first[: first.index(ancestor)], ancestor, *reversed(second[: second.index(ancestor)]))
