"""What these formats share: lines of words, XML records, and snapshots of all hosts at one time."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility.io.area import outside
from roamcast.mobility.io.base import Match, Target
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.samples import Samples, after
from roamcast.mobility.io.sampling import instants, points_at, present_at
from roamcast.mobility.io.textfile import MOST_NODES, NotUnderstood, TraceError, read_lines
from roamcast.mobility.io.values import number, quoted
from roamcast.mobility.io.xmlfile import Element
from roamcast.mobility.movement import Movement

FROM_0, FROM_1 = r"0|[1-9][0-9]{0,8}", r"[1-9][0-9]{0,8}"  # host names that are node numbers
SHOWN = 8  # names in a note
_MOST_LINE = 1 << 19
SKIPPED = 1.9  # shortest steps, from which on a step has skipped one
_INSTANT = 1e-4  # s; SUMO counts in ms
_COARSE = 10.0  # s between timesteps, in which a car passes a block of houses


def sure(found: object) -> Match:
    """For formats that cannot be mistaken for another."""
    return Match.SURE if found else Match.NO


def lines(path: Path, samples: Samples, usual: re.Pattern[str] | None = None) -> Iterator[tuple[int, str]]:
    """The numbered lines that are neither blank nor `#` comments, stripped. Raises TraceError.

    Comments count as unread, unless they are `usual`.
    """
    for line, text in all_lines(path, samples.notes):
        if text[0] == "#":
            samples.unread.comment(path, line, text, usual)
        else:
            yield line, text


def all_lines(path: Path, notes: list[str]) -> Iterator[tuple[int, str]]:
    """Likewise with the comments, for a reader that accounts for them itself."""
    for line, text in enumerate(map(str.strip, read_lines(path, notes)), 1):
        if len(text) > _MOST_LINE and text[0] != "#":
            raise NotUnderstood(path, line, f"found a line of more than {_MOST_LINE} characters; split it")
        if text:
            yield line, text


def unexpected(path: Path, line: int | None, shape: str) -> NotUnderstood:
    """The error for a line of the wrong shape. It quotes nothing, because the file may not be a trace."""
    return NotUnderstood(path, line, f"found a line that does not fit the format; expected `{shape}`")


def numbers(path: Path, line: int, words: Iterable[str]) -> list[float]:
    """Words as finite numbers. Raises TraceError."""
    return [number(path, line, word) for word in words]


def ignored(what: str, names: Collection[str]) -> list[str]:
    """A note on the kinds of things that a reader skipped, if there are any."""
    shown = ", ".join(map(quoted, sorted(names)[:SHOWN])) + (", ..." if len(names) > SHOWN else "")
    return [f"{what} are ignored: {shown}"] if names else []


def until(movement: Movement, end: float) -> Movement:
    """Apply the end (s) that a header declares. Samples may stop a step short of it; other differences get a note."""
    last, notes = movement.duration, list(movement.notes)
    steps = np.concatenate([np.diff(way.times) for way in movement.trajectories])
    step = float(steps[steps < SKIPPED * usual_step(movement)].max(initial=0))  # a pause or a gap is no step
    if last > end + 1e-6:
        notes.append(f"the header ends at {end:.15g} s, but the trace lasts until its last sample at {last:.15g} s")
    elif last + step < end - 1e-6:
        notes.append(f"the header ends at {end:.15g} s, but hosts stop at {last:.15g} s; the file may be truncated")
    lasts = "from its header" if end >= last else movement.lasts
    return movement.replace(duration=max(last, end), notes=notes, lasts=lasts)


def within(movement: Movement, header: Mapping[str, float]) -> Movement:
    """Add a note for each axis on which hosts go far beyond a header's `xmin`, `xmax`, `ymin` and so on (m)."""
    notes = list(movement.notes)
    for axis, name in enumerate("xyz"):
        if (high := header.get(f"{name}max")) is not None:
            low = header.get(f"{name}min", 0.0)
            notes += outside(movement.trajectories, axis, high, f"the header says {low:g} to {high:g}", low)
    return movement.replace(notes=notes)


def left_out(movement: Movement, options: Options) -> Movement:
    """For formats that list every host at one fixed step: add a note if records are missing between a host's others.

    As with gaps, a host that is found at the same position has only paused, unless it is removed there without
    another record. The options may confirm the lines.
    """
    ways = movement.trajectories
    steps = [np.diff(way.times) * present_at(way, (way.times[:-1] + way.times[1:]) / 2) for way in ways]
    whole = [own[own > 0][:-1] for own in steps]  # a last step may be shorter
    if options.max_gap or options.gaps == "line" or not any(map(len, whole)):
        return movement
    step = fixed_step(np.concatenate(whole))
    skips = [
        (way.times[leg], name, own[leg])
        for name, way, own in zip(movement.names, ways, steps)
        for leg in np.flatnonzero(own > SKIPPED * step)
        if (way.points[leg] != way.points[leg + 1]).any() or not way.present(way.times[leg + 1])
    ]
    if not skips:
        return movement
    time, name, took = min(skips)
    note = (
        f"records are missing at the step of {step:.6g} s ({len(skips)}, the first: host {name} for {took:.6g} s from "
        f"{time:.15g} s): unless that counts as a gap, hosts stay up and move in a straight line meanwhile"
    )
    return movement.replace(notes=(*movement.notes, note))


