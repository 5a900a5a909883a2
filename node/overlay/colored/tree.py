"""A self-stabilizing tree of any shape, which exchanges links without losing events.

jaeger-self-managing-thesis, section 4.5.3, algorithms 9 to 15. A broker keeps its pointers for three trees: the old,
the current and the new one. Once per lease (the thesis's xi) the root sends RECOLOR down, and every broker moves on by
one color. One RECOLOR announces an exchange and the next makes it current. A parent drops a child that does not answer,
and a broker that hears no RECOLOR joins again (places.py). docs/results/layered.md lists where this differs from the
thesis.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import COLORS, Coloring, HopHandlers, LinkHandlers, TreeStatus
from roamcast.node.overlay import Context
from roamcast.node.overlay.colored.join import MARGIN, Places
from roamcast.node.overlay.colored.layer import Layer, Share
from roamcast.node.overlay.colored.proposals import Proposals
from roamcast.node.overlay.colored.waitlist import Waitlist
from roamcast.node.overlay.degree import can_add_link
from roamcast.node.types import LinkId, NodeId, Peer, Route
from roamcast.node.util.timers import PeriodicTimer

DEEPEST = 255  # that a HELLO can state


class ColoredTree:
    """A link is open while any of the three trees has it."""

    def __init__(self, ctx: Context) -> None:
        self._endpoint, self._neighbors, self._relay = ctx.endpoint, ctx.neighbors, ctx.relay
        self._channels, self._listener = ctx.channels, ctx.listener
        self._env, self._local = ctx.endpoint.env, ctx.endpoint.local.node
        self._config = config = ctx.endpoint.config
        self._is_root = self._local == config.root
        self.color = 0  # of the new tree; the two colors before it are those of the current and the old one
        self.old, self.current, self.new = Layer(), Layer(), Layer()
        self.depth = 0  # in the current tree
        self.unacknowledged: set[LinkId] = set()  # children that have not acknowledged the last RECOLOR
        self._recolored_at = 0.0  # s
        self._turn = 0
        self._open: set[LinkId] = set()
        self._recorded: TreeStatus | None = None
        self.clock = PeriodicTimer(self._env, config.lease, self._period_over)
        # (4.1) subtracts h * delta_min, which is too early for a broker that an exchange has moved down
        self.recolor_timeout = config.lease + config.diameter * config.hop_delay_max + MARGIN  # s
        self._timer: Timer | None = None
        self.joiner, self.proposals = Places(ctx), Proposals(ctx, self)
        self._waitlist = Waitlist(self._env)
        self.hop_handlers: HopHandlers = {}
        self.relay_handlers: HopHandlers = {
            wire.AskPlace: self._asked_for_place,
            wire.Pointer: self.joiner.pointer_received,
            wire.Leave: self._leave_received,
            wire.Probe: lambda sender, message: None,  # the relay's acknowledgement is the answer
        }
        self.link_handlers: LinkHandlers = {
            wire.Recolor: self._recolor_received,
            wire.Recolored: self._acknowledged,
            wire.Placed: self._placed,
            wire.Propose: self.proposals.propose_received,
            wire.Proposed: self.proposals.proposed_received,
        }

    def start(self) -> None:
        if self._is_root:
            self.clock.set(0)
        else:
            self.joiner.start()
        self._settle()

    @property
    def layers(self) -> tuple[Layer, Layer, Layer]:
        return self.old, self.current, self.new

    @property
    def root_path(self) -> Route:
        parent = self.status().parent
        return (self._local,) if parent is None else (self._local, parent)

    def status(self) -> TreeStatus:
        if self._is_root or self.current.parent is None:
            return TreeStatus(self._local, 0, None, not self._is_root)
        return TreeStatus(
            self._config.root, min(self.depth, DEEPEST), self.current.parent.other_end(self._local), False
        )

    def coloring(self) -> Coloring:
        return Coloring(self._turn, self.color, [layer.links() for layer in self.layers], self.current.exchanged)

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        """Replace the link between cycle[old] and cycle[old + 1] with one between the ends of `cycle`, a path in the
        new tree that starts here. `done` gets no_cycle, busy or unreachable at once. Otherwise it gets refused or
        exchanged at the next RECOLOR; events use the new link from the RECOLOR after that. All brokers must have
        `proposals.allowed` set."""
        self.proposals.propose(cycle, old, done)

    # ---- recoloring -----------------------------------------------------------------------------
    def _period_over(self) -> None:
        """Algorithm 9."""
        self._recolor(wire.Recolor((self.color + 1) % COLORS, 0, tuple(self.proposals.ready.items())))

    def _recolor_received(self, link: LinkId, message: wire.Recolor) -> None:
        """Algorithm 10. Without the limit on the depth, a RECOLOR could circle forever in a cycle of pointers."""
        plausible = message.color < COLORS and 0 < message.depth <= self._config.diameter
        if self._is_root or link != self.new.parent or not plausible:
            self._endpoint.dropped("bad_recolor")
            return
        self.set_timer(self.recolor_timeout)
        self._channels.send([link], wire.Recolored())
        self._recolor(message)

    def _recolor(self, message: wire.Recolor) -> None:
        for link in sorted(self.unacknowledged & self.new.children - {self.new.parent}):  # algorithm 12
            self._forget(link, tell=True)
        if self._is_root:
            self.new.parent = None
        self.old, self.current, self.new = self.current, self.new, self.new.successor()
        self.color, self.depth, self._turn = message.color, message.depth, self._turn + 1
        self.unacknowledged, self._recolored_at = set(self.new.children), self._env.now()
        if self.unacknowledged:
            self._channels.send(sorted(self.unacknowledged), message._replace(depth=message.depth + 1))
        self.new.exchanged = bool(message.exchanges)
        share, announced = self.proposals.role, dict(message.exchanges)
        if share is not None and share.link_token in announced:
            self.new.exchange(share, announced[share.link_token])
        self.proposals.end(share is not None and share.link_token in announced)
        self._settle("recolored")

    def _acknowledged(self, link: LinkId, message: wire.Recolored) -> None:
        """Algorithm 11."""
        if link not in self.unacknowledged:
            self._endpoint.dropped("bad_recolor")
        self.unacknowledged.discard(link)

    def set_timer(self, seconds: float) -> None:
        """Join again unless a RECOLOR arrives within this time."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(seconds, partial(self._join_again, "no_leader"))

    # ---- joining --------------------------------------------------------------------------------
    def _join_again(self, reason: str) -> None:
        """A broker always joins as a leaf, so a join cannot close a cycle."""
        if self._timer is not None:
            self._timer.cancel()
        for link in sorted(self._open):
            self._relay.send(link.other_end(self._local), wire.Leave(link.link_token), force=True)
        self._begin(None)
        self._settle(reason)
        self.joiner.start()

    def _begin(self, parent: LinkId | None) -> None:
        self.old, self.current, self.new = Layer(parent), Layer(parent), Layer(parent)
        self._turn += COLORS
        self.proposals.end(False)
        self.joiner.stop()

    def _asked_for_place(self, sender: Peer, message: wire.AskPlace) -> None:
        """Algorithm 15. The child enters all three trees, so it is served at once."""
        for link in self._links_to(sender.node):  # it asks, so it has no links
            self._lose(link, "superseded")
        overdue = self._env.now() - self._recolored_at > 2 * self._config.hop_delay_max + MARGIN
        children = sorted(self.new.children - self.unacknowledged if overdue else self.new.children)
        stranded = self._waitlist.asks(sender.node)
        if not self._is_root and (self.new.parent is None or self.depth >= self._config.diameter):
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        elif len(children) >= self._config.max_children and not stranded:
            child = self._env.random.choice(children).other_end(self._local)
            self._relay.send(sender.node, wire.Pointer(message.link_token, child))
        elif not can_add_link(self._endpoint, len(self._open)):
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        elif not self._endpoint.limiter.allow("colored_tree_joins"):
            self._endpoint.dropped("many_places")
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        else:
            self._waitlist.placed(sender.node)
            link = LinkId.between(self._local, sender.node, message.link_token)
            for layer in self.layers:
                layer.children.add(link)
            self._gain(link)
            self._channels.send([link], wire.Placed(self.color, self.depth + 1, self.new.exchanged))
            self._settle()

    def _placed(self, link: LinkId, message: wire.Placed) -> None:
        if link != self.joiner.asked or message.color >= COLORS:
            self._endpoint.dropped("bad_place")
            return
        self._begin(link)
        self.color, self.depth, self.new.exchanged = message.color, message.depth, message.exchanged
        self.set_timer(self.recolor_timeout)
        self._settle()

    # ---- links ----------------------------------------------------------------------------------
    def link_pending(self, link: LinkId) -> bool:
        share = self.proposals.role
        return link == self.joiner.asked or share is not None and share.ends_new and link == share.towards_new

    def link_heard(self, link: LinkId) -> None:
        self._gain(link)
        self._close_unwanted("superseded")  # such as the link of a broker that was asked before, and granted no place

    def _gain(self, link: LinkId) -> None:
        if link not in self._open:
            self._open.add(link)
            self._listener.gained(link)

    def _forget(self, link: LinkId, tell: bool) -> None:
        for layer in self.layers:
            layer.remove(link)
        if tell:
            self._relay.send(link.other_end(self._local), wire.Leave(link.link_token), force=True)

    def _lose(self, link: LinkId, reason: str, tell: bool = False) -> None:
        if link not in self._open:
            return
        if link == self.new.parent and not self._is_root:
            self._join_again(reason)
            return
        self._forget(link, tell)
        self._open.remove(link)
        self._listener.lost(link, reason)
        self._settle()

    def _settle(self, reason: str = "superseded") -> None:
        """Open and close links to match the pointers, and let the routing follow."""
        for link in sorted(self._wanted()):
            self._gain(link)
        if (status := self.status()) != self._recorded:
            self._recorded = status
            self._env.record("tree_state", **status._asdict())
        self._listener.tree_changed()
        self._close_unwanted(reason)

    def _wanted(self) -> set[LinkId]:
        return {link for layer in self.layers for link in layer.links()}

    def _close_unwanted(self, reason: str) -> None:
        for link in sorted(self._open - self._wanted()):
            if not self.link_pending(link):
                self._open.remove(link)
                self._listener.lost(link, reason)

    def _links_to(self, node: NodeId) -> list[LinkId]:
        return sorted(link for link in self._open if link.other_end(self._local) == node)

    def _leave_received(self, sender: Peer, message: wire.Leave) -> None:
        self._lose(LinkId.between(self._local, sender.node, message.link_token), "left")

    def link_failed(self, link: LinkId, reason: str) -> None:
        self._lose(link, reason, tell=True)

    # ---- radio neighbors ------------------------------------------------------------------------
    def neighbor_up(self, peer: Peer) -> None:
        """Its beacon follows."""

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.joiner.depths.pop(peer.node, None)
        self._waitlist.heard(peer.node, seeking=False)
        for link in self._links_to(peer.node):
            self._lose(link, reason, tell=reason == "channel")

    def suspected(self, peer: Peer, tries: int) -> None:
        for link in self._links_to(peer.node):
            self._relay.send(
                peer.node, wire.Probe(link.link_token), partial(self.link_failed, link, "unanswered"), tries=tries
            )

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self._waitlist.heard(peer.node, hello.seeking)
        if hello.leader == self._config.root and not hello.seeking:
            self.joiner.depths[peer.node] = hello.depth
        else:
            self.joiner.depths.pop(peer.node, None)

    # ---- injected faults: no message or client request leads here -------------------------------
    def corrupt_clock(self, chance: random.Random) -> None:
        if self._is_root:
            self.clock.set(chance.random())
        else:
            self.set_timer(chance.uniform(0, self.recolor_timeout))
        self._recolored_at = self._env.now() + chance.uniform(-1, 1) * self._config.lease

    def corrupt_pointers(self, chance: random.Random, share: float) -> int:
        before = self._state()
        strangers = chance.sample(sorted(self._neighbors.two_way), min(2, len(self._neighbors.two_way)))
        links = sorted(self._open) + [LinkId.between(self._local, node, 0) for node in strangers]
        for layer in self.layers:
            if chance.random() < share:
                layer.parent = chance.choice([None, *links])
            layer.children ^= {link for link in links if chance.random() < share / 2}
            layer.exchanged ^= chance.random() < share
        self.unacknowledged ^= {link for link in links if chance.random() < share / 2}
        if chance.random() < share:
            self.color, self.depth = chance.randrange(COLORS), chance.randrange(self._config.diameter + 2)
        if links and chance.random() < share:
            side, ends_new, ends_old = (chance.random() < 0.5 for _ in range(3))
            self.proposals.role = Share(0, side, chance.choice(links), chance.choice(links), ends_new, ends_old)
            self.proposals.ready[0] = chance.random() < 0.5
        self._settle()
        return sum(one != other for one, other in zip(before, self._state()))

    def _state(self) -> list[object]:
        pointers = [(layer.parent, set(layer.children), layer.exchanged) for layer in self.layers]
        return [*pointers, set(self.unacknowledged), self.color, self.depth, self.proposals.role]
