"""The wire form of a set of node ids."""

from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.strategies.mesh import node_set
from roamcast.node.types import Peer

IDS = st.integers(0, 400) | st.integers(0, 2**32 - 1)


@given(st.sets(IDS, max_size=112))
def test_any_ids_survive_a_message(nodes):
    [message] = wire.decode(wire.encode(Peer(1, 1), 1, [wire.Neighbors(node_set.encode(nodes))])).messages
    assert node_set.decode(message.nodes, 112) == tuple(sorted(nodes))


def test_near_ids_share_a_block_and_distant_ones_do_not():
    assert node_set.encode([7, 8, 16, 100]) == ((7, b"\x01\x01"), (100, b""))
    assert [first for first, _ in node_set.encode(range(0, 260, 4))] == [0, 132]


def test_the_longest_distances_fit_a_datagram():
    blocks = node_set.encode(range(2**32 - 1, 2**32 - 112_000, -1000))
    assert wire.fits(wire.Distances(blocks, bytes(112), 0xFFFF, bytes(224)))


def test_forged_blocks_yield_a_limited_number_of_valid_ids():
    assert node_set.decode(((0, b"\xff" * 16),) * 100, 5) == (0, 1, 2, 3, 4)
    assert node_set.decode(((2**32 - 2, b"\xff"),), 5) == (2**32 - 2, 2**32 - 1)
