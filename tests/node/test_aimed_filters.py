"""A fifth reading of the node by an attacker: filters with equal hashes, and filters that are dear to compare."""

from __future__ import annotations

import sys
from hashlib import blake2s
from itertools import permutations

import pytest

from roamcast.node import wire
from roamcast.node.filters import Constraint, Filter, cost, covers, language, overlap_cost, overlaps, parse
from roamcast.node.recovery.counters import HEARD
from roamcast.node.routing import backlog
from roamcast.node.routing.backlog import Budget
from roamcast.node.routing.summary import Summary
from roamcast.node.routing.table import parts
from tests.node.test_aimed import grown, say


# ---- two filters with one hash -----------------------------------------------------------------------------
@pytest.fixture
def twins(monkeypatch):
    """Filters that begin with `id` get one of four hashes. A real pair takes 2^64 tries."""

    def weak(key: bytes, **options):
        if key[2:5] == b"\x62id":
            key = bytes([blake2s(key).digest()[0] % 4])
        return blake2s(key, **options)

    monkeypatch.setattr(language, "blake2s", weak)


@pytest.mark.parametrize("strategy", [{}, {"strategy": "leased"}], ids=["forwarding", "leased"])
def test_a_filter_that_is_swapped_for_its_twin_does_not_stop_a_merging_broker(twins, strategy):
    """With 1,500 other filters, merging takes several slices. The swap falls between two merges."""
    world, equalities = grown((0, 1), (1, 2), forwarding="merging", **strategy), [parse(f"id = {n}") for n in range(5)]
    one, twin = next((f, g) for f, g in permutations(equalities, 2) if f.hash == g.hash)
    other = next(f for f in equalities if f.hash != one.hash)
    for part in parts([one, other, *(parse(f"n = {n}") for n in range(1500))]):
        say(world, 0, 1, wire.Sub(part, None))
    world.run(2)
    say(world, 0, 1, wire.Sub((parse("m = 1"),), None))
    world.run(0.01)
    say(world, 0, 1, wire.Unsub((one.hash,)))
    world.run(0.01)
    say(world, 0, 1, wire.Sub((twin,), None))
    world.run(0.5)
    assert world.brokers[2].routing.table.match({"id": other.constraints[0].values[0]})[0]


def test_a_filter_is_not_put_under_the_twin_that_it_replaced(twins):
    ranges = [parse(f"id > {n}") for n in range(5)]
    wide, narrow = next((f, g) for f, g in permutations(ranges, 2) if f.hash == g.hash and covers(f, g))
    budget = Budget(grown((0, 1)).brokers[0].env)
    summary = Summary(False, budget, budget)
    summary.update({wide.hash: wide})
    budget.allows(backlog.STEPS - 1)
    summary.advance()  # it has begun to place the wide one
    summary.update({wide.hash: None})
    summary.update({narrow.hash: narrow})
    budget._left = backlog.STEPS
    summary.advance()
    assert list(summary.filters.values()) == [narrow]


# ---- work that was dearer than its price -------------------------------------------------------------------
def lines(work) -> int:
    """How many lines of Python it runs. Unlike time, that does not depend on the machine's load."""
    count, before = 0, sys.gettrace()

    def counting(frame, what, argument):
        nonlocal count
        count += what == "line"
        return counting

    sys.settrace(counting)
    try:
        work()
    finally:
        sys.settrace(before)
    return count


def zeros(length: int, names: str) -> Filter:
    return Filter(Constraint(name, "<", [bytes(length - n)]) for n, name in enumerate(names))


def choices(first: int) -> Filter:
    return Filter(Constraint("a", "in", [*range(31), first + n]) for n in range(16))


def ones(*more: Constraint) -> Filter:
    return Filter([*(Constraint("a", ">=", [b"\xff" * 109 + bytes([n]) + b"\xff" * 126]) for n in range(15)), *more])


DEAR = {
    "below zeros": (zeros(1000, "abcd"), zeros(999, "abcd")),
    "below zeros, one attribute": (zeros(240, "a" * 16), zeros(239, "a" * 16)),
    "choices": (
        choices(100),
        Filter([*(Constraint("a", "<", [n]) for n in range(2, 17)), Constraint("a", "in", [0, 1])]),
    ),
    "greatest letters": (
        Filter(Constraint("a", "contains", [b"\xff" * (110 + n)]) for n in range(16)),
        ones(Constraint("a", "contains", [b"\xff" * 126])),
    ),
}


@pytest.mark.parametrize("compare", [covers, overlaps])
@pytest.mark.parametrize("pair", DEAR)
def test_a_comparison_takes_about_what_it_is_charged(compare, pair):
    f, g = DEAR[pair]
    assert lines(lambda: compare(f, g)) < 40 * cost(f, g)


@pytest.mark.parametrize("op", ["!=", "<", "suffix"])
def test_an_overlap_with_the_shortest_filter_pays_for_all_of_the_other(op):
    """Each filter is first held against itself, to see whether it can match at all."""
    crowded = Filter(Constraint("a", op, ["y" * (n + 1) if op == "suffix" else 7000 + n]) for n in range(16))
    assert lines(lambda: overlaps(crowded, Filter())) < 10 * overlap_cost(crowded, Filter())


@pytest.mark.parametrize("length", [32, 33, 34, 1000])
@pytest.mark.parametrize("op", ["prefix", "suffix", "contains", ">=", "="])
def test_what_is_below_many_zeros_is_still_compared_exactly(op, length):
    below = Filter([Constraint("a", "<", [bytes(length)])])
    for value in (b"", b"\0", b"\1", b"\0\1", bytes(length - 1), bytes(length)):
        other = Filter([Constraint("a", op, [value])])
        matches = [other.matches({"a": bytes(size)}) for size in range(length)]
        assert overlaps(below, other) == overlaps(other, below) == any(matches)
        assert covers(other, below) == all(matches)


def test_forged_counters_are_passed_on_without_looking_through_all_for_each_message():
    world = grown((0, 1), (1, 2), recovery="subscriber_pull")
    world.brokers[2].attach("c", print)
    everything = world.brokers[2].subscribe("c", "*")
    world.run(1)
    for source in range(1000, 1000 + HEARD // 64):
        say(world, 0, 1, wire.Counters(((everything.hash, tuple((source, 1 + n, 1) for n in range(64))),)))
        world.run(0.005)
    adverts = world.brokers[1].recovery._adverts
    assert sum(map(len, adverts._due.values())) > 12000
    assert lines(adverts._send) < 200_000
