"""Merge the logs of field nodes into a run directory of the world `field`.

The clocks of all incarnations are aligned, and every time is rewritten as seconds since the first node started.
The run of a fleet or a desk replay covers only its scenario, and counts from the scenario's time 0.
The links that the nodes observed stand in for a world's radio links, and the run's scenario.toml replays them.
"""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import tomli_w

from roamcast import mobility
from roamcast.emulation import runner
from roamcast.emulation.clocks import alignment
from roamcast.emulation.clocks.alignment import Clock, Observations
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.emulation.clocks.manifest import clock_manifest
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.rundir import COMPLETE, RunDirectory
from roamcast.errors import RoamcastError
from roamcast.extensions.deployment import contacts, desk, lint, logs, positions, replay
from roamcast.extensions.deployment.history import History
from roamcast.extensions.deployment.logs import MAX_NODE_ID, NodeLog, Record
from roamcast.extensions.deployment.span import ScenarioTimes, Span, of_scenario
from roamcast.extensions.deployment.suspend import MIN_JUMP, Jump, Suspensions
from roamcast.mobility.io.tables import links
from roamcast.mobility.io.trace import MOVEMENTS
from roamcast.node.config import NodeConfig
from roamcast.node.host.recording.logs import rotated_files
from roamcast.node.schema.duplicate_records import LOG_WRITER_KINDS
from roamcast.node.schema.secret import PLACEHOLDER
from roamcast.node.types import NodeId
from roamcast.topologies import Scenario, ScenarioError
from roamcast.topologies.scenario.keys import Tables
from roamcast.topologies.scenario.schema.run import NAME, Run
from roamcast.util.phrases import abbreviate
from roamcast.util.stages import stage

_HINT = "give files that roamcast node --records wrote"


class CollectError(RoamcastError):
    """The logs cannot be merged. The message is one line and ends with a hint."""


@dataclass(frozen=True)
class CollectResult:
    """Summary of a collected run."""

    path: Path
    nodes: list[NodeId]
    duration: float  # s
    period: str  # date and time of the walk, for display
    clocks: dict[IncarnationId, Clock]
    excluded: dict[IncarnationId, str]  # -> reason
    skipped_lines: int
    notes: list[str]  # also in the manifest
    early_ends: list[str]  # not in the manifest, because the analysis finds them itself
    located: list[NodeId]  # the nodes on the map
    replayable: bool  # whether its scenario.toml runs in the simulator
    desk_run: desk.DeskRun | None

    @property
    def invalid_because(self) -> list[str]:
        """The reasons why a desk replay is invalid. Empty for a valid one, and for a walk."""
        return self.desk_run.invalid_because if self.desk_run else []


