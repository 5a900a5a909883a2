"""A member fills a table, and withdraws all but a few filters. Those must not keep the memory of the others."""

from __future__ import annotations

import gc
import tracemalloc
from collections.abc import Callable

import pytest

from roamcast.node.filters import Filter
from roamcast.node.filters.candidates import Candidates, _sketch
from roamcast.node.filters.language import Constraint
from roamcast.node.ids import LinkId
from roamcast.node.routing.table import SubscriptionTable

LINK, MANY, STAY = LinkId(0, 1, 1), 600, 6
SHAPES: dict[str, Callable[[int], Filter]] = {
    "values of one attribute": lambda n: Filter([Constraint("a", "in", range(32 * n, 32 * n + 32))]),
    "filters of one value": lambda n: Filter([Constraint("a", "in", [*range(31), 100 + n])]),
    "slots of one block": lambda n: Filter([Constraint(name, "prefix", [f"{n:x}"]) for name in "abcd"]),
    "groups of one cluster": lambda n: Filter([Constraint(f"a{n}", ">", [0])]),
}


def memory_of(filters: list[Filter]) -> tuple[SubscriptionTable, int]:
    """A table that has held these and kept the last few, and its bytes."""
    tracemalloc.start()
    try:
        table = SubscriptionTable()
        table.cover = Candidates()
        for one in filters:
            table.add(LINK, one)
        for one in filters[:-STAY]:
            table.remove(LINK, one.hash)
        gc.collect()
        return table, tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("shape", SHAPES)
def test_the_filters_that_stay_take_little_more_than_in_a_new_table(shape, monkeypatch):
    filters = [SHAPES[shape](number) for number in range(MANY)]
    sketches = {one.hash: _sketch(one) for one in filters}  # their cache has a limit of its own
    monkeypatch.setattr("roamcast.node.filters.candidates._sketch", lambda one: sketches[one.hash])
    (table, emptied), (_, new) = memory_of(filters), memory_of(filters[-STAY:])
    assert emptied < 2 * new + 200 * MANY  # the table's outermost dicts are few, and may keep their size
    last = filters[-1].constraints
    event = {one.name: 1 if one.op == ">" else one.values[-1] for one in last}
    assert table.match(event) == ([LINK], [])
