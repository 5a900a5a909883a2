"""Merge the logs of field nodes into a run directory of the world `field`.

The clocks of all incarnations are aligned, and every time is rewritten as seconds since the first node started.
Radio links are not recorded in the field, so the run has no world.jsonl and no physical delivery bound.
"""

from __future__ import annotations

import json
import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

import tomli_w

from roamcast.emulation.field import lint, logs
from roamcast.emulation.field.clocks import alignment
from roamcast.emulation.field.clocks.alignment import Clock, Observations
from roamcast.emulation.field.clocks.bounds import IncarnationId
from roamcast.emulation.field.clocks.suspend import MIN_JUMP, Jump, Suspensions
from roamcast.emulation.field.event_ids import ForgeryFilter, has_publication_time
from roamcast.emulation.field.logs import NodeLog, Record
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.rundir import COMPLETE, RunDirectory
from roamcast.node.config import NodeConfig
from roamcast.node.host.logs import rotated_files
from roamcast.node.schema.duplicate_records import LOG_WRITER_KINDS
from roamcast.node.schema.secret import PLACEHOLDER
from roamcast.node.types import NodeId
from roamcast.topologies.schema.run import Run
from roamcast.util.stages import stage

MAX_NODE_ID = 9_999  # the analysis has tables that grow with the highest id
DEADLINE, GRACE = (float(Run.model_fields[key].default) for key in ("deadline", "grace"))  # s
_HINT = "give files that roamcast node --records wrote"


class CollectError(Exception):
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


def collect(
    sources: Sequence[Path], out: Path, config: NodeConfig | None = None, walk: int | None = None
) -> CollectResult:
    """Create the run directory `out` from log files or folders of them.

    `config` holds the nodes' settings, if known. `walk` selects one of several walks, counted from 1; the default is
    the walk with the most nodes. Raises CollectError, RunDirError, DiskFull or OSError, and then leaves no directory.
    """
    settings = config or NodeConfig()
    settings = replace(
        settings, secret=PLACEHOLDER if settings.secret or settings.signatures or settings.encryption else ""
    )  # never the real key
    with stage("scan the records"):
        node_logs = _scan(sources)
        timing = _Timing(node_logs)
    excluded = {name: reason for log in node_logs for name, reason in log.excluded.items()}
    if not timing.observations:
        reason = next(iter(excluded.values()), "no node_started record")
        raise CollectError(f"{lint.abbreviate(sources)}: nothing to analyse: {reason}; {_HINT}")
    try:
        with stage("align the clocks"):
            aligned = alignment.align(timing.observations, walk)
    except alignment.NoSuchWalk as error:
        raise CollectError(f"--walk {walk}: no such walk; choose from {lint.format_walks(error.walks)}") from None
    excluded = dict(sorted((aligned.excluded | excluded).items()))
    clocks = timing.suspensions.widen_errors(aligned.clocks)
    ends = {name: clock.run_time(timing.observations[name].last) for name, clock in clocks.items()}
    duration = round(max(ends.values()), 6)
    nodes = sorted({node for node, _ in clocks})
    notes = [
        *lint.check_selection(aligned, excluded),
        *lint.check_peers(node_logs, {name: timing.peers[name] for name in clocks}),
        *lint.check_clocks(aligned, timing.suspensions),
        *lint.check_logs(node_logs, clocks, timing.suspensions),
        *lint.check_folders(sources, node_logs),
        *lint.check_settings(node_logs, clocks, settings if config else None),
    ]
    if duration <= DEADLINE:
        notes.append(
            f"no event counts: the records cover {duration:.1f} s and the deadline is {DEADLINE:g} s; record for longer"
        )

    directory = RunDirectory(
        out, _scenario_toml(out.name, len(nodes), duration, settings), world="field", now=lambda: duration
    )
    try:
        forgeries = ForgeryFilter({event: t for event, (name, t) in timing.published.items() if name in clocks})
        with stage("write the records in the run's time"):
            for log in node_logs:
                if log.node in nodes:
                    records = ((name, record) for name, record in log.records(keep_starts=True) if name in clocks)
                    _write_records(out / "nodes" / f"{log.node}.jsonl", forgeries.apply(records), timing, clocks)
        notes += forgeries.notes()
        directory.manifest |= _clock_manifest(timing, clocks)
        left_out = [{"node": node, "epoch": epoch, "why": reason} for (node, epoch), reason in excluded.items()]
        directory.finish(COMPLETE, duration, nodes=nodes, left_out=left_out, notes=notes)
    except BaseException:  # a partial directory would pass for a run
        directory.discard()
        raise
    period = lint.format_period(aligned.walks[aligned.walk - 1])
    skipped = sum(bool(reason) for log in node_logs for reason in log.skipped.values())
    early_ends = list(lint.check_ends(node_logs, ends, settings))
    return CollectResult(out, nodes, duration, period, clocks, excluded, skipped, notes, early_ends)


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
        self._deliveries: list[tuple[IncarnationId, str, float, float]] = []
        self._jumps: dict[IncarnationId, list[Jump]] = {}
        for log in node_logs:
            for name, record in log.records():
                if record["kind"] not in LOG_WRITER_KINDS:
                    self._add(name, record)
        for receiver, event, claimed, t in self._deliveries:
            publisher, actual = self.published.get(event, (receiver, claimed))
            # Forged events can claim any time, and can outnumber genuine ones.
            if publisher != receiver and abs(claimed - actual) <= alignment.ROUNDING:
                self.observations[receiver].deliveries[publisher].append((claimed, t))
        self.suspensions = Suspensions(self.observations, self._jumps, self.published.values())
        for name, observed in self.observations.items():
            self.suspensions.correct(name, observed)

    def _add(self, name: IncarnationId, record: Record) -> None:
        observed, t = self.observations[name], record["t"]
        observed.first, observed.last = min(observed.first, t), max(observed.last, t)
        match record["kind"]:
            case "clock":
                offsets = observed.wall_offsets
                offsets.append(record["wall"] - t)
                if len(offsets) > 1 and (step := offsets[-1] - offsets[-2]) > MIN_JUMP:
                    self._jumps.setdefault(name, []).append(Jump(t, step))
            case "machine_clock":
                observed.machine, observed.zero = record["machine"], record["zero"]
            case "datagram_sent":
                observed.sent[record["counter"]] = t
            case "datagram_heard":
                observed.heard[record["other"], record["epoch"]].append((record["counter"], t))
                self.peers[name].add((record["other"], record["epoch"]))
            case "neighbor_up":
                self.peers[name].add((record["neighbor"], record["epoch"]))
            case "session_opened" | "session_away" | "session_closed" | "buffer_dropped":
                self.peers[name].add((record["device"], None))
            case "moved_in" | "let_in" | "moved_out":
                self.peers[name].add((record["broker"], None))
            case "published":
                self.published[record["event"]] = name, t
            case "delivered":
                self._deliveries.append((name, record["event"], record["published"], t))


