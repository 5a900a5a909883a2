"""Areas, and whether a host was in one."""

import pytest

from roamcast.analysis.delivery.areas import destination, subscribed_area
from tests.analysis.support.chain import positions
from tests.analysis.support.rundirs import value

RECTANGLE = (2, -1, 8, 1)


@pytest.mark.parametrize(
    ("attributes", "area"),
    [
        ({"@area": "[1, 2, 3, 4]"}, (1, 2, 3, 4)),
        ({"@x": 1, "@y": 2, "@radius": 3}, (1, 2, 3)),
        ({"@x": 1, "@y": 2}, None),
        ({"@radius": 3}, None),
        ({"@area": "[1]"}, None),
    ],
)
def test_a_destination_is_a_complete_rectangle_or_circle(attributes, area):
    assert destination([{"name": name, "value": value(one)} for name, one in attributes.items()]) == area


def test_a_subscribed_area_needs_all_four_bounds():
    bounds = ("@x", ">=", 0), ("@x", "<=", 3), ("@y", ">=", 2), ("@y", "<=", 4)
    constraints = [{"name": name, "op": op, "values": [value(bound)]} for name, op, bound in bounds]
    assert (subscribed_area(constraints), subscribed_area(constraints[1:])) == ((0, 2, 3, 4), None)


@pytest.mark.parametrize(
    ("area", "inside"),
    [((5, 0, 5, 0), True), ((6, 0, 9, 0), False), ((0, 1, 9, 2), False), ((2, 4, 5), True), ((2, 4, 4.9), False)],
)
def test_an_area_includes_its_border(area, inside):
    assert positions((0, 5)).was_in(area, 2, 1) == inside


@pytest.mark.parametrize(
    ("start", "end", "stayed"),
    [(9, 11, False), (10, 19, True), (10, 20, False), (15, 35, False), (30, 39, True), (30, 40, False)],
)
def test_a_host_stays_in_an_area_until_it_leaves_or_restarts(start, end, stayed):
    assert positions((10, 5), (20, 9), (30, 5), starts=(40,)).stayed_in(RECTANGLE, 2, start, end) == stayed


def test_at_the_instant_of_a_move_both_positions_count():
    index = positions((10, 5), (20, 9), (30, 5))
    assert [at for at in (9, 10, 20, 21, 30) if index.was_in(RECTANGLE, 2, at)] == [10, 20, 30]
