"""A self-stabilizing tree of any shape, which exchanges links without losing events.

jaeger-self-managing-thesis, section 4.5.3, algorithms 9 to 15. A broker keeps its pointers for three trees: the old,
the current and the new one. Once per lease (the thesis's xi) the root sends RECOLOR down, and every broker moves on by
one color. One RECOLOR announces an exchange and the next makes it current. A parent drops a child that does not answer,
and a broker that hears no RECOLOR joins again (join.py). docs/results/self-stabilizing.md lists where this differs
from the thesis.
"""

import random
from collections.abc import Callable
from functools import partial

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.coloring import COLORS, Coloring
from roamcast.extensions.papers.colored_tree.join import TIMEOUT_MARGIN, Joiner, Waitlist
from roamcast.extensions.papers.colored_tree.layer import Layer, Role
from roamcast.extensions.papers.colored_tree.proposals import Proposals
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.overlay import MAX_DEPTH, Context, can_add_link
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.environment import Timer
from roamcast.node.types import LinkId, NodeId, Peer, Route
from roamcast.node.util.timers import PeriodicTimer


class ColoredTree(Tree):
    """A `Tree` whose links stay open while any of its three layers contains them."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._endpoint = ctx.endpoint
        self._neighbors = ctx.neighbors
        self._relay = ctx.relay
        self._channels = ctx.channels
        self._listener = ctx.listener
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._config = config = ctx.endpoint.config
        self._is_root = self._local == config.root
        self.color = 0  # of the new tree; the two colors before it are those of the current and the old one
        self.old = Layer()
        self.current = Layer()
        self.new = Layer()
        self.depth = 0  # in the current tree
        self.unacknowledged: set[LinkId] = set()  # children that have not acknowledged the last RECOLOR
        self._recolored_at = 0.0  # s
        self._generation = 0
        self._open: set[LinkId] = set()
        self._reported: TreeStatus | None = None
        self.clock = PeriodicTimer(self._env, config.lease, self._start_recoloring)
        # (4.1) subtracts h * delta_min, which is too early for a broker that an exchange has moved down
        self.recolor_timeout = config.lease + config.diameter * config.hop_delay_max + TIMEOUT_MARGIN  # s
        self._timer: Timer | None = None
        self.joiner = Joiner(ctx)
        self.proposals = Proposals(ctx, self)
        self._waitlist = Waitlist()
        self.relay_handlers = {
            wire.AskPlace: self._on_join_request,
            wire.Pointer: self.joiner.pointer_received,
            wire.Leave: self._on_leave,
            wire.Probe: lambda sender, message: None,  # the relay's acknowledgement is the answer
        }
        self.link_handlers = {
            wire.Recolor: self._on_recolor,
            wire.Recolored: self._on_recolored,
            wire.Placed: self._on_placed,
            wire.Propose: self.proposals.on_propose,
            wire.Proposed: self.proposals.on_proposed,
        }

    def start(self) -> None:
        if self._is_root:
            self.clock.set(0)
        else:
            self.joiner.start()
        self._sync_links()

    @property
    def layers(self) -> tuple[Layer, Layer, Layer]:
        return self.old, self.current, self.new

    def path_to_root(self) -> Route:
        parent = self.status().parent
        return (self._local,) if parent is None else (self._local, parent)

    def status(self) -> TreeStatus:
        if self._is_root or self.current.parent is None:
            return TreeStatus(self._local, 0, None, not self._is_root)
        parent = self.current.parent.other_end(self._local)
        return TreeStatus(self._config.root, min(self.depth, MAX_DEPTH), parent, False)

    def coloring(self) -> Coloring:
        """Return the three trees, for the routing. The listener's `tree_changed` follows each change."""
        return Coloring(self._generation, self.color, [layer.links() for layer in self.layers], self.current.exchanged)

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        """Replace the link from cycle[old] to cycle[old + 1] with one between the ends of `cycle`.

        `cycle` is a path in the new tree that starts here. `done` receives "no_cycle", "busy" or "unreachable" at once,
        or else "refused" or "exchanged" at the next RECOLOR. Events use the new link from the RECOLOR after that.
        """
        self.proposals.propose(cycle, old, done)

    # ---- recoloring
    def _start_recoloring(self) -> None:
        """Start a recoloring at the root (algorithm 9)."""
        self._recolor(wire.Recolor((self.color + 1) % COLORS, 0, tuple(self.proposals.ready.items())))

    def _on_recolor(self, link: LinkId, message: wire.Recolor) -> None:
        """Follow the parent's RECOLOR (algorithm 10). The depth limit stops it in a cycle of corrupted pointers."""
        plausible = message.color < COLORS and 0 < message.depth <= self._config.diameter
        if self._is_root or link != self.new.parent or not plausible:
            self._endpoint.dropped("bad_recolor")
            return
        self.set_timer(self.recolor_timeout)
        self._channels.send([link], wire.Recolored())
        self._recolor(message)

    def _recolor(self, message: wire.Recolor) -> None:
        for link in sorted(self.unacknowledged & self.new.children - {self.new.parent}):  # algorithm 12
            self._remove_pointers(link, notify=True)
        if self._is_root:
            self.new.parent = None
        self.old = self.current
        self.current = self.new
        self.new = self.new.successor()
        self.color = message.color
        self.depth = message.depth
        self._generation = self._generation + 1
        self.unacknowledged = set(self.new.children)
        self._recolored_at = self._env.now()
        if self.unacknowledged:
            self._channels.send(sorted(self.unacknowledged), message._replace(depth=message.depth + 1))
        self.new.exchanged = bool(message.exchanges)
        role = self.proposals.role
        announced = dict(message.exchanges)
        if role is not None and role.link_token in announced:
            self.new.exchange(role, announced[role.link_token])
        self.proposals.end_period(role is not None and role.link_token in announced)
        self._sync_links("recolored")

    def _on_recolored(self, link: LinkId, message: wire.Recolored) -> None:
        """Note a child's acknowledgement (algorithm 11)."""
        if link not in self.unacknowledged:
            self._endpoint.dropped("bad_recolor")
        self.unacknowledged.discard(link)

    def set_timer(self, seconds: float) -> None:
        """Join again unless a RECOLOR arrives within this time."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(seconds, partial(self._rejoin, "no_leader"))

    # ---- joining
    def _rejoin(self, reason: str) -> None:
        """Close all links and join as a leaf, which cannot close a cycle."""
        if self._timer is not None:
            self._timer.cancel()
        for link in sorted(self._open):
            self._relay.send(link.other_end(self._local), wire.Leave(link.link_token), force=True)
        self._reset(None)
        self._sync_links(reason)
        self.joiner.start()

    def _reset(self, parent: LinkId | None) -> None:
        self.old = Layer(parent)
        self.current = Layer(parent)
        self.new = Layer(parent)
        self._generation += COLORS
        self.proposals.end_period(False)
        self.joiner.stop()

    def _on_join_request(self, sender: Peer, message: wire.AskPlace) -> None:
        """Accept a child into all three trees, or redirect it (algorithm 15)."""
        for link in self._links_to(sender.node):  # a joining broker has closed all its links
            self._close_link(link, "superseded")
        overdue = self._env.now() - self._recolored_at > 2 * self._config.hop_delay_max + TIMEOUT_MARGIN
        children = sorted(self.new.children - self.unacknowledged if overdue else self.new.children)
        starved = self._waitlist.request(sender.node, self._env.now())
        if not self._is_root and (self.new.parent is None or self.depth >= self._config.diameter):
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        elif len(children) >= self._config.max_children and not starved:
            child = self._env.random.choice(children).other_end(self._local)
            self._relay.send(sender.node, wire.Pointer(message.link_token, child))
        elif not can_add_link(self._endpoint, len(self._open)):
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        elif not self._endpoint.limiter.allow("colored_tree_joins"):
            self._endpoint.dropped("place_rate_limit")
            self._relay.send(sender.node, wire.Pointer(message.link_token, None))
        else:
            self._waitlist.reset(sender.node)
            link = LinkId.between(self._local, sender.node, message.link_token)
            for layer in self.layers:
                layer.children.add(link)
            self._open_link(link)
            self._channels.send([link], wire.Placed(self.color, self.depth + 1, self.new.exchanged))
            self._sync_links()

    def _on_placed(self, link: LinkId, message: wire.Placed) -> None:
        if link != self.joiner.asked or message.color >= COLORS:
            self._endpoint.dropped("bad_place")
            return
        self._reset(link)
        self.color = message.color
        self.depth = message.depth
        self.new.exchanged = message.exchanged
        self.set_timer(self.recolor_timeout)
        self._sync_links()

    # ---- links
    def link_pending(self, link: LinkId) -> bool:
        role = self.proposals.role
        return link == self.joiner.asked or (role is not None and role.is_new_end and link == role.towards_new)

    def confirm_pending_link(self, link: LinkId) -> None:
        self._open_link(link)
        self._close_unused("superseded")  # for example, the link of an earlier request

    def _open_link(self, link: LinkId) -> None:
        if link not in self._open:
            self._open.add(link)
            self._listener.gained(link)

    def _remove_pointers(self, link: LinkId, notify: bool) -> None:
        for layer in self.layers:
            layer.remove(link)
        if notify:
            self._relay.send(link.other_end(self._local), wire.Leave(link.link_token), force=True)

    def _close_link(self, link: LinkId, reason: str, notify: bool = False) -> None:
        if link not in self._open:
            return
        if link == self.new.parent and not self._is_root:
            self._rejoin(reason)
            return
        self._remove_pointers(link, notify)
        self._open.remove(link)
        self._listener.lost(link, reason)
        self._sync_links()

    def _sync_links(self, reason: str = "superseded") -> None:
        """Open and close links to match the pointers, and notify the listener."""
        for link in sorted(self._used_links()):
            self._open_link(link)
        if (status := self.status()) != self._reported:
            self._reported = status
            self._env.record("tree_state", **status._asdict())
        self._listener.tree_changed()
        self._close_unused(reason)

    def _used_links(self) -> set[LinkId]:
        return {link for layer in self.layers for link in layer.links()}

    def _close_unused(self, reason: str) -> None:
        for link in sorted(self._open - self._used_links()):
            if not self.link_pending(link):
                self._open.remove(link)
                self._listener.lost(link, reason)

    def _links_to(self, node: NodeId) -> list[LinkId]:
        return sorted(link for link in self._open if link.other_end(self._local) == node)

    def _on_leave(self, sender: Peer, message: wire.Leave) -> None:
        self._close_link(LinkId.between(self._local, sender.node, message.link_token), "left")

    def link_failed(self, link: LinkId, reason: str) -> None:
        self._close_link(link, reason, notify=True)

    # ---- radio neighbors
    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.joiner.depths.pop(peer.node, None)
        self._waitlist.update(peer.node, seeking=False)
        for link in self._links_to(peer.node):
            self._close_link(link, reason, notify=reason == "channel")

    def suspected(self, peer: Peer, tries: int) -> None:
        for link in self._links_to(peer.node):
            failed = partial(self.link_failed, link, "unanswered")
            self._relay.send(peer.node, wire.Probe(link.link_token), failed, tries=tries)

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self._waitlist.update(peer.node, hello.seeking)
        if hello.leader == self._config.root and not hello.seeking:
            self.joiner.depths[peer.node] = hello.depth
        else:
            self.joiner.depths.pop(peer.node, None)

    # ---- fault injection
    def corrupt_clock(self, rng: random.Random) -> None:
        """Inject a fault: set the timer to a random phase."""
        if self._is_root:
            self.clock.set(rng.random())
        else:
            self.set_timer(rng.uniform(0, self.recolor_timeout))
        self._recolored_at = self._env.now() + rng.uniform(-1, 1) * self._config.lease

    def corrupt_pointers(self, rng: random.Random, probability: float) -> int:
        """Inject a fault: damage each color, pointer and flag with this probability. Return the count."""
        before = self._state()
        neighbors = rng.sample(sorted(self._neighbors.two_way), min(2, len(self._neighbors.two_way)))
        links = sorted(self._open) + [LinkId.between(self._local, node, 0) for node in neighbors]
        for layer in self.layers:
            if rng.random() < probability:
                layer.parent = rng.choice([None, *links])
            layer.children ^= {link for link in links if rng.random() < probability / 2}
            layer.exchanged ^= rng.random() < probability
        self.unacknowledged ^= {link for link in links if rng.random() < probability / 2}
        if rng.random() < probability:
            self.color = rng.randrange(COLORS)
            self.depth = rng.randrange(self._config.diameter + 2)
        if links and rng.random() < probability:
            side, is_new_end, is_old_end = (rng.random() < 0.5 for _ in range(3))
            self.proposals.role = Role(0, side, rng.choice(links), rng.choice(links), is_new_end, is_old_end)
            self.proposals.ready[0] = rng.random() < 0.5
        self._sync_links()
        return sum(one != other for one, other in zip(before, self._state()))

    def _state(self) -> list[object]:
        pointers = [(layer.parent, set(layer.children), layer.exchanged) for layer in self.layers]
        return [*pointers, set(self.unacknowledged), self.color, self.depth, self.proposals.role]
