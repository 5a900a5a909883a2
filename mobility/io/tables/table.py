"""The one reader of users' tables: CSV and similar text, Parquet, or a JSON list of objects.

It finds the header, checks the rows, and reports what it skips: docs/reference/formats/index.md.
"""

import re
from array import array
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice
from operator import itemgetter
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import HEAD_LINES, Head, Source
from roamcast.mobility.io.jsonfile import read_json
from roamcast.mobility.io.samples import MAX_SAMPLES
from roamcast.mobility.io.tables import delimited, parquet
from roamcast.mobility.io.tables.column import MISSING, Column
from roamcast.mobility.io.tables.delimited import MAX_COLUMNS, MAX_ROW, Rows
from roamcast.mobility.io.tables.headings import find_roles, name_in, unit_in
from roamcast.mobility.io.textfile import MAX_MAGNITUDE, FormatMismatch, TraceError, Truncated, open_bytes
from roamcast.mobility.io.values import quote, scaled
from roamcast.util import csv_export

SKIPPED = "-"  # as a heading
FREE_TEXT = "*"  # as the last heading, it takes any number of cells
_HOST_ROLES = ("node", "host", "sender", "receiver", "a", "b")
_MAX_LISTED = 4  # unused columns in the summary
_VALUE = re.compile(r"^[-+.]?\d|\d:\d\d|^POINT\b")
_ZONE = re.compile(r"(?i)(utc|gmt) ?[-+][\d:]+")  # a heading may state one, as in `time (UTC+5:30)`
_TOTALS = re.compile(r'(?i)\W*(grand total|totals?|sum|summe|gesamt)\b:?"?[,;\t|]')
_DAY = re.compile(r"\d{1,4}([-/.])\d\d?\1\d{1,4}")
_CLOCK = re.compile(r"\d\d?:\d\d")


@dataclass(frozen=True, kw_only=True)
class Kind:
    """A kind of table, such as one of positions."""

    roles: Mapping[str, str]  # by known heading
    # Given the column of each known role and the headings, returns the columns to read, or none if they do not suffice.
    select: Callable[[dict[str, int], Sequence[str]], dict[str, int]]
    missing: str  # completes "found no columns ..."
    hint: str  # how to name them
    infer: Callable[[Sequence[str]], list[str]] = lambda cells: []  # the headings of a table with this row, if evident
    may_break_off: bool = False  # its last row may be incomplete, as after a logger's flat battery
    has_unused_columns: bool = False  # by the definition of its format, so they need no mention
    may_have_totals: bool = True  # false if a row's first cell may be any word
    keeps_types: bool = False  # its columns need the types that Parquet or JSON store
    max_rows: int = MAX_SAMPLES
    mismatch: type[TraceError] = TraceError  # raised for a table of another shape

    def assign(self, headings: Sequence[str]) -> dict[str, int]:
        """Return the column of each role in use, or nothing if these are not the headings of such a table."""
        index = find_roles(headings, self.roles)
        if "date" in index and not index.keys() & {"time", "start", "down"}:  # no column has times of day for it
            index["time"] = index.pop("date")
        return self.select(index, headings)

    def is_header(self, cells: Sequence[str]) -> bool:
        return bool(self.assign(cells))

    def has_header(self, head: Head) -> bool:
        return delimited.find_header(delimited.head_lines(head), self.is_header) is not None


@dataclass
class Table:
    """The columns in use, by role. All methods raise TraceError."""

    path: Path
    source: Source
    columns: dict[str, Column] = field(default_factory=dict)  # in the order of the file
    lines: Sequence[int] = ()  # of the rows
    roles: list[str] = field(default_factory=list)  # of all columns, "" for an unused one
    header: list[str] = field(default_factory=list)  # empty if the file has none
    header_line: int = 0
    separator: str = ","
    is_text: bool = False  # and not Parquet or JSON
    types: dict[int, set[type]] = field(default_factory=dict)  # `Column.types`, by position
    titles: list[str] = field(default_factory=list)  # the lines above the header
    comments: dict[int, str] = field(default_factory=dict)  # by line

    def error(self, problem: str) -> TraceError:
        """Return an error about the header."""
        return TraceError(self.path, self.header_line, problem)

    def skip(self, role: str) -> None:
        """Drop a column that has turned out to be of no use."""
        self.source.assume(f"unused columns {quote(self.columns.pop(role).heading)}")

    def plain_numbers(self, column: Column) -> list[str]:
        """Return a column's numbers as Python writes them, and "nan" for missing ones."""
        mark = self.source.options.decimal or column.decimal_mark(list(self.columns.values()), self.separator)
        return column.plain(mark)

    def numbers(self, column: Column) -> np.ndarray:
        """Return a column's numbers, and NaN for missing ones."""
        return np.array(self.plain_numbers(column), dtype=float)

    def unit(self, column: Column, units: Mapping[str, float], option: str | None) -> str | None:
        """Return the one of `units` that the heading states, or else the option."""
        if column.unit is None or (option and column.unit not in units):
            return option
        allowed = [option] if option else list(units)
        if column.unit not in allowed:
            found = f"found the unit {quote(column.unit)} in the heading {quote(column.heading)}"
            raise self.error(f"{found}; expected {' or '.join(allowed)}")
        return column.unit


