"""The index agrees with a linear search after any additions and removals."""

import math
import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node.filters import Constraint, Filter, Index, parse
from roamcast.node.filters.bitmap import BLOCK_SIZE, CHUNK_SIZE, MAX_HOP_BITMAPS
from roamcast.node.filters.language import ORDERINGS, PATTERNS
from tests.node.support.filter_strategies import attributes, filters
from tests.support.examples import examples

HOPS = ["north", "south", 7]


def is_empty(index: Index) -> bool:
    rest = index._others
    tables = index._topics, index._entries, index._clusters, index._equal
    return not (any(tables) or rest.bare or rest.linear or rest.groups or rest.size)


def brute_force(pairs: set, event: dict) -> set:
    return {hop for filter, hop in pairs if filter.matches(event)}


@given(
    st.lists(st.tuples(st.booleans(), filters(), st.sampled_from(HOPS)), max_size=30),
    st.lists(attributes(), max_size=5),
    st.randoms(use_true_random=False),
)
def test_index_equals_brute_force(steps, events, rng):
    index = Index()
    pairs = set()
    for adding, filter, hop in steps:
        if not adding and pairs:
            filter, hop = rng.choice(sorted(pairs, key=str))
            assert index.remove(filter, hop)
            pairs.remove((filter, hop))
        else:
            assert index.add(filter, hop) == ((filter, hop) not in pairs)
            pairs.add((filter, hop))
        for event in events:
            assert index.match(event) == brute_force(pairs, event)


@pytest.mark.parametrize("names", [1, 3])
def test_large_clusters_grow_and_shrink(names):
    """Filters that share an access predicate are matched by counting, or individually once few are left."""
    rng = random.Random(names)
    index = Index()
    pairs = set()

    def constraint(name: str) -> Constraint:
        op = rng.choice(["=", "!=", "<", "<=", ">", ">=", "in", "exists"])
        values = () if op == "exists" else [rng.randrange(6) / 2 for _ in range(3 if op == "in" else 1)]
        return Constraint(name, op, values)

    def some_filter() -> Filter:
        rest = [constraint(f"x{rng.randrange(names)}") for _ in range(rng.randrange(4))]
        return Filter([Constraint("kind", "=", ("k",)), *rest])

    def check() -> None:
        for _ in range(10):
            event = {
                "kind": "k",
                **{f"x{i}": rng.choice([0, 0.5, 1, 2, 2.5, True, "a"]) for i in range(names)},
            }
            assert index.match(event) == brute_force(pairs, event)
        assert index.match({"kind": "other", "x0": 1}) == set()

    for round in range(6):
        for _ in range(40):
            pair = some_filter(), rng.randrange(30)
            index.add(*pair)
            pairs.add(pair)
        check()
        for pair in rng.sample(sorted(pairs, key=str), len(pairs) - round % 3):
            assert index.remove(*pair)
            pairs.remove(pair)
            if len(pairs) < 12:
                check()
    for pair in sorted(pairs, key=str):
        index.remove(*pair)
    assert is_empty(index)
    assert index.match({"kind": "k", "x0": 1}) == set()


# ---- many filters on the same attributes, stored as bitmaps

ORDERED = [
    0,
    -0.0,
    1,
    1.0,
    1.5,
    0.1,
    -3,
    2**53,
    -(2**53),
    2.0**60,
    1e308,
    -1e308,
    5e-324,
    "",
    "a",
    "ab",
    "abc",
    "b",
    "ba",
    "\u00e9",
    "\U0001f600",
    b"",
    b"a",
    b"ab",
    b"ba",
    b"\xff",
]
BOUNDS = [*ORDERED, True, False]
# Includes values that no valid event carries.
EVENT_VALUES = st.one_of(
    st.sampled_from(BOUNDS),
    st.floats(),
    st.integers(),
    st.text("ab\u00e9", max_size=4),
    st.binary(max_size=2),
    st.sampled_from([10**400, -(10**400), 2**53 + 1, math.nan, math.inf, -math.inf]),
)


