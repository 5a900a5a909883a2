"""The advertisements of a workload's publishers, for `node.advertisements = "on"`.

Advertisements are derived from the events, so a node never refuses an event of the workload. An advertisement
constrains the attributes with few values and leaves the others open.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from roamcast.node.filters import Constraint, Filter, FilterError
from roamcast.topologies.scenario.inputs.publications import Publication
from roamcast.topologies.scenario.schema.distributions import Choice, Distribution, Scalar, Zipf
from roamcast.topologies.scenario.schema.workload import DESTINATION


def for_table(event: Mapping[str, Scalar | Distribution]) -> Filter:
    """Return a filter that matches every event drawn from a table of attributes."""
    return _membership_filter(_discrete_values(event))


def for_generator(kinds: Sequence[str], event: Mapping[str, Scalar | Distribution]) -> Filter:
    """Return a filter that matches every event with one of `kinds` and the attributes of `event`."""
    return _membership_filter(
        _discrete_values(event) if "kind" in event else {"kind": kinds, **_discrete_values(event)}
    )


def for_flow(destinations: Sequence[int]) -> Filter:
    """Return a filter that matches every event for one of these hosts."""
    return _membership_filter({DESTINATION: destinations})


def for_log(rows: Sequence[Publication]) -> Filter:
    """Return a filter that matches all rows of a non-empty log."""
    common = [name for name in rows[0].event if all(name in row.event for row in rows)]
    return _membership_filter({name: [row.event[name] for row in rows] for name in common})


def _discrete_values(event: Mapping[str, Scalar | Distribution]) -> dict[str, Iterable[Scalar]]:
    fixed = {name: [value] for name, value in event.items() if not isinstance(value, Distribution)}
    return {**fixed, **{name: value.values for name, value in event.items() if isinstance(value, Choice | Zipf)}}


def _membership_filter(possible: Mapping[str, Iterable[Scalar]]) -> Filter:
    result = Filter()
    for name, values in possible.items():
        distinct = {(type(value), value): value for value in values}  # the type tells true from 1
        with suppress(FilterError):  # more than a filter can hold: the attribute stays open
            result = Filter([*result, Constraint(name, "in", distinct.values())])
    return result
