"""The search for a place in the colored tree: ask the root, then follow its pointers down.

jaeger-self-managing-thesis, algorithm 14. Over radio the root is often out of range, so the search then starts at the
neighbor that is closest to it, and follows only pointers to two-way neighbors.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.overlay import Context
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import SeenSet

ROUND = 256  # neighbors that are remembered as asked; ever new ids would keep a round from ending
MARGIN = 1e-6  # s added to a timeout, so that a message that takes exactly as long as it may is still in time


class Places:
    """Asks one broker at a time. A place is granted over the new link itself, so the tree handles that answer."""

    def __init__(self, ctx: Context) -> None:
        self._endpoint, self._neighbors, self._relay = ctx.endpoint, ctx.neighbors, ctx.relay
        self._env, self._config = ctx.endpoint.env, ctx.endpoint.config
        self.asked: LinkId | None = None  # the link that the broker who was asked last may open
        self.depths: dict[NodeId, int] = {}  # of the neighbors whose beacons say that they are in the tree
        self._started_at: SeenSet[NodeId] = SeenSet(ROUND)  # in this round
        self._pointers = 0  # followed since the last start
        self._timer: Timer | None = None

    def start(self) -> None:
        """Ask the best neighbor not yet asked in this round. If none is left, pause and begin a new round."""
        known = {**self.depths, self._config.root: 0}
        untried = [node for node in known if node in self._neighbors.two_way and node not in self._started_at]
        self._pointers = 0
        if untried:
            best = min(untried, key=lambda node: (known[node], self._env.random.random()))
            self._started_at.put(best, None)
            self._ask(best)
        else:
            self.stop()
            self._timer = self._env.call_later(self._config.hop_delay_max * self._env.random.random(), self.start)

    def stop(self) -> None:
        self.asked = None
        self._started_at.clear()
        if self._timer is not None:
            self._timer.cancel()

    def _ask(self, node: NodeId) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(2 * self._config.hop_delay_max + MARGIN, self.start)
        self.asked = LinkId.between(self._endpoint.local.node, node, self._env.random.getrandbits(32))
        self._relay.send(node, wire.AskPlace(self.asked.link_token))

    def pointer_received(self, sender: Peer, message: wire.Pointer) -> None:
        if self.asked != LinkId.between(self._endpoint.local.node, sender.node, message.link_token):
            self._endpoint.dropped("bad_place")
            return
        self._pointers += 1
        child = message.child
        near = child in self._neighbors.two_way and self._pointers < self._config.diameter
        if child is not None and near:
            self._ask(child)
        else:
            self.start()
