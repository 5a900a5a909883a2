"""Tables with one position per row, as CSV (RFC 4180) or Parquet: docs/formats/csv.md."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate, chain
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.mobility.io import marks, parquetfooter, parquetpages
from roamcast.mobility.io.base import Files, Format, Head, Holds, Match, Source, Target
from roamcast.mobility.io.options import METERS, SECONDS, Options
from roamcast.mobility.io.samples import MOST_NAME, MOST_SAMPLES, RECORDED, Samples
from roamcast.mobility.io.sampling import extent, present_at, segments
from roamcast.mobility.io.textfile import (
    ALWAYS_UNPACKED,
    MOST_BYTES,
    MOST_RATIO,
    NotUnderstood,
    TraceError,
    open_bytes,
    read_lines,
)
from roamcast.mobility.io.unread import Unread
from roamcast.mobility.io.values import Thousands, is_number, number, quoted
from roamcast.mobility.movement import Movement

_HEADINGS = {
    "time": "time t timestamp datetime",
    "date": "date",
    "node": "node host id name node_id nodeid host_id user device vehicle",
    "x": "x",
    "y": "y",
    "z": "z alt altitude ele elevation height",
    "lat": "lat latitude",
    "lon": "lon lng long longitude",
}
_ROLES = {heading: role for role, headings in _HEADINGS.items() for heading in headings.split()}
_AXES = {"lon": "x", "lat": "y"}
_DEGREES = {"deg": 1.0, "degrees": 1.0}
_FACTORS = SECONDS | METERS | _DEGREES
_KNOWN = "|".join(_FACTORS)
_UNIT = re.compile(rf"(\w+) ?[(\[](\w+)[)\]]|(\w+)_({_KNOWN})|(.+)[(\[]({_KNOWN})[)\]]")
_NAME_THEM = 'name them in order, such as columns = "node,time,x,y" or "time,-,lat,lon" (- skips one)'
_PLAIN_SUMO = "if SUMO wrote this, containers become hosts, and a person and a car with one id are one; prefer its XML"
_MOST_ROW, _MOST_COLUMNS = 1 << 16, 1000
_MOST_FOOTER = 16 << 20  # bytes of a Parquet footer
_COARSE = {"float": 1 << 23, "halffloat": 1}  # from here on, such a float is too coarse: a whole number, or 3 digits
Rows = Iterator[tuple[int, Sequence[str]]]  # the line or row number, and the cells


def _heading(cell: str) -> tuple[str | None, str | None]:
    """The role and the unit that a heading such as `x_km` or `Time (ms)` states."""
    name = cell.strip(' "').lower()
    if not (match := _UNIT.fullmatch(name)):
        return _ROLES.get(name), None
    name, unit = filter(None, match.groups())
    mega = re.search(r"[_(\[](M[ms])[)\]]?$", cell.strip(' "'))  # not milli, so it keeps its case and is refused
    return _ROLES.get(name.strip()), mega[1] if mega else unit


def _complete(headings: Sequence[str]) -> bool:
    roles = {_heading(cell)[0] for cell in headings}
    return roles >= {"time", "x", "y"} or roles >= {"time", "lat", "lon"}


class _Layout:
    """What the columns of one file mean, from its first row and the options. Raises TraceError."""

    def __init__(self, path: Path, line: int, first: Sequence[str], options: Options, unread: Unread) -> None:
        self._error = partial(TraceError, path, line)
        headings = options.columns.split(",") if options.columns else first
        if not _complete(headings):
            raise self._error(f"found no columns named time, x and y, or time, lat and lon; {_NAME_THEM}")
        self.width = len(headings)
        if self.width != len(first):
            raise self._error(f"found {len(first)} columns, but the option names {self.width}; {_NAME_THEM}")
        self.at: dict[str, int] = {}
        self.notes: list[str] = []
        self.unstated: set[str] = set()  # "times" and "lengths", if a heading lacks their unit
        self._stated: dict[str, str | None] = {}
        for column, cell in enumerate(headings):
            role, unit = _heading(cell)
            if role in self.at or role is None and options.columns and cell.strip() != "-":
                raise self._error(f"found {'a second' if role else 'an unknown'} column {quoted(cell)}; {_NAME_THEM}")
            if role:
                self.at[role], self._stated[role] = column, unit or _heading(first[column])[1]
            elif not options.columns:
                unread.add(path, line, "column", cell)
        geographic = bool(self.at.keys() & {"lat", "lon"})
        if geographic and (self.at.keys() & {"x", "y"} or options.coordinates == "meters"):
            raise self._error(f"found both degrees and meters for the columns; {_NAME_THEM}")
        self.degrees = geographic or options.coordinates == "degrees"
        east, north = ("lon", "lat") if geographic else ("x", "y")
        self.x, self.y, self.z = self.at[east], self.at[north], self.at.get("z")
        plane = (_DEGREES, None) if self.degrees else (METERS, options.length_unit)
        self.x_unit, self.y_unit = self._unit(east, *plane), self._unit(north, *plane)
        self.z_unit = self._unit("z", METERS, options.length_unit)
        self.elevations = self.z is not None and headings[self.z].strip().casefold().startswith(("alt", "ele"))
        self.time_unit = self._unit("time", SECONDS, options.time_unit)
        self.header = not options.columns or any(first[k].strip() for k in (self.x, self.y))
        self.header &= not any(is_number(first[k]) for k in (self.x, self.y))
        self.header &= not is_number(first[self.at["time"]]) and not re.search(r"\d:\d\d", first[self.at["time"]])
        if self.header:
            self.notes += self._overruled(first)
            for role, column in self.at.items():
                named, unit = _heading(first[column])
                if first[column].strip() and (not named or unit and role in ("node", "date")):
                    unread.add(path, line, "heading", first[column])
        elif line:  # row 0 is Parquet's names
            self.notes += marks.numbered(line, first)
        if not options.columns and self.z is not None and "height" in first[self.z].lower():
            self.notes.append(
                f"the column {quoted(first[self.z])} is read as z; if it is the size of a body or a box, skip it with "
                "columns"
            )
        if {"id", "lane", "edge"} <= set(first):
            self.notes.append(_PLAIN_SUMO)
        if self.degrees and not geographic and _heading(first[self.x])[0] not in _AXES:
            self.notes.append("x is read as longitude and y as latitude; name them lon and lat to state their order")
        if self.z is not None and options.length_unit == "km" and _heading(headings[self.z])[1] is None:
            self.notes.append("length_unit makes heights km, too; if they are m, state the units in the headings")

    def _overruled(self, first: Sequence[str]) -> Iterator[str]:
        """Notes on columns that the option names differently from their headings."""
        for role, column in self.at.items():
            named, unit = _heading(first[column])
            stated = self._stated[role] or ("degrees" if self.degrees and role in ("x", "y", *_AXES) else None)
            found = f"column {column + 1} has the heading {quoted(first[column])}, but is read"
            if named and _AXES.get(named, named) != _AXES.get(role, role):
                yield f"{found} as {role}; see columns"
            elif named in _AXES and not self.degrees:
                yield f"{found} as a length; call it {named} in columns if it has degrees"
            elif unit and stated and _FACTORS.get(unit) != _FACTORS.get(stated):
                yield f"{found} in {stated}; see columns"

    def _unit(self, role: str, units: dict[str, float], option: str | None) -> float:
        stated = self._stated.get(role)
        allowed = [option] if option else list(units)
        if stated and stated not in allowed:
            raise self._error(f"found {role} in {quoted(stated)}; expected {' or '.join(allowed)}")
        if not stated and role in self.at and units is not _DEGREES:
            self.unstated.add("times" if role == "time" else "lengths")
        if unit := stated or option:
            self._stated[role] = unit
            return units[unit]
        return 1.0


def _read(rows_of: Callable[[Path, Samples, Options], Rows], source: Source) -> Movement:
    samples, degrees = Samples(source), set[bool]()
    seen, shared, empty = set[str](), set[str](), list[str]()
    source.stated.update(("times", "lengths"))
    for path in source.files:
        rows = rows_of(path, samples, source.options)
        first = next(rows, None)
        if first is None:
            raise NotUnderstood(path, None, "found no row; expected a table with one position per row")
        layout = _Layout(path, *first, source.options, source.unread)
        source.stated.difference_update(layout.unstated)
        degrees.add(layout.degrees)
        if len(degrees) > 1:
            raise TraceError(path, first[0], "found degrees and meters in one folder; use the same in all files")
        host = samples.begin(path)
        if "node" not in layout.at:
            samples.declare(first[0], host, once=True)
            layout.notes.append("without a column named node, each file is one host, named after the file")
        samples.notes += layout.notes
        hosts = _take(path, rows if layout.header or first[0] == 0 else chain([first], rows), layout, host, samples)
        shared |= hosts & seen
        seen |= hosts
        if not hosts and "node" in layout.at:
            empty.append(path.name)
    if empty:
        samples.notes.append(f"files without rows add no host ({len(empty)}, the first: {quoted(empty[0])})")
    if shared:
        samples.notes.append(f"a name in several files is one host ({len(shared)}, such as {quoted(min(shared))})")
    samples.notes = list(dict.fromkeys(samples.notes))
    return samples.movement(degrees=degrees.pop())


def _take(path: Path, rows: Rows, layout: _Layout, host: str, samples: Samples) -> set[str]:
    """Add the rows of one file, and return their hosts."""
    hosts, empty = set(), False
    thousands = Thousands({at: str(at + 1) for role, at in layout.at.items() if role not in ("node", "date")})
    node, date, clock = layout.at.get("node"), layout.at.get("date"), layout.at["time"]
    samples.time_unit, samples.elevations = layout.time_unit, layout.elevations
    for line, cells in rows:
        if len(cells) != layout.width:
            raise TraceError(path, line, f"found {len(cells)} columns; expected {layout.width}, as in the first row")
        if node is not None:
            host = cells[node].strip()
        hosts.add(host)
        thousands.watch(cells)
        when = cells[clock] if date is None else f"{cells[date].replace('/', '-')}T{cells[clock]}"
        time = samples.timestamps.read(path, line, when) if ":" in when else number(path, line, when, layout.time_unit)
        x, y, z = cells[layout.x], cells[layout.y], "" if layout.z is None else cells[layout.z]
        if x or y:
            east, north = number(path, line, x, layout.x_unit), number(path, line, y, layout.y_unit)
            samples.add(line, host, time, east, north, number(path, line, z, layout.z_unit) if z else None)
        else:
            samples.leave(line, host, time)
            empty = True
            if z:
                samples.unread.add(path, line, "height", z)
    samples.notes += thousands.notes()
    if empty:
        samples.notes.append("after a row with empty coordinates, its host is down until its next position")
    return hosts


def _separator(line: str) -> str:
    return next((sign for sign in ";\t,|" if sign in line), " ")


def _restating(options: Options) -> re.Pattern[str] | None:
    """A comment that names the columns and units as the options do. A column that they skip may have any name."""
    cells = []
    for cell in options.columns.split(",") if options.columns else ():
        role, unit = _heading(cell)
        names = "|".join(_HEADINGS[role].split()) if role else r"\w+"
        if role == "time":
            unit = unit or options.time_unit or "s"
        elif role == "z" or role in ("x", "y") and options.coordinates != "degrees":
            unit = unit or options.length_unit or "m"
        cells.append(f"(?:{names})" + (rf"(?:_{unit}| ?[(\[]{unit}[)\]])?" if unit else ""))
    return re.compile(r"[\s,;|]+".join(cells), re.IGNORECASE) if cells else None


def _csv_rows(path: Path, samples: Samples, options: Options) -> Rows:
    separator, usual = "", _restating(options)
    for line, text in enumerate(read_lines(path, samples.notes), 1):
        if not text.strip() or text.lstrip().startswith("#"):
            samples.unread.comment(path, line, text, usual)
            continue
        if len(text) > _MOST_ROW:
            raise TraceError(path, line, f"found a row of more than {_MOST_ROW} characters; give one position per row")
        separator = separator or _separator(text)
        if '"' not in text:
            yield line, text.split(None if separator == " " else separator)
            continue
        try:
            yield line, next(csv.reader([text.strip(" ")], delimiter=separator, skipinitialspace=True, strict=True))
        except csv.Error:
            raise NotUnderstood(path, line, "found unmatched quotes; close them within the line") from None


def _recognize_csv(head: Head) -> Match:
    if not head.lines or head.tags or head.lines[0][0] in "{[$":
        return Match.NO
    separator = _separator(head.lines[0])
    rows = [line.split(None if separator == " " else separator) for line in head.lines]
    if _complete(rows[0]):
        return Match.SURE
    numbers = sum(is_number(cell.strip(' "')) for cell in rows[-1])
    return Match.MAYBE if numbers >= 2 and len(rows[0]) >= 3 and len(set(map(len, rows))) == 1 else Match.NO


def _parquet_rows(path: Path, samples: Samples, options: Options) -> Rows:
    """The names as row 0, then the cells as text, which keeps every digit and lets both formats share one reader."""
    import pyarrow as pa  # slow to import
    import pyarrow.parquet as pq

    with open_bytes(path) as stream:
        data = stream.read()
    if b"\0PAR1PAR1" in data:  # pyarrow would read the rows of the first file by the footer of the last
        raise TraceError(path, None, "found several Parquet files joined into one; give a folder that holds them")
    try:
        meta = pq.read_metadata(pa.BufferReader(data))
        _check_parquet(path, data, meta)
        schema = meta.schema.to_arrow_schema()
        if any(
            pa.types.is_nested(t) or pa.types.is_duration(t) or pa.types.is_fixed_size_binary(t) for t in schema.types
        ):
            raise TraceError(path, None, "found a column that is not numbers, text or timestamps; convert or remove it")
        for kind, name in parquetfooter.remarks(meta, schema):
            samples.unread.add(path, 0, kind, name)
        yield 0, schema.names
        file = pq.ParquetFile(pa.BufferReader(data), read_dictionary=schema.names, page_checksum_verification=True)
        layout = _Layout(path, 0, schema.names, options, Unread())
        batches, degrees = _batches(path, file), [layout.x, layout.y] if layout.degrees else []
        yield from enumerate(chain.from_iterable(_batch_rows(batch, samples, degrees) for batch in batches), 1)
    except (pa.ArrowException, OSError, ValueError, LookupError, TypeError):
        raise NotUnderstood(path, None, "not a Parquet file, or a damaged one; create it again") from None


def _batches(path: Path, file: Any) -> Iterator[Any]:
    """The rows in batches. Raises TraceError if they contradict the footer."""
    left = file.metadata.num_rows
    for k in range(file.num_row_groups):
        for batch in file.iter_batches(2048, [k], use_threads=False):
            if found := parquetfooter.contradiction(file.metadata, k, batch):
                raise TraceError(path, None, f"found {found}, so it is damaged; create it again")
            left -= len(batch)
            yield batch
    if left:
        raise TraceError(path, None, "found more or fewer rows than the file states, so it is damaged; create it again")


def _batch_rows(batch: Any, samples: Samples, degrees: list[int]) -> Iterator[tuple[str, ...]]:
    """The rows of a batch, and a note for short floats that are too large to hold fractions, as Unix times are."""
    for k, (name, column) in enumerate(zip(batch.schema.names, batch.columns)):
        least = _COARSE.get(str(column.type))
        if least and k in degrees:
            least = 1  # degrees lose up to a meter
        if least and any(abs(value or 0) >= least for value in column.to_pylist()):
            found = f"the column {quoted(name)} has floats of {column.type.bit_width} bits"
            samples.note(f"{found}, which round numbers this large; save it with 64")
    return zip(*map(_cells, batch.columns))


def _check_parquet(path: Path, data: bytes, meta: Any) -> None:
    """Refuse a table that cannot be unpacked within the bounds."""
    if parquetpages.footer_size(data) > _MOST_FOOTER:
        raise TraceError(path, None, f"found a footer of over {_MOST_FOOTER >> 20} MB; save it with larger row groups")
    groups, chunks = list(map(meta.row_group, range(meta.num_row_groups))), parquetpages.chunks(data)
    most = min(MOST_BYTES, max(ALWAYS_UNPACKED, MOST_RATIO * len(data)))
    if (
        sum(group.num_rows for group in groups) > min(MOST_SAMPLES, most // 8)
        or meta.num_columns > _MOST_COLUMNS
        or any(size > most for size in accumulate(parquetpages.sizes(data, chunks)))
    ):
        raise TraceError(path, None, "the table is too large when unpacked; split it, or save it as CSV")
    if any(chunk.delta_text for chunk in chunks):  # pyarrow cannot read these as a dictionary
        raise TraceError(path, None, "found delta-encoded text; save the table with dictionary encoding, or as CSV")


def _text(value: object) -> str:
    """Some writers, such as Impala, store text as bytes."""
    return value.decode(errors="backslashreplace") if isinstance(value, bytes) else str(value)


def _cells(column: Any) -> list[str]:
    if getattr(column.type, "tz", None):  # stored in UTC; as local time, the offset would lose its seconds
        instants = column.view(f"timestamp[{column.type.unit}]").cast("string")
        return [f"{cell}Z" if cell else "" for cell in instants.to_pylist()]
    if not hasattr(column, "dictionary"):
        return [cell or "" for cell in column.cast("string").to_pylist()]
    indices = column.indices.to_pylist()  # a long text that many rows repeat is unpacked only once
    texts = {k: "" if k is None else _text(column.dictionary[k].as_py()) for k in set(indices)}
    return [texts[k] for k in indices]


def _table(movement: Movement) -> tuple[list[str], list[tuple[object, ...]]]:
    """Headings and rows. Every host has rows at the first and last time; one without a position marks an absence."""
    origin, (first, last) = movement.origin, extent(movement)
    axes = (["lat", "lon", "alt_m"] if origin else ["x_m", "y_m", "z_m"])[: movement.dimensions]
    rows: list[tuple[object, ...]] = []
    for name, way in zip(movement.names, movement.trajectories):
        parts = list(segments(way, first, last)) or [(np.array([first]), way.points[:1])]
        gone = (name, *[None] * len(axes))
        if parts[0][0][0] > first:
            rows.append((first, *gone))
        for times, points in parts:
            if origin:
                points = np.column_stack((origin.to_degrees(points), points[:, 2:]))
            rows += [(time, name, *point) for time, point in zip(times.tolist(), points.tolist())]
            if not present_at(way, times[-1:])[0]:
                rows.append((float(times[-1]), *gone))
        if parts[-1][0][-1] < last:
            rows.append((last, *gone))
    return ["time_s", "node", *axes], rows


def _write_csv(movement: Movement, target: Target) -> Files:
    headings, rows = _table(movement)
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([headings, *rows])
    return {target.path: text.getvalue()}


def _write_parquet(movement: Movement, target: Target) -> Files:
    import pyarrow as pa  # slow to import
    import pyarrow.parquet as pq

    headings, rows = _table(movement)
    data = io.BytesIO()
    pq.write_table(pa.table(dict(zip(headings, zip(*rows)))), data, write_page_checksum=True)
    return {target.path: data.getvalue()}


CSV = Format(
    name="csv",
    title="a CSV table",
    endings=(".csv",),
    recognize=_recognize_csv,
    read=partial(_read, _csv_rows),
    write=_write_csv,
    holds=Holds(names=rf"(?! )[\w -~]{{1,{MOST_NAME}}}(?<! )", heights=True, absences="any", degrees="if known"),
    options=(*RECORDED, "columns", "time_unit", "length_unit", "coordinates"),
    asks_absent=True,
    folder=True,
)
PARQUET = replace(
    CSV,
    name="parquet",
    title="a Parquet table",
    endings=(".parquet",),
    recognize=lambda head: Match.SURE if head.data.startswith(b"PAR1") else Match.NO,
    read=partial(_read, _parquet_rows),
    write=_write_parquet,
)
