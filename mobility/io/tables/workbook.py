"""Reads the rows of a spreadsheet's workbook (.xlsx, .xlsb, .xls or .ods) as text, with calamine."""

import io
import re
import zipfile
import zlib
from collections.abc import Iterator
from datetime import timedelta
from itertools import islice
from pathlib import Path
from typing import Any

from roamcast.mobility.io.base import HEAD_LINES, Source
from roamcast.mobility.io.tables.delimited import IsHeader, Rows, trimmed
from roamcast.mobility.io.textfile import TraceError, open_bytes
from roamcast.mobility.io.values import quote

MAX_BYTES = 1 << 28  # unpacked
MAX_CELLS = 10_000_000  # of the rectangle in use, which calamine holds in memory
_DIMENSION = re.compile(rb'<dimension ref="\w+:([A-Z]{1,3})(\d{1,9})"')


def read_rows(path: Path, source: Source, is_header: IsHeader) -> Rows:
    """Yield the rows of the option `sheet`, or else of the first sheet with such a header. Raises TraceError."""
    sheets = heads(path)
    fitting = [name for name, rows in sheets.items() if any(map(is_header, rows))] or list(sheets)
    name = source.options.sheet or next(iter(fitting), "")
    choices = f"use sheet = {' or '.join(map(quote, sheets))}"
    if name not in sheets:
        raise TraceError(path, None, f"found no sheet {quote(name)} with rows; {choices}" if sheets else "found no row")
    if len(fitting) > 1 and not source.options.sheet:
        source.guess(f"only the sheet {quote(name)} is read", choices)
    sheet, merged = next((sheet, merged) for sheet, merged in _sheets(path) if sheet.name == name)
    bottoms = {corner: bottom for corner, (bottom, _) in merged}
    above: dict[int, tuple[int, str]] = {}  # by column: the last row and the value of its latest merged cell
    for row, cells in enumerate(_rows(sheet)):  # a merged cell holds in each of its rows, unless it is a heading
        for column, cell in enumerate(cells):
            if (bottom := bottoms.get((row, sheet.start[1] + column))) and not is_header(cells):
                above[column] = bottom, cell
            elif column in above and row <= above[column][0]:
                cells[column] = above[column][1]
        yield row + 1, cells


def heads(path: Path) -> dict[str, list[list[str]]]:
    """Return the first rows of each visible sheet that has any. Raises TraceError."""
    filled = ((sheet.name, filter(None, map(trimmed, _rows(sheet)))) for sheet, _ in _sheets(path) if sheet.height)
    return {name: head for name, rows in filled if (head := list(islice(rows, HEAD_LINES)))}


def _sheets(path: Path) -> Iterator[tuple[Any, list[Any]]]:
    """Yield each visible sheet with the corners of its merged cells."""
    from python_calamine import CalamineError, CalamineWorkbook, SheetVisibleEnum

    with open_bytes(path) as stream:
        data = stream.read()
    is_ods = b"META-INF/manifest.xml" in data  # calamine does not report its merged cells
    try:
        if data.startswith(b"PK"):  # .xls is no archive, and has at most 65,536 rows
            _check(path, zipfile.ZipFile(io.BytesIO(data)))
        book = CalamineWorkbook.from_filelike(io.BytesIO(data))
        for name in (sheet.name for sheet in book.sheets_metadata if sheet.visible == SheetVisibleEnum.Visible):
            sheet = book.get_sheet_by_name(name, load_merged_cells=not is_ods)
            yield sheet, [] if is_ods else sheet.merged_cell_ranges
    except CalamineError, zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError:
        raise TraceError(path, None, "not a workbook, or a damaged or encrypted one; save it as CSV") from None


def _rows(sheet: Any) -> Iterator[list[str]]:
    return (list(map(_to_text, values)) for values in sheet.iter_rows(preserve_errors=True))


def _check(path: Path, archive: zipfile.ZipFile) -> None:
    if sum(part.file_size for part in archive.infolist()) > MAX_BYTES:
        raise TraceError(path, None, f"found more than {MAX_BYTES >> 20} MiB when unpacked; save the table as CSV")
    for name in archive.namelist():
        if name == "content.xml" and re.search(rb'number-rows-spanned="(?!1")', archive.read(name)):
            raise TraceError(path, None, "found cells that are merged across rows; save the workbook as .xlsx")
        if name.startswith("xl/worksheets/") and (corner := _DIMENSION.search(archive.open(name).read(4096))):
            columns = sum((letter - ord("@")) * 26**place for place, letter in enumerate(reversed(corner[1])))
            if columns * int(corner[2]) > MAX_CELLS:
                found = f"found a sheet of more than {MAX_CELLS:,} cells, up to {(corner[1] + corner[2]).decode()}"
                raise TraceError(path, None, f"{found}; delete the stray ones, or save the table as CSV")


def _to_text(value: object) -> str:
    if isinstance(value, timedelta):
        return f"{value.total_seconds():f} s"
    if isinstance(value, float) and value.is_integer():  # a workbook has no integers
        return str(int(value))
    return str(value)
