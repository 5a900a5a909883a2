"""A log of publications, which workload.log replays: a table with `time`, `host` and a column for each attribute.

    time,host,kind,value,door:text
    12.5,ann,temp,21.5,
    13,3,door,,7

An empty cell is a missing attribute. A column's type (number, boolean or text) is inferred from its cells, or declared
as `NAME:number`, `NAME:truth` or `NAME:text`. An undeclared column that mixes numbers and text is refused, because a
numeric filter never matches text. The strings of a Parquet file or a JSON list are text, and so are codes such as 007.

JSON rows with an object `event` have the keys of `_JsonRow` instead. `fleet collect` writes these.
The ONE's message files are recognized by their content.
"""

import json
import math
import os
import re
from array import array
from collections.abc import Mapping, Sequence
from functools import lru_cache, partial
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import Field, ValidationError

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import TraceError
from roamcast.mobility.io.base import Head, Source
from roamcast.mobility.io.jsonfile import read_json
from roamcast.mobility.io.tables import delimited, headings
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.column import MISSING, Cells, Column, is_numeric
from roamcast.mobility.io.tables.containers import Container, check_length, container_of
from roamcast.mobility.io.tables.table import SKIPPED, Kind, Table
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME, Times, read_moments, takes_dates
from roamcast.node.schema.strict_parsing import loses_precision
from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.hosts import Naming, NamingArguments
from roamcast.topologies.scenario.inputs import clock, ns2_traffic, one_messages
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema.base import NotNegative, Section
from roamcast.topologies.scenario.schema.workload import DESTINATION, MAX_PAYLOAD, LogOptions
from roamcast.util.checksums import stamp

MAX_ROWS = 2_000_000
TYPES = ("text", "number", "truth")
_TRUTH = {"true": True, "false": False}
_MAX_DIGITS = 400  # longer numbers are infinite, and int() refuses some
_INDEX = re.compile(r"Unnamed: \d+|__index_level_\d+__")  # the headings that pandas gives its index
_CODE = re.compile(r"\+\d{7,}|\d+E\d+|\d\d+e\d+")  # a telephone number, or an exponent as no program writes it
_CODE_HEADINGS = {"version", "firmware", "release", "revision", "code", "phone"}
_NEEDLESS_SIGN_OR_ZERO = re.compile(r"^\+|\.\d+0$")
_EXAMPLE = "time,host,kind,value"

type Value = str | int | float | bool
type Attributes = Mapping[str, Value]


class Publication(NamedTuple):
    """One row: the time (s) since the start of the run, the publisher's id and the attributes."""

    time: float
    host: int
    event: Attributes
    payload: int = 0  # bytes; a run cuts it to MAX_PAYLOAD
    lifetime: float | None = None  # this and the following are as in [[workload.publish]]
    retain: bool | str = False
    clear: bool = False
    destination: int | None = None  # the host that subscribes to this message without a table


class Log(NamedTuple):
    """The content of a log."""

    rows: Sequence[Publication]  # sorted by time, and then by line
    start: float = 0.0  # s: the log's own time at which the run begins
    notes: Sequence[str] = ()  # what was read, assumed and skipped
    warnings: Sequence[Diagnostic] = ()
    stored_start: float = 0.0  # log_options.start in a run's copy of the scenario


class _JsonRow(Section):
    time: NotNegative | str
    host: str | int
    event: dict[str, bool | int | float | str]
    payload: int = Field(0, ge=0, le=MAX_PAYLOAD)
    lifetime: float | None = None
    retain: bool | str = False
    clear: bool = False


def read(
    path: Path,
    naming: Naming,
    options: LogOptions | None = None,
    axis: clock.Axis = clock.Axis(),
    filters: str = "",
    is_generated: bool = False,
) -> Log:
    """Read a log. Raises InputError.

    filters: the text of the scenario's filters. An attribute takes their letter case.
    is_generated: whether the scenario is a run's copy.
    """
    is_run_copy = is_generated and path.stem == "publications"
    try:
        return _read(path, naming.arguments, options or LogOptions(), axis, filters, is_run_copy, stamp(path))
    except TraceError as error:
        raise InputError.of_file(error, "workload.log_options") from None


def format_of(path: Path) -> str:
    """Return "csv", "jsonl" or, for a message file of The ONE, "events"."""
    if os.path.isdir(path):
        return "csv"
    if re.match(r'(\s*\{.*|\s*\[\s*\{[\s\S]*)"event"\s*:\s*\{', Head(path).text):
        return "jsonl"
    return "events" if one_messages.is_message_file(path) else "csv"


