"""The node's projection, and the parsing of areas."""

import math

import numpy as np
import pytest

from roamcast.mobility.geo import Origin
from roamcast.node.filters import FilterError
from roamcast.node.filters.location.attributes import destination_attributes, destination_of, has_hop_limit
from roamcast.node.filters.location.geometry import Circle, Rectangle, bounding_box, coordinates, project


@pytest.mark.parametrize("origin", [(48.1, 11.6), (-33.9, -70.7), (0.0, 179.99), (78.2, 15.6)])
def test_the_projection_matches_the_one_used_for_traces(origin):
    points = np.array([(7000.0, 7000.0), (-10000.0, 0.0), (3.0, -400.0)])
    for point, degrees in zip(points, Origin(*origin).to_degrees(points), strict=True):
        assert math.dist(project(*degrees, origin), point) < 0.01


@pytest.mark.parametrize(
    ("area", "radius", "message"),
    [
        ((9, 0, 1, 5.5), None, "found 9,0,1,5.5, which is inverted; .* such as 1,0,9,5.5"),
        ((0, 5, 1, 0), None, "inverted"),
        ((0, 0, 1), None, "four numbers"),
        ((0, 0, math.nan, 1), None, "four numbers"),
        ((0, 0, 10**400, True), None, "four numbers"),
        (None, 0, "above 0"),
        (None, "5", "above 0"),
        ((0, 0, 1, 1), 5, "only one"),
    ],
)
def test_a_bad_destination_is_refused(area, radius, message):
    with pytest.raises(FilterError, match=message):
        destination_attributes(area, radius)


@pytest.mark.parametrize("attributes", [{"@area": b"\0\0\1\1"}, {"@area": "nan"}, {"@radius": 5, "@x": "0", "@y": 0}])
def test_a_malformed_destination_from_the_network_contains_nobody(attributes):
    assert not destination_of(attributes).contains(0, 0)


@pytest.mark.parametrize(("value", "is_limited"), [(1, True), (255, True), (0, False), ("2", False), (True, False)])
def test_only_a_limit_that_the_routing_obeys_counts_as_a_hop_limit(value, is_limited):
    assert (has_hop_limit({"@max_hops": value}), has_hop_limit({"max_hops": value})) == (is_limited, False)


BOX = Rectangle(1, 20, 5, 30)


def test_a_rectangle_includes_each_side_of_its_border():
    for (x, y), (beyond_x, beyond_y) in [
        ((1, 25), (0, 25)),
        ((5, 25), (6, 25)),
        ((3, 20), (3, 19)),
        ((3, 30), (3, 31)),
    ]:
        assert (BOX.contains(x, y), BOX.contains(beyond_x, beyond_y)) == (True, False)
        assert BOX.intersects(Rectangle(x, y, x, y))
        assert not BOX.intersects(Rectangle(beyond_x, beyond_y, beyond_x, beyond_y))


@pytest.mark.parametrize(("x", "y"), [(8, 34), (-2, 16), (3, 35), (10, 22)])
def test_a_circle_reaches_the_nearest_point_of_a_rectangle(x, y):
    assert [Circle(x, y, radius).intersects(BOX) for radius in (4.99, 5)] == [False, True]


def test_a_bounding_box_takes_each_side_from_the_outermost_box():
    assert bounding_box([BOX, None, Rectangle(-4, 22, 3, 41), Rectangle(2, 17, 9, 18)]) == (-4, 17, 9, 41)
    assert bounding_box([None]) is None


def test_coordinates_are_read_as_people_write_them_up_to_a_million_kilometers():
    for given in ("3,-4.5", "(3, -4.5)", "[3, -4.5]", [3, -4.5]):
        assert coordinates(given, 2) == (3, -4.5)
    assert coordinates((10**9, -(10**9)), 2) == (1e9, -1e9)
    for given in ("3", "3,4,5", "3;4", (3, True), (3, -(10**9) - 1), b"34", 3):
        assert coordinates(given, 2) is None
