"""Helpers of the simulator formats: lines of words, XML records, and snapshots of all hosts at one time."""

import math
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Match, Source, Target
from roamcast.mobility.io.samples import Samples, after
from roamcast.mobility.io.sampling import points_at, sample_times
from roamcast.mobility.io.textfile import MAX_HOSTS, FormatMismatch, TraceError, read_lines
from roamcast.mobility.io.values import number
from roamcast.mobility.io.xmlfile import Element
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import present_at

FROM_0, FROM_1 = r"0|[1-9][0-9]{0,8}", r"[1-9][0-9]{0,8}"  # host names that are node numbers
_MAX_LINE = 1 << 19


def sure_if(found: object) -> Match:
    """Return SURE or NO, for a format that cannot be mistaken for another."""
    return Match.SURE if found else Match.NO


def content_lines(path: Path, comments: bool = False) -> Iterator[tuple[int, str]]:
    """Yield the numbered, stripped lines that are not blank; `#` comments only on request. Raises TraceError."""
    for line, text in enumerate(map(str.strip, read_lines(path)), 1):
        if len(text) > _MAX_LINE and text[0] != "#":
            raise FormatMismatch(path, line, f"found a line of more than {_MAX_LINE} characters; split it")
        if text and (comments or text[0] != "#"):
            yield line, text


def line_error(path: Path, line: int | None, shape: str) -> FormatMismatch:
    """Return the error for a line of the wrong shape. It quotes nothing, because the file may be private."""
    return FormatMismatch(path, line, f"found a line that does not fit the format; expected `{shape}`")


def numbers(path: Path, line: int, words: Iterable[str]) -> list[float]:
    """Parse words as finite numbers. Raises TraceError."""
    return [number(path, line, word) for word in words]


def extend_to(movement: Movement, end: float, source: Source) -> Movement:
    """Apply the end (s) that a header declares, and warn if the samples stop more than a step before it."""
    if end < movement.duration:
        return movement
    steps = np.concatenate([np.diff(trajectory.times) for trajectory in movement.trajectories])
    if len(steps) and movement.duration + np.median(steps) < end - 1e-6:
        source.warn(
            "incomplete-trace", f"the header ends at {end:.15g} s, but hosts stop at {movement.duration:.15g} s"
        )
    return movement.replace(duration=end, duration_source="from its header")


class Record(dict[str, Element]):
    """The fields of an XML element by tag, at any depth. Asking for a missing one raises TraceError."""

    def __init__(self, element: Element) -> None:
        self.element = element
        self.tag = element.tag
        self.line = element.line

    def __missing__(self, tag: str) -> Element:
        raise TraceError(self.element.path, self.line, f"found <{self.tag}> without <{tag}>; add it")

    def point(self, x: str, y: str, z: str) -> list[float]:
        """Return the numbers in these fields; z is optional."""
        return [self[tag].number() for tag in (x, y, z)[: 2 + (z in self)]]


def records(events: Iterable[tuple[bool, Element]], tags: Collection[str], fields: Collection[str]) -> Iterator[Record]:
    """Yield the outermost elements with one of `tags` as they close. Raises TraceError for a repeated field."""
    record = None
    for opens, element in events:
        if record is None:
            if opens and element.tag in tags:
                record = Record(element)
        elif element is record.element:
            yield record
            record = None
        elif opens and element.tag in fields and record.setdefault(element.tag, element) is not element:
            raise TraceError(element.path, element.line, f"found a second <{element.tag}> in <{record.tag}>; keep one")


@dataclass
class Snapshot:
    """All hosts that exist at one time (s), each with its line and its two or three coordinates."""

    path: Path
    line: int
    time: float
    places: list[tuple[int, str, list[float]]] = field(default_factory=list)

    def add(self, line: int, host: str, point: list[float]) -> None:
        """Add a host's position. Raises TraceError for too many hosts."""
        if len(self.places) == MAX_HOSTS:
            raise TraceError(self.path, line, f"found more than {MAX_HOSTS} hosts; give at most that many")
        self.places.append((line, host, point))


def add_snapshots(snapshots: Iterable[Snapshot], samples: Samples) -> tuple[float, float] | None:
    """Add snapshots, and return their first and last time. A host that misses one is absent. Raises TraceError."""
    span = None
    seen = dict[str, float]()
    previous = math.inf  # the time before this one, even if several snapshots share a time
    for snapshot in snapshots:
        time = snapshot.time
        first, latest = span or (time, time)
        if time < latest:
            found = f"found time {time:.15g} after {latest:.15g}"
            raise TraceError(snapshot.path, snapshot.line, f"{found}; give the output of one simulation, in order")
        previous = latest if latest < time else min(previous, time)
        for line, host, point in snapshot.places:
            if seen.get(host, previous) < previous < time:
                samples.leave(line, host, after(seen[host]))
            samples.add(line, host, time, *point)
            seen[host] = time
        span = first, time
    return span


def sample_snapshots(
    movement: Movement, target: Target, degrees: bool = False
) -> Iterator[tuple[float, list[tuple[str, list[float]]]]]:
    """Yield each step's time, and the hosts present with their positions. In degrees, x is the longitude."""
    times = sample_times(movement, target)
    trajectories = movement.trajectories
    points = np.stack([points_at(trajectory, times) for trajectory in trajectories], axis=1)
    present = np.column_stack([present_at(trajectory, times) for trajectory in trajectories])
    if degrees and movement.origin:
        flat = points.reshape(-1, movement.dimensions)
        points[..., :2] = movement.origin.to_degrees(flat)[:, ::-1].reshape(len(times), -1, 2)
    for time, places, mask in zip(times.tolist(), points, present):
        yield time, [(movement.names[host], places[host].tolist()) for host in np.flatnonzero(mask)]