def some_constraint(rng: random.Random, name: str) -> Constraint:
    op = rng.choice(["=", "!=", *ORDERINGS * 2, *PATTERNS, "exists", "in"])
    if op == "exists":
        return Constraint(name, op)
    if op == "in":
        return Constraint(name, op, rng.sample(BOUNDS, 3))
    usable = (
        BOUNDS if op in ("=", "!=") else [value for value in ORDERED if op in ORDERINGS or type(value) in (str, bytes)]
    )
    if op in ORDERINGS and rng.random() < 0.5:
        return Constraint(name, op, (rng.uniform(-5, 5),))
    return Constraint(name, op, (rng.choice(usable),))


@pytest.mark.extended
@settings(max_examples=examples(60))
@given(
    st.integers(0, 2**32),
    st.sampled_from([3, 3 * MAX_HOP_BITMAPS]),
    st.booleans(),
    st.lists(st.dictionaries(st.sampled_from("ab"), EVENT_VALUES), min_size=1, max_size=12),
)
def test_many_filters_on_the_same_attributes_equal_brute_force(seed, hops, equality, events):
    """Covers all operators and types, repeated operators on an attribute, and an optional leading equality."""
    rng = random.Random(seed)
    index = Index()
    pairs = set()
    first = [Constraint("kind", "=", ("k",))] if equality else []
    events = [{**event, "kind": "k"} for event in [*events, {"a": math.nan, "b": math.nan}]]

    def check() -> None:
        for event in events:
            assert index.match(event) == brute_force(pairs, event)

    for _ in range(3):
        for _ in range(150):
            names = rng.choice(["a", "ab", "ab", "aab", "abb"])
            one = Filter([*first, *(some_constraint(rng, name) for name in names)])
            pair = one, rng.randrange(hops)
            assert index.add(*pair) == (pair not in pairs)
            pairs.add(pair)
        check()
        for pair in rng.sample(sorted(pairs, key=str), len(pairs) - rng.randrange(30)):
            assert index.remove(*pair)
            pairs.remove(pair)
            if rng.random() < 0.02:
                check()
        check()
    for pair in pairs:
        index.remove(*pair)
    assert is_empty(index)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("type_of_bound", [float, str])
