"""Links over which only broadcasts arrive."""

from __future__ import annotations

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.link import fallback
from roamcast.node.link.airtime import broadcast_cost
from roamcast.node.wire import Data
from tests.node.support.lossy_air import Air, Host, event
from tests.node.support.radio_world import tree_of


@pytest.mark.parametrize("secret", ["", "emulated"])
def test_a_link_survives_in_a_gray_zone(secret):
    world, received = tree_of((0, 1), (1, 2), secret=secret), []
    world.brokers[0].attach("p", lambda event: None)
    world.brokers[2].attach("s", lambda event: received.append(event.sequence))
    world.brokers[2].subscribe("s", "*")
    world.run(1.0)
    world.tries = 0
    for _ in range(10):
        world.brokers[0].publish("p", {"kind": "a"})
        world.run(0.6)
    assert received == list(range(1, 11)) and not world.of_kind("link_lost")


def test_copies_are_limited_in_airtime_and_duration():
    air, messages = Air(), (Data(((2, 7, 0),), event(0, bytes(1000))),)
    rates = fallback.RateFallback(NodeConfig(), Host(air, 1))
    rates.timed_out(2)
    assert rates.marker(3, messages) is None
    copies = sum(rates.marker(2, messages) is not None for _ in range(100))
    assert 0 < copies * broadcast_cost(1000, 6e6) <= fallback.AIRTIME.burst
    air.run(fallback.MAX_DURATION)
    assert rates.marker(2, messages) is None
