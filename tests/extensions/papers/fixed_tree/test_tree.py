"""The reports of siblings and ancestors."""

from roamcast.extensions.papers import wire
from tests.node.support.overlay.fixed_world import LoneBroker, contacts


def test_children_hear_once_of_each_change_among_their_siblings_and_three_ancestors():
    world = LoneBroker(3, [6, 7])
    assert world.take(wire.Relatives)[-1] == (7, wire.Relatives(contacts(3), contacts(6, 7)))
    world.tree.close_link(world.tree.links[7], "silent")
    assert world.take(wire.Relatives) == [(6, wire.Relatives(contacts(3), contacts(6)))]
    for _ in range(2):
        world.on_link(3, wire.Relatives(contacts(2, 5, 1, 0), contacts(4, 5)))
    assert world.take(wire.Relatives) == [(6, wire.Relatives(contacts(3, 2, 1), contacts(6)))]
    assert world.neighbors.cache.contacts([0, 4]) == contacts(0, 4)


def test_relatives_from_a_child_are_dropped():
    world = LoneBroker(3, [6])
    world.on_link(6, wire.Relatives(contacts(9), ()))
    assert world.drops() == {"not_parent": 1}


def test_the_children_of_an_orphan_forget_its_former_ancestors():
    world = LoneBroker(3, [6])
    world.on_link(3, wire.Relatives(contacts(2, 1), contacts(5)))
    world.tree.close_link(world.tree.links[3], "silent")
    assert world.take(wire.Relatives)[-1] == (6, wire.Relatives((), contacts(6)))
