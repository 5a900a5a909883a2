"""Which neighbors' events a multipoint relay repeats."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.rivals.messages import Mprs
from roamcast.node.types import Peer
from tests.node.support.strategies.mesh_node import MeshNode


@pytest.mark.parametrize(("senders", "sent"), [([2], 1), ([3, 2], 0), ([4], 0), ([4, 2, 2], 1)])
def test_the_first_two_way_sender_decides(senders, sent):
    node = MeshNode("mpr_flood", [2, 3])
    for neighbor, relays in [(2, (0,)), (3, (0,)), (4, (0,)), (3, (7,))]:
        node.receive(neighbor, Mprs(relays))
    for sender in senders:
        node.receive_event(sender)
    node.run(1)
    assert len(node.sent) == sent


def test_a_returning_neighbor_must_select_its_relay_again():
    node = MeshNode("mpr_flood", [2])
    node.receive(2, Mprs((0,)))
    del node.broker.neighbors.two_way[2]
    node.strategy.beacon_messages()
    node.broker.neighbors.two_way[2] = Peer(2, 1)
    node.receive_event(2)
    node.run(1)
    assert not node.sent


def test_a_beacon_names_the_relays_that_reach_most_among_the_present_neighbors():
    node = MeshNode("mpr_flood", [2, 3, 4])
    for neighbor, heard in {2: [0, 3, 4, 10], 3: [0, 10, 11, 12], 4: [11, 12]}.items():
        node.strategy.hello_received(neighbor, SimpleNamespace(heard=[(other, 255) for other in heard]))
    assert node.strategy.beacon_messages() == (Mprs((3,)),)
    del node.broker.neighbors.two_way[3]
    assert node.strategy.beacon_messages() == (Mprs((2, 4)),)
