"""Follows a run in progress by reading its record files as they grow. This works in every world, without privileges."""

import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from roamcast.analysis.io.run import Run, read
from roamcast.analysis.live.snapshot import Host, LiveMap, Snapshot, undirected
from roamcast.analysis.report.map import background, bounding_box, radio_range, read_trajectories
from roamcast.analysis.report.text import world_label
from roamcast.mobility import Trajectory

_PREFIX = re.compile(rb'\{"t": ?([-+.\de]+), ?"node": ?-?\d+, ?"kind": ?"(\w+)"')
# Only these are parsed, because the emulation needs the processor.
_KINDS = frozenset(
    b"""node_started node_stopped host_up host_down radio_up radio_down link_gained link_lost device_attached
    device_detached tree_state mode_changed published delivered""".split()
)


def is_running(run: Run) -> bool:
    """Return whether a run has not ended yet."""
    return run.manifest.get("outcome") == "running"


def follow_run(path: Path) -> LiveMap:
    """Return the live map of a run directory. Raises AnalysisError, as does its `data`."""
    run = read(path)
    return LiveMap(run.name, _Follower(path, run).snapshot, run.mesh_routing)


class _Follower:
    def __init__(self, path: Path, run: Run) -> None:
        self._path = path
        self._upgrade = run.upgrade
        self._offsets: dict[Path, int] = {}
        self._time = 0.0
        self._hosts = {node: Host(name, published=0, delivered=0) for node, name in run.hosts.items()}
        self._changed_at = dict.fromkeys(run.hosts, -1.0)  # the time of each host's latest start or stop
        self._radio: set[tuple[int, int]] = set()  # sender, receiver
        self._tree: dict[int, dict[str, int]] = {node: {} for node in run.hosts}  # neighbors by host and link
        self._trajectories: Sequence[Trajectory] = ()
        self._backdrop: dict[str, Any] = {}

    def snapshot(self) -> Snapshot:
        run = read(self._path)
        if not self._offsets:  # the movement is written before the first record
            self._read_movement(run)
        for file in run.logs:
            self._read_new_records(Path(str(file)))
        now = min(self._time, run.duration)
        for host, trajectory in zip(self._hosts.values(), self._trajectories):
            x, y, *_ = trajectory.held(now).tolist()
            host.position = x, y
        up = {node for node, host in self._hosts.items() if host.up}
        tree = [(a, b) for a in up for link, b in self._tree[a].items() if b in up and link in self._tree[b]]
        tree += [(client, broker) for client in run.roaming if (broker := self._hosts[client].parent) is not None]
        radio = [(a, b) for a, b in self._radio if (b, a) in self._radio]
        ended = bool(run.manifest) and not is_running(run)
        outcome = f"ended: {run.manifest.get('outcome')}" if ended else "running"
        status = f"{now:.0f} of {run.duration:g} s, {world_label(run)} · {outcome}"
        return Snapshot(status, self._hosts, undirected(radio), undirected(tree), self._backdrop, ended)

    def _read_movement(self, run: Run) -> None:
        self._trajectories, no_map = read_trajectories(run)
        if not no_map:
            box = bounding_box(run, self._trajectories)
            self._backdrop = background(run, box)[0] | {"box": box, "range": radio_range(run)}

    def _read_new_records(self, path: Path) -> None:
        outdated = self._upgrade.outdated_line
        with path.open("rb") as file:
            offset = file.seek(self._offsets.get(path, 0))
            for line in file:
                if not line.endswith(b"\n"):  # it is still being written
                    break
                offset += len(line)
                if outdated and re.search(outdated, line):
                    line = self._upgrade.line(line)
                if prefix := _PREFIX.match(line):
                    self._time = max(self._time, float(prefix[1]))
                    if prefix[2] in _KINDS:
                        self._apply(json.loads(line))
        self._offsets[path] = offset

    def _apply(self, record: dict[str, Any]) -> None:
        kind = record["kind"]
        node = record.get("host", record["node"])
        if kind in ("radio_up", "radio_down"):
            (self._radio.add if kind == "radio_up" else self._radio.discard)((record["from"], record["to"]))
        if (host := self._hosts.get(node)) is None:
            return
        if kind == "node_started":
            self._tree[node].clear()
            host.broadcasting = False
        match kind:
            # The world's file and the node's are not read in a common order.
            case "node_started" | "host_up" if record["t"] >= self._changed_at[node]:
                host.up = True
                host.state = "up"
                self._changed_at[node] = record["t"]
            case "node_stopped" | "host_down" if record["t"] >= self._changed_at[node]:
                host.up = False
                host.state = "down"
                host.parent = None
                self._changed_at[node] = record["t"]
            case "link_gained":
                self._tree[node][record["link"]] = record["neighbor"]
            case "link_lost":
                self._tree[node].pop(record["link"], None)
            case "device_attached" | "device_detached":
                host.parent = record["broker"] if kind == "device_attached" else None
            case "tree_state":
                host.leader = record["leader"]
                host.parent = record["parent"]
                host.repairing = record["repairing"]
            case "mode_changed":
                host.broadcasting = record["mode"] == "broadcast"
            case "published" | "delivered":
                setattr(host, kind, getattr(host, kind) + 1)
