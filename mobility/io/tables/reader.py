"""Turns the rows of CSV or Parquet tables into a movement."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from pathlib import Path

from roamcast.mobility import extent
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.samples import NO_FIX, Samples
from roamcast.mobility.io.tables.columns import COLUMNS_HINT, WRITTEN_HEADINGS, Layout, Rows
from roamcast.mobility.io.tables.times import MISSING, TimeParser, decimal, with_date
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, Truncated
from roamcast.mobility.io.values import quote
from roamcast.mobility.movement import Movement

_LOOKAHEAD = 10_000  # rows from which the layout is inferred
_MAX_LISTED = 4  # unused columns in the summary
_UNTIMED = "untimed points skipped"
_HEMISPHERES = {"x": ("E", "W"), "y": ("N", "S")}  # positive, negative


def read(read_rows: Callable[[Path, Source], Rows], source: Source) -> Movement:
    """Read all files of a source. A file without a host column is one host. Raises TraceError."""
    reader = _Reader(read_rows, source)
    degrees = set[bool]()
    for path in source.files:
        degrees.add(reader.read_file(path).degrees)
        if len(degrees) > 1:
            raise TraceError(path, 1, "found degrees and meters in one folder; use the same in all files")
    reader.place_untimed_hosts()
    if not len(reader.samples) and NO_FIX in source.counts:
        raise TraceError(source.path, None, 'found no row with a fix; if the positions are valid, use no_fix = "use"')
    if unused := list(map(quote, reader.unused)):
        source.assume(f"unused columns {', '.join(unused[:_MAX_LISTED])}{', ...' * (len(unused) > _MAX_LISTED)}")
    movement = reader.samples.movement(degrees=degrees.pop(), recorded=True)
    is_handwritten = not movement.projected and extent.is_handwritten(movement.trajectories)
    return movement.replace(open_ended=is_handwritten)


class _Reader:
    def __init__(self, read_rows: Callable[[Path, Source], Rows], source: Source) -> None:
        self._read_rows = read_rows
        self._source = source
        self._times = TimeParser(source, self._all_times)
        self.samples = Samples(source)
        self.unused: dict[str, None] = {}  # headings, in order
        self._timed_hosts = set[str]()
        self._untimed_rows: dict[str, tuple[Path, int, Sequence[str], Layout]] = {}  # the first of each host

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

    def place_untimed_hosts(self) -> None:
        """Let each host whose only position has no time stand there throughout the trace."""
        times = sorted(set(self.samples.time_span()))
        for host, (path, line, cells, layout) in self._untimed_rows.items():
            if host in self._timed_hosts:
                self._source.count(_UNTIMED)
                continue
            self._source.count("hosts without times stand still")
            self.samples.begin(path)
            for time in times:
                self.samples.add(line, host, time, *_position(path, line, cells, layout))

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
        text = _time_text(cells, layout)
        if text in MISSING:
            self._add_untimed_row(path, line, cells, layout, host)
            return
        self._timed_hosts.add(host)
        time = self._times.parse(path, line, text, layout.scale["time"], host)
        x, y = cells[index["x"]].strip(), cells[index["y"]].strip()
        no_fix = "fix" in index and cells[index["fix"]].strip().lower() in ("none", "no fix")
        if marks_absence and not x and not y:
            self._source.count("empty positions read as absences")
            self.samples.leave(line, host, time)
        elif (x in MISSING and y in MISSING) or (no_fix and not self._source.options.no_fix):
            self._source.count(NO_FIX)
        else:
            self.samples.add(line, host, time, *_position(path, line, cells, layout))

    def _add_untimed_row(self, path: Path, line: int, cells: Sequence[str], layout: Layout, host: str) -> None:
        index = layout.index
        if "time" not in index:
            if host in self._untimed_rows:
                found = f"found a second position of host {quote(host)}, but no column of times"
                raise TraceError(path, line, f"{found}; give each host one row, or add times, or {COLUMNS_HINT}")
        elif "node" not in index or not host or host in self._untimed_rows or cells[index["x"]].strip() in MISSING:
            self._source.count(_UNTIMED)
            return
        self.samples.declare(line, host)
        self._untimed_rows[host] = path, line, cells, layout

    def _all_times(self) -> Iterator[str]:
        for path in self._source.files:
            layout, first, rows = self._open(path)
            yield from (_time_text(cells, layout) for _, cells in rows if len(cells) >= len(first))


def _time_text(cells: Sequence[str], layout: Layout) -> str:
    """Return a row's time, joined with its date if that has its own column; "" in a table without times."""
    if "time" not in layout.index:
        return ""
    text = cells[layout.index["time"]].strip()
    return with_date(cells[layout.index["date"]].strip(), text) if "date" in layout.index else text


def _position(path: Path, line: int, cells: Sequence[str], layout: Layout) -> tuple[float, float, float | None]:
    """Parse a row's x, y and height."""
    z = cells[layout.index["z"]].strip().rstrip(" mM") if "z" in layout.index else ""  # MTK loggers write "98.4 m"
    east, north = _coordinate(path, line, cells, layout, "x"), _coordinate(path, line, cells, layout, "y")
    return east, north, None if z in MISSING else decimal(path, line, z, layout.scale["z"])


def _coordinate(path: Path, line: int, cells: Sequence[str], layout: Layout, axis: str) -> float:
    """Parse x or y. Degrees may have their hemisphere as a suffix or in the next column."""
    word = cells[layout.index[axis]].strip()
    hemisphere = ""
    if layout.degrees and word.endswith(_HEMISPHERES[axis]) and word not in MISSING:
        word, hemisphere = word[:-1], word[-1]
    elif (column := layout.index.get(f"{axis}_sign")) is not None:
        hemisphere = cells[column].strip()
    value = decimal(path, line, word, layout.scale[axis])
    return -abs(value) if hemisphere == _HEMISPHERES[axis][1] else value
