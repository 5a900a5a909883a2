"""Filters that an event almost matches, one shape for each part of the index: (a filter by its number, the event)."""

from __future__ import annotations

import random
from collections.abc import Callable

from roamcast.node.filters import Attributes, Constraint, Filter

NAMES = [f"a{number}" for number in range(31)]
NUMBERS = {**dict.fromkeys(NAMES, 1), "z": 1}
TEXTS = {**dict.fromkeys(NAMES, "a" * 1024), "z": 1}
MISS = Constraint("z", "<", [0])  # tested last


def _names(number: int, count: int = 15) -> list[str]:
    return random.Random(number).sample(NAMES, count)


def sets(number: int) -> Filter:
    """No two are about the same attributes."""
    return Filter([*(Constraint(name, ">", [0]) for name in _names(number)), MISS])


def blocks(number: int) -> Filter:
    """Just enough about the same attributes to be matched as bits."""
    return Filter([*(Constraint(name, ">", [-number]) for name in _names(number // 9)), MISS])


def choices(number: int) -> Filter:
    """Each has its own cluster, and the event is in all of them."""
    return Filter([Constraint("a0", "in", [1, number + 2]), *(Constraint(n, ">", [0]) for n in NAMES[1:15]), MISS])


def repeats(number: int) -> Filter:
    """Constraints of one kind, which the bits cannot hold; the last one fails."""
    return Filter([*(Constraint("a0", ">", [k / 20]) for k in range(1, 15)), Constraint("a0", ">", [1.5 + number])])


def searches(number: int) -> Filter:
    """Short patterns in a table."""
    return Filter([*(Constraint(name, "contains", ["a" if number else "aa"]) for name in NAMES[:14]), _absent(number)])


def _absent(number: int) -> Constraint:
    return Constraint("a9", "contains", [f"aaaaaaaa{number}aa"])


def long_searches(number: int) -> Filter:
    """Patterns that make a search compare as much as it can."""
    return Filter([Constraint(NAMES[number % 31], "contains", ["a" * 400 + f"{number}aa"])])


def lengths(number: int) -> Filter:
    """Prefixes of every length."""
    return Filter([*(Constraint(name, "prefix", ["a" * (number % 1024)]) for name in NAMES[:3]), _below(number)])


def _below(number: int) -> Constraint:
    return Constraint("z", "<", [-number])


SHAPES: dict[str, tuple[Callable[[int], Filter], Attributes]] = {
    **{make.__name__: (make, NUMBERS) for make in (sets, blocks, choices, repeats)},
    **{make.__name__: (make, TEXTS) for make in (searches, long_searches, lengths)},
}
