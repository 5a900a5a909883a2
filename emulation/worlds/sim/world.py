"""The World implementation of `sim`, which connects the simulation to a scenario's workload and faults."""

import gc
import time
from collections.abc import Callable
from functools import partial
from typing import Protocol

from roamcast import mobility
from roamcast.emulation import central_broker, roaming_clients
from roamcast.emulation.corruption import Corrupter
from roamcast.emulation.radio.energy import EnergyMeter
from roamcast.emulation.radio.frame import Capture
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.root_outages import RootOutages
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Counts, Driver
from roamcast.emulation.worlds.base import Notify, Progress, Report, WorldError
from roamcast.emulation.worlds.sim.garbage_collection import manual_gc
from roamcast.emulation.worlds.sim.plugin_errors import locate_plugin_errors
from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.host.recording.journal import JournaledBroker
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import Schedule, absence_records, churn
from roamcast.topologies.scenario.schema.faults import HostFault, LinkFault

EPOCH = 1_767_225_600.0  # 2026-01-01T00:00:00Z: the wall clock of virtual time 0, in captures
TICK = 1.0  # s between two records of the medium's traffic, and two reports of progress
FLUSH_INTERVAL = 10.0  # s of virtual time after which all records are written out
MIN_FLUSH_SPACING = 2.0  # s of real time, because a flush opens every file, and sparse runs are fast
GC_INTERVAL = 300.0  # s of virtual time between two garbage collections; only lost links and nodes leave cycles
GC_MIN_GROWTH = 5_000  # objects since the last collection, below which the next one is skipped


class Recorders(Protocol):
    """The destination of a simulation's records, such as a RunDirectory."""

    def world_records(self) -> Callable[..., None]: ...
    def node_records(self, node: int) -> Callable[..., None]: ...
    def flush(self) -> None: ...


class ScenarioSimulation:
    """A simulation with the scenario's workload and faults scheduled from time 0."""

    def __init__(
        self,
        scenario: Scenario,
        movement: mobility.Movement,
        recorders: Recorders,
        clock: Clock,
        progress: Report | None = None,
        make_broker: Callable[..., Broker] = Broker,
        captures: Capture | None = None,
        record_transmissions: bool = False,
    ) -> None:
        hosts = len(movement)
        self._clock = clock
        self._recorders = recorders
        self._next_flush = time.monotonic()
        self._duration = scenario.run.duration
        self._progress = progress
        schedule = churn(scenario.all_faults(), movement)
        roaming = frozenset(scenario.workload.roam)
        record = recorders.world_records()
        differing = scenario.node_settings(scenario.node_overrides)
        derived = central_broker.derived_settings(scenario, movement)
        self.simulation = Simulation(
            movement,
            scenario.radio,
            NodeConfig(**scenario.node.model_dump() | derived),
            scenario.run.seed,
            self._duration,
            [recorders.node_records(host) for host in range(hosts)],
            record,
            capture=captures,
            radio_overrides=scenario.radio_overrides,
            own_configs={host: NodeConfig(**values | derived) for host, values in differing.items()},
            clock=clock,
            make_broker=roaming_clients.node_factory(scenario.run.seed, roaming, make_broker),
            off=schedule.late,
            record_transmissions=record_transmissions,
        )
        self._root_outages = RootOutages(scenario, schedule, self.simulation, self._leaders, clock.call_at)
        # Ahead of the workload: a host publishes as it starts, but not as it stops.
        self._schedule_churn(schedule, hosts)
        for at, kind, fields in absence_records(movement):
            clock.call_at(at, partial(record, kind, **fields))
        for edge in scenario.run.window:  # so that no traffic record lies partly within the window
            clock.call_at(edge, self.simulation.flush_node_records)
        self._energy = EnergyMeter(scenario, clock, self.simulation.medium, record, self.simulation.power_off)
        self.simulation.battery_of = self._energy.battery
        self.workload = Driver(
            clock,
            scenario.workload,
            hosts,
            scenario.run.seed,
            self._duration,
            self.simulation.brokers.__getitem__,
            log=scenario.logged_publications(),
            advertise=scenario.node.advertisements == "on",
            trajectories=movement.trajectories,
            reboots=schedule.reboots(),
        )
        self.simulation.started.append(self.workload.started)
        corrupter = Corrupter(clock, scenario, range(hosts), self.simulation.brokers.__getitem__)
        self.simulation.started.append(lambda host, _: corrupter.started(host, clock.time))
        self._tick()

    def flush_records(self) -> None:
        """Record the pending counters and the radios' times at the end of the run."""
        self.simulation.flush_records()
        self._energy.record_times()

    def _schedule_churn(self, schedule: Schedule, hosts: int) -> None:
        for change in schedule.presence:
            action = self._root_outages.start if change.action == "start" else self.simulation.leave
            self._clock.call_at(change.at, partial(action, change.host))
        for host in range(hosts):
            if host not in schedule.late:
                self._clock.call_at(0.0, partial(self.simulation.start, host))
        for fault in schedule.faults:
            self._clock.call_at(fault.at, partial(self._apply_fault, fault))
        self._root_outages.arm()

    def _leaders(self) -> dict[int, int]:
        nodes = enumerate(self.simulation.brokers)
        return {host: node.tree.status().leader for host, node in nodes if isinstance(node, Broker)}

    def _apply_fault(self, fault: HostFault | LinkFault) -> None:
        if isinstance(fault, HostFault) and fault.action == "start":
            self._root_outages.start(fault.host)
        elif isinstance(fault, HostFault):
            getattr(self.simulation, fault.action)(fault.host)
            if fault.reboot:
                self.simulation.disks[fault.host].power_off(fault.at)
        else:
            getattr(self.simulation.medium.neighborhood, fault.action)(*fault.link)

    def _tick(self) -> None:
        """Record the medium's traffic, report progress, and periodically flush the records and collect garbage."""
        now = self._clock.time
        if now > 0.0:
            self.simulation.record_traffic()
            if round(now) % FLUSH_INTERVAL == 0 and time.monotonic() >= self._next_flush:
                self._recorders.flush()
                self._next_flush = time.monotonic() + MIN_FLUSH_SPACING
            if round(now) % GC_INTERVAL == 0 and gc.get_count()[0] > GC_MIN_GROWTH:
                gc.collect()
        if self._progress is not None:
            self._progress(
                Progress(now, self._duration, self.workload.counts.published, self.workload.counts.delivered)
            )
        self._clock.call_at(now + TICK, self._tick)


