"""SUMO's floating car data (FCD) as XML, CSV and Parquet, and traceExporter's files for OMNeT++ and Shawn.

See docs/reference/formats/simulators.md and "FCDOutput" in SUMO's manual.
"""

import math
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial
from html import escape
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Capabilities, Files, Format, Head, Source, Target
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.samples import MAX_NAME, Samples
from roamcast.mobility.io.simulators.common import (
    Snapshot,
    add_snapshots,
    records,
    sample_snapshots,
    sure_if,
)
from roamcast.mobility.io.tables.headings import find_roles
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.textfile import TraceError, Truncated
from roamcast.mobility.io.values import number
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.movement import Movement

_KINDS = ("vehicle", "person")
_HEADER = "timestep_time;vehicle_id;vehicle_x;vehicle_y"
_FIELDS = ("id", "x", "y", "z", "type", "lane", "edge")
_ROLES = {f"{kind}{field}": f"{kind}_{field}" for kind in _KINDS for field in _FIELDS} | {"timesteptime": "time"}
_PLAIN_ROLES = {field: f"vehicle_{field}" for field in _FIELDS} | {"time": "time"}  # --output.column-header plain
_BOOLEANS = dict.fromkeys("true 1 yes on x t".split(), True) | dict.fromkeys("false 0 no off - f".split(), False)
_TYPES = {"DEFAULT_PEDTYPE": "person", "DEFAULT_CONTAINERTYPE": "container"}
_TYPES |= {f"DEFAULT_{name}TYPE": "vehicle" for name in ("VEH", "BIKE", "TAXI", "RAIL")}
_CLOCK = re.compile(r"(?:(\d{1,6}):)?(\d{1,6}):(\d\d):(\d\d(?:\.\d+)?)")  # [days:]hours:minutes:seconds
type Reader = Callable[[Source], Iterator[Snapshot]]


def _host_name(kinds: dict[str, str], kind: str, name: str) -> str:
    """Return "person:ID" for a person whose id a vehicle already has, and vice versa. `kinds` records the owners."""
    return name if kinds.setdefault(name, kind) == kind else f"{kind}:{name}"


def _time(path: Path, line: int, word: str) -> float:
    """Parse seconds, or a time as --human-readable-time writes it."""
    if clock := _CLOCK.fullmatch(word):
        return sum(float(part) * unit for part, unit in zip(clock.groups("0"), (86400, 3600, 60, 1)))
    return number(path, line, word)


def _point(element: Element) -> list[float]:
    point = [element.number("x"), element.number("y")]
    return [*point, element.number("z")] if "z" in element.attributes else point


def _xml_snapshots(source: Source) -> Iterator[Snapshot]:
    path = source.path
    owners = dict[str, str]()
    step = None
    for opens, element in elements(path):
        if element.tag == "timestep":
            if step:
                yield step
            step = Snapshot(path, element.line, _time(path, element.line, element.require("time"))) if opens else None
        elif opens and element.tag == "container":
            source.count("container records skipped")
        elif opens and step and element.tag in _KINDS:
            step.add(element.line, _host_name(owners, element.tag, element.require("id")), _point(element))


