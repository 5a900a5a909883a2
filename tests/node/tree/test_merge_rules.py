"""The merges of one node. Each test repeats its merge, and expects the same of the second one."""

import pytest

from roamcast.node import wire
from roamcast.node.tree import merge
from roamcast.node.types import Peer
from tests.node.support.overlay.lone_tree import CHILD, LEADER, LOCAL, PARENT, LoneTree

COLLECTING = 0.255  # s


def offer(node, far_end, leader=LEADER, depth=1, cost=1):
    node.receive(CHILD, wire.Offer(leader, depth, far_end, (CHILD,), cost))


def test_each_merge_joins_over_its_own_best_offer():
    node = LoneTree()
    for best, other in ((20, 21), (22, 23)):
        node.lead()
        offer(node, other, depth=2)
        node.run(0.1)
        offer(node, best)
        join, waited = node.wait_for(wire.Join)
        assert (join.route, waited) == ((LOCAL, CHILD, best), pytest.approx(COLLECTING - 0.1))
        node.grant(join)
        node.run(1)
        assert node.tree.parent == CHILD
        assert node.recorded("repair_started") == [{"reconfiguration_id": None, "cause": "merge"}]
        assert node.endings() == [("joined", 1, COLLECTING)]


def test_each_merge_has_all_its_retries_and_failures():
    node = LoneTree()
    for _ in range(2):
        node.lead()
        for far_end in (20, 21, 22, 23):
            offer(node, far_end)
        tried = []
        for reason in ["busy"] * (merge.MAX_BUSY_RETRIES + 1) + ["met", "gone"]:
            join, waited = node.wait_for(wire.Join)
            tried.append((join.route[-1], waited))
            node.refuse(join, reason)
        backoffs = [0.075, 0.15, 0.3, 0.6, 0.6, 0.6]
        assert tried == [(20, COLLECTING), *[(20, backoff) for backoff in backoffs], (21, 0), (22, 0)]
        assert node.endings() == [("refused", 9, 2.58)]


def test_a_merge_that_times_out_or_finds_the_node_a_member_leaves_room_for_the_next():
    node = LoneTree()
    for _ in range(2):
        node.lead()
        offer(node, 20)
        node.run(1)
        assert node.endings() == [("timeout", 1, COLLECTING + node.config.join_wait)]
        offer(node, 20)
        node.attach()
        node.run(1)
        assert node.endings() == [("refused", 0, COLLECTING)]


def test_each_merge_has_room_for_as_many_offers_as_the_first():
    node = LoneTree()
    for _ in range(3):
        node.lead()
        for number in range(merge.MAX_OFFERS + 1):
            offer(node, 20 + number, leader=100 + number)
            offer(node, 20, leader=200 + number)  # over a known route
        assert node.drops == {"many_offers": 1}
        node.run(3)


def test_a_short_offer_ends_a_stalled_join_over_a_long_route():
    node = LoneTree()
    for _ in range(2):
        node.lead()
        offer(node, 20, depth=50)
        node.wait_for(wire.Join)
        node.run(node.config.join_wait + 0.01)
        offer(node, 21)
        join, waited = node.wait_for(wire.Join)
        assert (join.route[-1], waited) == (21, COLLECTING)
        node.grant(join)


def test_each_window_forwards_as_many_offers_even_after_more_trees_than_the_node_remembers():
    node = LoneTree()
    node.attach()
    for leader in [*range(100, 100 + 2 * merge.MAX_WINDOWS), 100, 100]:
        for far_end in range(20, 21 + merge.OFFERS_PER_WINDOW):
            offer(node, far_end, leader)
        forwarded = [(to, message.route) for to, message in node.take(wire.Offer)]
        assert forwarded == [(PARENT, (CHILD, LOCAL))] * merge.OFFERS_PER_WINDOW
        node.run(merge.OFFER_WINDOW + 0.01)
        node.hear_beacon()


def test_after_each_change_of_leader_the_node_reports_other_trees_but_not_the_one_that_it_has_left():
    node = LoneTree()
    node.attach(leader=30)
    for former, new in ((30, 40), (40, 50), (50, 60)):
        node.hear_hello(2, leader=former)
        node.hear_hello(3, leader=former + 1)
        node.run(0.5)
        node.forget_output()
        node.hear_beacon(leader=99, seeking=True)
        node.hear_beacon(leader=new)
        assert [message.neighbor for _, message in node.take(wire.Offer)] == [3]
        node.run(0.5)
        node.hear_beacon(leader=new)
        assert not node.take(wire.Offer)


