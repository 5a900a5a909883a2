"""Writes BonnMotion's .movements and .params files: docs/reference/formats/simulators.md."""

import math

import numpy as np

from roamcast.mobility.io.base import Files, Target
from roamcast.mobility.io.bonnmotion.reader import LEAVES, PRESENT, RETURNS
from roamcast.mobility.io.sampling import start_time
from roamcast.mobility.io.textfile import base_name
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def write(movement: Movement, target: Target) -> Files:
    """Return the trace and its .params file. Numbers read back exactly.

    Absences are written in the DisasterArea dialect. It has no heights, so in 3D they are written as comments.
    """
    path = target.path
    trajectories = movement.trajectories
    first = start_time(movement)
    if movement.dimensions == 3:
        lines = ["#3D", *(line for trajectory in trajectories for line in _commented_lines(trajectory, first))]
    elif all(trajectory.always_present for trajectory in trajectories):
        lines = [_line(trajectory.times, trajectory.points) for trajectory in trajectories]
    else:
        lines = [line for trajectory in trajectories for line in _status_lines(trajectory, first, movement.duration)]
    parameters = [f"nn={len(movement)}", f"duration={movement.duration!r}", f"J={movement.dimensions}D"]
    side_file = path.with_name(base_name(path, ".movements") + ".params")
    return {path: "\n".join(lines) + "\n", side_file: "\n".join(parameters) + "\n"}


def _line(times: np.ndarray, points: np.ndarray) -> str:
    return " ".join(map(repr, np.column_stack((times, points)).ravel().tolist()))


def _commented_lines(trajectory: Trajectory, first: float) -> list[str]:
    """Return a host's line, after a comment with its presence intervals if it is ever absent.

    Such a line is extended from the trace's `first` time to the host's last departure, so that the option `absent`
    does not change the intervals.
    """
    times = trajectory.times
    points = trajectory.points
    if trajectory.always_present:
        return [_line(times, points)]
    presence = trajectory.presence[trajectory.presence[:, 1] > first].ravel()
    presence[presence <= first] = -math.inf
    if first < times[0]:
        times = np.append(first, times)
        points = np.vstack((points[0], points))
    if len(presence) and times[-1] < presence[-1] < math.inf:
        times = np.append(times, presence[-1])
        points = np.vstack((points, points[-1]))
    return [" ".join((PRESENT, *map(repr, presence.tolist()))), _line(times, points)]


def _status_lines(trajectory: Trajectory, first: float, duration: float) -> list[str]:
    """Return `t x y status`, one number per line, with extra waypoints at both ends and at each status change."""
    statuses = {first: 0.0 if trajectory.present(first) else LEAVES}
    for since, until in trajectory.presence.tolist():
        statuses |= {t: status for t, status in ((since, RETURNS), (until, LEAVES)) if first < t < math.inf}
    end = max(duration, trajectory.times[-1])
    end += end == first  # or the next node would not show
    extra = [t for t in {*statuses, end} if t not in trajectory.times]
    times = np.concatenate((trajectory.times, extra))
    points = np.vstack([trajectory.points, *(trajectory.held(t)[None] for t in extra)])
    order = np.argsort(times, kind="stable")
    numbers = []
    for t, point in zip(times[order].tolist(), points[order].tolist()):
        numbers += [t, *point, statuses.pop(t, 0.0)]
    return list(map(repr, numbers))
