"""Heights, and the local repairs that they allow."""

import pytest

from roamcast.node import wire
from roamcast.node.tree.state import MODULUS, Height
from tests.node.support.overlay.maodv_world import LINE, converged

FORK = [*LINE, (4, 5), (2, 6), (6, 7)]


def test_a_height_never_falls_and_wraps_around():
    height = Height()
    for target, expected in [(5, 5), (3, 5), (-16, 5), (2**63, 2**63), (MODULUS - 1, MODULUS - 1), (MODULUS + 1, 1)]:
        height.raise_to(target)
        assert height.value == expected


@pytest.mark.parametrize(
    ("far", "config", "walk"),
    [
        (3, {}, (3,)),
        (5, {}, (5, 4, 3)),
        (3, {"parent_selection": "nearest"}, (3, 2, 1, 0)),
        (3, {"make_before_break": "on"}, (3, 2, 1, 0)),
    ],
)
def test_a_join_climbs_only_until_it_is_above_the_orphan(far, config, walk):
    world = converged(FORK, **config)
    world.connect([*FORK, (7, far)])
    world.run(world.time + 3)
    orphan = world.nodes[7].tree
    sequence = orphan.sequence
    while orphan.sequence == sequence:  # so that no beacon overtakes the repair
        world.run(world.time + 0.1)
    walks = set()
    transmit = world.datagram

    def observe(core, to, messages):
        walks.update(m.message.walk for m in messages if type(m) is wire.Relay and type(m.message) is wire.Grant)
        transmit(core, to, messages)

    world.datagram = observe
    world.connect([*FORK[:-1], (7, far)])
    orphan.link_failed(orphan.links[6], "channel")
    world.run(world.time + 1)
    assert orphan.parent == far
    assert walks == {walk}


@pytest.mark.parametrize("corrupt", [2**40, 2**63, MODULUS - 1])
def test_the_order_returns_after_a_corrupted_height(corrupt):
    world = converged(LINE)
    world.nodes[2].tree.height.value = corrupt
    world.run(world.time + 25)
    assert world.faults() == []
    assert world.misordered() == []
