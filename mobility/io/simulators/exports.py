"""Read-only formats that BonnMotion exports: GloMoSim, WiseML, ANSim and its interval format."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from pathlib import Path

from roamcast.mobility import tail
from roamcast.mobility.io.base import Format, Head, Match, Source
from roamcast.mobility.io.samples import OPTIONS, RECORDED, Samples
from roamcast.mobility.io.simulators.common import (
    all_lines,
    left_out,
    lines,
    numbers,
    one_width,
    records,
    sure,
    unexpected,
    until,
    within,
)
from roamcast.mobility.io.textfile import TraceError, base_name, find_beside
from roamcast.mobility.io.unread import heading
from roamcast.mobility.io.values import number, quoted
from roamcast.mobility.io.xmlfile import Element, Shape, elements
from roamcast.mobility.movement import Movement

_UNITS = {"NS": 1e-9, "US": 1e-6, "MS": 1e-3, "S": 1.0, "M": 60.0, "H": 3600.0, "D": 86400.0, "": 1.0}
_WAYPOINT = re.compile(rf"([0-9]+)\s+(\S+?)({'|'.join(_UNITS)})\s+\(([^,]+),([^,]+),([^,)]+)\)([-\d.\s]*)")
_ORIENTATION = "numbers after a position are ignored; in QualNet they turn the antenna"
_WISEML_UNITS = {"unit": "seconds", "coordinateType": "cartesian"}
_STEPS = "timestamp node"
_UNEVEN = 1.01  # longest step over shortest; less is rounding
_LEAP = 1.5  # times the longest way in a step; a node whose record is lost goes twice as far
_SETUP = "timeinfo unit coordinateType interpolation ~origin ~description"  # the origin is the same for all hosts
_WISEML = Shape(
    {
        "wiseml": f"@version wiseml setup scenario trace {_STEPS} {_SETUP}",
        "setup": f"node {_SETUP}",
        "timeinfo": "unit ~start",
        "scenario": f"@id {_STEPS}",
        "trace": f"@id {_STEPS}",
        "node": "@id position x y z ~gateway ~nodeType ~programDetails ~description",
        "position": "x y z ~phi ~theta",
    },
    foreign=r"http://wisebed\.eu/ns/wiseml/\S* \w+",
    records="node timestamp position",
)
_ANSIM_AXES = ("xpos", "ypos", "zpos")
_ANSIM_HEADER = ("xmin", "xmax", "ymin", "ymax", "numberOfNodes")
_AXES = " ".join(_ANSIM_AXES)
_ANSIM = Shape(
    {
        "simulation": "!parameter node_settings mobility statistics",
        "parameter": " !".join(("~field_shape ~mobility_model", *_ANSIM_HEADER)),
        "statistics": "",
        "node_settings": "node",
        "node": f"node_id position {_AXES}",
        "mobility": "position_change",
        "position_change": f"node_id start_time end_time destination {_AXES}",
        "position": _AXES,
        "destination": _AXES,
    },
    records="node position_change",
)
_DECLARED = re.compile(r"#(Nodes|Duration|[XYZ](?= [\d.E]+$)) (.*)")
_PATH = re.compile(r"#Waypoints (node \d+:)?[-\d.E ]+")  # what the samples were taken from
_COLUMNS = heading(("id", *"txy"), ("id", *"txyz"))


def _placement(path: Path) -> list[Path]:
    """The file of starting positions next to a file of waypoints, if there is one."""
    stem = base_name(path, ".glomo_mobility")
    found = stem != base_name(path) and find_beside(path, [f"{stem}.glomo_nodes"])
    return [found] if found else []


def _read_glomosim(source: Source) -> Movement:
    samples, hosts = Samples(source), list[set[str]]()  # of each file
    for path in (*_placement(source.path), source.path):
        samples.begin(path)
        hosts.append(set())
        for line, text in lines(path, samples):
            if not (match := _WAYPOINT.fullmatch(text)):
                raise unexpected(path, line, "id 10S (x, y, z)")
            time = number(path, line, match[2], _UNITS[match[3]])
            samples.add(line, match[1], time, *numbers(path, line, match.group(4, 5, 6)))
            hosts[-1].add(match[1])
            if time and not match[3] and ".glomo_" not in path.name:
                samples.note("lines are read as `id time (x, y, z)`, with the id first and the time in s")
            if match[7].strip(" \t0."):
                samples.note(_ORIENTATION)
        if not hosts[-1]:
            samples.notes.append(f"{quoted(path.name)} has no positions")
    if hosts[0] and (lacking := hosts[-1] - hosts[0]):
        samples.notes.append(
            f"the .glomo_nodes file lacks hosts that move ({len(lacking)}, such as host {min(lacking)}), so they start "
            "at their first waypoints; it may be truncated"
        )
    if hosts[-1] and (still := hosts[0] - hosts[-1]):
        samples.notes.append(
            f"hosts without a waypoint stand still ({len(still)}, such as host {min(still)}); if they should move, "
            "the .glomo_mobility file is truncated"
        )
    if base_name(source.path).endswith(".glomo_nodes"):
        samples.notes.append("this file has only starting positions; for the movement, read the .glomo_mobility file")
    elif not _placement(source.path):
        samples.notes.append("found no .glomo_nodes file with starting positions next to it")
    found = _with_tail(samples.movement(stay=True))
    return found.replace(notes=(*found.notes, *tail.cut_off(found.names, found.trajectories, found.duration)))


def _with_tail(movement: Movement) -> Movement:
    """For formats of legs that do not say when the trace ends."""
    return movement.replace(tail=tail.length(movement.trajectories, movement.duration))


def _read_wiseml(source: Source) -> Movement:
    path, samples = source.path, Samples(source)
    previous = time = 0.0
    latest: dict[str, tuple[float, list[float]]] = {}
    steps, linear = set[float](), False
    ways = dict.fromkeys((False, True), 0.0)  # m: the longest way in a step, by whether its node was left out before
    waits = 0
    parts: dict[int, Element] = {}  # the parents of records, by identity
    events = elements(path, _WISEML, samples.unread, fragment=True, doubts=samples.notes)
    for record in records(events, ("timestamp", "node", "interpolation", *_WISEML_UNITS), ("position", *"xyz")):
        element, line = record.element, record.line
        if element.parent and element.parent.tag in ("trace", "scenario", "setup"):
            parts[id(element.parent)] = element.parent
        if record.tag == "timestamp":
            if (now := element.number()) < time and latest:
                raise TraceError(path, line, f"found time {now:.15g} after {time:.15g}; put the timestamps in order")
            if now != time:
                steps |= {round(now - time, 6)} if latest else set()
                previous, time = time, now
        elif record.tag == "node":
            samples.declare(line, host := element.need("id"))
            if record:
                if time and element.parent and element.parent.tag == "setup":
                    raise TraceError(path, line, "found <setup> after a <timestamp>; move it to the beginning")
                point = record.point("x", "y", "z")
                since, before = latest.get(host, (time, point))
                if waited := since < previous:  # it was left out while it stood still
                    samples.add(line, host, previous, *before)
                    waits += before != point
                ways[waited] = max(ways[waited], math.dist(before[:2], point[:2]))
                latest[host] = time, point
                samples.add(line, host, time, *point)
        elif record.tag == "interpolation":
            if not (linear := element.text.lower() == "linear"):
                samples.notes.append(
                    f"the interpolation {quoted(element.text)} is ignored: hosts move in straight lines"
                )
        elif element.text.lower() != _WISEML_UNITS[record.tag]:
            raise TraceError(path, line, f"found {quoted(element.text)}; expected {_WISEML_UNITS[record.tag]}")
    setups = sum(part.tag == "setup" for part in parts.values())
    for count, tags in ((len(parts) - setups, "<trace> and <scenario>"), (setups, "<setup>")):
        if count > 1:
            samples.notes.append(f"its {count} {tags} elements are read as one; keep one if they differ")
    samples.notes += _between_timestamps(steps, waits, linear or 0 < _LEAP * ways[False] < ways[True])
    return samples.movement(stay=True).replace(duration=time)


def _between_timestamps(steps: set[float], waits: int, moved: bool) -> Iterator[str]:
    """Only at a fixed step does BonnMotion leave out a node because it stands still.

    steps: s between timestamps. waits: how often a node is elsewhere after it was left out.
    moved: the file asks for linear interpolation, or such a node then goes farther in a step than all others do.
    """
    if uneven := len(steps) > 1 and max(steps) > _UNEVEN * min(steps):
        yield (
            f"timestamps are up to {max(steps):g} s apart, and uneven, as with BonnMotion's -r: hosts move in straight "
            "lines between them, so their paths and contacts may differ from the original's"
        )
    if waits and (uneven or moved):
        yield (
            f"nodes that timestamps leave out ({waits} times) stand still meanwhile, and cover the whole way in the "
            "step before they are listed again; if they moved, list all nodes at every timestamp"
        )


def _read_ansim(source: Source) -> Movement:
    samples, unplaced, header = Samples(source), 0, dict[str, float]()
    latest: dict[str, tuple[float, list[float]]] = {}
    fields = ("node_id", "start_time", "end_time", *_ANSIM_AXES)
    events = elements(source.path, _ANSIM, samples.unread)
    for record in records(events, ("node", "position_change", *_ANSIM_HEADER), fields):
        if record.tag in _ANSIM_HEADER:
            header |= {record.tag: record.element.number()} if record.element.text else {}
            continue
        line, host, point, end = record.line, record["node_id"].text, record.point(*_ANSIM_AXES), 0.0
        if record.tag == "node":
            samples.declare(line, host, once=True)
        else:
            start, end = record["start_time"].number(), record["end_time"].number()
            arrived, origin = latest.get(host, (start, point))
            if not arrived <= start <= end:
                found = f"found a move from {start:.15g} s to {end:.15g} s"
                raise TraceError(source.path, line, f"{found}; expected times that increase from {arrived:.15g} s")
            unplaced += host not in latest
            if arrived < start or host not in latest:
                samples.add(line, host, start, *origin)
        samples.add(line, host, end, *point)
        latest[host] = end, point
    if unplaced:
        samples.notes.append(
            f"hosts missing from <node_settings> ({unplaced}) start at their first destination, as in INET"
        )
    if (count := header.get("numberOfNodes", len(latest))) != len(latest):
        samples.notes.append(f"the header says {count:g} nodes, but the file has {len(latest)}: those take part")
    return _with_tail(within(samples.movement(stay=True, jumps=True), header))


def _recognize_interval(head: Head) -> Match:
    if re.match(r"#X \S+\n#Y ", head.text):
        return Match.SURE
    rows = head.numbers[:3]  # node 0 at a fixed step
    if len(rows) < 3 or any(len(row) not in (4, 5) or row[0] for row in rows):
        return Match.NO
    return Match.MAYBE if rows[0][1] == 0 < 2 * rows[1][1] == rows[2][1] else Match.NO


def _read_interval(source: Source) -> Movement:
    path, samples, header = source.path, Samples(source), dict[str, float]()
    comments, width = list[tuple[int, str]](), 0

    def rows() -> Iterator[tuple[int, list[str]]]:
        for line, text in all_lines(path, samples.notes):
            if (match := _DECLARED.fullmatch(text)) and match[1] not in header:
                header[match[1]] = number(path, line, match[2])
            elif text[0] != "#":
                yield line, text.split()
            elif not comments and _COLUMNS.fullmatch(text[:200].strip("# ")):  # the records tell whether it is true
                comments.append((line, text))
            elif not _PATH.fullmatch(text):
                samples.unread.comment(path, line, text)

    for line, words in one_width(rows(), samples.notes):
        if (width := len(words)) not in (4, 5):
            raise unexpected(path, line, "node time x y [z]")
        samples.add(line, words[0], *numbers(path, line, words[1:]))
    for line, text in comments:
        samples.unread.comment(path, line, text, heading(("id", *"txyz")[:width]))
    samples.notes.append("hosts move in straight lines between samples; the .movements file has their exact paths")
    movement = left_out(samples.movement(unnamed=True), source.options)
    movement = within(movement, {f"{key.lower()}max": side for key, side in header.items()})
    if header.get("Nodes", len(movement)) != len(movement):
        found = f"found {len(movement)} nodes, but the header says {header['Nodes']:g}"
        raise TraceError(path, None, f"{found}; give the complete file")
    return until(movement, header["Duration"]) if "Duration" in header else movement


GLOMOSIM = Format(
    name="glomosim",
    title="GloMoSim's or QualNet's mobility",
    endings=(".glomo_mobility", ".glomo_nodes"),
    recognize=lambda head: sure(head.lines and _WAYPOINT.fullmatch(head.lines[0])),
    read=_read_glomosim,
    options=OPTIONS,
    asks_absent=True,
    side_files=_placement,
)
WISEML = Format(
    name="wiseml",
    title="WiseML",
    endings=(".wml", ".wiseml"),
    recognize=lambda head: sure(head.tags[:1] in (["wiseml"], ["timestamp"])),
    read=_read_wiseml,
    options=("duplicates", "absent", "unplaced"),
    asks_absent=True,
)
ANSIM = Format(
    name="ansim",
    title="ANSim's XML",
    endings=(".ansim.xml",),
    recognize=lambda head: sure(head.tags[:1] == ["simulation"] and {"node_settings", "mobility"} & set(head.tags)),
    read=_read_ansim,
)
INTERVAL = Format(
    name="bonnmotion-interval",
    title="BonnMotion's interval format",
    endings=(".if",),
    recognize=_recognize_interval,
    read=_read_interval,
    options=RECORDED,
    asks_absent=True,
)
