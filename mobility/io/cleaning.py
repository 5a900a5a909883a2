"""Cleans a trace after reading: unplaced hosts, late starts, early ends, gaps, teleports, heights and time zero.

Each step has a default, which an option overrides, and adds a phrase to the summary. Single records (duplicates, null
fixes, spikes) are cleaned earlier, in samples.py.
"""

import numpy as np

from roamcast.mobility.io.base import Format, Source
from roamcast.mobility.io.options import GAP_STEPS, MAX_SPEED, MIN_GAP
from roamcast.mobility.io.samples import after, sort_numerically
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import iso
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import ALWAYS, Trajectory, present_at, shifted

_NOISE = 1.0  # m: a shorter move is never a teleport
_OVERFLOW_SPEED = 1e50  # m/s: the contact search overflows at far higher speeds
_MIN_STEPS = 20  # needed to estimate a host's own sampling interval
_UNIX_TIME = 1e8  # s: later times count from 1970
_HOUR = 3600.0  # s
_EFFECTS = {"down": "spent down", "line": "interpolated", "stay": "turned into jumps"}


def clean(movement: Movement, format: Format, source: Source) -> Movement:
    """Return the movement with the options and their defaults applied. Raises TraceError."""
    is_handwritten = movement.open_ended  # the option `absent` has not been applied yet
    if movement.links is None:
        _check_speeds(movement, source)
        movement = _apply_dimensions(movement, source, gps=movement.projected and format.takes("gaps"))
        movement = _place_hosts(movement, source)
        if format.takes("absent"):
            movement = _apply_absent(movement, source)
        movement = _bridge_teleports(movement, source)
        if format.takes("gaps"):
            movement = _bridge_gaps(movement, source)
        movement = _trim_idle_years(movement)
        absent = source.options.absent or ("down" if format.lists_present else None)
        if source.options.time_zero == "file" and absent == "down":
            movement = _start_down(movement)
    return _apply_time_zero(movement, source, is_handwritten)


def _check_speeds(movement: Movement, source: Source) -> None:
    for name, trajectory in zip(movement.names, movement.trajectories):
        durations, length = _legs(trajectory)
        if len(short := durations[(durations > 0) & (length / _OVERFLOW_SPEED > durations)]):
            found = f"found a move of host {name} that takes only {short[0]:.3g} s"
            raise TraceError(source.path, None, f"{found}; correct its times")


def _apply_dimensions(movement: Movement, source: Source, gps: bool) -> Movement:
    """Drop GPS heights by default: receivers side by side differ by up to 100 m (sea level against ellipsoid)."""
    dimensions = source.options.dimensions or (2 if gps else movement.dimensions)
    if dimensions > movement.dimensions:
        raise TraceError(source.path, None, "found dimensions = 3 for a trace without heights; leave it out")
    if dimensions == movement.dimensions:
        return movement
    source.assume("heights ignored")
    flat = [
        Trajectory(trajectory.times, trajectory.points[:, :2], trajectory.presence)
        for trajectory in movement.trajectories
    ]
    return movement.replace(trajectories=flat)


def _place_hosts(movement: Movement, source: Source) -> Movement:
    """Apply `unplaced`. By default, a host that moves starts at 0, 0 as in ns-2, and any other is left out."""
    unplaced = source.unplaced
    choice = source.options.unplaced
    if not unplaced:
        return movement
    trajectories = dict(zip(movement.names, movement.trajectories))
    ends = np.array([first := _first_time(movement), max(first, movement.duration)])
    # At z = 0, a host would be far below hosts with GPS elevations.
    height = np.median(np.concatenate([trajectory.points[:, 2:] for trajectory in movement.trajectories]), axis=0)
    for name in unplaced:
        if choice == "drop":
            trajectories.pop(name, None)
        elif choice == "origin":
            trajectories.setdefault(name, Trajectory(ends, np.tile((0.0, 0.0, *height), (2, 1))))
        source.count("unplaced hosts start at 0, 0" if name in trajectories else "unplaced hosts left out")
    if not trajectories:
        raise TraceError(source.path, None, 'no host has a starting position; add some, or use unplaced = "origin"')
    if not choice:
        effect = "starts at 0, 0" if unplaced[0] in trajectories else "is left out"
        message = f"host {unplaced[0]} has no starting position and {effect} ({len(unplaced)} in all)"
        source.warn("unplaced-hosts", message, 'add positions, or use unplaced = "drop" or "origin"')
    names = sort_numerically(list(trajectories))
    table = movement.link_table
    if table is not None:
        table = table.renumbered({host: names.index(name) for host, name in enumerate(movement.names) if name in names})
    return movement.replace(names=names, trajectories=[trajectories[name] for name in names], link_table=table)


