"""Turns the outages of a share or a group into faults of single hosts. The root is only known during a run."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random

from roamcast.topologies.scenario.schema.faults import AnyFault, HostFault, Outage, scripted_hosts
from roamcast.topologies.scenario.schema.groups import Group


def choose_hosts(
    faults: Sequence[AnyFault], groups: Mapping[str, Group], count: int, seed: int
) -> dict[int, list[int]]:
    """Return the hosts that each outage takes down, by its index among the faults, for a run of `count` hosts.

    The draw depends only on the seed and on the number of earlier outages, and a larger share includes a smaller one.
    It passes over hosts that have faults of their own, or that are down because of an earlier outage.
    """
    scripted = scripted_hosts(faults)
    outages = [(index, fault) for index, fault in enumerate(faults) if isinstance(fault, Outage) and not fault.root]
    outages.sort(key=lambda item: item[1].at)
    down_until: dict[int, float] = {}  # s
    chosen = {}
    for number, (index, outage) in enumerate(outages):
        members = list(range(count)) if outage.group is None else sorted(groups[outage.group].hosts)
        Random(f"{seed}/outage/{number}").shuffle(members)
        hosts = [host for host in members if host not in scripted]
        if outage.share is not None:
            size = math.floor(round(outage.share * len(members), 9) + 0.5)  # `round` would take 2.5 hosts for 2
            hosts = [host for host in hosts if down_until.get(host, 0.0) <= outage.at][:size]
        for host in hosts:
            down_until[host] = max(down_until.get(host, 0.0), outage.end)
        chosen[index] = sorted(hosts)
    return chosen


def host_faults(outage: Outage, hosts: Iterable[int], duration: float) -> Iterator[HostFault]:
    """Yield the stop or crash of each host, and its start if that comes before `duration` (s)."""
    for host in hosts:
        yield HostFault(at=outage.at, host=host, action=outage.action, reboot=outage.reboot)
        if outage.end < duration:
            yield HostFault(at=outage.end, host=host, action="start")


def superpose(faults: Iterable[HostFault]) -> Iterator[HostFault]:
    """Merge the faults of outages and churn, so that a host is down as long as any of them has it down."""
    causes = Counter[int]()
    for fault in sorted(faults, key=lambda fault: (fault.at, fault.action == "start")):
        was_down = causes[fault.host] > 0
        causes[fault.host] += -1 if fault.action == "start" else 1
        if was_down != (causes[fault.host] > 0):
            yield fault