def is_value(cell: str) -> bool:
    """Return whether a cell looks like a number, a time or a point, and therefore not like a heading."""
    return bool(_VALUE.search(_ZONE.sub("", cell)))


def value_rows(head: Head) -> list[list[str]]:
    """Return the first rows of a file below its header, for recognizing its format."""
    rows = delimited.head_rows(head)
    return rows[1:] if rows and not any(map(is_value, rows[0])) else rows


def in_base_unit(column: Column, numbers: np.ndarray, unit: float) -> np.ndarray:
    """Multiply a column's numbers by `unit`. Raises TraceError beyond `MAX_MAGNITUDE`."""
    with np.errstate(over="ignore"):
        values = scaled(numbers, unit)
    for row in np.flatnonzero(np.abs(values) > MAX_MAGNITUDE).tolist():
        raise column.error_in(row, f"expected a number within +-{MAX_MAGNITUDE / unit:g}")
    return values


def require(column: Column, values: np.ndarray) -> np.ndarray:
    """Return a column's values. Raises TraceError if one is missing."""
    for row in np.flatnonzero(np.isnan(values)).tolist():
        raise column.error_in(row, "expected a value")
    return values


def read_table(path: Path, source: Source, kind: Kind) -> Table:
    """Read a file with the options of `source`, and note there what was assumed or skipped. Raises TraceError."""
    table = Table(path, source)
    with open_bytes(path) as stream:
        data = stream.read()
    if data.startswith(b"PAR1"):
        rows: Rows = (row for row in parquet.read_rows(path, data, table.types) if any(row[1]))
    elif re.match(rb"(\xef\xbb\xbf)?\s*\[\s*\{", data):
        rows = _json_rows(table, kind)
    else:
        table.is_text = True
        rows = _text_rows(table, delimited.lines_of(path, data), kind)
    del data
    head = list(islice(rows, HEAD_LINES))
    headings = _find_headings(table, head, kind)
    index = _assign_roles(table, headings, kind)
    body = [(line, cells) for line, cells in head if not table.header or line > table.header_line]
    if not kind.has_unused_columns:
        _report_unused(table, headings, index, body)
    _fill(table, chain(body, rows), headings, index, kind)
    return table


def _json_rows(table: Table, kind: Kind) -> Rows:
    """Yield the keys of a list of objects as row 0, and then the values of each object."""
    path = table.path
    objects = read_json(path)
    if not all(isinstance(item, dict) for item in objects):
        raise TraceError(path, None, "found a list with other values than objects; give one object per row")
    keys = list(dict.fromkeys(key for item in objects for key in item))
    if kind.keeps_types:
        for position, key in enumerate(keys):
            values = [item.get(key) for item in objects]
            table.types[position] = {type(value) for value in values if _json_text(value) not in MISSING}
    yield 0, keys
    yield from enumerate(([_json_text(item.get(key)) for key in keys] for item in objects), 1)


def _json_text(value: object) -> str:
    return "" if value is None else str(value).replace("\0", "")


