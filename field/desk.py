"""How well the real nodes of a desk replay kept in step (docs/how-to/deploy/replay-a-walk.md)."""

import math
from collections.abc import Mapping
from statistics import median
from typing import NamedTuple

import numpy as np

from roamcast.emulation.field.desk import DeskError
from roamcast.field.clocks.alignment import Clocks, Network
from roamcast.field.clocks.bounds import IncarnationId
from roamcast.field.lint import format_nodes
from roamcast.field.logs import Record
from roamcast.field.span import Span, between
from roamcast.node.types import NodeId

MAX_SKEW = 0.1  # s between any two nodes of a valid run
SKEW_SAMPLES = 100  # instants at which the nodes are compared, because their clocks drift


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