def test_ranges_match_while_chunks_split_and_merge(type_of_bound):
    """The sorted bounds span several chunks. A bound that many filters share appears in more than one chunk."""
    rng = random.Random(5)
    index = Index()
    spans = {}

    def bound(number: int) -> float | str:
        return float(number) if type_of_bound is float else f"{number:06}"

    def check() -> None:
        for number in [rng.randrange(1100) for _ in range(20)]:
            value = bound(number)
            expected = {hop for hop, (low, high, _) in spans.items() if low < value <= high}
            assert index.match({"x": value}) == expected

    for _ in range(8):
        for hop in range(10 * CHUNK_SIZE):
            if hop not in spans and rng.random() < 0.7:
                low = 500 if rng.random() < 0.4 else rng.randrange(1000)
                low, high = bound(low), bound(low + rng.randrange(1, 50))
                one = Filter([Constraint("x", ">", (low,)), Constraint("x", "<=", (high,))])
                spans[hop] = low, high, one
                index.add(one, hop)
                if hop % 50 == 0:
                    check()
        check()
        for hop in rng.sample(sorted(spans), len(spans) * 14 // 15):
            index.remove(spans.pop(hop)[2], hop)
            if hop % 50 == 0:
                check()
        check()
        ((block,),) = [group.blocks for groups in index._others.groups.values() for group in groups.values()]
        for _, _, kind in block._tests:
            sizes = [len(bounds) for bounds in kind._bounds]
            assert sum(sizes) == len(block)
            assert len(sizes) <= 1 + 8 * len(block) / CHUNK_SIZE
            assert sorted(sum(kind._bounds, [])) == sum(kind._bounds, [])
            assert min(sizes) > 0


def test_a_block_keeps_bitmaps_only_for_few_hops():
    index = Index()
    filters = [parse(f"x > {number}") for number in range(MAX_HOP_BITMAPS + 10)]
    for number, one in enumerate(filters):
        index.add(one, "a")
        index.add(one, "b" if number == 40 else "a")
    block = index._entries[filters[0].key].block
    assert set(block._hops) == {"a", "b"}
    assert index.match({"x": 40}) == {"a"}
    assert index.match({"x": 41}) == {"a", "b"}
    index.remove(filters[40], "b")
    assert set(block._hops) == {"a"}
    assert index.match({"x": 41}) == {"a"}
    for number, one in enumerate(filters):
        index.add(one, number)
    assert block._hops is None
    assert index.match({"x": 2}) == {"a", 0, 1}


@pytest.mark.expensive
def test_more_filters_than_a_block_holds():
    index = Index()
    for number in range(BLOCK_SIZE + 100):
        index.add(parse(f"x > {number} and x < {number + 2}"), number)
    for number in (0, 77, BLOCK_SIZE - 1, BLOCK_SIZE + 99):
        assert index.match({"x": number + 1}) == {number}
    for number in range(BLOCK_SIZE + 100):
        index.remove(parse(f"x > {number} and x < {number + 2}"), number)
    assert is_empty(index)


def test_add_and_remove_report_changes():
    index = Index()
    f = parse("x = 1")
    assert index.add(f, "a")
    assert not index.add(f, "a")
    assert index.add(f, "b")
    assert index.match({"x": 1}) == {"a", "b"}
    assert index.remove(f, "a")
    assert not index.remove(f, "a")
    assert not index.remove(parse("x = 2"), "a")
    assert index.match({"x": 1}) == {"b"}
    assert index.remove(f, "b")
    assert index.match({"x": 1}) == set()


def test_an_emptied_index_holds_nothing():
    """Filters come from the network, so removed filters must not stay in memory."""
    index = Index()
    pairs = [(parse("*"), 0)]
    for i in range(200):
        pairs.append((parse(f'k = {i} and x > {i} and y prefix "{i}" and z in [{i}, 5]'), i))
        pairs.append((parse(f"k = 1 and x > {i} and z in [{i}, 5] and w < {i}"), i))
    for pair in pairs:
        index.add(*pair)
    assert not is_empty(index)
    for pair in pairs:
        index.remove(*pair)
    assert is_empty(index)


def test_topics_keep_booleans_apart_from_numbers_and_the_length_counts_each_filter_once():
    index = Index()
    for hop, text in enumerate(["x = 1", "x = true", "x = 1", "y = 1", "x in [0, true]", "x in [0, true]", "*"]):
        index.add(parse(text), hop)
    events = [{"x": 1.0}, {"x": True}, {"x": False}, {"x": 0, "y": 1, "z": 1}]
    assert list(map(index.match, events)) == [{0, 2, 6}, {1, 4, 5, 6}, {6}, {3, 4, 5, 6}]
    assert len(index) == 5


@pytest.mark.parametrize("op", ["=", "!=", *ORDERINGS, *PATTERNS])
def test_a_bitmap_of_one_operator_agrees_with_each_filter_at_every_bound(op):
    words = ["", "a", "b", "aa", "ab", "ba", "bb", "aab", "aba", "abb", "bab", "bba"]
    pairs = {(Filter([Constraint("x", op, [word]), Constraint("y", "exists")]), word) for word in words}
    if op == "=":  # otherwise each would have a cluster of its own
        pairs = {(Filter([*one, Constraint("y", "=", [1])]), word) for one, word in pairs}
    index = Index()
    for pair in sorted(pairs, key=str):
        index.add(*pair)
    for value in (*words, "abbaab", b"ab", 7):
        assert index.match({"x": value, "y": 1}) == brute_force(pairs, {"x": value, "y": 1}), value
