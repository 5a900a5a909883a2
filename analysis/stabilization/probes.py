"""Compares sets of filters by what they match, so that a cover or a merger equals the filters that it stands for.

A probe is a made-up event. Each filter contributes probes at and around the values that it and other filters mention.
A set of probes is an integer with one bit per probe.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from roamcast.analysis.delivery.constraints import Filters, matches

BORROWED = 32  # values of other filters that are tried for each attribute of a filter, roughly

Constraints = list[dict[str, Any]]  # a filter, as records have it
Value = tuple[str, Any]  # the type (n, s, b or x) and the value
Probe = frozenset[tuple[str, Value]]


def matched(filters: Mapping[str, Constraints], pairs: Iterable[tuple[str, str]] = ()) -> dict[str, int]:
    """The probes that each filter matches, by its hash; 0 for a filter for which no matching event was found.

    `pairs`: hashes of filters whose overlap needs probes of its own.
    """
    mentioned: dict[str, set[Value]] = {}
    for constraints in filters.values():
        for one in constraints:
            mentioned.setdefault(one["name"], set()).update(_around([one]))
    borrowed = {name: sorted(values)[:: 1 + len(values) // BORROWED] for name, values in mentioned.items()}
    probes = {probe for constraints in filters.values() for probe in _probes(constraints, borrowed)}
    probes.update(probe for one, other in pairs for probe in _probes([*filters[one], *filters[other]], {}))
    index, found = Filters(dict(filters)), dict.fromkeys(filters, 0)
    for bit, probe in enumerate(probes):
        for key in index.matching(_attributes(probe)):
            found[key] |= 1 << bit
    return found


def _probes(constraints: Constraints, borrowed: Mapping[str, list[Value]]) -> Iterator[Probe]:
    """Events that match the filter: a first one, and its variations in one attribute at a time."""
    fitting = {}
    for name in {one["name"] for one in constraints}:
        own = [one for one in constraints if one["name"] == name]
        tried = [*_around(own), *borrowed.get(name, ())]
        fitting[name] = [value for value in tried if matches(_attributes([(name, value)]), own)]
    if all(fitting.values()):
        first = {name: values[0] for name, values in fitting.items()}
        yield frozenset(first.items())
        yield from (frozenset({**first, name: value}.items()) for name, values in fitting.items() for value in values)


def _around(constraints: Constraints) -> Iterator[Value]:
    """The values in one attribute's constraints, their neighbors, and a text made of all their patterns."""
    ordered = sorted(constraints, key=lambda one: {"prefix": -1, "suffix": 1}.get(one["op"], 0))
    values = [pair for one in ordered for value in one["values"] for pair in value.items() if pair[1] is not None]
    for kind, value in values:
        if kind == "n":
            near: list[object] = [math.nextafter(value, -math.inf), math.nextafter(value, math.inf)]
        elif kind == "b":
            near = [not value]
        else:  # "00" is valid as text and as hex
            near = ["", value + "00", "00" + value]
        yield from ((kind, one) for one in (value, *near))
    for text in "sx":
        yield text, "".join(value for kind, value in values if kind == text)


def _attributes(probe: Iterable[tuple[str, Value]]) -> list[dict[str, Any]]:
    return [{"name": name, "value": {kind: value}} for name, (kind, value) in probe]
