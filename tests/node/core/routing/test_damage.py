"""What an injected fault does to a routing table."""

import random
from collections import Counter

import pytest

from roamcast.node.core.routing.damage import Damage
from roamcast.node.filters import parse

FILTERS = {one.hash: one for one in (parse(f"n = {number}") for number in range(400))}


@pytest.mark.parametrize("share", [0.0, 0.5, 1.0])
def test_the_share_of_the_entries_is_hit_and_a_quarter_of_those_is_moved_and_a_quarter_copied(share):
    entries = {"a": dict(FILTERS), "other": dict(FILTERS)}
    after = Damage("tables", random.Random(1), share).scrambled(entries, ["a", "b"])
    assert entries["a"] == FILTERS
    assert list(after) == ["a", "b"]
    places = Counter(key in after["b"] for key in FILTERS)
    assert places[True] / 400 == pytest.approx(share / 2, abs=0.07 * share + 1e-9)
    copied = FILTERS.keys() & after["a"].keys() & after["b"].keys()
    assert len(copied) / 400 == pytest.approx(share / 4, abs=0.1 * share + 1e-9)


def test_even_an_empty_table_can_be_damaged():
    [subscription] = Damage("tables", random.Random(1), 1.0).scrambled({}, ["a"])["a"].values()
    assert str(subscription).startswith("corrupt = ")
