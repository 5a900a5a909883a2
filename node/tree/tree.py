"""A node's position in the MAODV tree: its links, its parent and the leader's beacons.

Source: cugola-murphy-picco-mobile-environment, section 5.1.1, in which all nodes know their distance from the leader.

The root sends a numbered LEADER beacon every `leader_interval`. Each node prepends itself to the path and forwards
the beacon to its children, so all learn their leader, depth and root path. Beacons never change the parent.
A node that receives no fresh beacon for `leader_losses` intervals closes its parent link. This also breaks any cycle
that corrupted state has caused.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import ClassVar, Protocol, cast

from roamcast.node import wire
from roamcast.node.config import implementations
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.overlay import MAX_DEPTH, Context
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.tree.dense_cell import response_cost
from roamcast.node.tree.discovery import RouteDiscovery
from roamcast.node.tree.join import Join
from roamcast.node.tree.merge import Merge
from roamcast.node.tree.parents import Parents
from roamcast.node.tree.repair import Repair, SwitchParent, checked_merge_cost
from roamcast.node.tree.search import Search
from roamcast.node.tree.state import (
    BEACON_RISE,
    HOP_GAP,
    MAX_PATH,
    SEEKING,
    TRANSITIONS,
    Height,
    TreeState,
)
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.util.fsm import transition
from roamcast.node.util.timers import DriftFreeSchedule

LINK_HISTORY = 64  # links remembered after a loss or a misdirected beacon
STALLED_LEAVE_DELAY = 0.15  # s; while events wait, the radio's retries to the lost peer must not hold up the repair
RATE_LIMIT_CLASSES: dict[type[wire.Message], str] = {
    wire.Rreq: "route_requests_to_parent",
    wire.Offer: "offers_to_parent",
    wire.Join: "joins_to_parent",
}


@mypyc_attr(allow_interpreted_subclasses=True)
class RootedTree(Tree, ABC):
    """The base of a `Tree` with leader beacons and joins. Every node starts as its own leader."""

    join_class: ClassVar[type[Join]] = Join

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._endpoint = ctx.endpoint
        self._neighbors = ctx.neighbors
        self._relay = ctx.relay
        self._channels = ctx.channels
        self._listener = ctx.listener
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self.local = ctx.endpoint.local.node
        self.links: dict[NodeId, LinkId] = {}
        self.neighbor_statuses: dict[NodeId, wire.Hello] = {}
        self.state = TreeState.LEADER
        self.has_leader = True
        self.parent: NodeId | None = None
        self.leader, self.leader_epoch = ctx.endpoint.local
        self.sequence = 0  # of the leader's latest beacon
        self.depth = 0
        self.height = Height()
        self.pinned_link: LinkId | None = None
        self.root_path: Route = (self.local,)
        self._lost_links: SeenSet[LinkId] = SeenSet(LINK_HISTORY)
        self._first_child_beacon: BoundedDict[LinkId, float] = BoundedDict(LINK_HISTORY)  # arrival times
        self._own_sequence = 0  # never reset, so that beacons from an earlier term as root are stale
        self._schedule = DriftFreeSchedule(self._env)
        self._timer_stopped = False
        self._leader_heard_at = 0.0
        self._reported: TreeStatus | None = None
        self.join = self.join_class(ctx, self)
        self.relay_handlers = {wire.Leave: self._on_leave, wire.Probe: self._on_probe}
        self.relay_handlers |= self.join.relay_handlers
        self.link_handlers = {wire.Leader: self._on_beacon}

    @abstractmethod
    def _find_parent(self, lost: LinkId | None, old_path: Route, old_depth: int) -> None:
        """Start this orphan's search, given its position before the loss."""

    def start(self) -> None:
        self._report_status()
        self._start_timer()

    def _start_timer(self) -> None:
        self._timer_stopped = False
        delay = self._config.leader_interval * self._env.random.random()
        self._env.call_later(self._schedule.first_delay(delay), self._tick)

    def status(self) -> TreeStatus:
        return TreeStatus(self.leader, self.depth, self.parent, not self.has_leader)

    def path_to_root(self) -> Route:
        return self.root_path

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        link = self.links.get(peer.node)
        if link is not None:
            self.close_link(link, reason, notify=reason == "channel")

    def suspected(self, peer: Peer, tries: int) -> None:
        self.probe(peer.node, tries)

    def probe(self, neighbor: NodeId, tries: int) -> None:
        """Probe the tree link to a silent neighbor, and close the link after `tries` unanswered attempts."""
        link = self.links.get(neighbor)
        if link is not None:
            failed = partial(self.link_failed, link, "unanswered")
            is_urgent = self._neighbors.has_stalled(neighbor)
            self._relay.send(neighbor, wire.Probe(link.link_token), failed, tries=tries, is_urgent=is_urgent)

    def link_failed(self, link: LinkId, reason: str) -> None:
        self.close_link(link, reason, notify=True)

    def link_pending(self, link: LinkId) -> bool:
        return self.join.is_granted(link)

    def confirm_pending_link(self, link: LinkId) -> None:
        self.join.accept_link(link)

    # ---- position in the tree
    def children(self) -> list[LinkId]:
        return [link for node, link in self.links.items() if node != self.parent]

    def is_child(self, node: NodeId) -> bool:
        return node in self.links and node != self.parent

    def set_parent(self, node: NodeId) -> None:
        """Make a tree neighbor the parent. Leader, depth and root path are stale until its first beacon."""
        self.parent = node
        self._first_child_beacon.clear()
        self._set_state(TreeState.ATTACHING)
        self._leader_heard_at = self._env.now()
        self._report_status()

    def become_root(self, state: TreeState) -> None:
        """Become a LEADER or an ORPHAN, and inform the subtree."""
        self.parent = None
        self._set_state(state)
        self.leader, self.leader_epoch = self._endpoint.local
        self.depth = 0
        self.root_path = (self.local,)
        self._originate_beacon()

    def start_repair(self, lost: LinkId | None, old_path: Route) -> None:
        """Become an orphan and search for a link to replace `lost`. `old_path` is the root path before the loss."""
        old_depth = max(self.depth, 1)
        self.become_root(TreeState.ORPHAN)
        self._find_parent(lost, old_path, old_depth)

    def _set_state(self, state: TreeState) -> None:
        self.state = transition(TRANSITIONS, self.state, state)
        self.has_leader = state is TreeState.MEMBER or state is TreeState.LEADER

    def _report_status(self) -> None:
        status = self.status()
        if status != self._reported:
            self._reported = status
            self._env.record("tree_state", **status._asdict())
            self._listener.tree_changed()

    # ---- links
    def open_link(self, link: LinkId, parent: bool) -> None:
        """Open a link to a new parent or child, replacing any older link to the same neighbor."""
        peer = link.other_end(self.local)
        if peer in self.links:
            self.close_link(self.links[peer], "superseded")
        if self._timer_stopped:
            self._start_timer()
        self.links[peer] = link
        if parent:
            self.set_parent(peer)
        self._listener.gained(link)
        if not parent and self.state is not TreeState.ATTACHING:
            self._send_beacon([link])

    def close_link(self, link: LinkId, reason: str, notify: bool = False) -> None:
        """Close a link if it is open, sending LEAVE if `notify` is set. Losing the parent starts a repair."""
        peer = link.other_end(self.local)
        if self.links.get(peer) != link:
            return
        del self.links[peer]
        self._lost_links.add_if_new(link)
        if notify and self._neighbors.has_stalled(peer):
            self._relay.abandon(peer)
            self._env.call_later(STALLED_LEAVE_DELAY, partial(self._send_leave, link, reason))
        elif notify:
            self._send_leave(link, reason)
        if self.parent != peer:
            self._listener.lost(link, reason)
            return
        old_path = self.root_path
        if old_path[1:2] != (peer,):  # this parent has sent no beacon yet
            old_path = (self.local, peer)
        self.parent = None
        self._set_state(TreeState.ORPHAN)
        self._listener.lost(link, reason)
        self.start_repair(link, old_path)

    def _send_leave(self, link: LinkId, reason: str) -> None:
        peer = link.other_end(self.local)
        leave = wire.Leave(link.link_token)
        if reason in ("unanswered", "suspended"):  # the peer may have left, and the MAC retries each attempt
            self._relay.send(peer, leave, force=True, tries=1)
        else:
            self._relay.send(peer, leave, force=True)

    def adopt_link(self, link: LinkId, parent: bool) -> None:
        """Add the new link of an exchange, without calling the listener."""
        if self._timer_stopped:
            self._start_timer()
        peer = link.other_end(self.local)
        self.links[peer] = link
        if parent:
            self.set_parent(peer)
        elif self.state is not TreeState.ATTACHING:
            self._send_beacon([link])

    def retire_link(self, node: NodeId) -> None:
        """Remove the old link of an exchange, without calling the listener or starting a repair."""
        del self.links[node]

    def has_lost(self, link: LinkId) -> bool:
        """Return whether this incarnation of the node has recently closed the link."""
        return link in self._lost_links

    def relay_to_parent(
        self, message: wire.Message, sender: NodeId, receivers: int = 1, failed: Callable[[], None] | None = None
    ) -> None:
        """Relay to the parent in response to a message that `sender` sent to about `receivers` nodes.

        A missing acknowledgement closes the parent link. The rate limit keeps congestion from causing that.
        """
        assert self.parent is not None
        limit_class = RATE_LIMIT_CLASSES[type(message)]
        if not self._endpoint.limiter.allow(limit_class, sender, response_cost(receivers)):
            self._endpoint.dropped("many_requests")
            return
        link = self.links[self.parent]

        def unanswered() -> None:
            self.link_failed(link, "unanswered")
            if failed is not None:
                failed()

        self._relay.send(self.parent, message, unanswered)

    def _on_probe(self, sender: Peer, message: wire.Probe) -> None:
        self.join.confirm_link(sender.node, message.link_token)

    def _on_leave(self, sender: Peer, message: wire.Leave) -> None:
        self.close_link(LinkId.between(self.local, sender.node, message.link_token), "left")

    # ---- leader beacons
    def _tick(self) -> None:
        if not self.links and self.state is TreeState.LEADER and "sparse_mode" in self._config.features():
            self._timer_stopped = True  # a carrier may be alone for most of its time
            return
        interval = self._config.leader_interval * self._env.random.uniform(0.9, 1.1)
        self._env.call_later(self._schedule.next_delay(interval), self._tick)
        # A forged link id can collide with an exchange's channel, and leave the link without a channel permanently.
        without_channel = [link for link in self.links.values() if not self._channels.serves_tree(link)]
        for link in without_channel:
            self.link_failed(link, "no_channel")
        if self.parent is None:
            if self.has_leader and not self.join.pending:
                self.height.raise_to(self.height.value + BEACON_RISE)
            self._originate_beacon()
        elif self._env.now() - self._leader_heard_at > self._leader_timeout():
            self.link_failed(self.links[self.parent], "no_leader")

    def _leader_timeout(self) -> float:
        # Deeper nodes wait longer, so that only the topmost one repairs. The jitter breaks a cycle at a single link.
        extra = min(self.depth, 8) / 2 + self._env.random.random()
        congestion = 1 if self._relay.was_quiet() else 2  # every hop may need many retransmissions
        return self._config.leader_interval * (self._config.leader_losses + extra) * congestion

    def _originate_beacon(self) -> None:
        self._own_sequence += 1
        self.sequence = self._own_sequence
        self._propagate()

    def _propagate(self) -> None:
        self._report_status()
        children = self.children()
        if children:
            self._send_beacon(children)

    def _send_beacon(self, links: list[LinkId]) -> None:
        seeking = self.state in SEEKING
        beacon = wire.Leader(
            self.leader, self.leader_epoch, self.sequence, self.depth, seeking, self.root_path, self.height.value
        )
        self._channels.send(links, beacon)

    def _on_beacon(self, link: LinkId, message: wire.Leader) -> None:
        peer = link.other_end(self.local)
        if peer != self.parent or self.links.get(peer) != link:
            self._endpoint.dropped("not_parent")
            self._on_child_beacon(link)
            return
        if not self._has_valid_path(message, peer):
            self._endpoint.dropped("bad_path")
            return
        same_leader = message.leader == self.leader and message.epoch == self.leader_epoch
        if same_leader and message.sequence < self.sequence:
            self._endpoint.dropped("stale_beacon")
            return
        fresh = not same_leader or message.sequence > self.sequence
        root_path = (self.local, *message.path)[:MAX_PATH]
        state = TreeState.DETACHED if message.seeking else TreeState.MEMBER
        if not fresh and state is self.state and root_path == self.root_path:
            return
        if link != self.pinned_link:
            self.height.raise_to(message.height - HOP_GAP)
        # A parent that stays too low is corrupted state. The timeout then leads to a join, which restores the order.
        is_sign_of_life = fresh and not self.height.reaches(message.height)
        if is_sign_of_life or self.state is TreeState.ATTACHING:
            self._leader_heard_at = self._env.now()
        self.leader = message.leader
        self.leader_epoch = message.epoch
        self.sequence = message.sequence
        self.depth = message.depth + 1
        self.root_path = root_path
        self._set_state(state)
        self._propagate()

    def _has_valid_path(self, beacon: wire.Leader, parent: NodeId) -> bool:
        if beacon.depth >= MAX_DEPTH - 1:
            return False
        if len(beacon.path) != min(beacon.depth + 1, MAX_PATH):
            return False
        from_leader = beacon.path[::-1]
        return is_valid_route_record(from_leader, self.local, parent)

    def _on_child_beacon(self, link: LinkId) -> None:
        """Close a link whose ends both keep acting as the parent: a cycle that a forged exchange can leave behind."""
        now = self._env.now()
        if link not in self._first_child_beacon:  # it may have been in flight during a pointer reversal
            self._first_child_beacon.put(link, now)
        elif now - self._first_child_beacon[link] > self._config.leader_interval * self._config.leader_losses:
            self.link_failed(link, "exchange")


