"""Turns the rows of CSV or Parquet tables into a movement."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Sequence
from functools import cached_property
from itertools import chain, islice
from pathlib import Path

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.samples import NO_FIX, Samples
from roamcast.mobility.io.tables.columns import WRITTEN_HEADINGS, Layout, Rows
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, Truncated
from roamcast.mobility.io.values import number, quote, timestamp
from roamcast.mobility.movement import Movement

_LOOKAHEAD = 10_000  # rows from which the layout is inferred
_MAX_LISTED = 4  # unused columns in the summary
_MISSING = frozenset(("", "NA", "N/A", "n/a", "NaN", "nan", "null", "NULL", "None"))
_TIME_OF_DAY = re.compile(r"\d\d?:\d\d")
_AMBIGUOUS_DATE = re.compile(r"\d\d?[-/]\d\d?[-/]\d{2,4}")
_HEMISPHERES = {"x": ("E", "W"), "y": ("N", "S")}  # positive, negative
_DAY = 86400.0  # s


def read(read_rows: Callable[[Path, Source], Rows], source: Source) -> Movement:
    """Read all files of a source. A file without a host column is one host. Raises TraceError."""
    reader = _Reader(read_rows, source)
    degrees = set[bool]()
    for path in source.files:
        degrees.add(reader.read_file(path).degrees)
        if len(degrees) > 1:
            raise TraceError(path, 1, "found degrees and meters in one folder; use the same in all files")
    if not len(reader.samples) and NO_FIX in source.counts:
        raise TraceError(source.path, None, 'found no row with a fix; if the positions are valid, use no_fix = "use"')
    if unused := list(map(quote, reader.unused)):
        source.assume(f"unused columns {', '.join(unused[:_MAX_LISTED])}{', ...' * (len(unused) > _MAX_LISTED)}")
    return reader.samples.movement(degrees=degrees.pop(), recorded=True)


class _Reader:
    def __init__(self, read_rows: Callable[[Path, Source], Rows], source: Source) -> None:
        self._read_rows = read_rows
        self._source = source
        self._clocks: dict[str, float] = {}  # each host's latest time, in tables without dates
        self.samples = Samples(source)
        self.unused: dict[str, None] = {}  # headings, in order

    def read_file(self, path: Path) -> Layout:
        layout, first, rows = self._open(path)
        host = self.samples.begin(path)
        node = layout.index.get("node")
        if node is None:
            self.samples.declare(1, host, once=True)
        if not self._source.options.columns:
            self.unused |= {
                cell.strip(): None for k, cell in enumerate(first) if cell and k not in layout.index.values()
            }
        if layout.time_unit != "s":
            self._source.assume(f"times in {layout.time_unit}")
        marks_absence = not layout.degrees or tuple(first[:2]) == WRITTEN_HEADINGS
        for line, cells in rows:
            is_header = layout.has_header and cells[: len(first)] == first  # loggers repeat it after a restart
            if is_header or not any(cells):
                continue
            if len(cells) < len(first) or any(cells[len(first) :]):
                problem = f"found {len(cells)} columns; expected {len(first)}, as in the first row"
                if len(cells) > len(first) or not len(self.samples) or next(rows, None):
                    raise TraceError(path, line, problem)
                self._source.accept_truncation(Truncated(path, line, problem))
                break
            self._add_row(path, line, cells, layout, host if node is None else cells[node].strip(), marks_absence)
        return layout

    def _open(self, path: Path) -> tuple[Layout, Sequence[str], Rows]:
        """Return a file's layout, its first row and its records."""
        rows = self._read_rows(path, self._source)
        head = list(islice(rows, _LOOKAHEAD))
        if not head:
            raise FormatMismatch(path, None, "found no row; expected a table with one position per row")
        layout = Layout(path, head[0][0], [cells for _, cells in head], self._source.options)
        return layout, head[0][1], chain(head[layout.has_header :], rows)

    def _add_row(
        self, path: Path, line: int, cells: Sequence[str], layout: Layout, host: str, marks_absence: bool
    ) -> None:
        index = layout.index
        scale = layout.scale
        text = _time_text(cells, layout)
        if text in _MISSING:
            self._source.count("untimed points skipped")
            return
        time = self._parse_time(path, line, text, host) if ":" in text else _decimal(path, line, text, scale["time"])
        x, y = cells[index["x"]].strip(), cells[index["y"]].strip()
        no_fix = "fix" in index and cells[index["fix"]].strip().lower() in ("none", "no fix")
        if marks_absence and not x and not y:
            self._source.count("empty positions read as absences")
            self.samples.leave(line, host, time)
        elif (x in _MISSING and y in _MISSING) or (no_fix and not self._source.options.no_fix):
            self._source.count(NO_FIX)
        else:
            z = cells[index["z"]].strip().rstrip(" mM") if "z" in index else ""
            east, north = _coordinate(path, line, cells, layout, "x"), _coordinate(path, line, cells, layout, "y")
            height = None if z in _MISSING else _decimal(path, line, z, scale["z"])  # MTK loggers write "98.4 m"
            self.samples.add(line, host, time, east, north, height)

    def _parse_time(self, path: Path, line: int, text: str, host: str) -> float:
        if not _TIME_OF_DAY.match(text):
            return timestamp(path, line, text, self._day_first if _AMBIGUOUS_DATE.match(text) else None)
        if text.count(":") < 2:  # hours and minutes, or minutes and seconds
            raise TraceError(path, line, f"found {quote(text)}; expected a time such as 06:15:50")
        time = timestamp(path, line, f"1970-01-01 {text}")
        while time < self._clocks.get(host, time) - _DAY / 2:  # past midnight
            time += _DAY
        self._clocks[host] = time
        return time

    @cached_property
    def _day_first(self) -> bool:
        """Whether 01/02/2020 is in February: the order that makes all dates valid and the trace shortest wins."""
        dates = set[str]()
        for path in self._source.files:
            layout, first, rows = self._open(path)
            texts = (_time_text(cells, layout) for _, cells in rows if len(cells) >= len(first))
            dates.update(match[0] for text in texts if (match := _AMBIGUOUS_DATE.match(text)))

        def span(day_first: bool) -> float:
            try:
                days = [timestamp(self._source.path, 0, f"{date} 00:00", day_first) for date in dates]
            except TraceError:
                return math.inf
            return max(days) - min(days)

        day_first = span(True) <= span(False)
        self._source.assume(f"dates read as {'day/month' if day_first else 'month/day'}/year")
        return day_first


