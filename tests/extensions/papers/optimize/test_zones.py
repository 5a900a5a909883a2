"""Zone sizes, checked by counting the points of a grid."""

import itertools
import random

import pytest

from roamcast.extensions.papers.optimize.zones import AXIS, POINT, ZoneError
from roamcast.node.filters import parse
from tests.node.support.jobs import overlap_size

KINDS = ("a", "b", "c", 1, True, b"a")
TEXT = {"a": '"a"', "b": '"b"', "c": '"c"', 1: "1", b"a": "0x61"}


def zone(*filters):
    return frozenset(map(parse, filters))


def random_zone(rng, max_filters):
    def one():
        (left, right), (low, high) = (sorted(rng.sample(range(9), 2)) for _ in "xy")
        kinds = ", ".join("true" if kind is True else TEXT[kind] for kind in rng.sample(KINDS, 3))
        return f"x >= {left} and x < {right} and y >= {low} and y < {high} and kind in [{kinds}]"

    return zone(*(one() for _ in range(rng.randint(0, max_filters))))


@pytest.mark.parametrize("seed", range(4))
def test_zone_size_equals_the_number_of_matching_cells(seed):
    rng = random.Random(seed)
    cells = [{"x": x + 0.5, "y": y + 0.5, "kind": kind} for x, y, kind in itertools.product(range(8), range(8), KINDS)]
    for _ in range(25):
        zones = random_zone(rng, 4), random_zone(rng, 6), random_zone(rng, 2)
        inside = [[any(one.matches(cell) for one in filters) for filters in zones] for cell in cells]
        assert overlap_size(*zones) * AXIS**3 / POINT == pytest.approx(inside.count([True, True, False])), zones


@pytest.mark.parametrize(
    "x, y, length",
    [
        ("v >= 0.25 and v < 1", "v > 0.5", 0.5 - POINT),
        ("v >= 0 and v <= 5", "v >= 5 and v <= 9", POINT),
        ("v >= 0 and v < 5", "v >= 5 and v <= 9", 0),
        ("v in [1, 2, 3]", "v != 2", 2 * POINT),
        ("v = 1", "v = true", 0),
        ("v = 1e300", "v > 1e200", POINT),
        ("v = 1", "*", POINT),
        ("v exists", "*", AXIS),
        ('v != "a"', "v exists", AXIS / 3),
        ('v prefix "ab"', 'v in ["abc", "abd", "b"]', 2 * POINT),
        ('v prefix "ab"', 'v prefix "b"', 0),
    ],
)
def test_the_overlap_of_two_filters(x, y, length):
    assert overlap_size(zone(x), zone(y)) == overlap_size(zone(y), zone(x))
    assert overlap_size(zone(x), zone(y)) * AXIS == pytest.approx(length, rel=1e-9, abs=0)


def test_the_narrowest_filter_still_has_a_size():
    narrow = zone(" and ".join(f"a{n} = 1" for n in range(16)))
    assert overlap_size(narrow, narrow) > 0


@pytest.mark.parametrize("filters", [[f"a{n} > 0" for n in range(40)], [f"a > {n}" for n in range(500)]])
def test_zones_too_complex_to_measure_are_refused(filters):
    with pytest.raises(ZoneError, match="steps"):
        overlap_size(zone("*"), zone(*filters))
