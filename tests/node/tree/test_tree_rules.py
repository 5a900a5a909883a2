"""The links, the timers and the beacons of one node, through several changes of its position."""

import pytest

from roamcast.node import wire
from roamcast.node.tree.state import BEACON_RISE, TreeState
from roamcast.node.tree.tree import LINK_HISTORY
from roamcast.node.types import Peer
from tests.node.support.overlay.lone_tree import CHILD, LEADER, LOCAL, PARENT, LoneTree


def losses(node):
    return [(fields["link"].other_end(LOCAL), fields["reason"]) for fields in node.recorded("link_lost")]


@pytest.mark.parametrize("add", ["open_link", "adopt_link"])
def test_the_timer_of_a_carrier_stops_whenever_it_is_alone_and_starts_once_with_its_links(add):
    node = LoneTree(carry="epidemic")
    for _ in range(2):
        node.run(3)
        assert node.world.clock.due() is None
        for child in (CHILD, 8):
            link = node.new_link(child)
            getattr(node.tree, add)(link, parent=False)
            node.open.add(link)
        node.run(4)
        assert sorted(to for to, _ in node.take(wire.Leader)) == [CHILD] * 3 + [8] * 3
        for link in node.tree.children():
            node.tree.close_link(link, "left")


def test_the_subtree_learns_each_position_of_the_node_and_each_position_is_recorded_once():
    node = LoneTree()
    sequence = 0
    for _ in range(2):
        node.attach()
        node.hear_beacon()
        node.lose_parent()
        node.tree.repair.search.become_leader()
        member, orphan, leader = (beacon for _, beacon in node.take(wire.Leader))
        assert (member.leader, member.depth, member.path, member.seeking) == (LEADER, 2, (LOCAL, PARENT, LEADER), False)
        assert (orphan.leader, orphan.depth, orphan.path, orphan.seeking) == (LOCAL, 0, (LOCAL,), True)
        assert leader == orphan._replace(sequence=orphan.sequence + 1, seeking=False)
        assert (member.epoch, orphan.epoch) == (3, node.local.epoch)
        assert orphan.sequence > sequence
        sequence = leader.sequence
        assert node.recorded("tree_state") == [
            {"leader": LOCAL, "depth": 0, "parent": None, "repairing": repairing} for repairing in (True, False)
        ]
        height = node.tree.height.value
        node.run(4)
        assert node.tree.height.value == height + 2 * BEACON_RISE


def test_a_node_passes_on_whether_its_root_is_an_orphan():
    node = LoneTree()
    node.attach()
    for seeking in (True, False, True, False):
        node.hear_beacon(seeking=seeking)
        assert node.tree.state is (TreeState.DETACHED if seeking else TreeState.MEMBER)
        assert [(to, beacon.seeking) for to, beacon in node.take(wire.Leader)] == [(CHILD, seeking)]
        assert node.tree.status().repairing == seeking


def test_each_new_parent_gets_the_whole_timeout_for_its_first_beacon():
    node = LoneTree()
    for _ in range(2):
        node.lead()
        node.run(20)
        node.tree.set_parent(CHILD)
        assert node.recorded("tree_state")[-1]["parent"] == CHILD
        node.run(4.9)
        assert not losses(node)
        node.run(2.2)
        assert losses(node) == [(CHILD, "no_leader")]


def test_a_child_that_keeps_sending_beacons_is_dropped_but_not_for_one_beacon_at_each_reversal():
    node = LoneTree()
    node.attach()
    stray = wire.Leader(9, 1, 1, 1, False, (CHILD, 9), 0)
    for _ in range(2):
        node.tree.set_parent(CHILD)
        node.tree.set_parent(PARENT)
        node.hear_beacon()
        node.receive(CHILD, stray)
        node.run(3)
        node.receive(CHILD, stray)
        node.run(1.5)
    assert not losses(node)
    node.receive(CHILD, stray)
    assert losses(node) == [(CHILD, "exchange")]


def test_the_parent_link_is_checked_once_in_each_hello_interval():
    node = LoneTree()
    for _ in range(2):
        node.lossy.clear()
        node.attach()
        node.hear_hello(2)
        node.lossy[PARENT] = 2.25
        node.run(0.4)
        node.hear_hello(2)
        assert not losses(node)
        node.run(0.11)
        node.hear_hello(2)
        assert losses(node) == [(PARENT, "lossy")]
        node.run(2)


def test_the_latest_lost_links_are_remembered_after_many_times_more():
    node = LoneTree()
    links = [node.new_link(CHILD) for _ in range(3 * LINK_HISTORY)]
    for link in links:
        node.tree.open_link(link, parent=False)
    node.tree.neighbor_down(Peer(CHILD, 1), "silent")
    assert not node.open
    assert list(filter(node.tree.has_lost, links)) == links[-LINK_HISTORY:]


