"""The good neighbors of one node, and those that depend on its broadcasts."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.channel_load import Load
from roamcast.node.strategies.mesh import node_set
from roamcast.node.strategies.mesh.two_hop import TwoHopNeighbors
from tests.node.support.lone_node import LoneNode

# The silence (beacon intervals), the ETX and the signal (dBm) of each neighbor.
LINKS = {
    1: (0, 1.0, None),
    2: (1.1, 4.0, -81.0),
    3: (0, 4.1, -60.0),  # lossy
    4: (1.3, 1.0, -60.0),  # has lost a beacon
    5: (2.4, 1.0, -60.0),  # has left
    6: (0, 1.0, -81.5),  # weak, and a good neighbor of 2
    7: (0, 1.0, -81.5),  # weak
}


class Node(LoneNode):
    """Also stands in for the neighbor table and the channel's load."""

    def __init__(self, fresh):
        super().__init__(weak_signal=-80.0)
        self.neighborhood = lambda: Load(fresh, 0.5)
        self.two_hop = TwoHopNeighbors(self, self, self, lambda node: LINKS[node][2])
        for sender, nodes in {1: [0, 20], 2: [0, 1, 6, 21, 22], 3: [23], 6: [7, 26]}.items():
            self.two_hop.received(sender, wire.Neighbors(node_set.encode(nodes)))

    def etx(self, node):
        return LINKS[node][1]

    def heard_within(self, intervals):
        return [node for node, (silence, _, _) in LINKS.items() if silence < intervals]


@pytest.mark.parametrize(
    ("fresh", "good", "beyond", "degree"),
    [(0.14, (1, 2), {20, 21, 22}, (2 + 2 + 5) / 3), (0.15, (1, 2, 3, 4), {20, 21, 22, 23}, (4 + 2 + 5 + 1) / 5)],
)
def test_only_good_links_are_listed_and_a_weak_neighbor_depends_on_this_node_unless_another_lists_it(
    fresh, good, beyond, degree
):
    two_hop = Node(fresh).two_hop
    assert node_set.decode(two_hop.for_beacon().nodes, 99) == good
    assert two_hop.dependents() == {*good, 7}
    assert (two_hop.nearby, two_hop.mean_degree()) == ({0, *good, 6, *beyond}, degree)


def test_a_broadcast_reaches_its_sender_and_the_nodes_of_its_latest_list():
    two_hop = Node(0.0).two_hop
    nodes = frozenset(LINKS)
    assert (two_hop.not_reached(nodes, 2), two_hop.not_reached(nodes, 4)) == ({3, 4, 5, 7}, nodes - {4})
    two_hop.received(2, wire.Neighbors(node_set.encode([3])))
    assert two_hop.not_reached(nodes, 2) == nodes - {2, 3}
