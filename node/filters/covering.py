"""Relations between filters: covering, perfect merging, overlap and satisfiability.

A filter f covers g when every event that matches g matches f; a perfect merger of f and g matches exactly the
events that either matches (jaeger-self-managing-thesis, section 2.2.3: covering- and merging-based routing).

`covers` is always sound, and exact for filters of one constraint each. It compares longer filters constraint by
constraint, so it misses implications that need several constraints together.

A constraint is a set of values for each of the four types. Numbers are the finite doubles, so `> 1` starts at
the next double; text and bytes are taken to be of any length, so `> "a"` starts at "a\\0", and `<= s` is
`< s\\0`.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import combinations, groupby, permutations
from typing import Any, NamedTuple

from roamcast.node.filters.caching import cached
from roamcast.node.filters.language import MAX_CHOICES, Constraint, Filter, FilterError, Value, type_of

_TYPES = ("text", "number", "bool", "bytes")
_LARGEST = sys.float_info.max
_MIN_CHAR: dict[str, Any] = {"text": "\0", "bytes": b"\0"}
_MAX_CHAR: dict[str, Any] = {"text": "\U0010ffff", "bytes": b"\xff"}
_BELOW_MAX_CHAR: dict[str, Any] = {"text": "\U0010fffe", "bytes": b"\xfe"}


def covers(f: Filter, g: Filter) -> bool:
    """Whether f matches every event that g matches; False if comparing single constraints cannot prove it."""
    return all(any(constraint_covers(wide, narrow) for narrow in g.constraints) for wide in f.constraints) or any(
        _is_empty(narrow) for narrow in g.constraints
    )


def dominates(f: Filter, g: Filter) -> bool:
    """Whether announcing f makes announcing g redundant. Of two filters that cover each other, the lower hash wins."""
    return f.hash != g.hash and covers(f, g) and (f.hash < g.hash or not covers(g, f))


def comparison_cost(f: Filter, g: Filter) -> int:
    """Return the work queue's steps for comparing two filters."""
    return 4 + 2 * len(f.constraints) * len(g.constraints) + (len(f.key) + len(g.key)) // 16


def update_cost(f: Filter) -> int:
    """Return the work queue's steps for adding a filter to a table or removing it."""
    return 16 + len(f.key) // 2


def is_degenerate(constraint: Constraint) -> bool:
    """Whether a constraint is near the largest double, or allows finitely many values without being an equality."""
    if any(type(value) is float and abs(value) >= 1e308 for value in constraint.values):
        return True
    if constraint.op in ("=", "in", "exists"):
        return False
    return all(one.shape == "values" for one in _sets(constraint).values())


def constraint_covers(wide: Constraint, narrow: Constraint) -> bool:
    """Whether every value that satisfies `narrow` satisfies `wide`. Exact."""
    if wide.name != narrow.name:
        return _is_empty(narrow)
    if wide.op == "exists" or wide == narrow:
        return True
    if narrow.op == "exists":
        return False
    if narrow.op in ("=", "in"):
        return all(map(wide.test, narrow.values))
    larger = _sets(wide)
    return all(_includes(kind, larger.get(kind, _EMPTY), one) for kind, one in _sets(narrow).items())


def merge(f: Filter, g: Filter) -> Filter | None:
    """Return a perfect merger of f and g, or None if none is found.

    One is found if a filter covers the other, or if they differ in one constraint each and its union is a constraint.
    """
    if covers(f, g):
        return f
    if covers(g, f):
        return g
    only_f = [constraint for constraint in f.constraints if constraint not in g.constraints]
    only_g = [constraint for constraint in g.constraints if constraint not in f.constraints]
    if len(only_f) != 1 or len(only_g) != 1:
        return None
    union = _union(only_f[0], only_g[0]) or _union(only_g[0], only_f[0])
    if union is None:
        return None
    try:
        return Filter([*(constraint for constraint in f.constraints if constraint is not only_f[0]), union])
    except FilterError:  # the merger exceeds a size limit
        return None


