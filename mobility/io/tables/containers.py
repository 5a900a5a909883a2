"""The files that hold a table, whatever its kind: text, Parquet, JSON, JSON Lines or a workbook."""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from itertools import chain, islice
from pathlib import Path
from typing import Any

from roamcast.mobility.io.base import HEAD_LINES, Head, Source
from roamcast.mobility.io.jsonfile import parse_json, read_json
from roamcast.mobility.io.samples import MAX_SAMPLES
from roamcast.mobility.io.tables import dates, delimited, parquet, workbook
from roamcast.mobility.io.tables.column import MISSING
from roamcast.mobility.io.tables.delimited import MAX_COLUMNS, MAX_ROW, IsHeader, Rows
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, open_bytes

_MAGIC = {b"PAR1": "parquet", b"PK\3\4": "workbook", b"\xd0\xcf\x11\xe0": "workbook"}


def container_of(head: Head) -> str:
    """Return "parquet", "workbook", "json", "jsonl" or "text"."""
    if re.match(r"\s*\[\s*\{", head.text):
        return "json"
    if head.lines and all(line.startswith("{") for line in head.lines[:2]):  # k7 has one such line above its header
        return "jsonl"
    return _MAGIC.get(head.data[:4], "text")


def check_length(path: Path, max_rows: int) -> None:
    """Refuse a text file with too many lines, without parsing them. Raises TraceError."""
    with open_bytes(path) as stream:
        blocks = iter(partial(stream.read, 1 << 20), b"")
        if sum(block.count(b"\n") or block.count(b"\r") for block in blocks) > max_rows + HEAD_LINES:
            raise TraceError(path, None, f"found more than {max_rows:,} lines; split the table")


@dataclass
class Container:
    """Reads the rows of a file, and keeps what else it says. All methods raise TraceError."""

    source: Source
    is_header: IsHeader
    max_rows: int = MAX_SAMPLES
    kind: str = ""  # as `container_of` returns it
    separator: str = ""  # of text
    types: dict[int, set[type]] = field(default_factory=dict)  # `Column.types`, by position
    titles: list[str] = field(default_factory=list)  # the lines of text above the header
    comments: dict[int, str] = field(default_factory=dict)  # by line

    def rows(self, path: Path) -> Rows:
        """Return the rows that are not empty. The names of Parquet's columns and JSON's keys are row 0."""
        self.kind = container_of(Head(path))
        if self.kind in ("text", "jsonl"):
            check_length(path, self.max_rows)
        if self.kind == "parquet":
            rows = parquet.read_rows(path, self.types, self.max_rows)
        elif self.kind == "workbook":
            rows = workbook.read_rows(path, self.source, self.is_header)
        else:
            rows = self._text_rows(path) if self.kind == "text" else self._json_rows(path)
        return (row for row in rows if any(row[1]))

    def _json_rows(self, path: Path) -> Rows:
        """Read the objects twice, first for their keys, so that JSON Lines need not be kept in memory."""
        types: dict[str, set[type]] = {}
        for line, item in self._objects(path):
            if not isinstance(item, dict):
                raise TraceError(path, line, "found another value than an object; give one object per row")
            for key, value in item.items():
                kinds = types.setdefault(key, set())
                if type(value) not in kinds and str(value) not in MISSING:
                    kinds.add(type(value))
            if len(types) > MAX_COLUMNS:
                raise TraceError(path, line, f"found more than {MAX_COLUMNS:,} keys; give all rows the same ones")
        self.types.update(enumerate(types.values()))
        yield 0, list(types)
        for line, item in self._objects(path):
            yield line, ["" if value is None else str(value) for value in map(item.get, types)]

    def _objects(self, path: Path) -> Iterator[tuple[int, Any]]:
        if self.kind == "json":
            return enumerate(read_json(path, self.source.options.encoding), 1)
        lines = enumerate(delimited.lines_of(path, self.source.options.encoding), 1)
        return ((line, parse_json(path, text, line)) for line, text in lines if delimited.has_content(text))

    def _text_rows(self, path: Path) -> Rows:
        """Return the rows without comments and titles."""
        lines = delimited.lines_of(path, self.source.options.encoding)
        head: list[str] = []
        content: dict[int, str] = {}
        while len(content) < HEAD_LINES and (line := next(lines, None)) is not None:
            if delimited.has_content(line):
                content[len(head)] = line
            head.append(line)
        self.separator = delimited.choose_separator(list(content.values()), self.is_header)
        cells = partial(delimited.split_line, separator=self.separator)
        start = next((index for index, text in content.items() if self.is_header(cells(text))), None)
        if start is not None:  # a title may have unmatched quotes, so it is never split
            self.titles = [text for index, text in content.items() if index < start]
            head[:start] = [text if delimited.is_comment(text) else "" for text in head[:start]]
        elif first := min(content, default=0):  # NumPy writes the header as a comment
            comment = head[first - 1].lstrip("# ")
            if len(cells(comment)) == len(cells(head[first])) and self.is_header(cells(comment)):
                head[first - 1] = comment
        has_numbered_rows = any(text[:1].isdigit() for text in content.values())
        rows = delimited.split(path, self._uncommented(path, chain(head, lines), has_numbered_rows), self.separator)
        return _join_dates(rows) if self.separator == " " and any(map(dates.DATE.search, content.values())) else rows

    def _uncommented(self, path: Path, lines: Iterator[str], has_numbered_rows: bool) -> Iterator[str]:
        """Yield the lines, with "" for a comment. Where no other row begins with a number, #1 is the name of a host."""
        is_in_cell = False  # of several lines
        for number, line in enumerate(lines, 1):
            if len(line) > MAX_ROW:
                problem = f"found a row of more than {MAX_ROW:,} characters; give one record per row, and fewer columns"
                raise FormatMismatch(path, number, problem)
            if "#" in line and not is_in_cell and delimited.is_comment(line):
                text = line.strip()
                is_row = self.separator != " " and text.count(self.separator) >= 2 and not text.startswith("# ")
                if not (is_row and text[1].isdigit() and not has_numbered_rows):
                    self.comments[number], line = text, ""
                    if is_row:
                        hint = "put a blank after the # of a comment, or quotes around a name"
                        self.source.guess("rows that begin with # are skipped", hint)
            elif '"' in line and line.count('"') % 2:
                is_in_cell = not is_in_cell
            yield line


