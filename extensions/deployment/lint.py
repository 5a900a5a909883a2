"""Warnings about collected logs: missing data, uncertain clocks and mismatched settings."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

from roamcast.emulation.clocks.alignment import Alignment, Clocks, Walk
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.extensions.deployment.logs import NodeLog
from roamcast.extensions.deployment.suspend import Suspensions
from roamcast.node.config import NodeConfig
from roamcast.node.host.files import LOCK_SUFFIX
from roamcast.node.host.recording.logs import rotated_files
from roamcast.node.schema.config import PLUGIN_KEYS, as_text, keys
from roamcast.node.schema.record_values import MAX_BEACON_INTERVAL, RECORD_SYNC_INTERVAL
from roamcast.node.types import NodeId
from roamcast.util.phrases import abbreviate

MAX_LISTED = 6  # items in one warning

type Peer = tuple[NodeId, int | None]  # node, and its epoch if known


def check_selection(aligned: Alignment, excluded: Mapping[IncarnationId, str]) -> Iterator[str]:
    """Report the walks and incarnations that are not part of the run."""
    if others := [walk for walk in aligned.walks if aligned.clocks.keys().isdisjoint(walk.members)]:
        yield (
            f"this is walk {aligned.walk} of {len(aligned.walks)}; "
            f"`roamcast fleet collect --walk` selects another: {format_walks(others)}"
        )
    for (node, epoch), reason in excluded.items():
        yield f"node {node}, epoch {epoch} is left out: {reason}"


def check_peers(logs: Sequence[NodeLog], peers: Mapping[IncarnationId, set[Peer]]) -> Iterator[str]:
    """Report nodes that took part in the walk but have no log of it."""
    known: set[Peer] = {incarnation.id for log in logs for incarnation in log.incarnations}
    known.update((log.node, None) for log in logs)
    witnesses = defaultdict(set)
    for (witness, _), heard in peers.items():
        for node, _ in heard - known:
            witnesses[node].add(witness)
    for node, heard_by in sorted(witnesses.items()):
        yield f"node {node}: heard by {format_nodes(heard_by)}, but its records of that time are missing; add its log"


def check_event_ids(conflicting: set[str]) -> Iterator[str]:
    """Report ids that more than one event used."""
    if conflicting:
        yield (
            f"conflicting event ids ({abbreviate(sorted(conflicting))}): a delivered event has the id of a published "
            "one but a different time, and counts as that one; give each node its own id, and use a group key"
        )


def check_clocks(aligned: Alignment, suspensions: Suspensions) -> Iterator[str]:
    """Report suspensions, and clocks whose error is large or unknown."""
    for name, clock in sorted(aligned.clocks.items()):
        node, epoch = name
        for at, step in suspensions.confirmed.get(name, ())[:MAX_LISTED]:
            woke = clock.run_time(suspensions.time(name, at))
            yield f"node {node} slept from {woke - step:.1f} to {woke:.1f} s, and events that it missed count as lost"
        for at, step in suspensions.undecided.get(name, ())[:MAX_LISTED]:
            yield (
                f"node {node}: its wall clock jumped ahead by {step:.1f} s at "
                f"{clock.run_time(suspensions.time(name, at)):.1f} s; if the host slept, its times are off by as much"
            )
        if math.isinf(clock.error):
            yield f"node {node}, epoch {epoch}: aligned by events alone, so its times are off by their unknown delay"
    for (a, b), error in aligned.conflicts.items():
        if a in aligned.clocks and b in aligned.clocks:
            yield f"nodes {a[0]} and {b[0]}: contradictory timestamps; their clocks may be off by {error:,.2f} s"


def check_logs(logs: Sequence[NodeLog], clocks: Clocks, suspensions: Suspensions) -> Iterator[str]:
    """Report skipped, damaged and missing records."""
    for log in logs:
        for reason, count in Counter(filter(None, log.skipped.values())).items():
            yield f"node {log.node}: {count:,} {'line' if count == 1 else 'lines'} left out: {reason}"
        if gaps := [f".{gap[0]}" if len(gap) == 1 else f".{gap[0]} to .{gap[-1]}" for gap in log.missing_segments]:
            yield (
                f"node {log.node}: segments of {log.path.name} are missing ({abbreviate(gaps)}), so its deliveries of "
                "that time count as lost; copy them too, unless the node deleted them to stay within its disk limit"
            )
        failures = [
            f"{clocks[incarnation.id].run_time(suspensions.time(incarnation.id, t)):.1f} s"
            for incarnation in log.incarnations
            if incarnation.id in clocks
            for t in incarnation.checksum_failures
        ]
        if failures:
            yield f"node {log.node}: checksum mismatch at {abbreviate(failures)}; copy {log.path.name} again"
        if log.lost_records:
            yield f"node {log.node}: {log.lost_records:,} of its records could not be written"
        for other in sorted(log.conflicting_ids):
            yield f"node {other}: node {log.node} found two running nodes with this id; give each node its own"


def check_folders(sources: Sequence[Path], logs: Sequence[NodeLog]) -> Iterator[str]:
    """Report files in the source folders that look like logs but were not read."""
    read = {path for log in logs for path in (log.path, *rotated_files(log.path))}
    for source in filter(Path.is_dir, sources):
        unread = [
            path.relative_to(source) for path in set(source.rglob("*.jsonl*")) - read if path.suffix != LOCK_SUFFIX
        ]
        if unread:
            yield f"{source}: not read: {abbreviate(sorted(unread))}; give them too if they belong to this walk"


def check_ends(logs: Sequence[NodeLog], ends: Mapping[IncarnationId, float], config: NodeConfig) -> Iterator[str]:
    """Report logs that end early without a clean shutdown. `ends` holds the run time (s) of each last record."""
    duration = max(ends.values())
    beacon_interval = max(config.hello_interval, 0.0 if config.carry == "none" else MAX_BEACON_INTERVAL)
    max_silence = RECORD_SYNC_INTERVAL + 2 * max(config.traffic_interval, beacon_interval * config.time_scale)
    for log in logs:
        last = next((incarnation for incarnation in reversed(log.incarnations) if incarnation.id in ends), None)
        if last and not last.stopped and ends[last.id] < duration - max_silence:
            yield f"host {log.node}'s records end at {ends[last.id]:.1f} s of {duration:.1f} s, so it counts as down"


def check_settings(logs: Sequence[NodeLog], clocks: Clocks, config: NodeConfig | None) -> Iterator[str]:
    """Compare the settings that the nodes recorded with each other and with `config`."""
    members = [incarnation for log in logs for incarnation in log.incarnations if incarnation.id in clocks]
    for key in (key.name for key in keys().values() if key.shared or key.name in PLUGIN_KEYS):
        nodes_by_value = defaultdict(set)
        for member in members:
            if key in member.settings:
                nodes_by_value[member.settings[key]].add(member.id[0])
        values = ", but ".join(f"{value} at {format_nodes(nodes)}" for value, nodes in nodes_by_value.items())
        if len(nodes_by_value) > 1:
            yield f"node.{key} was {values}, so events may have been lost; give all nodes the same value"
        elif values and config and (given := as_text(getattr(config, key))) not in nodes_by_value:
            yield f"node.{key} was {values}, but the given settings say {given}; collect with this walk's node.toml"
        if key == "root":
            for root in sorted(nodes_by_value.keys() - {str(node) for node, _ in clocks}):
                yield f"node.root was {root}, but that node has no records; a colored tree cannot form without it"
    if config is None:
        yield (
            "the nodes' settings were not given, so the analysis assumes the defaults; "
            "use `roamcast fleet collect --config node.toml`"
        )


def check_duration(duration: float, warm_up: float, deadline: float) -> Iterator[str]:
    """Report a walk that is too short for any event to be measured. Times are in s."""
    if duration <= warm_up + deadline:
        limit = f"the deadline is {deadline:g} s" + (f" after a warm-up of {warm_up:g} s" if warm_up else "")
        yield f"no event counts: the records cover {duration:.1f} s and {limit}; record for longer"


def format_walks(walks: Sequence[Walk]) -> str:
    """List walks with their numbers, periods and nodes."""
    return abbreviate(
        [f"{walk.number} ({format_period(walk)}; {format_nodes({node for node, _ in walk.members})})" for walk in walks]
    )


def format_period(walk: Walk) -> str:
    """Return the start and end of a walk in UTC, or only its duration if no wall clock is plausible."""
    if walk.start is None:
        return f"{walk.seconds:,.0f} s at an unknown time (no wall clock can be trusted)"
    start, end = (datetime.fromtimestamp(t, UTC) for t in (walk.start, walk.start + walk.seconds))
    return f"{start:%F %T} to {end:{'%T' if start.date() == end.date() else '%F %T'}} UTC"


def format_nodes(nodes: Iterable[NodeId]) -> str:
    """Return a phrase such as "node 3" or "nodes 1, 2"."""
    ordered = sorted(nodes)
    return f"{'node' if len(ordered) == 1 else 'nodes'} {abbreviate(ordered)}"