def overlaps(f: Filter, g: Filter) -> bool:
    """Whether some event may match both (jaeger-self-managing-thesis, section 3.4.2).

    False is always correct. True is correct wherever `contradiction` is exact, which includes any two filters that have
    at most two constraints per attribute between them.
    """
    first, second = _by_name(f), _by_name(g)
    if first is None or second is None:
        return False
    return all(_compatible(group + second[name]) for name, group in first.items() if name in second)


@cached(256 << 10)  # routing compares every subscription with every advertisement
def _by_name(f: Filter) -> dict[str, tuple[Constraint, ...]] | None:
    """Return the constraints of f by attribute, or None if f can never match."""
    found = {name: tuple(group) for name, group in groupby(f.constraints, lambda one: one.name)}
    # `contradiction` gives the same answer, but is ten times slower because it identifies the constraints
    return None if any(map(_contradict, found.values())) else found


def _compatible(group: Sequence[Constraint]) -> bool:
    """The negation of `_contradict`, with a shortcut for equalities."""
    for one in group:
        if one.op == "=":
            return all(other.test(one.values[0]) for other in group)
    return not _contradict(group)


def why_unsatisfiable(f: Filter) -> str:
    """Return a phrase that explains why f can never match, or "" if it can."""
    found = contradiction(f)
    if not found:
        return ""
    reason = "which exclude each other" if len(found) > 1 else "which nothing satisfies"
    return f"{' and '.join(map(str, found))}, {reason}"


def contradiction(f: Filter) -> tuple[Constraint, ...]:
    """Return constraints of f that no value satisfies together, or () if none are found.

    Exact for numbers, booleans and attributes with an `=` or `in`. Text and bytes are compared in pairs.
    """
    for _, constraints in groupby(f.constraints, lambda constraint: constraint.name):
        group = tuple(constraints)
        pairs = (pair for pair in combinations(group, 2) if _contradict(pair))
        if found := next(pairs, group if _contradict(group) else ()):
            return found if not (alone := [one for one in found if _is_empty(one)]) else (alone[0],)
    return ()


def _contradict(group: Sequence[Constraint]) -> bool:
    """Whether no value of any type satisfies all of these constraints on one attribute."""
    value_sets = [_sets(one) for one in group if one.op != "exists"]
    if not value_sets:
        return False
    kinds = [kind for kind in _TYPES if all(kind in sets for sets in value_sets)]
    return all(_disjoint(kind, [sets[kind] for sets in value_sets]) for kind in kinds)


def _disjoint(kind: str, sets: Sequence[_Set]) -> bool:
    """Whether these sets of one type have an empty intersection."""
    finite = [one.low for one in sets if one.shape == "values"]
    if finite:  # finite sets are intersected at once, not value by value
        candidates = finite[0].intersection(*finite)
        sets = [one for one in sets if one.shape != "values"]
    elif kind == "number":  # the minimum of the intersection is one of these
        candidates = [-_LARGEST]
        for one in sets:
            if one.shape == "between":
                candidates.append(one.low)
            else:
                candidates.append(math.nextafter(one.low, math.inf))
    else:
        return any(_texts_disjoint(one, other) for one, other in permutations(sets, 2))
    for value in candidates:
        if all(_contains(one, value) for one in sets):
            return False
    return True


def _texts_disjoint(one: _Set, other: _Set) -> bool:
    """Whether two sets of strings or bytes of any length are disjoint. Checks only one order of the arguments."""
    match one.shape, other.shape:
        case "prefix", "prefix":
            return not one.low.startswith(other.low) and not other.low.startswith(one.low)
        case "suffix", "suffix":
            return not one.low.endswith(other.low) and not other.low.endswith(one.low)
        case (("from" | "prefix"), "below"):
            return bool(one.low >= other.low)
        case "prefix", "from":
            return bool(one.low < other.low and not other.low.startswith(one.low))
        case (("suffix" | "contains"), "below"):  # only shorter runs of NULs sort below a run of NULs
            least = "\0" if isinstance(other.low, str) else b"\0"
            return not other.low.strip(least) and one.low not in other.low[1:]
    return False