def collect(
    sources: Sequence[Path],
    out: Path,
    config: NodeConfig | None = None,
    walk: int | None = None,
    *,
    scenario: Scenario | None = None,
    names: Mapping[NodeId, str] = {},
    tracks: Sequence[Path] = (),
    start: float | None = None,
    times: ScenarioTimes | None = None,
    notes: Sequence[str] = (),
) -> CollectResult:
    """Create the run directory `out` from log files or folders of them.

    Raises CollectError, RunDirError, DiskFull or OSError, and then leaves no directory.

    Args:
        config: The nodes' settings; by default those of `scenario`.
        walk: Selects one of several walks, counted from 1; by default the one with the most nodes.
        scenario: Gives the measurement settings of [run], the radio's standard, and the movement of a desk replay.
        names: The names of the nodes; by default their ids.
        tracks: GPX files, or folders of them, each named after its node.
        start: The true Unix time of the first node's start; by default that of GPS fixes or the wall clocks.
        times: The times of a fleet's scenario, to which the run is limited.
        notes: Further warnings for the manifest.
    """
    if config is None and scenario is not None:
        config = NodeConfig(**scenario.node.model_dump())
    settings = config or NodeConfig()
    settings = replace(
        settings, secret=PLACEHOLDER if settings.secret or settings.signatures or settings.encryption else ""
    )  # never the real key
    with stage("scan the records"):
        node_logs = _scan(sources)
        timing = _Timing(node_logs)
    aligned, clocks, desk_run = _align(sources, node_logs, timing, walk, times)
    span = desk_run.span if desk_run else None
    if times and not span:
        span = of_scenario(times, clocks, timing.observations)
    if span:
        clocks = span.clocks
        start = start and start + span.offset
    elif times:
        notes = [*notes, "found no run of the scenario in these records, so the results cover all of them"]
    has_scenario_time = span is not None and not span.is_resumed
    excluded = aligned.excluded
    ends = {name: clock.run_time(timing.observations[name].last) for name, clock in clocks.items()}
    duration = span.duration if span else round(max(ends.values()), 6)
    ends = {name: min(end, duration) for name, end in ends.items()}
    nodes = sorted({node for node, _ in clocks})
    run = _run_table(out.name, duration, scenario, has_scenario_time)
    notes = [
        *notes,
        *lint.check_selection(aligned, excluded),
        *lint.check_peers(node_logs, {name: timing.peers[name] for name in clocks}),
        *lint.check_event_ids({event for name in clocks for event in timing.conflicting_events[name]}),
        *lint.check_clocks(aligned, timing.suspensions),
        *lint.check_logs(node_logs, clocks, timing.suspensions),
        *lint.check_folders(sources, node_logs),
        *lint.check_settings(node_logs, clocks, settings if config else None),
        *lint.check_duration(duration, run["warm_up"], run["deadline"]),
    ]
    tables = {"run": run, "hosts": {"count": len(nodes)}, "node": asdict(settings)}
    directory = RunDirectory(out, tomli_w.dumps(tables), world="field", now=lambda: duration)
    try:
        with stage("write the records in the run's time"):
            histories = _write_logs(out, [log for log in node_logs if log.node in nodes], timing, clocks, span)
        clients = contacts.attached_clients(histories).union(scenario.workload.roam if scenario else ())
        clients.intersection_update(nodes)
        observed = contacts.observe(histories, settings, duration, clients)
        if clients:  # scenario.toml has the numbers that they get in a replay
            directory.manifest["roaming"] = sorted(clients)
            tables["workload"] = {"roam": sorted(clients)}
        names = _host_names([*nodes, *(observed.unrecorded if observed else ())], names)
        if scenario is not None:
            runner.archive_plugins(scenario, directory)
            tables["radio"] = {"standard": scenario.radio.standard}
            tables["hosts"] = {str(node): {"node": own} for node, own in scenario.node_overrides.items()}
        replayable = observed is not None and _write_replay(out, tables, histories, observed, names, notes)
        start = start or (times.begins if times and has_scenario_time else None) or positions.gps_start(histories)
        if start is None and times and tracks:
            notes.append(
                "the devices were switched off before this walk, so their clocks may lag and shift the GPX tracks; "
                "give the time at which the first was switched on again with --start"
            )
        start = start or _wall_clock_start(timing, clocks)
        if desk_run:
            located = _desk_positions(desk_run, scenario)
            directory.manifest["fidelity"] = desk_run.fidelity()
        else:
            located = positions.locate(histories, positions.read_tracks(tracks, names, start, duration))
        _write_movement(directory, located, max(names) + 1, duration)
        directory.manifest |= clock_manifest(start, clocks)
        exclusions = [{"node": node, "epoch": epoch, "reason": reason} for (node, epoch), reason in excluded.items()]
        directory.finish(COMPLETE, duration, nodes=nodes, names=names, excluded=exclusions, notes=notes)
    except BaseException as error:  # a partial directory would pass for a run
        directory.discard()
        if isinstance(error, mobility.TraceError):
            raise CollectError(str(error)) from None
        raise
    return CollectResult(
        path=out,
        nodes=nodes,
        duration=duration,
        period=lint.format_period(aligned.walks[aligned.walk - 1]._replace(start=start, seconds=duration)),
        clocks=clocks,
        excluded=excluded,
        skipped_lines=sum(bool(reason) for log in node_logs for reason in log.skipped.values()),
        notes=notes,
        early_ends=list(lint.check_ends(node_logs, ends, settings)),
        located=sorted(located.paths),
        replayable=replayable,
        desk_run=desk_run,
    )


