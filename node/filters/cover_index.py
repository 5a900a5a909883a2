"""An index for covering: the few filters that may cover a given one, and those that it may cover.

`covers` needs, for each constraint of the wide filter, one of the narrow filter on the same attribute. An equality only
covers equalities with its values, and numeric bounds only cover tighter ones. The index rules out what fails these
tests, and leaves the rest to `covers`. It knows nothing of patterns, of `!=` or of the order of texts.

It must miss no cover, not even between neighboring doubles. One filter can come to stand for another by way of a third,
and if it does not find that one when it is withdrawn, nobody tells it again.
"""

from __future__ import annotations

import math
from collections.abc import Generator, Hashable, Iterable
from itertools import count
from typing import NamedTuple, cast

from roamcast.node.filters.caching import cached
from roamcast.node.filters.covering import comparison_cost, dominates, is_unusual
from roamcast.node.filters.language import Filter, type_of

Bounds = tuple[float, float]
Shelves = dict[Hashable, dict[int, Bounds]]  # by attribute, or by attribute and value: the filters' serial numbers
OPEN = -math.inf, math.inf


class _Sketch(NamedTuple):
    """Empty for `*` and for unusual filters, which are candidates for everything."""

    choices: tuple[tuple[Hashable, ...], ...]  # a narrower filter stands on at least one shelf of each choice
    shelves: dict[Hashable, Bounds]  # where the filter itself stands


class CoverIndex:
    """A set of filters. Answers keep the order of insertion, and come with their cost in steps (see `comparison_cost`)."""

    def __init__(self) -> None:
        self._serials = count()
        self._filters: dict[int, Filter] = {}
        self._places: dict[bytes, tuple[int, tuple[Hashable, ...]]] = {}  # by hash: serial number, and its one choice
        self._wide: Shelves = {}  # each filter under one of its choices
        self._narrow: Shelves = {}  # each filter on all of its shelves
        self._unsorted: set[int] = set()

    def add(self, one: Filter) -> None:
        if one.hash in self._places:
            return
        serial, sketch = next(self._serials), _sketch(one)
        choice = _emptiest(sketch, self._wide)
        self._filters[serial], self._places[one.hash] = one, (serial, choice)
        if not choice:
            self._unsorted.add(serial)
        for shelf in choice:
            self._wide.setdefault(shelf, {})[serial] = sketch.shelves[shelf]
        for shelf, bounds in sketch.shelves.items():
            self._narrow.setdefault(shelf, {})[serial] = bounds

    def discard(self, one: Filter) -> None:
        if one.hash not in self._places:
            return
        serial, choice = self._places.pop(one.hash)
        self._unsorted.discard(serial)
        for shelves, own in (self._wide, choice), (self._narrow, _sketch(self._filters.pop(serial)).shelves):
            for shelf in own:
                del shelves[shelf][serial]
                if not shelves[shelf]:
                    del shelves[shelf]

    def dominating(self, one: Filter, first_only: bool = False) -> Generator[int, None, list[Filter]]:
        """A job that returns the filters that make this one redundant."""
        candidates, steps = self.wider(one)
        yield steps
        found = []
        for other in candidates:
            yield comparison_cost(other, one)
            if dominates(other, one):
                found.append(other)
                if first_only:
                    break
        return found

    def dominated_by(self, one: Filter) -> Generator[int, None, list[Filter]]:
        """A job that returns the filters that this one makes redundant."""
        candidates, steps = self.narrower(one)
        yield steps
        found = []
        for other in candidates:
            yield comparison_cost(one, other)
            if dominates(one, other):
                found.append(other)
        return found

    def wider(self, one: Filter) -> tuple[list[Filter], int]:
        """At least all filters that cover this one."""
        sketch = _sketch(one)
        if not sketch.choices:
            return self._answer(self._filters, 0)
        found, seen = set(self._unsorted), 0
        for shelf, (low, high) in sketch.shelves.items():
            there = self._wide.get(shelf, {})
            seen += 16 + len(there)
            found.update([serial for serial, (start, end) in there.items() if start <= low and high <= end])
        return self._answer(found, seen)

    def narrower(self, one: Filter) -> tuple[list[Filter], int]:
        """At least all filters that this one covers."""
        sketch = _sketch(one)
        if not sketch.choices:
            return self._answer(self._filters, 0)
        found, seen = set(self._unsorted), 16 * len(sketch.shelves)
        for shelf in _emptiest(sketch, self._narrow):
            there, (low, high) = self._narrow.get(shelf, {}), sketch.shelves[shelf]
            seen += len(there)
            found.update([serial for serial, (start, end) in there.items() if low <= start and end <= high])
        return self._answer(found, seen)

    def _answer(self, serials: Iterable[int], seen: int) -> tuple[list[Filter], int]:
        found = [self._filters[serial] for serial in sorted(serials)]
        return found, 6 + seen // 16 + len(found) // 8


def _emptiest(sketch: _Sketch, shelves: Shelves) -> tuple[Hashable, ...]:
    return min(sketch.choices, key=lambda choice: sum(len(shelves.get(shelf, ())) for shelf in choice), default=())


@cached(16 << 10)  # every link asks about the same filter
def _sketch(one: Filter) -> _Sketch:
    if any(map(is_unusual, one.constraints)):
        return _Sketch((), {})
    choices: list[tuple[Hashable, ...]] = []
    shelves: dict[Hashable, Bounds] = {}
    for constraint in one.constraints:
        name, op, values = constraint.name, constraint.op, constraint.values
        low, high = shelves.get(name, OPEN)
        if all(type_of(value) == "number" for value in values):
            numbers = cast("tuple[float, ...]", values)
            if op in ("=", "in", ">", ">="):
                low = max(low, math.nextafter(numbers[0], math.inf) if op == ">" else min(numbers))
            if op in ("=", "in", "<", "<="):
                high = min(high, math.nextafter(numbers[0], -math.inf) if op == "<" else max(numbers))
        shelves[name] = low, high
        if op in ("=", "in"):
            choices.append(tuple((name, type_of(value), value) for value in values))
            shelves |= dict.fromkeys(choices[-1], OPEN)
        else:
            choices.append((name,))
    return _Sketch(tuple(choices), shelves)
