"""SUMO's floating car data (FCD) as XML and CSV, and traceExporter's files for OMNeT++ and Shawn.

See docs/formats/fcd.md and "FCDOutput" in SUMO's manual.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from html import escape
from pathlib import Path

from roamcast.mobility.io.base import Files, Format, Head, Holds, Source, Target
from roamcast.mobility.io.samples import MOST_NAME, Samples
from roamcast.mobility.io.simulators.common import (
    Snapshot,
    coarse,
    collect,
    left_out,
    lines,
    numbers,
    records,
    sampled,
    sure,
    unexpected,
    usual_step,
)
from roamcast.mobility.io.textfile import TraceError, Truncated
from roamcast.mobility.io.values import is_number, number, quoted
from roamcast.mobility.io.xmlfile import Element, Shape, elements
from roamcast.mobility.movement import Movement

_KINDS = ("vehicle", "person")
_HEADER = "timestep_time;vehicle_id;vehicle_x;vehicle_y"
_TRUTHS = dict.fromkeys("true 1 yes on x t".split(), True) | dict.fromkeys("false 0 no off - f".split(), False)
_SHARED_IDS = 'some vehicles and persons share an id: the one that appears later is named like "person:ID"'
_TYPES = {"DEFAULT_PEDTYPE": "person", "DEFAULT_CONTAINERTYPE": "container"}
_TYPES |= {f"DEFAULT_{name}TYPE": "vehicle" for name in ("VEH", "BIKE", "TAXI", "RAIL")}
_LANELESS = (
    "rows without a lane or a default type are read as {}s, but may be of {}s or containers; SUMO's XML tells "
    "them apart"
)
# what is read of a vehicle or person, and what SUMO adds about its motion and its place on the road
_FIELDS = (
    "id x y z angle type speed pos lane edge slope signals acceleration accelerationLat distance odometer posLat "
    "speedLat vehicle leaderID leaderSpeed leaderGap"
).split()
_ATTRIBUTES = " ".join(f"@{field}" for field in _FIELDS)
# the version, the license and the configuration
_GENERATED = (
    r"generated on [^\n]{1,60} by (Eclipse SUMO|SUMO|traceExporter\.py)\b[\w .+-]{0,60}"
    r"(\s+This data file and the accompanying materials[^<]{0,800}+)?(\s*<[^<>]*>)*+"
)
_OPTION = re.compile(r'<([\w.-]{1,80}) value="([^"]*)"')
# options of SUMO's FCD that leave out no vehicle or person; any other with `fcd` in its name may
_COMPLETE = re.compile(
    r"fcd-output(\.(geo|utm|signals|distance|acceleration|speed-relative|max-leader-distance|params|attributes|"
    r"skip-empty))?=.*|(person-)?device\.fcd\.((period|begin)=.*|deterministic=.*|probability=1(\.0*)?)"
    r"|device\.fcd-replay\..*"
)
_FCD = Shape(
    {
        "fcd-export": "timestep ~metadata",  # with --write-metadata, it holds what the opening comment does
        "timestep": "@time vehicle person",
        "vehicle": f"{_ATTRIBUTES} person",
        "person": _ATTRIBUTES,
    },
    comments=rf'{_GENERATED}|<fcd-output\.geo value="(true|false)"/>',
    records="timestep vehicle person",
)
_SHAWN = Shape(
    {"scenario": "snapshot", "snapshot": "@id node location", "node": "@id location", "location": "@x @y @z"},
    comments=_GENERATED,
)
_AXES = "xpos ypos zpos"
_OMNET = Shape(
    {
        "mobility_trace": "create waypoint destroy",
        "create": f"nodeid time location {_AXES} ~type",
        "waypoint": f"nodeid time destination {_AXES} ~speed",
        "destroy": "nodeid time",
        "location": _AXES,
        "destination": _AXES,
    },
    comments=_GENERATED,
    records=_AXES,
)
Reader = Callable[[Path, Samples], Iterator[Snapshot]]


class _Names:
    """SUMO numbers vehicles and persons separately, so an id alone may not identify a host."""

    def __init__(self, samples: Samples) -> None:
        self._kinds, self._samples = dict[str, str](), samples

    def of(self, kind: str, name: str) -> str:
        if self._kinds.setdefault(name, kind) == kind:
            return name
        self._samples.note(_SHARED_IDS)
        return f"{kind}:{name}"


def _point(element: Element) -> list[float]:
    point = [element.number("x"), element.number("y")]
    return [*point, element.number("z")] if "z" in element.attributes else point


def _xml(path: Path, samples: Samples) -> Iterator[Snapshot]:
    names, step = _Names(samples), None
    for opens, element in elements(path, _FCD, samples.unread):
        if element.tag == "timestep":
            if step:
                yield step
            step = Snapshot(path, element.line, element.number("time")) if opens else None
        elif opens and step:
            step.add(element.line, names.of(element.tag, element.need("id")), _point(element))


def _csv(path: Path, samples: Samples) -> Iterator[Snapshot]:
    rows, names, step = lines(path, samples), _Names(samples), None
    line, header = next(rows, (1, ""))
    separator = ";" if ";" in header else ","
    columns = header.split(separator)
    kinds = [kind for kind in _KINDS if {"timestep_time", f"{kind}_id", f"{kind}_x", f"{kind}_y"} <= set(columns)]
    if not kinds:
        raise unexpected(path, line, _HEADER)
    if len(set(columns)) < len(columns):
        raise TraceError(path, line, "found two columns with the same name; keep one")
    known = {"timestep_time", *(f"{kind}_{field}" for kind in kinds for field in _FIELDS)}
    for column in columns:
        if column not in known:
            samples.unread.add(path, line, "column", column)
    for line, text in rows:
        cells = text.split(separator)
        if len(cells) != len(columns):
            error = Truncated if len(cells) < len(columns) and next(rows, None) is None else TraceError
            raise error(path, line, f"found {len(cells)} columns instead of {len(columns)}; give complete rows")
        row = dict(zip(columns, cells))
        time = number(path, line, row["timestep_time"])
        if step is None or time != step.time:
            if step:
                yield step
            step = Snapshot(path, line, time)
        for kind in kinds:
            name, x, y, z = row[f"{kind}_id"], row[f"{kind}_x"], row[f"{kind}_y"], row.get(f"{kind}_z")
            if (own := _kind(row, kind, samples)) not in _KINDS:
                samples.unread.add(path, line, own, name)
            elif name or x or y or z:
                step.add(line, names.of(own, name), numbers(path, line, (x, y, z) if z else (x, y)))
            elif any(row.get(f"{kind}_{field}") for field in _FIELDS) and not any(row[f"{k}_id"] for k in kinds):
                samples.unread.add(path, line, "row without an id", text)
    if step:
        yield step


def _kind(row: dict[str, str], kind: str, samples: Samples) -> str:
    """SUMO's own CSV has all kinds in the columns of the first to depart. Default types and lanes tell them apart."""
    if own := _TYPES.get(row.get(f"{kind}_type", "")):
        return own
    other = "person" if kind == "vehicle" else "vehicle"
    if f"{other}_id" in row:  # each kind has its own columns
        return kind
    if row.get(f"{kind}_lane"):
        return "vehicle"
    if row[f"{kind}_id"]:
        samples.note(_LANELESS.format(kind, other))
    return kind