def _apply_absent(movement: Movement, source: Source) -> Movement:
    """Apply `absent` to hosts whose records begin late or end early.

    By default, the hosts of an open-ended movement stay, and otherwise the reader's choice stands.
    """
    trajectories = list(movement.trajectories)
    first = _first_time(movement)
    choice = source.options.absent or ("stay" if movement.open_ended else None)
    last = max(trajectory.times[-1] for trajectory in trajectories)
    for host, trajectory in enumerate(trajectories):
        if not len(trajectory.presence):
            continue
        begin = float(trajectory.times[0])
        end = after(trajectory.times[-1])
        presence = trajectory.presence.copy()
        late = presence[0, 0] == begin
        early = presence[-1, 1] == end
        if choice == "down":
            late |= presence[0, 0] < begin > first
            early |= presence[-1, 1] > end <= last and len(trajectory.times) > 1
            presence = _clip(presence, begin if late else -np.inf, end if early else np.inf)
        elif choice == "stay":
            presence[0, 0], presence[-1, 1] = -np.inf if late else presence[0, 0], np.inf if early else presence[-1, 1]
        if late or early:
            source.count(f"hosts {'waiting' if choice == 'stay' else 'down'} outside their records")
            trajectories[host] = Trajectory(trajectory.times, trajectory.points, presence)
    return movement.replace(trajectories=trajectories, open_ended=choice == "stay")


def _clip(intervals: np.ndarray, begin: float, end: float) -> np.ndarray:
    intervals = intervals.clip(begin, end)
    return intervals[intervals[:, 0] < intervals[:, 1]]


def _start_down(movement: Movement) -> Movement:
    """Take all hosts down before the first record, for runs that begin earlier."""
    if (first := _first_time(movement)) <= 0:
        return movement
    trajectories = [
        Trajectory(trajectory.times, trajectory.points, _clip(trajectory.presence, first, np.inf))
        for trajectory in movement.trajectories
    ]
    return movement.replace(trajectories=trajectories)


def _legs(trajectory: Trajectory) -> tuple[np.ndarray, np.ndarray]:
    """Return the duration (s) and length (m) of each leg; both are 0 while the host is absent."""
    durations = trajectory.times[1:] - trajectory.times[:-1]
    steps = trajectory.points[1:] - trajectory.points[:-1]
    present = trajectory.always_present or present_at(trajectory, trajectory.times[:-1] + durations / 2)
    return durations * present, np.sqrt((steps * steps).sum(axis=1)) * present


def _bridge_gaps(movement: Movement, source: Source) -> Movement:
    """Apply `gaps`. By default, gaps are interpolated, but a GPS receiver that is silent for over an hour is down."""
    options = source.options
    trajectories = list(movement.trajectories)
    legs = [_legs(trajectory) for trajectory in trajectories]
    steps = np.concatenate([durations[durations > 0] for durations, _ in legs])
    if not len(steps):
        return movement
    logged = movement.projected and all(warning.code != "no-timestamps" for warning in source.warnings)
    median = float(np.median(steps))
    choice = options.gaps or ("down" if options.max_gap else None)
    for host, (trajectory, (durations, length)) in enumerate(zip(movement.trajectories, legs)):
        limit = options.max_gap or max(MIN_GAP, GAP_STEPS * _sampling_interval(durations, median))
        gaps = durations > limit + 1e-6  # in floating point, 0.4 - 0.3 > 0.1
        if not options.max_gap:  # a host that reappears at exactly the same position has only paused
            gaps &= (length > 0) | _ends_in_absence(trajectory)
        if choice is None:
            interpolated = gaps & (durations <= _HOUR) if logged else gaps
            source.count("gaps interpolated", interpolated.sum())
            gaps = gaps & ~interpolated
        source.count(f"gaps {_EFFECTS[choice or 'down']}", gaps.sum())
        trajectories[host] = _bridge(trajectory, np.flatnonzero(gaps), choice or "down")
    return movement.replace(trajectories=trajectories)


def _ends_in_absence(trajectory: Trajectory) -> np.ndarray:
    """Return a mask of the legs that end in an absence record, which only copies the previous position."""
    return np.asarray(
        ~present_at(trajectory, trajectory.times[1:]) & (np.diff(trajectory.times, append=np.inf)[1:] > 0)
    )


def _sampling_interval(durations: np.ndarray, median: float) -> float:
    """Return a host's sampling interval (s), at most the trace's `median`.

    The upper quartile is used, because short pauses can be every other step between waypoints.
    """
    steps = durations[durations > 0]
    return min(median, float(np.quantile(steps, 0.75))) if len(steps) >= _MIN_STEPS else median


