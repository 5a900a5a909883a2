"""Warnings about a workload, found by drawing its events exactly as the run will."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from roamcast.diagnostics import Diagnostic
from roamcast.emulation.workload import members, plan, schedule
from roamcast.emulation.workload.positions import point_at
from roamcast.mobility import Trajectory
from roamcast.node import wire
from roamcast.node.filters import parse, why_unsatisfiable
from roamcast.node.filters.location.attributes import X, Y, destination_of
from roamcast.node.filters.location.geometry import Rectangle
from roamcast.node.layers.signatures import SIGNATURE_BYTES
from roamcast.node.schema.config import FLOODING_STRATEGIES, base_of
from roamcast.node.strategies.mesh.forwarding import rebroadcast_rate
from roamcast.node.util.ratelimit import TokenBucket
from roamcast.node.wire.events import size_of
from roamcast.topologies.scenario.inputs.churn import Spans, is_down
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.distributions import Scalar

MAX_EVENTS = 50_000  # larger workloads take too long to draw
MAX_COMPARISONS = 1_000_000  # of filters with events, and of subscription periods with events
MIN_SIMULTANEOUS = 3  # publishers; two hardly delay each other


class _Publication(NamedTuple):
    source: str  # scenario key
    host: int
    time: float  # s
    attributes: Mapping[str, Scalar]
    payload_size: int  # bytes


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about a valid workload. Raises mobility.TraceError."""
    if scenario.expected_events + len(scenario.logged_publications()) > MAX_EVENTS:
        if (
            base_of("strategy", scenario.node.strategy) in FLOODING_STRATEGIES
            and 0 < scenario.node.flood_rate < scenario.expected_events / scenario.run.duration
        ):
            yield _flooding_overload(scenario.node.flood_rate, "on average")
        return
    events = [
        _Publication(source, host, event.time, event.attributes, len(event.payload))
        for source, host, event in plan.all_events(scenario)
    ]
    if scenario.workload.has_positions:
        paths = scenario.movement().trajectories
        events = [_with_position(event, paths[event.host]) for event in events]
        yield from _check_destinations(scenario, paths)
    elif addressed := next((event for event in events if destination_of(event.attributes)), None):
        message = "events for an area reach nobody, because the nodes have no positions"
        hint = "set workload.positions = true, with a movement that has positions"
        yield Diagnostic("unmeasured-events", addressed.source, message, hint)
    yield from _check_sizes(scenario, events)
    yield from _check_simultaneous(scenario, events)
    yield from _check_flooding_rate(scenario, events)
    # A short run has its own warning, and a freeze postpones events.
    if not scenario.run.is_short and not any(fault.action == "freeze" for fault in scenario.faults):
        downtime = scenario.downtime()
        measured = {event.source for event in events if _is_measured(scenario, downtime, event)}
        yield from _check_sources(scenario, measured)
        if measured and not scenario.has_external_programs:
            yield from _check_subscriptions(scenario, downtime, events)


def _with_position(event: _Publication, path: Trajectory) -> _Publication:
    x, y = point_at(path, event.time)
    return event._replace(attributes={**event.attributes, X: x, Y: y})


def _check_destinations(scenario: Scenario, paths: Sequence[Trajectory]) -> Iterator[Diagnostic]:
    extents = [Rectangle(*path.points.min(axis=0)[:2], *path.points.max(axis=0)[:2]) for path in paths]
    for index, table in enumerate(scenario.workload.publish):
        if table.area is not None and not any(map(Rectangle(*table.area).intersects, extents)):
            key = f"workload.publish[{index}].area"
            hint = "give the area in the meters of the movement"
            yield Diagnostic("unmeasured-events", key, "no host ever enters this area", hint)


def _is_measured(scenario: Scenario, downtime: Spans, event: _Publication) -> bool:
    run = scenario.run
    return run.window[0] <= event.time <= run.last_measured and not is_down(downtime, event.host, event.time)


def _retained_sources(scenario: Scenario) -> set[str]:
    """Return the tables whose events also count for later subscribers."""
    return {f"workload.publish[{index}]" for index, table in enumerate(scenario.workload.publish) if table.retain}


def _check_sources(scenario: Scenario, measured: set[str]) -> Iterator[Diagnostic]:
    workload = scenario.workload
    run = scenario.run
    sources = list(workload.sources)
    if workload.kinds and workload.publish_interval and not scenario.has_external_programs:
        sources.append("workload")
    if workload.log is not None:
        sources.append("workload.log")
    counted = measured | _retained_sources(scenario)
    unmeasured = [source for source in sources if source not in counted]
    window = f"in the measured window, {run.window[0]:g} to {run.last_measured:g} s"
    hint = "change the times of the events, run.warm_up or run.duration"
    tables = [source for source in unmeasured if source.startswith("workload.flows[")]
    if len(tables) > 1 or (tables and scenario.traffic_file):  # a traffic file has a table per flow
        message = f"no event of {len(tables)} of the {len(workload.flows)} flows is published {window}"
        yield Diagnostic("unmeasured-events", "workload.flows", message, hint)
        unmeasured = [source for source in unmeasured if source not in tables]
    for source in unmeasured:
        yield Diagnostic("unmeasured-events", source, f"no event is published {window}", hint)


