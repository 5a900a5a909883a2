"""Reads the rows of a spreadsheet's workbook (.xlsx, .xlsb, .xls or .ods) as text, with calamine."""

import io
import re
import zipfile
import zlib
from collections.abc import Iterable
from datetime import timedelta
from pathlib import Path

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables.delimited import Rows
from roamcast.mobility.io.textfile import TraceError, open_bytes
from roamcast.mobility.io.values import quote

MAX_BYTES = 1 << 28  # unpacked
MAX_CELLS = 10_000_000  # of the rectangle in use, which calamine holds in memory
_DIMENSION = re.compile(rb'<dimension ref="\w+:([A-Z]{1,3})(\d{1,9})"')


def read_rows(path: Path, source: Source) -> Rows:
    """Yield the rows of the first visible sheet that has any. Raises TraceError."""
    from python_calamine import CalamineError, CalamineWorkbook, SheetVisibleEnum

    with open_bytes(path) as stream:
        file = io.BytesIO(stream.read())
    try:
        _check_size(path, file)
        file.seek(0)
        book = CalamineWorkbook.from_filelike(file)
        names = [sheet.name for sheet in book.sheets_metadata if sheet.visible == SheetVisibleEnum.Visible]
        visible = (book.get_sheet_by_name(name, load_merged_cells=False) for name in names)
        sheets = (sheet for sheet in visible if sheet.height)
        if (sheet := next(sheets, None)) is None:
            return
        if next(sheets, None):
            source.guess(f"only the sheet {quote(sheet.name)} is read", "save the table in a workbook of its own")
        rows: Iterable[Iterable[object]] = sheet.iter_rows(preserve_errors=True)
        for line, values in enumerate(rows, 1):
            yield line, list(map(_to_text, values))
    except CalamineError, zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError:
        raise TraceError(path, None, "not a workbook, or a damaged or encrypted one; save it as CSV") from None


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
    return str(value).replace("\0", "")
