"""Helpers of the GPS writers: each host's positions in degrees, and a file per host."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np

from roamcast.mobility.geo import Origin
from roamcast.mobility.io.base import Capabilities, Files, Target
from roamcast.mobility.io.samples import MAX_NAME
from roamcast.mobility.io.sampling import extent, points_at, sample_times, segments
from roamcast.mobility.io.textfile import TraceError, base_name
from roamcast.mobility.io.values import quote
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import present_at

type Rows = list[list[float]]  # time, latitude, longitude and perhaps height
TRACKS = Capabilities(
    names=rf"(?! |.*  )[\w -~]{{1,{MAX_NAME}}}(?<! )",
    heights=True,
    absences="ends",
    idle=False,
    degrees="always",
    rounding=0.001,
)
LOGS = replace(TRACKS, motion="samples", names=r"\w[\w.-]{0,59}", file_per_host=True)


def _rows(times: np.ndarray, points: np.ndarray, origin: Origin | None) -> Rows:
    times, distinct = np.unique(times.round(6), return_index=True)  # timestamps hold microseconds
    points = points[distinct]
    assert origin is not None, "required by `conversion.fit`"
    return list(np.column_stack((times, origin.to_degrees(points), points[:, 2:])).tolist())


def waypoints(movement: Movement, target: Target) -> Iterator[tuple[str, Rows]]:
    """Yield the name and waypoints of each host. Raises TraceError for a host that is never present."""
    first, last = extent(movement)
    for name, trajectory in zip(movement.names, movement.trajectories):
        segment = next(segments(trajectory, first, last), None)
        if segment is None:
            found = f"found host {quote(name)}, which is never present"
            raise TraceError(target.path, None, f"{found}; leave it out, or choose csv")
        yield name, _rows(*segment, movement.origin)


def write_logs(lines: Callable[[Path, Rows], Iterable[str]], ending: str, movement: Movement, target: Target) -> Files:
    """Return a file of samples for a single host, or a folder with a file per host. Raises TraceError."""
    grid = sample_times(movement, target)
    files = {}
    packing = target.path.name.removeprefix(base_name(target.path))
    for name, trajectory in zip(movement.names, movement.trajectories):
        times = grid[present_at(trajectory, grid)]
        if len(times):
            rows = _rows(times, points_at(trajectory, times), movement.origin)
            path = target.path / f"{name}{ending}{packing}" if len(movement) > 1 else target.path
            files[path] = "".join(lines(target.path, rows))
    return files
