"""The loss of a link, as the radio's own loss and the rows of a link table decide it."""

import math

import numpy as np
import pytest

from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import Locator, LogDistance
from roamcast.emulation.scheduler import Clock
from roamcast.mobility import LinkTable, Movement, Trajectory
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

CLEAR = 50.0  # dB of path loss that every frame survives


def two_hosts(rows, loss):
    """Return the clock and the neighborhood of two hosts that stand side by side."""
    trajectories = [Trajectory(np.zeros(1), np.array([[x, 0.0]])) for x in (0.0, 1.0)]
    movement = Movement(["0", "1"], trajectories, 10.0, link_table=LinkTable(rows))
    radio = LogDistanceRadio(model="log_distance", shadowing=0.0)
    propagation = LogDistance(Locator(trajectories), 1, radio, [20.0, 20.0])
    clock = Clock()
    return clock, Neighborhood(clock, movement, propagation, loss, lambda kind, **fields: None, movement.duration)


@pytest.mark.parametrize("loss", [0.0, 0.25])
def test_the_loss_of_the_radio_applies_unless_the_latest_row_gives_a_delivery_ratio(loss):
    qualities = [(math.nan, CLEAR), (0.6, math.nan), (math.nan, CLEAR), (1.0, math.nan), (0.0, math.nan)]
    clock, neighborhood = two_hosts([(t, 0, 1, *quality) for t, quality in enumerate(qualities, 1)], loss)
    for t, ratio in enumerate([1 - loss, 1 - loss, 0.6, 1 - loss, 1.0, 0.0]):
        clock.run(t + 0.25)
        assert neighborhood.delivery_ratio(0, 1) == pytest.approx(ratio, abs=1e-3)
        assert neighborhood.delivery_ratio(1, 0) == pytest.approx(1 - loss, abs=1e-3)


@pytest.mark.parametrize(
    ("loss", "quality", "is_lossless"),
    [(0.0, (math.nan, CLEAR), True), (0.25, (math.nan, CLEAR), False), (0.0, (0.6, math.nan), False)],
)
def test_links_are_lossless_only_if_neither_the_radio_nor_a_later_row_has_a_loss(loss, quality, is_lossless):
    _, neighborhood = two_hosts([(0.0, 0, 1, 1.0, math.nan), (5.0, 0, 1, *quality)], loss)
    assert neighborhood.lossless == is_lossless
