"""The estimates behind the choice between unicasts and a flood, against 802.11a frames counted by hand."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh.shortest_path.airtime import flood_airtime, unicast_airtime


def frame(size, rate):
    """Return the seconds of the preamble and the symbols for `size` bytes, including all headers."""
    return 20e-6 + 4e-6 * math.ceil((22 + 8 * size) / (rate * 4e-6))


def datagram(size, rate):
    return frame(64 + wire.overhead() + size, rate)


@pytest.mark.parametrize(("hosts", "degree", "copies"), [(100, 34, 10), (100, 2, 60), (2, 20, 1)])
def test_a_flood_takes_fewer_copies_in_a_denser_network(hosts, degree, copies):
    assert flood_airtime(500, hosts, degree, 6e6) == pytest.approx(copies * datagram(500, 6e6), rel=1e-3)


@pytest.mark.parametrize(
    ("targets", "mean_hops", "turnover", "hops"),
    [(1, 3, 0, 3), (8, 1, 0, 8), (8, 3, 0, 3 * 8**0.65), (1, 3, 0.25, 12)],
    ids=["a path", "a star", "shared paths", "departing neighbors"],
)
def test_unicasts_take_a_frame_and_an_acknowledgement_for_each_hop(targets, mean_hops, turnover, hops):
    hop = datagram(500, 12e6) + datagram(6, 12e6) + 2 * (16e-6 + frame(14, 6e6))
    assert unicast_airtime(500, targets, mean_hops, turnover, 6e6, 12e6) == pytest.approx(hops * hop, rel=1e-3)
