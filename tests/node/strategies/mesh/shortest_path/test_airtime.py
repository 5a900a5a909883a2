"""The estimates behind the choice between unicasts and a flood, against 802.11a frames counted by hand."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh.shortest_path import airtime
from roamcast.node.strategies.mesh.shortest_path.airtime import MIN_FLOOD_TARGETS, Topology, flood_is_cheaper


def frame(size, rate):
    """Return the seconds of the preamble and the symbols for `size` bytes, including all headers."""
    return 20e-6 + 4e-6 * math.ceil((22 + 8 * size) / (rate * 4e-6))


def datagram(size, rate):
    return frame(64 + wire.overhead() + size, rate)


def fewest_targets(topology, size=500, data_rate=12e6):
    """Return the number of targets from which an event is flooded, and check that it also is for more."""
    choices = [flood_is_cheaper(size, targets, lambda: topology, 6e6, data_rate) for targets in range(1000)]
    assert choices == sorted(choices)
    return choices.index(True)


@pytest.mark.parametrize("signal_cost", [0, 2])
@pytest.mark.parametrize(("hosts", "degree"), [(100, 19), (100, 2), (400, 7)], ids=["dense", "sparse", "wide"])
def test_a_flood_wins_once_its_copies_take_less_time_than_a_frame_and_an_acknowledgement_for_each_hop(
    hosts, degree, signal_cost
):
    neighborhoods = hosts / (degree + 1)
    copies = min(airtime.COPIES_HEARD * neighborhoods, airtime.MAX_RELAY_SHARE * hosts)
    hop = datagram(500, 12e6) + datagram(6, 12e6) + 2 * (16e-6 + frame(14, 6e6))
    hop *= 1 + airtime.WEAK_LINK_SHARE * signal_cost
    links = copies * datagram(500, 6e6) / hop / airtime.PATH_STRETCH
    targets = min(links, (links / math.sqrt(neighborhoods)) ** (1 / airtime.SHARING_EXPONENT))
    expected = max(math.ceil(targets), MIN_FLOOD_TARGETS)
    assert fewest_targets(Topology(hosts, degree, signal_cost)) == expected


def test_an_event_for_very_few_hosts_is_never_flooded():
    assert fewest_targets(Topology(4, 3, 10), size=0, data_rate=6e6) == MIN_FLOOD_TARGETS


def test_hidden_neighbors_never_make_a_flood_cheaper():
    thresholds = [fewest_targets(Topology(100, degree, 0)) for degree in (40, 20, 10, 5)]
    assert thresholds == sorted(thresholds)
    assert thresholds[0] < thresholds[-1]


def test_faster_unicasts_make_a_flood_need_more_targets():
    topology = Topology(100, 10, 0)
    assert fewest_targets(topology, data_rate=54e6) > fewest_targets(topology, data_rate=6e6)
