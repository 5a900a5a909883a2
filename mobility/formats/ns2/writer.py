"""Writes ns-2 and CORE scripts. Positions read back within rounding, because the format has speeds, not arrivals."""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np

from mobility.formats.format import Files, Target
from mobility.movement import Movement
from mobility.textfile import base_name
from mobility.trajectory import Trajectory


def write(movement: Movement, target: Target) -> Files:
    """The script and its .ns_params."""
    hosts = zip(movement.names, movement.trajectories)
    lines = [line for name, way in hosts for line in (*_place(name, way.points[0].tolist()), *_moves(name, way))]
    beside = target.path.with_name(base_name(target.path, ".ns_movements") + ".ns_params")
    return {
        target.path: "\n".join(lines) + "\n",
        beside: f"set val(nn) {len(movement)}\nset val(duration) {movement.duration!r}\n",
    }


def write_scen(movement: Movement, target: Target) -> Files:
    """The script as CORE's examples have it: a header, all positions with Z_, then the moves."""
    hosts = list(zip(movement.names, movement.trajectories))
    x, y = np.max([way.points.max(axis=0) for _, way in hosts], axis=0).clip(0)
    lines = [f"# nodes: {len(movement)}, max time: {movement.duration!r}, max x: {x:.2f}, max y: {y:.2f}"]
    lines += [line for name, way in hosts for line in _place(name, [*way.held(0.0).tolist(), 0.0])]
    lines += [line for name, way in hosts for line in _moves(name, way.window(0.0, max(movement.duration, 0.0)))]
    return {target.path: "\n".join(lines) + "\n"}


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
