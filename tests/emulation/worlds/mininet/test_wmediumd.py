"""Positions, range and rates as passed to wmediumd."""

import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast import topologies
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.realtime import probe
from roamcast.emulation.worlds.mininet import wmediumd
from roamcast.mobility import Movement, Trajectory
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio
from tests.support import runs


@pytest.mark.parametrize("name", ["rwp50-ped", "park-12", "split-and-merge", "minute-apart"])
@given(times=st.lists(st.floats(0.0, 120.0), min_size=1, max_size=12))
def test_positions_follow_the_trace_however_late_the_update(name, times):
    movement = _movement(name)
    reported = np.full((len(movement), 3), np.nan)
    updates = wmediumd.PositionUpdates(movement)
    for t in times:  # in any order and with any gaps, since errors do not accumulate
        for host, *place in updates.moved(t):
            reported[host] = place
        at = probe.places(movement, t)
        assert np.abs(reported[:, : at.shape[1]] - at).max() <= wmediumd.MIN_STEP
    assert updates.moved(times[-1]) == []


def test_no_two_stations_are_put_in_the_same_place():
    meet = [Trajectory(np.array([0.0, 1.0]), np.array([[x, 0.0], [0.0, 0.0]])) for x in (0.0, 0.04, *range(1, 26))]
    moves = wmediumd.PositionUpdates(Movement([str(k) for k in range(27)], meet, 2.0))
    reported = {}
    for t in (0.0, 0.5, 1.0):
        reported |= {host: place for host, *place in moves.moved(t)}
        assert len({"{:.1f} {:.1f} {:.1f}".format(*place) for place in reported.values()}) == 27
    assert np.abs(list(reported.values())).max() < 0.31


_movements: dict = {}


def _movement(name: str):
    if name not in _movements:
        _movements[name] = topologies.load(runs.LIBRARY / f"{name}.toml").movement()
    return _movements[name]


@given(st.floats(1.0, 1e5))
def test_wmediumd_delivers_up_to_the_range_and_not_beyond(reach):
    exponent, noise = wmediumd.path_loss(reach)
    edge = wmediumd.edge(exponent, noise)
    assert abs(edge - reach) <= 0.024 * reach
    for distance, arrives in ((edge * 0.999, True), (edge * 1.001, False)):
        # as wmediumd computes it
        above = wmediumd.TX_POWER + 2 * wmediumd.GAIN - int(wmediumd.loss(exponent, distance)) - noise
        assert (above >= wmediumd.MIN_SNR) == arrives


def test_broadcasts_go_out_at_a_rate_that_the_radio_has():
    assert [wmediumd.supported_rate(rate) for rate in (6e6, 5.9e6, 1e3, 1e9)] == [6.0, 5.5, 1.0, 54.0]


def test_reception_near_the_edge_of_the_range_is_undetermined():
    movement = topologies.load(runs.LIBRARY / "park-12.toml").movement()
    distances = np.linalg.norm(np.diff(probe.places(movement)[[0, 1]], axis=0))
    for share, certain in ((1.03, True), (1.01, False), (0.99, False), (0.97, True)):
        radio = UnitDiskRadio(range=float(distances) * share)
        found = probe.reception(movement, radio, propagation_of(radio, movement, 1), set(), edge=0.02)[0, 1]
        assert math.isnan(found) != certain
        assert not certain or found == float(share > 1)
