"""The network that a scenario's files amount to, so that a misread file shows before the run."""

from collections.abc import Collection, Iterator

import numpy as np
import scipy

from roamcast.diagnostics import Diagnostic
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.scheduler import Clock
from roamcast.mobility import Movement
from roamcast.node.schema import config
from roamcast.topologies.scenario.inputs.churn import is_down
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import Trace
from roamcast.util.phrases import counted

# The connected parts are counted at this many moments, spread evenly over the run.
MAX_SNAPSHOTS = 10
# All snapshots together have about this many hosts at most, so that a large network takes no longer than a second.
MAX_SNAPSHOT_HOSTS = 1000
# A snapshot covers this many seconds, in which no link changes.
SNAPSHOT_TIME = 1e-6


def has_measured_input(scenario: Scenario) -> bool:
    """Return whether the movement, the links or the churn come from a file."""
    has_churn_trace = scenario.churn is not None and scenario.churn.trace is not None
    return isinstance(scenario.mobility, Trace) or isinstance(scenario.radio.links, str) or has_churn_trace


def describe(scenario: Scenario) -> str:
    """Return a line on the hosts, mean speed, availability and connected parts of the run. Raises TraceError."""
    movement = scenario.movement()
    downtime = scenario.downtime()
    count = len(movement)
    duration = scenario.run.duration
    facts = [counted(count, "host")]
    if (speed := movement.mean_speed()) is not None:
        facts.append(f"mean speed {speed:.3g} m/s")
    down = sum(min(end, duration) - min(start, duration) for periods in downtime.values() for start, end in periods)
    facts.append(f"availability {100 * (1 - down / (count * duration)):.1f} %")
    if scenario.mininet and scenario.mininet.script:  # whose links are known only during the run
        return ", ".join(facts)
    snapshots = min(max(MAX_SNAPSHOT_HOSTS // count, 1), MAX_SNAPSHOTS)
    parts = []
    for time in ((np.arange(snapshots) + 0.5) * duration / snapshots).tolist():
        absent = [host for host in downtime if is_down(downtime, host, time)]
        parts.append(_count_parts(count, _two_way_links(scenario, movement, time, absent)) - len(absent))
    limits = " to ".join(f"{limit:,}" for limit in sorted({min(parts), max(parts)}))
    return ", ".join([*facts, f"{limits} connected part{'s' * (limits != '1')}"])


def warnings(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about what the world adds to a scenario. Raises TraceError."""
    if "locations" in config.enabled_features(scenario.node.model_dump()):
        message = "the location service is ideal, so the results leave out a real one's messages, delay and errors"
        yield Diagnostic("ideal-locations", "node", message, "say so where you compare this run with other protocols")
    yield from _unlisted_links(scenario)


def _unlisted_links(scenario: Scenario) -> Iterator[Diagnostic]:
    """Warn if the radio model adds links to a table that is meant to list them all. Raises TraceError.

    That holds for a trace's own table, such as EMANE's path losses, and for a file of links that names every host.
    """
    trace = scenario.trace()
    is_of_trace = trace is not None and trace.link_table is not None
    if not is_of_trace and not isinstance(scenario.radio.links, str):
        return
    if (table := scenario.link_table()) is None or table.complete:
        return
    listed = {(min(pair), max(pair)) for pair in table.rows[["sender", "receiver"]].tolist()}
    if is_of_trace:
        key = "mobility.trace"
        hint = "give such pairs a path loss too, such as 200 dB for no link"
    elif len({host for pair in listed for host in pair}) == len(scenario.names):
        key = "radio.links"
        hint = "give such pairs a delivery ratio of 0 in both directions, or remove [mobility]"
    else:
        return
    if unlisted := sorted(set(_two_way_links(scenario, scenario.movement(), 0.0)) - listed):
        example = " and ".join(map(scenario.naming.describe, unlisted[0]))
        message = f"the radio model links {len(unlisted):,} pairs that have no row in the table, such as {example}"
        yield Diagnostic("unlisted-links", key, message, hint)


def _two_way_links(
    scenario: Scenario, movement: Movement, time: float, absent: Collection[int] = ()
) -> list[tuple[int, int]]:
    """Return the pairs that are linked in both directions at `time` (s), with the lower id first."""
    snapshot = movement.window(time, SNAPSHOT_TIME)
    radio = scenario.radio
    propagation = propagation_of(radio, snapshot, scenario.run.seed, scenario.radio_overrides)
    linked = Neighborhood(Clock(), snapshot, propagation, radio.loss, _ignore, SNAPSHOT_TIME, absent).linked
    return [(a, b) for a, others in enumerate(linked) for b in others if a < b and a in linked[b]]


def _ignore(kind: str, **fields: object) -> None:
    pass


def _count_parts(hosts: int, links: list[tuple[int, int]]) -> int:
    ends = np.array(links, dtype=int).reshape(-1, 2).T
    graph = scipy.sparse.coo_array((np.ones(len(links)), tuple(ends)), (hosts, hosts))
    return int(scipy.sparse.csgraph.connected_components(graph, directed=False)[0])