def test_a_suspended_node_closes_its_parent_link_last_and_refuses_new_links():
    node = LoneTree()
    node.attach()
    node.tree.suspend()
    assert losses(node) == [(CHILD, "suspended"), (PARENT, "suspended")]
    assert [to for to, _ in node.take(wire.Leave)] == [CHILD, PARENT]
    assert node.tree.state is TreeState.LEADER
    node.hear_hello(2)
    node.receive(9, wire.Join(1, None, (), (9, LOCAL), (), 0))
    node.run(1)
    assert [type(message) for _, message in node.sent] == [wire.Refuse]


def test_a_suspension_ends_a_pending_merge():
    node = LoneTree()
    node.hear_hello(2)
    join, _ = node.wait_for(wire.Join)
    node.tree.suspend()
    assert [outcome for outcome, *_ in node.endings()] == ["timeout"]
    node.grant(join)
    assert not node.open


def test_the_listener_hears_of_the_start_and_of_each_change_and_sees_an_orphan_without_a_parent():
    node = LoneTree()
    assert node.recorded("tree_state") == [{"leader": LOCAL, "depth": 0, "parent": None, "repairing": False}]
    for _ in range(2):
        node.attach()
        seen = []
        node.tree_changed = lambda: seen.append(("changed", node.tree.parent))
        node.lost = lambda link, reason: seen.append(("lost", node.tree.parent))
        node.hear_beacon(leader=2)
        node.lose_parent()
        assert seen == [("changed", PARENT), ("lost", None), ("changed", None)]


def test_each_beacon_passes_once_and_makes_the_earlier_ones_stale():
    node = LoneTree()
    node.attach()
    for sequence in (100, 200):
        beacon = wire.Leader(LEADER, 3, sequence, 1, False, (PARENT, LEADER), sequence * 1000)
        for message in (beacon, beacon, beacon._replace(sequence=sequence - 1)):
            node.receive(PARENT, message)
        assert [(to, message.sequence) for to, message in node.take(wire.Leader)] == [(CHILD, sequence)]
    assert node.drops == {"stale_beacon": 2}


@pytest.mark.parametrize(
    ("depth", "path", "is_valid"),
    [
        (253, (PARENT, *range(100, 163)), True),
        (254, (PARENT, *range(100, 163)), False),
        (2, (PARENT, LEADER), False),
        (2, (PARENT, LOCAL, LEADER), False),
    ],
)
def test_a_beacon_must_have_a_path_without_this_node_that_matches_its_depth(depth, path, is_valid):
    node = LoneTree()
    node.attach()
    node.receive(PARENT, wire.Leader(9, 1, 1, depth, False, path, 0))
    assert node.drops == ({} if is_valid else {"bad_path": 1})


def test_each_link_without_a_channel_is_closed_at_the_next_tick():
    node = LoneTree()
    node.serves_tree = lambda link: CHILD not in link[:2]
    for _ in range(2):
        node.attach()
        node.run(2)
        assert losses(node) == [(CHILD, "no_channel")]


@pytest.mark.parametrize("leader_losses", [2, 6])
def test_a_member_leaves_a_parent_that_passes_on_no_beacons_for_the_set_number_of_intervals(leader_losses):
    node = LoneTree(leader_interval=1.0, leader_losses=leader_losses)
    node.attach()
    node.run(leader_losses + 1.4)  # its depth and its jitter add 1.5 intervals
    assert node.tree.parent == PARENT
    node.run(1.2)
    assert node.tree.parent is None


def test_under_congestion_a_member_waits_twice_as_long_for_a_beacon():
    node = LoneTree(leader_interval=1.0, leader_losses=2)
    node.relay.was_quiet = lambda: False
    node.attach()
    node.run(6.9)
    assert not losses(node)
    node.run(1.2)
    assert losses(node) == [(PARENT, "no_leader")]


@pytest.mark.parametrize(
    ("reason", "options"),
    [
        ("unanswered", {"force": True, "tries": 1}),
        ("suspended", {"force": True, "tries": 1}),
        ("lossy", {"force": True}),
    ],
)
def test_leave_goes_only_once_to_a_neighbor_that_may_have_gone(reason, options):
    node = LoneTree()
    node.attach()
    sent = []
    node.relay.send = lambda to, message, **options: sent.append((to, type(message), options))
    node.tree.link_failed(node.tree.links[CHILD], reason)
    assert sent == [(CHILD, wire.Leave, options)]


@pytest.mark.parametrize(("reason", "is_told"), [("channel", True), ("silent", False)])
def test_a_neighbor_that_goes_down_is_told_to_leave_only_if_its_channel_has_failed(reason, is_told):
    node = LoneTree()
    node.attach()
    node.tree.neighbor_down(Peer(CHILD, 1), reason)
    assert (losses(node), len(node.take(wire.Leave))) == ([(CHILD, reason)], is_told)
