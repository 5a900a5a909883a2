"""The one reader of users' tables, in any of the `containers`, or in a folder of parts as Spark writes it.

It finds the header, checks the rows, and reports what it skips: docs/reference/formats/index.md.
"""

import os
import re
import unicodedata
from array import array
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import batched, chain, islice, pairwise
from operator import itemgetter
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import HEAD_LINES, Head, Source
from roamcast.mobility.io.samples import MAX_SAMPLES
from roamcast.mobility.io.tables import delimited
from roamcast.mobility.io.tables.column import BLOCK, Cells, Column
from roamcast.mobility.io.tables.containers import Container, head_rows
from roamcast.mobility.io.tables.delimited import MAX_COLUMNS, Row, Rows
from roamcast.mobility.io.tables.headings import find_roles, is_unit, name_in, unit_in
from roamcast.mobility.io.textfile import (
    MAX_MAGNITUDE,
    FormatMismatch,
    TraceError,
    Truncated,
    WrongEncoding,
    list_folder,
)
from roamcast.mobility.io.values import quote, scaled
from roamcast.util import csv_export

SKIPPED = "-"  # as a heading
FREE_TEXT = "*"  # as the last heading, it takes any number of cells
_HOST_ROLES = ("node", "host", "sender", "receiver", "a", "b")
_MAX_UNUSED, _MAX_FOUND = 4, 12  # headings that the summary and a refusal list
_VALUE = re.compile(r"^[-+.]?\d|\d:\d\d|^POINT\b")
_ZONE = re.compile(r"(?i)(utc|gmt) ?[-+][\d:]+")  # a heading may state one, as in `time (UTC+5:30)`
_TOTAL_WORDS = ("grand total", "total", "totals", "sum", "summe", "gesamt")
_TOTALS = {case(word) for word in _TOTAL_WORDS for case in (str.lower, str.upper, str.title, str.capitalize)}
_SAVED_INTEGER = re.compile(r"\d\.\d{18}e\+[01]\d")  # as numpy.savetxt writes the number of a host
_DATE_ROLES = {"startdate": "start", "enddate": "end"}


@dataclass(frozen=True, kw_only=True)
class Kind:
    """A kind of table, such as one of positions."""

    roles: Mapping[str, str]  # by known heading
    # Given the column of each known role and the headings, returns the columns to read, or none if they do not suffice.
    select: Callable[[dict[str, int], Sequence[str]], dict[str, int]]
    missing: str  # completes "found no columns ..."
    hint: str  # how to name them
    infer: Callable[[Sequence[str]], list[str]] = lambda cells: []  # the headings of a table with this row, if evident
    optional: tuple[str, ...] = ()  # roles whose cells may be empty, besides the numbered ones
    may_break_off: bool = False  # its last row may be incomplete, as after a logger's flat battery
    has_unused_columns: bool = False  # by the definition of its format, so they need no mention
    may_have_totals: bool = True  # false if a row's first cell may be any word
    max_rows: int = MAX_SAMPLES
    mismatch: type[TraceError] = TraceError  # raised for a table of another shape

    def assign(self, headings: Sequence[str]) -> dict[str, int]:
        """Return the column of each role in use, or nothing if these are not the headings of such a table."""
        index = find_roles(headings, self.roles)
        if "date" in index and not index.keys() & {"time", "start", "down"}:  # no column has times of day for it
            index["time"] = index.pop("date")
        days = find_roles(headings, _DATE_ROLES)
        selected = self.select(days | index, headings)
        return selected | {f"{role}_date": day for role, day in days.items() if selected.get(role, day) != day}

    def is_header(self, cells: Sequence[str]) -> bool:
        return 2 <= len(cells) <= MAX_COLUMNS and not cells[0][:1].isdigit() and bool(self.assign(cells))

    def has_header(self, head: Head) -> bool:
        return any(map(self.is_header, head_rows(head, self.is_header)))


