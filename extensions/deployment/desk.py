"""A desk replay: whom each real node may hear, and how well they kept in step (docs/how-to/deploy/replay-a-walk.md).

The simulator's radio follows the scenario's movement once, so that the devices need only the resulting schedules.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from statistics import median
from typing import NamedTuple

import numpy as np

from roamcast.emulation.clocks.alignment import Clocks, Network
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import UnitDisk
from roamcast.emulation.scheduler import Clock as VirtualClock
from roamcast.errors import RoamcastError
from roamcast.extensions.deployment.lint import format_nodes
from roamcast.extensions.deployment.logs import Record
from roamcast.extensions.deployment.span import Span, between
from roamcast.node.host.schedule import ContactSchedule
from roamcast.node.types import NodeId
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema.faults import LinkFault
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio

MAX_SKEW = 0.1  # s between any two nodes of a valid run
SKEW_SAMPLES = 100  # instants at which the nodes are compared, because their clocks drift


class DeskError(RoamcastError):
    """Real nodes cannot follow the scenario. The message names the key and ends with a hint."""


def schedules(scenario: Scenario, nodes: Sequence[NodeId]) -> dict[NodeId, ContactSchedule]:
    """Return each node's schedule, in which `nodes[k]` plays the scenario's host k. Raises DeskError."""
    for problem in _unsupported(scenario, len(nodes)):
        raise DeskError(problem)
    radio = scenario.radio
    duration = scenario.run.duration
    clock = VirtualClock()
    assert isinstance(radio, UnitDiskRadio)
    result = {
        node: ContactSchedule(host, duration, {other: [] for other in nodes if other != node})
        for host, node in enumerate(nodes)
    }

    def record(kind: str, **link: int) -> None:
        if kind in ("radio_up", "radio_down"):
            result[nodes[link["to"]]].changes[nodes[link["from"]]].append(round(clock.now(), 6))

    reach = UnitDisk([scenario.radio_overrides.get(host, radio.range) for host in range(len(nodes))])
    links = Neighborhood(clock, scenario.movement(), reach, 0.0, record, duration)
    for fault in scenario.faults:
        if isinstance(fault, LinkFault):
            clock.call_at(fault.at, partial(getattr(links, fault.action), *fault.link))
    clock.run(duration)
    return result


def _unsupported(scenario: Scenario, devices: int) -> Iterator[str]:
    radio = scenario.radio
    hosts = len(scenario.names)
    in_range = "but in a desk replay a host is either in range or not"
    if hosts != devices:
        yield f"hosts: found {hosts} hosts for {devices} devices; a desk replay needs one device per host"
    if not isinstance(radio, UnitDiskRadio):
        yield f'radio.model: found "{radio.model}", {in_range}; use "unit_disk"'
    if radio.loss or ((table := scenario.link_table()) and any(0 < ratio < 1 for ratio in table.ratios)):
        yield f"radio.{'loss' if radio.loss else 'links'}: found lossy links, {in_range}; leave the loss out"
    if not all(isinstance(fault, LinkFault) for fault in (*scenario.faults, *scenario.all_faults())):
        yield f"{'churn' if scenario.churn else 'faults'}: a desk replay only cuts links; leave out faults of hosts"
    if scenario.downtime():
        yield 'mobility.trace: found absent hosts, but a desk replay stops no node; use absent = "stay", gaps = "line"'


class DeskRun(NamedTuple):
    """A collected desk replay. Its run time is the scenario's time."""

    span: Span
    hosts: dict[NodeId, int]  # the scenario's host that each node played
    skew: float  # s: the largest difference between two nodes' positions in the schedule
    uncertainty: float  # s, of the skew
    invalid_because: list[str]

    def fidelity(self) -> dict[str, object]:
        """Return the manifest's table `fidelity`."""
        times = {"skew_ms": self.skew, "uncertainty_ms": self.uncertainty, "limit_ms": MAX_SKEW}
        desk = {name: round(1000 * seconds, 1) for name, seconds in times.items()}
        return {"desk": desk, "valid": not self.invalid_because, "invalid_because": self.invalid_because}


def evaluate(loaded: Mapping[IncarnationId, Record], clocks: Clocks, network: Network) -> DeskRun | None:
    """Return the desk replay, given the `schedule_loaded` records and the aligned clocks, or None for a real walk."""
    loaded = {name: record for name, record in loaded.items() if name in clocks}
    if not loaded:
        return None
    start = median(clocks[name].run_time(record["start"]) for name, record in loaded.items())
    duration = max(record["duration"] for record in loaded.values())
    span = between(start, start + duration, clocks, network)
    running = span.clocks if span else {}
    loaded = {name: record for name, record in loaded.items() if name in running}
    if span is None or not loaded:
        raise DeskError("the nodes did not run during their contact schedule; check its start, and run them again")

    aligned = [name for name in loaded if math.isfinite(clocks[name].error)]
    times = np.linspace(0.0, span.duration, SKEW_SAMPLES)
    lags = {}
    for name in aligned:
        clock = running[name]
        local_start = loaded[name]["start"]
        lags[name] = np.array([clock.run_time(local_start + t) - t for t in times])
    skew, behind, ahead = _largest_skew(lags)
    errors = sorted(clocks[name].error for name in aligned)
    uncertainty = sum(errors[-2:])  # two clocks may err in opposite directions

    problems = []
    if skew + uncertainty > MAX_SKEW:
        problems.append(
            f"node {behind} followed the trace {1000 * skew:,.0f} ± {1000 * uncertainty:,.0f} ms behind node {ahead}, "
            f"and the limit is {1000 * MAX_SKEW:.0f} ms"
        )
    unaligned = {node for node, _ in loaded.keys() - aligned}
    if unaligned:
        problems.append(f"too few datagrams of {format_nodes(unaligned)} were heard to measure the skew")
    unfiltered = {node for node, _ in running.keys() - loaded.keys()}
    if unfiltered:
        problems.append(f"{format_nodes(unfiltered)} ran without a contact schedule")
    hosts = {node: record["scenario_host"] for (node, _), record in loaded.items()}
    return DeskRun(span, hosts, skew, uncertainty, problems)


def _largest_skew(lags: Mapping[IncarnationId, np.ndarray]) -> tuple[float, int, int]:
    """Return the largest difference (s) between two lags at one time, the node that was behind, and the one ahead."""
    skews = []
    for (behind, _), own_lags in lags.items():
        for (ahead, _), other_lags in lags.items():
            skew = float((own_lags - other_lags).max())
            skews.append((skew, behind, ahead))
    return max(skews, default=(0, 0, 0))
