"""Planned exchanges at one node, one after the other."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.interfaces import Plan
from roamcast.extensions.papers.exchange.reroot import MAX_HEIGHTS, Reroot
from roamcast.node.types import LinkId
from tests.node.support.overlay.lone_tree import CHILD, HIGH, LEADER, LOCAL, PARENT, LoneTree


class Rerooted(LoneTree):
    def __init__(self, **config):
        super().__init__(**config)
        self.reroot = Reroot(self.tree)
        self.tree.link_handlers |= self.reroot.link_handlers


def plan_for(cycle, old, token):
    return Plan(LinkId.between(cycle[0], cycle[-1], token), cycle, old, cycle.index(LOCAL))


def lets_walks_pass(node):
    node.receive(CHILD, wire.Join(1, None, (), (9, CHILD), (CHILD,), HIGH))
    return not node.take(wire.Refuse)


def test_the_child_end_of_each_old_link_stops_rising_and_turns_to_its_child():
    node = Rerooted()
    for token in (77, 78):
        node.attach()
        plan = plan_for((CHILD, LOCAL, PARENT, 2), 1, token)
        height = node.tree.height.value
        assert node.reroot.hold(plan)
        assert not node.reroot.hold(plan)
        assert not lets_walks_pass(node)
        node.hear_beacon()
        assert node.tree.height.value == height
        assert node.reroot.commit(plan)
        assert node.take(wire.Height) == [(to, wire.Height(token, height)) for to in (PARENT, CHILD)]
        assert node.take(wire.Turn) == [(CHILD, wire.Turn(token))]
        assert (node.tree.parent, list(node.tree.links)) == (CHILD, [CHILD])
        assert not node.reroot.commit(plan)


def test_a_released_or_invalidated_plan_leaves_no_trace_in_the_next():
    node = Rerooted()
    node.attach()
    plans = [plan_for((CHILD, LOCAL, PARENT, 2), 1, token) for token in range(3)]
    for plan in plans[:2]:
        assert node.reroot.hold(plan)
        node.tree.set_parent(PARENT)
        node.hear_beacon()
        assert not node.reroot.commit(plan)
        node.reroot.release(plan)
        assert lets_walks_pass(node)
    assert node.reroot.hold(plans[2])
    node.reroot.release(plans[1])
    node.reroot.missed(plans[1])
    assert node.reroot.commit(plans[2])


@pytest.mark.parametrize("is_committed", [True, False])
def test_a_turn_counts_only_for_its_own_exchange(is_committed):
    node = Rerooted()
    cycle = (CHILD, LOCAL, PARENT, LEADER, 2)
    for token in (70, 80):
        node.attach()
        unturned = plan_for(cycle, 2, token + 1)
        assert node.reroot.hold(unturned)
        node.reroot.release(unturned)
        plan = plan_for(cycle, 2, token)
        base = node.tree.height.value + 16
        assert node.reroot.hold(plan)
        node.receive(PARENT, wire.Height(token, base))
        node.receive(PARENT, wire.Turn(token))
        if is_committed:
            assert node.reroot.commit(plan)
            assert (node.tree.parent, node.tree.height.value) == (CHILD, base + 1)
            assert node.take(wire.Height) == [(CHILD, wire.Height(token, base))]
        node.reroot.release(plan)
        assert (PARENT in node.tree.links) == is_committed


def test_the_path_to_the_new_parent_rises_for_each_of_many_exchanges():
    node = Rerooted()
    node.attach()
    for token in range(3 * MAX_HEIGHTS):
        plan = plan_for((9, 8, PARENT, LOCAL, CHILD), 1, token)
        base = node.tree.height.value + 100
        assert not node.reroot.hold(plan)
        node.receive(PARENT, wire.Height(token, base))
        assert node.reroot.hold(plan)
        assert node.tree.height.value == base + 3
        assert node.take(wire.Height) == [(CHILD, wire.Height(token, base))]
        assert node.reroot.commit(plan)
        assert node.tree.parent == PARENT


def test_an_old_end_closes_the_link_of_the_latest_plan_that_it_has_missed():
    node = Rerooted()
    for token in (77, 78):
        old_link = node.attach()
        plan = plan_for((CHILD, LOCAL, PARENT, 2), 1, token)
        assert node.reroot.hold(plan)
        node.reroot.release(plan)
        node.reroot.missed(plan)
        assert old_link not in node.open


@pytest.mark.parametrize(("sender_token", "old"), [(76, 2), (77, 1)])
def test_a_turn_for_another_plan_or_at_an_old_end_closes_the_link(sender_token, old):
    node = Rerooted()
    uplink = node.attach()
    assert node.reroot.hold(plan_for((CHILD, LOCAL, PARENT, LEADER, 2), old, 77))
    node.receive(PARENT, wire.Turn(sender_token))
    assert uplink not in node.open


@pytest.mark.parametrize(("excess", "commits"), [(1, True), (2, False)])
def test_a_node_that_is_too_high_for_its_new_parent_does_not_commit(excess, commits):
    node = Rerooted()
    node.attach()
    plan = plan_for((CHILD, LOCAL, PARENT, LEADER, 2), 2, 77)
    assert node.reroot.hold(plan)
    node.receive(PARENT, wire.Height(77, node.tree.height.value - excess))
    node.receive(PARENT, wire.Turn(77))
    assert node.reroot.commit(plan) == commits


@pytest.mark.parametrize("is_joining", [False, True])
def test_a_root_rises_for_an_exchange_unless_its_own_join_is_pending(is_joining):
    node = Rerooted()
    node.lead()
    node.tree.open_link(node.new_link(8), parent=False)
    if is_joining:
        node.tree.join.start((LOCAL, 2), None, None, 1, print)
    node.receive(8, wire.Height(77, HIGH))
    assert node.reroot.hold(plan_for((9, 8, LOCAL, CHILD), 0, 77)) != is_joining
