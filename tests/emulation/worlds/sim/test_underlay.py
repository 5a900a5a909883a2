"""The routing beneath a fixed tree."""

import pytest

from roamcast.emulation.worlds.sim import underlay
from roamcast.emulation.worlds.sim.underlay import Packet, Underlay
from tests.support.medium.air import Air, line, standing

DIAMOND = standing((0, 0), (100, 60), (100, -60), (200, 0))


class Routed(Air):
    def __init__(self, movement, **radio):
        super().__init__(movement, **{"range": 150} | radio)
        self.underlay = Underlay(self.medium, self.clock.now)
        self.run(1.0)

    def route(self, origin, target):
        """Send a datagram, and return the hosts that it has reached."""
        self.got.clear()
        self.underlay.send(origin, self.underlay.addresses[target], b"x")
        self.run(self.clock.now() + 0.1)
        return [receiver for _, receiver, _, _ in self.got]

    def _deliver(self, receiver, frame):
        super()._deliver(receiver, frame)
        if isinstance(frame, Packet) and frame.target != receiver:
            self.underlay.forward(receiver, frame)


def test_a_datagram_takes_the_shortest_path_in_each_direction():
    network = Routed(line(4))
    assert [network.route(*ends) for ends in ((0, 3), (3, 1), (1, 2), (1, 1))] == [[1, 2, 3], [2, 1], [2], []]


@pytest.mark.parametrize(("lossy", "relay"), [((0, 1), 2), ((1, 0), 2), ((3, 2), 1)])
def test_a_route_avoids_a_link_that_is_lossy_in_either_direction(lossy, relay):
    assert Routed(DIAMOND, links=[(*lossy, 0.3)]).route(0, 3) == [relay, 3]


def test_two_good_hops_replace_one_only_if_they_need_fewer_transmissions():
    for loss, route in ((0.4, [2]), (0.6, [1, 2])):
        assert Routed(line(3, 50), links=[(2, 0, loss)]).route(0, 2) == route


def test_a_broken_route_is_replaced_at_once_and_a_worse_one_when_it_expires():
    network = Routed(DIAMOND, links=[(2, 0, 0.3)])
    assert network.route(0, 3) == [1, 3]
    network.medium.neighborhood.cut(0, 1)
    assert network.route(0, 3) == [2, 3]
    network.medium.neighborhood.restore(0, 1)
    assert network.route(0, 3) == [2, 3]
    network.run(network.clock.now() + underlay.ROUTE_LIFETIME)
    assert network.route(0, 3) == [1, 3]


def test_a_datagram_ends_at_its_hop_limit(monkeypatch):
    monkeypatch.setattr(underlay, "HOP_LIMIT", 2)
    assert Routed(line(5)).route(0, 4) == [1, 2]
