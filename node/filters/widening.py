"""Replaces a set of filters by fewer and wider ones: imperfect merging (jaeger-self-managing-thesis, section 2.2.3).

Finding the narrowest such set is intractable, so the search is greedy. It sorts the filters, and merges first the
adjacent ones that differ least. Topics thus become their longest common prefixes, and ranges join across their smallest
gaps.
"""

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Any, NamedTuple

from roamcast.node.filters.covering import constraint_covers
from roamcast.node.filters.language import MAX_CONSTRAINTS, Constraint, Filter, FilterError, type_of

# One round merges at most one in this many adjacent pairs. A smaller part would follow the order of the losses more
# closely, but take more rounds.
ROUND_DIVISOR = 4


class _Group(NamedTuple):
    merger: Filter
    members: tuple[Filter, ...]


class _Loss(NamedTuple):
    """Orders mergers from the narrowest to the widest."""

    lost_attributes: int
    negated_text_length: int  # of the text that the merger still requires
    width: float  # of its ranges of numbers


def widen(filters: Iterable[Filter], weight: Callable[[Filter], int], limit: int) -> dict[Filter, tuple[Filter, ...]]:
    """Return filters whose weights sum to at most `limit`, each with the given filters that it covers.

    Filters that fit are returned unchanged. The result exceeds the limit only if it is a single filter.
    """
    groups = [_Group(one, (one,)) for one in sorted(filters, key=sort_key)]
    while len(groups) > 1 and (excess := sum(weight(group.merger) for group in groups) - limit) > 0:
        groups = _merge_closest(groups, weight, excess)
    members: dict[Filter, tuple[Filter, ...]] = {}
    for group in groups:
        members[group.merger] = members.get(group.merger, ()) + group.members
    return members


def sort_key(subscription: Filter) -> tuple[object, ...]:
    """Return a key that sorts filters on the same attributes together, and those by their values."""
    constraints = subscription.constraints
    names = sorted({constraint.name for constraint in constraints})
    values = [(type_of(value), value) for constraint in constraints for value in constraint.values]
    return names, values, subscription.key


def _merge_closest(groups: list[_Group], weight: Callable[[Filter], int], excess: int) -> list[_Group]:
    """Merge some adjacent groups, the closest first, but no more than it takes to remove the `excess` weight."""
    mergers = [_cover(first.merger, second.merger) for first, second in pairwise(groups)]
    losses = [_loss(merger, groups[index].merger, groups[index + 1].merger) for index, merger in enumerate(mergers)]
    closest = sorted(range(len(mergers)), key=losses.__getitem__)
    remaining = dict(enumerate(groups))
    merged: set[int] = set()
    for index in closest[: 1 + len(closest) // ROUND_DIVISOR]:
        if excess > 0 and merged.isdisjoint((index, index + 1)):
            first = remaining[index]
            second = remaining.pop(index + 1)
            remaining[index] = _Group(mergers[index], first.members + second.members)
            merged.update((index, index + 1))
            excess -= weight(first.merger) + weight(second.merger) - weight(mergers[index])
    return list(remaining.values())


def _cover(first: Filter, second: Filter) -> Filter:
    """Return a filter that matches all events of both."""
    constraints: dict[Constraint, None] = {}
    for one in first:
        for other in second:
            if one.name == other.name:
                constraints.update(dict.fromkeys(_common_constraints(one, other)))
    try:
        return Filter(list(constraints)[:MAX_CONSTRAINTS])
    except FilterError:  # the constraints are too long together
        return Filter(list(constraints)[:1])


def _common_constraints(first: Constraint, second: Constraint) -> list[Constraint]:
    """Return constraints that hold whenever one of these two on the same attribute does."""
    if constraint_covers(first, second):
        return [first]
    if constraint_covers(second, first):
        return [second]
    values: list[Any] = [*first.values, *second.values]
    types = set(map(type_of, values))
    if types == {"number"}:
        return _common_bounds(first, second)
    if not {first.op, second.op} <= {"=", "in", "prefix"} or len(types) > 1 or types == {"bool"}:
        return []
    return [Constraint(first.name, "prefix", [_common_prefix(min(values), max(values))])]


def _common_prefix(lowest: Any, highest: Any) -> Any:
    """Return the text or bytes with which these two begin, and thus all values that sort between them."""
    for index in range(len(lowest)):
        if lowest[index] != highest[index]:
            return lowest[:index]
    return lowest


def _common_bounds(first: Constraint, second: Constraint) -> list[Constraint]:
    """Return the bounds that two constraints on numbers share. An equality is a bound on both sides."""
    values: list[Any] = [*first.values, *second.values]
    operators = {first.op, second.op} - {"=", "in"}
    bounds = []
    if operators <= {">", ">="}:
        bounds.append(Constraint(first.name, ">=", [min(values)]))
    if operators <= {"<", "<="}:
        bounds.append(Constraint(first.name, "<=", [max(values)]))
    return bounds


def _loss(merger: Filter, first: Filter, second: Filter) -> _Loss:
    names = {constraint.name for constraint in (*first, *second)}
    kept_names = {constraint.name for constraint in merger}
    text_length = 0
    numbers: dict[str, list[Any]] = {}
    for constraint in merger:
        for value in constraint.values:
            if isinstance(value, (str, bytes)):
                text_length += len(value)
            else:
                numbers.setdefault(constraint.name, []).append(value)
    width = sum([max(bounds) - min(bounds) for bounds in numbers.values()])
    return _Loss(len(names - kept_names), -text_length, float(width))
