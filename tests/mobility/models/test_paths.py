"""The geometry that the models share."""

import math

import numpy as np
import pytest

from roamcast.mobility.models.paths import advance, collect, reflected_leg


@pytest.mark.parametrize(
    ("quarter_turns", "expected"),
    [(0, (25, 30, 4, math.pi)), (1, (6, 5, 10, -math.pi / 2)), (2, (5, 0, 4, 0)), (3, (4, 5, 0, math.pi / 2))],
)
def test_a_straight_line_ends_at_the_border_with_its_inward_normal(quarter_turns, expected):
    assert advance((30, 10), 5, 4, quarter_turns * math.pi / 2, math.inf) == pytest.approx(expected)


def test_a_leg_is_reflected_like_a_ray_and_keeps_its_speed():
    rows = list(reflected_leg((20, 10), (7, 4, 4), math.atan2(3, 4), speed=5, duration=5))
    assert rows == pytest.approx(np.array([(9, 12, 10), (11, 20, 4), (12, 16, 1)]))


def test_only_the_waypoints_that_cover_the_run_are_collected():
    assert collect(((time, time, 0) for time in range(-7, 99, 3)), 8).times.tolist() == [-1, 2, 5, 8]
