"""Turns tables with one position per row into a movement."""

import math
import re
import sys
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from itertools import compress
from pathlib import Path

import numpy as np

from roamcast.mobility import extent
from roamcast.mobility.io.base import Head, Match, Source
from roamcast.mobility.io.options import METERS
from roamcast.mobility.io.samples import NO_FIX, Samples
from roamcast.mobility.io.tables import headings
from roamcast.mobility.io.tables.column import BLOCK, MISSING, Column, is_numeric
from roamcast.mobility.io.tables.containers import container_of, head_rows
from roamcast.mobility.io.tables.table import Kind, Table, in_base_unit, read_table
from roamcast.mobility.io.tables.times import TimeReader
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote
from roamcast.mobility.movement import Movement

WRITTEN_HEADINGS = ("time_s", "node")  # the first columns of our own tables
_ROLES = headings.roles_by_heading(
    {
        "time": headings.TIME_HEADINGS,
        "date": headings.DATE_HEADINGS,
        "node": headings.HOST_HEADINGS,
        "x": "x easting utmeast",
        "y": "y northing utmnorth",
        "z": "z altitude alt elevation ele height",
        "lat": "latitude lat",
        "lon": "longitude lon lng long",
        "point": "wkt geometry geom thegeom stastext point position location coordinates",
        "latlon": "latlon",
        "fix": "fix valid",
    }
)
_COLUMNS_HINT = 'name them in order, such as columns = "node,time,x,y" or "time,-,lat,lon" (- skips one)'
_NO_FIX = ("none", "no fix", "0", "f", "false", "no", "invalid")
_MIN_EXTENT = 0.5  # m; a smaller trace with many decimals may have degrees
_UNTIMED = "untimed points skipped"
_TWO_READINGS = 'it can be read in two ways, so use coordinates = "degrees" for longitude and latitude, or "meters"'
_HEMISPHERES = {"lon": "EW", "lat": "NS"}  # positive, negative
_ROME_TAXIS = re.compile(r"\d+;\d{4}-\d\d-\d\d [\d:.]+[-+]\d\d;POINT\(")  # CRAWDAD roma/taxi


def _select(index: dict[str, int], cells: Sequence[str], in_meters: bool = False) -> dict[str, int]:
    """Keep one way of giving the position. Degrees take precedence."""
    choices = [("x", "y"), ("lon", "lat")] if in_meters else [("lon", "lat"), ("x", "y")]
    position = next((roles for roles in (*choices, ("latlon",), ("point",)) if index.keys() >= set(roles)), None)
    if position is None or not index.keys() & {"time", "node"}:
        return {}
    selected = {role: index[role] for role in (*position, "time", "date", "node", "z", "fix") if role in index}
    for role in _HEMISPHERES.keys() & selected.keys():
        following = index[role] + 1
        if following < len(cells) and re.fullmatch(headings.HEMISPHERE, cells[following]):
            selected[f"{role}_sign"] = following
    return selected


KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="named time or node, with x and y or lat and lon",
    hint=_COLUMNS_HINT,
    infer=lambda cells: ["node", "time", "latlon"] if len(cells) == 3 and _ROME_TAXIS.match(";".join(cells)) else [],
    optional=("z",),
    may_break_off=True,
)


def recognize(containers: Sequence[str], head: Head) -> Match:
    """Return SURE for a table with a known header, and MAYBE for other rows of equal length with numbers."""
    container = container_of(head)
    if container not in containers or (container == "text" and head.text.lstrip()[:1] in "{[$"):
        return Match.NO
    has_points = "POINT" in head.text.upper() or container in ("parquet", "workbook")

    def is_header(cells: Sequence[str]) -> bool:
        return KIND.is_header(cells) and (has_points or "point" not in KIND.assign(cells))

    rows = head_rows(head, is_header)
    if any(map(is_header, rows)) or (rows and _ROME_TAXIS.match(";".join(rows[0]))):
        return Match.SURE
    is_table = len(set(map(len, rows))) == 1 and len(rows[0]) >= 3 and sum(map(is_numeric, rows[-1])) >= 2
    is_stored = container in ("parquet", "workbook") or (container == "json" and len(rows[0]) >= 3)
    return Match.MAYBE if is_table or is_stored else Match.NO


