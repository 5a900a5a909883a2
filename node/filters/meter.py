"""A limit on the work of matching, for filters that others have chosen (docs/security.md).

Work is counted in steps of about a microsecond, not in time, so that runs stay deterministic. It is paid for before it
is done, at the price of its worst case.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from roamcast.node.filters.language import Attributes, Constraint, Filter


class Exhausted(Exception):
    """A meter has too few steps left."""


class Meter:
    """The steps that matching may still take."""

    __slots__ = ("left",)

    def __init__(self, steps: float) -> None:
        self.left = steps

    @property
    def is_exhausted(self) -> bool:
        return self.left < 0

    def spend(self, steps: int) -> None:
        """Raises Exhausted unless so many are left."""
        self.left -= steps
        if self.left < 0:
            self._ran_out()
            raise Exhausted

    def _ran_out(self) -> None:
        """For a subclass that records it."""


UNLIMITED = Meter(math.inf)


def searching(scan: int, size: int) -> int:
    """The steps of a search through a value of this length; `scan`: see `Constraint.scan`."""
    return scan * size >> 10


def satisfied(constraints: Iterable[Constraint], attributes: Attributes, meter: Meter) -> bool:
    """Whether an event with these attributes satisfies all of the constraints. Only searches are charged here."""
    for constraint in constraints:
        if constraint.name not in attributes:
            return False
        value = attributes[constraint.name]
        if constraint.scan and isinstance(value, (str, bytes)):
            meter.spend(searching(constraint.scan, len(value)))
        if not constraint.test(value):
            return False
    return True


def verdict(wanted: Filter, attributes: Attributes, meter: Meter, least: int = 1) -> bool | None:
    """Whether the filter matches; None if the meter runs out. `least`: the steps of a short filter."""
    try:
        meter.spend(least + len(wanted.constraints) // 4)
        return satisfied(wanted.constraints, attributes, meter)
    except Exhausted:
        return None


def may_match(filters: Iterable[Filter], attributes: Attributes, meter: Meter) -> bool:
    """Whether any of the filters matches, or the meter runs out."""
    return any(verdict(wanted, attributes, meter) is not False for wanted in filters)
