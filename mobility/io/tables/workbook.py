"""Reads the rows of a spreadsheet's workbook (.xlsx, .xlsb, .xls or .ods) as text, with calamine."""

import io
import re
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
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
    names = [name for name, rows in sheets.items() if any(map(is_header, rows))] or list(sheets)
    choices = f"use sheet = {' or '.join(map(quote, sheets))}"
    if wanted := source.options.sheet:
        if wanted not in sheets:
            raise TraceError(path, None, f"found no sheet {quote(wanted)} with rows; {choices}")
        names = [wanted]
    if len(names) > 1:
        source.guess(f"only the sheet {quote(names[0])} is read", choices)
    with _open(path) as book:
        for name in names[:1]:
            yield from enumerate(_rows(book, name), 1)


def heads(path: Path) -> dict[str, list[list[str]]]:
    """Return the first rows of each visible sheet that has any. Raises TraceError."""
    from python_calamine import SheetVisibleEnum

    with _open(path) as book:
        names = [sheet.name for sheet in book.sheets_metadata if sheet.visible == SheetVisibleEnum.Visible]
        sheets = {name: list(islice(filter(None, map(trimmed, _rows(book, name))), HEAD_LINES)) for name in names}
    return {name: rows for name, rows in sheets.items() if rows}


@contextmanager
def _open(path: Path) -> Iterator[Any]:
    from python_calamine import CalamineError, CalamineWorkbook

    with open_bytes(path) as stream:
        data = stream.read()
    try:
        _check_size(path, io.BytesIO(data))
        yield CalamineWorkbook.from_filelike(io.BytesIO(data))
    except CalamineError, zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError:
        raise TraceError(path, None, "not a workbook, or a damaged or encrypted one; save it as CSV") from None


def _rows(book: Any, name: str) -> Iterator[list[str]]:
    sheet = book.get_sheet_by_name(name, load_merged_cells=False)
    for values in sheet.iter_rows(preserve_errors=True) if sheet.height else ():
        yield list(map(_to_text, values))


def _check_size(path: Path, file: io.BytesIO) -> None:
    if not zipfile.is_zipfile(file):  # .xls has at most 65,536 rows
        return
    archive = zipfile.ZipFile(file)
    if sum(part.file_size for part in archive.infolist()) > MAX_BYTES:
        raise TraceError(path, None, f"found more than {MAX_BYTES >> 20} MiB when unpacked; save the table as CSV")
    for name in archive.namelist():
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
