"""The changes of mode and the reports of one node, whose measurements the tests set."""

import pytest

from roamcast.node import wire
from roamcast.node.adaptive.conditions import Conditions
from roamcast.node.adaptive.mode import Mode, ModeSelector
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode

TREE, DUAL, BROADCAST = range(3)  # in the message MODE


class Node(LoneNode):
    """Also stands in for the estimator."""

    def __init__(self):
        super().__init__()
        self.updated_at = self.time
        self.estimate = self.levels = Conditions(0.0, 0.0, 0.0)
        self.previous_modes = []
        self.selector = ModeSelector(self, self, self.previous_modes.append)

    def update(self, reported):
        self.updated_at = self.time
        self.reported = reported

    def beacons(self, count=1, breaks=0.0, losses=0.0, load=0.0, interval=1.0):
        """Return the first letter of the mode after each beacon."""
        self.estimate = self.levels = Conditions(breaks, losses, load)
        modes = ""
        for _ in range(count):
            self.run(interval)
            self.report = self.selector.for_beacon()
            modes += self.selector.mode.name[0].lower()
        return modes

    def hear(self, mode, distance=5, neighbor=1, levels=(0, 0, 0)):
        self.selector.report_received(Peer(neighbor, 1), wire.Mode(mode, distance, *levels))

    def causes(self):
        return [record["cause"] for record in self.records]


@pytest.mark.parametrize("cause", ["breaks", "losses"])
def test_a_node_leaves_the_tree_at_the_limit_and_returns_well_below_it(cause):
    node = Node()
    for level, modes in [(0.99, "tt"), (1.0, "b"), (0.75, "b" * 35), (0.74, "dddt")]:
        assert node.beacons(len(modes), **{cause: level}) == modes
    assert node.causes() == [cause, "stable", "stable"]
    assert node.previous_modes == [Mode.TREE, Mode.BROADCAST, Mode.DUAL]


def test_a_node_stays_without_the_tree_for_half_a_minute_and_tells_its_neighbors_at_once():
    node = Node()
    assert node.beacons(breaks=1.0, losses=1.0) + node.beacons(34) == "b" * 30 + "dddtt"
    assert node.broadcasts == [(1.0, wire.Mode(BROADCAST, 0, 100, 100, 0))]
    assert node.causes()[0] == "breaks"


def test_a_high_load_keeps_the_tree_and_a_higher_one_brings_it_back():
    node = Node()
    for load, modes in [(1.0, "t"), (0.99, "b"), (1.29, "b"), (1.3, "d"), (0.0, "ddb")]:
        assert node.beacons(len(modes), breaks=1.0, load=load) == modes
    assert node.causes() == ["breaks", "load", "breaks"]


@pytest.mark.parametrize(("distance", "mode"), [(3, Mode.BROADCAST), (4, Mode.DUAL)])
def test_a_node_follows_an_unstable_one_within_four_hops(distance, mode):
    node = Node()
    node.hear(BROADCAST, distance)
    assert (node.selector.mode, node.selector.distance, node.causes()) == (mode, distance + 1, ["neighbor"])


def test_the_nearest_broadcasting_neighbor_gives_the_distance():
    node = Node()
    for neighbor, (mode, distance) in enumerate([(BROADCAST, 3), (BROADCAST, 1), (DUAL, 0)]):
        node.hear(mode, distance, neighbor)
    assert node.selector.distance == 4  # until the next update
    node.beacons()
    assert node.selector.distance == 2


def test_only_a_growing_distance_is_reported_between_beacons():
    node = Node()
    node.hear(BROADCAST, 0)
    for distance, reported in [(0, []), (2, [3]), (1, [])]:
        node.hear(BROADCAST, distance)
        assert [report.distance for report in node.selector.triggered_update()] == reported


@pytest.mark.parametrize(("interval", "modes"), [(1.0, "dddddt"), (4.0, "dddt")])
def test_a_report_lasts_for_five_seconds_or_three_beacons(interval, modes):
    node = Node()
    node.hear(BROADCAST)
    assert node.beacons(len(modes), interval=interval) == modes


def test_a_neighbor_takes_broadcasts_unless_it_is_on_the_tree_alone():
    node = Node()
    for mode in (TREE, DUAL, BROADCAST):
        node.hear(mode, neighbor=mode)
    assert list(map(node.selector.takes_broadcasts, range(4))) == [False, True, True, False]


def test_a_node_on_the_tree_reports_from_half_the_limit_and_once_more():
    node = Node()
    for load, reported in [(0.49, []), (0.5, [50]), (9.0, [255]), (0.1, [10]), (0.1, [])]:
        node.beacons(load=load)
        assert [report.load for report in node.report] == reported


def test_the_estimator_gets_the_reported_levels_but_not_at_every_quick_beacon():
    node = Node()
    node.hear(TREE, levels=(25, 50, 100))
    assert node.beacons(2, breaks=1.0, interval=0.5) == "tb"
    assert node.reported == [(0.25, 0.5, 1.0)]
