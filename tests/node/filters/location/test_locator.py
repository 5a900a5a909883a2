"""Areas, and the positions by which a node judges them. Coordinates are in meters, and times in seconds."""

import pytest

from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.location.attributes import area_of, destination_attributes, restrict
from roamcast.node.filters.location.geometry import Position
from roamcast.node.filters.location.locator import Locator
from tests.node.support.lone_node import START, LoneNode

AREA = (0, 10, 20, 30)


def test_a_late_event_is_judged_by_the_position_at_its_publication():
    node = LoneNode()
    locator = Locator(node.env)
    addressed = destination_attributes(AREA)
    assert (locator.is_addressed({}), locator.is_addressed(addressed)) == (True, False)
    for position in [Position(5, 25), Position(25, 5), Position(5, 15), Position(None, None, 60, 10), Position(5, 35)]:
        locator.update(position)
        node.run(10)
    times = -5, 9, 10, 19, 20, 39, 40
    assert [time for time in times if locator.is_addressed(addressed, START + time)] == [-5, 9, 20, 39]
    assert not locator.is_addressed(addressed)


@pytest.mark.parametrize("attributes", [{"@area": "1,2,3"}, {"@radius": 5}, {"@radius": "5,5", "@x": 0, "@y": 0}])
def test_a_malformed_destination_contains_nobody(attributes):
    locator = Locator(LoneNode().env)
    locator.update(Position(0, 0))
    assert not locator.is_addressed(attributes)


@pytest.mark.parametrize(
    ("limits", "problem"),
    [
        ({"area": (20, 10, 0, 30)}, "inverted.*such as 0,10,20,30"),
        ({"area": AREA, "radius": 1}, "only one"),
        ({"radius": 0}, "above 0"),
        *(({"max_hops": hops}, "from 1 to 255") for hops in (0, 256, True, 1.0)),
    ],
)
def test_an_impossible_destination_is_refused(limits, problem):
    with pytest.raises(FilterError, match=problem):
        destination_attributes(**limits)


def test_a_filters_area_has_the_tightest_bound_of_each_side():
    assert area_of(parse("n > 3")) is None
    assert area_of(restrict(restrict(parse("n > 3"), AREA), (5, 0, 40, 25))) == (5, 10, 20, 25)


def test_a_publication_gets_the_latest_position_in_meters_and_every_fix_is_recorded():
    node = LoneNode()
    locator = Locator(node.env)
    assert locator.stamp({"n": 1}) == {"n": 1}
    locator.update(Position(3, 7, 60.5, 10.5, 1.7e9))
    locator.update(Position(latitude=61, longitude=11))
    assert locator.stamp({"n": 1, "@x": 99, "@radius": 5}) == {"n": 1, "@x": 3, "@y": 7, "@radius": 5}
    fields = "kind", "x", "y", "latitude", "longitude", "unix_time"
    assert [[record[name] for name in fields] for record in node.records] == [
        ["position", 3, 7, 60.5, 10.5, 1.7e9],
        ["position", None, None, 61, 11, None],
    ]


@pytest.mark.parametrize(
    ("attributes", "problem"),
    [({"@radius": 5}, "no position yet"), ({"@area": "1,2,3"}, "four numbers"), ({"@max_hops": 0}, "from 1 to 255")],
)
def test_a_publication_with_an_unusable_destination_is_refused(attributes, problem):
    with pytest.raises(FilterError, match=problem):
        Locator(LoneNode().env).stamp(attributes)


def test_the_position_takes_two_of_the_128_attributes():
    locator = Locator(LoneNode().env)
    locator.update(Position(0, 0))
    assert len(locator.stamp({f"a{n}": n for n in range(126)})) == 128
    with pytest.raises(FilterError, match="found 127 attributes; expected at most 126"):
        locator.stamp({f"a{n}": n for n in range(127)})
