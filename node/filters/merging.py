"""Canonical perfect mergers of a set of filters (jaeger-self-managing-thesis, section 2.2.3).

The result depends only on the set, never on the order in which the filters arrived. It is not always the smallest
possible one: filters are compared only within small groups, so that the work grows about linearly with their number.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from functools import lru_cache

from node.filters.covering import merge
from node.filters.language import HASH_BYTES, MAX_CHOICES, Filter

Group = tuple[Filter, ...]

_MERGEABLE = ("=", "in", "<", ">")  # the operators whose unions `merge` can find


def mergers(filters: Iterable[Filter]) -> dict[Filter, Group]:
    """Each merger with its constituents; it matches exactly the events that any of them matches.

    Every distinct filter is a constituent of exactly one merger, which may be the filter itself. Covered filters are
    not searched for, so pass a minimal cover.
    """
    found: dict[Filter, Group] = {one: (one,) for one in sorted(filters, key=lambda one: one.hash)}
    for position in range(max((len(one.constraints) for one in found), default=0)):
        for alike in _differing_at(position, found):
            merged = [
                (merger, tuple(one for member in members for one in found.pop(member)))
                for group in _split(alike)
                for merger, members in _merge_group(group)
            ]
            for merger, constituents in merged:
                found[merger] = found.get(merger, ()) + constituents
    return found


def _differing_at(position: int, filters: Iterable[Filter]) -> list[Group]:
    """The groups of filters that differ only in their constraint at this position, which is on one attribute."""
    groups: dict[Hashable, list[Filter]] = {}
    for one in filters:
        own = one.constraints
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


@lru_cache(maxsize=256)  # enough for the groups of a full link, most of which a change leaves alone
def _merge_group(group: Group) -> tuple[tuple[Filter, Group], ...]:
    """(merger, members): each filter joins the first merger that can take it."""
    found: list[tuple[Filter, Group]] = []
    for one in group:
        for place, (merger, members) in enumerate(found):
            if (wider := merge(merger, one)) is not None:
                found[place] = wider, (*members, one)
                break
        else:
            found.append((one, (one,)))
    return tuple(found)
