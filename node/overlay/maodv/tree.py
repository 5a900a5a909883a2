"""A MAODV-style overlay tree: one per connected part of the network, repaired and merged as hosts move.

cugola-murphy-picco-mobile-environment, section 5.1.1, with the design's contract. This file is where a node
stands in the tree, its links, and the leader's beacons; repair is in search.py, the opening of links and
the argument why no cycle can form in join.py, the meeting of two trees in merge.py, planned exchanges in turn.py.

A node is a root (no parent) or a member. A root that leads is a *leader*; one that lost its parent is an
*orphan* and seeks (position.py has all states). The root tells its tree every `leader_interval`, with a sequence
number, where it stands (LEADER), and each node passes that on to its children with itself in front of the path: so all
know leader, depth and root path. A beacon is taken from the parent link only and only if it is not older than what is
known, and it never sets the parent: only join.py and turn.py do. A member that hears nothing new for
`leader_losses` intervals gives its parent link up, which also ends a cycle should a corrupt state ever hold one.

Supplies the whole reconfiguration path. `replaced` is called with one role a call: old_near (the orphan),
new_near and new_far (ends of the new link, before its `gained`), old_far (far end of the lost link) or
on_path.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.interfaces import HopHandlers, LinkHandlers
from roamcast.node.overlay import Context, TreeStatus
from roamcast.node.overlay.maodv.join import Join
from roamcast.node.overlay.maodv.merge import Merge
from roamcast.node.overlay.maodv.repair import Search, response_cost
from roamcast.node.overlay.maodv.reroot import BROKEN, Turn
from roamcast.node.overlay.maodv.state import SEEKING, SETTLED, TRANSITIONS, Standing
from roamcast.node.types import Epoch, LinkId, NodeId, Peer, is_valid_route_record
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.util.fsm import transition
from roamcast.node.util.timers import DriftFreeSchedule

PATH = 64  # ids of a root path that are known; a deeper node knows the nearest
FORMER = 64  # links lost by this life that are remembered
DEEPEST = 255  # depths beyond are counted no further
# The rate-limit class of each message that is relayed to the parent.
UPSTREAM_CLASSES: dict[type[wire.Message], str] = {
    wire.Rreq: "route_requests_to_parent",
    wire.Offer: "offers_to_parent",
    wire.Join: "joins_to_parent",
}


class Maodv:
    """The tree as seen by one node. Its parts read it as a `position.Position`."""

    def __init__(self, ctx: Context) -> None:
        self._endpoint, self._relay = ctx.endpoint, ctx.relay
        self._channels, self._listener = ctx.channels, ctx.listener
        self._env = self._endpoint.env
        self._config = self._endpoint.config
        self.local, self._epoch = self._endpoint.local
        self.links: dict[NodeId, LinkId] = {}  # open tree links by their far end
        self.standing = Standing.LEADER
        self.settled = True  # it leads, or knows that it stands below a leader
        self.parent: NodeId | None = None
        self.leader: NodeId = self.local
        self.leader_epoch: Epoch = self._epoch
        self.sequence = 0
        self.depth = 0
        self.root_path: tuple[NodeId, ...] = (self.local,)  # this node, its parent and so on, at most PATH
        self._former: SeenSet[LinkId] = SeenSet(FORMER)  # links that this life had and lost
        self._contrary: BoundedDict[LinkId, float] = BoundedDict(
            FORMER
        )  # since when a child has sent beacons like a parent
        self._own_sequence = 0
        self._rhythm = DriftFreeSchedule(self._env)
        self._news_at = 0.0  # when the leader was last heard anew
        self._recorded: TreeStatus | None = None
        self.join = Join(ctx, self)
        self.search = Search(ctx, self, self.join)
        self.merge = Merge(ctx, self, self.join)
        turn = self._turn = Turn(ctx, self, self.join)
        self.link_to, self.may_link, self.hold = turn.link_to, turn.may_link, turn.hold  # overlay.ExchangeableTree
        self.commit, self.release, self.missed = turn.commit, turn.release, turn.missed
        self.relay_handlers: HopHandlers = {
            **self.join.relayed,
            **self.search.relayed,
            **self.merge.relayed,
            wire.Leave: self._leave,
            wire.Probe: self._probe,
        }
        self.hop_handlers: HopHandlers = {wire.Rreq: self.search.request_heard}
        self.link_handlers: LinkHandlers = {wire.Leader: self._leader, **turn.link_handlers}

    # ---- inputs ---------------------------------------------------------------
    def start(self) -> None:
        """A node begins as the leader of itself alone; networks grow by merges only."""
        self._record()
        delay = self._config.leader_interval * self._env.random.random()
        self._env.call_later(self._rhythm.first_delay(delay), self._tick)

    def status(self) -> TreeStatus:
        return TreeStatus(self.leader, self.depth, self.parent, not self.settled)

    def neighbor_up(self, peer: Peer) -> None:
        self.search.neighbor_up(peer.node)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.merge.neighbor_down(peer.node)
        link = self.links.get(peer.node)
        if link is not None:
            self.lose(link, reason, tell=reason == "channel")

    def suspected(self, peer: Peer, tries: int) -> None:
        """Ask over the link, to a parent or a child: no answer says sooner than silence that it is gone."""
        link = self.links.get(peer.node)
        if link is not None:
            self._relay.send(
                peer.node, wire.Probe(link.link_token), lambda: self.lose(link, "unanswered", tell=True), tries=tries
            )

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self.merge.hello_received(peer.node, hello)

    def link_failed(self, link: LinkId, reason: str) -> None:
        self.lose(link, reason, tell=True)

    def link_pending(self, link: LinkId) -> bool:
        """Whether the far end may open this link although it is not open here yet."""
        return self.join.granted(link)

    def link_heard(self, link: LinkId) -> None:
        """The far end has opened a pending link: its first message came before its ACTIVATE."""
        self.join.opened(link)

    # ---- where this node stands --------------------------------------------------------------
    def _enter(self, standing: Standing) -> None:
        self.standing = transition(TRANSITIONS, self.standing, standing)
        self.settled = standing in SETTLED

    def children(self) -> list[LinkId]:
        return [link for node, link in self.links.items() if node != self.parent]

    def is_child(self, node: NodeId) -> bool:
        return node in self.links and node != self.parent

    def set_parent(self, node: NodeId) -> None:
        """Turn the pointer to the far end of an open link; until it tells, nothing above is known."""
        self.search.stop()
        self.parent = node
        self._contrary.clear()
        self._turn.moved()
        self._enter(Standing.TURNED)
        self._news_at = self._env.now()
        self._record()

    def _become_root(self, standing: Standing) -> None:
        """Lead, or seek as an orphan; the own count of beacons goes on, so that older ones lose."""
        self.parent = None
        self._turn.moved()
        self._enter(standing)
        self.leader, self.leader_epoch = self.local, self._epoch
        self.depth = 0
        self.root_path = (self.local,)
        self._beacon()

    def elect(self) -> None:
        """No new link was found: lead this fragment."""
        self._become_root(Standing.LEADER)

    # ---- links ---------------------------------------------------------------------------------
    def gain(self, node: NodeId, link_token: int, parent: bool) -> LinkId:
        """Open the link to a neighbor, as its child or as its parent."""
        link = LinkId.between(self.local, node, link_token)
        old = self.links.get(node)
        if old is not None:
            self.lose(old, "superseded")
        self.links[node] = link
        if parent:
            self.set_parent(node)
        self._listener.gained(link)
        if not parent and self.standing is not Standing.TURNED:
            self._tell([link])
        return link

    def lose(self, link: LinkId, reason: str, tell: bool = False) -> None:
        """Close a link if it is open. Losing the parent makes this node an orphan that seeks."""
        far = link.other_end(self.local)
        if self.links.get(far) != link:
            return
        del self.links[far]
        self._former.add_if_new(link)
        if tell:
            self._relay.send(far, wire.Leave(link.link_token), force=True)
        if self.parent != far:
            self._listener.lost(link, reason)
            return
        former = self.root_path if self.root_path[1:2] == (far,) else (self.local, far)
        depth = max(self.depth, 1)
        self.parent = None
        self._enter(Standing.ORPHAN)
        self._listener.lost(link, reason)
        self.orphaned(link, former, depth)

    def forget(self, node: NodeId) -> None:
        """An exchange removes the link to this node, without a notice or a repair. If that is the parent, the exchange
        sets another at once."""
        del self.links[node]

    def adopt(self, link: LinkId, parent: bool) -> None:
        """An exchange adds this link, without a notice."""
        far = link.other_end(self.local)
        self.links[far] = link
        if parent:
            self.set_parent(far)
        elif self.standing is not Standing.TURNED:
            self._tell([link])

    def had(self, link: LinkId) -> bool:
        """Whether this life has lost that link: who restarted is an end of it by its id only."""
        return link in self._former

    def orphaned(self, reconfiguration_id: LinkId | None, former: tuple[NodeId, ...], depth: int) -> None:
        """The pointer upward is void: become the root of a fragment and look for a new link."""
        self._become_root(Standing.ORPHAN)
        self.search.begin(reconfiguration_id, former, depth)

    def relay_up(
        self, message: wire.Message, asker: NodeId, hearers: int = 1, failed: Callable[[], None] | None = None
    ) -> None:
        """Relay to the parent, because of that neighbor, whom so many may have heard. If the parent does not answer
        it is lost: sooner than beacons or channel tell. So this has a rate, or a busy radio would cost the link."""
        assert self.parent is not None, "a root has nobody above"
        if not self._endpoint.limiter.allow(UPSTREAM_CLASSES[type(message)], asker, response_cost(hearers)):
            self._endpoint.dropped("many_requests")
            return
        link = self.links[self.parent]

        def unanswered() -> None:
            self.lose(link, "unanswered", tell=True)
            if failed is not None:
                failed()

        self._relay.send(self.parent, message, unanswered)

    def _probe(self, sender: Peer, message: wire.Probe) -> None:
        self.join.held_open(sender.node, message.link_token)

    def _leave(self, sender: Peer, message: wire.Leave) -> None:
        self.lose(LinkId.between(self.local, sender.node, message.link_token), "left")

    # ---- the leader's beacons --------------------------------------------------------------------
    def _tick(self) -> None:
        interval = self._config.leader_interval
        self._env.call_later(self._rhythm.next_delay(interval * self._env.random.uniform(0.9, 1.1)), self._tick)
        # A liar can give a link the id of an exchange's channel, which is then closed, and free for a session.
        for link in [link for link in self.links.values() if not self._channels.serves_tree(link)]:
            self.lose(link, "no_channel", tell=True)
        if self.parent is None:
            self._beacon()
        elif self._env.now() - self._news_at > interval * (self._config.leader_losses + self._patience()):
            self.lose(self.links[self.parent], "no_leader", tell=True)

    def _patience(self) -> float:
        """Intervals to wait longer: those below more than those above, who then speak as orphans in time.

        And by chance, so that a cycle, where depths mean nothing, breaks at one place.
        """
        return min(self.depth, 8) / 2 + self._env.random.random()

    def _beacon(self) -> None:
        """As root, tell the tree; each time with a sequence number of its own."""
        self._own_sequence += 1
        self.sequence = self._own_sequence
        self._changed()

    def _tell(self, links: list[LinkId]) -> None:
        if links:
            self._channels.send(
                links,
                wire.Leader(
                    leader=self.leader,
                    epoch=self.leader_epoch,
                    sequence=self.sequence,
                    depth=self.depth,
                    seeking=self.standing in SEEKING,
                    path=self.root_path,
                ),
            )

    def _changed(self) -> None:
        self._record()
        self._tell(self.children())
        self.merge.changed()

    def _leader(self, link: LinkId, message: wire.Leader) -> None:
        far = link.other_end(self.local)
        if far != self.parent or self.links.get(far) != link:
            self._endpoint.dropped("not_parent")
            self._contradicted(link)
            return
        path = message.path
        if (
            not is_valid_route_record(path[::-1], self.local, far)
            or message.depth >= DEEPEST - 1
            or len(path) != min(message.depth + 1, PATH)
        ):
            self._endpoint.dropped("bad_path")
            return
        same = message.leader == self.leader
        age = (message.epoch, message.sequence)
        known = (self.leader_epoch, self.sequence)
        if same and age < known:
            self._endpoint.dropped("stale_beacon")
            return
        news = not same or age > known
        root_path = (self.local, *path)[:PATH]
        standing = Standing.ADRIFT if message.seeking else Standing.MEMBER
        if not news and standing is self.standing and root_path == self.root_path:
            return
        if news or self.standing is Standing.TURNED:
            self._news_at = self._env.now()
        self.leader, self.leader_epoch, self.sequence = message.leader, message.epoch, message.sequence
        self.depth = message.depth + 1
        self.root_path = root_path
        self._enter(standing)
        self._changed()

    def _contradicted(self, link: LinkId) -> None:
        """A link whose ends both take the other for a child closes a cycle that no missing beacon reveals. Only a liar
        in a planned exchange can make one. A single such beacon may just have been under way."""
        now = self._env.now()
        if link not in self._contrary:
            self._contrary.put(link, now)
        elif now - self._contrary[link] > self._config.leader_interval * self._config.leader_losses:
            self.lose(link, BROKEN, tell=True)

    def _record(self) -> None:
        status = self.status()
        if status != self._recorded:
            self._recorded = status
            self._env.record(
                "tree_state", leader=status.leader, depth=status.depth, parent=status.parent, seeking=status.seeking
            )
            self._listener.tree_changed()
