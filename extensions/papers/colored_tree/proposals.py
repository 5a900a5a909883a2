"""Proposals for link exchanges in the colored tree, which the root announces in the next RECOLOR.

jaeger-self-managing-thesis, sections 4.5.3 ("Reconfiguration") and 4.5.5 ("Parallel Reconfigurations"). The thesis
sends the change straight to the root, which cannot check that it yields a tree. Here PROPOSE first travels along the
cycle in the new tree, and each broker joins at most one exchange per period. The root thus receives only valid,
disjoint cycles. All state is discarded at the next RECOLOR, so there is nothing to unlock.
"""

from collections.abc import Callable
from typing import Protocol

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.layer import Layer, Role
from roamcast.node import schema
from roamcast.node.core.overlay import Context
from roamcast.node.types import LinkId, NodeId, Route, route_index

MAX_CYCLE = schema.bound("PROPOSE", "cycle")
MAX_EXCHANGES = 64  # per RECOLOR, likewise


class NewTree(Protocol):
    color: int
    new: Layer


class Proposals:
    """This broker's role in the exchanges of the current period."""

    def __init__(self, ctx: Context, tree: NewTree) -> None:
        self._endpoint = ctx.endpoint
        self._ctx = ctx
        self._local = ctx.endpoint.local.node
        self._config = ctx.endpoint.config
        self._tree = tree
        self.allowed = False  # nodes never propose on their own; code that calls `exchange` sets this everywhere
        self.role: Role | None = None
        self.ready: dict[int, bool] = {}  # the root's set R: link token -> whether the first side is below
        self._done: Callable[[str], None] | None = None

    def propose(self, cycle: Route, old: int, done: Callable[[str], None] | None) -> None:
        """See `ColoredTree.exchange`."""
        link_token = self._endpoint.env.random.getrandbits(32)
        message = wire.Propose(self._tree.color, cycle, old, link_token, False)
        refusal = self._participate(message, 0, None) if cycle[:1] == (self._local,) else "no_cycle"
        if refusal is None:
            self._done = done
        elif done is not None:
            done(refusal)

    def end_period(self, announced: bool) -> None:
        """Discard the period's state, and report the outcome of this broker's own proposal."""
        done = self._done
        self._done = None
        self.role = None
        self.ready = {}
        if done is not None:  # deferred, because the callback may propose again
            self._endpoint.env.call_later(0.0, lambda: done("exchanged" if announced else "refused"))

    def on_propose(self, link: LinkId, message: wire.Propose) -> None:
        index = route_index(message.cycle, self._local, link.other_end(self._local))
        if not index or link not in self._tree.new.links() or self._participate(message, index, link):
            self._endpoint.dropped("no_exchange")

    def _participate(self, message: wire.Propose, index: int, in_link: LinkId | None) -> str | None:
        """Store this broker's role and forward the proposal, or return the reason for refusing it."""
        cycle = message.cycle
        old = message.old
        last = len(message.cycle) - 1
        if not 2 <= last < MAX_CYCLE or not 0 <= old < last or len(set(cycle)) <= last:
            return "no_cycle"
        if not self.allowed or self.role is not None or message.color != self._tree.color:
            return "busy"
        if index in (0, last) and cycle[last - index] not in self._ctx.neighbors.two_way:
            return "unreachable"
        if index == last and self._link_to(cycle[0]) is not None:  # no parallel links
            return "no_cycle"
        new = LinkId.between(cycle[0], cycle[last], message.link_token)
        before, after = in_link or new, new if index == last else self._link_to(cycle[index + 1])
        if after is None:
            return "no_cycle"
        ends = index in (0, last), index in (old, old + 1)
        self.role = Role(
            message.link_token, index <= old, *((before, after) if index <= old else (after, before)), *ends
        )
        if index == old:
            message = message._replace(first_below=after == self._tree.new.parent)
        if index == last:
            self._send_to_root(wire.Proposed(message.color, message.link_token, message.first_below, 0))
        else:
            self._ctx.channels.send([after], message)
        return None

    def _link_to(self, node: NodeId) -> LinkId | None:
        return next((link for link in self._tree.new.links() if link.other_end(self._local) == node), None)

    def on_proposed(self, link: LinkId, message: wire.Proposed) -> None:
        timely = message.color == self._tree.color and message.hop_count <= self._config.diameter
        if self.allowed and timely and link in self._tree.new.children:
            self._send_to_root(message)
        else:
            self._endpoint.dropped("no_exchange")

    def _send_to_root(self, message: wire.Proposed) -> None:
        parent = self._tree.new.parent
        if self._local == self._config.root and len(self.ready) < MAX_EXCHANGES:
            self.ready.setdefault(message.link_token, message.first_below)
        elif self._local != self._config.root and parent is not None:
            self._ctx.channels.send([parent], message._replace(hop_count=message.hop_count + 1))
        else:
            self._endpoint.dropped("no_exchange")
