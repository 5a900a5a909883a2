"""The loss along straight lines, by hand and by brute force."""

import numpy as np
import pytest
import shapely

from roamcast.mobility.obstacles.attenuation import Footprint, WallIndex
from tests.support.inputs.maps import (
    path_loss,
)

COURT = shapely.box(0, 0, 30, 30).difference(shapely.box(10, 10, 20, 20))

FENCE = shapely.LineString([(0, -10), (0, 0), (5, 10)])


@pytest.mark.parametrize(
    ("shape", "a", "b", "walls", "meters"),
    [
        (COURT, (-5, 5), (35, 5), 2, 30),
        (COURT, (-5, 15), (35, 15), 4, 20),
        (COURT, (-5, 15), (15, 15), 2, 10),
        (COURT, (12, 15), (18, 15), 0, 0),  # in the courtyard
        (COURT, (-5, 5), (7, 5), 1, 7),
        (COURT, (2, 2), (5, 6), 0, 5),  # indoors
        (COURT, (2, 2), (2, 2), 0, 0),
        (COURT, (-5, -5), (35, 35), 4, 20 * 2**0.5),  # through four corners
        (COURT, (-5, 5), (5, -5), 0, 0),  # grazes a corner
        (COURT, (-5, 0), (35, 0), 0, 0),  # along a wall
        (COURT, (-5, 5), (0, 5), 0, 0),  # ends on a wall
        (FENCE, (-5, 0), (5, 0), 1, 0),  # through a joint
        (FENCE, (-5, 11), (9, 11), 0, 0),
        (COURT.exterior, (-5, 5), (35, 5), 2, 0),
    ],
)
def test_losses_by_hand(shape, a, b, walls, meters):
    for drawn in (shape, shape.reverse()):
        wall_index = WallIndex([Footprint(drawn, 9.0, 0.4)])
        assert [path_loss(wall_index, a, b), path_loss(wall_index, b, a)] == pytest.approx(
            [9 * walls + 0.4 * meters] * 2
        )


def test_no_signal_slips_between_two_houses_that_share_a_wall():
    wall_index = WallIndex([Footprint(shapely.box(x, 0, x + 10, 10), 9.0, 0.4) for x in (0, 10)])
    assert path_loss(wall_index, (10, -5), (10, 15)) == pytest.approx(22)
    assert path_loss(wall_index, (-5, 5), (25, 5)) == pytest.approx(44)


def test_losses_equal_those_of_intersecting_every_line_with_every_footprint():
    rng = np.random.default_rng(1)
    lines = [shapely.LineString(rng.uniform(0, 200, 2) + rng.uniform(-40, 40, (6, 2))) for _ in range(40)]
    shapes = lines[:10] + [line.buffer(3, quad_segs=64) for line in lines[10:]]  # concave, overlapping, with holes
    footprints = [Footprint(shape, *rng.uniform(0.1, 9, 2)) for shape in shapes]
    wall_index = WallIndex(footprints)
    for start, ends in zip(rng.uniform(0, 200, (3, 2)), rng.uniform(0, 200, (3, 100, 2)), strict=True):
        paths = [shapely.LineString([start, end]) for end in ends]
        expected = sum(
            wall * shapely.get_num_coordinates(shapely.intersection(paths, shape.boundary if shape.area else shape))
            + depth * shapely.length(shapely.intersection(paths, shape))
            for shape, wall, depth, *_ in footprints
        )
        assert wall_index.losses(start, ends) == pytest.approx(expected)


def test_a_path_through_the_corner_of_four_yards_crosses_two_walls_there():
    yards = [shapely.box(x, y, x + 10, y + 10).exterior for x in (0, 10) for y in (0, 10)]
    wall_index = WallIndex([Footprint(one, 9.0, 0.0, free_standing=True) for one in yards])
    assert wall_index.losses(np.array([5.0, 5]), np.array([[15.0, 15], [15, 5], [15, 5], [6, 6]])).tolist() == [
        18,
        9,
        9,
        0,
    ]


def test_lines_keep_their_order_across_batches_and_the_stronger_of_two_walls_counts(monkeypatch):
    monkeypatch.setattr("roamcast.mobility.obstacles.attenuation.MAX_BATCH", 6)
    walls = [(10, 3.0), (10, 7.0), (20, 2.0)]
    index = WallIndex([Footprint(shapely.LineString([(x, -9), (x, 9)]), loss, 1, False, True) for x, loss in walls])
    ends = np.array([[25.0, 1], [5, 1], [15, 2], [30, -4], [30, 40]])
    assert index.losses(np.zeros(2), ends).tolist() == [9, 0, 7, 9, 0]
