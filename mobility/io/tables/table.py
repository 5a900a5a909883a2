"""The one reader of users' tables, in any of the `containers`, or in a folder of parts as Spark writes it.

It finds the header, checks the rows, and reports what it skips: docs/reference/formats/index.md.
"""

import os
import re
import unicodedata
from array import array
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import batched, chain, islice, pairwise
from operator import itemgetter
from pathlib import Path
from urllib.parse import unquote

import numpy as np

from roamcast.mobility.io.base import HEAD_LINES, Head, Source
from roamcast.mobility.io.samples import MAX_SAMPLES
from roamcast.mobility.io.tables.column import BLOCK, Cells, Column, is_numeric
from roamcast.mobility.io.tables.containers import Container, head_rows
from roamcast.mobility.io.tables.delimited import MAX_COLUMNS, SPREADSHEET_ERRORS, Row, Rows, trimmed
from roamcast.mobility.io.tables.headings import ZONE, find_roles, is_unit, name_in, unit_in
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, Truncated, WrongEncoding, list_folder
from roamcast.mobility.io.values import quote
from roamcast.util import csv_export

SKIPPED = "-"  # as a heading
FREE_TEXT = "*"  # as the last heading, it takes any number of cells
_HOST_ROLES = ("node", "host", "sender", "receiver", "a", "b")
_MAX_FOUND = 12  # headings that a refusal lists
_VALUE = re.compile(r"^[-+.]?\d|\d:\d\d|^POINT\b")
_TOTALS = {
    case(word)
    for word in ("grand total", "total", "totals", "sum", "summe", "gesamt")
    for case in (str.lower, str.capitalize, str.title, str.upper)
}
_SAVED_INTEGER = re.compile(r"\d\.\d{18}e\+[01]\d")  # as numpy.savetxt writes the number of a host
_DATE_ROLES = {"startdate": "start", "enddate": "end"}

type IsWanted = Callable[[str, Sequence[str]], bool]  # given a column's heading and its first cells


class NoColumns(TraceError):
    """A table lacks the columns of its kind."""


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
    unquoted: str = ""  # the role of a column whose text may have the separator, because its writer quotes nothing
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
        selected |= {f"{role}_date": day for role, day in days.items() if selected.get(role, day) != day}
        return dict(sorted(selected.items(), key=itemgetter(1)))

    def is_header(self, cells: Sequence[str]) -> bool:
        return 2 <= len(cells) <= MAX_COLUMNS and not is_numeric(cells[0]) and bool(self.assign(cells))

    def has_header(self, head: Head) -> bool:
        return any(map(self.is_header, head_rows(head, self.is_header)))


