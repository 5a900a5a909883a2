"""The world of a scenario with [imported]. Nothing runs in it: its records come from another system's traffic."""

from collections.abc import Iterable
from dataclasses import asdict
from datetime import UTC, datetime

import numpy as np

from roamcast.emulation.clocks.manifest import clock_manifest
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.base import Notify, Report
from roamcast.experiments.imported import reading, receivers
from roamcast.experiments.imported.network import Network
from roamcast.experiments.imported.records import HostRecords
from roamcast.experiments.imported.traffic import ExperimentError, Publication, Reception, Subscription, Traffic
from roamcast.mobility import Movement, lint
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.node.filters import Filter
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.hosts import HostError
from roamcast.topologies.scenario.inputs import clock as placement
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema.imported import ALL, WORLD
from roamcast.util.garbage_collection import paused_gc


class ImportedWorld:
    """Implements `worlds.base.World`. With `traffic`, it serves one run, and reads no file again."""

    def __init__(self, traffic: Traffic | None = None) -> None:
        self._traffic = traffic

    def check(self, scenario: Scenario) -> None:
        """Any machine can import."""

    @paused_gc()
    def prepare(self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify) -> ImportedRun:
        """Read and check all files, so that a refusal leaves no directory. Raises RoamcastError."""
        assert scenario.imported is not None
        traffic = self._traffic or reading.read(scenario.imported)
        run = ImportedRun(scenario, movement, traffic)
        for note in traffic.notes:
            notify(note)
        return run


class ImportedRun:
    """Implements `worlds.base.Run`."""

    stopping = False
    begun = True

    def __init__(self, scenario: Scenario, movement: Movement, traffic: Traffic) -> None:
        imported = scenario.imported
        assert imported is not None
        self._traffic = traffic
        self._duration = scenario.run.duration
        self._clock = Clock()
        self._network = Network(scenario, movement)
        names = scenario.names if imported.subscribers == (ALL,) else imported.subscribers or ()
        traffic.subscriptions += [Subscription(name, Filter(())) for name in names]
        traffic.hosts = dict.fromkeys(names, "imported.subscribers") | traffic.hosts
        self._ids = _host_ids(scenario, traffic)
        self._start = _start(scenario, traffic)
        traffic.warnings += lint.check_names(scenario.names, "imported")
        if self._start >= MIN_UNIX_TIME:
            zero = datetime.fromtimestamp(self._start, UTC).isoformat(" ", "milliseconds").removesuffix("+00:00")
            traffic.notes.append(f"0 s of the run is {zero} UTC")
        _move_into_run(traffic, self._start, self._duration)
        checks_subscriptions = bool(imported.subscriptions) and "unwanted" not in traffic.unmeasured
        receivers.drop_unwanted(traffic, checks_subscriptions)
        self._records = HostRecords(traffic, self._ids, self._network.incarnations, self._duration)
        if count := self._records.while_down:
            hint = "check that the table of uptime has the same clock and the same names"
            traffic.warn(f"{count:,} publications and receptions are at hosts that were down at the time", hint)
        measured = {
            "links": imported.radio_known and (movement.link_table is None or _has_links(movement)),
            "uptime": self._network.has_uptime,
            "unwanted": checks_subscriptions and not self._records.while_down,
        }
        traffic.unmeasured |= {name for name, is_measured in measured.items() if not is_measured}

    def now(self) -> float:
        return self._clock.time

    def run(self, directory: RunDirectory) -> None:
        """Write the records of the world, and then those of each host. Raises DiskFull."""
        self._network.record(self._clock, directory.world_records(), "links" not in self._traffic.unmeasured)
        for host in range(len(self._network.incarnations)):
            record = directory.node_records(host)
            for self._clock.time, _, kind, fields in self._records.of(host):
                record(kind, **fields)
        self._clock.time = self._duration
        warnings = directory.manifest["warnings"]
        assert isinstance(warnings, list)
        warnings += map(asdict, self._traffic.warnings)

    def manifest_entries(self) -> dict[str, object]:
        traffic = self._traffic
        clocks = {(self._ids[name], 1): clock for name, clock in traffic.clocks.items()}
        return {
            "world": WORLD,
            "imported": {"unmeasured": sorted(traffic.unmeasured), "read": traffic.notes},
            **clock_manifest(self._start if self._start >= MIN_UNIX_TIME else None, clocks),
        }


def _has_links(movement: Movement) -> bool:
    """Return whether a movement with a link table says anything about the radio."""
    assert movement.link_table is not None
    return not movement.link_table.complete or len(movement.link_table.rows) > 0


def _host_ids(scenario: Scenario, traffic: Traffic) -> dict[str, int]:
    naming = scenario.naming
    ids = {}
    for name, place in traffic.hosts.items():
        try:
            ids[name] = naming.existing(name)
        except HostError as error:
            raise ExperimentError(f"{place}: found the host {error}, as the movement or hosts.names has it") from None
    return ids


def _start(scenario: Scenario, traffic: Traffic) -> float:
    """Return the time (s) in the logs at which the run begins. They share the clock of the scenario's other files."""
    assert scenario.imported is not None
    axis = scenario.time_axis
    given = scenario.imported.start
    if given is None and not axis.zero and scenario.churn and scenario.churn.trace:
        replay = scenario.churn_replay()
        if replay.trace.is_dated == traffic.is_dated:
            return replay.start
    if given is None and not traffic.is_dated and axis.start < MIN_UNIX_TIME:
        return axis.start
    extent = placement.Extent(min(traffic.times()), max(traffic.times()), traffic.is_dated, traffic.is_clock)
    try:
        start, guesses = placement.place(extent, axis, "imported.start", given)
    except InputError as error:
        raise ExperimentError(f"the logs have {error}") from None
    traffic.warnings += guesses
    return start


def _move_into_run(traffic: Traffic, start: float, duration: float) -> None:
    """Count the times from `start` (s), and remove the rows outside the run. Raises ExperimentError if none is left."""

    def run_times(times: Iterable[float]) -> list[float]:
        shifted: list[float] = (np.fromiter(times, float) - start).round(6).tolist()
        return shifted

    is_inside = [0 <= time <= duration for time in run_times(row.time for row in traffic.publications)]
    if not all(is_inside):
        times = [publication.time for publication in traffic.publications]
        spans = f"the run covers {placement.span(start, start + duration)}"
        spans += f", and the publications {placement.span(min(times), max(times))}"
        hint = "set run.duration, or imported.start"
        if not any(is_inside):
            raise ExperimentError(f"{spans}; {hint}")
        traffic.warn(f"{is_inside.count(False):,} publications are left out: {spans}", hint)
        traffic.keep(is_inside)
    sent = zip(run_times(row.time for row in traffic.publications), traffic.publications, strict=True)
    traffic.publications = [Publication(time, *row[1:]) for time, row in sent]
    received = zip(run_times(row.time for row in traffic.receptions), traffic.receptions, strict=True)
    traffic.receptions = [Reception(time, *row[1:]) for time, row in received if time <= duration]
    for index, row in enumerate(traffic.subscriptions):
        since, until = run_times((row.start, row.end))
        traffic.subscriptions[index] = row._replace(start=since, end=until)
