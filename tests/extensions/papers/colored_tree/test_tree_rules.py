"""The colored tree at node 0, whose root is 9. A lease lasts 10 s, and a hop at most 0.1 s."""

import random
from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.tree import ColoredTree
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.overlay import Context
from roamcast.node.types import LinkId, Peer
from tests.node.support.roaming_peers import IdealChannels

ROOT = 9
PARENT = 1
SETTINGS = {"tree": "colored", "strategy": "colored", "root": ROOT, "diameter": 5, "lease": 10.0, "hop_delay_max": 0.1}


class LoneColored(IdealChannels):
    """Its neighbors are 1 to 6. `losses` has the neighbor and the reason of each lost link."""

    def __init__(self, **config):
        super().__init__(**SETTINGS | config)
        self.two_way = dict.fromkeys(range(1, 7))
        self.losses = []
        self.probes = []
        relay = SimpleNamespace(send=self._relay)
        self.tree = ColoredTree(Context(endpoint=self, neighbors=self, relay=relay, channels=self, listener=self))

    def _relay(self, to, message, failed=None, force=False, tries=None):
        self.sent.append((to, message))
        if type(message) is wire.Probe:
            self.probes.append((tries, failed))

    def gained(self, link):
        pass

    def tree_changed(self):
        pass

    def lost(self, link, reason):
        self.losses.append((link.other_end(0), reason))

    def hear_hello(self, neighbor, depth, leader=ROOT, seeking=False):
        self.tree.hello_received(Peer(neighbor, 1), wire.Hello(1, 500, (), 0, leader, depth, seeking, ()))

    def receive(self, neighbor, message):
        self.tree.relay_handlers[type(message)](Peer(neighbor, 1), message)

    def on_link(self, link, message):
        self.tree.link_handlers[type(message)](link, message)

    def join(self, children=()):
        """Join below PARENT at depth 3 in color 2. Return the links to the parent and the children."""
        self.hear_hello(PARENT, 2)
        self.tree.start()
        uplink = LinkId.between(0, PARENT, self.take_one(wire.AskPlace).link_token)
        self.tree.confirm_pending_link(uplink)
        self.on_link(uplink, wire.Placed(2, 3, False))
        for child in children:
            self.receive(child, wire.AskPlace(70 + child))
        assert self.take(wire.Placed) == [(child, wire.Placed(2, 4, False)) for child in children]
        return uplink, *(LinkId(0, child, 70 + child) for child in children)


def test_each_round_of_a_join_asks_the_members_in_range_by_their_depth():
    node = LoneColored()
    for neighbor, depth in [(1, 3), (2, 1), (3, 2), (4, 0), (6, 0), (7, 0)]:
        node.hear_hello(neighbor, depth)
    node.hear_hello(4, 0, seeking=True)
    node.hear_hello(5, 0, leader=5)
    node.tree.neighbor_down(Peer(6, 1), "silent")
    node.tree.start()
    asked = []
    for _ in range(2):
        for pause in (0.19, 0.02, 0.2, 0.23):  # a round trip for each answer, and half a hop between two rounds
            node.run(pause)
            asked.append([to for to, _ in node.take(wire.AskPlace)])
        node.run(0.011)
    assert asked == [[2], [3], [1], []] * 2


def test_a_join_starts_at_the_root_and_follows_only_redirects_to_neighbors():
    node = LoneColored()
    node.two_way[ROOT] = None
    node.hear_hello(2, 1)
    node.tree.start()
    for asked, child in [(ROOT, 5), (5, 8), (2, None)]:
        ((to, request),) = node.take(wire.AskPlace)
        assert to == asked
        node.receive(asked, wire.Pointer(request.link_token, child))
    assert (node.sent, node.drops) == ([], [])


def test_a_member_follows_each_recolor_and_leaves_once_the_next_is_overdue():
    node = LoneColored()
    uplink, downlink = node.join(children=[4])
    assert (node.tree.status(), node.tree.path_to_root()) == (TreeStatus(ROOT, 3, PARENT, False), (0, PARENT))
    node.run(10)
    node.on_link(uplink, wire.Recolor(0, 5, ((33, True),)))
    assert node.sent == [(PARENT, wire.Recolored()), (4, wire.Recolor(0, 6, ((33, True),)))]
    node.run(10.5)  # a lease, and a hop for each level of the tree
    assert not node.losses
    node.run(0.01)
    assert node.losses == [(PARENT, "no_leader"), (4, "no_leader")]
    assert node.take(wire.Leave) == [(PARENT, wire.Leave(uplink.link_token)), (4, wire.Leave(downlink.link_token))]
    assert node.recorded("tree_state", "leader", "depth", "parent", "repairing") == [
        (0, 0, None, True),
        (ROOT, 3, PARENT, False),
        (ROOT, 5, PARENT, False),
        (0, 0, None, True),
    ]


def test_a_child_that_has_not_answered_the_last_recolor_is_told_to_leave():
    node = LoneColored()
    uplink, answering, silent = node.join(children=[4, 5])
    node.on_link(uplink, wire.Recolor(0, 3, ()))
    node.on_link(answering, wire.Recolored())
    node.on_link(uplink, wire.Recolor(1, 3, ()))
    assert [to for to, _ in node.take(wire.Recolor)] == [4, 5, 4]
    assert (node.take(wire.Leave), node.losses) == ([(5, wire.Leave(silent.link_token))], [(5, "recolored")])


