"""Checks of [[faults]]."""

from collections.abc import Iterator

from roamcast.topologies.scenario.errors import Finding
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.faults import Corruption, LinkFault, Outage
from roamcast.topologies.scenario.validation.groups import check_group_name
from roamcast.topologies.scenario.validation.hosts import check_id

# action -> (states to which it applies, complaint in any other state, next state)
_TRANSITIONS = {
    "stop": ({"up", "frozen"}, "is down already", "down"),
    "crash": ({"up", "frozen"}, "is down already", "down"),
    "start": ({"down"}, "is up already", "up"),
    "freeze": ({"up"}, "is not up and running", "frozen"),
    "thaw": ({"frozen"}, "is not frozen", "up"),
    "cut": ({"intact"}, "is cut already", "cut"),
    "restore": ({"cut"}, "is not cut", "intact"),
}


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the time, the hosts and the action of each fault."""
    count = len(scenario.names)
    duration = scenario.run.duration
    naming = scenario.naming
    for k, fault in enumerate(scenario.faults):
        if fault.at >= duration:
            yield f"faults[{k}].at", f"{fault.at:g} in a run of {duration:g} s", "expected a time within the run"
        if isinstance(fault, Corruption):
            for host in fault.hosts or ():
                yield from check_id(f"faults[{k}].hosts", host, count)
        elif isinstance(fault, Outage):
            yield from _check_outage(f"faults[{k}]", fault, scenario)
        elif isinstance(fault, LinkFault):
            for host in fault.link:
                yield from check_id(f"faults[{k}].link", host, count)
            if fault.link[0] == fault.link[1]:
                yield (
                    f"faults[{k}].link",
                    f"{naming.describe(fault.link[0])} at both ends",
                    "expected two different hosts",
                )
        else:
            yield from check_id(f"faults[{k}].host", fault.host, count)
            if fault.reboot and fault.action not in ("stop", "crash"):
                yield f"faults[{k}].reboot", f'true with action = "{fault.action}"', 'give it to a "stop" or a "crash"'
            if fault.action in ("freeze", "thaw") and scenario.run.world == "sim":
                yield f"faults[{k}].action", f'"{fault.action}" in world "sim"', 'use run.world = "netns", or "crash"'
            elif fault.action in ("freeze", "thaw") and scenario.hosts.is_started_by_hand(fault.host):
                found = f'"{fault.action}" of {naming.describe(fault.host)}, a real device that runs its own programs'
                yield f"faults[{k}].action", found, 'use "stop" or "crash", which take it off the air'
    yield from _check_transitions(scenario)


def _check_outage(key: str, outage: Outage, scenario: Scenario) -> Iterator[Finding]:
    is_drawn = outage.share is not None or outage.group is not None
    if outage.root and is_drawn:
        yield f"{key}.root", "a share or a group as well", "give the root a fault of its own"
    elif not outage.root and not is_drawn:
        yield f"{key}.root", "false, so the fault names no host", "give true, a share or a group"
    if outage.root and outage.reboot:
        yield f"{key}.reboot", "true for the root", "leave it out, or give a host"
    if outage.group is not None:
        yield from check_group_name(f"{key}.group", outage.group, scenario)
    if outage.root and scenario.hosts.ports and scenario.run.world != "sim":
        yield f"{key}.root", "a real device, which cannot tell in time whether it is the root", "give a host"


def _check_transitions(scenario: Scenario) -> Iterator[Finding]:
    """Refuse a fault whose host or link is not in a state to which the action applies."""
    states: dict[object, str] = {}
    describe = scenario.naming.describe
    for k, fault in sorted(enumerate(scenario.faults), key=lambda item: item[1].at):
        if isinstance(fault, Corruption | Outage):
            continue
        if isinstance(fault, LinkFault):
            target: object = frozenset(fault.link)
            state = "intact"
            name = "the link " + " - ".join(describe(host).removeprefix("host ") for host in fault.link)
        else:
            target = fault.host
            name = describe(fault.host)
            state = "down" if fault.action == "start" else "up"  # a host whose first fault is "start" begins down
        state = states.setdefault(target, state)
        allowed, complaint, next_state = _TRANSITIONS[fault.action]
        if state not in allowed:
            yield f"faults[{k}].action", f'"{fault.action}" at {fault.at:g} s, when {name} {complaint}', "leave it out"
        states[target] = next_state
