"""Writes ns-2 and CORE scripts. Positions read back within rounding, because the format has speeds, not arrivals."""

import math
import os
from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Files, Target
from roamcast.mobility.io.ns2.reader import activity_file
from roamcast.mobility.io.sampling import segments, start_time
from roamcast.mobility.io.textfile import MAX_MAGNITUDE, base_name
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def write(movement: Movement, target: Target) -> Files:
    """Return the script, its .ns_params file, and SUMO's activity file if hosts come and go."""
    hosts = list(zip(movement.names, map(_freeze_while_absent, movement.trajectories)))
    lines = [
        line
        for name, trajectory in hosts
        for line in (*_place(name, trajectory.points[0].tolist()), *_moves(name, trajectory))
    ]
    side_file = target.path.with_name(base_name(target.path, ".ns_movements") + ".ns_params")
    files = {
        target.path: "\n".join(lines) + "\n",
        side_file: f"set val(nn) {len(movement)}\nset val(duration) {movement.duration!r}\n",
    }
    activity = activity_file(target.path)
    has_absences = not all(trajectory.always_present for _, trajectory in hosts)
    if has_absences or os.path.isfile(activity):  # an old file would still apply
        first = start_time(movement)
        files[activity] = "".join(line for name, trajectory in hosts for line in _switches(name, trajectory, first))
    return files


def write_scen(movement: Movement, target: Target) -> Files:
    """Return the script in the layout of CORE's examples: a header, all positions with Z_, then the moves."""
    hosts = list(zip(movement.names, movement.trajectories))
    x, y = np.max([trajectory.points.max(axis=0) for _, trajectory in hosts], axis=0).clip(0)
    lines = [f"# nodes: {len(movement)}, max time: {movement.duration!r}, max x: {x:.2f}, max y: {y:.2f}"]
    lines += [line for name, trajectory in hosts for line in _place(name, [*trajectory.held(0.0).tolist(), 0.0])]
    lines += [
        line for name, trajectory in hosts for line in _moves(name, trajectory.window(0.0, max(movement.duration, 0.0)))
    ]
    return {target.path: "\n".join(lines) + "\n"}


def _freeze_while_absent(trajectory: Trajectory) -> Trajectory:
    """Make an absent host stand still, and then jump to the position of its return."""
    if trajectory.always_present:
        return trajectory
    times = list[float]()
    points = list[np.ndarray]()
    for part_times, part_points in segments(trajectory, -MAX_MAGNITUDE, MAX_MAGNITUDE):
        times += [part_times[0], *part_times]
        points += [points[-1] if points else part_points[0], *part_points]
    return Trajectory(np.array(times), np.array(points), trajectory.presence) if times else trajectory


def _switches(name: str, trajectory: Trajectory, first: float) -> Iterator[str]:
    for since, until in trajectory.presence.tolist() or [(first, first)]:
        yield f'$ns_ at {max(since, first)!r} "$g({name}) start"\n'
        if until < math.inf:
            yield f'$ns_ at {until!r} "$g({name}) stop"\n'


def _place(name: str, point: list[float]) -> list[str]:
    return [f"$node_({name}) set {axis}_ {value!r}" for axis, value in zip("XYZ", point)]


def _moves(name: str, trajectory: Trajectory) -> Iterator[str]:
    times = trajectory.times.tolist()
    points = trajectory.points.tolist()
    for t, until, origin, target in zip(times, times[1:], points, points[1:]):
        if origin == target:
            continue
        if until == t:
            yield from (f'$ns_ at {t!r} "{command}"' for command in _place(name, target))
        else:
            speed = math.dist(origin, target) / (until - t)
            yield f'$ns_ at {t!r} "$node_({name}) setdest {" ".join(map(repr, target))} {speed!r}"'
