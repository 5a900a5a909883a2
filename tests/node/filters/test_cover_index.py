"""The covering index finds the same filters as a comparison with every filter."""

import math
import sys
from contextlib import suppress

from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.filters import Constraint, Filter, FilterError, covers, parse
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.filters.language import OPERATORS
from tests.node.support.filter_strategies import filters
from tests.node.support.jobs import finished

LARGEST = sys.float_info.max
ABOVE = math.nextafter(5, 9)
BELOW = math.nextafter(5, 0)


EDGES = [("<", ""), ("<=", ""), ("!=", True), (">=", LARGEST), ("=", LARGEST), (">", 0)]


EDGES += [("<=", -LARGEST), (">=", -LARGEST), ("<", 1), ("=", ""), ("=", False)]
EDGE_FILTERS = [Filter([Constraint("a", op, [value])]) for op, value in EDGES]


@given(st.lists(filters(), max_size=12), st.integers(0, 3))
def test_the_index_misses_no_cover(drawn, gone):
    index = CoverIndex()
    all_of = list(dict.fromkeys(drawn + EDGE_FILTERS))
    for one in all_of:
        index.add(one)
    for one in all_of[:gone]:
        index.discard(one)
    there = all_of[gone:]
    for one in all_of:
        assert [f for f in index.wider(one)[0] if covers(f, one)] == [f for f in there if covers(f, one)]
        assert [g for g in index.narrower(one)[0] if covers(one, g)] == [g for g in there if covers(one, g)]


def test_covering_is_transitive_at_boundary_values():
    """A withdrawn filter is replaced by the filters that it covers, so the index must find all of them."""
    numbers = 5, ABOVE, BELOW, 0, 5e-324, 2**53, 2.0**53 + 2, LARGEST, -LARGEST, math.nextafter(LARGEST, 0)
    texts = "", "\0", "\0" * 32, "\0" * 33, "a", "a\0", "ab", "\U0010ffff", "\U0010fffe\U0010ffff"
    pool = [parse("x exists"), parse(f"x in [5, {ABOVE}]"), parse('x in [5, "a"]')]
    index = CoverIndex()
    for value in (*numbers, *texts, True, False):
        for op in OPERATORS:
            with suppress(FilterError):
                pool.append(Filter([Constraint("x", op, [value])]))
    under = {f: {g for g in set(pool) if covers(f, g)} for f in set(pool)}
    for one in under:
        index.add(one)
    wider = {one: set(index.wider(one)[0]) for one in under}
    for one, covered in under.items():
        assert covered <= set(index.narrower(one)[0])
        assert all(under[other] <= covered and one in wider[other] for other in covered)


def indexed(*texts):
    index = CoverIndex()
    for text in texts:
        index.add(parse(text))
    return index


def test_the_candidates_exclude_other_attributes_values_and_bounds():
    index = indexed("x > 1", "x >= 5", "x > 5", "x < 9", "x > 6 and x < 8", "y > 1", "k = 1", "k in [1, 2]", "k = 3")
    assert list(map(str, index.wider(parse("x >= 5"))[0])) == ["x > 1", "x >= 5"]
    assert list(map(str, index.narrower(parse("x > 5"))[0])) == ["x > 5", "x < 8 and x > 6"]
    assert list(map(str, index.wider(parse("k = 1"))[0])) == ["k = 1", "k in [1, 2]"]
    assert list(map(str, index.narrower(parse("k in [2, 3]"))[0])) == ["k in [1, 2]", "k = 3"]


def test_a_filter_dominates_the_narrower_ones_in_the_order_of_their_addition_but_not_itself():
    index = indexed("x > 7", "x > 2", "x > 5", "*", "x > 9", "x > 2")
    middle = parse("x > 5")
    assert list(map(str, finished(index.dominated_by(middle)))) == ["x > 7", "x > 9"]
    assert list(map(str, finished(index.dominating(middle)))) == ["x > 2", "*"]
    assert list(map(str, finished(index.dominating(middle, first_only=True)))) == ["x > 2"]
    for text in ("x > 2", "*", "x > 100"):
        index.discard(parse(text))
    assert finished(index.dominating(middle)) == []