class _RepairHooks(Protocol):
    """The hooks that the tree calls. Compiled code would refuse a plug-in's result if they were to return None."""

    def on_beacon_heard(self, neighbor: int) -> object: ...
    def on_child_lost(self, child: int, reason: str) -> object: ...
    def on_parent_check(self) -> object: ...
    def on_suspected(self, neighbor: int, tries: int) -> object: ...
    def on_parent_lost(self, search: Search) -> object: ...


class Maodv(RootedTree):
    """A `Tree` that repairs and merges over radio neighbors.

    With `repair = false`, an orphan becomes a leader at once, and only a merge connects its subtree again.
    """

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._next_parent_check = 0.0  # s
        self.parents = Parents(ctx, self)
        self.switch_parent: SwitchParent | None = None  # set by a broker that can exchange links
        self.parent_observers: list[Callable[[], None]] = []  # called just before the parent changes
        self.context = ctx
        self._request_base = self._env.random.getrandbits(31)  # so that replies to an earlier incarnation do not match
        self._search: Search | None = None  # the latest
        self.repair = self._create_repair()
        self._hooks: _RepairHooks = self.repair
        self._hears_beacons = type(self.repair).on_beacon_heard is not Repair.on_beacon_heard  # saves time
        # Exchanges on purpose reverse pointers regardless of the heights.
        self.join.grants_locally = self.repair.joins_locally and "exchanges" not in self._config.features()
        self.discovery = RouteDiscovery(ctx, self, self.join, self.repair)
        self.merge = Merge(ctx, self, self.join, partial(checked_merge_cost, self.repair))
        self.relay_handlers |= {
            wire.Rreq: self.discovery.on_relayed_rreq,
            wire.Rrep: self.discovery.on_rrep,
            wire.Offer: self.merge.on_offer,
        }
        self.hop_handlers[wire.Rreq] = self.discovery.on_broadcast_rreq

    def _create_repair(self) -> Repair:
        assert self.context.parts is not None, "a repair needs the node's services"
        cls = implementations("parent_selection")[self._config.parent_selection]
        repair = self.context.parts.allocate(cls, "repair")
        repair._attach_tree(self.context, self)
        repair.__init__()
        return cast(Repair, repair)

    def suspend(self) -> None:
        """Close all links, and neither seek nor accept new ones."""
        self.suspended = True
        if self._search is not None:
            self._search.become_leader()
        self.join.expire()
        for link in [*self.children(), *self.links.values()]:  # the parent last, or children would get a new root
            self.close_link(link, "suspended", notify=True)

    def open_search(self) -> Search | None:
        """Return the search for a new parent, while one is under way."""
        search = self._search
        return search if search is not None and search.is_open else None

    def close_link(self, link: LinkId, reason: str, notify: bool = False) -> None:
        peer = link.other_end(self.local)
        is_to_child = peer != self.parent and self.links.get(peer) == link
        super().close_link(link, reason, notify)
        if is_to_child:
            self._hooks.on_child_lost(peer, reason)

    def suspected(self, peer: Peer, tries: int) -> None:
        self._hooks.on_suspected(peer.node, tries)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.merge.neighbor_down(peer.node)
        super().neighbor_down(peer, reason)

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self.merge.hello_received(peer.node, hello)
        if self._hears_beacons:
            self._hooks.on_beacon_heard(peer.node)
        if self.parent is None:
            return
        now = self._env.now()
        if now >= self._next_parent_check:
            self._next_parent_check = now + self._config.hello_interval
            if self._config.repair:
                self._hooks.on_parent_check()

    def set_parent(self, node: NodeId) -> None:
        if search := self.open_search():  # another root's ACTIVATE has given this node a parent
            search.abandon("joined")
        self._announce_parent_change()
        super().set_parent(node)

    def become_root(self, state: TreeState) -> None:
        self._announce_parent_change()
        super().become_root(state)

    def _announce_parent_change(self) -> None:
        for observer in self.parent_observers:
            observer()

    def _find_parent(self, lost: LinkId | None, old_path: Route, old_depth: int) -> None:
        if self.suspended:
            self.become_root(TreeState.LEADER)
            return
        last_request = self._request_base if self._search is None else self._search.last_request
        search = Search(self.context, self, self.join, self.repair, lost, old_path, old_depth, last_request)
        self._search = search
        if self._config.repair:
            self._hooks.on_parent_lost(search)
        else:
            search.become_leader()

    def _propagate(self) -> None:
        super()._propagate()
        self.merge.tree_changed()