def _shawn(path: Path, samples: Samples) -> Iterator[Snapshot]:
    step, placed = None, None
    for opens, element in elements(path, _SHAWN, samples.unread):
        if element.tag == "node" and not opens and element is not placed:
            raise TraceError(path, element.line, "found <node> without <location>; add it")
        if element.tag == "snapshot":
            if step:
                yield step
            step = Snapshot(path, element.line, element.number("id")) if opens else None
        elif opens and element.tag == "location":
            if not (step and element.parent and element.parent.tag == "node"):
                raise TraceError(path, element.line, "found a stray <location>; put it in a <node> of a <snapshot>")
            placed = element.parent
            step.add(element.line, placed.need("id"), _point(element))


def _complete(reader: Reader, source: Source, samples: Samples) -> Iterator[Snapshot]:
    try:
        yield from reader(source.path, samples)
    except Truncated as error:
        if not source.options.truncated:
            cure = 'or use truncated = "keep" to read its complete timesteps'
            raise TraceError(error.path, error.line, f"{error.problem}, {cure}") from None
        samples.notes.append(
            f'the file breaks off in line {error.line}: its complete timesteps are used (truncated = "keep")'
        )


def _degrees(source: Source, samples: Samples) -> bool:
    """Only the configuration in SUMO's opening comment says whether x and y are degrees."""
    text = Head(source.path).text
    geo = {_TRUTHS.get(word.lower()) for word in re.findall(r'<fcd-output\.geo value="([^"]*)"', text)}
    stated = geo.pop() if len(geo) == 1 else None
    if given := source.options.coordinates:
        if stated is not None and stated != (given == "degrees") and samples.could_be_degrees():
            said = "degrees" if stated else "meters"
            samples.notes.append(
                f'the opening comment says that x and y are {said}, but coordinates = "{given}" applies'
            )
        return given == "degrees"
    if not samples.could_be_degrees():
        if stated and len(samples):
            found = "the opening comment says that x and y are degrees, but some are beyond +-180 or +-90"
            cure = 'use coordinates = "meters" if the network has no projection, or "degrees" to find the first'
            raise TraceError(source.path, None, f"{found}; {cure}")
        return False
    if stated is not None:
        return stated
    if "<fcd-output value=" in text and "<fcd-output.geo" not in text:
        return False
    found = "all x and y could be longitudes and latitudes, and the file does not say whether they are"
    raise TraceError(source.path, None, f'{found}; use coordinates = "degrees" or "meters"')


