"""The course changes that ns-3's MobilityHelper::EnableAscii logs: docs/reference/formats/simulators.md."""

import math
import re
from typing import NamedTuple

from roamcast.mobility.io.base import Format, Source
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.simulators.common import content_lines, line_error, numbers, sure_if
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
        """Compare within ns-3's rounding: three decimals for positions and velocities, and six digits for times."""
        moved = other.time - self.time if any(self.velocity) else 0.0  # s; ns-3 rounds a slow host's speed up, not to 0
        slack = 2e-3 * (2 + moved) + 1e-5 * abs(other.time) * math.hypot(*self.velocity)
        return math.dist(self.at(other.time), other.point) <= slack


def _read(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    courses = dict[str, _Course]()
    for line, text in content_lines(path):
        if not (match := _LINE.fullmatch(text)):
            raise line_error(path, line, "now=+0ns node=0 pos=x:y:z vel=x:y:z")
        time = round(number(path, line, match[1], _NS), 9)
        host = match[2]
        values = numbers(path, line, match.groups()[2:])
        course = _Course(line, time, values[:3], values[3:])
        before = courses.get(host)
        if before and time < before.time:
            found = f"found time {time:.15g} s after {before.time:.15g} s"
            raise TraceError(path, line, f"{found}; give the output of one simulation, in order")
        if before and not before.leads_to(course):
            samples.add(line, host, time, *before.at(time))
            source.count("jumps")
        samples.add(line, host, time, *course.point)
        courses[host] = course
    end = max((course.time for course in courses.values()), default=0.0)
    for host, course in courses.items():
        if course.time < end:
            samples.add(course.line, host, end, *course.at(end))
    movement = samples.movement(stay=True, jumps=True)
    return movement.replace(final_velocities={host: course.velocity for host, course in courses.items()})


FORMAT = Format(
    name="ns3",
    title="ns-3's mobility trace",
    endings=(".mob",),
    recognize=lambda head: sure_if(head.lines and _LINE.match(head.lines[0])),
    read=_read,
)