def _join_dates(rows: Rows) -> Rows:
    """Join each date with the time of day after it, unless the header has a heading for each."""
    width = 0
    for line, cells in rows:
        joined: list[str] = []
        for cell in cells:
            if len(cells) != width and joined and dates.DATE.fullmatch(joined[-1]) and dates.CLOCK.match(cell):
                joined[-1] += f" {cell}"
            else:
                joined.append(cell)
        width = width or len(joined)
        yield line, joined


def head_rows(head: Head, is_header: IsHeader = lambda cells: False) -> Sequence[list[str]]:
    """Return the first rows of a file, for recognizing its format. They may be incomplete."""
    if container_of(head) != "text":
        return _stored_head_rows(head)
    lines = [] if head.tags else delimited.cleaned(head.text).split("\n")
    content = list(islice(filter(delimited.has_content, lines[:-1] if head.cut else lines), HEAD_LINES))
    separator = delimited.choose_separator(content, is_header)
    return [cells for line in content if (cells := delimited.split_line(line, separator))]


@lru_cache(maxsize=1)  # each format of tables asks
def _stored_head_rows(head: Head) -> list[list[str]]:
    if container_of(head).startswith("json"):
        return [_first_keys(head.text)]
    with suppress(TraceError):  # the reader reports it
        if container_of(head) == "parquet":
            return [list(next(parquet.read_rows(head.path, {}, MAX_SAMPLES))[1])]
        return list(chain.from_iterable(workbook.heads(head.path).values()))
    return []


def _first_keys(text: str) -> list[str]:
    """Return the keys of the first objects in a JSON text that may break off."""
    keys: dict[str, object] = {}
    end = 0
    with suppress(ValueError, RecursionError):
        for _ in range(HEAD_LINES):
            item, end = json.JSONDecoder().raw_decode(text, text.index("{", end))
            keys |= item
    return list(keys)
