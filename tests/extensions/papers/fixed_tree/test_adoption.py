"""The answers to ADOPT_REQUEST, and the degree bound."""

import pytest

from roamcast.extensions.papers import wire
from tests.node.support.overlay.fixed_world import LoneBroker, contacts


def ask(world, node, depth=None, lost=None):
    world.receive(node, wire.AdoptRequest(1, depth, lost))
    ((_, reply),) = world.take(wire.AdoptReply)
    return reply


def test_an_accepted_broker_holds_its_place_for_twice_the_join_wait():
    world = LoneBroker(max_degree=2, join_wait=0.5)
    assert ask(world, 6) == ask(world, 6) == wire.AdoptReply(1, "accept", (), (5,))
    world.run(0.875)
    assert ask(world, 7) == wire.AdoptReply(1, "down", contacts(6), ())
    world.run(0.125)
    assert ask(world, 7).answer == "accept"


def test_a_broker_that_has_joined_takes_only_one_place():
    world = LoneBroker(max_degree=3)
    ask(world, 6)
    world.open_link(6)
    assert ask(world, 7).answer == "accept"
    assert {ask(world, node).referrals for node in (8, 9)} == {contacts(6), contacts(7)}


@pytest.mark.parametrize(
    ("parent", "node", "depth", "answer"),
    [(3, 2, None, "reject"), (3, 6, 2, "up"), (3, 6, 3, "accept"), (None, 6, 0, "accept")],
)
def test_an_ancestor_is_rejected_and_a_request_for_a_lower_depth_goes_up(parent, node, depth, answer):
    assert ask(LoneBroker(parent), node, depth).answer == answer


@pytest.mark.parametrize(("lost", "silence", "answer"), [(6, 0.5, "accept"), (6, 0.625, "busy"), (9, 0.625, "accept")])
def test_a_request_waits_while_its_lost_parent_is_probed_here(lost, silence, answer):
    world = LoneBroker(children=[6])
    world.run(silence)
    world.sent.clear()
    world.receive(7, wire.AdoptRequest(1, None, lost))
    *probes, (_, _, reply) = world.sent
    assert (reply.answer, probes) == (answer, [(silence, 6, wire.Probe(7))] * (answer == "busy"))


def test_a_full_broker_has_capacity_only_for_a_parent_or_a_present_child():
    join = LoneBroker(children=[6, 7], max_degree=3).tree.join
    assert [join.has_capacity(8), join.has_capacity(8, parent=True), join.has_capacity(7)] == [False, True, True]


def test_an_activation_over_several_hops_is_dropped():
    world = LoneBroker(children=[6])
    world.receive(6, wire.Relay(1, wire.Activate(None, (), (7, 6, 5), 8, 0, 0)))
    assert world.drops() == {"bad_route": 1}
