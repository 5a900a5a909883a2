"""The tree: repair and its path, merges, beacons, and the known bugs of REDS."""

import random
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.overlay import MAX_DEPTH
from roamcast.node.tree.join import MAX_INCOMING, MAX_WALK, roles
from roamcast.node.tree.search import path_to_common_ancestor, reconfiguration_path
from roamcast.node.tree.state import MAX_PATH, TreeState
from roamcast.node.types import LinkId, Peer
from tests.node.support.mac import MAC_CONTEXT, verify_and_decode
from tests.node.support.overlay.maodv_world import LINE, Walkers, World, converged
from tests.support.examples import examples


def drops(world):
    return sum((Counter(core.drops) for core in world.nodes.values()), Counter())


def reported(world, node, kind):
    return [call[1:] for call in world.nodes[node].listener if call[0] == kind]


# ---- start


def test_an_isolated_node_is_a_leader():
    world = World(1, 1)
    world.run(3)
    status = world.nodes[0].tree.status()
    assert (status.leader, status.depth, status.parent, status.repairing) == (0, 0, None, False)


def test_thirty_hosts_converge_to_one_tree():
    for seed in range(3):
        world = World(30, seed, delay=(0.001, 0.01))
        Walkers(world, 400, 150, (0, 0), seed).moving = False
        assert len(world.partitions()) == 1
        assert world.settle(6) <= 5
        assert world.nodes[0].tree.state is TreeState.LEADER, "of trees that meet the higher leader joins"


def test_a_merge_reports_only_gained():
    world = converged(LINE)
    for node in world.nodes.values():
        assert {call[0] for call in node.listener} == {"gained"}


# ---- repair

# Figure 3 of the paper: C is the leader, B is a child of A, D is near A, and G is deeper, below F and E
C, A, B, D, E, F, G = range(7)
FIGURE_3 = [(C, A), (A, B), (A, D), (C, E), (E, F), (F, G)]


def figure_3_after_move(contacts, parent_selection="nearest"):
    """Return the network of figure 3 after B has left A's range and gained these contacts."""
    world = converged(FIGURE_3, parent_selection=parent_selection)
    lost = world.nodes[B].tree.links[A]
    world.connect([pair for pair in FIGURE_3 if pair != (A, B)] + contacts)
    world.run(world.time + 8)
    assert world.faults() == []
    return world, lost


def test_the_candidate_nearest_to_the_former_parent_wins():
    world, lost = figure_3_after_move([(B, D), (B, G)])
    assert world.nodes[B].tree.parent == D
    new = world.nodes[B].tree.links[D]
    path = (B, D, A)
    assert reported(world, B, "replaced") == [(lost, new, path, "old_near"), (lost, new, path, "new_near")]
    assert reported(world, D, "replaced") == [(lost, new, path, "new_far")]
    assert reported(world, A, "replaced") == [(lost, new, path, "old_far")]
    assert not reported(world, B, "abandoned")


@pytest.mark.parametrize(("selection", "parent"), [("nearest", D), ("etx", E)])
def test_etx_selection_prefers_the_shallower_candidate(selection, parent):
    world, _ = figure_3_after_move([(B, D), (B, E)], selection)
    assert world.nodes[B].tree.parent == parent


def test_etx_selection_avoids_a_lossy_link(monkeypatch):
    node_class = type(World(1, 1).nodes[0])
    monkeypatch.setattr(node_class, "etx", lambda self, node: 2.0 if {self.local.node, node} == {B, E} else 1.0)
    world, _ = figure_3_after_move([(B, D), (B, E)], "etx")
    assert world.nodes[B].tree.parent == D


@pytest.mark.parametrize(("busy", "parent"), [(False, E), (True, A)])
def test_a_lossy_parent_is_replaced_unless_congestion_explains_the_loss(busy, parent):
    world = converged(FIGURE_3)
    world.connect([*FIGURE_3, (B, E)])
    world.nodes[B].etx = lambda node: 4.0 if node == A else 1.0
    world.nodes[B].relay.is_busy = lambda: busy
    world.nodes[B].relay.was_quiet = lambda: not busy
    world.run(world.time + 8)
    assert world.nodes[B].tree.parent == parent
    assert world.faults() == []