def _read(reader: Reader, source: Source) -> Movement:
    samples = Samples(source)
    span = collect(_complete(reader, source, samples), samples)
    movement = samples.movement(degrees=_degrees(source, samples), span=span)
    return movement.replace(notes=(*movement.notes, *_omissions(source, movement)))


def _omissions(source: Source, movement: Movement) -> Iterator[str]:
    """What the file lacks of the simulation, by its timesteps and by the configuration in its opening comment."""
    yield from coarse(step := usual_step(movement))
    options = dict(_OPTION.findall(Head(source.path).text))
    for name, value in options.items():
        if "fcd" in name and not _COMPLETE.fullmatch(f"{name}={value}"):
            yield (
                f"by its opening comment, SUMO ran with {name} = {quoted(value)}, so the file may leave out vehicles "
                "and persons, or parts of their ways; they are no hosts, or are down then"
            )
            break
    end = _seconds(options.get("end", ""))
    cut = source.options.truncated or "fcd-output.skip-empty" in options  # which explain it
    if step and not cut and end > movement.duration + max(1.0, 2 * step):
        yield (
            f"by its opening comment, SUMO was to run until {end:.15g} s, but the timesteps end at "
            f"{movement.duration:.15g} s; it may have been stopped, or the file shortened"
        )


def _seconds(text: str) -> float:
    """Of one of SUMO's times, in s or as [d:]h:m:s; 0 for anything else."""
    parts = text.split(":")
    if len(parts) not in (1, 3, 4) or not all(map(is_number, parts)):
        return 0.0
    return sum(float(part) * unit for part, unit in zip(reversed(parts), (1, 60, 3600, 86400)))


