"""What a workload's publishers advertise with `node.advertisements = "on"`.

Advertisements are derived from the events, so no event of a workload is ever refused. They name the values of each
attribute that has only a few, and leave the other attributes open.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from roamcast.node.filters import Constraint, Filter, FilterError
from roamcast.topologies.publications import Publication
from roamcast.topologies.schema.distributions import Choice, Draw, Scalar, Zipf


def of_table(event: Mapping[str, Scalar | Draw]) -> Filter:
    """A filter that matches every event drawn from this table of attributes."""
    return _among(_named(event))


def of_generator(kinds: Sequence[str], event: Mapping[str, Scalar | Draw]) -> Filter:
    """Likewise for the generator, whose events have one of these kinds and the attributes of `event`."""
    return _among(_named(event) if "kind" in event else {"kind": kinds, **_named(event)})


def of_log(rows: Sequence[Publication]) -> Filter:
    """A filter that matches all these rows, of which there is at least one."""
    common = [name for name in rows[0].event if all(name in row.event for row in rows)]
    return _among({name: [row.event[name] for row in rows] for name in common})


def _named(event: Mapping[str, Scalar | Draw]) -> dict[str, Iterable[Scalar]]:
    fixed = {name: [value] for name, value in event.items() if not isinstance(value, Draw)}
    return {**fixed, **{name: value.values for name, value in event.items() if isinstance(value, Choice | Zipf)}}


def _among(possible: Mapping[str, Iterable[Scalar]]) -> Filter:
    found = Filter()
    for name, values in possible.items():
        distinct = {(type(value), value): value for value in values}  # the type tells true from 1
        with suppress(FilterError):  # more than a filter can hold: the attribute stays open
            found = Filter([*found, Constraint(name, "in", distinct.values())])
    return found
