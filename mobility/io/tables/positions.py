"""Turns tables with one position per row into a movement."""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import compress, count, islice

import numpy as np

from roamcast.mobility import extent
from roamcast.mobility.io.base import Head, Match, Source
from roamcast.mobility.io.options import METERS, Options
from roamcast.mobility.io.samples import NO_FIX, UNTIMED, Samples
from roamcast.mobility.io.tables import headings, states
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.column import BLOCK, Cells, Column, is_numeric
from roamcast.mobility.io.tables.containers import container_of, head_rows
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.tables.times import Times, day_offsets, read_moments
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
        "state": "state",
    }
)
_COLUMNS_HINT = 'name them in order, such as columns = "node,time,x,y" or "time,-,lat,lon" (- skips one)'
_NO_FIX = ("none", "no fix", "0", "f", "false", "no", "invalid")
_MIN_EXTENT = 0.5  # m; a smaller trace with many decimals may have degrees
_MIN_SCALED = 1e6  # a larger latitude or longitude is an integer of a receiver
_MIN_FIXES = 10  # needed to tell a receiver's log from paths that were written by hand
_MIN_ROWS = 4  # needed to tell the shape of a track
_SPARK_PART = re.compile(r"part-\d{5}")
_HEMISPHERES = {"lon": ("E", "W"), "lat": ("N", "S")}  # positive, negative
_ROME_TAXIS = re.compile(r"\d+;\d{4}-\d\d-\d\d [\d:.]+[-+]\d\d;POINT\(")  # CRAWDAD roma/taxi


def _select(index: dict[str, int], cells: Sequence[str], options: Options = Options()) -> dict[str, int]:
    """Keep one way of giving the position. Degrees take precedence. In a header, "state" may mean anything."""
    in_meters = options.coordinates == "meters"
    choices = [("x", "y"), ("lon", "lat")] if in_meters else [("lon", "lat"), ("x", "y")]
    position = next((roles for roles in (*choices, ("latlon",), ("point",)) if index.keys() >= set(roles)), None)
    if position is None or not index.keys() & {"time", "node"}:
        return {}
    selected = {role: index[role] for role in (*position, "time", "date", "node", "z", "fix") if role in index}
    if options.columns and "state" in index:
        selected["state"] = index["state"]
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
    kind = replace(KIND, select=partial(_select, options=source.options))
    are_parts = any(file.parent != source.path or _SPARK_PART.match(file.name) for file in source.files)
    samples = Samples(source)
    paths = [source.path] if are_parts else source.files
    tables = [read_accounted(path, source, kind) for path in paths]
    degrees = set[bool]()
    for table, times in zip(tables, _times_of_all(source, tables)):
        degrees.add(_add_rows(table, times, kind, samples))
        if len(degrees) > 1:
            raise TraceError(table.path, 1, "found degrees and meters in one folder; use the same in all files")
    if not len(samples) and NO_FIX in source.counts:
        raise TraceError(source.path, None, 'found no row with a fix; if the positions are valid, use no_fix = "use"')
    movement = samples.movement(degrees=degrees.pop(), recorded=True)
    is_handwritten = not movement.projected and extent.is_handwritten(movement.trajectories)
    return movement.replace(open_ended=is_handwritten)


def _times_of_all(source: Source, tables: Sequence[Table]) -> list[np.ndarray]:
    """Return the times (s) of each table. With times of day, a file may begin on the day after the others."""
    times = list(map(_times, tables))
    if not all(own.is_clock for own in times):
        return [own.seconds for own in times]
    edges = [extreme.reduce(own.seconds, initial=math.nan) for own in times for extreme in (np.fmin, np.fmax)]
    offsets = day_offsets(source, np.array(edges), np.arange(len(times)).repeat(2).tolist())
    return [own.seconds + offset for own, offset in zip(times, offsets[::2])]


def _times(table: Table) -> Times:
    if not table.source.options.columns and _labels_points(table.columns):
        _drop_hosts(table)
    hosts = table.columns["node"].cells if "node" in table.columns else Cells()
    if "time" in table.columns:
        return read_moments(table, "time", hosts)
    _refuse_second_positions(table, hosts)
    return Times(np.full(len(table.lines), math.nan))