def _read_omnet(source: Source) -> Movement:
    samples = Samples(source)
    nameless = rb"<xmlns:xsi=[^<>\n]*>"  # traceExporter writes this tag
    events = elements(source.path, _OMNET, samples.unread, drop=nameless)
    latest: dict[str, tuple[float, int, list[float]]] = {}  # time, line, and the place unless it was destroyed
    strays = list[int]()  # lines
    for record in records(events, ("create", "waypoint", "destroy"), ("nodeid", "time", "xpos", "ypos", "zpos")):
        host, time = record["nodeid"].text, record["time"].number()
        exists = host in latest and bool(latest[host][2])
        if exists == (record.tag == "create") and not source.options.unsorted:
            strays.append(record.line)
        if point := [] if record.tag == "destroy" else record.point("xpos", "ypos", "zpos"):
            samples.add(record.line, host, time, *point)
        else:
            samples.leave(record.line, host, time)
        if host not in latest or time >= latest[host][0]:
            latest[host] = time, record.line, point
    end = max((time for time, _, _ in latest.values()), default=0.0)
    staying = {host: record for host, record in latest.items() if record[2] and record[0] < end}
    for host, (_, line, point) in staying.items():
        samples.add(line, host, end, *point)
    if staying:
        samples.notes.append(
            f"hosts whose records end early without a <destroy> ({len(staying)}, the first: host "
            f"{next(iter(staying))}) stay up at their last position"
        )
    if strays:
        samples.notes.append(
            f"hosts get a second <create>, or a record without one ({len(strays)}, the first: line {strays[0]}): "
            "records may be missing, or from several runs"
        )
    samples.notes.append("a host reaches each waypoint at the waypoint's time, as in SUMO; speeds are ignored")
    movement = samples.movement(degrees=_degrees(source, samples))
    return left_out(movement.replace(notes=(*movement.notes, *_omissions(source, movement))), source.options)


def _write_xml(movement: Movement, target: Target) -> Files:
    geo = "true" if movement.origin else "false"
    rows = ['<?xml version="1.0" encoding="UTF-8"?>', f'<!-- <fcd-output.geo value="{geo}"/> -->', "<fcd-export>"]
    for time, places in sampled(movement, target, degrees=True):
        rows.append(f'    <timestep time="{time!r}">')
        for name, point in places:
            axes = " ".join(f'{axis}="{value!r}"' for axis, value in zip("xyz", point))
            rows.append(f'        <vehicle id="{escape(name)}" {axes}/>')
        rows.append("    </timestep>")
    return {target.path: "\n".join(rows) + "\n</fcd-export>\n"}


def _write_csv(movement: Movement, target: Target) -> Files:
    rows = [_HEADER + (";vehicle_z" if movement.dimensions == 3 else "") + ";vehicle_type"]
    for time, places in sampled(movement, target):
        rows += [";".join(map(str, (time, name, *point, "DEFAULT_VEHTYPE"))) for name, point in places]
        if not places:
            rows.append(f"{time};;" + ";" * movement.dimensions)
    return {target.path: "\n".join(rows) + "\n"}


FCD = Format(
    name="fcd",
    title="SUMO's floating car data (FCD, XML)",
    endings=(".fcd.xml", ".fcd"),
    recognize=lambda head: sure(head.tags[:1] == ["fcd-export"]),
    read=partial(_read, _xml),
    write=_write_xml,
    holds=Holds(motion="samples", names=rf"[\w!-~]{{1,{MOST_NAME}}}", heights=True, absences="any", degrees="if known"),
    options=("duplicates", "absent", "coordinates", "truncated"),
    lists_present=True,
)
FCD_CSV = replace(
    FCD,
    name="fcd-csv",
    title="SUMO's floating car data (FCD, CSV)",
    endings=(".fcd.csv",),
    recognize=lambda head: sure(head.lines and re.match("timestep_time[;,]", head.lines[0])),
    read=partial(_read, _csv),
    write=_write_csv,
    holds=replace(FCD.holds, names=rf"[\w.:#/-]{{1,{MOST_NAME}}}", degrees="never"),
)
SHAWN = Format(
    name="shawn",
    title="SUMO's export for Shawn",
    endings=(".shawn.xml",),
    recognize=lambda head: sure(head.tags[:2] == ["scenario", "snapshot"]),
    read=partial(_read, _shawn),
    options=FCD.options,
    lists_present=True,
)
OMNET = Format(
    name="omnet",
    title="SUMO's export for OMNeT++",
    endings=(".anim",),
    recognize=lambda head: sure("mobility_trace" in head.tags[:2]),
    read=_read_omnet,
    options=("unsorted", "duplicates", "unplaced", "coordinates"),
    lists_present=True,
)
