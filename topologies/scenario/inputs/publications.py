"""A log of publications, CSV: `time`, `host` and a column for each attribute; replayed by workload.log.

    time,host,kind,value,door:text
    12.5,ann,temp,21.5,
    13,3,door,,7

An empty cell is a missing attribute. A column's type (number, boolean or text) is inferred from its cells, or declared
as `NAME:number`, `NAME:truth` or `NAME:text`. An undeclared column that mixes numbers and text is refused, because a
numeric filter never matches text.

A file named *.jsonl has a JSON object per line instead, with the keys of `_JsonRow`. `fleet collect` writes these.
The ONE's message files are recognized by their content.
"""

from __future__ import annotations

import csv
import math
import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from pydantic import Field, ValidationError

from roamcast.node.schema.strict_parsing import loses_precision
from roamcast.topologies.scenario.errors import InputError, show
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs import ns2_traffic, one_messages
from roamcast.topologies.scenario.schema.base import NotNegative, Section
from roamcast.topologies.scenario.schema.workload import DESTINATION, MAX_PAYLOAD

MAX_BYTES = 256 << 20
MAX_ROWS = 2_000_000
TYPES = ("text", "number", "truth")
_NUMBER = re.compile(r"[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?", re.ASCII)

Attributes = Mapping[str, str | int | float | bool]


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


class _JsonRow(Section):
    time: NotNegative
    host: str | int
    event: dict[str, bool | int | float | str]
    payload: int = Field(0, ge=0, le=MAX_PAYLOAD)
    lifetime: float | None = None
    retain: bool | str = False
    clear: bool = False


def read(path: Path, naming: Naming) -> Sequence[Publication]:
    """Return the rows of a log, sorted by time and then by line. Raises InputError."""
    try:
        status = path.stat()
    except (OSError, ValueError) as error:
        raise InputError(
            f"{show(path.name)}, which cannot be read: {getattr(error, 'strerror', None) or error}",
            "give the path of a CSV file, relative to the scenario",
        ) from None
    if not path.is_file() or status.st_size > MAX_BYTES:
        raise InputError(
            f"{show(path.name)}, {'too large' if path.is_file() else 'which is not a file'}",
            f"give a CSV file of at most {MAX_BYTES >> 20} MiB",
        )
    names = None if naming.names is None else tuple(naming.names)
    return _read(path, names, naming.count, naming.numbers, (status.st_mtime_ns, status.st_size))


def format_of(path: Path) -> str:
    """Return "csv", "jsonl" or, for a message file of The ONE, "events"."""
    if path.suffix == ".jsonl":
        return "jsonl"
    return "events" if one_messages.is_message_file(path) else "csv"


@lru_cache(maxsize=4)
def _read(
    path: Path, names: tuple[str, ...] | None, count: int, numbers: str | None, stamp: object
) -> Sequence[Publication]:
    if ns2_traffic.is_traffic_file(path):
        raise InputError(f"{show(path.name)}, an ns-2 traffic file", "give it as workload.flows")
    parse = {"jsonl": _read_json_lines, "events": _read_messages, "csv": _read_csv}[format_of(path)]
    return tuple(sorted(parse(path, Naming(names, count, numbers)), key=lambda row: row.time))


def _read_messages(path: Path, naming: Naming) -> list[Publication]:
    return [
        Publication(time, source, {DESTINATION: destination, "id": message_id}, size, destination=destination)
        for time, message_id, source, destination, size in one_messages.read(path, naming)
    ]


def _read_json_lines(path: Path, naming: Naming) -> list[Publication]:
    try:
        lines = path.read_bytes().splitlines()
    except OSError as error:
        raise InputError(f"{show(path.name)}, which cannot be read: {error.strerror}", "give another file") from None
    return [_parse_json_row(number, line, naming) for number, line in enumerate(lines, 1) if line.strip()]


def _parse_json_row(line: int, text: bytes, naming: Naming) -> Publication:
    try:
        row = _JsonRow.model_validate_json(text)
    except ValidationError as error:
        first = error.errors()[0]
        problem = ": ".join([*map(str, first["loc"][:2]), first["msg"]])
        example = '{"time": 12.5, "host": 0, "event": {"kind": "temp"}, "payload": 100}'
        raise InputError(f"an error in line {line} ({problem})", f"expected a line such as {example}") from None
    return Publication(**dict(row) | {"host": naming.host_in_line(str(row.host), line)})