def _text_rows(table: Table, lines: list[str], kind: Kind) -> Rows:
    """Return the rows without comments and titles, and set the table's separator."""
    if len(lines) > kind.max_rows + HEAD_LINES:
        raise TraceError(table.path, None, f"found more than {kind.max_rows:,} lines; split the table")
    if len(longest := max(lines, key=len)) > MAX_ROW:
        problem = f"found a row of more than {MAX_ROW:,} characters; give one record per row, and fewer columns"
        raise kind.mismatch(table.path, lines.index(longest) + 1, problem)
    head = delimited.first_lines(lines)
    start = 0
    if found := delimited.find_header(list(head.values()), kind.is_header):
        position, table.separator = found
        start = list(head)[position]
        table.titles = list(head.values())[:position]
        table.source.count("lines above the header skipped", position)
    else:
        table.separator = delimited.choose_separator(list(head.values()))
        _uncomment_header(lines, min(head, default=0), table.separator, kind)
    _take_comments(table, lines)
    if kind.may_have_totals:
        _drop_totals(table, lines)
    lines[:start] = [""] * start
    rows = delimited.split(table.path, lines, table.separator)
    if table.separator == " " and any(_DAY.search(line) for line in head.values()):
        return _join_dates(rows)
    return rows


def _uncomment_header(lines: list[str], first_row: int, separator: str, kind: Kind) -> None:
    """Use a comment directly above the first row as the header, if it is one. NumPy writes it so."""
    if first_row:
        text = lines[first_row - 1].lstrip("# ")
        cells = delimited.split_line(text, separator)
        if len(cells) == len(delimited.split_line(lines[first_row], separator)) and kind.is_header(cells):
            lines[first_row - 1] = text


def _take_comments(table: Table, lines: list[str]) -> None:
    """Move the comments to the table. Where no other row begins with a number, #1 is the name of a host."""
    comments = {}
    is_in_cell = False  # of several lines
    for index, line in enumerate(lines):
        if "#" in line and not is_in_cell and delimited.is_comment(line):
            comments[index] = line.strip()
        elif '"' in line and line.count('"') % 2:
            is_in_cell = not is_in_cell
    has_numbered_rows = bool(comments) and any(line[:1].isdigit() for line in lines)
    for index, text in comments.items():
        is_row = table.separator != " " and text.count(table.separator) >= 2 and not text.startswith("# ")
        if is_row and text[1].isdigit() and not has_numbered_rows:
            continue
        table.source.count("rows that begin with # skipped", is_row)
        table.comments[index + 1] = text
        lines[index] = ""


def _drop_totals(table: Table, lines: list[str]) -> None:
    """Skip a spreadsheet's last row if it has the totals."""
    last = next((index for index in reversed(range(len(lines))) if lines[index].strip(table.separator)), 0)
    if _TOTALS.match(lines[last]) and not any(map(_TOTALS.match, lines[:last])):
        table.source.assume("row of totals skipped")
        lines[last] = ""


def _join_dates(rows: Rows) -> Rows:
    """Join each date with the time of day after it, unless the header has a heading for each."""
    width = None
    for line, cells in rows:
        joined: list[str] = []
        for cell in cells:
            if len(cells) != width and joined and _DAY.fullmatch(joined[-1]) and _CLOCK.match(cell):
                joined[-1] += f" {cell}"
            else:
                joined.append(cell)
        if width is None:
            width = len(joined)
        yield line, joined


def _find_headings(table: Table, head: Sequence[tuple[int, Sequence[str]]], kind: Kind) -> list[str]:
    """Return the headings that the option, the header or the kind of table gives, and set the table's header."""
    rows = [(line, delimited.trimmed(cells)) for line, cells in head]
    table.header_line, first = rows[0] if rows else (0, [])
    if len(first) > MAX_COLUMNS:
        raise table.error(f"found {len(first):,} columns; expected at most {MAX_COLUMNS:,}")
    if option := table.source.options.columns:
        headings = [heading.strip() for heading in option.split(",")]
    elif kind.is_header(first):
        table.header = first
        return first
    else:
        values = next((cells for _, cells in rows if any(map(is_value, cells))), [])
        headings = kind.infer(values)
        if not headings and not rows:
            raise FormatMismatch(table.path, None, f"found no row; expected a table with columns {kind.missing}")
    index = kind.assign(headings)
    if not index:
        raise kind.mismatch(table.path, table.header_line, f"found no columns {kind.missing}; {kind.hint}")
    # The header, if any, is the last row before the first one with values.
    for line, cells in rows:
        if line and any(is_value(cells[column]) for column in index.values() if column < len(cells)):
            break
        if len(cells) > max(index.values()):
            table.header_line, table.header = line, cells
    if table.header:
        table.source.count("lines above the header skipped", sum(line < table.header_line for line, _ in rows))
    if not option:
        _check_inferred(table, headings, kind)
    if table.header and FREE_TEXT not in headings and len(table.header) != len(headings):
        raise table.error(f"found {len(table.header)} columns, but expected {len(headings)}; {kind.hint}")
    return headings


