"""An index for covering: the few filters that may cover a given one, and those that it may cover.

`covers` needs, for each constraint of the wide filter, one of the narrow filter on the same attribute. An equality only
covers equalities with its values, and numeric bounds only cover tighter ones. The index rules out the filters that fail
these tests, and leaves the rest to `covers`. It ignores patterns, `!=` and string ordering.

It must miss no cover, even between adjacent doubles: a withdrawn filter has to find all the filters that it replaced.
"""

import math
from bisect import bisect_left
from collections.abc import Generator, Hashable, Iterable
from itertools import count
from typing import NamedTuple, cast

from roamcast.node.filters.caching import cached
from roamcast.node.filters.covering import comparison_cost, dominates, is_degenerate
from roamcast.node.filters.language import Filter, type_of

type Bounds = tuple[float, float]
type Member = tuple[int, float, float]  # a filter's serial number and bounds
# By attribute, or by attribute and value. Most buckets have one member, so sorted lists take half the memory of dicts.
type Buckets = dict[Hashable, list[Member]]
UNBOUNDED = -math.inf, math.inf


class _Sketch(NamedTuple):
    """A filter's index keys. Empty for `*` and degenerate filters, which are candidates in every query."""

    choices: tuple[tuple[Hashable, ...], ...]  # a narrower filter is in at least one bucket of each choice
    buckets: dict[Hashable, Bounds]  # of the filter itself


class CoverIndex:
    """A set of filters. Results keep the insertion order, and come with their cost in work queue steps."""

    def __init__(self) -> None:
        self._serials = count()
        self._filters: dict[int, Filter] = {}
        self._locations: dict[bytes, tuple[int, tuple[Hashable, ...]]] = {}  # by hash: serial number and choice
        self._wide: Buckets = {}  # each filter under one of its choices
        self._narrow: Buckets = {}  # each filter in all of its buckets
        self._unindexed: set[int] = set()

    def add(self, f: Filter) -> None:
        if f.hash in self._locations:
            return
        serial = next(self._serials)
        sketch = _sketch(f)
        choice = _smallest_choice(sketch, self._wide)
        self._filters[serial] = f
        self._locations[f.hash] = (serial, choice)
        if not choice:
            self._unindexed.add(serial)
        # Many buckets of a filter have the same bounds, and share one member to save memory.
        members = {(low, high): (serial, low, high) for low, high in sketch.buckets.values()}
        for bucket in choice:
            _append(self._wide, bucket, members[sketch.buckets[bucket]])
        for bucket, bounds in sketch.buckets.items():
            _append(self._narrow, bucket, members[bounds])

    def discard(self, f: Filter) -> None:
        if f.hash not in self._locations:
            return
        serial, choice = self._locations.pop(f.hash)
        self._unindexed.discard(serial)
        for buckets, keys in (self._wide, choice), (self._narrow, _sketch(self._filters.pop(serial)).buckets):
            for bucket in keys:
                members = buckets[bucket]
                del members[bisect_left(members, (serial,))]
                if not members:
                    del buckets[bucket]

    def dominating(self, f: Filter, first_only: bool = False) -> Generator[int, None, list[Filter]]:
        """A job that returns the filters that make this one redundant."""
        candidates, steps = self.wider(f)
        yield steps
        found = []
        for other in candidates:
            yield comparison_cost(other, f)
            if dominates(other, f):
                found.append(other)
                if first_only:
                    break
        return found

    def dominated_by(self, f: Filter) -> Generator[int, None, list[Filter]]:
        """A job that returns the filters that this one makes redundant."""
        candidates, steps = self.narrower(f)
        yield steps
        found = []
        for other in candidates:
            yield comparison_cost(f, other)
            if dominates(f, other):
                found.append(other)
        return found

    def wider(self, f: Filter) -> tuple[list[Filter], int]:
        """Return a superset of the filters that cover `f`, and the cost."""
        sketch = _sketch(f)
        if not sketch.choices:
            return self._result(self._filters, 0)
        found = set(self._unindexed)
        scanned = 0
        for bucket, (low, high) in sketch.buckets.items():
            members = self._wide.get(bucket, [])
            scanned += 16 + len(members)
            found.update([serial for serial, start, end in members if start <= low and high <= end])
        return self._result(found, scanned)

    def narrower(self, f: Filter) -> tuple[list[Filter], int]:
        """Return a superset of the filters that `f` covers, and the cost."""
        sketch = _sketch(f)
        if not sketch.choices:
            return self._result(self._filters, 0)
        found = set(self._unindexed)
        scanned = 16 * len(sketch.buckets)
        for bucket in _smallest_choice(sketch, self._narrow):
            members = self._narrow.get(bucket, [])
            (low, high) = sketch.buckets[bucket]
            scanned += len(members)
            found.update([serial for serial, start, end in members if low <= start and end <= high])
        return self._result(found, scanned)

    def _result(self, serials: Iterable[int], scanned: int) -> tuple[list[Filter], int]:
        found = [self._filters[serial] for serial in sorted(serials)]
        return found, 6 + scanned // 16 + len(found) // 8


def _append(buckets: Buckets, bucket: Hashable, member: Member) -> None:
    if bucket in buckets:
        buckets[bucket].append(member)
    else:
        buckets[bucket] = [member]  # appending to an empty list would reserve four slots


def _smallest_choice(sketch: _Sketch, buckets: Buckets) -> tuple[Hashable, ...]:
    return min(sketch.choices, key=lambda choice: sum(len(buckets.get(bucket, ())) for bucket in choice), default=())


@cached(16 << 10)  # every link asks about the same filter
def _sketch(f: Filter) -> _Sketch:
    if any(map(is_degenerate, f.constraints)):
        return _Sketch((), {})
    choices: list[tuple[Hashable, ...]] = []
    buckets: dict[Hashable, Bounds] = {}
    for constraint in f.constraints:
        name = constraint.name
        op = constraint.op
        values = constraint.values
        low, high = buckets.get(name, UNBOUNDED)
        if all(type_of(value) == "number" for value in values):
            numbers = cast("tuple[float, ...]", values)
            if op in ("=", "in", ">", ">="):
                low = max(low, math.nextafter(numbers[0], math.inf) if op == ">" else min(numbers))
            if op in ("=", "in", "<", "<="):
                high = min(high, math.nextafter(numbers[0], -math.inf) if op == "<" else max(numbers))
        buckets[name] = low, high
        if op in ("=", "in"):
            choices.append(tuple((name, type_of(value), value) for value in values))
            buckets |= dict.fromkeys(choices[-1], UNBOUNDED)
        else:
            choices.append((name,))
    return _Sketch(tuple(choices), buckets)