def _align(
    sources: Sequence[Path],
    node_logs: Sequence[NodeLog],
    timing: _Timing,
    walk: int | None,
    times: ScenarioTimes | None,
) -> tuple[alignment.Alignment, dict[IncarnationId, Clock], desk.DeskRun | None]:
    """Return the selected walk, its clocks, and the desk replay if the walk was one."""
    excluded = {name: reason for log in node_logs for name, reason in log.excluded.items()}
    if not timing.observations:
        reason = next(iter(excluded.values()), "no node_started record")
        raise CollectError(f"{abbreviate(sources)}: nothing to analyse: {reason}; {_HINT}")
    try:
        with stage("align the clocks"):
            aligned = alignment.align(timing.observations, walk)
            if times and walk is None:
                aligned = _walk_of_scenario(aligned, timing.observations, times)
        clocks = timing.suspensions.widen_errors(aligned.clocks)
        desk_run = desk.evaluate(timing.schedules, clocks, timing.observations)
    except alignment.NoSuchWalk as error:
        raise CollectError(f"--walk {walk}: no such walk; choose from {lint.format_walks(error.walks)}") from None
    except desk.DeskError as error:
        raise CollectError(f"{abbreviate(sources)}: {error}") from None
    aligned = aligned._replace(excluded=dict(sorted((aligned.excluded | excluded).items())))
    return aligned, clocks, desk_run


def _walk_of_scenario(
    default: alignment.Alignment, network: alignment.Network, times: ScenarioTimes
) -> alignment.Alignment:
    """Return the walk that holds most of a scenario, in node seconds. Devices may idle for longer in another one."""

    def coverage(aligned: alignment.Alignment) -> float:
        span = of_scenario(times, aligned.clocks, network)
        return span.duration * len({node for node, _ in span.clocks}) if span else 0.0

    others = [
        alignment.align(network, walk.number)
        for walk in default.walks
        if default.clocks.keys().isdisjoint(walk.members)
    ]
    return max([default, *others], key=coverage)


def _scan(sources: Sequence[Path]) -> list[NodeLog]:
    """Return the index of each node's log, ordered by node."""
    by_node: dict[NodeId, NodeLog] = {}
    for source in sources:
        paths = sorted(source.glob("*.jsonl")) if source.is_dir() else [source]
        if not paths:
            raise CollectError(f"{source}: no records in this folder; give one with .jsonl files")
        for path in paths:
            node = _identify_node(path)
            if node in by_node:
                raise CollectError(
                    f"{path}: holds records of node {node}, and so does {by_node[node].path}; give one file per node, "
                    "and each node its own id"
                )
            by_node[node] = logs.scan(path, node)
            counts = by_node[node].lines_by_node
            if logs.is_interleaved(counts.total() - counts[node], counts.total()):
                raise CollectError(f"{path}: mixes records of {lint.format_nodes(counts)}; give one file per node")
    return [by_node[node] for node in sorted(by_node)]


def _identify_node(path: Path) -> NodeId:
    """Return the node that wrote a log. Raises CollectError if the path is not a usable log."""
    base = path.with_suffix("")
    if path.suffix[1:].isdecimal() and (base.exists() or len(rotated_files(base)) > 1):
        raise CollectError(f"{path}: a rotated segment; give {base} to read all segments (create it empty if lost)")
    for segment in (path, *rotated_files(path)):
        if not segment.is_file():
            raise CollectError(f"{segment}: {'not a regular' if segment.exists() else 'no such'} file; {_HINT}")
    node: NodeId | None = next((line.record["node"] for line in logs.read(path) if line.record), None)
    if node is None:
        raise CollectError(f"{path}: holds no record of a node; {_HINT}")
    if node > MAX_NODE_ID:
        raise CollectError(f"{path}: records of node {node}; give the nodes ids up to {MAX_NODE_ID}")
    return node


