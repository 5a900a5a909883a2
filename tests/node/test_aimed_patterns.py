"""Patterns that are slow to search for, wherever filters are tried on each other's values."""

from __future__ import annotations

from contextlib import suppress

import pytest

from roamcast.node.filters import Constraint, Filter, cost, covers, overlaps
from roamcast.node.filters.meter import searching
from roamcast.node.filters.zones import ZoneError, measuring
from roamcast.node.routing.backlog import STEPS


class Searches:
    """Makes patterns that match only at the end of a value, and counts the worst case of each search in steps."""

    def __init__(self) -> None:
        self.steps = 0

    def pattern(self, length: int) -> Constraint:
        made = Constraint("a", "contains", ["a" * length + "baa"])
        test = made.test

        def counted(value: object) -> bool:
            self.steps += searching(made.scan, len(value)) if isinstance(value, str) else 0
            return test(value)

        object.__setattr__(made, "test", counted)
        return made


def value(length: int) -> str:
    return "a" * length + "baa"


@pytest.mark.parametrize("patterns", [20, 380])
def test_measuring_a_zone_pays_for_its_searches(patterns):
    searches, paid = Searches(), 0
    behind = [Filter([searches.pattern(200 + k)]) for k in range(patterns)]
    behind += [Filter([Constraint("a", "=", [value(1000 - k)])]) for k in range(10)]
    with suppress(ZoneError):
        for steps in measuring(frozenset([Filter([Constraint("a", "exists")])]), frozenset(behind)):
            paid += steps
            assert steps <= STEPS and searches.steps <= paid
    assert searches.steps or patterns > 20, "few are measured"


@pytest.mark.parametrize(("compare", "values"), [(covers, 4), (overlaps, 1)])
def test_comparing_two_filters_pays_for_its_searches(compare, values):
    searches = Searches()
    wide = Filter([searches.pattern(220 + k) for k in range(16)])
    narrow = Filter([Constraint("a", "in", [value(1000 - k) for k in range(values)])])
    assert compare(wide, narrow) and STEPS / 2 < searches.steps <= cost(wide, narrow)