@lru_cache(maxsize=4)
def _read(
    path: Path,
    hosts: NamingArguments,
    options: LogOptions,
    axis: clock.Axis,
    filters: str,
    is_run_copy: bool,
    file_stamp: object,
) -> Log:
    naming = Naming(*hosts)
    format = format_of(path)
    if ns2_traffic.is_traffic_file(path):
        raise InputError(f"{show(path.name)}, an ns-2 traffic file", "give it as workload.flows")
    source = Source(path, (path,), options.for_table())
    if format == "events":
        rows = _read_messages(path, naming)
        extent = clock.Extent(0.0, 0.0, is_dated=False, is_clock=False)
        given = _start_of_messages(rows, axis) if options.start is None else options.start
        start = stored_start = clock.place(extent, clock.Axis(), "", given).start
    else:
        if format == "jsonl":
            times, rows = _read_json_lines(source, naming)
        else:
            read_rows = partial(_read_table, naming=naming, filters=filters)
            source, times, rows = source.read_stored(read_rows) if is_run_copy else read_rows(source)
        first, last = (float(times.seconds.min()), float(times.seconds.max())) if rows else (0.0, 0.0)
        extent = clock.Extent(first, last, times.is_dated, times.is_clock)
        start, guesses = clock.place(extent, axis, "workload.log_options.start", options.start)
        stored_start = clock.stored_start(extent, start)
        source.warnings.extend(guesses)
    if start:
        shifted = [row._replace(time=round(row.time - start, 6)) for row in rows if row.time >= start]
        source.count("rows before the run skipped", len(rows) - len(shifted))
        rows = shifted
    return Log(tuple(sorted(rows, key=lambda row: row.time)), start, source.phrases(), source.warnings, stored_start)


def _start_of_messages(rows: Sequence[Publication], axis: clock.Axis) -> float:
    """Return the time (s) of The ONE's messages at which the run begins. They share the clock of its contacts."""
    lack_dates = axis.zero >= MIN_UNIX_TIME and all(row.time < MIN_UNIX_TIME for row in rows)
    return axis.start - axis.zero if lack_dates else axis.start


def _read_messages(path: Path, naming: Naming) -> list[Publication]:
    return [
        Publication(time, source, {DESTINATION: destination, "id": message_id}, size, destination=destination)
        for time, message_id, source, destination, size in one_messages.read(path, naming)
    ]


def _read_json_lines(source: Source, naming: Naming) -> tuple[Times, list[Publication]]:
    check_length(source.path, MAX_ROWS)
    texts = delimited.lines_of(source.path, source.options.encoding)
    if container_of(Head(source.path)) == "json":
        texts = map(json.dumps, read_json(source.path, source.options.encoding))
    rows = {line: _parse_json_row(line, text) for line, text in enumerate(texts, 1) if text.strip()}
    lines = array("I", rows)
    column = Column(source.path, "time", None, Cells(str(row.time).replace("\0", "") for row in rows.values()), lines)
    hosts = [naming.host_in_line(str(row.host), line) for line, row in rows.items()]
    times = _read_times(Table(source.path, source, Container(source, KIND.is_header), {"time": column}, lines), hosts)
    publications = []
    for row, time, host in zip(rows.values(), times.seconds.tolist(), hosts):
        fields: dict[str, Any] = {**dict(row), "time": time, "host": host}
        publications.append(Publication(**fields))
    return times, publications


def _parse_json_row(line: int, text: str) -> _JsonRow:
    try:
        return _JsonRow.model_validate_json(text)
    except ValidationError as error:
        first = error.errors()[0]
        problem = ": ".join([*map(str, first["loc"][:2]), first["msg"]])
        example = '{"time": 12.5, "host": 0, "event": {"kind": "temp"}, "payload": 100}'
        raise InputError(f"an error in line {line} ({problem})", f"expected a line such as {example}") from None


def _select(index: dict[str, int], cells: Sequence[str]) -> dict[str, int]:
    """Return the time, the host, and each other column with a heading, whose role is its number."""
    if not index.keys() >= {"time", "host"}:
        return {}
    named = [column for column, cell in enumerate(cells) if cell not in ("", SKIPPED) and not _INDEX.fullmatch(cell)]
    return index | {str(column): column for column in named if column not in index.values()}


KIND = Kind(
    roles=headings.roles_by_heading(
        {
            "time": f"time timenumber {headings.TIME_HEADINGS}",
            "date": headings.DATE_HEADINGS,
            "host": f"host hosttext hostnumber publisher {headings.HOST_HEADINGS}",
        }
    ),
    select=_select,
    missing="named time and host",
    hint=f"expected a header such as {_EXAMPLE}",
    may_have_totals=False,
    max_rows=MAX_ROWS,
)


def _read_table(source: Source, naming: Naming, filters: str) -> tuple[Source, Times, list[Publication]]:
    table = read_accounted(source.path, source, KIND, naming.find)
    columns = table.columns
    if "date" in columns and not takes_dates(columns["time"], columns["date"], source.options.time_format):
        columns["date attribute"] = columns.pop("date")
    attribute_columns = [column for role, column in columns.items() if role not in ("time", "date", "host")]
    attributes = read_attributes(table, attribute_columns, filters)
    ids: dict[str, int] = {}
    for line, name in zip(table.lines, columns["host"].cells):
        if name not in ids:
            ids[name] = naming.host_in_line(name, line)
    hosts = [ids[name] for name in columns["host"].cells]
    times = _read_times(table, hosts)
    publications = []
    for line, time, host, *values in zip(table.lines, times.seconds.tolist(), hosts, *attributes.values()):
        event = {name: value for name, value in zip(attributes, values) if value is not None}
        if not event:
            raise InputError(f"no attribute in line {line}", "an event needs at least one")
        publications.append(Publication(time, host, event))
    return source, times, publications


