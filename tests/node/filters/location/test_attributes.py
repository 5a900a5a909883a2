"""Origins and destinations as attributes."""

import pytest

from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.location.attributes import (
    area_of,
    destination_attributes,
    parse_point,
    restrict,
    split_location,
)
from roamcast.node.filters.location.geometry import MAX_COORDINATE


@pytest.mark.parametrize(
    ("limits", "attributes"),
    [
        ({}, {}),
        ({"area": (1, 20.5, 300, 4000)}, {"@area": "1,20.5,300,4000"}),
        ({"radius": 0.5, "max_hops": 255}, {"@radius": 0.5, "@max_hops": 255}),
        ({"max_hops": 1}, {"@max_hops": 1}),
    ],
)
def test_a_subscriber_gets_the_publishers_limits_and_position_apart_from_the_attributes(limits, attributes):
    assert destination_attributes(**limits) == attributes
    event = {"kind": "a", "@x": 3, "@y": 7, **attributes}
    assert split_location(event) == ({"kind": "a"}, {"position": (3, 7), **limits})


def test_half_a_position_stays_an_ordinary_attribute():
    assert split_location({"@x": 3, "n": 1}) == ({"@x": 3, "n": 1}, {})


def test_a_point_has_two_numbers():
    assert parse_point("3,7") == (3, 7)
    with pytest.raises(FilterError, match="position: found '3'"):
        parse_point("3")


def test_a_subscription_to_an_area_bounds_the_origin_on_all_four_sides():
    expected = parse('n > 9 and "@x" >= 1 and "@y" >= 20 and "@x" <= 5 and "@y" <= 30')
    assert restrict(parse("n > 9"), "1,20,5,30") == expected
    assert restrict(expected, None) == expected


def test_the_area_of_a_filter_is_open_on_the_sides_without_a_numeric_bound():
    subscription = parse('"@x" > 3 and "@y" < 7 and "@y" > "a" and "@x" != 5')
    assert area_of(subscription) == (3, -MAX_COORDINATE, MAX_COORDINATE, 7)
