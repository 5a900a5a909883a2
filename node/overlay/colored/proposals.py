"""How an exchange in the colored tree gets to the root, which announces it in the next RECOLOR.

jaeger-self-managing-thesis, sections 4.5.3 ("Reconfiguration") and 4.5.5 ("Parallel Reconfigurations"). The thesis
sends the change straight to the root, which cannot tell whether it yields a tree. Here PROPOSE first walks the cycle in
the newest tree, and each broker takes part in one exchange per period. So the root hears only of real cycles that share
no broker. Everything is forgotten at the next RECOLOR, so there is nothing to unlock.

No broker can check a proposal, and a forged one cuts a link or holds all events. A node never proposes by itself, so it
takes part only where the code around it does, and has set `allowed`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from roamcast.node import wire
from roamcast.node.overlay import Context
from roamcast.node.overlay.colored.layer import Layer, Share
from roamcast.node.types import LinkId, NodeId, Route, route_index

LONGEST = 255  # brokers in a cycle, as in schema/messages.toml
MAX_EXCHANGES = 64  # exchanges in one RECOLOR, likewise


class Newest(Protocol):
    """The newest tree, as the broker sees it."""

    @property
    def color(self) -> int: ...
    @property
    def new(self) -> Layer: ...


class Proposals:
    def __init__(self, ctx: Context, tree: Newest) -> None:
        self._endpoint, self._neighbors, self._channels = ctx.endpoint, ctx.neighbors, ctx.channels
        self._local, self._config = ctx.endpoint.local.node, ctx.endpoint.config
        self._tree = tree
        self.allowed = False
        self.role: Share | None = None
        self.ready: dict[
            int, bool
        ] = {}  # at the root, the thesis's set R: link_token -> whether the first side is below
        self._done: Callable[[str], None] | None = None

    def propose(self, cycle: Route, old: int, done: Callable[[str], None] | None) -> None:
        """See `ColoredTree.exchange`."""
        link_token = self._endpoint.env.random.getrandbits(32)
        message = wire.Propose(self._tree.color, cycle, old, link_token, False)
        refusal = self._take_part(message, 0, None) if cycle[:1] == (self._local,) else "no_cycle"
        if refusal is None:
            self._done = done
        elif done is not None:
            done(refusal)

    def end(self, announced: bool) -> None:
        """The period is over, or this broker has left the tree."""
        done, self._done, self.role, self.ready = self._done, None, None, {}
        if done is not None:  # later, because it may propose again
            self._endpoint.env.call_later(0.0, lambda: done("exchanged" if announced else "refused"))

    def propose_received(self, link: LinkId, message: wire.Propose) -> None:
        at = route_index(message.cycle, self._local, link.other_end(self._local))
        if not at or link not in self._tree.new.links() or self._take_part(message, at, link):
            self._endpoint.dropped("no_exchange")

    def _take_part(self, message: wire.Propose, at: int, arrival: LinkId | None) -> str | None:
        """Remember this broker's share and pass the proposal on; or return why not."""
        cycle, old, last = message.cycle, message.old, len(message.cycle) - 1
        if not 2 <= last < LONGEST or not 0 <= old < last or len(set(cycle)) <= last:
            return "no_cycle"
        if not self.allowed or self.role is not None or message.color != self._tree.color:
            return "busy"
        if at in (0, last) and cycle[last - at] not in self._neighbors.two_way:
            return "unreachable"
        if at == last and self._link_to(cycle[0]) is not None:  # or it could have ever more links to it
            return "no_cycle"
        new = LinkId.between(cycle[0], cycle[last], message.link_token)
        before, after = arrival or new, new if at == last else self._link_to(cycle[at + 1])
        if after is None:
            return "no_cycle"
        ends = at in (0, last), at in (old, old + 1)
        self.role = Share(message.link_token, at <= old, *((before, after) if at <= old else (after, before)), *ends)
        if at == old:
            message = message._replace(first_below=after == self._tree.new.parent)
        if at == last:
            self._pass_up(wire.Proposed(message.color, message.link_token, message.first_below, 0))
        else:
            self._channels.send([after], message)
        return None

    def _link_to(self, node: NodeId) -> LinkId | None:
        return next((link for link in self._tree.new.links() if link.other_end(self._local) == node), None)

    def proposed_received(self, link: LinkId, message: wire.Proposed) -> None:
        timely = message.color == self._tree.color and message.hop_count <= self._config.diameter
        if self.allowed and timely and link in self._tree.new.children:
            self._pass_up(message)
        else:
            self._endpoint.dropped("no_exchange")

    def _pass_up(self, message: wire.Proposed) -> None:
        parent = self._tree.new.parent
        if self._local == self._config.root and len(self.ready) < MAX_EXCHANGES:
            self.ready.setdefault(message.link_token, message.first_below)
        elif self._local != self._config.root and parent is not None:
            self._channels.send([parent], message._replace(hop_count=message.hop_count + 1))
        else:
            self._endpoint.dropped("no_exchange")
