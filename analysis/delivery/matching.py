"""Matches events against filters, both in the form of records (node/schema/records.toml).

This is deliberately a second implementation of the filter language, so that the analysis checks the node's matcher.
A filter matches if all its constraints hold. A missing attribute, or one of another type, satisfies no comparison,
not even `!=`. Integers and reals are one type, and a boolean is not a number.
"""

import operator
from collections.abc import Callable, Iterable, Mapping
from typing import Any

type Constraints = list[dict[str, Any]]  # a filter; each item has `name`, `op` and `values`
type Attributes = list[dict[str, Any]]  # an event; each item has `name` and `value`
type Value = tuple[str, Any]  # the type (n: number, s: string, b: boolean, x: bytes) and the value

MAX_CACHED_VALUES = 100_000
_COMPARISONS: dict[str, Callable[[Any, Any], bool]] = {
    "=": operator.eq,
    "in": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_PATTERNS: dict[str, Callable[[Any, Any], bool]] = {
    "prefix": lambda value, operand: value.startswith(operand),
    "suffix": lambda value, operand: value.endswith(operand),
    "contains": operator.contains,
}
_OPERATORS = {"n": _COMPARISONS, "b": _COMPARISONS, "s": _COMPARISONS | _PATTERNS, "x": _COMPARISONS | _PATTERNS}


class FilterIndex:
    """Matches an event against many filters, by counting the satisfied constraints of each."""

    def __init__(self, filters: Mapping[str, Constraints]) -> None:
        """The keys of `filters` are their hashes."""
        self._sizes = {hash_: len(constraints) for hash_, constraints in filters.items()}
        self._unconstrained = frozenset(hash_ for hash_, size in self._sizes.items() if not size)
        self._by_attribute: dict[str, list[tuple[str, str, list[Value]]]] = {}
        for hash_, constraints in filters.items():
            for constraint in constraints:
                entry = hash_, constraint["op"], [_decode(value) for value in constraint["values"]]
                self._by_attribute.setdefault(constraint["name"], []).append(entry)
        self._cache: dict[tuple[str, Value], list[str]] = {}

    def matching(self, attributes: Attributes) -> frozenset[str]:
        """Return the hashes of the filters that the event matches."""
        counts: dict[str, int] = {}
        for attribute in attributes:
            if attribute["name"] in self._by_attribute:
                for hash_ in self._satisfied(attribute["name"], _decode(attribute["value"])):
                    counts[hash_] = counts.get(hash_, 0) + 1
        return self._unconstrained.union([hash_ for hash_, count in counts.items() if count == self._sizes[hash_]])

    def _satisfied(self, name: str, value: Value) -> list[str]:
        """Return the filter's hash for each constraint that the attribute satisfies."""
        if (name, value) not in self._cache:
            if len(self._cache) >= MAX_CACHED_VALUES:
                self._cache.clear()
            constraints = self._by_attribute[name]
            self._cache[name, value] = [hash_ for hash_, op, operands in constraints if _holds(value, op, operands)]
        return self._cache[name, value]


def _decode(value: Mapping[str, Any]) -> Value:
    """Return the one field of a recorded value that is set. Records hold bytes as hex."""
    for type_, content in value.items():
        if content is not None:
            try:
                return type_, bytes.fromhex(content) if type_ == "x" else content
            except ValueError:
                break
    return "damaged", None


def _holds(value: Value, op: str, operands: Iterable[Value]) -> bool:
    if op == "exists":
        return True
    type_, content = value
    test = _OPERATORS.get(type_, {}).get(op)
    return test is not None and any(other == type_ and test(content, operand) for other, operand in operands)
