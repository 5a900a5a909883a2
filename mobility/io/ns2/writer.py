"""Writes ns-2 and CORE scripts. Positions read back within rounding, because the format has speeds, not arrivals."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Files, Target
from roamcast.mobility.io.ns2.reader import activity_file
from roamcast.mobility.io.sampling import outset, segments
from roamcast.mobility.io.textfile import FARTHEST, base_name
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def write(movement: Movement, target: Target) -> Files:
    """Return the script, its .ns_params file, and SUMO's activity file if hosts come and go."""
    hosts = list(zip(movement.names, map(_freeze_while_absent, movement.trajectories)))
    lines = [line for name, way in hosts for line in (*_place(name, way.points[0].tolist()), *_moves(name, way))]
    side_file = target.path.with_name(base_name(target.path, ".ns_movements") + ".ns_params")
    files = {
        target.path: "\n".join(lines) + "\n",
        side_file: f"set val(nn) {len(movement)}\nset val(duration) {movement.duration!r}\n",
    }
    activity = activity_file(target.path)
    if os.path.isfile(activity) or not all(way.always_present for _, way in hosts):  # an old one would still apply
        first = outset(movement)
        files[activity] = "".join(line for name, way in hosts for line in _switches(name, way, first))
    return files


def write_scen(movement: Movement, target: Target) -> Files:
    """Return the script in the layout of CORE's examples: a header, all positions with Z_, then the moves."""
    hosts = list(zip(movement.names, movement.trajectories))
    x, y = np.max([way.points.max(axis=0) for _, way in hosts], axis=0).clip(0)
    lines = [f"# nodes: {len(movement)}, max time: {movement.duration!r}, max x: {x:.2f}, max y: {y:.2f}"]
    lines += [line for name, way in hosts for line in _place(name, [*way.held(0.0).tolist(), 0.0])]
    lines += [line for name, way in hosts for line in _moves(name, way.window(0.0, max(movement.duration, 0.0)))]
    return {target.path: "\n".join(lines) + "\n"}


def _freeze_while_absent(way: Trajectory) -> Trajectory:
    """Make an absent host stand still, and then jump to the position of its return."""
    if way.always_present:
        return way
    times, points = list[float](), list[np.ndarray]()
    for part_times, part_points in segments(way, -FARTHEST, FARTHEST):
        times += [part_times[0], *part_times]
        points += [points[-1] if points else part_points[0], *part_points]
    return Trajectory(np.array(times), np.array(points), way.lives) if times else way


def _switches(name: str, way: Trajectory, first: float) -> Iterator[str]:
    for since, until in way.lives.tolist() or [(first, first)]:
        yield f'$ns_ at {max(since, first)!r} "$g({name}) start"\n'
        if until < math.inf:
            yield f'$ns_ at {until!r} "$g({name}) stop"\n'


def _place(name: str, point: list[float]) -> list[str]:
    return [f"$node_({name}) set {axis}_ {value!r}" for axis, value in zip("XYZ", point)]


def _moves(name: str, way: Trajectory) -> Iterator[str]:
    times, points = way.times.tolist(), way.points.tolist()
    for t, until, origin, target in zip(times, times[1:], points, points[1:]):
        if origin == target:
            continue
        if until == t:
            yield from (f'$ns_ at {t!r} "{command}"' for command in _place(name, target))
        else:
            speed = math.dist(origin, target) / (until - t)
            yield f'$ns_ at {t!r} "$node_({name}) setdest {" ".join(map(repr, target))} {speed!r}"'