def _read_csv(path: Path, naming: Naming) -> list[Publication]:
    try:
        with path.open(encoding="utf-8-sig", newline="") as file:
            rows = csv.reader(file, strict=True)
            columns = _parse_header(next(rows, []))
            table: list[tuple[int, list[str]]] = []
            for row in rows:
                if not row:
                    continue
                if len(row) != len(columns):
                    raise InputError(
                        f"{len(row)} cells in line {rows.line_num}", f"expected {len(columns)}, as in the first line"
                    )
                if len(table) == MAX_ROWS:
                    raise InputError(f"more than {MAX_ROWS:,} rows", "give fewer")
                table.append((rows.line_num, row))
    except OSError as error:
        raise InputError(f"{show(path.name)}, which cannot be read: {error.strerror}", "give a CSV file") from None
    except (UnicodeDecodeError, csv.Error) as error:
        raise InputError(f"{show(path.name)}, which is not CSV in UTF-8 ({error})", "give a CSV file") from None
    types = [
        kind or _infer_type(name, [(line, row[k]) for line, row in table]) for k, (name, kind) in enumerate(columns)
    ]
    return _parse_rows([name for name, _ in columns], types, table, naming)


def _parse_rows(
    names: Sequence[str], types: Sequence[str], table: Sequence[tuple[int, list[str]]], naming: Naming
) -> list[Publication]:
    """Return the rows in the order of the file. Raises InputError."""
    hosts: dict[str, int] = {}
    publications = []
    for line, row in table:
        event: dict[str, str | int | float | bool] = {}
        time = host = None
        for name, kind, cell in zip(names, types, row):
            if name == "time":
                time = _parse_time(line, cell)
            elif name == "host":
                host = hosts[cell] if cell in hosts else hosts.setdefault(cell, naming.host_in_line(cell, line))
            elif cell:
                event[name] = (
                    cell
                    if kind == "text"
                    else _parse_bool(line, name, cell)
                    if kind == "truth"
                    else _parse_number(line, name, cell)
                )
        if not event:
            raise InputError(f"no attribute in line {line}", "an event needs at least one")
        assert time is not None
        assert host is not None  # the header has both columns
        publications.append(Publication(time, host, event))
    return publications


def _parse_header(header: list[str]) -> list[tuple[str, str | None]]:
    """Return the name and the declared type, if any, of each column."""
    columns: list[tuple[str, str | None]] = []
    for heading in (cell.strip() for cell in header):
        name, colon, kind = (part.strip() for part in heading.rpartition(":"))
        if not colon:
            name = heading
            kind = ""
        if colon and kind not in TYPES:
            raise InputError(
                f"the column {show(heading)}",
                f"expected one of {', '.join(f':{kind}' for kind in TYPES)} after the name, or nothing",
            )
        if colon and (name, kind) not in (("time", "number"), ("host", "text")) and name in ("time", "host"):
            raise InputError(f"the column {show(heading)}", f"call it {name}; its type cannot be chosen")
        if name.startswith('"'):  # CSV takes quotes after a blank literally
            raise InputError(f"the column {show(heading)}, with quotes in its name", "remove the space before them")
        if not name:
            raise InputError("a column without a name", "name every column in the first line")
        if name in (known for known, _ in columns):
            raise InputError(f"the column {show(name)} twice", "give each column once")
        columns.append((name, "text" if name in ("time", "host") else kind or None))
    for needed in ("time", "host"):
        if needed not in (name for name, _ in columns):
            raise InputError(f"no column {show(needed)}", "expected a first line such as time,host,kind,value")
    if len(columns) < 3:
        raise InputError("no attribute column", "expected a first line such as time,host,kind,value")
    return columns


def _infer_type(name: str, cells: list[tuple[int, str]]) -> str:
    """Return the type of a column from its (line, text) cells."""
    given = [(line, cell) for line, cell in cells if cell]
    numbers = [bool(_NUMBER.fullmatch(cell)) for _, cell in given]
    if all(numbers):
        return "number" if given else "text"
    if any(numbers):
        line, cell = given[numbers.index(False)]
        raise InputError(
            f"{show(cell)} in line {line} of the column {show(name)}, which has numbers elsewhere",
            f"call the column {name}:text, or correct that cell",
        )
    return "truth" if all(cell in ("true", "false") for _, cell in given) else "text"


def _parse_time(line: int, cell: str) -> float:
    if not _NUMBER.fullmatch(cell.strip()) or not 0.0 <= (time := float(cell)) < math.inf:
        raise InputError(f"time {show(cell)} in line {line}", "expected seconds since the run began, 0 or more")
    return time


def _parse_number(line: int, name: str, cell: str) -> int | float:
    if not _NUMBER.fullmatch(cell):
        raise InputError(f"{show(cell)} in line {line} of the column {show(name)}", "expected a number")
    if cell.lstrip("+-").isdecimal() and len(cell) < 400:  # longer ones are infinite, and int() refuses some
        return int(cell)
    if loses_precision(cell) or not math.isfinite(float(cell)):
        raise InputError(
            f"{show(cell)} in line {line} of the column {show(name)}, with more digits than a number can hold",
            f"call the column {name}:text, or shorten it",
        )
    return float(cell)


def _parse_bool(line: int, name: str, cell: str) -> bool:
    if cell not in ("true", "false"):
        raise InputError(f"{show(cell)} in line {line} of the column {show(name)}", "expected true or false")
    return cell == "true"