@dataclass
class Table:
    """The columns in use, by role. All methods raise TraceError."""

    path: Path
    source: Source
    container: Container
    columns: dict[str, Column] = field(default_factory=dict)  # in the order of the file
    lines: Sequence[int] = ()  # of the rows
    roles: list[str] = field(default_factory=list)  # of all columns, "" for an unused one
    header: list[str] = field(default_factory=list)  # empty if the file has none
    header_line: int = 0

    def error(self, problem: str) -> TraceError:
        """Return an error about the header."""
        return TraceError(self.path, self.header_line, problem)

    def columns_key(self, **renamed: str) -> str:
        """Return the key `columns` for this table with some roles renamed, for a message."""
        return f'columns = "{",".join(renamed.get(role, role or SKIPPED) for role in self.roles)}"'

    def skip(self, role: str) -> None:
        """Drop a column that has turned out to be of no use."""
        self.source.assume(f"unused columns {quote(self.columns.pop(role).heading)}")

    def plain_numbers(self, column: Column) -> Iterator[str]:
        """Return a column's numbers as Python writes them, and "nan" for missing ones."""
        others = list(self.columns.values())
        return column.plain(self.source.options.decimal or column.decimal_mark(others, self.container.separator))

    def numbers(self, column: Column) -> np.ndarray:
        """Return a column's numbers, and NaN for missing ones."""
        return np.fromiter(map(float, self.plain_numbers(column)), float, len(column.cells))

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
    rows = list(head_rows(head))
    return rows[1:] if rows and not any(map(is_value, rows[0])) else rows


def in_base_unit(column: Column, numbers: np.ndarray, unit: float) -> np.ndarray:
    """Multiply a column's numbers by `unit`. Raises TraceError beyond `MAX_MAGNITUDE`."""
    with np.errstate(over="ignore"):
        values = scaled(numbers, unit)
    for row in np.flatnonzero(np.abs(values) > MAX_MAGNITUDE).tolist():
        raise column.error_in(row, f"expected a number within +-{MAX_MAGNITUDE / unit:g}")
    return values


def listed(headings: Sequence[str], most: int = _MAX_FOUND) -> str:
    """Return the first headings in quotes, for a message."""
    return ", ".join([*map(quote, headings[:most]), *["..."] * (len(headings) > most)])


def _parts(path: Path, source: Source) -> Sequence[Path]:
    """Return a file, or the parts in a folder without markers such as Spark's _SUCCESS. Raises TraceError."""
    if not os.path.isdir(path):
        return [path]
    files = list_folder(path) if path in source.files else source.files
    return [file for file in files if file.name[0] != "_"]


def read_table(path: Path, source: Source, kind: Kind) -> Table:
    """Read a file with the options of `source`, and note there what was assumed or skipped. Raises TraceError."""
    table = Table(path, source, Container(source, kind.is_header, kind.max_rows))
    rows = chain.from_iterable(map(table.container.rows, _parts(path, source)))
    try:
        head = list(islice(rows, HEAD_LINES))
        headings = _find_headings(table, head, kind)
        index = _assign_roles(table, headings, kind)
        body = [(line, cells) for line, cells in head if not table.header or line > table.header_line]
        if not kind.has_unused_columns:
            _report_unused(table, headings, index, body)
        _fill(table, body, rows, headings, index, kind)
    except WrongEncoding as error:
        hint = 'or name its code page, such as encoding = "cp1252" for Western Europe or "cp1251" for Cyrillic'
        raise WrongEncoding(error.path, error.line, f"{error.problem}, {hint}") from None
    return table


def _find_headings(table: Table, head: Sequence[Row], kind: Kind) -> list[str]:
    """Return the headings that the option, the header or the kind of table gives, and set the table's header."""
    rows = [(line, delimited.trimmed(cells)) for line, cells in head]
    start = next((position for position, (_, cells) in enumerate(rows) if kind.is_header(cells)), 0)
    table.source.count("lines above the header skipped", start + len(table.container.titles))
    rows = rows[start:]
    table.header_line, first = rows[0] if rows else (0, [])
    if len(first) > MAX_COLUMNS:
        raise table.error(f"found {len(first):,} columns; expected at most {MAX_COLUMNS:,}")
    if option := table.source.options.columns:
        headings = [heading.strip() for heading in option.split(",")]
    elif kind.assign(first):
        table.header = first
        return first
    else:
        values = next((cells for _, cells in rows if any(map(is_value, cells))), [])
        headings = kind.infer(values)
        if not headings and not rows:
            raise FormatMismatch(table.path, None, f"found no row; expected a table with columns {kind.missing}")
    index = kind.assign(headings)
    if not index:
        found = max((cells for _, cells in rows if not any(map(is_value, cells))), key=len, default=[])
        seen = f"the headings are {listed(found)}; " if len(found) > 1 else ""
        raise kind.mismatch(table.path, table.header_line, f"found no columns {kind.missing}; {seen}{kind.hint}")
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


def _report_unused(table: Table, headings: Sequence[str], index: Mapping[str, int], body: Sequence[Row]) -> None:
    """List the columns that have content and no role, unless the user has skipped them."""
    unused = []
    for column, heading in enumerate(headings):
        is_skipped = heading == SKIPPED and table.source.options.columns
        has_content = any(any(cells[column : column + 1]) for _, cells in body)
        if has_content and not is_skipped and column not in index.values():
            name = table.header[column] if column < len(table.header) else ""
            unused.append(quote(name) if name else f"number {column + 1}")
    if unused:
        shown = unused[:_MAX_UNUSED] + ["..."] * (len(unused) > _MAX_UNUSED)
        table.source.assume(f"unused columns {', '.join(shown)}")