def _time_text(cells: Sequence[str], layout: Layout) -> str:
    """Return a row's time, joined with its date if that has its own column."""
    text = cells[layout.index["time"]].strip()
    if "date" not in layout.index:
        return text
    date = cells[layout.index["date"]].strip()
    if date.isdecimal() and len(text) == 6 and text.isdecimal():  # hhmmss
        text = f"{text[:2]}:{text[2:4]}:{text[4:]}"
        date = f"20{date}" if len(date) == 6 else date  # yymmdd
    if not _TIME_OF_DAY.match(text):
        return text
    return "" if date in _MISSING else f"{date} {text}"


def _coordinate(path: Path, line: int, cells: Sequence[str], layout: Layout, axis: str) -> float:
    """Parse x or y. Degrees may have their hemisphere as a suffix or in the next column."""
    word = cells[layout.index[axis]].strip()
    hemisphere = ""
    if layout.degrees and word.endswith(_HEMISPHERES[axis]) and word not in _MISSING:
        word, hemisphere = word[:-1], word[-1]
    elif (column := layout.index.get(f"{axis}_sign")) is not None:
        hemisphere = cells[column].strip()
    value = _decimal(path, line, word, layout.scale[axis])
    return -abs(value) if hemisphere == _HEMISPHERES[axis][1] else value


def _decimal(path: Path, line: int, word: str, unit: float) -> float:
    """Parse a number with a decimal point or a decimal comma."""
    return number(path, line, word if "." in word else word.replace(",", ".", 1), unit)