def _union(a: Constraint, b: Constraint) -> Constraint | None:
    """Return the constraint equal to "a or b", or None. The caller tries both orders."""
    if a.name != b.name:
        return None
    finite = ("=", "in")
    if a.op in finite and b.op in finite and len(distinct := {*_keys(a), *_keys(b)}) <= MAX_CHOICES:
        return Constraint(a.name, "in", [value for _, value in distinct])
    if len(a.values) != 1 or b.op not in ("=", "in", "<", ">"):
        return None
    value = a.values[0]
    if (a.op, b.op) == ("<", ">") and Constraint(a.name, "=", (value,)) == Constraint(b.name, "=", b.values):
        return Constraint(a.name, "!=", (value,))
    if a.op in ("<", ">") and b.op in finite:
        closed = Constraint(a.name, a.op + "=", (value,))
        touches = any(type_of(one) == type_of(value) and one == value for one in b.values)
        if touches and all(closed.test(one) for one in b.values):
            return closed
    return None


def _keys(constraint: Constraint) -> list[tuple[str, Value]]:
    return [(type_of(value), value) for value in constraint.values]


# ---- constraints as sets of values of one type


class _Set(NamedTuple):
    """Values of one type. By shape:

    values    exactly those in `low`, a frozenset
    except    all but `low`
    between   numbers from `low` to `high`, both included
    from      text or bytes >= `low`
    below     text or bytes < `low`
    prefix, suffix, contains    text or bytes with `low` there
    """

    shape: str
    low: Any
    high: Any = None


_EMPTY = _Set("values", frozenset())


@lru_cache(maxsize=256)  # a comparison needs each constraint up to 16 times
def _sets(constraint: Constraint) -> Mapping[str, _Set]:
    """Return a constraint's non-empty value sets by type. Not defined for `exists`."""
    op = constraint.op
    values = constraint.values
    if op == "in":
        kinds = {kind: frozenset(value for value in values if type_of(value) == kind) for kind in _TYPES}
        return {kind: _Set("values", candidates) for kind, candidates in kinds.items() if candidates}
    value: Any = values[0]
    kind = type_of(value)
    if op == "=":
        found = _Set("values", frozenset([value]))
    elif op == "!=":
        found = _Set("values", frozenset([not value])) if kind == "bool" else _Set("except", value)
    elif kind == "number":
        found = _interval(op, value)
    elif op in ("prefix", "suffix", "contains"):
        found = _Set(op, value)
    else:
        bound = value + _MIN_CHAR[kind] if op in (">", "<=") else value
        found = _lower(kind, bound) if op in ("<", "<=") else _Set("from", bound)
    return {} if found == _EMPTY else {kind: found}


def _interval(op: str, value: float) -> _Set:
    if op in (">", ">="):
        low = math.nextafter(value, math.inf) if op == ">" else value
        return _Set("between", low, _LARGEST) if low <= _LARGEST else _EMPTY
    high = math.nextafter(value, -math.inf) if op == "<" else value
    return _Set("between", -_LARGEST, high) if high >= -_LARGEST else _EMPTY


def _lower(kind: str, bound: str | bytes) -> _Set:
    """Return the values below `bound`. A short run of NULs gives a finite set, which an `in` could cover."""
    if len(bound) > MAX_CHOICES or bound.strip(_MIN_CHAR[kind]):
        return _Set("below", bound)
    return _Set("values", frozenset(bound[:size] for size in range(len(bound))))


def _is_empty(constraint: Constraint) -> bool:
    """Whether no value satisfies the constraint, as with `< ""`."""
    return constraint.op in ("<", ">") and not _sets(constraint)


