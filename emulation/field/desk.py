"""The schedules of a desk replay: whom each real node may hear, and when (docs/how-to/deploy/replay-a-walk.md).

The simulator's radio follows the scenario's movement once, so that the devices need only the result.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import UnitDisk
from roamcast.emulation.scheduler import Clock as VirtualClock
from roamcast.errors import RoamcastError
from roamcast.node.host.schedule import ContactSchedule
from roamcast.node.types import NodeId
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema.faults import LinkFault
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio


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
