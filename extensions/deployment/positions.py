"""The movement of a walk, for its map: from the nodes' `position` records, and from GPS tracks."""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from typing import NamedTuple

import numpy as np

from roamcast import mobility
from roamcast.extensions.deployment.history import History, by_node
from roamcast.mobility import Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin, origin_from, origin_of
from roamcast.node.types import NodeId
from roamcast.util.phrases import abbreviate

_ABSENT = Trajectory(np.zeros(1), np.zeros((1, 2)), np.empty((0, 2)))


class Positions(NamedTuple):
    """The paths of the nodes that have any, in s of run time and m from `origin`."""

    paths: dict[NodeId, Trajectory]
    origin: Origin | None

    def movement(self, hosts: int, duration: float) -> Movement:
        """Return a movement indexed by node id, in which ids without a path are absent."""
        paths = [self.paths.get(node, _ABSENT).window(0.0, duration) for node in range(hosts)]
        return Movement(list(map(str, range(hosts))), paths, duration, origin=self.origin)


def gps_start(histories: Sequence[History]) -> float | None:
    """Return the Unix time of run time 0 according to the nodes' GPS receivers, if they recorded it."""
    fixes = (record for history in histories for record in history.records("position"))
    offsets = [fix["unix_time"] - fix["t"] for fix in fixes if fix.get("unix_time") and fix["t"] > 0]
    return median(offsets) if offsets else None


def locate(histories: Sequence[History], tracks: Mapping[NodeId, np.ndarray]) -> Positions:
    """Return the nodes' paths. `tracks`, from `read_tracks`, take precedence over records."""
    degrees = _fixes(histories, "latitude", "longitude") | dict(tracks)
    meters = _fixes(histories, "x", "y")
    origin = _recorded_origin(histories)
    if degrees and origin is None:  # nothing relates positions in meters to those in degrees
        origin = origin_of(*np.concatenate(list(degrees.values()))[:, 1:].T)
        meters = {}
    paths = {node: Trajectory(rows[:, 0], rows[:, 1:]) for node, rows in meters.items()}
    if origin is not None:
        paths |= {node: Trajectory(rows[:, 0], origin.to_meters(*rows[:, 1:].T)) for node, rows in degrees.items()}
    return Positions(paths, origin)


def _fixes(histories: Sequence[History], first: str, second: str) -> dict[NodeId, np.ndarray]:
    """Return (k, 3) arrays of the time and two coordinates, for the nodes that recorded these coordinates."""
    fixes = {}
    for node, own in by_node(histories).items():
        rows = [(fix["t"], fix.get(first), fix.get(second)) for history in own for fix in history.records("position")]
        if known := [row for row in rows if None not in row]:
            fixes[node] = np.array(sorted(known, key=lambda row: row[0]))
    return fixes


def _recorded_origin(histories: Sequence[History]) -> Origin | None:
    """Return the nodes' setting `origin`, from a record that has both degrees and meters."""
    for fix in (record for history in histories for record in history.records("position")):
        if all(fix.get(name) is not None for name in ("x", "y", "latitude", "longitude")):
            return origin_from(fix["latitude"], fix["longitude"], fix["x"], fix["y"])
    return None


def read_tracks(
    sources: Sequence[Path], names: Mapping[NodeId, str], start: float | None, duration: float
) -> dict[NodeId, np.ndarray]:
    """Read GPX files, or folders of them, as (k, 3) arrays of run time, latitude and longitude. Raises TraceError.

    `start` is the Unix time of run time 0. Each file is named after one of the nodes in `names`.
    """
    parts = defaultdict(list)
    for source in sources:
        files = sorted(source.glob("*.[gG][pP][xX]")) if source.is_dir() else [source]
        if not files:
            raise TraceError(source, None, "found no .gpx file in this folder; give one with a track per node")
        for file in files:
            track = _read_track(file, start, duration)
            parts[_owner(file, names)].append(track)
    return {node: np.unique(np.concatenate(tracks), axis=0) for node, tracks in parts.items()}


def _owner(file: Path, names: Mapping[NodeId, str]) -> NodeId:
    """Return the node with the file's name, or else the one whose id ends that name."""
    stem = file.stem
    undated = re.sub(r"\d{4}-\d\d-\d\d(.\d\d([-_:.]\d\d)+)?", "date", stem)  # phones name tracks by date and time
    number = undated.removeprefix(undated.rstrip("0123456789"))
    owners = [node for node, name in names.items() if stem in (name, name.partition(".")[0])]
    owners = owners or [node for node in names if number and int(number) == node]
    if not owners:
        examples = abbreviate([f"{name}{file.suffix}" for name in names.values()])
        raise TraceError(file, None, f"its name is not that of a node of this walk; rename it to one of {examples}")
    return owners[0]


def _read_track(file: Path, start: float | None, duration: float) -> np.ndarray:
    movement = mobility.read(file, time_zero="file")
    if movement.origin is None or any(warning.code == "no-timestamps" for warning in movement.warnings):
        raise TraceError(file, None, "found no timed positions in degrees; give a recorded GPX track")
    times = np.concatenate([path.times for path in movement.trajectories])
    if start is None or times.max() < start or start + duration < times.min():
        walk = "is unknown" if start is None else f"seems to be {_period(start, start + duration)}"
        problem = f"covers {_period(times.min(), times.max())}, but the time of the walk {walk}"
        hint = "leave this track out, or correct the walk's time with `roamcast fleet collect --start`"
        raise TraceError(file, None, f"{problem}; {hint}")
    points = np.concatenate([path.points for path in movement.trajectories])
    return np.column_stack((times - start, movement.origin.to_degrees(points)))


def _period(start: float, end: float) -> str:
    return f"{datetime.fromtimestamp(start, UTC):%F %T} to {datetime.fromtimestamp(end, UTC):%T} UTC"