def _select(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    """Return the columns in use. Plain headings must be in SUMO's order, since any table could have them."""
    plain = find_roles(headings, _PLAIN_ROLES)
    is_in_order = [plain.get(role) for role in ("time", "vehicle_id", "vehicle_x", "vehicle_y")] == [0, 1, 2, 3]
    if is_in_order and "vehicle_type" in plain and plain.keys() & {"vehicle_lane", "vehicle_edge"}:
        return plain
    return index if "time" in index and _kinds_in(index) else {}


def _kinds_in(roles: Collection[str]) -> list[str]:
    return [kind for kind in _KINDS if all(f"{kind}_{field}" in roles for field in ("id", "x", "y"))]


_TABLE = Kind(
    roles=_ROLES,
    select=_select,
    missing="of floating car data",
    hint=f"expected {_HEADER}",
    may_break_off=True,
)


def _table_snapshots(source: Source) -> Iterator[Snapshot]:
    table = read_table(source.path, source, _TABLE)
    kinds = _kinds_in(table.columns)
    points = {kind: _points(table, kind) for kind in kinds}
    texts = {role: column.cells for role, column in table.columns.items() if not role.endswith(("_x", "_y", "_z"))}
    owners = dict[str, str]()
    step = None
    for position, (line, time, *cells) in enumerate(zip(table.lines, _times(table), *texts.values())):
        if step is None or time != step.time:
            if step:
                yield step
            step = Snapshot(source.path, line, time)
        row = dict(zip(texts, cells))
        for kind in kinds:
            name = row[f"{kind}_id"]
            point = [value for value in points[kind][position].tolist() if not math.isnan(value)]
            if (actual := _kind(row, kind)) not in _KINDS:
                source.count("container records skipped")
            elif name or point:
                step.add(line, _host_name(owners, actual, name), point)
    if step and not table.is_truncated:  # or else it may lack some hosts
        yield step


def _times(table: Table) -> Iterator[float]:
    column = table.columns["time"]
    if _CLOCK.fullmatch(column.first):
        return map(partial(_time, table.path), table.lines, column.cells)
    return map(float, column.require(table.measures(column, SECONDS)))


def _points(table: Table, kind: str) -> np.ndarray:
    """Return x, y and perhaps z of each row, and NaN where a row has no object of this kind."""
    columns = [table.columns[role] for role in (f"{kind}_x", f"{kind}_y", f"{kind}_z") if role in table.columns]
    points = np.column_stack([table.numbers(column) for column in columns])
    has_object = table.columns[f"{kind}_id"].where(bool) | ~np.isnan(points).all(axis=1)
    for axis, column in enumerate(columns[:2]):
        column.refuse(has_object & np.isnan(points[:, axis]), "expected a number")
    return points


def _kind(row: dict[str, str], kind: str) -> str:
    """Classify a row by type and lane: SUMO's CSV has all kinds in the columns of the first to depart."""
    if actual := _TYPES.get(row.get(f"{kind}_type", "")):
        return actual
    other = "person" if kind == "vehicle" else "vehicle"
    if f"{other}_id" in row:  # each kind has its own columns
        return kind
    if row.get(f"{kind}_lane"):
        return "vehicle"
    return "person" if row.get(f"{kind}_edge") else kind


def _shawn_snapshots(source: Source) -> Iterator[Snapshot]:
    path = source.path
    step = None
    placed = None
    for opens, element in elements(path):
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
            step.add(element.line, placed.require("id"), _point(element))


def _complete_snapshots(reader: Reader, source: Source) -> Iterator[Snapshot]:
    try:
        yield from reader(source)
    except Truncated as error:
        source.accept_truncation(error)


def _is_in_degrees(source: Source, samples: Samples) -> bool:
    """Return whether x and y are degrees, which only the configuration in SUMO's opening comment states."""
    text = Head(source.path).text
    geo = {_BOOLEANS.get(word.lower()) for word in re.findall(r'<fcd-output\.geo value="([^"]*)"', text)}
    stated = geo.pop() if len(geo) == 1 else None
    if given := source.options.coordinates:
        return given == "degrees"
    if not samples.could_be_degrees():
        if stated and len(samples):
            found = "the opening comment says that x and y are degrees, but some are beyond +-180 or +-90"
            hint = 'use coordinates = "meters" if the network has no projection, or "degrees" to find the first'
            raise TraceError(source.path, None, f"{found}; {hint}")
        return False
    if stated is not None:
        return stated
    if "<fcd-output value=" in text and "<fcd-output.geo" not in text:
        return False
    found = "all x and y could be longitudes and latitudes, and the file does not say whether they are"
    raise TraceError(source.path, None, f'{found}; use coordinates = "degrees" or "meters"')


def _read(reader: Reader, source: Source) -> Movement:
    samples = Samples(source)
    span = add_snapshots(_complete_snapshots(reader, source), samples)
    return samples.movement(degrees=_is_in_degrees(source, samples), span=span)


def _read_omnet(source: Source) -> Movement:
    samples = Samples(source)
    nameless = rb"<xmlns:xsi=[^<>\n]*>"  # traceExporter writes this tag
    events = elements(source.path, drop=nameless)
    latest: dict[str, tuple[float, int, list[float]]] = {}  # time, line, and the place unless it was destroyed
    for record in records(events, ("create", "waypoint", "destroy"), ("nodeid", "time", "xpos", "ypos", "zpos")):
        host = record["nodeid"].text
        time = record["time"].number()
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
    return samples.movement(degrees=_is_in_degrees(source, samples))


def _write_xml(movement: Movement, target: Target) -> Files:
    geo = "true" if movement.origin else "false"
    rows = ['<?xml version="1.0" encoding="UTF-8"?>', f'<!-- <fcd-output.geo value="{geo}"/> -->', "<fcd-export>"]
    for time, places in sample_snapshots(movement, target, degrees=True):
        rows.append(f'    <timestep time="{time!r}">')
        for name, point in places:
            axes = " ".join(f'{axis}="{value!r}"' for axis, value in zip("xyz", point))
            rows.append(f'        <vehicle id="{escape(name)}" {axes}/>')
        rows.append("    </timestep>")
    return {target.path: "\n".join(rows) + "\n</fcd-export>\n"}


def _write_csv(movement: Movement, target: Target) -> Files:
    rows = [_HEADER + (";vehicle_z" if movement.dimensions == 3 else "") + ";vehicle_type"]
    for time, places in sample_snapshots(movement, target):
        rows += [";".join(map(str, (time, name, *point, "DEFAULT_VEHTYPE"))) for name, point in places]
        if not places:
            rows.append(f"{time};;" + ";" * movement.dimensions)
    return {target.path: "\n".join(rows) + "\n"}


FCD = Format(
    name="fcd",
    title="SUMO's floating car data (FCD, XML)",
    endings=(".fcd.xml", ".fcd"),
    recognize=lambda head: sure_if(head.tags[:1] == ["fcd-export"]),
    read=partial(_read, _xml_snapshots),
    write=_write_xml,
    capabilities=Capabilities(
        motion="samples", names=rf"[\w!-~]{{1,{MAX_NAME}}}", heights=True, absences="any", degrees="if known"
    ),
    options=("duplicates", "absent", "coordinates", "truncated"),
    lists_present=True,
)
FCD_CSV = replace(
    FCD,
    name="fcd-csv",
    title="SUMO's floating car data (FCD, CSV or Parquet)",
    endings=(".fcd.csv",),
    recognize=lambda head: sure_if(_TABLE.has_header(head)),
    read=partial(_read, _table_snapshots),
    options=(*FCD.options, "decimal", "encoding", "sheet"),
    write=_write_csv,
    capabilities=replace(FCD.capabilities, names=rf"[\w.:#/-]{{1,{MAX_NAME}}}", degrees="never"),
)
SHAWN = Format(
    name="shawn",
    title="SUMO's export for Shawn",
    endings=(".shawn.xml",),
    recognize=lambda head: sure_if(head.tags[:2] == ["scenario", "snapshot"]),
    read=partial(_read, _shawn_snapshots),
    options=FCD.options,
    lists_present=True,
)
OMNET = Format(
    name="omnet",
    title="SUMO's export for OMNeT++",
    endings=(".anim",),
    recognize=lambda head: sure_if("mobility_trace" in head.tags[:2]),
    read=_read_omnet,
    options=("duplicates", "unplaced", "coordinates"),
    lists_present=True,
)
