"""Canonical perfect mergers of a set of filters (jaeger-self-managing-thesis, section 2.2.3).

The result depends only on the set, never on the order in which the filters arrived. It is not always the smallest
possible one: filters are compared only within small groups, so that the work grows about linearly with their number.
"""

from collections.abc import Generator, Hashable, Iterable, Iterator

from roamcast.node.filters.covering import comparison_cost, merge
from roamcast.node.filters.language import HASH_BYTES, MAX_CHOICES, Filter

type Group = tuple[Filter, ...]
type Merged = tuple[tuple[Filter, Group], ...]  # (merger, members)
type MergeCache = dict[Group, Merged]

_MERGEABLE = ("=", "in", "<", ">")  # the operators whose unions `merge` can find
# Sorting a filter into the result costs this many steps of the work budget.
_INSERT_STEPS = 2


def merge_job(filters: Iterable[Filter], found: dict[Filter, Group], cache: MergeCache) -> Iterator[int]:
    """A job that fills `found` with each merger and its constituents, whose events it matches exactly.

    Every distinct filter is a constituent of exactly one merger, which may be the filter itself. Covered filters are
    not searched for, so pass a minimal cover. `cache` carries the groups from one call to the next, since a change
    leaves most of them alone.
    """
    previous = dict(cache)
    cache.clear()
    for f in sorted(filters, key=lambda f: f.hash):
        found[f] = (f,)
        yield _INSERT_STEPS
    for position in range(max((len(f.constraints) for f in found), default=0)):
        for similar in (yield from _differing_at(position, found)):
            merged = []
            for group in _split(similar):
                yield 8 * len(group)  # mostly for splitting
                cache[group] = result = previous.get(group) or (yield from _merge_group(group))
                for merger, members in result:
                    merged.append((merger, tuple(f for member in members for f in found.pop(member))))
            for merger, constituents in merged:
                found[merger] = found.get(merger, ()) + constituents


def _differing_at(position: int, filters: Iterable[Filter]) -> Generator[int, None, list[Group]]:
    """Group the filters that differ only in their constraint at this position, on the same attribute."""
    groups: dict[Hashable, list[Filter]] = {}
    for f in filters:
        constraints = f.constraints
        yield 3 + len(constraints) // 3
        if position < len(constraints) and constraints[position].op in _MERGEABLE:
            groups.setdefault(
                (constraints[:position], constraints[position].name, constraints[position + 1 :]), []
            ).append(f)
    return [tuple(group) for group in groups.values() if len(group) > 1]


def _split(group: Group, bit: int = 0) -> Iterator[Group]:
    """Split by hash bits into groups that fit one `in`. Unlike slicing, a new filter then changes only its group."""
    if len(group) <= MAX_CHOICES or bit == 8 * HASH_BYTES:
        yield group
        return
    byte, shift = divmod(bit, 8)
    for side in (0, 1):
        yield from _split(tuple(f for f in group if f.hash[byte] >> shift & 1 == side), bit + 1)


def _merge_group(group: Group) -> Generator[int, None, Merged]:
    """Merge each filter into the first merger that can take it."""
    found: list[tuple[Filter, Group]] = []
    for f in group:
        for index, (merger, members) in enumerate(found):
            yield 4 * comparison_cost(merger, f)
            if (wider := merge(merger, f)) is not None:
                found[index] = wider, (*members, f)
                break
        else:
            found.append((f, (f,)))
    return tuple(found)
