"""The size of a zone: the part of the event space that some filter of a set matches.

virgillito-event-routing-reconfiguration, sections 3.1 and 4.2. The paper measures areas in a globally known event
space. Here events have no schema, so all brokers assume the same one. Attributes are independent, and each takes
numbers from -2**40 to 2**40, as many strings and as many byte strings. A range of numbers counts by its length, and a
single value of any type counts as a range of length 2**-20.

Sizes are exact for all constraints on numbers and for `=`, `!=` and `in` on any type. A pattern or an ordering of
strings or bytes is only tried on the values that the compared filters name, and on one other value.

A measurement can take seconds, so it is a generator that yields the cost of each step (node/util/workqueue.py).
"""

import math
from collections import defaultdict
from collections.abc import Generator, Iterable, Iterator, Sequence
from itertools import pairwise

from roamcast.node.filters.caching import Cached
from roamcast.node.filters.covering import comparison_cost, overlaps
from roamcast.node.filters.language import Constraint, Filter, Value

type Zone = frozenset[Filter]
type Shares = dict[int, float]  # of the event space, by a bitmap of filters
Size = Generator[int, None, float]
EMPTY_ZONE: Zone = frozenset()

POINT = 2.0**-20  # the length of a single value
HORIZON = 2.0**40  # numbers beyond it count only as single values
AXIS = 6 * HORIZON  # the length of all values of an attribute
MAX_STEPS = 200_000  # of one measurement; the size of a union of boxes is hard to compute in general
FILTERS_PER_STEP = 512  # a cell costs one more step for this many filters

_overlaps = Cached(overlaps, 256 << 10)


class ZoneError(ValueError):
    """The zones are too complex to measure in MAX_STEPS."""


def measure_overlap(x: Zone, y: Zone, without: Zone = EMPTY_ZONE) -> Size:
    """Return the share of the event space, 0 to 1, in both x and y but not in `without`. Raises ZoneError."""
    steps = _spend(0, len(x) * (len(y) + len(without)))
    groups = [sorted(x, key=lambda one: one.key)]  # a fixed order gives the same rounding at every broker
    for zone in (y, without):
        yield len(zone)
        groups.append((yield from overlapping(sorted(zone, key=lambda one: one.key), groups[0])))
    filters = [one for group in groups for one in group]
    in_x = (1 << len(groups[0])) - 1
    in_y = (1 << len(groups[1])) - 1 << len(groups[0])
    if not in_y:
        return 0.0
    # Cut the space along one attribute after another. Cells that the same filters still match are kept as one.
    cells = {(1 << len(filters)) - 1: 1.0}
    cell_cost = 1 + len(filters) // FILTERS_PER_STEP
    for constraints in (yield from _by_attribute(filters)):
        slices, steps = yield from _slices(constraints, steps)
        steps = _spend(steps, len(slices) * len(cells) * cell_cost)
        cells = yield from _cut(cells, slices, in_x, in_y, cell_cost)
    sizes = []
    for matching, size in cells.items():
        yield cell_cost
        if not matching & ~(in_x | in_y):
            sizes.append(size)
    return min(math.fsum(sizes), 1.0)


def overlapping(filters: Iterable[Filter], others: Sequence[Filter]) -> Generator[int, None, list[Filter]]:
    """Return the filters that overlap one of the others."""
    found = []
    for f in filters:
        for g in others:
            yield comparison_cost(f, g)
            if _overlaps(f, g):
                found.append(f)
                break
    return found


def _cut(cells: Shares, slices: Shares, in_x: int, in_y: int, cell_cost: int) -> Generator[int, None, Shares]:
    cut: Shares = defaultdict(float)
    for failed, width in slices.items():
        others = ~failed
        for matching, size in cells.items():
            yield cell_cost
            left = matching & others
            if left & in_x and left & in_y:
                cut[left] += size * width
    return cut


def _spend(steps: int, more: int) -> int:
    if steps + more > MAX_STEPS:
        raise ZoneError(f"found zones that take more than {MAX_STEPS} steps to measure; use fewer or simpler filters")
    return steps + more


def _by_attribute(filters: Sequence[Filter]) -> Generator[int, None, list[dict[Constraint, int]]]:
    """Return each attribute's constraints, each with the bitmap of the filters that have it."""
    found: dict[str, dict[Constraint, int]] = defaultdict(lambda: defaultdict(int))
    for index, one in enumerate(filters):
        yield 1 + len(one.constraints)
        for constraint in one:
            found[constraint.name][constraint] |= 1 << index
    return [found[name] for name in sorted(found)]


def _pieces(constraints: dict[Constraint, int]) -> Iterator[tuple[Value, float]]:
    """Cut an attribute's axis at the constraints' values, and yield each piece's sample value and length."""
    named = [value for constraint in constraints for value in constraint.values]
    numbers = sorted({-HORIZON, HORIZON, *(one for one in named if type(one) is int or type(one) is float)})
    for low, high in pairwise(numbers):
        if low >= -HORIZON and high <= HORIZON and high - low > POINT:
            yield (low + high) / 2, high - low - POINT
    texts = sorted({one for one in named if type(one) is str})
    blobs = sorted({one for one in named if type(one) is bytes})
    singles: list[Value] = [*numbers, *texts, *blobs, False, True]
    yield from ((value, POINT) for value in singles)
    yield "\U0010ffff" * (1 + max(map(len, texts), default=0)), 2 * HORIZON
    yield b"\xff" * (1 + max(map(len, blobs), default=0)), 2 * HORIZON


def _slices(constraints: dict[Constraint, int], steps: int) -> Generator[int, None, tuple[Shares, int]]:
    """Return the shares of an attribute's axis by the filters that reject them, and the steps spent so far."""
    named: set[Value] = set()
    for constraint in constraints:  # each named value is a piece: give up before sorting too many
        yield 1 + len(constraint.values)
        named.update(constraint.values)
        _spend(steps, len(named) * len(constraints))
    pieces = list(_pieces(constraints))
    steps = _spend(steps, len(pieces) * len(constraints))
    slices: Shares = defaultdict(float)
    for value, length in pieces:
        yield 1 + len(constraints) // 2
        failed = 0
        for constraint, filters in constraints.items():
            if not constraint.test(value):
                failed |= filters
        slices[failed] += length / AXIS
    return slices, steps