def _bridge_teleports(movement: Movement, source: Source) -> Movement:
    """Apply `teleports`. An instantaneous jump is deliberate, and stays."""
    options = source.options
    trajectories = []
    example = ""
    limit = options.max_speed or MAX_SPEED
    choice = options.teleports or ("down" if options.max_speed else "line")
    for name, trajectory in zip(movement.names, movement.trajectories):
        durations, length = _legs(trajectory)
        fast = np.flatnonzero((length > _NOISE) & (length / limit > durations) & (durations > 0))
        if len(fast) and not example:
            leg = fast[0]
            example = (
                f"host {name} moves {length[leg]:.6g} m in {durations[leg]:.6g} s at {trajectory.times[leg]:.15g} s"
            )
        source.count(f"moves over {limit:g} m/s {_EFFECTS[choice]}", len(fast))
        trajectories.append(_bridge(trajectory, fast, choice))
    if example and not (options.teleports or options.max_speed):
        source.warn("teleport", example, 'check the units, or use teleports = "down", "line" or "stay"')
    return movement.replace(trajectories=trajectories)


def _bridge(trajectory: Trajectory, legs: np.ndarray, choice: str) -> Trajectory:
    """Replace the legs with these indices by a wait and a jump ("stay"), or by an absence ("down")."""
    if choice == "line" or not len(legs):
        return trajectory
    if choice == "down":
        return _take_down(trajectory, legs)
    times = np.insert(trajectory.times, legs + 1, trajectory.times[legs + 1])
    return Trajectory(
        times, np.insert(trajectory.points, legs + 1, trajectory.points[legs], axis=0), trajectory.presence
    )


def _take_down(trajectory: Trajectory, legs: np.ndarray) -> Trajectory:
    """Make the host absent strictly between the ends of the given legs."""
    holes = np.column_stack((np.nextafter(trajectory.times[legs], np.inf), trajectory.times[legs + 1])).ravel()
    edges = np.unique(np.concatenate((trajectory.presence.ravel(), holes, ALWAYS[0])))
    present = present_at(trajectory, edges) & (np.searchsorted(holes, edges, side="right") % 2 == 0)
    return Trajectory(trajectory.times, trajectory.points, edges[np.diff(present, prepend=False)])


def _first_time(movement: Movement) -> float:
    times: list[float] = [] if movement.link_table is None else movement.link_table.rows["time"][:1].tolist()
    if movement.links is None:
        times += [float(trajectory.times[0]) for trajectory in movement.trajectories]
    elif len(movement.links):
        times.append(float(movement.links.up.min()))
    return min(times, default=0.0)


def _first_change(trajectory: Trajectory) -> float:
    """Return the time at which a host first moves, arrives or leaves, or infinity."""
    moves = trajectory.times[:-1][(trajectory.points[1:] != trajectory.points[:-1]).any(axis=1)]
    return float(np.concatenate((moves, trajectory.presence[trajectory.presence > 0])).min(initial=np.inf))


def _trim_idle_years(movement: Movement) -> Movement:
    """Begin a trace in Unix time at its first change: ns-2 places hosts at 0 s, however late they move."""
    if _first_time(movement) != 0 or all(trajectory.times[-1] < _UNIX_TIME for trajectory in movement.trajectories):
        return movement
    first = min(map(_first_change, movement.trajectories))
    trajectories = []
    if not _UNIX_TIME <= first < np.inf:
        return movement
    for trajectory in movement.trajectories:
        kept = slice(
            np.searchsorted(trajectory.times, first, side="right") - 1 if trajectory.times[0] < first else 0, None
        )
        trajectories.append(
            Trajectory(trajectory.times[kept].clip(min=first), trajectory.points[kept], trajectory.presence)
        )
    return movement.replace(trajectories=trajectories)


def _apply_time_zero(movement: Movement, source: Source, is_handwritten: bool) -> Movement:
    """Apply `time_zero`. By default, keep a warm-up at negative times, and an ordinary wait for the first event."""
    first = _first_time(movement)
    choice = source.options.time_zero
    if movement.links is not None:
        max_wait = max(_HOUR, movement.duration / 2)
    else:
        max_wait = _HOUR if is_handwritten else 0.0
    if first == 0 or choice == "file" or (choice is None and first <= max_wait and movement.duration >= 0):
        if first < 0:
            source.assume(f"{-first:.15g} s before time 0 not replayed")
        return movement
    trajectories = [trajectory.counted_from(first) for trajectory in movement.trajectories]
    links = movement.links
    if links is not None:
        links = links.copy()
        links.up = shifted(links.up, first)
        links.down = np.maximum(shifted(links.down, first), links.up)
        trajectories = [
            Trajectory(np.zeros(1), trajectory.points[:1], trajectory.presence) for trajectory in trajectories
        ]
    # A declared duration that ends before the first record can only count from that record.
    duration = float(shifted(np.array(movement.duration), first if movement.duration >= first else 0.0))
    start = iso(source.path, first) if _UNIX_TIME < first < 100 * _UNIX_TIME else f"{first:.15g} s"
    source.assume(f"time counted from {start}")
    table = movement.link_table and movement.link_table.counted_from(first)
    return movement.replace(
        trajectories=trajectories, duration=duration, links=links, link_table=table, time_offset=first
    )