def read(source: Source) -> Movement:
    """Read all files of a source. A file without a host column is one host. Raises TraceError."""
    reader = _Reader(source)
    degrees = set[bool]()
    for path in source.files:
        degrees.add(reader.read_file(path))
        if len(degrees) > 1:
            raise TraceError(path, 1, "found degrees and meters in one folder; use the same in all files")
    reader.place_untimed_hosts()
    if not len(reader.samples) and NO_FIX in source.counts:
        raise TraceError(source.path, None, 'found no row with a fix; if the positions are valid, use no_fix = "use"')
    movement = reader.samples.movement(degrees=degrees.pop(), recorded=True)
    is_handwritten = not movement.projected and extent.is_handwritten(movement.trajectories)
    return movement.replace(open_ended=is_handwritten)


class _Reader:
    def __init__(self, source: Source) -> None:
        self._source = source
        self._kind = replace(KIND, select=partial(_select, in_meters=source.options.coordinates == "meters"))
        silent = Source(source.path, source.files, source.options)  # for a second reading, which is not counted
        self._times = TimeReader(lambda: (read_table(path, silent, self._kind) for path in source.files))
        self.samples = Samples(source)
        self._timed_hosts = set[str]()
        self._untimed: dict[str, tuple[Path, int, np.ndarray]] = {}  # the first position of each host that has no time

    def read_file(self, path: Path) -> bool:
        """Add a file's positions, and return whether they are in degrees."""
        source = self._source
        table = read_table(path, source, self._kind)
        hosts = self._hosts(table)
        times = np.full(len(hosts), math.nan)
        if "time" in table.columns:
            times = self._times.moments(table, "time", hosts).seconds
        points, degrees = _points(table)
        is_timed = ~np.isnan(times)
        if "node" not in table.columns and not source.options.columns and "" in table.roles:
            self._refuse_merged_hosts(table, times, points)
        is_placed = ~np.isnan(points[:, 0]) & ~_lacks_fix(table)
        is_absent = is_timed & _marks_absence(table, degrees)
        is_used = (is_timed & is_placed) | is_absent
        source.count("empty positions read as absences", is_absent.sum())
        source.count(NO_FIX, (is_timed & ~is_used).sum())
        lines = np.asarray(table.lines)
        for row in np.flatnonzero(~is_timed).tolist():
            self._add_untimed(table, table.lines[row], hosts[row], points[row] if is_placed[row] else None)
        table.columns.clear()  # frees their memory
        is_named = np.fromiter(map(bool, hosts), bool, len(hosts))
        # Hosts are numbered in the order of their first rows.
        first_lines = dict(zip(reversed(hosts), reversed(table.lines)))
        for host in dict.fromkeys(compress(hosts, is_used | (is_placed & is_named))):
            self.samples.declare(first_lines[host], host)
        self._timed_hosts.update(compress(hosts, is_timed))
        for start in range(0, len(hosts), BLOCK):
            rows = start + np.flatnonzero(is_used[start : start + BLOCK])
            self.samples.extend(lines[rows], [hosts[row] for row in rows.tolist()], times[rows], points[rows])
        return degrees

    def place_untimed_hosts(self) -> None:
        """Let each host whose only position has no time stand there throughout the trace."""
        times = np.unique(self.samples.time_span())
        for host, (path, line, position) in self._untimed.items():
            if host in self._timed_hosts:
                self._source.count(_UNTIMED)
                continue
            self._source.count("hosts without times stand still")
            self.samples.begin(path)
            count = len(times)
            self.samples.extend(np.full(count, line), [host] * count, times, np.tile(position, (count, 1)))

    def _hosts(self, table: Table) -> list[str]:
        """Return the host of each row."""
        file_name = self.samples.begin(table.path)
        if not self._source.options.columns and _labels_points(table):
            reading = f"the column {quote(table.columns.pop('node').heading)} is taken to label the points of one host"
            self._source.guess(reading, f"use {table.columns_key()} for hosts, or {table.columns_key(node='-')}")
        if "node" in table.columns:
            return list(map(sys.intern, table.columns["node"].cells))
        self.samples.declare(1, file_name, once=True)
        return [file_name] * len(table.lines)

    def _refuse_merged_hosts(self, table: Table, times: np.ndarray, points: np.ndarray) -> None:
        """Refuse a track that leaps to and fro, if an unused column divides it into far shorter ones."""
        rows = np.flatnonzero(~np.isnan(times + points[:, 0]))
        rows = rows[times[rows].argsort(kind="stable")]
        track = points[rows, :2]
        length = _length(track)
        if len(rows) < 4 or length <= max(2, len(rows) / 20) * np.hypot(*np.ptp(track, axis=0)):
            return
        unused = {str(column): column for column, role in enumerate(table.roles) if not role}
        kind = replace(self._kind, select=lambda index, cells: _select(index, cells) and _select(index, cells) | unused)
        columns = read_table(table.path, Source(table.path, (), self._source.options), kind).columns
        for role, column in unused.items():
            labels, groups = np.unique(np.array(list(columns[role].cells))[rows], return_inverse=True)
            order = groups.argsort(kind="stable")
            parts = np.split(track[order], np.flatnonzero(np.diff(groups[order])) + 1)
            if 2 * len(labels) <= len(rows) and 4 * sum(map(_length, parts)) < length:
                table.roles[column] = "node"
                found = f"found no column of hosts, but {quote(columns[role].heading)} seems to tell several apart"
                raise table.error(f"{found}; use {table.columns_key()}, or {table.columns_key(node='-')} for one host")

    def _add_untimed(self, table: Table, line: int, host: str, position: np.ndarray | None) -> None:
        if "time" not in table.columns and host in self._untimed:
            found = f"found a second position of host {quote(host)}, but no column of times"
            raise TraceError(table.path, line, f"{found}; give each host one row, or add times, or {_COLUMNS_HINT}")
        if "node" not in table.columns or not host or host in self._untimed or position is None:
            self._source.count(_UNTIMED)
            return
        self._untimed[host] = table.path, line, position