@dataclass
class Table:
    """The columns in use, by role. All methods raise TraceError."""

    path: Path
    source: Source
    container: Container
    columns: dict[str, Column] = field(default_factory=dict)  # in the order of the file
    lines: array[int] = field(default_factory=lambda: array("I"))  # of the rows
    roles: list[str] = field(default_factory=list)  # of all columns, "" for an unused one
    unused: dict[int, str] = field(
        default_factory=dict
    )  # by position: the heading of a column with content but no role
    spare: dict[int, Column] = field(default_factory=dict)  # by position: those unused columns that have been read
    header: list[str] = field(default_factory=list)  # empty if the file has none
    header_line: int = 0
    is_truncated: bool = False  # its last row broke off

    def error(self, problem: str) -> TraceError:
        """Return an error about the header."""
        return TraceError(self.path, self.header_line, problem)

    def columns_key(self, renamed: Mapping[str | int, str] = {}) -> str:
        """Return the key `columns` for this table, for a message. Columns get new names by position or by role."""
        names = []
        for position, role in enumerate(self.roles):
            keeps_heading = role.isdecimal() or role.endswith("_sign")
            name = self.columns[role].heading if keeps_heading else role or SKIPPED
            names.append(renamed.get(position) or renamed.get(role, name))
        return f'columns = "{",".join(names)}"'

    def use(self, position: int, role: str) -> None:
        """Give a spare column a role. The column that had it becomes unused, or an attribute if the other was one."""
        is_attribute = self.roles[position].isdecimal()
        columns = self.columns | {role: self.spare.pop(position)}
        if role in self.columns:
            former = self.roles.index(role)
            self.roles[former] = str(former) if is_attribute else ""
            if is_attribute:
                columns[str(former)] = self.columns[role]
            else:
                self.unused[former] = self.columns[role].heading
        self.roles[position] = role
        self.unused.pop(position, None)
        self.columns = {role: columns[role] for role in self.roles if role in columns}

    def plain_numbers(self, column: Column) -> Iterator[str]:
        """Return a column's numbers as Python writes them, and "nan" for missing ones."""
        mark = self.source.options.decimal or column.decimal_mark(self.columns.values(), self.container.separator)
        return column.plain(mark)

    def numbers(self, column: Column) -> np.ndarray:
        """Return a column's numbers, and NaN for missing ones."""
        return np.fromiter(map(float, self.plain_numbers(column)), float, len(self.lines))

    def unit(self, column: Column, units: Mapping[str, float], option: str | None) -> str | None:
        """Return the one of `units` that the heading states, or else the option."""
        if column.unit is None or (option and column.unit not in units):
            return option
        allowed = [option] if option else list(units)
        if column.unit not in allowed:
            found = f"found the unit {quote(column.unit)} in the heading {quote(column.heading)}"
            raise self.error(f"{found}; expected {' or '.join(allowed)}")
        return column.unit

    def measures(self, column: Column, units: Mapping[str, float], option: str | None = None) -> np.ndarray:
        """Return a column's numbers in the base unit of `units`, which is also the default."""
        return column.scaled(self.numbers(column), units.get(self.unit(column, units, option) or "", 1.0))


def is_value(cell: str) -> bool:
    """Return whether a cell looks like a number, a time or a point, and therefore not like a heading."""
    return bool(_VALUE.search(ZONE.sub("", cell)))


def listed(headings: Sequence[str], most: int = _MAX_FOUND) -> str:
    """Return the first headings in quotes, for a message."""
    return ", ".join([*map(quote, headings[:most]), *["..."] * (len(headings) > most)])


def read_table(path: Path, source: Source, kind: Kind, is_wanted: IsWanted = lambda heading, cells: False) -> Table:
    """Read a file with the options of `source`, and note there what was assumed or skipped. Raises TraceError.

    `is_wanted` chooses the spare columns. Unless a format defines all columns, call `accounting.read_accounted`.
    """
    table = Table(path, source, Container(source, kind.is_header, kind.max_rows))
    try:
        rows = _rows_of_parts(table) if os.path.isdir(path) else table.container.rows(path)
        head = list(islice(rows, HEAD_LINES))
        headings = _find_headings(table, head, kind)
        body = _take_header(table, head, headings, kind)
        _add_columns(table, headings, body, kind, is_wanted)
        _fill(table, _checked(table, chain(body, rows), headings, kind), kind)
    except WrongEncoding as error:
        hint = 'or name its code page, such as encoding = "cp1252" for Western Europe or "cp1251" for Cyrillic'
        raise WrongEncoding(error.path, error.line, f"{error.problem}, {hint}") from None
    return table


def _rows_of_parts(table: Table) -> Rows:
    """Yield the rows of a folder's files, without markers such as _SUCCESS. A subfolder `node=ann` adds a column."""
    files = list_folder(table.path) if table.path in table.source.files else table.source.files
    for file in (file for file in files if file.name[0] != "_"):
        partitions = [name.split("=", 1) for name in file.relative_to(table.path).parent.parts]
        keys = [unquote(key) for key, _ in partitions]
        values = [unquote(value).removeprefix("__HIVE_DEFAULT_PARTITION__") for _, value in partitions]
        for position, (line, cells) in enumerate(table.container.rows(file)):
            is_header = position == 0 and not any(map(is_value, cells))
            yield line, [*cells, *(keys if is_header else values)]


