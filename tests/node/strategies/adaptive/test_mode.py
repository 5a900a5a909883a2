"""The changes of mode and the reports of one node, whose measurements the tests set."""

import pytest

from roamcast.node import wire
from roamcast.node.link.channel_load import ChannelLoad
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.link.discovery.neighbors import Neighbors
from roamcast.node.strategies.adaptive.conditions import Conditions
from roamcast.node.strategies.adaptive.mode import Mode, ModeSelector
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode

TREE, DUAL, BROADCAST = range(3)  # in the message MODE


class Node(LoneNode):
    """Also stands in for the estimator."""

    def __init__(self):
        super().__init__()
        self.updated_at = self.time
        self.estimate = self.levels = Conditions(0.0, 0.0)
        self.lasting_instability = 0.0
        self.broadcast_time = self.unicast_time = 0.0
        monitor = CongestionMonitor(self.config.data_rate)
        self.load = ChannelLoad(self, Neighbors(self, self, monitor), monitor)
        self.previous_modes = []
        self.selector = ModeSelector(self, self, self.load, self.previous_modes.append)

    def update(self, reported, load):
        self.updated_at = self.time
        self.reported = reported
        self.tree_load = load

    def beacons(self, count=1, breaks=0.0, losses=0.0, lasting=0.0, interval=1.0):
        """Return the first letter of the mode after each beacon."""
        self.estimate = self.levels = Conditions(breaks, losses)
        self.lasting_instability = lasting
        modes = ""
        for _ in range(count):
            self.run(interval)
            self.report = self.selector.for_beacon()
            modes += self.selector.mode.name[0].lower()
        return modes

    def hear(self, mode, distance=5, neighbor=1, levels=(0, 0)):
        self.selector.report_received(Peer(neighbor, 1), wire.Mode(mode, distance, *levels))

    def follow(self, count, **levels):
        """Return the modes after some beacons next to an unstable node."""
        modes = ""
        for _ in range(count):
            self.hear(BROADCAST, 0)
            modes += self.beacons(**levels)
        return modes

    def causes(self):
        return [record["cause"] for record in self.records]


@pytest.mark.parametrize("cause", ["breaks", "losses"])
def test_a_node_leaves_the_tree_at_the_limit_and_returns_well_below_it(cause):
    node = Node()
    for level, modes in [(0.99, "tt"), (1.0, "b"), (0.6, "b" * 65), (0.59, "dddt")]:
        assert node.beacons(len(modes), lasting=level, **{cause: level}) == modes
    assert node.causes() == [cause, "stable", "stable"]
    assert node.previous_modes == [Mode.TREE, Mode.BROADCAST, Mode.DUAL]


def test_an_unstable_node_stays_without_the_tree_for_a_minute_and_tells_its_neighbors_at_once():
    node = Node()
    assert node.beacons(breaks=1.0, losses=0.9) + node.beacons(64) == "b" * 60 + "dddtt"
    assert node.broadcasts == [(1.0, wire.Mode(BROADCAST, 0, 100, 90))]
    assert node.causes()[0] == "breaks"


@pytest.mark.parametrize("levels", [{"breaks": 1.0}, {"lasting": 1.0, "breaks": 0.3, "losses": 0.5}])
def test_a_sudden_or_a_lasting_instability_is_enough_to_leave_the_tree(levels):
    node = Node()
    assert node.beacons(**levels) == "b"
    assert node.causes() == ["breaks"]


def test_after_half_a_minute_a_moment_of_breaks_must_be_well_above_the_limit():
    node = Node()
    node.beacons(30)
    assert node.beacons(3, breaks=1.24) + node.beacons(breaks=1.25) == "tttb"


def test_a_node_that_leaves_the_tree_again_and_again_stays_away_longer():
    node = Node()
    absences = []
    for _ in range(3):
        modes = node.beacons(breaks=1.3)
        while modes[-1] != "t":
            modes += node.beacons()
        absences.append(modes.count("b"))
    assert absences == [60, 167, 342]


def test_a_follower_stays_without_the_tree_for_half_a_minute():
    node = Node()
    assert node.follow(1) + node.beacons(33) == "b" * 29 + "dddtt"


@pytest.mark.parametrize(("lasting", "mode"), [(0.79, "t"), (0.8, "b")])
def test_a_follower_waits_for_the_unstable_node_and_stays_if_it_would_soon_leave_again(lasting, mode):
    node = Node()
    assert node.follow(100, lasting=lasting) == "b" * 100
    assert node.beacons(10, lasting=lasting)[-1] == mode


def test_without_the_tree_the_load_counts_twice_because_the_tree_would_take_that_much():
    node = Node()
    node.load.hop_handlers[wire.Load](Peer(1, 1), wire.Load(40, 20))
    for load in (0.15, 0.3):
        node.beacons(breaks=1.0)
        assert node.tree_load == pytest.approx(load)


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
    for level, reported in [(0.49, []), (0.5, [50]), (0.1, [10]), (0.1, []), (9.0, [255])]:
        node.beacons(losses=level)
        assert [report.losses for report in node.report] == reported


def test_the_estimator_gets_the_reported_levels_but_not_at_every_quick_beacon():
    node = Node()
    node.hear(TREE, levels=(25, 50))
    assert node.beacons(2, breaks=1.0, interval=0.5) == "tb"
    assert node.reported == [(0.25, 0.5)]