def _check_inferred(table: Table, headings: Sequence[str], kind: Kind) -> None:
    """Refuse a header that does not suffice by itself, and contradicts the inferred headings."""
    for role, column in find_roles(table.header, kind.roles).items():
        if kind.assign(headings).get(role, column) != column or role not in kind.assign(headings):
            raise table.error(f"found no columns {kind.missing}; {kind.hint}")
    if table.header or FREE_TEXT in headings:
        table.source.assume(f"columns read as {','.join(headings).removesuffix(f',{FREE_TEXT}')}")


def _assign_roles(table: Table, headings: Sequence[str], kind: Kind) -> dict[str, int]:
    """Return the column of each role in use, from left to right."""
    index = dict(sorted(kind.assign(headings).items(), key=itemgetter(1)))
    used = {headings[column] for column in index.values()}
    for column, heading in enumerate(headings):
        if heading in used and headings.index(heading) != column:
            raise table.error(f"found a second column {quote(heading)}; give each column its own heading")
        is_known = heading in used or heading == SKIPPED or name_in(heading, kind.roles)
        if table.source.options.columns and not is_known:
            raise table.error(f"found an unknown column {quote(heading)}; {kind.hint}")
    return index


def _report_unused(
    table: Table, headings: Sequence[str], index: Mapping[str, int], body: Sequence[tuple[int, Sequence[str]]]
) -> None:
    """List the columns that have content and no role, unless the user has skipped them."""
    unused = []
    for column, heading in enumerate(headings):
        is_skipped = heading == SKIPPED and table.source.options.columns
        has_content = any(any(cells[column : column + 1]) for _, cells in body)
        if has_content and not is_skipped and column not in index.values():
            name = table.header[column] if column < len(table.header) else ""
            unused.append(quote(name) if name else f"number {column + 1}")
    if unused:
        listed = unused[:_MAX_LISTED] + ["..."] * (len(unused) > _MAX_LISTED)
        table.source.assume(f"unused columns {', '.join(listed)}")


def _fill(table: Table, rows: Rows, headings: Sequence[str], index: Mapping[str, int], kind: Kind) -> None:
    """Set the table's columns from the rows below the header."""
    roles = {column: role for role, column in index.items()}
    table.roles = [roles.get(column, "") for column in range(len(headings))]
    table.lines = lines = array("q")
    pick = itemgetter(*index.values())
    picked: list[str] = []  # row after row
    width = len(headings)
    first_heading = table.header[0] if table.header else None
    for line, cells in rows:
        is_unusual = len(cells) != width or cells[0] == first_heading
        if is_unusual and not _accept(table, line, cells, rows, headings, kind):
            continue
        lines.append(line)
        picked.extend(pick(cells))
    for position, (role, column) in enumerate(index.items()):
        heading = table.header[column] if table.header else headings[column]
        unit = unit_in(headings[column]) or unit_in(heading)
        stripped = list(map(str.strip, picked[position :: len(index)]))
        if role in _HOST_ROLES and table.is_text and "'" in "".join(stripped):
            stripped = list(map(csv_export.unescape, stripped))
        table.columns[role] = Column(table.path, heading, unit, stripped, lines, table.types.get(column, ()))


def _accept(table: Table, line: int, cells: Sequence[str], rest: Rows, headings: Sequence[str], kind: Kind) -> bool:
    """Return whether to use a row that resembles the header, or has another number of cells."""
    if delimited.trimmed(cells) == table.header:  # as after a logger's restart
        table.source.count("repeated headers skipped")
        return False
    has_free_text = headings[-1] == FREE_TEXT
    width = len(headings) - has_free_text
    problem = f"found {len(cells)} column{'s' * (len(cells) > 1)}; expected {width}"
    if len(cells) >= width:
        if any(cells[width:]) and not has_free_text:
            raise kind.mismatch(table.path, line, f"{problem}, so put quotes around a cell with the separator")
        return True
    if not kind.may_break_off and not any(table.roles[len(cells) :]):  # typed rows may lack unused cells
        return True
    if not kind.may_break_off or not table.lines or next(rest, None):
        raise kind.mismatch(table.path, line, problem)
    table.source.accept_truncation(Truncated(table.path, line, problem))
    return False