def _add_rows(table: Table, times: np.ndarray, kind: Kind, samples: Samples) -> bool:
    """Add a table's positions, and return whether they are in degrees."""
    source = table.source
    points, degrees = _points(table)
    is_gps_log = degrees and "node" in table.columns and not source.options.columns
    if is_gps_log and _take_turns(table.columns["node"], times, points):
        _drop_hosts(table)
    file_name = samples.begin(table.path)
    hosts = table.columns["node"].cells if "node" in table.columns else Cells([file_name] * len(times))
    if "node" not in table.columns:
        samples.declare(1, file_name, once=True)
    is_timed = ~np.isnan(times)
    is_placed = ~np.isnan(points[:, 0])
    if "fix" in table.columns and not source.options.no_fix:
        is_placed &= table.columns["fix"].where(lambda cell: cell.lower() not in _NO_FIX)
    is_absent = is_timed & _marks_absence(table, degrees)
    source.count("empty positions read as absences", is_absent.sum())
    if "state" in table.columns:
        is_down = is_timed & states.down_rows(table.columns["state"])
        source.count("rows of hosts that are down", is_down.sum())
        points[is_down] = math.nan
        is_absent |= is_down
    is_used = (is_timed & is_placed) | is_absent
    source.count(NO_FIX, (is_timed & ~is_used).sum())
    if "node" in table.columns and not is_timed.all():
        is_used |= is_placed & table.columns["node"].where(bool)
    if not source.options.columns and table.unused:
        _refuse_merged_hosts(table, kind, hosts, times, points)
    source.count(UNTIMED, (~is_timed & ~is_used).sum())
    table.columns.clear()  # frees their memory
    lines = np.asarray(table.lines)
    used_hosts = compress(hosts, is_used)
    for start in range(0, len(lines), BLOCK):
        rows = start + np.flatnonzero(is_used[start : start + BLOCK])
        samples.extend(lines[rows], islice(used_hosts, len(rows)), times[rows], points[rows])
    return degrees


def _labels_points(columns: Mapping[str, Column]) -> bool:
    """Return whether a column "id" or "name" labels the points of one track instead of hosts."""
    if not columns.keys() >= {"node", "time"} or not headings.name_in(columns["node"].heading, ("id", "name")):
        return False
    labels = Counter(columns["node"].given)
    return labels.total() == len(labels) and len(set(columns["time"].cells)) > 2


def _take_turns(labels: Column, times: np.ndarray, points: np.ndarray) -> bool:
    """Return whether each label goes on with the track of the one before, as the ids of a receiver's chips do."""
    has_shared_times = len(np.unique(times[:BLOCK])) < len(times[:BLOCK])
    if len(times) < _MIN_FIXES or has_shared_times or np.isnan(times + points[:, 0]).any():
        return False
    order = times.argsort()
    hosts = _numbered(labels.cells)[order]
    is_handover = np.diff(hosts) != 0
    if not 0 < is_handover.sum() == hosts.max() < len(times) / 2:
        return False
    pauses, steps = np.diff(times[order]), _steps(points[order, :2])
    return all(each[is_handover].max() <= 2 * np.median(each[~is_handover]) for each in (pauses, steps))


def _drop_hosts(table: Table) -> None:
    reading = f"the column {quote(table.columns.pop('node').heading)} is taken to label the points of one host"
    table.source.guess(reading, f"use {table.columns_key()} for hosts, or {table.columns_key({'node': '-'})}")


def _numbered(cells: Iterable[Hashable]) -> np.ndarray:
    """Return a number for each cell, from 0 in the order of their first appearance."""
    numbers = defaultdict[Hashable, int](count().__next__)
    return np.fromiter(map(numbers.__getitem__, cells), np.int32)


def _refuse_second_positions(table: Table, hosts: Cells) -> None:
    first_lines: dict[str, int] = {}
    for line, host in zip(table.lines, hosts):
        if host and first_lines.setdefault(host, line) != line:
            found = f"found a second position of host {quote(host)}, but no column of times"
            raise TraceError(table.path, line, f"{found}; give each host one row, or add times, or {_COLUMNS_HINT}")


def _refuse_merged_hosts(table: Table, kind: Kind, hosts: Cells, times: np.ndarray, points: np.ndarray) -> None:
    """Refuse a track that leaps to and fro, if an unused column divides it into far shorter ones."""
    rows = np.flatnonzero(_numbered(hosts) == 0) if "node" in table.columns else np.arange(len(times))
    rows = rows[~np.isnan(times[rows] + points[rows, 0])]
    rows = rows[times[rows].argsort(kind="stable")]
    track = points[rows, :2]
    length = _steps(track).sum()
    instants = len(np.unique(times[rows]))
    is_zigzag = len(rows) >= _MIN_ROWS and length > max(2, len(rows) / 20) * np.hypot(*np.ptp(track, axis=0))
    if not (is_zigzag or (length and 2 * instants <= len(rows))):
        return
    source = Source(table.path, table.source.files, table.source.options)
    for position, column in read_table(table.path, source, kind, lambda heading, cells: True).spare.items():
        groups = _numbered(_numbered(column.cells)[rows].tolist())
        order = groups.argsort(kind="stable")
        divided_length = _steps(track[order])[np.diff(groups[order]) == 0].sum()
        has_row_per_instant = instants * (groups.max() + 1) == len(rows) == len(set(zip(times[rows], groups)))
        has_long_groups = 2 * (groups.max() + 1) <= len(rows)
        if position in table.unused and (has_long_groups or has_row_per_instant) and 4 * divided_length < length:
            found = f"found a track that leaps to and fro, but {quote(column.heading)} seems to tell several apart"
            choices = (
                f"use {table.columns_key({position: 'node', 'node': '-'})}, or {table.columns_key()} to set it aside"
            )
            both = "give each host its own name, or " if "node" in table.columns else ""
            raise table.error(f"{found}; {both}{choices}")