def test_a_deeper_node_forwards_the_request_upstream():
    world, lost = figure_3_after_move([(B, G)])
    assert world.nodes[B].tree.parent == G
    new = world.nodes[B].tree.links[G]
    path = (B, G, F, E, C, A)
    assert [call[-1] for call in reported(world, B, "replaced")] == ["old_near", "new_near"]
    for node, role in ((G, "new_far"), (F, "on_path"), (E, "on_path"), (C, "on_path"), (A, "old_far")):
        assert reported(world, node, "replaced") == [(lost, new, path, role)]
    # the depth rule let the shallower F answer for G at the first attempt
    ended = [
        fields
        for _, n, kind, fields in world.records
        if kind == "repair_ended" and n == B and fields["cause"] == "repair"
    ]
    assert [(e["outcome"], e["attempts"]) for e in ended] == [("joined", 1)]


def test_a_new_link_below_the_orphan_reverses_pointers():
    # 1 loses its parent 0; its child 3 can reach 4
    world = converged([(0, 1), (1, 2), (2, 3), (0, 4)])
    lost = world.nodes[1].tree.links[0]
    world.connect([(1, 2), (2, 3), (0, 4), (3, 4)])
    world.run(world.time + 8)
    assert world.faults() == []
    parents = {n: world.nodes[n].tree.parent for n in world.nodes}
    assert parents == {0: None, 4: 0, 3: 4, 2: 3, 1: 2}
    new = world.nodes[3].tree.links[4]
    path = (1, 2, 3, 4, 0)
    assert {n: reported(world, n, "replaced") for n in world.nodes} == {
        1: [(lost, new, path, "old_near")],
        2: [(lost, new, path, "on_path")],
        3: [(lost, new, path, "new_near")],
        4: [(lost, new, path, "new_far")],
        0: [(lost, new, path, "old_far")],
    }


def test_at_the_ends_of_the_new_link_replaced_comes_before_gained():
    world, lost = figure_3_after_move([(B, D)])
    new = world.nodes[B].tree.links[D]
    for node in (B, D):
        listener = world.nodes[node].listener
        gained = listener.index(("gained", new))
        assert all(i < gained for i, call in enumerate(listener) if call[0] == "replaced")


def test_an_orphan_without_candidates_elects_itself():
    world = converged(LINE)
    lost = world.nodes[2].tree.links[1]
    world.connect([(0, 1), (2, 3), (3, 4)])
    world.run(world.time + 7)
    assert world.faults() == []
    assert world.nodes[2].tree.state is TreeState.LEADER
    assert world.nodes[4].tree.leader == 2
    assert reported(world, 2, "abandoned") == [(lost,)]


def test_a_healed_partition_merges():
    world = converged(LINE)
    world.connect([(0, 1), (2, 3), (3, 4)])
    world.run(world.time + 10)
    world.connect(LINE)
    assert world.settle(6) <= 5
    assert world.nodes[4].tree.leader == 0


@pytest.mark.expensive
def test_without_repair_only_merges_connect_the_trees():
    world = World(25, 1, loss=0.02, delay=(0.001, 0.01), repair=False)
    walkers = Walkers(world, 500, 150, (2.0, 5.0), 1)
    world.run(80)
    walkers.moving = False
    world.settle(15)
    ended = Counter((f["cause"], f["outcome"]) for _, _, kind, f in world.records if kind == "repair_ended")
    assert {outcome for cause, outcome in ended if cause == "repair"} == {"elected"}
    assert ended["repair", "elected"] > 10
    assert ended["merge", "joined"] > 30