class SimRun:
    """A simulated run. Implements worlds.base.Run."""

    def __init__(
        self, scenario: Scenario, movement: mobility.Movement, progress: Report | None, captures_control: bool = False
    ) -> None:
        self._captures_control = captures_control
        self._scenario = scenario
        self._movement = movement
        self._progress = progress
        self._clock = Clock()
        self._counts: Counts | None = None  # None until the run begins
        self._receptions = 0
        self._start = time.perf_counter()
        self.now = self._clock.now

    @property
    def begun(self) -> bool:
        return self._counts is not None

    @property
    def stopping(self) -> bool:
        return self._clock.stopping

    @stopping.setter
    def stopping(self, value: bool) -> None:
        self._clock.stopping = value

    def run(self, directory: RunDirectory) -> None:
        try:
            with manual_gc():
                self._simulate(self._build(directory))
        except mobility.TooDense as error:
            raise WorldError(str(error)) from None

    def _simulate(self, simulated: ScenarioSimulation) -> None:
        self._counts = simulated.workload.counts
        try:
            with locate_plugin_errors(self._scenario, simulated.simulation):
                self._clock.run(self._scenario.run.duration)
            simulated.flush_records()
        finally:
            self._receptions = simulated.simulation.medium.receptions
            self._clock.clear()

    def _build(self, directory: RunDirectory) -> ScenarioSimulation:
        scenario = self._scenario
        hosts = len(self._movement)
        captures: Capture | None = None
        if scenario.run.capture:
            captures = directory.captures(hosts, wire.PORT, EPOCH, scenario.run.capture_limit)
        elif self._captures_control:
            captures = directory.control_captures(hosts, wire.PORT, EPOCH)
        make_broker: Callable[..., Broker] = Broker
        if scenario.run.journal:
            make_broker = _journaled_factory(
                {host: directory.journal(host) for host in range(hosts) if host not in scenario.workload.roam}
            )
        return ScenarioSimulation(
            scenario,
            self._movement,
            directory,
            self._clock,
            self._progress,
            make_broker,
            captures,
            record_transmissions=True,
        )

    def manifest_entries(self) -> dict[str, object]:
        """Return the manifest's entries for simulation speed and workload counts."""
        seconds = time.perf_counter() - self._start
        counts = self._counts
        fidelity = {
            "real_time": False,
            "speed": round(self._clock.time / seconds, 2),
            "run_seconds": round(seconds, 3),
            "actions": self._clock.actions,
            "receptions": self._receptions,
        }
        return {
            "fidelity": fidelity,
            "epoch": EPOCH,
            "workload": {"published": counts.published, "delivered": counts.delivered} if counts else {},
        }


class Sim:
    """The simulator. Implements worlds.base.World.

    With `captures_control`, a run without `run.capture` still captures its control messages.
    """

    def __init__(self, captures_control: bool = False) -> None:
        self._captures_control = captures_control

    def check(self, scenario: Scenario) -> None:
        """Do nothing: the simulator has no prerequisites."""

    def prepare(
        self, scenario: Scenario, movement: mobility.Movement, progress: Report | None, notify: Notify
    ) -> SimRun:
        return SimRun(scenario, movement, progress, self._captures_control)


WORLD = Sim()


def _journaled_factory(journals: dict[int, AppendOnlyFile]) -> Callable[..., Broker]:
    """Return a factory of brokers that write their inputs to their host's journal."""
    return lambda host, *rest: JournaledBroker(journals[host], host, *rest)