def _steps(track: np.ndarray) -> np.ndarray:
    return np.asarray(np.hypot(*np.diff(track, axis=0).T))


def _marks_absence(table: Table, degrees: bool) -> np.ndarray:
    """Return whether each row has an empty position that means an absence. In a GPS log, it means no fix."""
    column = next(column for role, column in table.columns.items() if role in ("x", "lon", "point", "latlon"))
    is_gps_log = degrees and tuple(table.header[:2]) != WRITTEN_HEADINGS
    return np.zeros(len(table.lines), bool) if is_gps_log or column.is_complete else ~column.where(bool)


def _points(table: Table) -> tuple[np.ndarray, bool]:
    """Return x, y and any height of each row (k, 2 or 3), NaN where missing, and whether x and y are degrees."""
    columns = table.columns
    options = table.source.options
    points = np.full((len(table.lines), 3 if columns.keys() & {"z", "point", "latlon"} else 2), math.nan)
    degrees = bool(columns.keys() & {"lat", "latlon"}) or options.coordinates == "degrees"
    if degrees and options.coordinates == "meters":
        raise table.error(f"found both degrees and meters for the columns; {_COLUMNS_HINT}")
    if column := columns.get("point") or columns.get("latlon"):
        _read_wkt(column, points)
        degrees |= not options.coordinates and column.first.startswith("SRID=4326;")
        if "latlon" in columns:
            table.source.assume("points read with the latitude first")
            points[:, :2] = points[:, 1::-1]
        if not degrees:
            points *= METERS[table.unit(column, METERS, options.length_unit) or "m"]
    else:
        axes = ("lon", "lat") if "lat" in columns else ("x", "y")
        for axis, role in enumerate(axes):
            if degrees:
                points[:, axis] = _degrees(table, role, ("lon", "lat")[axis])
            else:
                points[:, axis] = table.measures(columns[role], METERS, options.length_unit)
        is_missing = np.isnan(points[:, :2])
        for axis, role in enumerate(axes):
            columns[role].refuse(is_missing[:, axis] & ~is_missing[:, 1 - axis], "expected a number")
        column = columns[axes[0]]
    if not (degrees or options.coordinates or options.length_unit or column.unit):
        _refuse_possible_degrees(column, points[:, :2], is_wkt="point" in columns)
        table.source.assumed_units["length_unit"] = "m"
    if "z" in columns:  # MTK loggers write "98.4 m"
        points[:, 2] = table.measures(columns["z"].without("mM"), METERS, options.length_unit)
    return points, degrees


def _refuse_possible_degrees(column: Column, points: np.ndarray, is_wkt: bool) -> None:
    """Refuse points that look like longitude and latitude, which GIS programs export as WKT, and rarely as x and y."""
    if not column.shapes or (np.abs(points) > (180, 90)).any():
        return
    points = points[~np.isnan(points).any(axis=1)]
    is_precise = (points != points.round(2)).any()
    is_small = 0 < np.ptp(points, axis=0).max() < _MIN_EXTENT
    if (is_precise or is_small) if is_wkt else (is_precise and is_small and np.abs(points[:, 1]).min() > 1):
        readings = 'coordinates = "degrees" for longitude and latitude, or "meters"'
        raise column.error(column.first, f"it can be read in two ways, so use {readings}")


def _degrees(table: Table, role: str, axis: str) -> np.ndarray:
    """Return longitudes or latitudes. Their hemisphere may be a suffix, or stand in the next column."""
    column = table.columns[role]
    positive, negative = _HEMISPHERES[axis]
    values = table.measures(column.without(f"{positive}{negative}°"), headings.DEGREES)
    if not column.unit and np.fmax.reduce(np.abs(values), initial=0.0) > _MIN_SCALED:
        keys = [
            table.columns_key({name: f"{name}_{unit}" for name in ("lat", "lon", "x", "y")})
            for unit in ("e7", "semicircles")
        ]
        raise column.error(column.first, f"use {keys[0]} for degrees times 10^7, or {keys[1]} for Garmin's unit")
    is_negative = table.columns.get(f"{role}_sign", column).where(lambda cell: cell.endswith(negative))
    return np.where(is_negative, -np.abs(values), values)


def _read_wkt(column: Column, points: np.ndarray) -> None:
    """Fill in `points` from a column of well-known text."""
    import shapely  # slow to import

    texts = [cell.rpartition(";")[2] for cell in column.cells]  # PostGIS adds SRID=4326;
    shapes = shapely.from_wkt(np.array(texts, dtype=object), on_invalid="ignore")
    is_point = shapely.get_type_id(shapes) == shapely.GeometryType.POINT
    column.parsed(np.where(is_point, 0.0, math.nan), "expected a point such as POINT(11.575 48.137)")
    coordinates, rows = shapely.get_coordinates(shapes, include_z=True, return_index=True)
    points[rows] = coordinates