class _Timing:
    """The timing information in all logs, with observations corrected for suspensions."""

    def __init__(self, node_logs: Iterable[NodeLog]) -> None:
        self.observations: dict[IncarnationId, Observations] = defaultdict(Observations)
        self.published: dict[str, tuple[IncarnationId, float]] = {}  # event -> publisher, local time
        self.peers: dict[IncarnationId, set[lint.Peer]] = defaultdict(set)
        self.schedules: dict[IncarnationId, Record] = {}  # of a desk replay
        # By receiver, the ids that were delivered with another publication time than their publisher recorded.
        self.conflicting_events: dict[IncarnationId, set[str]] = defaultdict(set)
        self._deliveries: list[tuple[IncarnationId, str, float, float]] = []
        self._jumps: dict[IncarnationId, list[Jump]] = {}
        for log in node_logs:
            for name, record in log.records():
                if record["kind"] not in LOG_WRITER_KINDS:
                    self._add(name, record)
        for receiver, event, claimed, t in self._deliveries:
            publisher, actual = self.published.get(event, (receiver, claimed))
            # Forged events can claim any time, and can outnumber genuine ones.
            if abs(claimed - actual) > alignment.ROUNDING:
                self.conflicting_events[receiver].add(event)
            elif publisher != receiver:
                self.observations[receiver].deliveries[publisher].append((claimed, t))
        self.suspensions = Suspensions(self.observations, self._jumps, self.published.values())
        for name, observed in self.observations.items():
            self.suspensions.correct(name, observed)

    def _add(self, name: IncarnationId, record: Record) -> None:
        observed = self.observations[name]
        t = record["t"]
        observed.first, observed.last = min(observed.first, t), max(observed.last, t)
        match record["kind"]:
            case "clock":
                offsets = observed.wall_offsets
                offsets.append(record["unix_time"] - t)
                if len(offsets) > 1 and (step := offsets[-1] - offsets[-2]) > MIN_JUMP:
                    self._jumps.setdefault(name, []).append(Jump(t, step))
            case "machine_clock":
                observed.machine = record["machine"]
                observed.zero = record["monotonic_start"]
            case "datagram_sent":
                observed.sent[record["counter"]] = t
            case "datagram_heard":
                observed.heard[record["peer"], record["epoch"]].append((record["counter"], t))
                self.peers[name].add((record["peer"], record["epoch"]))
            case "neighbor_up":
                self.peers[name].add((record["neighbor"], record["epoch"]))
            case "session_opened" | "session_suspended" | "session_closed" | "buffer_dropped":
                self.peers[name].add((record["device"], None))
            case "device_attached" | "device_admitted" | "device_detached":
                self.peers[name].add((record["broker"], None))
            case "schedule_loaded":
                self.schedules[name] = record
            case "published":
                self.published[record["event"]] = name, t
            case "delivered":
                self._deliveries.append((name, record["event"], record["published"], t))


def _write_logs(
    out: Path,
    node_logs: Sequence[NodeLog],
    timing: _Timing,
    clocks: dict[IncarnationId, Clock],
    span: Span | None,
) -> list[History]:
    """Write the nodes' records in run time, and return the history of each incarnation."""
    histories: dict[IncarnationId, History] = {}
    for log in node_logs:
        file = AppendOnlyFile(out / "nodes" / f"{log.node}.jsonl")
        selected = ((name, record) for name, record in log.records(keep_starts=True) if name in clocks)
        records = _in_run_time(selected, timing, clocks)
        if span:
            records = span.trim(records)
        for name, record in records:
            if name not in histories:
                histories[name] = History(log.node, record["t"], record["t"])
            histories[name].add(record)
            file.write(logs.format_line(record))
        file.flush()
    return list(histories.values())


