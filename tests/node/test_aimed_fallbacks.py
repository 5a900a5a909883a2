"""A child begins exchanges of an honest link, which empty that link's table, and lets each fall back."""

from __future__ import annotations

import pytest

from node import wire
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld


@pytest.mark.parametrize("aborts", [False, True])
def test_a_link_whose_exchanges_keep_falling_back_rests_for_ever_longer(aborts):
    world, got = RadioWorld(2, make_before_break="on"), []
    world.link(0, 1)
    world.brokers[0].attach("c", print)
    world.brokers[1].attach("c", got.append)
    world.brokers[1].subscribe("c", "x exists")
    world.run(10)
    intruder = Intruder(world, 0)
    intruder.meet(7)
    link = intruder.join(7)
    for tick in range(1, 1801):
        world.run(0.1)
        intruder.acknowledge(link)
        if tick % 10 == 1:
            intruder.beacon(7)
            world.brokers[0].publish("c", {"x": tick})
        if tick % 40 == 1:
            steps = wire.Lock(tick, (7, 0, 1), 1), wire.Begin(tick), wire.Separator(tick, True)
            intruder.tell(link, *steps, *[wire.Abort(tick, "link_lost", True)] * aborts)
    assert len(world.of_kind("exchange_ended", 0)) == 4 and len(got) >= 160
    assert "so it rests" in world.of_kind("refused", 0)[0]["what"]