def _length(track: np.ndarray) -> float:
    return float(np.hypot(*np.diff(track, axis=0).T).sum())


def _labels_points(table: Table) -> bool:
    """Return whether a column "id" or "name" labels the points of one track instead of hosts."""
    columns = table.columns
    if not columns.keys() >= {"node", "time"} or not headings.name_in(columns["node"].heading, ("id", "name")):
        return False
    labels = columns["node"].given
    return len(set(labels)) == len(labels) and len(set(columns["time"].cells)) > 2


def _lacks_fix(table: Table) -> np.ndarray:
    """Return whether the receiver has marked each row as having no fix."""
    if "fix" not in table.columns or table.source.options.no_fix:
        return np.zeros(len(table.lines), dtype=bool)
    return np.array([cell.lower() in _NO_FIX for cell in table.columns["fix"].cells], dtype=bool)


def _marks_absence(table: Table, degrees: bool) -> np.ndarray:
    """Return whether each row has an empty position that means an absence. In a GPS log, it means no fix."""
    column = next(column for role, column in table.columns.items() if role in ("x", "lon", "point", "latlon"))
    is_gps_log = degrees and tuple(table.header[:2]) != WRITTEN_HEADINGS
    if is_gps_log or len(column.given) == len(column.cells):
        return np.zeros(len(table.lines), dtype=bool)
    return np.array([not cell for cell in column.cells], dtype=bool)