def _in_run_time(
    records: Iterable[tuple[IncarnationId, Record]], timing: _Timing, clocks: dict[IncarnationId, Clock]
) -> Iterator[tuple[IncarnationId, Record]]:
    """Convert the local times in a node's records to run time."""
    for name, record in records:
        observed = timing.observations[name]
        local = min(max(timing.suspensions.time(name, record["t"]), observed.first), observed.last)
        record["t"] = max(round(clocks[name].run_time(local), 6), 0.0)
        if logs.has_publication_time(record):
            event = record["event"]
            publisher, t = timing.published.get(event, (logs.publisher(event), record["published"]))
            if publisher in clocks:
                local = timing.suspensions.time(publisher, t)
                record["published"] = max(round(clocks[publisher].run_time(local), 6), 0.0)
                if record["kind"] == "delivered" and event in timing.published:
                    record["t"] = max(record["t"], record["published"])  # clock error must not make latency negative
        yield name, record


def _run_table(name: str, duration: float, scenario: Scenario | None, has_scenario_time: bool) -> Tables:
    """Return [run]. Only a run that shares the scenario's time has the scenario's window."""
    run = {
        key: getattr(scenario.run, key) if scenario else Run.model_fields[key].default
        for key in ("seed", "warm_up", "deadline", "grace")
    }
    window = scenario.run.window if scenario and has_scenario_time else (run["warm_up"], math.inf)
    run["window"] = [min(t, max(duration - run["deadline"], 0.0)) for t in window]
    return {"name": name[:64], "world": "field", "duration": duration, **run}


def _host_names(nodes: Iterable[NodeId], given: Mapping[NodeId, str]) -> dict[NodeId, str]:
    """Return the given names if a scenario accepts them, and otherwise the ids."""
    names = {node: given.get(node, str(node)) for node in sorted(nodes)}
    valid = {name for name in names.values() if re.match(NAME, name)}
    return names if len(valid) == len(names) else {node: str(node) for node in names}


def _write_replay(
    out: Path,
    tables: Tables,
    histories: Sequence[History],
    observed: contacts.Contacts,
    names: Mapping[NodeId, str],
    notes: list[str],
) -> bool:
    """Write the observed links and the scenario that replays them. Return whether it can run. Appends to `notes`."""
    (out / "world.jsonl").write_text("".join(map(logs.format_line, observed.world_records())))
    links.write(observed.table, names, out / links.LINKS)
    first, last = tables["run"]["window"]
    if first == last:  # the walk was too short, which has a note already
        return False
    try:
        scenario = replay.write_inputs(out, tables, histories, names)
    except ScenarioError as error:
        notes.append(f"this walk cannot be replayed in the simulator: {str(error).splitlines()[0]}")
        return False
    (out / "scenario.toml").write_text(tomli_w.dumps(scenario), encoding="utf-8")
    notes += replay.check(histories)
    return True


def _desk_positions(desk_run: desk.DeskRun, scenario: Scenario | None) -> positions.Positions:
    """Return the paths that the nodes played, if their scenario is given and has positions."""
    if scenario is None or (movement := scenario.movement()).links is not None:
        return positions.Positions({}, None)
    if (host := max(desk_run.hosts.values())) >= len(movement):
        raise CollectError(f"a node played host {host}, which the scenario lacks; give the scenario of this run")
    paths = {node: movement.trajectories[host] for node, host in desk_run.hosts.items()}
    flat = {node: replace(path, points=path.points[:, :2]) for node, path in paths.items()}
    return positions.Positions(flat, movement.origin)


def _write_movement(directory: RunDirectory, located: positions.Positions, hosts: int, duration: float) -> None:
    if located.paths:
        mobility.write(located.movement(hosts, duration), directory.path / MOVEMENTS)
    if located.origin is not None:
        directory.manifest["origin"] = located.origin._asdict()


def _wall_clock_start(timing: _Timing, clocks: dict[IncarnationId, Clock]) -> float | None:
    """Return the Unix time of run time 0 according to the nodes' wall clocks."""
    synchronized = [name for name, clock in clocks.items() if clock.method != alignment.WALL]
    # The latest wall clock wins: a device without a real-time clock lags by the time that it was off.
    return max(alignment.wall_origins(synchronized, timing.observations, clocks), default=None)
