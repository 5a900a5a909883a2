"""The samples and averages of one node, against values computed by hand."""

import math

import pytest

from roamcast.node.strategies.adaptive.conditions import (
    BREAK_MEMORY,
    BREAK_RATE_LIMIT,
    COLLISION_WEIGHT,
    LOSS_LIMIT,
    MIN_DEGREE,
    REPORT_LEVEL,
    TIME_CONSTANT,
    ConditionEstimator,
    Conditions,
)
from tests.node.support.lone_node import LoneNode

FIRST_GAIN = 1 - 1 / math.e  # of a sample that covers the whole uptime


class Node(LoneNode):
    """Also stands in for the neighbor table."""

    def __init__(self, neighbors=6):
        super().__init__(base_rate=1e6)
        self.two_way = dict.fromkeys(range(neighbors), 1.0)  # with their ETX
        self.silence = {}  # beacon intervals, by node
        self.is_busy = False
        self.strong = set()
        self.estimator = ConditionEstimator(self.env, self, lambda: self.is_busy, lambda node: node not in self.strong)
        self.estimator.start()

    def etx(self, neighbor):
        return self.two_way[neighbor]

    def heard_within(self, intervals):
        return [node for node in [*self.two_way, 99] if self.silence.get(node, 0) < intervals]

    def update(self, after=2.0, reported=()):
        self.run(after)
        self.estimator.update(reported)
        return self.estimator.estimate


@pytest.mark.parametrize(("neighbors", "links"), [(8, 10), (2, 6)])
def test_a_break_counts_once_per_link_and_second_among_at_least_six_links(neighbors, links):
    node = Node(neighbors)
    node.estimator.count_break(20)
    node.estimator.count_break(21)
    assert node.update() == pytest.approx((FIRST_GAIN * 2 / links / 2 / BREAK_RATE_LIMIT, 0))
    assert node.update(after=1e4) == pytest.approx((0, 0), abs=1e-9)


@pytest.mark.parametrize(
    ("lost", "pause", "counted"),
    [
        ([20], 1.0, 0),
        ([20, 20, 20], 1.0, 0),
        ([20, 21], 0.9 * BREAK_MEMORY, 2),
        ([20, 21], 1.1 * BREAK_MEMORY, 0),
        ([20, 21, 22], 1.0, 3),
    ],
)
def test_a_lost_neighbor_counts_only_if_another_is_lost_at_about_that_time(lost, pause, counted):
    node = Node(neighbors=0)
    for neighbor in lost:
        node.run(pause)
        node.estimator.count_break(neighbor)
    elapsed = pause * len(lost)
    gain = 1 - math.exp(-elapsed / min(elapsed, TIME_CONSTANT))
    assert node.update(after=0.0).breaks == pytest.approx(gain * counted / MIN_DEGREE / elapsed / BREAK_RATE_LIMIT)


@pytest.mark.parametrize(("silence", "loss"), [(2.0, 0.75 / 2), (2.5, 0.25)])
def test_the_loss_is_the_mean_over_the_neighbors_that_are_present(silence, loss):
    node = Node()
    node.two_way = {1: 1 / 0.75**2, 2: 4.0}
    node.silence[2] = silence
    assert node.update().losses == pytest.approx(FIRST_GAIN * loss / LOSS_LIMIT)


def test_the_losses_of_a_link_without_a_weak_signal_weigh_less():
    node = Node()
    node.two_way = {1: 4.0, 2: 4.0}
    node.strong.add(2)
    assert node.update().losses == pytest.approx(FIRST_GAIN * 0.5 * (1 + COLLISION_WEIGHT) / 2 / LOSS_LIMIT)


def test_losses_are_ignored_for_eight_seconds_after_a_busy_moment():
    node = Node()
    node.two_way[0] = 4.0
    node.is_busy = True
    node.update()
    node.is_busy = False
    assert not node.update(after=7.5).losses
    assert node.update(after=0.5).losses


def test_an_estimate_decays_in_twelve_seconds():
    node = Node()
    node.estimator.estimate = Conditions(0.2, 0.4)
    assert node.update(after=12.0) == pytest.approx((0.2 / math.e, 0.4 / math.e))


@pytest.mark.parametrize(
    ("neighbors", "own", "reported", "levels"),
    [
        (6, (0, 0), [(0.7, 1.4)] * 6, (0.6, 1.2)),
        (6, (1, 1), [], ((1 + 3 * REPORT_LEVEL) / 7, (1 + 6 * REPORT_LEVEL) / 7)),
        (9, (2, 2), [(2, 2)] * 9, (2, 2)),
        (1, (7, 0.7), [(7, 0.7)], (2, 0.2)),
        (0, (0, 0), [(0.7, 0)] * 6, (0.6, 0)),
    ],
    ids=["mean", "silent neighbors", "many neighbors", "few neighbors", "one-way neighbors"],
)
def test_the_levels_average_the_neighborhood(neighbors, own, reported, levels):
    node = Node(neighbors)
    node.estimator.estimate = Conditions(*own)
    node.update(reported=[Conditions(*one) for one in reported])
    assert node.estimator.levels == pytest.approx(levels)