def fixed_step(steps: np.ndarray) -> float:
    """The step (s) at which records were written, from the times between them. Half of all may skip one."""
    return float(np.quantile(steps, 0.25, method="lower"))


def usual_step(movement: Movement) -> float:
    """The median time (s) between two records of a host; 0 if none has two."""
    steps = np.concatenate([np.diff(way.times) for way in movement.trajectories])
    return float(np.median(steps)) if len(steps := steps[steps > _INSTANT]) else 0.0


def coarse(step: float) -> Iterator[str]:
    """A note on samples of road traffic that are `step` s apart."""
    if step > _COARSE:
        yield f"timesteps are {step:g} s apart: hosts move in straight lines between them, and so cut corners"


def one_width(rows: Iterable[tuple[int, list[str]]], notes: list[str]) -> Iterator[tuple[int, list[str]]]:
    """Pass on numbered rows whose fields count by position, with a note if not all have as many as the first."""
    first, told = None, False
    for line, words in rows:
        first = first or (line, len(words))
        if len(words) != first[1] and not told:
            notes.append(
                f"line {line} has {len(words)} fields, but line {first[0]} has {first[1]}: the last of the longer one "
                "is read as z; if another is missing or extra, correct it"
            )
            told = True
        yield line, words


class Record(dict[str, Element]):
    """The fields of an XML element by tag, at any depth. Asking for a missing one raises TraceError."""

    def __init__(self, element: Element) -> None:
        self.element, self.tag, self.line = element, element.tag, element.line

    def __missing__(self, tag: str) -> Element:
        raise TraceError(self.element.path, self.line, f"found <{self.tag}> without <{tag}>; add it")

    def point(self, x: str, y: str, z: str) -> list[float]:
        """The numbers in these fields; z is optional."""
        return [self[tag].number() for tag in (x, y, z)[: 2 + (z in self)]]


def records(events: Iterable[tuple[bool, Element]], tags: Collection[str], fields: Collection[str]) -> Iterator[Record]:
    """The outermost elements with one of `tags`, each once it has closed. Raises TraceError for a repeated field."""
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
        """Raises TraceError for too many hosts."""
        if len(self.places) == MOST_NODES:
            raise TraceError(self.path, line, f"found more than {MOST_NODES} hosts; give at most that many")
        self.places.append((line, host, point))


def collect(snapshots: Iterable[Snapshot], samples: Samples) -> tuple[float, float] | None:
    """Add snapshots, and return their first and last time. A host that misses one is absent. Raises TraceError."""
    span, seen, returns = None, dict[str, float](), 0
    shortest, longest = math.inf, (0.0, 0.0)  # steps (s); the longest that a host is there for, with its start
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
                returns += 1
            elif seen.get(host) == previous and time - previous > longest[0]:
                longest = time - previous, previous
            samples.add(line, host, time, *point)
            seen[host] = time
        span, shortest = (first, time), min(shortest, time - previous or math.inf)
    if longest[0] > SKIPPED * shortest:
        samples.notes.append(
            f"timesteps are missing, for up to {longest[0]:g} s (after {longest[1]:.15g} s): hosts that are there "
            "before and after move in a straight line meanwhile"
        )
    if returns:
        samples.notes.append(f"hosts vanish and return ({returns} times): they are down meanwhile")
    return span


def sampled(
    movement: Movement, target: Target, degrees: bool = False
) -> Iterator[tuple[float, list[tuple[str, list[float]]]]]:
    """For each step, its time and the hosts present with their positions. In degrees, x is the longitude."""
    times, ways = instants(movement, target), movement.trajectories
    points = np.stack([points_at(way, times) for way in ways], axis=1)
    present = np.column_stack([present_at(way, times) for way in ways])
    if degrees and movement.origin:
        flat = points.reshape(-1, movement.dimensions)
        points[..., :2] = movement.origin.to_degrees(flat)[:, ::-1].reshape(len(times), -1, 2)
    for time, places, there in zip(times.tolist(), points, present):
        yield time, [(movement.names[host], places[host].tolist()) for host in np.flatnonzero(there)]
