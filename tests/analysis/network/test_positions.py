"""The table `positions`."""

import math

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.network import positions
from roamcast.mobility import Trajectory

# The host waits, walks, jumps, and is absent from 5 to 7 s.
WALK = Trajectory([1, 3, 3, 9], [(0, 0), (6, 8), (20, 0), (20, 3)], [(0, 5), (7, math.inf)])


def test_each_present_host_has_a_row_for_each_second():
    rows = positions.sample_positions([Trajectory.fixed((1, 2, 3)), WALK], 10.5)
    assert rows.loc[rows["node"] == 0, ["x", "y", "z", "speed"]].to_numpy().tolist() == [[1, 2, 3, 0]] * 11
    walk = rows[rows["node"] == 1]
    assert walk["t"].tolist() == [0, 1, 2, 3, 4, 7, 8, 9, 10]
    assert walk[["x", "y"]].to_numpy() == pytest.approx(np.array([WALK.position(t) for t in walk["t"]]))
    assert walk["speed"].tolist() == [WALK.speed(t) for t in walk["t"]]
    assert walk["z"].isna().all()


def test_a_large_run_has_a_longer_step(monkeypatch):
    monkeypatch.setattr(positions, "MAX_ROWS", 8)
    assert positions.sample_positions([Trajectory.fixed((0, 0))] * 2, 10)["t"].tolist() == [0, 3, 6, 9] * 2


def test_records_without_coordinates_are_left_out():
    records = pd.DataFrame({"t": [1.0, 2.0], "node": 4, "line": 0, "x": [math.nan, 5.0], "y": [math.nan, 6.0]})
    assert positions.recorded_positions(records).dropna(axis=1).to_dict("records") == [
        {"node": 4, "t": 2.0, "x": 5.0, "y": 6.0}
    ]


def test_an_absent_host_has_neither_a_place_nor_a_speed_and_one_that_only_jumps_has_no_speed():
    times = np.array([2.0, 6.0])
    np.testing.assert_equal(positions.points(WALK, times), [[3, 4], [math.nan, math.nan]])
    np.testing.assert_equal(positions.speeds(WALK, times), [5, math.nan])
    assert np.isnan(positions.speeds(Trajectory([0, 3, 3, 9], [(0, 0), (0, 0), (5, 0), (5, 0)]), times)).all()
