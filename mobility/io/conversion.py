"""Reduces a movement to the features that a format supports, and reports the losses."""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import numpy as np

from roamcast.mobility.io.base import Capabilities, Format, Target
from roamcast.mobility.io.samples import sort_numerically
from roamcast.mobility.io.sampling import extent, points_at, sample_times, start_time
from roamcast.mobility.io.textfile import TraceError, base_name, natural_key
from roamcast.mobility.movement import Movement
from roamcast.mobility.statistics import SNAPSHOT, before_zero
from roamcast.mobility.trajectory import Trajectory, present_at

JUMP = 1e-3  # s that a jump takes in a format without jumps
_ANTIPODE = 1.99e7  # m: a little less than half way around the Earth


@dataclass(frozen=True)
class Loss:
    """Something that a written trace lacks. `meters` is the largest position error that it causes, if measured."""

    kind: Literal[
        "hosts",
        "names",
        "heights",
        "absences",
        "jumps",
        "sampling",
        "rounding",
        "positions",
        "links",
        "origin",
        "duration",
        "dialect",  # Roamcast reads it back, but other programs do not
    ]
    message: str
    meters: float = 0.0

    def __str__(self) -> str:
        return self.message


def fit(movement: Movement, format: Format, target: Target, radius: float | None) -> tuple[Movement, list[Loss]]:
    """Return the movement as the format can store it, and the losses. Raises TraceError."""
    capabilities = format.capabilities
    losses = list[Loss]()
    _check_writable(movement, format, target, radius)
    if movement.link_table is not None:
        losses.append(Loss("links", "the direction and quality of links are lost"))
        if movement.link_table.complete:  # its last contacts never end
            movement = movement.replace(links=movement.contacts(np.inf, start_time(movement)))
    if movement.links is None and not capabilities.after_end and 0 < movement.duration < (first := extent(movement)[0]):
        movement = movement.replace(duration=first + movement.duration)  # it can only count from the first record
    if radius is not None:
        movement = _as_contacts(movement, radius, losses)
    movement = _fit_absences(_fit_names(movement, capabilities, losses), capabilities, losses)
    if capabilities.file_per_host:
        losses += _file_name_losses(movement.names, target.path)
    if not capabilities.idle:
        losses += _idle_time_losses(movement)
    if not capabilities.duration:
        losses.append(Loss("duration", f"the duration, {movement.duration:.15g} s, is not stored"))
    if capabilities.motion == "contacts":
        return movement, losses + _contact_losses(movement, format, target)
    movement = _fit_heights(movement, capabilities, losses)
    if capabilities.motion == "static":
        movement = _freeze(movement, losses)
    elif capabilities.motion != "waypoints":
        losses += _sampling_losses(movement, target, capabilities)
    elif not capabilities.jumps:
        movement = _smooth_jumps(movement, losses)
    losses += _dialect_losses(movement, capabilities)
    if format.lists_present:
        losses += _early_presence_losses(movement)
    if not capabilities.before_zero and (early := before_zero(movement)):
        losses.append(Loss("duration", f'the first {early:.15g} s are before 0 and are lost; use time_zero = "first"'))
    if capabilities.rounding:
        losses.append(
            Loss("rounding", f"positions are rounded by up to {capabilities.rounding:g} m", capabilities.rounding)
        )
    if movement.origin is not None:
        subject = "place on Earth" if capabilities.degrees == "never" else "x and y"
        hint = f"read the file with origin = {list(movement.origin)} to get the same {subject}"
        losses.append(Loss("origin", f"the origin is not stored; {hint}"))
    return movement, losses


def _check_writable(movement: Movement, format: Format, target: Target, radius: float | None) -> None:
    contacts = format.capabilities.motion == "contacts"
    computed = contacts and movement.links is None
    if not len(movement):
        problem = "found no host to write; give a movement with hosts"
    elif movement.links is not None and not contacts:
        problem = f"{format.name} needs positions, but a contact trace has none; choose a format for contacts"
    elif computed and not (radius and 0 < radius < np.inf):
        problem = f"{format.name} holds contacts, not positions; give a radio range above 0 m"
    elif radius is not None and not computed:
        problem = "found a radio range, which only serves to turn positions into contacts; leave it out"
    elif format.capabilities.degrees == "always" and movement.origin is None:
        problem = f"{format.name} needs degrees; give origin, the latitude and longitude of x = y = 0"
    elif format.capabilities.degrees != "never" and movement.origin and _reach(movement) > _ANTIPODE:
        problem = f"found a host {_reach(movement) / 1e3:.0f} km from the origin, too far for degrees; check the unit"
    else:
        return
    raise TraceError(target.path, None, problem)


