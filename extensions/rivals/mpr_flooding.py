"""Flooding by source-based multipoint relays (S-MPR; RFC 6621, appendix B).

Each node selects a few neighbors that together reach all of its two-hop neighbors, and names them in its beacons.
Only those repeat its broadcasts. Our beacons replace NHDP. They list the hosts heard rather than the symmetric ones, so
a one-way link can count as coverage. All nodes have the same router priority.

An event is *undecided* while only senders that are no two-way neighbors have brought it. The first copy from a two-way
neighbor decides once and for all whether this node repeats the event. Relays are selected anew for each beacon.
"""

from roamcast.extensions.rivals.flooding import Flooding
from roamcast.extensions.rivals.messages import Mprs
from roamcast.node import schema, wire
from roamcast.node.core.routing.strategy import Context
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.forwarding import RECENT_EVENTS
from roamcast.node.strategies.mesh.relays import select_relays
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.containers import SeenSet
from roamcast.node.wire.events import EventVersion, version_of

# A beacon names at most this many relays, as the schema allows.
MAX_RELAYS = schema.bound("MPRS", "nodes")


class MprFlooding(Flooding):
    """Rebroadcasts an event if the first two-way neighbor to send it has selected this node as a relay."""

    uses = ("neighbors",)

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        assert ctx.neighbors is not None, "flooding needs a radio"
        self._two_way = ctx.neighbors.two_way
        self._neighbors: dict[NodeId, set[NodeId]] = {}  # the neighbors of each neighbor
        self._selectors: set[NodeId] = set()
        self._undecided: SeenSet[EventVersion] = SeenSet(RECENT_EVENTS)  # not yet heard from a two-way neighbor
        self.hop_handlers[Mprs] = self._mprs_received

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        self._neighbors[neighbor] = {node for node, _ in hello.heard}

    def beacon_messages(self) -> tuple[wire.Message, ...]:
        self._neighbors = {node: theirs for node, theirs in self._neighbors.items() if node in self._two_way}
        self._selectors.intersection_update(self._two_way)
        return (Mprs(tuple(select_relays(self._local, self._neighbors)[:MAX_RELAYS])),)

    def _mprs_received(self, sender: Peer, message: Mprs) -> None:
        if self._local in message.nodes and sender.node in self._two_way:
            self._selectors.add(sender.node)
        else:
            self._selectors.discard(sender.node)

    def _first_copy(self, event: Event, sender: int) -> None:
        if sender not in self._two_way:
            self._undecided.add_if_new(version_of(event.message))
        elif sender in self._selectors:
            self._schedule_rebroadcast(event)

    def on_duplicate(self, event: Event, sender: int, header: None) -> None:
        if (version := version_of(event.message)) in self._undecided:
            del self._undecided[version]
            self._first_copy(event, sender)