def test_a_full_broker_accepts_a_neighbor_only_after_it_has_sought_a_parent_for_two_seconds():
    node = LoneColored(max_children=1)
    node.join(children=[4])
    for is_seeking, pause in [(True, 1.5), (False, 2.0), (True, 1.75), (True, 0.25)]:
        node.hear_hello(5, 2, seeking=is_seeking)
        node.receive(5, wire.AskPlace(75))
        assert node.take(wire.Pointer) == [(5, wire.Pointer(75, 4))]
        node.run(pause)
    node.receive(5, wire.AskPlace(75))
    assert node.sent == [(5, wire.Placed(2, 4, False))]


def test_a_broker_without_a_parent_accepts_no_child():
    node = LoneColored()
    node.tree.start()
    node.receive(5, wire.AskPlace(75))
    assert node.sent == [(5, wire.Pointer(75, None))]


@pytest.mark.parametrize("reason", ["unanswered", "channel", "silent", "left", "superseded"])
def test_a_lost_child_is_told_to_leave_only_if_it_may_not_know(reason):
    node = LoneColored()
    _, link, _ = node.join(children=[4, 5])
    if reason == "unanswered":
        node.tree.suspected(Peer(4, 1), 3)
        ((tries, failed),) = node.probes
        assert (node.take(wire.Probe), tries) == ([(4, wire.Probe(74))], 3)
        failed()
    elif reason == "left":
        node.receive(4, wire.Leave(74))
    elif reason == "superseded":
        node.receive(4, wire.AskPlace(99))
    else:
        node.tree.neighbor_down(Peer(4, 1), reason)
    assert node.losses == [(4, reason)]
    assert node.take(wire.Leave) == [(4, wire.Leave(74))] * (reason in ("unanswered", "channel"))
    assert not any(link in links for links in (layer.links() for layer in node.tree.layers))


@pytest.mark.parametrize(
    ("cycle", "old", "first_below", "parent", "children"),
    [
        ((4, 0, PARENT, 7), 1, True, 4, []),  # the child end of the old link
        ((4, 0, PARENT, 7), 0, True, PARENT, []),  # its parent end
        ((4, 0, PARENT, 7), 2, True, 4, [PARENT]),  # on the reversed path
        ((PARENT, 0, 4, 7), 2, False, PARENT, [4]),  # above the old link
        ((PARENT, 0, 4, 7), 1, False, PARENT, []),
        ((6, 4, 0), 0, True, PARENT, [4, 6]),  # the parent end of the new link
        ((6, PARENT, 0), 0, False, 6, [PARENT, 4]),  # its child end
    ],
)
def test_an_announced_exchange_changes_only_the_new_tree_by_the_brokers_place_in_the_cycle(
    cycle, old, first_below, parent, children
):
    node = LoneColored()
    node.tree.proposals.allowed = True
    uplink, downlink = node.join(children=[4])
    index = cycle.index(0)
    proposal = wire.Propose(2, cycle, old, 33, first_below != (index == old))  # which only the old end can tell
    for _ in range(2):
        node.on_link(downlink if cycle[index - 1] == 4 else uplink, proposal)
    if cycle[-1] == 0:
        assert node.sent == [(PARENT, wire.Proposed(2, 33, first_below, 1))]
    else:
        assert node.sent == [(cycle[index + 1], proposal._replace(first_below=first_below))]
    assert node.drops == ["no_exchange"]
    node.on_link(uplink, wire.Recolor(0, 3, ((32, not first_below), (33, first_below))))
    new = node.tree.new
    assert (new.parent.other_end(0), sorted(link.other_end(0) for link in new.children)) == (parent, children)
    assert (node.tree.current.parent, node.tree.current.children, node.losses) == (uplink, {downlink}, [])


def test_the_root_announces_each_proposal_in_one_recolor():
    node = LoneColored(root=0)
    node.tree.proposals.allowed = True
    node.tree.start()
    node.run(1)
    node.receive(4, wire.AskPlace(74))
    link = LinkId(0, 4, 74)
    color = node.take_one(wire.Placed).color
    for token, first_below in [(33, True), (34, False)]:
        node.on_link(link, wire.Proposed(color, token, first_below, 5))
    for step, exchanges in [(1, ((33, True), (34, False))), (2, ())]:
        node.run(10)
        assert node.take(wire.Recolor) == [(4, wire.Recolor((color + step) % 3, 1, exchanges))]
        node.on_link(link, wire.Recolored())


def test_a_corruption_counts_the_parts_of_the_state_that_it_has_changed():
    node = LoneColored()
    node.join(children=[4])
    assert node.tree.corrupt_pointers(random.Random(1), 0.0) == 0
    assert node.tree.corrupt_pointers(random.Random(1), 1.0) >= 4  # three layers, and the role
    assert [layer.exchanged for layer in node.tree.layers] == [True] * 3
