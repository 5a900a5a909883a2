"""Joining the colored tree: ask the root, then follow its redirects down (jaeger-self-managing-thesis, algorithm 14).

In the thesis all brokers can reach each other. Over radio, a join starts at the neighbor closest to the root and
follows only redirects to neighbors. A broker that finds no parent this way is eventually accepted by a full one.
"""

from roamcast.extensions.papers import wire
from roamcast.node.core.overlay import Context
from roamcast.node.environment import Timer
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import SeenSet

MAX_TRIED = 256  # neighbors remembered per round
TIMEOUT_MARGIN = 1e-6  # s, so that a message with exactly the maximum delay is still in time
MAX_WAIT = 2.0  # s after its first request until a neighbor is accepted beyond `max_children`


class Joiner:
    """Asks one broker at a time to become the parent. The tree handles the acceptance (PLACED)."""

    def __init__(self, ctx: Context) -> None:
        self._endpoint = ctx.endpoint
        self._ctx = ctx
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self.asked: LinkId | None = None  # the link of the pending request
        self.depths: dict[NodeId, int] = {}  # of the neighbors that are in the tree
        self._tried: SeenSet[NodeId] = SeenSet(MAX_TRIED)  # in this round
        self._redirects = 0  # followed since the last start
        self._timer: Timer | None = None

    def start(self) -> None:
        """Ask the best neighbor not yet asked in this round. If none is left, pause and begin a new round."""
        known = {**self.depths, self._config.root: 0}
        untried = [node for node in known if node in self._ctx.neighbors.two_way and node not in self._tried]
        self._redirects = 0
        if untried:
            best = min(untried, key=lambda node: (known[node], self._env.random.random()))
            self._tried.put(best, None)
            self._ask(best)
        else:
            self.stop()
            self._timer = self._env.call_later(self._config.hop_delay_max * self._env.random.random(), self.start)

    def stop(self) -> None:
        self.asked = None
        self._tried.clear()
        if self._timer is not None:
            self._timer.cancel()

    def _ask(self, node: NodeId) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(2 * self._config.hop_delay_max + TIMEOUT_MARGIN, self.start)
        self.asked = LinkId.between(self._endpoint.local.node, node, self._env.random.getrandbits(32))
        self._ctx.relay.send(node, wire.AskPlace(self.asked.link_token))

    def pointer_received(self, sender: Peer, message: wire.Pointer) -> None:
        if self.asked != LinkId.between(self._endpoint.local.node, sender.node, message.link_token):
            self._endpoint.dropped("bad_place")
            return
        self._redirects += 1
        child = message.child
        if child is not None and child in self._ctx.neighbors.two_way and self._redirects < self._config.diameter:
            self._ask(child)
        else:
            self.start()


class Waitlist:
    """Tracks how long neighbors have been asking this broker without finding a parent."""

    def __init__(self) -> None:
        self._seeking: set[NodeId] = set()
        self._first_request_at: dict[NodeId, float] = {}

    def update(self, node: NodeId, seeking: bool) -> None:
        """Note whether a neighbor's beacon shows that it lacks a parent."""
        if seeking:
            self._seeking.add(node)
        else:
            self._seeking.discard(node)
            self.reset(node)

    def request(self, node: NodeId, now: float) -> bool:
        """Note a join request, and return whether its sender has waited for MAX_WAIT."""
        return node in self._seeking and now - self._first_request_at.setdefault(node, now) >= MAX_WAIT

    def reset(self, node: NodeId) -> None:
        self._first_request_at.pop(node, None)