def _take_units(table: Table, body: list[Row], index: Mapping[str, int]) -> dict[int, str]:
    """Remove a row of units below the header, and return them by column."""
    cells = dict(enumerate(body[0][1])) if body and table.header else {}
    units = {column: cells.get(column, "").strip(" ()[]-") for role, column in index.items() if role not in _HOST_ROLES}
    has_only_dashes = cells and not "".join(cells.values()).strip(" -")
    if any(map(is_value, units.values())) or not (has_only_dashes or any(map(is_unit, units.values()))):
        return {}
    del body[0]
    return units


def _fill(
    table: Table, body: list[Row], rest: Rows, headings: Sequence[str], index: Mapping[str, int], kind: Kind
) -> None:
    """Set the table's columns from the first rows below the header, and the rest."""
    roles = {column: role for role, column in index.items()}
    table.roles = [roles.get(column, "") for column in range(len(headings))]
    table.lines = lines = array("I")
    units = _take_units(table, body, index)
    for role, column in index.items():
        has_type = role.isdecimal() and ":" in headings[column]  # the option may declare that of a log's attribute
        heading = table.header[column] if table.header and not has_type else headings[column]
        if units.get(column) and not role.isdecimal():  # a log's attribute keeps its name
            heading = f"{heading} ({units[column]})"
        unit = unit_in(headings[column]) or unit_in(heading)
        table.columns[role] = Column(table.path, heading, unit, Cells(), lines, table.container.types.get(column, ()))
    for block in batched(_checked(table, chain(body, rest), headings, kind), BLOCK):
        lines.extend(map(itemgetter(0), block))
        if len(lines) > kind.max_rows:
            raise TraceError(table.path, None, f"found more than {kind.max_rows:,} rows; split the table")
        for role, column in index.items():
            cells = [row[column].strip() for _, row in block]
            if role in _HOST_ROLES:
                names = {cell: _host_name(cell, table.container.is_text) for cell in set(cells)}
                cells = list(map(names.__getitem__, cells))
            table.columns[role].cells.blocks.append("\0".join(cells))


def _host_name(cell: str, is_text: bool) -> str:
    if _SAVED_INTEGER.fullmatch(cell) and float(cell).is_integer():
        return str(int(float(cell)))
    return csv_export.unescape(cell) if is_text else unicodedata.normalize("NFC", cell)


def _checked(table: Table, rows: Rows, headings: Sequence[str], kind: Kind) -> Rows:
    """Yield the rows of values, with a cell for each heading."""
    width = len(headings)
    is_name = False  # a word such as "Total" begins an earlier row too
    first_heading = table.header[0] if table.header else None
    for row, following in pairwise(chain(rows, [None])):
        assert row is not None
        line, cells = row
        if following and len(cells) == width and cells[0] != first_heading:
            is_name = is_name or cells[0] in _TOTALS
            yield row
        elif delimited.trimmed(cells) == table.header:  # as after a logger's restart
            table.source.count("repeated headers skipped")
        elif not following and kind.may_have_totals and cells[0].strip(" :") in _TOTALS and not is_name:
            table.source.guess("the last row is skipped as one of totals", "delete it, or rename that host")
        elif _has_enough_cells(table, row, not following, headings, kind):
            yield line, [*cells, *[""] * (width - len(cells))]


def _has_enough_cells(table: Table, row: Row, is_last: bool, headings: Sequence[str], kind: Kind) -> bool:
    """Return False for a last row that breaks off. Raises TraceError for other rows that do not fit the headings."""
    line, cells = row
    has_free_text = headings[-1] == FREE_TEXT
    width = len(headings) - has_free_text
    problem = f"found {len(cells)} column{'s' * (len(cells) > 1)}; expected {width}"
    if len(cells) >= width:
        if any(cells[width:]) and not has_free_text:
            raise kind.mismatch(table.path, line, f"{problem}, so put quotes around a cell with the separator")
        return True
    if kind.may_break_off and is_last and line > table.header_line + 1:
        table.source.accept_truncation(Truncated(table.path, line, problem))
        return False
    # People leave out the empty cells at the end of a row.
    if any(role and not role.isdecimal() and role not in kind.optional for role in table.roles[len(cells) :]):
        raise kind.mismatch(table.path, line, problem)
    return True