def _read_times(table: Table, hosts: Sequence[int]) -> Times:
    times = read_moments(table, "time", hosts)
    column = table.columns["time"]
    column.refuse(column.require(times.seconds) < 0, "expected a time of 0 or more")
    return times


def read_attributes(table: Table, columns: Sequence[Column], filters: str) -> dict[str, Sequence[Value | None]]:
    """Return each column's values by attribute, with None for an empty cell. Raises InputError or TraceError."""
    if not columns:
        raise InputError("no attribute column", f"expected a header such as {_EXAMPLE}")
    declared = [_parse_heading(column.heading) for column in columns]
    filter_words = set(re.findall(r"\w+", re.sub(r'"[^"]*"', " ", filters)))
    unmatched_words = sorted(filter_words - {name for name, _ in declared})
    spellings = {word.casefold(): word for word in unmatched_words}
    attributes = {}
    descriptions = []
    for column, (name, kind) in zip(columns, declared):
        if name not in filter_words:
            name = spellings.pop(name.casefold(), name)
        if name in attributes:
            raise InputError(f"the column {show(name)} twice", "give each column once")
        kind = kind or _infer_type(name, column, filters)
        attributes[name] = _parse_column(table, column, name, kind)
        descriptions.append(f"{show(name)} ({kind})")
    table.source.assume(f"attributes {', '.join(descriptions)}")
    return attributes


def _parse_heading(heading: str) -> tuple[str, str | None]:
    """Return the name of an attribute and its declared type, if any."""
    name, colon, kind = (part.strip() for part in heading.rpartition(":"))
    if not colon:
        return heading, None
    if kind.lower() not in TYPES or not name:
        types = ", ".join(f":{kind}" for kind in TYPES)
        raise InputError(f"the column {show(heading)}", f"expected one of {types} after the name, or nothing")
    return name, kind.lower()


def has_leading_zeros(column: Column) -> bool:
    """Return whether a column has codes such as 007, which a number would change."""
    is_whole = not column.types and all(map(str.isdecimal, column.shapes))
    return is_whole and any(len(shape) > 1 and shape[0] == "0" for shape in column.shapes)


def _has_codes(name: str, column: Column, filters: str) -> bool:
    """Return whether cells only look like numbers, which would change them. A filter that compares them decides."""
    if column.types or re.search(rf"\b{re.escape(name)}\s*[<>=!]+\s*[-+.\d]", filters):
        return False
    if any(map(_CODE.fullmatch, column.shapes)):
        return True
    is_compared_as_text = re.search(rf'\b{re.escape(name)}\s*[=!]+\s*"', filters)
    is_label = is_compared_as_text or headings.words_in(name) & _CODE_HEADINGS
    return bool(is_label) and any(map(_NEEDLESS_SIGN_OR_ZERO.search, column.shapes))


def _infer_type(name: str, column: Column, filters: str) -> str:
    if not column.shapes or column.types == {str} or has_leading_zeros(column) or _has_codes(name, column, filters):
        return "text"
    if str in column.types:
        raise InputError(
            f"text and other values in the column {show(name)}", f"call it {name}:text or {name}:number, or correct it"
        )
    if all(cell.lower() in _TRUTH for cell in column.given):
        return "truth"
    if column.marks or all(map(is_numeric, column.given)):
        return "number"
    if any(map(is_numeric, column.given)):
        cell = next(cell for cell in column.given if not is_numeric(cell))
        raise column.error(cell, f"the column has numbers elsewhere, so call it {name}:text, or correct that cell")
    return "text"


def _parse_column(table: Table, column: Column, name: str, kind: str) -> Sequence[Value | None]:
    if kind == "text":
        return [cell or None for cell in column.cells]
    table.source.count("cells such as NA read as empty", column.where(lambda cell: cell and cell in MISSING).sum())
    if kind == "number":
        return [_parse_number(column, row, name, text) for row, text in enumerate(table.plain_numbers(column))]
    for cell in column.given:
        if cell.lower() not in _TRUTH:
            raise column.error(cell, "expected true or false")
    return [_TRUTH.get(cell.lower()) for cell in column.cells]


def _parse_number(column: Column, row: int, name: str, text: str) -> int | float | None:
    if text == "nan":
        return None
    if text.lstrip("+-").isdecimal() and len(text) < _MAX_DIGITS:
        return int(text)
    if loses_precision(text) or not math.isfinite(float(text)):
        raise column.error_in(row, f"it has more digits than a number can hold, so call the column {name}:text")
    return float(text)
