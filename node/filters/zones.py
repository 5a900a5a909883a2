"""The size of a zone: the part of the event space that some filter of a set matches.

virgillito-event-routing-reconfiguration, sections 3.1 and 4.2. The paper takes areas in an event space that everybody
knows. Here events have no schema, so all brokers assume the same one. Attributes are independent, and each takes
numbers from -2**40 to 2**40, as many texts and as many byte strings. A range of numbers counts by its length, and a
single value of any type counts as a range of length 2**-20.

Sizes are exact for all constraints on numbers and for `=`, `!=` and `in` on any type. A pattern or an ordering of texts
or bytes is only tried on the values that the compared filters name, and on one other value.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import pairwise

from node.filters.covering import overlaps
from node.filters.language import Constraint, Filter, Value

Zone = frozenset[Filter]
NOWHERE: Zone = frozenset()

POINT = 2.0**-20  # the length of a single value
HORIZON = 2.0**40  # numbers beyond it count only as single values
AXIS = 6 * HORIZON  # the length of all values of an attribute
MAX_STEPS = 200_000  # of one measurement; the size of a union of boxes is hard to compute in general

_overlaps = lru_cache(maxsize=16384)(overlaps)


class ZoneError(ValueError):
    """The zones are too intricate to measure in MAX_STEPS."""


@lru_cache(maxsize=256)
def common(x: Zone, y: Zone, without: Zone = NOWHERE) -> float:
    """The share of the event space, 0 to 1, that lies in both x and y but not in `without`. Raises ZoneError."""
    steps = _spend(0, len(x) * (len(y) + len(without)))
    groups = [sorted(x, key=lambda one: one.key)]  # a fixed order gives the same rounding at every broker
    groups += [[f for f in sorted(z, key=lambda one: one.key) if any(_overlaps(f, g) for g in x)] for z in (y, without)]
    filters = [one for group in groups for one in group]
    in_x = (1 << len(groups[0])) - 1
    in_y = (1 << len(groups[1])) - 1 << len(groups[0])
    if not in_y:
        return 0.0
    # Cut the space along one attribute after another. Cells that the same filters still match are kept as one.
    cells = {(1 << len(filters)) - 1: 1.0}
    for constraints in _by_attribute(filters):
        pieces = list(_pieces(constraints))
        steps = _spend(steps, len(pieces) * len(constraints))
        slices = _slices(pieces, constraints)
        steps = _spend(steps, len(slices) * len(cells))
        cut: dict[int, float] = defaultdict(float)
        for failed, width in slices.items():
            for matching, size in cells.items():
                left = matching & ~failed
                if left & in_x and left & in_y:
                    cut[left] += size * width
        cells = cut
    return min(math.fsum(size for matching, size in cells.items() if not matching & ~(in_x | in_y)), 1.0)


def _spend(steps: int, more: int) -> int:
    if steps + more > MAX_STEPS:
        raise ZoneError(f"found zones that take more than {MAX_STEPS} steps to measure; use fewer or simpler filters")
    return steps + more


def _by_attribute(filters: Sequence[Filter]) -> list[dict[Constraint, int]]:
    """For each attribute its constraints, each with the filters that have it, as bits."""
    found: dict[str, dict[Constraint, int]] = defaultdict(lambda: defaultdict(int))
    for place, one in enumerate(filters):
        for constraint in one:
            found[constraint.name][constraint] |= 1 << place
    return [found[name] for name in sorted(found)]


def _pieces(constraints: dict[Constraint, int]) -> Iterator[tuple[Value, float]]:
    """Cut an attribute's values at all that the constraints name: a value from each piece, and the piece's length."""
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


def _slices(pieces: Sequence[tuple[Value, float]], constraints: dict[Constraint, int]) -> dict[int, float]:
    """The share of an attribute's values, by the filters that fail on them, as bits."""
    slices: dict[int, float] = defaultdict(float)
    for value, length in pieces:
        failed = 0
        for constraint, filters in constraints.items():
            if not constraint.test(value):
                failed |= filters
        slices[failed] += length / AXIS
    return slices
