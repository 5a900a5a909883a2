"""Read-only formats that BonnMotion exports: GloMoSim, WiseML, ANSim and its interval format."""

import re
from pathlib import Path

from roamcast.mobility import extent
from roamcast.mobility.io.base import Format, Head, Match, Source
from roamcast.mobility.io.samples import GAP_OPTIONS, OPTIONS, Samples
from roamcast.mobility.io.simulators.common import (
    content_lines,
    extend_to,
    line_error,
    numbers,
    records,
    sure_if,
)
from roamcast.mobility.io.textfile import TraceError, base_name, find_side_file
from roamcast.mobility.io.values import number, quote
from roamcast.mobility.io.xmlfile import elements
from roamcast.mobility.movement import Movement

_UNITS = {"NS": 1e-9, "US": 1e-6, "MS": 1e-3, "S": 1.0, "M": 60.0, "H": 3600.0, "D": 86400.0, "": 1.0}
_WAYPOINT = re.compile(rf"([0-9]+)\s+(\S+?)({'|'.join(_UNITS)})\s+\(([^,]+),([^,]+),([^,)]+)\)([-\d.\s]*)")
_WISEML_UNITS = {"unit": "seconds", "coordinateType": "cartesian"}
_WISEML_NAMESPACES = r"http://wisebed\.eu/ns/wiseml/\S*"
_ANSIM_AXES = ("xpos", "ypos", "zpos")
_DECLARED = re.compile(r"#(Nodes|Duration) (.*)")


def _placement(path: Path) -> list[Path]:
    """Return the file of starting positions next to a file of waypoints, if there is one."""
    stem = base_name(path, ".glomo_mobility")
    found = stem != base_name(path) and find_side_file(path, [f"{stem}.glomo_nodes"])
    return [found] if found else []


def _read_glomosim(source: Source) -> Movement:
    samples = Samples(source)
    for path in (*_placement(source.path), source.path):
        samples.begin(path)
        for line, text in content_lines(path):
            if not (match := _WAYPOINT.fullmatch(text)):
                raise line_error(path, line, "id 10S (x, y, z)")
            time = number(path, line, match[2], _UNITS[match[3]])
            samples.add(line, match[1], time, *numbers(path, line, match.group(4, 5, 6)))
    return extent.infer(samples.movement(stay=True))


def _read_wiseml(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    previous = time = 0.0
    latest: dict[str, tuple[float, list[float]]] = {}
    events = elements(path, namespaces=_WISEML_NAMESPACES, fragment=True)
    for record in records(events, ("timestamp", "node", *_WISEML_UNITS), ("position", *"xyz")):
        element = record.element
        line = record.line
        if record.tag == "timestamp":
            if (now := element.number()) < time and latest:
                raise TraceError(path, line, f"found time {now:.15g} after {time:.15g}; put the timestamps in order")
            if now != time:
                previous = time
                time = now
        elif record.tag == "node":
            samples.declare(line, host := element.require("id"))
            if record:
                if time and element.parent and element.parent.tag == "setup":
                    raise TraceError(path, line, "found <setup> after a <timestamp>; move it to the beginning")
                point = record.point("x", "y", "z")
                since, before = latest.get(host, (time, point))
                if since < previous:  # BonnMotion leaves out a node while it stands still
                    samples.add(line, host, previous, *before)
                latest[host] = time, point
                samples.add(line, host, time, *point)
        elif element.text.lower() != _WISEML_UNITS[record.tag]:
            raise TraceError(path, line, f"found {quote(element.text)}; expected {_WISEML_UNITS[record.tag]}")
    return samples.movement(stay=True).replace(duration=time)


def _read_ansim(source: Source) -> Movement:
    samples = Samples(source)
    latest: dict[str, tuple[float, list[float]]] = {}
    fields = ("node_id", "start_time", "end_time", *_ANSIM_AXES)
    events = elements(source.path)
    for record in records(events, ("node", "position_change"), fields):
        line = record.line
        host = record["node_id"].text
        point = record.point(*_ANSIM_AXES)
        end = 0.0
        if record.tag == "node":
            samples.declare(line, host, once=True)
        else:
            start, end = record["start_time"].number(), record["end_time"].number()
            arrived, origin = latest.get(host, (start, point))
            if not arrived <= start <= end:
                found = f"found a move from {start:.15g} s to {end:.15g} s"
                raise TraceError(source.path, line, f"{found}; expected times that increase from {arrived:.15g} s")
            source.count("hosts starting at their first destination", host not in latest)
            if arrived < start or host not in latest:
                samples.add(line, host, start, *origin)
        samples.add(line, host, end, *point)
        latest[host] = end, point
    return extent.infer(samples.movement(stay=True, jumps=True))


def _recognize_interval(head: Head) -> Match:
    if re.match(r"#X \S+\n#Y ", head.text):
        return Match.SURE
    rows = head.numbers[:3]  # node 0 at a fixed step
    if len(rows) < 3 or any(len(row) not in (4, 5) or row[0] for row in rows):
        return Match.NO
    return Match.MAYBE if rows[0][1] == 0 < 2 * rows[1][1] == rows[2][1] else Match.NO


def _read_interval(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    header = dict[str, float]()
    for line, text in content_lines(path, comments=True):
        if match := _DECLARED.fullmatch(text):
            header.setdefault(match[1], number(path, line, match[2]))
        elif text[0] != "#":
            if len(words := text.split()) not in (4, 5):
                raise line_error(path, line, "node time x y [z]")
            samples.add(line, words[0], *numbers(path, line, words[1:]))
    movement = samples.movement()
    if header.get("Nodes", len(movement)) != len(movement):
        found = f"found {len(movement)} nodes, but the header says {header['Nodes']:g}"
        raise TraceError(path, None, f"{found}; give the complete file")
    return extend_to(movement, header["Duration"], source) if "Duration" in header else movement


GLOMOSIM = Format(
    name="glomosim",
    title="GloMoSim's or QualNet's mobility",
    endings=(".glomo_mobility", ".glomo_nodes"),
    recognize=lambda head: sure_if(head.lines and _WAYPOINT.fullmatch(head.lines[0])),
    read=_read_glomosim,
    options=OPTIONS,
    side_files=_placement,
)
WISEML = Format(
    name="wiseml",
    title="WiseML",
    endings=(".wml", ".wiseml"),
    recognize=lambda head: sure_if(head.tags[:1] in (["wiseml"], ["timestamp"])),
    read=_read_wiseml,
    options=OPTIONS,
)
ANSIM = Format(
    name="ansim",
    title="ANSim's XML",
    endings=(".ansim.xml",),
    recognize=lambda head: sure_if(head.tags[:1] == ["simulation"] and {"node_settings", "mobility"} & set(head.tags)),
    read=_read_ansim,
)
INTERVAL = Format(
    name="bonnmotion-interval",
    title="BonnMotion's interval format",
    endings=(".if",),
    recognize=_recognize_interval,
    read=_read_interval,
    options=GAP_OPTIONS,
)
