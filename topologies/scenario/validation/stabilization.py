"""Checks of self-stabilizing routing: its lease and diameter, and the corruptions that test it."""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from roamcast.node.schema import config, stabilization
from roamcast.topologies.scenario.errors import Finding
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.faults import Corruption, HostFault, damaging, hosts_of
from roamcast.topologies.scenario.schema.mobility import Static
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio

MAX_CORRUPTIONS = 1000  # corruptions and restarts with old state in one scenario
MAX_POSITIONS = 2000  # beyond this, a stated diameter is not compared with the positions


def check_lease(scenario: Scenario) -> Iterator[Finding]:
    """Check that the lease is long enough, and that the root and the stated diameter are possible."""
    values = scenario.node.model_dump()
    count = len(scenario.brokers)
    if stabilization.bound(values, count) is None or any(config.value_errors(values)):
        return
    for key, found, hint in stabilization.lease_errors(values, count):
        yield f"node.{key}", found, hint
    root = scenario.node.root
    if scenario.node.tree == "colored" and not (root < len(scenario.names) and scenario.hosts.runs_node(root)):
        yield "node.root", f"{root}, which runs no broker", "give the id of a host that does"
    stated = scenario.node.diameter
    if stated and stated < (minimum := _min_diameter(scenario)):
        yield (
            "node.diameter",
            f"{stated}, but two brokers are {minimum} radio hops apart",
            f"use at least {minimum}, or leave it out to allow for any tree",
        )


def _min_diameter(scenario: Scenario) -> int:
    """Return a lower bound (hops) for the diameter of a spanning tree, or 0 if the links are not known in advance."""
    table = scenario.mobility
    radio = scenario.radio
    count = len(scenario.names)
    if not isinstance(table, Static) or not isinstance(radio, UnitDiskRadio) or radio.links:
        return 0
    if scenario.radio_overrides or len(scenario.followers) < count:
        return 0
    well_formed = len(table.positions) == count and len(set(map(len, table.positions))) == 1
    if not well_formed or not 2 < len(scenario.brokers) <= MAX_POSITIONS:
        return 0
    from scipy.sparse.csgraph import connected_components, dijkstra  # slow to import, and rarely needed
    from scipy.spatial.distance import cdist

    positions = np.array(table.positions)[scenario.brokers]
    in_range = cdist(positions, positions) <= radio.range
    one_per_partition = np.unique(connected_components(in_range)[1], return_index=True)[1]
    outermost = dijkstra(in_range, indices=one_per_partition, min_only=True).argmax()
    hops = dijkstra(in_range, indices=outermost)
    return int(hops[np.isfinite(hops)].max())


def floods(node: Mapping[str, Any]) -> bool:
    """Return whether every event goes to every broker, so that links have no routing entries."""
    strategy = config.base_of("strategy", node.get("strategy"))
    return strategy in ("event", *config.FLOODING_STRATEGIES) or node.get("forwarding") == "flooding"


def corruptible_state(node: Mapping[str, Any]) -> list[str]:
    """Return the kinds of state that brokers have with a complete node configuration."""
    timed = config.base_of("strategy", node["strategy"]) in ("leased", "wrapped", "colored")
    return [
        "clients",
        *(() if floods(node) or node["tree"] == "none" else ("tables", "messages")),
        *(("flags", "clocks") if timed else ()),
    ]


def why_unmeasurable(node: Mapping[str, Any]) -> str | None:
    """Return the reason why the analysis cannot measure the time to heal, or None."""
    if config.base_of("strategy", node["strategy"]) not in (
        "adaptive",
        "subscription",
        "hierarchical",
        "leased",
        "wrapped",
        "colored",
        "event",
        *config.FLOODING_STRATEGIES,
    ):
        return f'the analysis does not know the right tables for strategy "{node["strategy"]}"'
    return None


def check_corruptions(scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    """Check that each corruption and each restart with old state can be carried out."""
    faults = damaging(scenario.faults)
    kinds = corruptible_state(scenario.node.model_dump())
    if len(faults) > MAX_CORRUPTIONS:
        yield "faults", f"{len(faults):,} corruptions", f"expected at most {MAX_CORRUPTIONS:,}"
        return
    for index, fault in faults.items():
        key = f"faults[{index}]"
        for host in hosts_of(fault):
            if host in scenario.workload.roam or not scenario.hosts.runs_node(host):
                yield key, f"{scenario.naming.describe(host)}, which runs no broker", "choose a host with routing state"
            elif scenario.hosts.ssh_of(host) is not None:
                yield key, f"{scenario.naming.describe(host)}, a real device", "choose an emulated host"
        if isinstance(fault, HostFault):
            yield from _check_restart(f"{key}.state_from", fault, scenario)
            continue
        for state in dict.fromkeys(fault.what):
            if state not in kinds:
                setting = "forwarding" if scenario.node.forwarding == "flooding" else "strategy"
                value = getattr(scenario.node, setting)
                found = f'"{state}", which this routing does not have (node.{setting} = "{value}")'
                yield f"{key}.what", found, "use " + " or ".join(f'"{kind}"' for kind in kinds)
            elif fault.what.count(state) > 1:
                yield f"{key}.what", f'"{state}" more than once', "list it once"
        if "messages" not in fault.what and fault.duration != Corruption.model_fields["duration"].default:
            yield f"{key}.duration", f'{fault.duration:g} without "messages" in what', "leave it out"
        if fault.what == ("clocks",) and fault.share not in (1, Corruption.model_fields["share"].default):
            yield f"{key}.share", f"{fault.share:g}, but all clocks of a host are hit", "use chance to hit fewer hosts"
        if fault.hosts and len(set(fault.hosts)) < len(fault.hosts):
            yield f"{key}.hosts", "a host more than once", "list each host once"


def _check_restart(key: str, fault: HostFault, scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    saved = fault.state_from or 0.0
    host_faults = [other for other in scenario.faults if isinstance(other, HostFault) and other.host == fault.host]
    following = min((other for other in host_faults if other.at > saved), key=lambda other: other.at, default=fault)
    if fault.action != "start":
        yield key, f'{saved:g} with action = "{fault.action}"', 'give it to the "start" that follows'
    elif saved >= fault.at or following.action in ("start", "thaw") or any(other.at == saved for other in host_faults):
        host = scenario.naming.describe(fault.host)
        yield key, f"{saved:g}", f"expected a time before {fault.at:g} s at which {host} is running"
