"""Splits CSV and similar text into rows, and finds the separator and the header."""

from __future__ import annotations

import csv
import re
from collections.abc import Callable, Sequence
from itertools import chain, islice
from pathlib import Path

from roamcast.mobility.io.base import HEAD_LINES, Head, Match, Source
from roamcast.mobility.io.tables.columns import Rows, is_header
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, read_lines
from roamcast.mobility.io.values import is_number

_MAX_ROW = 1 << 16  # characters
_PADDING = re.compile(r"(?<!\0)\0+(?=,|$)")  # Columbus loggers fill their cells with NUL


def recognize(head: Head) -> Match:
    """Return SURE for a table with a known header, and MAYBE for other rows of equal length with numbers."""
    if not head.lines or head.tags or head.lines[0][0] in "{[$":
        return Match.NO
    if find_header(head.lines, is_header) is not None:
        return Match.SURE
    separator = _find_separator(head.lines[0])
    rows = [line.split(separator) for line in head.lines]
    numbers = sum(is_number(cell.strip(' "')) for cell in rows[-1])
    return Match.MAYBE if numbers >= 2 and len(rows[0]) >= 3 and len(set(map(len, rows))) == 1 else Match.NO


def read_rows(path: Path, source: Source, is_header: Callable[[Sequence[str]], bool] = is_header) -> Rows:
    """Yield the rows from the header on, without blank lines and `#` comments. Raises TraceError."""
    numbered = enumerate(read_lines(path, errors="backslashreplace"), 1)  # Excel saves in the local code page
    lines = ((line, text) for line, text in numbered if text.strip()[:1] not in ("", "#"))
    head = list(islice(lines, HEAD_LINES))
    if not head:
        return
    start = 0 if source.options.columns else find_header([text for _, text in head], is_header) or 0
    if start:
        source.assume("lines before the header skipped")
    separator = _find_separator(head[start][1])
    if not source.options.columns and is_header(head[start][1].split(separator)):
        head[start] = head[start][0], head[start][1].rstrip(separator)  # some loggers end only the header with one
    for line, text in chain(head[start:], lines):
        if len(text) > _MAX_ROW:
            raise TraceError(path, line, f"found a row of more than {_MAX_ROW} characters; give one record per row")
        text = _PADDING.sub("", text) if "\0" in text else text
        if '"' not in text:
            yield line, text.split(separator)
            continue
        try:
            yield (
                line,
                next(csv.reader([text.strip(" ")], delimiter=separator or " ", skipinitialspace=True, strict=True)),
            )
        except csv.Error:
            raise FormatMismatch(path, line, "found unmatched quotes; close them within the line") from None


def _find_separator(line: str) -> str | None:
    return next((separator for separator in ";\t,|" if separator in line), None)


def find_header(lines: Sequence[str], is_header: Callable[[Sequence[str]], bool]) -> int | None:
    """Return the index of the first line whose cells `is_header` accepts, or None."""
    for index, line in enumerate(lines):
        if not line[:1].isdigit() and is_header(line[:_MAX_ROW].split(_find_separator(line))):
            return index
    return None
