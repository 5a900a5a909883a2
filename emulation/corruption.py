"""Fault injection for all worlds: state corruption, and restarts from stale state.

The simulator has one `Corrupter` for all hosts. In real time, each host has its own.
"""

import random
from collections.abc import Callable, Collection, Iterator
from functools import partial

from roamcast.diagnostics import Diagnostic
from roamcast.emulation.radio import keyed_random
from roamcast.emulation.scheduler import Clock
from roamcast.node.broker.broker import Broker
from roamcast.node.layers.faults import Injection, SavedTable, save_table
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import is_down
from roamcast.topologies.scenario.schema.faults import Corruption, HostFault, damaging

WATCH_LEAD_TIME = 1.0  # s before the first fault at which brokers start recording their tables


def _hit(seed: int, number: int, fault: Corruption, host: int) -> random.Random | None:
    """The stream that decides the damage at a host; None if chance or `hosts` spares it."""
    draws = keyed_random.stream(seed, "corruption", number, host)
    return draws if (fault.hosts is None or host in fault.hosts) and draws.random() < fault.chance else None


def warnings(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield a warning for each corruption that hits no running broker, drawn exactly as the run will."""
    faults = {index: fault for index, fault in enumerate(scenario.faults) if isinstance(fault, Corruption)}
    seed = scenario.run.seed
    downtime = scenario.downtime() if faults else {}
    for index, fault in faults.items():
        hosts = (host for host in fault.hosts or scenario.brokers if _hit(seed, index, fault, host))
        if all(is_down(downtime, host, fault.at) for host in hosts):
            message = f"with seed {seed}, the corruption hits no running broker"
            yield Diagnostic("ineffective-fault", f"faults[{index}]", message, "change its chance, hosts or time")


class Corrupter:
    def __init__(
        self,
        clock: Clock,
        scenario: Scenario,
        hosts: Collection[int],
        node_of: Callable[[int], object],
    ) -> None:
        """Schedule the faults of `hosts`. `node_of(host)` is its running node, or None while it is down."""
        self._node_of = node_of
        self._hosts = hosts
        self._seed = scenario.run.seed
        self._faults = damaging(scenario.faults)
        self._saved: dict[int, SavedTable] = {}  # by fault
        self._watching = False
        if self._faults:
            clock.call_at(max(min(fault.at for fault in self._faults.values()) - WATCH_LEAD_TIME, 0.0), self._watch)
        for number, fault in self._faults.items():
            if isinstance(fault, Corruption):
                clock.call_at(fault.at, partial(self._corrupt, number, fault))
            elif fault.state_from is not None and fault.host in hosts:
                clock.call_at(fault.state_from, partial(self._save, number, fault.host))

    def started(self, host: int, now: float) -> None:
        """Handle the start of a host's node at `now` (s), after its client has subscribed."""
        if self._watching:
            self._inject(host, Injection("watch"))
        for number, fault in self._faults.items():
            if isinstance(fault, HostFault) and fault.host == host and fault.at <= now:
                if (saved := self._saved.pop(number, None)) is not None:  # only one restart uses it
                    self._inject(host, Injection("restart", number, saved=saved))

    def _inject(self, host: int, injection: Injection) -> None:
        if isinstance(node := self._node_of(host), Broker):
            node.inject(injection)

    def _watch(self) -> None:
        self._watching = True
        for host in self._hosts:
            self._inject(host, Injection("watch"))

    def _corrupt(self, number: int, fault: Corruption) -> None:
        for host in self._hosts:
            if draws := _hit(self._seed, number, fault, host):
                for what in fault.what:
                    self._inject(host, Injection(what, number, fault.share, draws.getrandbits(48), fault.duration))

    def _save(self, number: int, host: int) -> None:
        if isinstance(node := self._node_of(host), Broker):
            self._saved[number] = save_table(node.routing, host)
