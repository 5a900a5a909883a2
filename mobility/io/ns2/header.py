"""What the comments of setdest and CORE say about an ns-2 file, and whether the file agrees."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from roamcast.mobility.io.area import outside, too_fast
from roamcast.mobility.io.ns2 import tcl
from roamcast.mobility.trajectory import Trajectory

_NODES = re.compile(r"\s*#+\s*nodes:\s*(\d{1,9})\s*(?:$|,)(?:.*?\bmax time:\s*([^,\s]+))?", re.IGNORECASE)
_AREA = re.compile(r"\s*#.*\bmax\s+x\s*[:=]\s*([0-9.eE+]+)\s*,\s*max\s+y\s*[:=]\s*([0-9.eE+]+)", re.IGNORECASE)
_SPEED = re.compile(r"\s*#.*\bmax speed:\s*(\d{1,9}(?:\.\d+)?)(?![\w.])", re.IGNORECASE)
_PAUSE = re.compile(r"\s*#.*\bpause:\s*(\d{1,9}(?:\.\d+)?)(?![\w.])", re.IGNORECASE)
_CLOSING = re.compile(r"\s*#+\s*Destination Unreachables", re.IGNORECASE)
_SLACK = 0.1  # s; the header rounds its pause
_ROUNDING = 1e-9  # s by which an arrival computed from a speed may be late


@dataclass(slots=True)
class Header:
    """None for what no comment says."""

    nodes: int | None = None
    time: float | None = None  # s; only CORE has it
    area: tuple[float, float] | None = None  # m
    speed: float | None = None  # m/s
    pause: float | None = None  # s, on average; uniform pauses take up to twice as long
    closed: bool = False  # the statistics with which setdest ends have begun

    def take(self, path: Path, number: int, line: str) -> bool:
        """Read a line. Returns whether it agrees with those before. Raises TraceError."""
        said: dict[str, object] = {}
        if match := _NODES.match(line):
            said |= {"nodes": int(match[1]), "time": tcl.as_number(path, number, match[2]) if match[2] else None}
        if match := _AREA.match(line):
            said["area"] = tcl.as_number(path, number, match[1]), tcl.as_number(path, number, match[2])
        for name, pattern in (("speed", _SPEED), ("pause", _PAUSE)):
            if match := pattern.match(line):
                said[name] = float(match[1])
        self.closed |= bool(_CLOSING.match(line))
        for name, value in said.items():
            if getattr(self, name) is None:
                setattr(self, name, value)
        return all(getattr(self, name) == value for name, value in said.items())

    def duration(self, last: float) -> float | None:
        """Its time (s), unless the `last` leg ends later."""
        return self.time if self.time is not None and self.time >= last - _ROUNDING else None

    def notes(self, ways: Sequence[Trajectory], z: bool) -> Iterator[str]:
        """z: the file sets Z_, as setdest always does."""
        last = max(0.0, *(float(way.times[-1]) for way in ways))
        if self.nodes not in (None, len(ways)):
            yield f"the header says {self.nodes} nodes, but the file has {len(ways)}: those take part"
        if self.time is not None and self.duration(last) is None:
            yield f"the header says {self.time:g} s, but the last leg ends at {last:g} s: the trace lasts until then"
        for axis, most in zip(range(2), self.area or ()):
            yield from outside(ways, axis, most, f"the header says max {'xy'[axis]}: {most:.15g}")
        if self.time is not None or self.speed is None:  # not setdest's; CORE's own samples exceed their speed
            return
        yield from too_fast(ways, self.speed, "the header")
        if z and self.pause is not None:
            yield from _lost_legs(ways, self.pause)
        if z and not self.closed:
            yield "it has setdest's header, but not the statistics with which setdest ends; it may be truncated"


def _lost_legs(ways: Sequence[Trajectory], pause: float) -> Iterator[str]:
    """A note on the first host that rests for longer than setdest's `pause` (s) allows, while legs still begin."""
    legs = [np.flatnonzero((way.points[1:] != way.points[:-1]).any(axis=1)) for way in ways]
    last = max(way.times[moves].max(initial=0.0) for way, moves in zip(ways, legs))
    for way, moves in zip(ways, legs):
        since = np.append(0.0, way.times[moves + 1])
        rests = np.append(way.times[moves], last) - since
        if len(long := np.flatnonzero(rests > 2 * pause + _SLACK)):
            yield (
                f"a host rests for {rests[long[0]]:.6g} s from {since[long[0]]:.6g} s on, but the header says pause: "
                f"{pause:g}; lines may be missing"
            )
            return
