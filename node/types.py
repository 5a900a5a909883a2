"""Names of things that outlive one message: nodes, tree links, events.

The text forms are the ones that records carry, so that the analysis joins on plain strings.
"""

from __future__ import annotations

from typing import NamedTuple, final

NodeId = int  # 0 <= id < 2**32, unique in a network
Epoch = int  # 1 <= epoch < 2**32, another at every start of a node: higher, or with a group key any

DEVICE_PREFIX = "@"  # of what the routing calls a device (node/roaming/session.py)


class Peer(NamedTuple):
    """One life of one node: an id and the boot epoch it lives in."""

    node: NodeId
    epoch: Epoch


@final
class LinkId(NamedTuple):
    """One incarnation of a tree link; `low < high`, the link token comes from the handshake.

    Tables are keyed by this, never by the neighbor: over radio the same neighbor comes back
    within a timer more often than not (docs/development/design.md: links have incarnations).
    """

    low: NodeId
    high: NodeId
    link_token: int

    @classmethod
    def between(cls, a: NodeId, b: NodeId, link_token: int) -> LinkId:
        return cls(a, b, link_token) if a < b else cls(b, a, link_token)

    def other_end(self, near: NodeId) -> NodeId:
        return self.high if near == self.low else self.low

    def __str__(self) -> str:
        return f"{self.low}-{self.high}.{self.link_token:08x}"


class EventId(NamedTuple):
    """A published event, known for ever by (source, boot epoch, sequence number)."""

    source: NodeId
    epoch: Epoch
    sequence: int

    def __str__(self) -> str:
        return f"{self.source}.{self.epoch}.{self.sequence}"


Route = tuple[NodeId, ...]


def route_index(route: Route, local: NodeId, sender: NodeId) -> int:
    """Index of this node in a route to follow, along which `sender` has passed the message on: it stands right before
    this node, and nobody stands there twice. 0 for a route that cannot be, since whoever begins it receives nothing."""
    at = route.index(local) if local in route else 0
    return at if at and route[at - 1] == sender and len(set(route)) == len(route) else 0


def tree_path(near: Route, far: Route) -> Route:
    """The path in a tree from one node to another, both included, by their paths towards its root, themselves first;
    empty where these do not meet."""
    up = next((at for at, node in enumerate(near) if node in far), None)
    if up is None:
        return ()
    return (*near[:up], *reversed(far[: far.index(near[up]) + 1]))


def is_valid_route_record(route: Route, local: NodeId, sender: NodeId) -> bool:
    """Whether a message can have come by this route, to which each node has added itself: `sender` at last, nobody
    twice, and this node not yet."""
    return route[-1:] == (sender,) and local not in route and len(set(route)) == len(route)
