"""The decision and the reports of one node, whose measurements the tests set."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.core.link.channel_load import SATURATION, ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.strategies.adaptive.conditions import REPORT_LEVEL, Conditions
from roamcast.node.strategies.adaptive.mode import (
    COSTLY_LOAD,
    EVIDENCE_GROWTH,
    MAX_EVIDENCE,
    MAX_LEVEL,
    ON_TREE,
    Cause,
    ModeSelector,
)
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode
from tests.node.support.recovery.budget_nodes import report

# At the highest level, a decision takes this many seconds.
SHORTEST_DECISION = MAX_EVIDENCE / (MAX_LEVEL - 1)
# After this many seconds, a node needs the full evidence.
START_TIME = MAX_EVIDENCE / EVIDENCE_GROWTH


class Node(LoneNode):
    """Also stands in for the estimator."""

    def __init__(self):
        super().__init__()
        self.updated_at = self.time
        self.estimate = self.levels = Conditions(0.0, 0.0)
        self.reported = None
        self.is_split = False
        self.broadcast_time = self.unicast_time = 0.0
        monitor = CongestionMonitor(self.config.data_rate)
        self.load = ChannelLoad(self, Neighbors(self, self, monitor), monitor)
        self.departures = []
        self.selector = ModeSelector(self, self, self.load, lambda: self.departures.append(self.time))

    def hears_other_tree(self):
        return self.is_split

    def update(self, reported):
        self.updated_at = self.time
        self.reported = reported

    def beacons(self, count=1, breaks=0.0, losses=0.0, fresh=0.0, recovery=0.0, own=0.0, interval=1.0):
        """Send beacons under these conditions, and return the number of those after which the node is on the tree."""
        self.estimate = self.levels = Conditions(breaks, losses)
        on_tree = 0
        for _ in range(math.ceil(count)):
            self.run(interval)
            self.broadcast_time += own * interval
            for neighbor in (1, 2):
                self.load.hop_handlers[wire.Load](Peer(neighbor, 1), report(fresh / 2, recovery / 2))
            self.report = self.selector.for_beacon()
            on_tree += self.selector.cause is None
        return on_tree

    def hear(self, cause, neighbor=1, levels=(0, 0)):
        self.selector.report_received(Peer(neighbor, 1), wire.Mode(cause, *levels))

    def changes(self):
        return [(record["cause"], record["neighbor"]) for record in self.records]


@pytest.mark.parametrize("cause", ["breaks", "losses"])
@pytest.mark.parametrize("level", [1.1, 1.5, MAX_LEVEL, 10 * MAX_LEVEL])
def test_a_node_leaves_the_tree_the_sooner_the_further_a_level_exceeds_its_limit(cause, level):
    node = Node()
    node.beacons(START_TIME)
    seconds = MAX_EVIDENCE / (min(level, MAX_LEVEL) - 1)
    assert node.beacons(2 * seconds, **{cause: level}) == pytest.approx(seconds - 0.5, abs=0.6)
    assert node.changes() == [(cause, None)]


def test_a_node_that_has_just_started_needs_less_evidence():
    node = Node()
    node.beacons(4)
    assert node.beacons(MAX_EVIDENCE, breaks=1.5) < MAX_EVIDENCE


def test_levels_below_their_limits_are_no_evidence():
    assert Node().beacons(500, breaks=0.95, losses=0.95) == 500


def test_a_calm_past_does_not_delay_the_decision():
    node = Node()
    node.beacons(200)
    assert node.beacons(2 * SHORTEST_DECISION, breaks=MAX_LEVEL) <= SHORTEST_DECISION


@pytest.mark.parametrize(("pause", "leaves"), [(0, True), (MAX_EVIDENCE, False)])
def test_bad_moments_add_up_only_if_they_are_close(pause, leaves):
    node = Node()
    node.beacons(START_TIME)
    for _ in range(5):
        node.beacons(MAX_EVIDENCE, breaks=1.5)
        node.beacons(pause)
    assert bool(node.departures) == leaves


@pytest.mark.parametrize(
    ("conditions", "changes"),
    [
        ({"breaks": 0.7, "fresh": COSTLY_LOAD}, [("breaks", None)]),
        ({"breaks": 0.7, "recovery": COSTLY_LOAD}, []),
        ({"breaks": 0.4, "fresh": COSTLY_LOAD}, []),
        ({"breaks": 0.3, "fresh": 2 * COSTLY_LOAD}, [("breaks", None)]),
        ({"losses": 0.9, "fresh": COSTLY_LOAD}, []),
        ({"own": 0.5 * SATURATION, "fresh": 0.4 * SATURATION}, []),
        ({"own": 0.5 * SATURATION, "fresh": 0.6 * SATURATION}, [("load", None)]),
        ({"fresh": 1.1 * SATURATION}, []),  # only the senders know whether their events are large
        ({"recovery": 1.1 * SATURATION}, []),
    ],
    ids=str,
)
def test_fresh_load_makes_breaks_weigh_more_and_is_a_cause_at_a_heavy_sender(conditions, changes):
    node = Node()
    node.beacons(10 * MAX_EVIDENCE, **conditions)
    assert node.changes() == changes


def test_saturation_does_not_count_while_large_events_outweigh_the_small_ones():
    node = Node()
    for _ in range(2):
        for size in [500] * 100 + [20_000] + [500] * 30:
            node.selector.count_event(size)
        node.beacons(3 * MAX_EVIDENCE, own=1.0)
    assert not node.changes()
    for _ in range(10):
        node.selector.count_event(500)
    node.beacons(2 * MAX_EVIDENCE, own=1.0)
    assert node.changes() == [("load", None)]


@pytest.mark.parametrize(("seconds", "size", "changes"), [(5, 500, []), (7, 500, [("one_way", None)]), (7, 20_000, [])])
def test_a_lasting_one_way_link_from_another_tree_is_a_cause_unless_events_are_large(seconds, size, changes):
    node = Node()
    node.selector.count_event(size)
    node.is_split = True
    node.beacons(seconds)
    assert node.changes() == changes


def test_a_single_saturated_sample_does_not_decide_even_if_beacons_are_rare():
    node = Node()
    assert node.beacons(3, own=1.0, interval=4.0) == 1


def test_a_node_that_leaves_tells_its_neighbors_at_once_and_in_every_later_beacon():
    node = Node()
    node.beacons(2 * SHORTEST_DECISION, losses=MAX_LEVEL)
    left = wire.Mode(Cause.LOSSES, 0, 0)
    assert [messages for _, *messages in node.broadcasts] == [[left]]
    for _ in range(2):
        assert node.beacons(300, interval=0.5) == 0
        assert node.report == (left,)
    assert len(node.departures) == 1


@pytest.mark.parametrize("cause", Cause)
def test_a_node_follows_the_first_neighbor_that_has_left_and_passes_its_cause_on(cause):
    node = Node()
    node.hear(cause, neighbor=7)
    node.hear(Cause.BREAKS, neighbor=8)
    node.hear(ON_TREE, neighbor=7)
    assert node.changes() == [(cause.name.lower(), 7)]
    assert node.broadcasts == [(0.0, wire.Mode(cause, 0, 0))]
    assert len(node.departures) == 1


@pytest.mark.parametrize("cause", [ON_TREE, max(Cause) + 1, 255])
def test_a_node_follows_neither_a_neighbor_on_the_tree_nor_an_unknown_cause(cause):
    node = Node()
    node.hear(cause, levels=(255, 255))
    assert node.beacons(2) == 2


@pytest.mark.parametrize(("interval", "beacons"), [(1.0, 5), (4.0, 3)])
def test_a_report_lasts_for_five_seconds_or_three_beacons(interval, beacons):
    node = Node()
    node.hear(ON_TREE)
    node.beacons(beacons, interval=interval)
    assert node.reported
    node.beacons(interval=interval)
    assert not node.reported


def test_a_node_on_the_tree_reports_from_a_level_near_the_limit_and_once_more():
    node = Node()
    node.beacons(START_TIME)
    for level, reported in [(REPORT_LEVEL - 0.01, []), (REPORT_LEVEL, [70]), (0.1, [10]), (0.1, []), (9.0, [255])]:
        node.beacons(losses=level)
        assert node.report == tuple(wire.Mode(ON_TREE, 0, losses) for losses in reported)


def test_the_estimator_gets_the_reported_levels_but_not_at_every_quick_beacon():
    node = Node()
    node.hear(ON_TREE, levels=(25, 50))
    node.beacons(interval=0.5)
    assert node.reported is None
    node.beacons(interval=0.5)
    assert node.reported == [(0.25, 0.5)]


def test_a_report_expires_on_its_own_unless_its_neighbor_renews_it():
    node = Node()
    for neighbor, levels in [(1, (10, 20)), (2, (30, 40))]:
        node.hear(ON_TREE, neighbor, levels)
    node.beacons(3)
    node.hear(ON_TREE, 1, (50, 75))
    node.beacons(3, breaks=0.8, losses=0.3)
    assert (node.reported, node.report) == ([(0.5, 0.75)], (wire.Mode(ON_TREE, 80, 30),))
