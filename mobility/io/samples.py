"""Collects the positions that a reader finds, checks them, and turns them into a movement."""

from __future__ import annotations

import math
from array import array
from bisect import bisect_right
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from roamcast.mobility.geo import Origin, origin_of
from roamcast.mobility.io import marks
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.textfile import FARTHEST, MOST_NODES, NotUnderstood, TraceError, base_name
from roamcast.mobility.io.values import Timestamps, quoted
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

OPTIONS = ("unsorted", "duplicates", "absent", "unplaced")  # of every format that uses `Samples`
RECORDED = (*OPTIONS, "gaps", "max_gap")  # of those in which a long time between records is a gap, not a leg
MOST_SAMPLES, MOST_NAME = 10_000_000, 256
_STRETCH = 1e-4  # the relative error of the projection that is worth a note
_DETOUR, _SERIES = 3.0, 20  # times as long that sorting may make a path of at least so many records
_BULK = 0.9  # share of the positions that shows their unit
_LINE, _HOST, _KIND, _TIME, _X, _Y, _Z = range(7)
_GONE, _FLAT, _HIGH = 0.0, 2.0, 3.0  # kinds of rows


class Samples:
    """Hosts may be interleaved. Times are in s and lengths in m. All methods raise TraceError.

    notes: the reader adds its own here, and passes the list to `read_lines`.
    timestamps: reads its dates and times.
    unread: that of the source.
    """

    def __init__(self, source: Source) -> None:
        self.notes: list[str] = []
        self.unread, self.timestamps = source.unread, Timestamps()
        self.time_unit = SECONDS[source.options.time_unit or "s"]  # s, of the file's numbers
        self.elevations = False  # the file says that its heights count from sea level
        self._source = source
        self._hosts: dict[str, int] = {}
        self._rows = array("d")
        self._files, self._starts = [source.path], [0]

    def __len__(self) -> int:
        return len(self._rows) // 7

    def note(self, sentence: str) -> None:
        """Add a note that many records may give rise to."""
        if sentence not in self.notes:
            self.notes.append(sentence)

    def begin(self, file: Path) -> str:
        """Say that the next samples come from `file`. Returns its name without endings, for a file per host."""
        self._files.append(file)
        self._starts.append(len(self))
        return Path(base_name(file)).stem

    def declare(self, line: int, host: str, once: bool = False) -> int:
        """Name a host, which is unplaced unless it gets a position. once: refuse a name that is already in use."""
        path = self._files[-1]
        if host in self._hosts:
            if once:
                raise TraceError(path, line, f"found host {quoted(host)} a second time; give each host its own name")
        elif not 0 < len(host) <= MOST_NAME or not host.isprintable():
            raise TraceError(path, line, f"found host {quoted(host)}; expected 1 to {MOST_NAME} printable characters")
        elif len(self._hosts) == MOST_NODES:
            raise TraceError(path, line, f"found more than {MOST_NODES} hosts; give at most that many")
        return self._hosts.setdefault(host, len(self._hosts))

    def add(self, line: int, host: str, time: float, x: float, y: float, z: float | None = None) -> None:
        """A position. In degrees, x is the longitude and y the latitude."""
        index = self._hosts.get(host)
        if index is None:
            index = self.declare(line, host)
        if len(self._rows) >= 7 * MOST_SAMPLES:
            raise TraceError(self._files[-1], line, f"found more than {MOST_SAMPLES} positions; split the trace")
        self._rows.fromlist([line, index, _FLAT if z is None else _HIGH, time, x, y, z or 0.0])

    def leave(self, line: int, host: str, time: float) -> None:
        """The host is absent from `time` until its next position. Pass `after(t)` if it is still present at t."""
        self.add(line, host, time, 0.0, 0.0)
        self._rows[_KIND - 7] = _GONE

    def could_be_degrees(self) -> bool:
        """Whether there are positions, and all are valid as longitude and latitude."""
        return bool(len(self) and (np.abs(np.frombuffer(self._rows).reshape(-1, 7)[:, _X:_Z]) <= (180, 90)).all())

    def movement(
        self,
        *,
        degrees: bool = False,
        span: tuple[float, float] | None = None,
        stay: bool = False,
        hold: bool = False,
        sort: bool = False,
        jumps: bool = False,
        unnamed: bool = False,
    ) -> Movement:
        """The movement in the file's own times; call it once. Hosts are in order of appearance, or of their numbers.

        span: the first and last time that the file covers, if it says so; else those of its records.
        stay: hosts also exist before their first record and after their last.
        hold: a host keeps each position until its next one, and then jumps.
        sort: the format allows records in any order.
        jumps: two positions at one time are a jump.
        unnamed: nothing in the file says that the number after x and y is a height.
        """
        table = np.frombuffer(self._rows).reshape(-1, 7)
        if not table[:, _KIND].any():
            raise NotUnderstood(self._source.path, None, "found no position with a time; give a trace that has some")
        self._check(table, degrees)
        self.notes += self.timestamps.notes()
        self._idle_units(table, degrees)
        order = self._ordered(table, sort)
        if not jumps:
            order = self._distinct(table, order)
        if degrees:
            fixes = table[order[table[order, _KIND] != _GONE]]
            self.notes += (*marks.rounded(fixes[:, _X:_Z], fixes[:, _HOST]), *marks.radians(fixes[:, _X:_Z]))
        origin = self._project(table) if degrees else None
        mixed = self._mixed(table, order) if sort or self._source.options.unsorted else []
        if not degrees and not self._source.options.coordinates:
            self.notes += _not_meters(table)
        high = bool(table[:, _Z].any())
        if high and (missing := int((table[:, _KIND] == _FLAT).sum())):
            self.notes.append(
                f"positions without a height ({missing}) get one from the host's other positions, or else the median"
            )
            table[table[:, _KIND] == _FLAT, _Z] = np.median(table[table[:, _KIND] == _HIGH, _Z])
        first, last = span or (float(table[:, _TIME].min()), float(table[:, _TIME].max()))
        known, ways = list(self._hosts), {}
        for rows in np.split(order, np.flatnonzero(np.diff(table[order, _HOST])) + 1):
            own = table[rows]
            if own[:, _KIND].any():
                ways[known[int(own[0, _HOST])]] = Trajectory(*_path(own, high, hold), _lives(own, first, last, stay))
        self.notes += _marks(list(ways.values()), degrees, unnamed and high, self.time_unit)
        if self.elevations and high and not degrees and self._source.options.dimensions != 2:  # degrees: trace.py
            self.notes += marks.zero_heights(list(ways.values()))
        self.notes += mixed or marks.two_receivers(ways, degrees)
        names = in_order(list(ways))
        unplaced = [name for name in known if name not in ways]
        lasts = "from the file" if span else "from its last record"
        paths = [ways[name] for name in names]
        return Movement(names, paths, last, self.notes, lasts, origin=origin, projected=degrees, unplaced=unplaced)

    def _idle_units(self, table: np.ndarray, degrees: bool) -> None:
        """Timestamps and degrees need no unit."""
        if self.timestamps.count >= len(table):
            self._source.stated.add("times")
            if self._source.options.time_unit:
                self.note("time_unit has no effect, because all times are timestamps")
        if degrees and not (table[:, _KIND] == _HIGH).any():
            self._source.stated.add("lengths")
            if self._source.options.length_unit:
                self.note("length_unit has no effect, because positions are degrees without heights")

    def _error(self, row: int, found: str, cure: str) -> TraceError:
        path = self._files[bisect_right(self._starts, row) - 1]
        host = quoted(list(self._hosts)[int(self._rows[7 * row + _HOST])])
        return TraceError(path, int(self._rows[7 * row + _LINE]), f"found {found} for host {host}; {cure}")

    def _check(self, table: np.ndarray, degrees: bool) -> None:
        plane = (("longitude", 180.0), ("latitude", 90.0)) if degrees else (("x", FARTHEST), ("y", FARTHEST))
        for column, (name, most) in enumerate((("time", FARTHEST), *plane, ("height", FARTHEST)), _TIME):
            wrong = np.flatnonzero(~(np.abs(table[:, column]) <= most))
            if len(wrong):
                found = f"{name} {table[wrong[0], column]:.15g}"
                raise self._error(wrong[0], found, f"expected a number within +-{most:g}")

    def _ordered(self, table: np.ndarray, sort: bool) -> np.ndarray:
        """The indices of all rows, by host and then by time."""
        if sort or self._source.options.unsorted:
            return np.lexsort((table[:, _TIME], table[:, _HOST]))
        order = np.argsort(table[:, _HOST], kind="stable")
        times = table[order, _TIME]
        back = np.flatnonzero((np.diff(times) < 0) & (np.diff(table[order, _HOST]) == 0))
        if len(back):
            found = f"time {times[back[0] + 1]:.15g} after {times[back[0]]:.15g}"
            raise self._error(order[back[0] + 1], found, 'correct it, or use unsorted = "sort"')
        return order

    def _mixed(self, table: np.ndarray, order: np.ndarray) -> list[str]:
        """A note if sorting makes a host go back and forth between two series of records."""
        order = order[table[order, _KIND] != _GONE]
        for rows in np.split(order, np.flatnonzero(np.diff(table[order, _HOST])) + 1):
            if len(rows) < _SERIES:
                continue
            now, before = (np.hypot(*np.diff(table[at, _X:_Z], axis=0).T).sum() for at in (rows, np.sort(rows)))
            if now > _DETOUR * before:
                host = quoted(list(self._hosts)[int(table[rows[0], _HOST])])
                return [
                    f"sorting makes the path of host {host} {now / before:.0f} times as long as in the file's order; "
                    "if its records are of several devices or runs, give each its own name"
                ]
        return []

    def _distinct(self, table: np.ndarray, order: np.ndarray) -> np.ndarray:
        """`order` with one position per host and time."""
        there = table[order, _KIND] != _GONE
        same = (np.diff(table[order, _TIME]) == 0) & (np.diff(table[order, _HOST]) == 0)
        twice = np.flatnonzero(same & there[1:] & there[:-1])
        if not len(twice):
            return order
        keep, later = self._source.options.duplicates, order[twice + 1]
        differ = later[(table[order[twice], _X:] != table[later, _X:]).any(axis=1)]
        if len(differ) and keep is None:
            found = f"a second position at {table[differ[0], _TIME]:.15g} s"
            raise self._error(differ[0], found, 'give each host its own name, or use duplicates = "first" or "last"')
        self.notes.append(
            f"records that repeat a host's time ({len(twice)}, such as line {int(table[later[0], _LINE])}): "
            f"only the {keep or 'first'} at each time is used"
        )
        return np.delete(order, twice if keep == "last" else twice + 1)

    def _project(self, table: np.ndarray) -> Origin:
        """Replace degrees by meters."""
        there = table[:, _KIND] != _GONE
        latitude, longitude = table[there, _Y], table[there, _X]
        given = self._source.options.origin
        origin = Origin(*given) if given else origin_of(latitude, longitude)
        table[there, _X:_Z] = origin.to_meters(latitude, longitude)
        self.notes.append(f"degrees are projected to meters east and north of origin = {list(origin)}")
        reach = float(np.hypot(table[:, _X], table[:, _Y]).max())
        if (stretch := 1 / np.sinc(min(reach / 6.35e6, 3.14) / np.pi) - 1) > _STRETCH:
            self.notes.append(
                f"hosts get {reach / 1e3:.0f} km from the origin, where the projection stretches distances "
                f"by up to {stretch:.2%}"
            )
        return origin


