"""Checks of a workload that need the node's filter language, which `topologies` does not import."""

import math
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby, islice
from operator import itemgetter

from roamcast.emulation.workload import advertisements, plan, strategy_support
from roamcast.errors import RoamcastError
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.capacity import CLIENT_ADVERTISEMENTS
from roamcast.node.core.routing import hop_limit
from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.language import check_attributes
from roamcast.node.filters.location.attributes import MAX_HOPS, X, Y, destination_attributes, restrict
from roamcast.node.wire.options import EventOptions
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.errors import one_line
from roamcast.topologies.scenario.schema.distributions import Choice, Distribution, Scalar, Zipf
from roamcast.topologies.scenario.schema.mobility import NoPositions
from roamcast.topologies.scenario.schema.workload import Subscribe, Workload


class WorkloadError(RoamcastError):
    """A node would refuse filters or events of the workload. The message has one line per problem."""


def check(scenario: Scenario) -> None:
    """Raise WorkloadError if a node would refuse a filter, an event or an advertisement, or cannot deliver an event."""
    check_tables(scenario.workload)
    _check_log(scenario)
    _check_positions(scenario)
    _check_advertisements(scenario)
    _check_hop_limits(scenario)
    if problem := strategy_support.first_problem(scenario):
        raise WorkloadError(one_line(problem))


def check_tables(workload: Workload) -> None:
    """Raise WorkloadError with every invalid filter and attribute of the workload's tables."""
    problems = []
    for k, table in enumerate(workload.subscribe):
        for key, text in _filters(table):
            try:
                restrict(parse(text), table.area)
            except FilterError as error:
                problems.append(f"workload.subscribe[{k}].{key}: {error}")
    events = [
        (f"workload.publish[{k}].event", row.event | destination_attributes(row.area, row.radius, row.max_hops))
        for k, row in enumerate(workload.publish)
    ]
    destination = destination_attributes(radius=workload.radius, max_hops=workload.max_hops)
    generated = {"kind": "k00", **workload.event, **destination}
    position = {X: 0.0, Y: 0.0} if workload.has_positions else {}
    for key, event in [("workload.event", generated), *events]:
        try:
            for attributes in _example_events(event):
                check_attributes(attributes | position)
        except FilterError as error:
            problems.append(f"{key}: {error}")
    if problems:
        raise WorkloadError("\n".join(map(one_line, problems)))


def _filters(table: Subscribe) -> Iterator[tuple[str, str]]:
    """Yield (key, text) for each filter of a table."""
    if table.filter is not None:
        yield "filter", table.filter
    yield from ((f"filters[{k}]", text) for k, text in enumerate(table.filters))


def _example_events(event: Mapping[str, Scalar | Distribution]) -> Iterator[dict[str, Scalar]]:
    """Yield events that together contain every example value of every attribute."""
    first = {name: next(iter(_example_values(value))) for name, value in event.items()}
    yield first
    for name, value in event.items():
        if isinstance(value, Distribution):
            for other in _example_values(value):
                yield {**first, name: other}


def _example_values(value: Scalar | Distribution) -> Iterable[Scalar]:
    """Return the values of a discrete distribution, or the bounds of a continuous one."""
    if isinstance(value, Zipf | Choice):
        return value.values
    return (
        [value]
        if not isinstance(value, Distribution)
        else [bound if math.isfinite(bound) else value.mean() for bound in value.bounds()]
    )


def _check_positions(scenario: Scenario) -> None:
    if not scenario.workload.has_positions:
        return
    trace = scenario.base_movement() if isinstance(scenario.mobility, NoPositions) else scenario.trace()
    if trace is not None and trace.links is not None:
        raise WorkloadError(
            "workload: found areas or positions with a contact trace, which has no positions; leave them out"
        )


def _check_hop_limits(scenario: Scenario) -> None:
    """Raise WorkloadError for the first event that cannot have its hop limit."""
    workload = scenario.workload
    is_logged = any(MAX_HOPS in row.event for row in scenario.logged_publications())
    if not (is_logged or workload.max_hops or any(table.max_hops for table in workload.publish)):
        return
    config = NodeConfig(**scenario.node.model_dump())
    position = {X: 0.0, Y: 0.0} if workload.has_positions else {}
    for source, events in groupby(plan.all_events(scenario), itemgetter(0)):
        for _, _, event in islice(events, strategy_support.MAX_EVENTS):
            if MAX_HOPS not in event.attributes:
                continue
            size = wire.event_bytes({**event.attributes, **position}, event.payload)
            is_retained = bool(event.options.retain or event.options.clear)
            if reason := hop_limit.why_refused(config, size, is_retained):
                raise WorkloadError(one_line(f"{source}.max_hops: {reason}"))


def _check_log(scenario: Scenario) -> None:
    """Raise WorkloadError for the first row of workload.log with an invalid attribute or option."""
    for row in scenario.logged_publications():
        try:
            check_attributes(row.event)
            destination_attributes(max_hops=row.event.get(MAX_HOPS))
            EventOptions(row.lifetime, row.retain, row.clear).check()
        except (FilterError, ValueError) as error:
            raise WorkloadError(one_line(f"workload.log: {error} (at {row.time:g} s)")) from None


def _check_advertisements(scenario: Scenario) -> None:
    """Raise WorkloadError if a host may need more advertisements than a node allows."""
    tables = scenario.workload.publish
    limit = CLIENT_ADVERTISEMENTS.entries - 2  # the generator and the log need one each
    if scenario.node.advertisements == "off" or len(tables) <= limit:
        return
    offers = [(row.hosts, advertisements.for_table(row.event)) for row in tables]
    for host in range(len(scenario.names)):
        if (count := len({offered for hosts, offered in offers if hosts is None or host in hosts})) > limit:
            raise WorkloadError(
                f"workload.publish: found {count} different events to advertise at {scenario.naming.describe(host)}; "
                f'expected at most {limit}, so combine tables or use node.advertisements = "off"'
            )
