"""Warnings about faults that have no effect, or whose effect cannot be measured."""

from collections.abc import Iterator

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import Movement
from roamcast.node.schema import stabilization
from roamcast.topologies.scenario.lint.radio import max_range
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.faults import Corruption, HostFault, LinkFault, damaging
from roamcast.topologies.scenario.validation.stabilization import why_unmeasurable

MAX_CHECKED_LINKS = 100  # longer lists are generated, and take too long to check


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about [[faults]]. Raises mobility.TraceError."""
    yield from _check_cuts(scenario)
    yield from _check_healing(scenario)


def _check_cuts(scenario: Scenario) -> Iterator[Diagnostic]:
    cuts = {k: f.link for k, f in enumerate(scenario.faults) if isinstance(f, LinkFault) and f.action == "cut"}
    if not 0 < len(cuts) <= MAX_CHECKED_LINKS:
        return
    movement = scenario.movement()
    reach = max_range(scenario)
    for index, link in cuts.items():
        if not _ever_in_range(movement, link, reach):
            message = f"{scenario.naming.describe_all(link)} are never in range of each other, so no link is cut"
            yield Diagnostic("ineffective-fault", f"faults[{index}]", message, "choose two neighbors")


def _ever_in_range(movement: Movement, link: tuple[int, int], reach: float) -> bool:
    listed = None if movement.link_table is None else movement.link_table.contacts()
    for contacts in (movement.links, listed):
        if contacts is not None and (np.isin(contacts.i, link) & np.isin(contacts.j, link)).any():
            return True
    if movement.links is not None:
        return False
    pair = Movement(["0", "1"], [movement.trajectories[host] for host in link], movement.duration)
    return len(pair.contacts(reach)) > 0


def _check_healing(scenario: Scenario) -> Iterator[Diagnostic]:
    faults = damaging(scenario.faults)
    node = scenario.node.model_dump()
    if not faults:
        return
    if reason := why_unmeasurable(node):
        yield Diagnostic("unmeasured-healing", "faults", f"the time to heal is not measured, because {reason}")
        return
    bound = stabilization.bound(node, len(scenario.brokers))
    healed = max(map(_end_time, faults.values())) + (bound.seconds if bound else 0.0)
    if healed > scenario.run.duration:
        message = f"healing from the last corruption may take until {healed:g} s, after the end of the run"
        yield Diagnostic("unmeasured-healing", "faults", message, "raise run.duration")


def _end_time(fault: Corruption | HostFault) -> float:
    return fault.at + (fault.duration if isinstance(fault, Corruption) and "messages" in fault.what else 0.0)