def _check_subscriptions(scenario: Scenario, downtime: Spans, events: Sequence[_Publication]) -> Iterator[Diagnostic]:
    run = scenario.run
    tables = scenario.workload.subscribe
    if sum(len(table.all_filters) for table in tables) * len(events) > MAX_COMPARISONS:
        return
    for index, table in enumerate(tables):
        key = f"workload.subscribe[{index}]"
        filters = {text: parse(text) for text in table.all_filters}
        matches = {text: [event for event in events if filters[text].matches(event.attributes)] for text in filters}
        if not any(matches.values()):
            first = filters[table.all_filters[0]]
            area = "that a publisher is in the area, and " if table.area else ""
            hint = why_unsatisfiable(first) or f"check {area}the names, types and values of the attributes"
            yield Diagnostic("unmatched-filter", key, f"no event of the workload matches {first}", hint)
        elif not _expects_delivery(scenario, downtime, index, matches):
            yield Diagnostic(
                "unmeasured-subscription",
                key,
                "no delivery is expected, because no other host publishes a measured event for it in time",
                f"subscribe from run.grace = {run.grace:g} s before an event until run.deadline = "
                f"{run.deadline:g} s after it, or publish with retain = true",
            )


def _expects_delivery(
    scenario: Scenario, downtime: Spans, index: int, matches: Mapping[str, Sequence[_Publication]]
) -> bool:
    """Return whether a delivery counts for workload.subscribe[index], or True if that takes too long to decide."""
    run = scenario.run
    table = members.draw(scenario.workload, len(scenario.names), run.seed).subscribe[index]
    hosts = table.hosts or range(len(scenario.names))
    candidates = (
        (host, period, event)
        for host in hosts
        for period in schedule.subscription_periods(table, index, host, len(hosts), run.seed, run.duration)
        for text in period.filters
        for event in matches[text]
    )
    retained = _retained_sources(scenario)
    is_durable = scenario.workload.catch_up  # such a subscription outlasts its host's downtime
    for comparisons, (host, period, event) in enumerate(candidates):
        if event.source in retained and host != event.host and run.window[0] <= period.begin <= run.last_measured:
            return True
        if comparisons > MAX_COMPARISONS or (
            period.begin + run.grace <= event.time
            and run.due(event.time) <= (period.until or math.inf)
            and host != event.host
            and _is_measured(scenario, downtime, event)
            and (is_durable or not is_down(downtime, host, event.time - run.grace, run.due(event.time)))
        ):
            return True
    return False


def _check_simultaneous(scenario: Scenario, events: Sequence[_Publication]) -> Iterator[Diagnostic]:
    """A log and a table with `spread = 0` ask for their exact times, and get no warning."""
    tables = {f"workload.publish[{k}]" for k, table in enumerate(scenario.workload.publish) if table.spread != 0}
    publishers: defaultdict[float, set[int]] = defaultdict(set)
    for event in (event for event in events if event.source in tables):
        publishers[event.time].add(event.host)
    if times := [time for time, hosts in publishers.items() if len(hosts) >= MIN_SIMULTANEOUS]:
        first = min(times)
        message = f"{len(publishers[first])} hosts publish at exactly {first:g} s, so contention inflates the latency"
        yield Diagnostic("simultaneous-events", "workload.publish", message, "stagger the hosts with `spread` or `at`")


def _check_sizes(scenario: Scenario, events: Sequence[_Publication]) -> Iterator[Diagnostic]:
    if not events:
        return
    node = scenario.node
    largest = max(events, key=lambda event: event.payload_size + len(str(event.attributes)))
    event = wire.Event(largest.host, 1, len(events), 0.0, 1, largest.attributes, bytes(largest.payload_size))
    if node.signatures:
        event = event._replace(signature=bytes(SIGNATURE_BYTES))
    encoded = len(wire.encode_message(event))
    for key, applies, size, limit, outcome in (
        ("channel_queue", node.tree != "none", encoded, node.channel_queue, "forwarded"),
        ("cache_bytes", node.recovery != "none" or node.carry != "none", size_of(event), node.cache_bytes, "recovered"),
        ("client_buffer", bool(scenario.workload.roam), encoded, node.client_buffer, "buffered for a roaming client"),
    ):
        if applies and size > limit:
            message = f"an event of {size:,} bytes exceeds the limit of {limit:,} bytes and is never {outcome}"
            yield Diagnostic("oversized-event", f"node.{key}", message, "change this key, or publish smaller events")


def _check_flooding_rate(scenario: Scenario, events: Sequence[_Publication]) -> Iterator[Diagnostic]:
    """Replay the rate limit of the host that publishes least, because a host's own events are exempt."""
    if base_of("strategy", scenario.node.strategy) not in FLOODING_STRATEGIES or not scenario.node.flood_rate:
        return
    published = Counter(event.host for event in events)
    receiver = min(range(len(scenario.names)), key=published.__getitem__)
    bucket = TokenBucket(rebroadcast_rate(scenario.node.flood_rate), 0.0)
    for time in sorted(event.time for event in events if event.host != receiver):
        if not bucket.try_consume(1, time):
            yield _flooding_overload(scenario.node.flood_rate, f"at {time:.1f} s")
            return


def _flooding_overload(rate: int, when: str) -> Diagnostic:
    message = f"the workload exceeds flooding's limit of {rate} events per second {when}, so some may be dropped"
    return Diagnostic("overload", "node.flood_rate", message, "raise it, or publish fewer events")
