"""Random waypoint and Gauss-Markov in a box, and Gauss-Markov's memory."""

import math
import tomllib

import numpy as np
import pytest

from roamcast import topologies
from roamcast.mobility.models import GaussMarkov, RandomWaypoint
from roamcast.mobility.models.waypoint import mean_leg, mean_speed
from roamcast.topologies import ScenarioError

BOX = (100.0, 200.0, 50.0, 400.0, 300.0, 70.0)
MODELS = [
    RandomWaypoint(area=BOX, speed=(15, 25), pause=0),
    GaussMarkov(area=BOX, speed=(15, 25), maxPitch=1.2, ignore=60),
    GaussMarkov(area=BOX, speed=(15, 25), alpha=0.85, ignore=60),
]


def velocities(path):
    seconds = np.diff(path.times)
    is_long = seconds > 1e-4  # rounding spoils the speed of a shorter leg
    return np.diff(path.points, axis=0)[is_long] / seconds[is_long, None]


def scenario_of(mobility, **tables):
    return topologies.build({"run": {"duration": 60}, "hosts": {"count": 4}, "mobility": mobility, **tables})


@pytest.mark.parametrize("model", MODELS)
def test_hosts_fill_the_box_at_their_speed_and_a_longer_run_keeps_their_paths(model):
    movement = model.movement(12, 200, seed=2)
    points = np.vstack([path.points for path in movement.trajectories])
    assert points.clip(BOX[:3], BOX[3:]) == pytest.approx(points, abs=1e-9)
    assert np.ptp(points, axis=0) == pytest.approx([300, 100, 20], rel=0.05)
    speeds = np.concatenate([np.linalg.norm(velocities(path), axis=1) for path in movement.trajectories])
    assert 15 - 1e-4 <= speeds.min() < speeds.max() <= 25 + 1e-4
    assert model.movement(3, 50, seed=2).positions(49.0) == pytest.approx(movement.positions(49.0)[:3])


def test_no_climb_is_steeper_than_the_greatest_pitch():
    [path] = GaussMarkov(area=BOX, speed=10, maxPitch=0.3, ignore=0).movement(1, 900, seed=1).trajectories
    assert np.abs(velocities(path)[:, 2]).max() == pytest.approx(10 * math.sin(0.3), rel=0.02)


def test_the_mean_leg_in_a_box_is_robbins_constant_in_a_cube_and_that_of_the_rectangle_in_a_flat_one():
    assert mean_leg((10, 10, 10)) == pytest.approx(6.617071822, rel=1e-6)
    assert mean_leg((800, 1e-3, 500)) == pytest.approx(mean_leg((800, 500)), rel=1e-5)


@pytest.mark.extended
def test_random_waypoint_starts_in_its_steady_state_in_a_high_box():
    sides, speed, pause = (20.0, 30.0, 400.0), (1.0, 9.0), (0.0, 60.0)
    movement = RandomWaypoint(area=sides, speed=speed, pause=pause).movement(1500, 1, seed=4)
    speeds = [path.speed(0.0) for path in movement.trajectories]
    assert np.mean(speeds) == pytest.approx(mean_speed(sides, speed, pause), rel=0.1)


@pytest.mark.parametrize("alpha", [0.0, 0.5, 0.85])
def test_alpha_is_the_correlation_of_successive_speeds_and_headings(alpha):
    model = GaussMarkov(area=(1e9, 1e9), speed=(10, 1000), alpha=alpha, angleStdDev=0.2, updateFrequency=1, ignore=20)
    [path] = model.movement(1, 3000, seed=1).trajectories
    x, y = velocities(path).T
    for values, deviation in (np.hypot(x, y), 0.5), (np.unwrap(np.arctan2(y, x)), 0.2):
        assert np.corrcoef(values[1:], values[:-1])[0, 1] == pytest.approx(alpha, abs=0.06)
        assert values.std() == pytest.approx(deviation, rel=0.12)


def test_the_border_reflects_the_mean_heading():
    model = GaussMarkov(area=(60, 50), speed=10, alpha=0.6, angleStdDev=0.05, updateFrequency=1, ignore=0)
    for path in model.movement(4, 1500, seed=1).trajectories:
        x, y = np.abs(velocities(path).T)
        assert np.arctan2(y, x).std() < 0.06


def test_a_scenario_takes_a_box_and_a_group_that_cannot_fly_stays_on_the_ground_below():
    groups = {"cars": {"count": 1, "mobility": {"model": "random_walk"}}, "kites": {"count": 1, "mobility": {}}}
    scenario = scenario_of({"model": "gauss_markov", "area": list(BOX), "alpha": 0.85, "ignore": 60}, groups=groups)
    assert scenario.groups["cars"].mobility.area == (100, 200, 400, 300)
    heights = scenario.movement().positions(30.0)[:, 2]
    assert (heights >= 50).tolist() == [True] * 4 + [False, True]
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


@pytest.mark.parametrize(
    ("mobility", "message"),
    [
        ({"model": "random_walk", "area": [9, 9, 9]}, 'only "random_waypoint" and "gauss_markov" move in three'),
        ({"area": [0, 0, 9, 5, 5, 9]}, "each maximum above its minimum"),
        ({"area": [9, 9, 0]}, r"mobility.area\[2\]: found 0"),
        ({"area": [9, 9], "z": 5}, r"give area = \[x, y, z\]"),
        ({"model": "gauss_markov", "area": [900, 900, 1e-6]}, "use a higher box"),
    ],
)
def test_an_unusable_box_is_refused_with_the_remedy(mobility, message):
    with pytest.raises(ScenarioError, match=message):
        scenario_of(mobility)
