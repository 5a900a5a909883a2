"""Compares sets of filters by the events that they match, so that a cover or merger equals the filters it replaces.

A probe is a synthetic event. Each filter contributes probes at and around the values that it and other filters mention.
A set of probes is an integer with one bit per probe.
"""

import math
from collections.abc import Iterable, Iterator, Mapping

from roamcast.analysis.delivery.matching import Attributes, Constraints, FilterIndex, Value

MAX_SHARED_VALUES = 32  # values from other filters that are tried for each attribute

type Probe = frozenset[tuple[str, Value]]  # bytes stay in hex


def probe_sets(filters: Mapping[str, Constraints], pairs: Iterable[tuple[str, str]] = ()) -> dict[str, int]:
    """Return the probes that each filter matches, by hash; 0 if no matching event was found.

    `pairs` holds the hashes of filters whose intersection needs probes of its own.
    """
    mentioned: dict[str, set[Value]] = {}
    for constraints in filters.values():
        for constraint in constraints:
            mentioned.setdefault(constraint["name"], set()).update(_boundary_values([constraint]))
    shared = {name: sorted(values)[:: 1 + len(values) // MAX_SHARED_VALUES] for name, values in mentioned.items()}
    probes = {probe for constraints in filters.values() for probe in _probes(constraints, shared)}
    probes.update(probe for first, second in pairs for probe in _probes([*filters[first], *filters[second]], {}))
    index = FilterIndex(filters)
    sets = dict.fromkeys(filters, 0)
    for bit, probe in enumerate(probes):
        for hash_ in index.matching(_attributes(probe)):
            sets[hash_] |= 1 << bit
    return sets


def _probes(constraints: Constraints, shared: Mapping[str, list[Value]]) -> Iterator[Probe]:
    """Yield an event that matches the filter, and its variations in one attribute at a time."""
    accepted = {}
    for name in {constraint["name"] for constraint in constraints}:
        relevant = [constraint for constraint in constraints if constraint["name"] == name]
        index = FilterIndex({name: relevant})
        candidates = [*_boundary_values(relevant), *shared.get(name, ())]
        accepted[name] = [value for value in candidates if index.matching(_attributes([(name, value)]))]
    if all(accepted.values()):
        base = {name: values[0] for name, values in accepted.items()}
        yield frozenset(base.items())
        yield from (frozenset({**base, name: value}.items()) for name, values in accepted.items() for value in values)


def _boundary_values(constraints: Constraints) -> Iterator[Value]:
    """Yield the operands of one attribute's constraints, their neighbors, and the concatenation of all patterns."""
    ordered = sorted(constraints, key=lambda constraint: {"prefix": -1, "suffix": 1}.get(constraint["op"], 0))
    operands = [operand for constraint in ordered for operand in constraint["values"]]
    values = [(type_, value) for operand in operands for type_, value in operand.items() if value is not None]
    for type_, value in values:
        if type_ == "n":
            neighbors: list[object] = [math.nextafter(value, -math.inf), math.nextafter(value, math.inf)]
        elif type_ == "b":
            neighbors = [not value]
        else:  # "00" is valid as text and as hex
            neighbors = ["", value + "00", "00" + value]
        yield from ((type_, candidate) for candidate in (value, *neighbors))
    for text_type in "sx":
        yield text_type, "".join(value for type_, value in values if type_ == text_type)


def _attributes(probe: Iterable[tuple[str, Value]]) -> Attributes:
    return [{"name": name, "value": {type_: value}} for name, (type_, value) in probe]