def _as_contacts(movement: Movement, radius: float, losses: list[Loss]) -> Movement:
    losses.append(Loss("positions", f"positions are lost: only the contacts within {radius:g} m are written"))
    first, last = extent(movement)
    if first == last:  # contacts need a duration
        last += SNAPSHOT
        losses.append(Loss("duration", f"the trace has no duration, so its contacts are written for {SNAPSHOT:g} s"))
    return movement.replace(links=movement.contacts(radius, start_time(movement), last), duration=last)


def _dialect_losses(movement: Movement, capabilities: Capabilities) -> list[Loss]:
    has_heights = movement.dimensions == 3
    absences = not all(trajectory.always_present for trajectory in movement.trajectories)
    found = (
        (capabilities.heights_caveat, has_heights),
        (capabilities.absences_caveat, absences and not (has_heights and capabilities.commented_3d)),
        (
            capabilities.negative_caveat,
            any((trajectory.points[:, :2] < 0).any() for trajectory in movement.trajectories),
        ),
    )
    return [Loss("dialect", message) for message, applies in found if message and applies]


def _reach(movement: Movement) -> float:
    return max(float(np.hypot(*trajectory.points.T[:2]).max()) for trajectory in movement.trajectories)


def _fit_names(movement: Movement, capabilities: Capabilities, losses: list[Loss]) -> Movement:
    names = movement.names
    if capabilities.names and all(re.fullmatch(capabilities.names, name) for name in names):
        if sort_numerically(names) != names:
            losses.append(Loss("names", "the order of the hosts is lost: they are read back in numerical order"))
        return movement
    numbers = [str(capabilities.first_id + k) for k in range(len(names))]
    if numbers != names:
        losses.append(Loss("names", f"names are lost: hosts are numbered from {capabilities.first_id}, in their order"))
    return movement.replace(names=numbers)


def _file_name_losses(names: list[str], path: Path) -> list[Loss]:
    if len(names) == 1 and names != [Path(base_name(path)).stem]:
        return [Loss("names", "the host's name is lost: it is read back with the name of the file")]
    if sorted(names, key=lambda name: natural_key(f"{name}.")) != names == sort_numerically(names):
        return [Loss("names", "the order of the hosts is lost: they are read back in the order of their files")]
    return []


def _idle_time_losses(movement: Movement) -> list[Loss]:
    first, last = extent(movement)
    presence = np.concatenate([trajectory.presence for trajectory in movement.trajectories])
    begin, end = max(first, presence.min()), min(last, presence.max())
    if (begin, end) == (first, last):
        return []
    return [Loss("duration", f"only the time in which hosts exist is stored, from {begin:.15g} s to {end:.15g} s")]


def _early_presence_losses(movement: Movement) -> list[Loss]:
    """Report hosts that exist before the first sample, which a format of snapshots cannot store."""
    first = extent(movement)[0]
    early = sum(
        bool(((trajectory.presence[:, 0] < first) & (trajectory.presence[:, 1] > 0)).any())
        for trajectory in movement.trajectories
    )
    if first <= 0 or not early:
        return []
    found = f"the samples begin at {first:.15g} s, so {early} of {len(movement)} hosts no longer exist before that"
    return [Loss("absences", f'{found}; convert with time_zero = "first" to begin at 0 s')]


def _fit_absences(movement: Movement, capabilities: Capabilities, losses: list[Loss]) -> Movement:
    if (
        capabilities.commented_3d
        and movement.dimensions == 3
        and not all(trajectory.always_present for trajectory in movement.trajectories)
    ):
        losses.append(Loss("absences", "absences in 3D are written as comments, which only Roamcast understands"))
    if capabilities.absences == "any":
        return movement
    trajectories = list(movement.trajectories)
    changed = 0
    for host, trajectory in enumerate(trajectories):
        if not trajectory.always_present and (capabilities.absences == "none" or len(trajectory.presence) != 1):
            ends = (
                (trajectory.presence.ravel()[[0, -1]],)
                if capabilities.absences == "ends" and len(trajectory.presence)
                else ()
            )
            trajectories[host] = Trajectory(trajectory.times, trajectory.points, *ends)
            changed = changed + 1
    if changed:
        when = "throughout" if capabilities.absences == "none" else "from their first appearance to their last"
        losses.append(
            Loss("absences", f"absences of {changed} of {len(trajectories)} hosts are lost: hosts exist {when}")
        )
    return movement.replace(trajectories=trajectories)


