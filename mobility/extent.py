"""Where the movement of a trace ends, if its file declares no duration.

A generator such as ns-2's `setdest -t 200` begins no leg after 200 s, but writes the last legs in full. The slowest can
take ten times as long, while the other hosts have stopped for good. That time is the trace's tail. Paths that were
written by hand have no tail: they are meant to end at rest, and the hosts then stay where they are.
"""

import math
from collections.abc import Sequence

import numpy as np

from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

# Nobody writes more than this many legs for one host by hand.
_MAX_WRITTEN_LEGS = 20
# Times that are written by hand have at most this many decimals.
_WRITTEN_DECIMALS = 2
# A time above this many seconds was read from a clock.
_MAX_WRITTEN_TIME = 1e8
# Legs of at most this many seconds are the steps of a logger or a simulator.
_MAX_SAMPLING_STEP = 1.0
# A file that does not name its generator needs this many moving hosts to show that it has one.
_MIN_GENERATED_HOSTS = 3
# When a generator stops, at least this share of the hosts are on a leg or in an ordinary pause.
_MIN_ACTIVE_SHARE = 0.75
# Users give a generator a multiple of one of these times (s), and prefer the earlier ones.
_ROUND_TIMES = (100, 50, 10, 5, 1)
# Times (s) that differ by less than this are equal, because arrivals are computed from rounded speeds.
_TOLERANCE = 1e-6


def infer(movement: Movement) -> Movement:
    """Return a movement of legs without a declared duration, with its `tail` or as `open_ended`."""
    trajectories = movement.trajectories
    if not all(trajectory.always_present for trajectory in trajectories):
        return movement
    if is_handwritten(trajectories):
        return movement.replace(open_ended=True)
    interval = _stop_interval(trajectories, movement.duration)
    return movement if interval is None else stopped_between(movement, *interval)


def stopped_between(movement: Movement, last_command: float, next_command: float) -> Movement:
    """Return a movement whose generator stopped after its last command, and before the next one was due (s).

    The paths up to any time between the two are those that a longer trace would have had. The roundest such time
    becomes the movement's `end`.
    """
    end = _roundest(last_command, next_command)
    duration = max(movement.duration, end)
    return movement.replace(duration=duration, tail=duration - end, end_margin=max(0.0, next_command - end))


def is_handwritten(trajectories: Sequence[Trajectory]) -> bool:
    """Return whether each host has only a few legs, which begin at round times and are not the steps of a log."""
    leg_times = []
    for trajectory in trajectories:
        begins, arrivals = _legs(trajectory)
        if len(begins) > _MAX_WRITTEN_LEGS or trajectory.times[-1] > _MAX_WRITTEN_TIME:
            return False
        if np.abs(begins - begins.round(_WRITTEN_DECIMALS)).max(initial=0.0) > _TOLERANCE:
            return False
        leg_times += (arrivals - begins)[arrivals > begins].tolist()
    return not leg_times or bool(np.median(leg_times) > _MAX_SAMPLING_STEP + _TOLERANCE)


def _roundest(earliest: float, latest: float) -> float:
    """Return the roundest positive time (s) between two others."""
    for step in _ROUND_TIMES:
        multiples = max(1, math.ceil((earliest - _TOLERANCE) / step))
        if multiples * step <= latest + _TOLERANCE:
            return float(multiples * step)
    return earliest or latest


def _stop_interval(trajectories: Sequence[Trajectory], duration: float) -> tuple[float, float] | None:
    """Return when the last leg begins and when the next one is due (s), or None if the paths have no tail."""
    moving = []
    last_begin = longest_pause = 0.0
    for trajectory in trajectories:
        begins, arrivals = _legs(trajectory)
        if not len(begins):
            continue
        pauses = begins - np.append(trajectory.times[0], arrivals[:-1])
        longest_pause = max(longest_pause, float(pauses.max()))
        last_begin = max(last_begin, float(begins[-1]))
        moving.append((arrivals[-1], trajectory.times[-1]))
    if len(moving) < _MIN_GENERATED_HOSTS:
        return None
    last_arrivals, last_waypoints = np.array(moving).T
    next_legs = np.maximum(last_arrivals + longest_pause, last_waypoints)
    is_active = next_legs >= last_begin - _TOLERANCE
    next_leg = float(next_legs[is_active].min())
    if is_active.mean() < _MIN_ACTIVE_SHARE or next_leg >= duration - _TOLERANCE:
        return None
    return last_begin, next_leg


def _legs(trajectory: Trajectory) -> tuple[np.ndarray, np.ndarray]:
    """Return the (k,) times (s) at which a host's moves begin, and those at which they end."""
    moves = np.flatnonzero((trajectory.points[1:] != trajectory.points[:-1]).any(axis=1))
    return trajectory.times[moves], trajectory.times[moves + 1]