def after(time: float) -> float:
    """The next instant. Lives exclude their end, so a host last seen at `time` leaves then."""
    return math.nextafter(time, math.inf)


def in_order(names: list[str]) -> list[str]:
    """Host names in numerical order if all are whole numbers, else unchanged."""
    return sorted(names, key=lambda name: (int(name), name)) if all(name.isdecimal() for name in names) else names


def _marks(ways: list[Trajectory], degrees: bool, unnamed: bool, time_unit: float) -> list[str]:
    """Notes on numbers that may stand for something else. In degrees, a mark for "no fix" is a teleport."""
    cure = "remove such records"
    return [
        *marks.clock(ways, time_unit),
        *(() if degrees else (*marks.nowhere(ways, cure), *marks.places(ways, cure))),
        *((*marks.heights(ways), *marks.other_heights(ways)) if unnamed else ()),
    ]


def _not_meters(table: np.ndarray) -> Iterator[str]:
    """Notes on x and y that look like the degrees of one region, in either order. A few damaged ones hide nothing."""
    there = table[:, _KIND] != _GONE
    bounds = np.array([_bulk(table[there, column]) for column in (_X, _Y)])
    if 0 < np.diff(bounds).max() < 1 < np.abs(bounds).max() <= 180:
        yield "x and y are read as lengths, but vary by less than 1 m; check that they are not degrees"