def _contact_losses(movement: Movement, format: Format, target: Target) -> list[Loss]:
    links = movement.links
    losses = []
    assert links is not None
    if not format.capabilities.host_list:
        if not len(links):
            raise TraceError(
                target.path, None, f'found no contact, and {format.name} holds nothing else; use "contacts"'
            )
        if alone := len(movement) - len(np.union1d(links.i, links.j)):
            losses.append(Loss("hosts", f"hosts without any contact are lost ({alone} of {len(movement)})"))
        if not all(map(str.isdecimal, movement.names)):
            losses.append(Loss("hosts", "the order of the hosts is not stored: they are read back sorted by name"))
    return losses


def _fit_heights(movement: Movement, capabilities: Capabilities, losses: list[Loss]) -> Movement:
    if movement.dimensions == 2:
        return movement
    if not capabilities.heights:
        losses.append(Loss("heights", "heights are lost: the format has only x and y"))
    trajectories = [
        Trajectory(
            trajectory.times,
            np.pad(trajectory.points, ((0, 0), (0, 1)))[:, : 2 + capabilities.heights],
            trajectory.presence,
        )
        for trajectory in movement.trajectories
    ]
    return movement.replace(trajectories=trajectories)


def _freeze(movement: Movement, losses: list[Loss]) -> Movement:
    trajectories = movement.trajectories
    if error := max(
        float(np.linalg.norm(trajectory.points - trajectory.held(0.0), axis=1).max()) for trajectory in trajectories
    ):
        message = f"motion is lost: hosts stay where they start, up to {error:.3g} m from their later positions"
        losses.append(Loss("sampling", message, error))
    return movement.replace(
        trajectories=[
            Trajectory(np.zeros(1), trajectory.held(0.0)[None], trajectory.presence) for trajectory in trajectories
        ]
    )


def _smooth_jumps(movement: Movement, losses: list[Loss]) -> Movement:
    """Replace each jump by a short leg that ends at the time of the jump."""
    trajectories = []
    count = 0
    for trajectory in movement.trajectories:
        times, firsts, repeats = np.unique(trajectory.times, return_index=True, return_counts=True)
        points = trajectory.points[firsts + repeats - 1]
        jumps = np.flatnonzero((points != trajectory.points[firsts]).any(axis=1))
        count += len(jumps)
        starts = times[jumps] - JUMP
        fits = starts > np.append(0.0, times)[jumps]  # otherwise the leg before is short enough
        jumps = jumps[fits]
        starts = starts[fits]
        points = np.insert(points, jumps, points_at(trajectory, starts), axis=0)
        trajectories.append(Trajectory(np.insert(times, jumps, starts), points, trajectory.presence))
    if count:
        losses.append(Loss("jumps", f"jumps ({count}) become moves of at most {JUMP:g} s"))
    return movement.replace(trajectories=trajectories)


def _sampling_losses(movement: Movement, target: Target, capabilities: Capabilities) -> list[Loss]:
    """Report the exact error: two piecewise linear paths are farthest apart at a waypoint or a sample."""
    grid = sample_times(movement, target)
    error = 0.0
    missed = 0
    arrivals = []
    last = grid[-1 if capabilities.idle else 0]
    for trajectory in movement.trajectories:
        times = grid[present_at(trajectory, grid)]
        if not len(times):
            missed += 1
            continue
        arrivals.append(times[0])
        last = max(last, times[-1])
        points = points_at(trajectory, times)
        if capabilities.motion == "steps":
            times = np.repeat(times, 2)[1:]
            points = np.repeat(points, 2, axis=0)[:-1]
        at = np.concatenate((trajectory.times, times))
        at = np.concatenate((at, np.nextafter(at, -np.inf)))  # both sides of a jump
        at = at[(at >= times[0]) & (at <= times[-1]) & present_at(trajectory, at)]
        offsets = points_at(Trajectory(times, points), at) - points_at(trajectory, at)
        error = max(error, float(np.linalg.norm(offsets, axis=1).max()))
    if not arrivals:
        raise TraceError(target.path, None, "no host is present at any sample; use a shorter step")
    message = f"positions are sampled every {target.step:g} s, and are off by up to {error:.3g} m in between"
    losses = [Loss("sampling", message, error)]
    if not all(trajectory.always_present for trajectory in movement.trajectories):
        lost = f", and hosts that are present at none ({missed}) are lost" if missed else ""
        losses.append(Loss("absences", f"hosts come and go only at the times of samples{lost}"))
    if arrivals != sorted(arrivals) and not capabilities.file_per_host and not all(map(str.isdecimal, movement.names)):
        losses.append(Loss("hosts", "the order of the hosts is lost: they are read back in order of appearance"))
    if last < movement.duration - 1e-9:
        losses.append(Loss("duration", f"the last sample is at {last:.15g} s of {movement.duration:.15g} s"))
    return losses
