"""The costs of links, against values computed by hand."""

import math

import pytest

from roamcast.node.strategies.mesh.shortest_path.links import LinkCosts
from tests.node.support.lone_node import LoneNode


class Node(LoneNode):
    """Also stands in for the neighbor table. Its neighbors 1 and 2 have just been heard."""

    def __init__(self):
        super().__init__(weak_signal=-80.0)
        self.two_way = {1: 1.0, 2: 1.0}  # with their ETX
        self.heard = dict.fromkeys(self.two_way, self.time)
        self.signals = {}
        self.costs = LinkCosts(self, self, self.signals.get)

    def etx(self, neighbor):
        return self.two_way[neighbor]

    def heard_at(self, neighbor):
        return self.heard[neighbor]

    def heard_within(self, intervals):
        return [neighbor for neighbor, time in self.heard.items() if self.time - time < intervals]


@pytest.mark.parametrize(
    ("etx", "signal", "links"),
    [(1, None, 1), (4, None, 2), (1, -80, 3.4), (1, -76, 1 + 2.4 / math.e), (1, -99, 1 + 2.4 * math.e)],
)
def test_lost_beacons_and_a_weak_signal_add_to_the_cost(etx, signal, links):
    node = Node()
    node.two_way[1] = etx
    node.signals[1] = signal
    assert node.costs.cost(1) == pytest.approx(1.5 * links)


def test_a_neighbor_is_no_next_hop_after_a_failure_or_two_lost_beacons():
    node = Node()
    node.costs.failed(1)
    node.run(2.0)
    assert node.costs.usable(node.costs.present()) == {2: 1.5}
    node.heard[1] = node.time
    node.run(0.5)
    assert node.costs.usable(node.costs.present()) == {1: 1.5}


@pytest.mark.parametrize(
    ("signals", "cost"), [({}, 0), ({2: -80}, 1.2), ({1: -80, 2: -80}, 2.4), ({1: -50, 2: -80}, 1.2)]
)
def test_the_mean_signal_cost_counts_weak_signals_but_no_lost_beacons(signals, cost):
    node = Node()
    node.two_way[1] = 4.0
    node.signals.update(signals)
    assert node.costs.mean_signal_cost() == pytest.approx(cost)
    node.two_way.clear()
    assert node.costs.mean_signal_cost() == 0


@pytest.mark.parametrize("signal", [-60, -30])
def test_a_constant_strong_signal_changes_no_cost(signal):
    node = Node()
    node.signals.update({1: signal, 2: signal})
    assert (node.costs.usable(node.costs.present()), node.costs.mean_signal_cost()) == ({1: 1.5, 2: 1.5}, 0)