def _find_headings(table: Table, head: Sequence[Row], kind: Kind) -> list[str]:
    """Return the headings that the option, the header or the kind of table gives."""
    rows = [trimmed(cells) for _, cells in head]
    table.header_line = head[0][0] if head else 0
    if rows and len(rows[0]) > MAX_COLUMNS:
        raise table.error(f"found {len(rows[0]):,} columns; expected at most {MAX_COLUMNS:,}")
    if option := table.source.options.columns:
        headings = [heading.strip() for heading in option.split(",")]
    else:
        values = next((cells for cells in rows if any(map(is_value, cells))), [])
        headings = next((cells for cells in rows if kind.is_header(cells)), []) or kind.infer(values)
    if not headings and not rows:
        raise FormatMismatch(table.path, None, f"found no row; expected a table with columns {kind.missing}")
    if not kind.assign(headings):
        found = max((cells for cells in rows if not any(map(is_value, cells))), key=len, default=[])
        seen = f"the headings are {listed(found)}; " if len(found) > 1 else ""
        error = NoColumns if kind.mismatch is TraceError else kind.mismatch
        raise error(table.path, table.header_line, f"found no columns {kind.missing}; {seen}{kind.hint}")
    return headings


def _take_header(table: Table, head: list[Row], headings: Sequence[str], kind: Kind) -> list[Row]:
    """Set the table's header, if it has one, and return the rows below it."""
    index = kind.assign(headings)
    rows = [trimmed(cells) for _, cells in head]
    start = known = next((row + 1 for row, cells in enumerate(rows) if kind.is_header(cells)), 0)
    for row, cells in enumerate(rows):  # an unknown header is the last full row above the values
        has_values = head[row][0] and any(is_value(cells[column]) for column in index.values() if column < len(cells))
        if known or has_values:
            break
        if len(cells) > max(index.values()):
            start = row + 1
    if start:
        table.header_line, table.header = head[start - 1][0], rows[start - 1]
        table.source.count("lines above the header skipped", start - 1 + len(table.container.titles))
    if not table.source.options.columns and table.header != headings:
        if not find_roles(table.header, kind.roles).items() <= index.items():  # it contradicts the inferred ones
            raise NoColumns(table.path, table.header_line, f"found no columns {kind.missing}; {kind.hint}")
        if table.header or FREE_TEXT in headings:
            table.source.assume(f"columns read as {','.join(headings).removesuffix(f',{FREE_TEXT}')}")
    if table.header and FREE_TEXT not in headings and len(table.header) != len(headings):
        raise table.error(f"found {len(table.header)} columns, but expected {len(headings)}; {kind.hint}")
    return head[start:]


def _add_columns(table: Table, headings: Sequence[str], body: list[Row], kind: Kind, is_wanted: IsWanted) -> None:
    """Give the table its empty columns, and list those that have content and no role."""
    roles = {column: role for role, column in kind.assign(headings).items()}
    table.roles = [roles.get(column, "") for column in range(len(headings))]
    units = _take_units(table, body)
    is_named = bool(table.source.options.columns)
    for column, (role, heading) in enumerate(zip(table.roles, headings)):
        if (first := headings.index(heading)) != column and first in roles:
            raise table.error(f"found a second column {quote(heading)}; give each column its own heading")
        if is_named and not (role or heading == SKIPPED or name_in(heading, kind.roles)):
            raise table.error(f"found an unknown column {quote(heading)}; {kind.hint}")
        has_type = role.isdecimal() and ":" in heading  # the option may declare that of a log's attribute
        label = table.header[column] if column < len(table.header) and not has_type else heading
        if units.get(column) and not role.isdecimal():  # a log's attribute keeps its name
            label = f"{label} ({units[column]})"
        unit = unit_in(heading) or unit_in(label)
        if not role and label in ("", SKIPPED, FREE_TEXT):
            label = f"no. {column + 1}"
        empty = Column(table.path, label, unit, Cells(), table.lines, table.container.types.get(column, ()))
        if role:
            table.columns[role] = empty
        elif not (is_named and heading in (SKIPPED, FREE_TEXT)):
            first_cells = [cell.strip() for _, cells in body for cell in cells[column : column + 1]]
            if any(first_cells):
                table.unused[column] = label
            if is_wanted(label, first_cells):
                table.spare[column] = empty