def _write_records(
    path: Path, records: Iterable[tuple[IncarnationId, Record]], timing: _Timing, clocks: dict[IncarnationId, Clock]
) -> None:
    """Write a node's records with local times converted to run time."""
    file = AppendOnlyFile(path)
    for name, record in records:
        observed = timing.observations[name]
        local = min(max(timing.suspensions.time(name, record["t"]), observed.first), observed.last)
        record["t"] = max(round(clocks[name].run_time(local), 6), 0.0)
        if has_publication_time(record):
            event = record["event"]
            publisher, t = timing.published.get(event, (logs.publisher(event), record["published"]))
            if publisher in clocks:
                local = timing.suspensions.time(publisher, t)
                record["published"] = max(round(clocks[publisher].run_time(local), 6), 0.0)
                if record["kind"] == "delivered" and event in timing.published:
                    record["t"] = max(record["t"], record["published"])  # clock error must not make latency negative
        file.write(json.dumps(record, separators=(",", ":"), ensure_ascii=False) + "\n")
    file.flush()


def _scenario_toml(name: str, hosts: int, duration: float, config: NodeConfig) -> str:
    run = {
        "name": name,
        "world": "field",
        "seed": 0,
        "duration": duration,
        "warm_up": 0.0,
        "deadline": DEADLINE,
        "grace": GRACE,
        "window": [0.0, max(duration - DEADLINE, 0.0)],
    }
    return tomli_w.dumps({"run": run, "hosts": {"count": hosts}, "node": asdict(config)})


def _clock_manifest(timing: _Timing, clocks: dict[IncarnationId, Clock]) -> dict[str, object]:
    """Return the manifest's entries for the start time and the clocks' error bounds."""
    synchronized = [name for name, clock in clocks.items() if clock.method != alignment.WALL]
    # The latest wall clock wins: a device without a real-time clock lags by the time that it was off.
    start = max(alignment.wall_origins(synchronized, timing.observations, clocks), default=None)
    entries = []
    for (node, epoch), clock in sorted(clocks.items()):
        error = round(clock.error, 6) if math.isfinite(clock.error) else None
        entries.append({"node": node, "epoch": epoch, "by": clock.method, "wrong": error})
    started = None if start is None else datetime.fromtimestamp(start, UTC).isoformat(timespec="seconds")
    return {"started": started, "epoch": start, "clocks": entries}