def _bulk(values: np.ndarray) -> tuple[float, float]:
    """The least and the greatest value, but for a few that are too large for a latitude or a longitude."""
    for most in (90, 180):
        if len(kept := values[np.abs(values) <= most]) >= _BULK * len(values):
            return kept.min(), kept.max()
    return values.min(), values.max()


def _path(rows: np.ndarray, high: bool, hold: bool) -> tuple[np.ndarray, np.ndarray]:
    """The times and points of one host."""
    times, kinds = rows[:, _TIME], rows[:, _KIND]
    if high and (known := kinds == _HIGH).any():
        rows[~known, _Z] = np.interp(times[~known], times[known], rows[known, _Z])
    there = kinds != _GONE
    latest = np.maximum.accumulate(np.where(there, np.arange(len(rows)), there.argmax()))
    points = rows[latest, _X : _Z + high]
    if hold:
        moves = np.flatnonzero((points[1:] != points[:-1]).any(axis=1)) + 1
        return np.insert(times, moves, times[moves]), np.insert(points, moves, points[moves - 1], axis=0)
    return times, points


def _lives(rows: np.ndarray, first: float, last: float, stay: bool) -> np.ndarray:
    """When one host exists, in a trace that covers the times from `first` to `last`."""
    end = rows[-1, _TIME]
    times = np.append(rows[:, _TIME], math.inf if stay or end >= last else after(end))
    lives = times[np.diff(rows[:, _KIND] != _GONE, prepend=False, append=False)].reshape(-1, 2)
    lives = lives[lives[:, 0] < lives[:, 1]]
    if len(lives) and lives[0, 0] <= (times[0] if stay else first):
        lives[0, 0] = -math.inf
    return np.asarray(lives)
