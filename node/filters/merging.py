"""Canonical perfect mergers of a set of filters (jaeger-self-managing-thesis, section 2.2.3).

The result depends only on the set, never on the order in which the filters arrived. It is not always the smallest
possible one: filters are compared only within small groups, so that the work grows about linearly with their number.
"""

from __future__ import annotations

from collections.abc import Generator, Hashable, Iterable, Iterator

from roamcast.node.filters.covering import comparison_cost, merge
from roamcast.node.filters.language import HASH_BYTES, MAX_CHOICES, Filter

Group = tuple[Filter, ...]
Merged = tuple[tuple[Filter, Group], ...]  # (merger, members)
Known = dict[Group, Merged]  # not by hashes, which a member can make equal

_MERGEABLE = ("=", "in", "<", ">")  # the operators whose unions `merge` can find


def mergers(filters: Iterable[Filter], known: Known | None = None) -> dict[Filter, Group]:
    """Each merger with its constituents; it matches exactly the events that any of them matches.

    Every distinct filter is a constituent of exactly one merger, which may be the filter itself. Covered filters are
    not searched for, so pass a minimal cover. `known` carries the groups from one call to the next, since a change
    leaves most of them alone.
    """
    found: dict[Filter, Group] = {}
    for _ in merging(filters, found, {} if known is None else known):
        pass
    return found


def merging(filters: Iterable[Filter], found: dict[Filter, Group], known: Known) -> Iterator[int]:
    """`mergers` in steps: fills `found`, and yields the cost of each step (see `comparison_cost`)."""
    before = dict(known)
    known.clear()
    for one in sorted(filters, key=lambda one: one.hash):
        found[one] = (one,)
        yield 2
    for position in range(max((len(one.constraints) for one in found), default=0)):
        for alike in (yield from _differing_at(position, found)):
            merged = []
            for group in _split(alike):
                yield 8 * len(group)  # mostly for splitting
                known[group] = result = before.get(group) or (yield from _merge_group(group))
                for merger, members in result:
                    merged.append((merger, tuple(one for member in members for one in found.pop(member))))
            for merger, constituents in merged:
                found[merger] = found.get(merger, ()) + constituents


def _differing_at(position: int, filters: Iterable[Filter]) -> Generator[int, None, list[Group]]:
    """The groups of filters that differ only in their constraint at this position, which is on one attribute."""
    groups: dict[Hashable, list[Filter]] = {}
    for one in filters:
        own = one.constraints
        yield 3 + len(own) // 3
        if position < len(own) and own[position].op in _MERGEABLE:
            groups.setdefault((own[:position], own[position].name, own[position + 1 :]), []).append(one)
    return [tuple(group) for group in groups.values() if len(group) > 1]


def _split(group: Group, bit: int = 0) -> Iterator[Group]:
    """Split by hash bits into groups that fit one `in`. Unlike slicing, a new filter then changes only its group."""
    if len(group) <= MAX_CHOICES or bit == 8 * HASH_BYTES:
        yield group
        return
    byte, shift = divmod(bit, 8)
    for side in (0, 1):
        yield from _split(tuple(one for one in group if one.hash[byte] >> shift & 1 == side), bit + 1)


def _merge_group(group: Group) -> Generator[int, None, Merged]:
    """Each filter joins the first merger that can take it."""
    found: list[tuple[Filter, Group]] = []
    for one in group:
        for place, (merger, members) in enumerate(found):
            yield 4 * comparison_cost(merger, one)
            if (wider := merge(merger, one)) is not None:
                found[place] = wider, (*members, one)
                break
        else:
            found.append((one, (one,)))
    return tuple(found)