def _take_units(table: Table, body: list[Row]) -> dict[int, str]:
    """Remove a row of units below the header, and return them by column."""
    cells = body[0][1] if body and table.header else []
    units = {}
    for column, (role, cell) in enumerate(zip(table.roles, cells)):
        if role and role not in _HOST_ROLES:
            units[column] = cell.strip(" ()[]-")
    has_only_dashes = cells and not "".join(cells).strip(" -")
    if any(map(is_value, units.values())) or not (has_only_dashes or any(map(is_unit, units.values()))):
        return {}
    del body[0]
    return units


def _fill(table: Table, rows: Rows, kind: Kind) -> None:
    """Add the rows to the table's columns."""

    errors = []

    @cache
    def host_name(cell: str) -> str:
        cell = cell.strip().replace("\0", "")
        if cell in SPREADSHEET_ERRORS:
            errors.append(cell)
        if _SAVED_INTEGER.fullmatch(cell) and float(cell).is_integer():
            return str(int(float(cell)))
        return csv_export.unescape(cell) if table.container.separator else unicodedata.normalize("NFC", cell)

    columns = {table.roles.index(role): column for role, column in table.columns.items()} | table.spare
    for block in batched(rows, BLOCK):
        lines, cell_rows = zip(*block)
        table.lines.extend(lines)
        if len(table.lines) > kind.max_rows:
            raise TraceError(table.path, None, f"found more than {kind.max_rows:,} rows; split the table")
        for position, column in columns.items():
            is_host = table.roles[position] in _HOST_ROLES
            column.cells.extend(map(host_name if is_host else str.strip, map(itemgetter(position), cell_rows)))
            if errors:
                raise column.error(errors[0], "expected a host, so correct the spreadsheet's formula")


def _join_unquoted(table: Table, cells: Sequence[str], width: int, kind: Kind) -> list[str]:
    """Return a row with its surplus cells joined into the column `kind.unquoted`, or nothing unless they are text."""
    if not kind.unquoted or kind.unquoted not in table.roles:
        return []
    first = table.roles.index(kind.unquoted)
    after = first + 1 + len(cells) - width
    if is_numeric(cells[after - 1].strip()):
        return []
    return [*cells[:first], ", ".join(cells[first:after]), *cells[after:]]


def _checked(table: Table, rows: Rows, headings: Sequence[str], kind: Kind) -> Rows:
    """Yield the rows of values, with a cell for each heading. People leave out the empty cells at the end of a row."""
    has_free_text = headings[-1] == FREE_TEXT
    width = len(headings) - has_free_text
    needed = [role for role in table.columns if role not in kind.optional and not role.isdecimal()]
    may_have_totals = kind.may_have_totals
    count = len(headings)
    special = {*table.header[:1], *_TOTALS}  # as the first cell of a row
    for row, following in pairwise(chain(rows, [None])):
        assert row is not None
        line, cells = row
        if following and len(cells) == count and cells[0] not in special:
            yield row
            continue
        problem = f"found {len(cells)} column{'s' * (len(cells) > 1)}; expected {width}"
        may_have_totals &= not (following and cells[0] in _TOTALS)  # such a word is a host's name
        if trimmed(cells) == table.header:  # as after a logger's restart
            table.source.count("repeated headers skipped")
        elif not following and may_have_totals and cells[0].strip(" :") in _TOTALS:
            table.source.guess("the last row is skipped as one of totals", "delete it, or rename that host")
        elif len(cells) > width and (joined := _join_unquoted(table, cells, width, kind)):
            yield line, joined
        elif any(cells[width:]) and not has_free_text:
            raise kind.mismatch(table.path, line, f"{problem}, so put quotes around a cell with the separator")
        elif len(cells) < width and kind.may_break_off and not following and line > table.header_line + 1:
            table.is_truncated = True
            table.source.accept_truncation(Truncated(table.path, line, problem))
        elif len(cells) <= table.roles.index(needed[-1]):
            raise kind.mismatch(table.path, line, problem)
        else:
            yield line, [*cells, *[""] * (count - len(cells))]