def _points(table: Table) -> tuple[np.ndarray, bool]:
    """Return x, y and the height of each row (k, 3), NaN where they are missing, and whether x and y are degrees."""
    columns = table.columns
    options = table.source.options
    points = np.full((len(table.lines), 3), math.nan)
    if columns.keys() & {"point", "latlon"}:
        degrees = _read_wkt(table, points)
    else:
        axes = ("lon", "lat") if "lat" in columns else ("x", "y")
        degrees = "lat" in columns or options.coordinates == "degrees"
        if degrees and options.coordinates == "meters":
            raise table.error(f"found both degrees and meters for the columns; {_COLUMNS_HINT}")
        for axis, role in enumerate(axes):
            points[:, axis] = _degrees(table, role, ("lon", "lat")[axis]) if degrees else _meters(table, columns[role])
        if not (degrees or options.coordinates or options.length_unit or columns["x"].unit):
            _refuse_possible_degrees(columns["x"], points[:, :2])
        is_missing = np.isnan(points[:, :2])
        for row in np.flatnonzero(is_missing[:, 0] != is_missing[:, 1]).tolist():
            raise columns[axes[is_missing[row].argmax()]].error_in(row, "expected a number")
    if "z" in columns:
        points[:, 2] = _meters(table, columns["z"].without("mM"))  # MTK loggers write "98.4 m"
    return points, degrees


def _refuse_possible_degrees(column: Column, points: np.ndarray) -> None:
    """Refuse x and y that look like longitude and latitude, which GIS programs export under these headings."""
    spread = np.fmax.reduce(points, initial=-math.inf) - np.fmin.reduce(points, initial=math.inf)
    if not 0 < spread.max() < _MIN_EXTENT:
        return
    points = points[~np.isnan(points).any(axis=1)]
    is_on_earth = (np.abs(points) <= (180, 90)).all() and np.abs(points[:, 1]).min() > 1
    if is_on_earth and (points != points.round(2)).any():
        raise column.error(column.first, _TWO_READINGS)


def _meters(table: Table, column: Column) -> np.ndarray:
    unit = table.unit(column, METERS, table.source.options.length_unit) or "m"
    return in_base_unit(column, table.numbers(column), METERS[unit])


def _degrees(table: Table, role: str, axis: str) -> np.ndarray:
    """Return longitudes or latitudes. Their hemisphere may be a suffix, or stand in the next column."""
    column = table.columns[role]
    unit = table.unit(column, headings.DEGREES, None) or "deg"
    values = in_base_unit(column, table.numbers(column.without(f"{_HEMISPHERES[axis]}°")), headings.DEGREES[unit])
    signs = table.columns.get(f"{role}_sign", column).cells
    is_negative = np.array([cell.endswith(_HEMISPHERES[axis][1]) for cell in signs], dtype=bool)
    return np.where(is_negative, -np.abs(values), values)


def _read_wkt(table: Table, points: np.ndarray) -> bool:
    """Fill in `points` from a column of well-known text, and return whether they are degrees."""
    import shapely  # slow to import

    column = table.columns.get("point") or table.columns["latlon"]
    texts = [None if cell in MISSING else cell.rpartition(";")[2] for cell in column.cells]  # PostGIS adds SRID=4326;
    shapes = shapely.from_wkt(np.array(texts, dtype=object), on_invalid="ignore")
    is_point = shapely.get_type_id(shapes) == shapely.GeometryType.POINT
    for row in np.flatnonzero(~is_point).tolist():
        if texts[row] is not None:
            raise column.error_in(row, "expected a point such as POINT(11.575 48.137)")
    coordinates, rows = shapely.get_coordinates(shapes, include_z=True, return_index=True)
    points[rows] = coordinates
    if "latlon" in table.columns:
        table.source.assume("points read with the latitude first")
        points[:, :2] = points[:, 1::-1]
        return True
    if _are_degrees(table, column, coordinates[:, :2]):
        return True
    points *= METERS[table.unit(column, METERS, table.source.options.length_unit) or "m"]
    return False


def _are_degrees(table: Table, column: Column, points: np.ndarray) -> bool:
    """Return whether points without a unit are degrees: those differ by little, and have many decimals."""
    if choice := table.source.options.coordinates:
        return choice == "degrees"
    if column.unit in METERS or not len(points) or (np.abs(points) > (180, 90)).any():
        return False
    is_precise = (points != points.round(2)).any()
    is_small = (np.ptp(points, axis=0) < 1).all()
    if is_precise != is_small:
        raise column.error(column.first, _TWO_READINGS)
    if is_precise:
        table.source.guess("points are read as longitude and latitude", 'use coordinates = "degrees" or "meters"')
    return bool(is_precise)