def _includes(kind: str, wide: _Set, narrow: _Set) -> bool:
    """Whether every value of `narrow` (which is not empty) is in `wide`; both of the type `kind`."""
    if wide.shape == "except":
        return not _contains(narrow, wide.low) and (narrow.shape != "except" or wide.low == narrow.low)
    if narrow.shape == "values":
        return all(_contains(wide, value) for value in narrow.low)
    if kind == "number":
        return _numbers_include(wide, narrow)
    if wide.shape in ("prefix", "suffix", "contains") and not wide.low:
        return True
    if wide.shape == "from":
        return _from_includes(kind, wide.low, narrow)
    if wide.shape == "below":
        # Only sets with an upper bound qualify: another `below`, or a prefix whose extensions are all smaller.
        return (
            narrow.low <= wide.low
            if narrow.shape == "below"
            else narrow.shape == "prefix" and narrow.low < wide.low and not wide.low.startswith(narrow.low)
        )
    if wide.shape == "values" or narrow.shape in ("below", "except"):
        return False  # finite against infinite; a pattern against a set that has "", or nearly everything
    return _pattern_includes(kind, wide, narrow)


def _contains(found: _Set, value: Any) -> bool:
    """Whether the set contains this value, which has the set's type."""
    low = found.low
    match found.shape:
        case "values":
            inside = value in low
        case "except":
            inside = value != low
        case "between":
            inside = low <= value <= found.high
        case "from":
            inside = value >= low
        case "below":
            inside = value < low
        case "prefix":
            inside = value.startswith(low)
        case "suffix":
            inside = value.endswith(low)
        case _:
            inside = low in value
    return bool(inside)


def _numbers_include(wide: _Set, narrow: _Set) -> bool:
    low, high = (-_LARGEST, _LARGEST) if narrow.shape == "except" else (narrow.low, narrow.high)
    if narrow.shape == "except":  # the excluded value may be an endpoint
        low = math.nextafter(low, math.inf) if narrow.low == low else low
        high = math.nextafter(high, -math.inf) if narrow.low == high else high
    if wide.shape == "between":
        return bool(wide.low <= low and high <= wide.high)
    # A finite set can include an interval of only a few doubles, at either extreme of the number range.
    for _ in range(len(wide.low)):
        if low not in wide.low:
            return False
        if low == high:
            return True
        low = math.nextafter(low, math.inf)
    return False


def _from_includes(kind: str, low: str | bytes, narrow: _Set) -> bool:
    """Whether all of `narrow` is >= `low`, for text and bytes."""
    if not low:
        return True
    if narrow.shape in ("from", "prefix"):
        return bool(narrow.low >= low)  # the smallest string with a prefix is the prefix itself
    if low.strip(_MIN_CHAR[kind]) or narrow.shape == "below":
        return False  # NULs may precede a suffix or infix, and a `below` set contains ""
    if narrow.shape == "except":
        return not narrow.low and len(low) == 1
    # Only shorter runs of NULs sort below `low`, so the pattern must exclude those.
    return bool(narrow.low.strip(_MIN_CHAR[kind])) or len(narrow.low) >= len(low)


def _pattern_includes(kind: str, wide: _Set, narrow: _Set) -> bool:
    """Whether all of `narrow` (from, prefix, suffix, contains) has the pattern of `wide` (not empty)."""
    if narrow.shape == "from":
        if wide.shape == "suffix":
            return False  # a long enough value may end in anything
        greatest = not wide.low.strip(_MAX_CHAR[kind])
        if wide.shape == "prefix":
            return greatest and narrow.low >= wide.low
        return greatest and _all_contain(kind, wide.low, narrow.low)
    if wide.shape == "contains":
        return wide.low in narrow.low
    return wide.shape == narrow.shape and _contains(wide, narrow.low)


def _all_contain(kind: str, infix: Any, low: Any) -> bool:
    """Whether every value >= `low` contains `infix`, which consists only of the greatest character.

    A greater value shares a prefix with `low` and then has a greater character. So before the infix, every other
    character of `low` must be the second greatest, at a position where the greatest would complete the infix.
    """
    before, found, _ = low.partition(infix)
    return bool(found) and before == (infix[1:] + _BELOW_MAX_CHAR[kind]) * (len(before) // len(infix))