def test_a_neighbor_that_has_gone_is_not_reported():
    node = LoneTree()
    node.attach(leader=30)
    node.hear_hello(3, leader=31)
    node.tree.neighbor_down(Peer(3, 1), "silent")
    node.hear_beacon(leader=40)
    assert not node.take(wire.Offer)


@pytest.mark.parametrize(("etx", "other_etx", "is_offered"), [(1.25, 1, True), (1.5, 1, False), (1.75, 1.25, True)])
def test_a_lossy_link_is_offered_unless_another_costs_less_than_half(etx, other_etx, is_offered):
    node = LoneTree()
    node.attach(leader=30)
    node.lossy = {2: etx, 3: other_etx}
    node.hear_hello(3)
    node.run(0.5)
    node.forget_output()
    node.hear_hello(2)
    assert bool(node.take(wire.Offer)) == is_offered


@pytest.mark.parametrize(("trees", "backoff"), [(32, 0), (33, 0.495)])
def test_a_leader_among_many_trees_backs_off_once_in_each_merge(trees, backoff):
    node = LoneTree()
    for _ in range(2):
        node.lead()
        for other in range(100, 100 + trees):
            node.hear_hello(other, leader=other)
        offer(node, 20, depth=17)
        assert node.wait_for(wire.Join)[1] == pytest.approx(COLLECTING + backoff)
        node.run(2)
        assert node.endings() == [("timeout", 1, pytest.approx(COLLECTING + backoff + 1.1))]  # for 22 hops


@pytest.mark.parametrize(("neighbors", "reports_at_once"), [(32, True), (33, False)])
def test_a_neighbor_of_the_leader_in_a_dense_cell_reports_a_new_tree_only_if_it_lasts(neighbors, reports_at_once):
    node = LoneTree()
    node.neighbors = dict.fromkeys(range(20, 20 + neighbors))
    node.attach(leader=30)
    for leader in (2, 3):
        node.hear_hello(20, leader=leader)
        assert len(node.take(wire.Offer)) == reports_at_once
        node.run(0.5)
        for _ in range(2):
            node.hear_hello(20, leader=leader)
        assert len(node.take(wire.Offer)) == 1


@pytest.mark.parametrize(("length", "is_forwarded"), [(merge.DEPTH_LIMIT - 2, True), (merge.DEPTH_LIMIT - 1, False)])
def test_an_offer_travels_only_as_far_as_a_join_can_return(length, is_forwarded):
    node = LoneTree()
    node.attach(leader=30)
    node.receive(CHILD, wire.Offer(LEADER, 1, 9, (*range(101, 100 + length), CHILD), 1))
    assert len(node.take(wire.Offer)) == is_forwarded


def test_offers_rank_by_loss_then_leader_then_distance():
    node = LoneTree()
    node.lead()
    for far_end, leader, depth, cost in [(20, 0, 0, 3), (21, 2, 0, 1), (22, 1, 3, 2), (23, 1, 3, 1), (24, 1, 5, 1)]:
        offer(node, far_end, leader, depth, cost)
    tried = []
    for _ in range(merge.MAX_FAILURES):
        join, _ = node.wait_for(wire.Join)
        tried.append(join.route[-1])
        node.refuse(join, "met")
    assert tried == [23, 22, 24]


@pytest.mark.parametrize(("selection", "cost"), [("etx", 3), ("nearest", 1)])
def test_an_offer_names_the_other_tree_and_the_cost_of_its_link(selection, cost):
    node = LoneTree(parent_selection=selection)
    node.attach(leader=30)
    node.lossy[9] = 1.5
    node.hear_hello(9, leader=2, depth=4)
    assert node.sent == [(PARENT, wire.Offer(leader=2, depth=4, neighbor=9, route=(LOCAL,), cost=cost))]


def test_a_join_follows_the_route_of_its_offer_back_and_waits_longer_after_each_failure_under_congestion():
    node = LoneTree()
    node.lead()
    node.relay.slowdown = lambda: 3.0
    for far_end in (20, 21, 22):
        node.receive(CHILD, wire.Offer(LEADER, 1, far_end, (31, 30, CHILD), 1))
    for far_end, pause in [(20, COLLECTING), (21, 0.2), (22, 0.4)]:
        join, waited = node.wait_for(wire.Join)
        assert (join.route, join.height, waited) == ((LOCAL, CHILD, 30, 31, far_end), node.tree.height.value, pause)
        node.refuse(join, "gone")
