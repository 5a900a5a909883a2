"""Which corruptions apply to a node configuration, and whether the analysis can judge the healing."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from roamcast.topologies.schema.faults import Corruption, HostFault, damaging, hosts_of

if TYPE_CHECKING:
    from roamcast.topologies.scenario import Scenario

MOST = 1000  # corruptions and restarts with old state in one scenario


def floods(node: Mapping[str, Any]) -> bool:
    """Whether every event goes to every broker, so that links have no entries."""
    return node.get("strategy") in ("event", "flood") or node.get("forwarding") == "flooding"


def corruptible(node: Mapping[str, Any]) -> list[str]:
    """The kinds of state that brokers have under this complete configuration."""
    timed = node["strategy"] in ("leased", "wrapped", "colored")
    return ["clients", *(() if floods(node) else ("tables", "messages")), *(("flags", "clocks") if timed else ())]


def unjudged(node: Mapping[str, Any]) -> str | None:
    """Why the analysis cannot tell what the right tables are; None if it can."""
    if node["strategy"] not in ("subscription", "hierarchical", "leased", "wrapped", "colored", "event", "flood"):
        return f'the analysis does not know the right tables for strategy "{node["strategy"]}"'
    return None


def problems(scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    """(key, found, what to do) for each corruption that cannot be carried out."""
    faults, kinds = damaging(scenario.faults), corruptible(scenario.node.model_dump())
    if len(faults) > MOST:
        yield "faults", f"{len(faults):,} corruptions", f"expected at most {MOST:,}"
        return
    for number, fault in faults.items():
        key = f"faults[{number}]"
        for host in hosts_of(fault):
            if host in scenario.workload.roam or not scenario.hosts.runs_node(host):
                yield key, f"{scenario.naming.who(host)}, which runs no broker", "choose a host with routing state"
        if isinstance(fault, HostFault):
            yield from _restart(f"{key}.state_from", fault, scenario)
            continue
        for what in dict.fromkeys(fault.what):
            if what not in kinds:
                by = "forwarding" if scenario.node.forwarding == "flooding" else "strategy"
                found = f'"{what}", which this routing does not have (node.{by} = "{getattr(scenario.node, by)}")'
                yield f"{key}.what", found, "use " + " or ".join(f'"{kind}"' for kind in kinds)
            elif fault.what.count(what) > 1:
                yield f"{key}.what", f'"{what}" more than once', "list it once"
        if "messages" not in fault.what and fault.duration != Corruption.model_fields["duration"].default:
            yield f"{key}.duration", f'{fault.duration:g} without "messages" in what', "leave it out"
        if fault.what == ("clocks",) and fault.share not in (1, Corruption.model_fields["share"].default):
            yield f"{key}.share", f"{fault.share:g}, but all clocks of a host are hit", "use chance to hit fewer hosts"
        if fault.hosts and len(set(fault.hosts)) < len(fault.hosts):
            yield f"{key}.hosts", "a host more than once", "list each host once"


def _restart(key: str, fault: HostFault, scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    saved = fault.state_from or 0.0
    own = [one for one in scenario.faults if isinstance(one, HostFault) and one.host == fault.host]
    following = min((one for one in own if one.at > saved), key=lambda one: one.at, default=fault)
    if fault.action != "start":
        yield key, f'{saved:g} with action = "{fault.action}"', 'give it to the "start" that follows'
    elif saved >= fault.at or following.action in ("start", "thaw") or any(one.at == saved for one in own):
        who = scenario.naming.who(fault.host)
        yield key, f"{saved:g}", f"expected a time before {fault.at:g} s at which {who} is running"
