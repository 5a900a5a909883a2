"""The course changes that ns-3's MobilityHelper::EnableAscii logs: docs/formats/ns3.md."""

from __future__ import annotations

import math
import re
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.base import Files, Format, Holds, Source, Target
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.sampling import extent, segments
from roamcast.mobility.io.simulators.common import FROM_0, lines, numbers, sure, unexpected
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import number
from roamcast.mobility.movement import Movement

_VECTOR = r"([^:\s]+):([^:\s]+):([^:\s]+)"
_LINE = re.compile(rf"now=(\S+)ns\s+node=([0-9]+)\s+pos={_VECTOR}\s+vel={_VECTOR}")
_NS = 1e-9


class _Course(NamedTuple):
    line: int
    time: float
    point: list[float]
    velocity: list[float]

    def at(self, time: float) -> list[float]:
        return [start + speed * (time - self.time) for start, speed in zip(self.point, self.velocity)]

    def leads_to(self, other: _Course) -> bool:
        """Within ns-3's rounding: three decimals for positions and velocities, and six digits for times."""
        moved = other.time - self.time if any(self.velocity) else 0.0  # s; ns-3 rounds a slow host's speed up, not to 0
        slack = 2e-3 * (2 + moved) + 1e-5 * abs(other.time) * math.hypot(*self.velocity)
        return math.dist(self.at(other.time), other.point) <= slack


def _read(source: Source) -> Movement:
    path, samples, courses, jumps, late = source.path, Samples(source), dict[str, _Course](), 0, 0
    latest, back = 0.0, list[int]()  # s; lines that are earlier than the one before
    for line, text in lines(path, samples):
        if not (match := _LINE.fullmatch(text)):
            raise unexpected(path, line, "now=+0ns node=0 pos=x:y:z vel=x:y:z")
        time, host = round(number(path, line, match[1], _NS), 9), match[2]
        values = numbers(path, line, match.groups()[2:])
        course, before = _Course(line, time, values[:3], values[3:]), courses.get(host)
        back, latest = back or [line] * (time < latest and bool(courses)), time
        if before is None:
            late += time > 0
        elif time < before.time:
            found = f"found time {time:.15g} s after {before.time:.15g} s"
            raise TraceError(path, line, f"{found}; give the output of one simulation, in order")
        elif not before.leads_to(course):
            samples.add(line, host, time, *before.at(time))
            jumps += 1
        samples.add(line, host, time, *course.point)
        courses[host] = course
    end = max((course.time for course in courses.values()), default=0.0)
    for host, course in courses.items():
        if course.time < end:
            samples.add(course.line, host, end, *course.at(end))
    if not end and (moving := sum(any(course.velocity) for course in courses.values())):
        samples.notes.append(
            f"hosts with a velocity ({moving}) stand still, because the trace ends with its last course change, at 0 "
            "s; add a line with a host's position at the end"
        )
    if back:
        samples.notes.append(
            f"the times start over in line {back[0]}, but ns-3 logs in order of time: if several logs were joined, "
            "they are played at once, and hosts keep their last velocity until the longest one ends"
        )
    if late:
        samples.notes.append(f"hosts whose first course change is after 0 s ({late}) wait at its position until then")
    if missing := max(map(int, courses), default=-1) + 1 - len(set(map(int, courses))):
        samples.notes.append(
            f"nodes that the file lacks ({missing}, by the numbers of the others) are not hosts: ns-3 logs no node "
            "that never changes course"
        )
    if jumps:
        samples.notes.append(f"positions that the previous velocity does not lead to ({jumps}): the host jumps there")
    return samples.movement(stay=True, jumps=True)


def _write(movement: Movement, target: Target) -> Files:
    rows, span = list[tuple[float, str]](), extent(movement)
    for name, way in zip(movement.names, movement.trajectories):
        [(times, points)] = segments(way, *span)
        points = np.pad(points, ((0, 0), (0, 3 - movement.dimensions)))
        took = np.diff(times, append=times[-1])
        velocities = np.diff(points, axis=0, append=points[-1:]) / np.where(took < _NS, np.inf, took)[:, None]
        for time, point, velocity in zip(times.tolist(), points.tolist(), velocities.tolist()):
            pos, vel = ":".join(map(str, point)), ":".join(map(str, velocity))
            rows.append((time, f"now={time / _NS:+.0f}ns node={name} pos={pos} vel={vel}\n"))
    return {target.path: "".join(text for _, text in sorted(rows, key=lambda row: row[0]))}


FORMAT = Format(
    name="ns3",
    title="ns-3's mobility trace",
    endings=(".mob",),
    recognize=lambda head: sure(head.lines and _LINE.match(head.lines[0])),
    read=_read,
    write=_write,
    holds=Holds(names=FROM_0, heights=True, jumps=True),
)