@pytest.mark.extended
def test_repair_at_walking_speed_takes_less_than_two_seconds():
    seconds = []
    for seed in range(4):
        world = World(25, seed, loss=0.02, delay=(0.001, 0.01))
        Walkers(world, 500, 150, (0.5, 2.0), seed)
        world.run(70)
        ended = [fields for _, _, kind, fields in world.records if kind == "repair_ended"]
        seconds += [f["seconds"] for f in ended if f["outcome"] == "joined" and f["cause"] == "repair"]
    assert len(seconds) > 20
    assert sorted(seconds)[len(seconds) // 2] < 0.4
    assert max(seconds) < 2.0


@given(st.integers(0, 10**6))
@settings(max_examples=examples(200), deadline=None)
def test_the_reconfiguration_path_follows_the_old_tree_and_the_new_link(seed):
    rng = random.Random(seed)
    count = rng.randint(4, 25)
    parent = {n: rng.randrange(n) for n in range(1, count)}

    def root_path(n):
        return (n, *root_path(parent[n])) if n in parent else (n,)

    orphan = rng.randrange(1, count)
    below = [n for n in range(count) if orphan in root_path(n)]
    others = [n for n in range(count) if n not in below]
    near, far = rng.choice(below), rng.choice(others)
    up = root_path(near)
    route = (*reversed(up[: up.index(orphan) + 1]), far)
    prefix = path_to_common_ancestor(root_path(far), root_path(orphan)[1:])
    path = reconfiguration_path(root_path(orphan), route, prefix)
    assert path == reconfiguration_path(root_path(orphan), route, root_path(far))
    assert path[0] == orphan
    assert path[-1] == parent[orphan]
    assert len(set(path)) == len(path)
    crossing = path.index(near)
    assert path[crossing + 1] == far
    for i, (a, b) in enumerate(zip(path, path[1:])):
        assert i == crossing or parent.get(a) == b or parent.get(b) == a


def test_without_a_common_ancestor_no_path_is_reported():
    assert reconfiguration_path((5, 4, 3), (5, 9), (9, 8, 7)) is None
    assert path_to_common_ancestor((9, 8, 7), (4, 3)) == (9, 8, 7)


def test_roles_on_a_reconfiguration_path():
    reconfiguration_id = LinkId(1, 5, 77)
    assert roles(5, reconfiguration_id, (5, 6, 7, 8)) == ["old_near"]
    assert roles(6, reconfiguration_id, (5, 6, 7, 8)) == ["on_path"]
    assert roles(7, reconfiguration_id, (5, 6, 7, 8)) == ["new_near"]
    assert roles(8, reconfiguration_id, (5, 6, 7, 8)) == ["new_far"]
    assert roles(5, reconfiguration_id, (5, 1)) == ["old_near", "new_near"]
    assert roles(1, reconfiguration_id, (5, 1)) == ["new_far", "old_far"]


# ---- known bugs of REDS


def corrupt_ring(world, size):
    """Turn the pointers of the first hosts into a ring whose links are alive and which has no leader."""
    links = [LinkId.between(n, (n + 1) % size, 1000 + n) for n in range(size)]
    for n in range(size):
        core = world.nodes[n]
        tree = world.nodes[n].tree
        core.open = {links[n], links[n - 1]}
        tree.links = {link.other_end(n): link for link in core.open}
        tree.parent = (n + 1) % size
        tree.leader = 99
        tree.leader_epoch = 1
        tree.sequence = 50
        tree.depth = 3
        tree.root_path = (n, (n + 1) % size, 98, 99)
        tree.state = TreeState.MEMBER


@pytest.mark.parametrize("size", [3, 4, 7])
def test_a_leaderless_cycle_times_out(size):
    world = converged([(n, (n + 1) % size) for n in range(size)])
    corrupt_ring(world, size)
    assert not any(core.tree.state is TreeState.LEADER for core in world.nodes.values())
    assert world.settle(15) <= 12
    silent = [f for _, _, kind, f in world.records if kind == "link_lost" and f["reason"] == "no_leader"]
    assert silent
    assert len(silent) <= size


@pytest.mark.parametrize("ids", [(0, 1), (3, 2), (7, 8)])
def test_symmetric_trees_merge(ids):
    # two stars of the same size and depth, in any order of ids
    world = World(10, 4)
    one, other = [n for n in range(10) if n % 2 == 0], [n for n in range(10) if n % 2]
    stars = [(one[0], n) for n in one[1:]] + [(other[0], n) for n in other[1:]]
    world.connect(stars)
    world.settle(20)
    world.connect([*stars, ids])
    world.settle(6)


def test_three_trees_merge_without_deadlock():
    for seed in range(20):
        world = converged([(0, 3), (1, 4), (2, 5)], seed=seed)
        world.connect([(0, 3), (1, 4), (2, 5), (3, 4), (4, 5), (5, 3)])
        world.settle(8)


def test_only_fresh_beacons_from_the_parent_count():
    world = converged(LINE)
    core = world.nodes[2]
    tree = core.tree
    good = wire.Leader(0, 1, tree.sequence + 5, 1, False, (1, 0), 0)
    before = tree.status(), tree.root_path

    def heard(link, message, reason):
        count = core.drops.get(reason, 0)
        tree.link_handlers[wire.Leader](link, message)
        assert core.drops.get(reason, 0) == count + 1
        assert (tree.status(), tree.root_path) == before

    heard(tree.links[3], good._replace(path=(3, 0)), "not_parent")  # a leader's late beacon, in the opposite direction
    heard(LinkId.between(1, 2, 4711), good, "not_parent")  # of a dead incarnation
    heard(tree.links[1], good._replace(sequence=tree.sequence - 1), "stale_beacon")
    heard(tree.links[1], good._replace(path=(3, 0)), "bad_path")
    heard(tree.links[1], good._replace(path=(1, 2)), "bad_path")
    heard(tree.links[1], good._replace(path=()), "bad_path")
    heard(tree.links[1], good._replace(depth=2), "bad_path")
    heard(tree.links[1], good._replace(depth=MAX_DEPTH, path=tuple(range(1, 1 + MAX_PATH))), "bad_path")
    tree.link_handlers[wire.Leader](tree.links[1], good)
    assert tree.parent == 1
    assert tree.sequence == good.sequence


# ---- concurrent joins


@pytest.mark.parametrize(("advantage", "first"), [(0, "busy"), (1, "joined")])
def test_mutual_joins_are_refused_unless_one_root_is_higher(advantage, first):
    world = World(2, 1, merge_wait=1e6, delay=(0.01, 0.01))
    world.connect([(0, 1)])
    world.run(4)
    outcomes = []
    for n in (0, 1):
        world.nodes[n].tree.height.raise_to(10**6 + n * advantage)
        world.nodes[n].tree.join.start((n, 1 - n), None, None, 2, outcomes.append)
    world.run(world.time + 1)
    assert outcomes == [first, "busy"]
    assert len(world.links()) == advantage


def test_circular_joins_close_no_cycle():
    for seed in range(30):
        world = World(3, seed, merge_wait=1e6, delay=(0.001, 0.03))
        world.connect([(0, 1), (1, 2), (2, 0)])
        world.run(4)
        for n in range(3):

            def ask(tree=world.nodes[n].tree, route=(n, (n + 1) % 3)):
                if tree.parent is None:
                    tree.join.start(route, None, None, 2, lambda outcome: None)

            world.call_later(world.random.uniform(0, 0.08), ask)
        world.run(world.time + 2)
        assert len(world.links()) <= 2


def test_a_late_grant_opens_no_link():
    world = World(2, 1, merge_wait=1e6, join_wait=0.05, delay=(0.06, 0.07))
    world.connect([(0, 1)])
    world.run(4)
    outcomes = []
    world.nodes[1].tree.join.start((1, 0), None, None, 2, outcomes.append)
    world.run(world.time + 2)
    assert outcomes == ["timeout"]
    assert not world.links()
    assert drops(world)["late"] == 1
    assert world.nodes[1].tree.state is TreeState.LEADER


def granted(world):
    """Host 1 has joined 0, whose link is pending: the ACTIVATE is lost."""
    world.connect([(0, 1)])
    world.run(4)
    inner = world.datagram

    def lossy(core, to, messages):
        if not any(type(m) is wire.Relay and type(m.message) is wire.Activate for m in messages):
            inner(core, to, messages)

    world.datagram = lossy
    world.nodes[1].tree.join.start((1, 0), None, None, 2, lambda outcome: None)
    world.run(world.time + 0.1)
    return next(iter(world.nodes[1].open))


def test_the_first_message_of_a_pending_link_opens_it():
    world = World(2, 1, merge_wait=1e6, delay=(0.01, 0.01))
    link = granted(world)
    tree = world.nodes[0].tree
    assert link not in world.nodes[0].open
    assert tree.link_pending(link)
    assert not tree.link_pending(link._replace(link_token=link.link_token ^ 1))
    tree.confirm_pending_link(link)
    assert world.exists(link)
    assert not tree.link_pending(link)
    tree.confirm_pending_link(link)
    assert reported(world, 0, "gained") == [(link,)]


def test_a_half_open_link_is_closed():
    world = World(2, 1, merge_wait=1e6, delay=(0.01, 0.01))
    link = granted(world)
    world.run(world.time + 2.0)  # the peer's beacons still arrive, so the relay keeps retrying
    assert link not in world.nodes[1].open
    assert [(kind, f.get("reason")) for _, _, kind, f in world.records if f.get("link") == link] == [
        ("link_gained", None),
        ("link_lost", "unanswered"),
    ]


def send_probe(world, node, far):
    """Make `node` probe its link to `far`."""
    world.nodes[node].tree.suspected(world.nodes[far].local, 5)
    world.run(world.time + 0.45 * world.nodes[node].relay.slowdown())


def test_an_answered_probe_changes_nothing():
    world = converged(LINE)
    before = world.links()
    dropped = drops(world)
    for node, far in ((1, 0), (1, 2)):  # its parent, its child
        send_probe(world, node, far)
    send_probe(world, 0, 3)  # not a tree neighbor, so no probe is sent
    assert world.links() == before
    assert drops(world) == dropped


def test_an_unanswered_probe_closes_the_link():
    for node, far in ((2, 1), (1, 2)):
        world = converged(LINE)
        link = world.nodes[node].tree.links[far]
        world.connect([pair for pair in LINE if pair != (1, 2)])
        send_probe(world, node, far)
        lost = [(n, f["reason"]) for _, n, kind, f in world.records if kind == "link_lost" and f["link"] == link]
        assert lost == [(node, "unanswered")]


def test_a_probe_heals_a_link_that_is_open_at_one_end_only():
    world = converged(LINE)
    link = world.nodes[2].tree.links[1]
    core = world.nodes[1]
    del core.tree.links[2]
    core.open.remove(link)
    send_probe(world, 2, 1)
    assert [f["reason"] for _, n, kind, f in world.records if kind == "link_lost" and n == 2] == ["left"]
    world.settle(3)


def test_a_probe_opens_a_link_whose_activation_was_lost():
    world = World(2, 1, merge_wait=1e6, delay=(0.01, 0.01))
    link = granted(world)
    world.nodes[1].tree.suspected(world.nodes[0].local, 5)
    world.run(world.time + 0.05)
    assert world.exists(link)


# ---- restarts


def test_a_restarted_leader_may_restart_its_sequence():
    world = converged([(0, 1), (1, 2), (2, 3), (3, 0)], leader_interval=1.0)
    world.run(world.time + 20)
    assert world.nodes[2].tree.sequence > 20
    world.crash(0)
    world.run(world.time + 0.5)
    world.boot(0)
    world.settle(12)
    assert world.nodes[2].tree.leader_epoch == 2
    assert world.nodes[2].tree.leader == 0


def test_a_restarted_old_end_ignores_replaced():
    """The lost link belonged to the previous incarnation of node 0."""
    world = converged([(0, 1), (0, 2)])
    reconfiguration_id = world.nodes[1].tree.links[0]
    world.crash(0)
    world.boot(0)
    join = world.nodes[0].tree.join
    join._on_replaced(world.nodes[2].local, wire.Replaced(reconfiguration_id, (1, 2, 99), (1, 2, 0)))
    assert not world.nodes[0].listener
    assert not world.nodes[0].drops


@pytest.mark.parametrize(("selection", "successors"), [("nearest", [1]), ("etx", range(1, 6))])
def test_a_crashed_leader_is_replaced(selection, successors):
    """With local grants, the lowest id may join a node that has not noticed the crash yet."""
    world = converged([(a, b) for a in range(6) for b in range(a)], parent_selection=selection)
    world.crash(0)
    world.settle(12)
    assert world.nodes[5].tree.leader in successors


# ---- bounds


def test_a_tree_deeper_than_a_root_path_is_still_one_tree():
    order = list(range(100))
    random.Random(5).shuffle(order)
    world = World(100, 5, delay=(0.001, 0.01))
    world.connect(zip(order, order[1:]))
    world.settle(30)
    assert max(core.tree.depth for core in world.nodes.values()) > 45


def test_the_largest_messages_fit_a_datagram():
    far = 2**32 - 1
    epoch = 2**32 - 1
    local = Peer(2**32 - 1, 2**32 - 1)
    reconfiguration_id = (far, far, far)
    ids = (far,) * MAX_WALK
    largest = [
        wire.Rreq(reconfiguration_id, far, 255, 255, ids[:MAX_PATH], ids[:18], 17),
        wire.Rrep(far, ids[:18], 17, 255, ids[:MAX_PATH], True, 1),
        wire.Join(far, reconfiguration_id, ids[:MAX_PATH], ids[:MAX_PATH], (), 2**64 - 1),
        wire.Join(far, reconfiguration_id, (), ids[:MAX_PATH], ids, 2**64 - 1),
        wire.Grant(far, ids[:MAX_PATH], ids, far, 2**64 - 1),
        wire.Refuse(far, ids[:MAX_PATH], ids, "busy"),
        wire.Activate(reconfiguration_id, ids[:MAX_PATH], ids[:MAX_PATH], far, far, 2**64 - 1),
        wire.Replaced(reconfiguration_id, reconfiguration_id, ids[:MAX_PATH]),
        wire.Offer(far, 255, far, ids[:63], 1),
        wire.Leave(far),
        wire.Probe(far),
    ]
    for message in largest:
        datagram = wire.encode(local, far, [wire.Relay(far, message)], MAC_CONTEXT)
        assert verify_and_decode(datagram).messages[0].message == message
    leader = wire.Leader(far, epoch, far, 255, True, ids[:MAX_PATH], 2**64 - 1)
    assert len(wire.encode(local, far, [wire.Data(((far, far, far),) * 16, leader)], MAC_CONTEXT)) <= wire.MAX_DATAGRAM


# ---- arbitrary input

some = st.integers(0, 6)
ids = st.lists(some, max_size=6).map(tuple)
link = st.tuples(some, some, st.integers(0, 3))
number = st.integers(0, 3)
height = st.sampled_from([0, 2**20, 2**63, 2**64 - 1])
arbitrary_messages = st.one_of(
    st.builds(wire.Rreq, st.none() | link, number, number, number, ids, ids, st.none() | some),
    st.builds(wire.Rrep, number, ids, number, number, ids, st.booleans(), number),
    st.builds(wire.Join, number, st.none() | link, ids, ids, ids, height),
    st.builds(wire.Grant, number, ids, ids, number, height),
    st.builds(wire.Refuse, number, ids, ids, st.sampled_from(["busy", "", "?" * 16])),
    st.builds(wire.Activate, st.none() | link, ids, ids, number, number, height),
    st.builds(wire.Replaced, link, link, ids),
    st.builds(wire.Offer, some, number, some, ids, number),
    st.builds(wire.Leave, number),
    st.builds(wire.Probe, number),
)


@given(st.lists(st.tuples(some, some, arbitrary_messages), max_size=25), st.integers(0, 3))
@settings(max_examples=examples(60), deadline=None)
def test_the_tree_recovers_from_arbitrary_messages(messages, seed):
    world = converged([(0, 1), (1, 2), (2, 3), (3, 4), (4, 5), (5, 6), (6, 0), (1, 5)], seed=seed)
    for i, (to, sender, message) in enumerate(messages):
        handlers = world.nodes[to].handlers
        peer = world.nodes[sender].local
        if sender == to:
            continue
        handlers[wire.Relay](peer, wire.Relay(10**6 + i, message))
        if type(message) is wire.Rreq:
            handlers[wire.Rreq](peer, message)
        world.run(world.time + 0.01)
    world.settle(30)


@pytest.mark.extended
def test_a_flood_of_joins_and_offers_is_bounded():
    world = converged(LINE)
    tree = world.nodes[2].tree
    handlers = world.nodes[2].handlers
    peer = world.nodes[1].local
    for i in range(3000):
        handlers[wire.Relay](peer, wire.Relay(10**6 + i, wire.Join(i, None, (), (1, 2), (), 0)))
        handlers[wire.Relay](world.nodes[3].local, wire.Relay(10**6 + i, wire.Offer(i, 1, 9, (3,), 1)))
        handlers[wire.Rreq](peer, wire.Rreq(None, i, 1, 9, (), (1,), None))
    assert sum(map(len, tree.join._incoming.values())) <= 32
    assert len(tree.merge._windows) <= 64
    assert len(tree.discovery._seen) <= 128
    assert len(world.nodes[2].relay._in_flight) <= 128


def test_a_granted_join_is_evicted_last():
    world = converged(LINE, parent_selection="nearest")
    handlers = world.nodes[2].handlers
    tree = world.nodes[2].tree
    near = world.nodes[3].local
    beyond = world.nodes[1].local
    for request in range(MAX_INCOMING):
        handlers[wire.Relay](near, wire.Relay(10**6 + request, wire.Join(request, None, (), (3, 2), (), 0)))
    handlers[wire.Relay](beyond, wire.Relay(10**6, wire.Grant(0, (3, 2), (2, 1), 0, 0)))
    assert tree.join._incoming[3][3, 0].link_token
    handlers[wire.Relay](near, wire.Relay(10**6 + MAX_INCOMING, wire.Join(MAX_INCOMING, None, (), (3, 2), (), 0)))
    assert (3, 0) in tree.join._incoming[3]
    assert (3, 1) not in tree.join._incoming[3]


@pytest.mark.parametrize("seed", range(4))
def test_the_children_of_a_lost_leader_elect_early(seed):
    """All become orphans at once. They join the lowest id without exhausting `request_attempts`."""
    square = [(0, n) for n in range(1, 5)] + [(1, 2), (2, 3), (3, 4), (4, 1)]
    world = converged(square, seed=seed)
    leader = world.nodes[0].tree.leader
    lost = world.time
    world.connect([pair for pair in square if leader not in pair])
    world.run(lost + 8)
    left = [core.tree for node, core in world.nodes.items() if node != leader]
    assert len({tree.leader for tree in left}) == 1
    assert all(tree.has_leader for tree in left)
    elected = [
        f["attempts"]
        for when, node, kind, f in world.records
        if kind == "repair_ended" and when > lost and node != leader and f["outcome"] == "elected"
    ]
    assert elected
    assert max(elected) <= 2


def test_a_beacon_of_the_leaders_next_incarnation_counts_although_its_epoch_is_lower():
    world = converged([(0, 1), (1, 2)])
    tree = world.nodes[2].tree
    tree.leader_epoch = 77
    tree.link_handlers[wire.Leader](tree.links[1], wire.Leader(0, 5, 1, 1, False, (1, 0), tree.height.value))
    assert (tree.leader_epoch, tree.sequence) == (5, 1)
