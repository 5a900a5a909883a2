"""Neighbors that make a whole cell answer, or a whole branch send up the tree, must not cost a link."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.quota import SharedQuota
from tests.node.loud import Loud
from tests.node.radio_world import RadioWorld

LONG = tuple(range(10**6, 10**6 + 60))


def asking(world: Loud, name: int, number: int, how: str) -> wire.Message:
    if how == "beacons that name ever new leaders":
        return world.hello(name)._replace(leader=1000 + number, depth=70, seeking=False)
    if how == "joins":
        return wire.Relay(number, wire.Join(number, None, (), (*LONG, name, world.last), ()))
    return wire.Rreq(None, number, 1 if how == "requests that go up" else 2, 0, LONG, (1000 + number, name), None)


@pytest.mark.parametrize(
    ("chain", "how"),
    [
        (False, "beacons that name ever new leaders"),
        (False, "requests that go up"),
        (False, "requests that all answer"),
        (True, "beacons that name ever new leaders"),
        (True, "requests that go up"),
        (True, "joins"),
    ],
)
def test_a_flood_costs_no_link(chain, how):
    world = Loud(8 if chain else 20, 10, chain)
    world.keep_saying(1000 if chain else 500, lambda name, number: asking(world, name, number, how))
    assert world.stream(2) == (20, 0)
    assert any(kind == "refused" for _, kind, _ in world.records)


@pytest.mark.parametrize("greedy", [1, 5, 20])
def test_the_greedy_share_one_rate_and_leave_room_for_the_modest(greedy):
    world = RadioWorld(1)
    quota, allowed = SharedQuota(world.envs[0], "things", 96, 32), 0
    for _ in range(10):
        for _ in range(100):
            world.run(0.01)
            allowed += sum(quota.allows(name) for name in range(greedy))
        assert quota.allows(-1)
    assert 10 * 32 <= allowed <= 96 + 10 * 32


@pytest.mark.parametrize(("ids", "apart"), [(1, False), (1, True), (10, False)])
def test_a_child_of_many_does_not_fill_the_air_with_their_acknowledgements(ids, apart):
    """He repeats one message to 16 parents, in one DATA or in one for each."""
    world = Loud(20, ids)
    nonces = world.join(world.victims[2:18])

    def again(name: int, _: int) -> list[wire.Message]:
        addressees = tuple((node, nonce, 0) for (child, node), nonce in nonces.items() if child == name)
        return [wire.Data(some, wire.Unsub(())) for some in ([(one,) for one in addressees] if apart else [addressees])]

    world.keep_saying(1000, again)
    assert world.stream(2) == (20, 0)
