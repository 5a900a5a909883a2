"""Collects the positions that a reader parses, cleans them, and builds the movement."""

import math
from array import array
from bisect import bisect_right
from collections.abc import Iterable
from pathlib import Path

import numpy as np

from roamcast.mobility.geo import Origin, origin_of
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import MAX_SPEED
from roamcast.mobility.io.textfile import MAX_HOSTS, MAX_MAGNITUDE, FormatMismatch, TraceError, base_name
from roamcast.mobility.io.values import is_printable, quote
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

OPTIONS = ("duplicates", "absent", "unplaced")  # of every format that uses `Samples`
GAP_OPTIONS = (*OPTIONS, "gaps", "max_gap")  # of those in which a long time between records is a gap, not a leg
MAX_SAMPLES = 10_000_000
MAX_NAME = 256
_MAX_STRETCH = 0.01  # relative error of the projection
_MAX_CONFLICTS = 0.25  # share of the records
_GPS_ERROR = 30.0  # m by which ordinary fixes of one place differ
_SPIKE_SPEED = 15.0  # m/s that a spike exceeds
_SPIKE_FACTOR = 5.0  # times the host's median speed, likewise
_MAX_SPIKE_FIXES = 5
NO_FIX = "records without a fix skipped"
UNTIMED = "untimed points skipped"
_LINE, _HOST, _KIND, _TIME, _X, _Y, _Z = range(7)
_ABSENT, _2D, _3D = 0.0, 2.0, 3.0  # kinds of rows


class Samples:
    """Timed positions of hosts in any order, in s and m. All methods raise TraceError."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._hosts: dict[str, int] = {}
        self._rows = array("d")
        self._files = [source.path]
        self._starts = [0]

    def __len__(self) -> int:
        return len(self._rows) // 7

    def begin(self, file: Path) -> str:
        """Attribute the next samples to `file`, and return its stem as a host name."""
        self._files.append(file)
        self._starts.append(len(self))
        return Path(base_name(file)).stem

    def declare(self, line: int, host: str, once: bool = False) -> int:
        """Register a host and return its index. With `once`, refuse a name that is already in use."""
        path = self._files[-1]
        if host in self._hosts:
            if once:
                raise TraceError(path, line, f"found host {quote(host)} a second time; give each host its own name")
        elif not 0 < len(host) <= MAX_NAME or not is_printable(host):
            raise TraceError(path, line, f"found host {quote(host)}; expected 1 to {MAX_NAME} printable characters")
        elif len(self._hosts) == MAX_HOSTS:
            raise TraceError(path, line, f"found more than {MAX_HOSTS} hosts; give at most that many")
        return self._hosts.setdefault(host, len(self._hosts))

    def add(self, line: int, host: str, time: float, x: float, y: float, z: float | None = None) -> None:
        """Add a position. In degrees, x is the longitude and y the latitude."""
        index = self._hosts.get(host)
        if index is None:
            index = self.declare(line, host)
        if len(self._rows) >= 7 * MAX_SAMPLES:
            raise TraceError(self._files[-1], line, f"found more than {MAX_SAMPLES} positions; split the trace")
        self._rows.fromlist([line, index, _2D if z is None else _3D, time, x, y, z or 0.0])

    def extend(self, lines: np.ndarray, hosts: Iterable[str], times: np.ndarray, points: np.ndarray) -> None:
        """Add positions (k, 2 or 3). A height or a time may be NaN, and an x of NaN marks an absence."""
        if len(self) + len(lines) > MAX_SAMPLES:
            raise TraceError(self._files[-1], None, f"found more than {MAX_SAMPLES} positions; split the trace")
        indexes = [self._hosts.get(host) or self.declare(line, host) for line, host in zip(lines.tolist(), hosts)]
        points = np.pad(points, ((0, 0), (0, 3 - points.shape[1])), constant_values=math.nan)
        kinds = np.select(list(np.isnan(points[:, [0, 2]]).T), (_ABSENT, _2D), _3D)
        self._rows.frombytes(np.column_stack((lines, indexes, kinds, times, np.nan_to_num(points))).tobytes())

    def leave(self, line: int, host: str, time: float) -> None:
        """Mark the host absent from `time` until its next position. Pass `after(t)` if it is still present at t."""
        self.add(line, host, time, 0.0, 0.0)
        self._rows[_KIND - 7] = _ABSENT

    def could_be_degrees(self) -> bool:
        """Return whether there are positions, and all are valid as longitude and latitude."""
        return bool(len(self) and (np.abs(np.frombuffer(self._rows).reshape(-1, 7)[:, _X:_Z]) <= (180, 90)).all())

    def movement(
        self,
        *,
        degrees: bool = False,
        span: tuple[float, float] | None = None,
        stay: bool = False,
        hold: bool = False,
        jumps: bool = False,
        recorded: bool = False,
    ) -> Movement:
        """Build the movement in the file's own times; call it once. Hosts are in order of appearance, or of number.

        Args:
            degrees: x and y are longitude and latitude.
            span: The first and last time that the file declares; by default, those of its records.
            stay: Hosts also exist before their first record and after their last.
            hold: A host keeps each position until its next one, and then jumps.
            jumps: Two positions at one time are a jump instead of duplicates.
            recorded: The positions may be measurements, with null fixes and spikes.
        """
        source = self._source
        options = self._source.options
        table = np.frombuffer(self._rows).reshape(-1, 7)
        if not table[:, _KIND].any():
            raise FormatMismatch(source.path, None, "found no position with a time; give a trace that has some")
        self._check(table, degrees)
        table = self._place_untimed(table)
        if degrees and recorded:
            table = self._drop_null_fixes(table)
        origin = self._project(table) if degrees else None
        has_heights = bool(table[:, _Z].any())
        if has_heights:  # `_waypoints` interpolates instead, for hosts that have some heights
            table[table[:, _KIND] == _2D, _Z] = np.median(table[table[:, _KIND] == _3D, _Z])
        table = self._sort(table)
        if not jumps:
            table = self._drop_duplicates(table)
        groups = np.split(table, np.flatnonzero(np.diff(table[:, _HOST])) + 1)
        if recorded and (degrees or options.max_speed) and not options.teleports:
            groups = [self._drop_spikes(rows) for rows in groups]
        first, last = span or (min(rows[0, _TIME] for rows in groups), max(rows[-1, _TIME] for rows in groups))
        declared = list(self._hosts)
        trajectories = {}
        for rows in groups:
            if rows[:, _KIND].any():
                fixed = recorded and not options.absent and len(rows) == 1 and rows[0, _TIME] == first
                presence = _presence(rows, first, last, stay or fixed)
                trajectories[declared[int(rows[0, _HOST])]] = Trajectory(*_waypoints(rows, has_heights, hold), presence)
        if degrees:
            self._check_stretch(max(np.hypot(rows[:, _X], rows[:, _Y]).max() for rows in groups))
        source.unplaced.extend(name for name in declared if name not in trajectories)
        names = sort_numerically(list(trajectories))
        duration_source = "from the file" if span else "from its last record"
        return Movement(
            names,
            [trajectories[name] for name in names],
            last,
            duration_source=duration_source,
            origin=origin,
            projected=degrees,
        )

    def _error(self, row: int, found: str, hint: str) -> TraceError:
        path = self._files[bisect_right(self._starts, row) - 1]
        host = quote(list(self._hosts)[int(self._rows[7 * row + _HOST])])
        return TraceError(path, int(self._rows[7 * row + _LINE]), f"found {found} for host {host}; {hint}")

    def _check(self, table: np.ndarray, degrees: bool) -> None:
        plane = (("longitude", 180.0), ("latitude", 90.0)) if degrees else (("x", MAX_MAGNITUDE), ("y", MAX_MAGNITUDE))
        for column, (name, limit) in enumerate((("time", MAX_MAGNITUDE), *plane, ("height", MAX_MAGNITUDE)), _TIME):
            invalid = np.flatnonzero(np.abs(table[:, column]) > limit)
            if len(invalid):
                found = f"{name} {table[invalid[0], column]:.15g}"
                raise self._error(invalid[0], found, f"expected a number within +-{limit:g}")

    def _place_untimed(self, table: np.ndarray) -> np.ndarray:
        """Let each host without any time stand at its first position throughout, and drop the other untimed rows."""
        is_untimed = np.isnan(table[:, _TIME])
        if not is_untimed.any():
            return table
        timed, untimed = table[~is_untimed], table[is_untimed]
        hosts, first_rows = np.unique(untimed[:, _HOST], return_index=True)
        standing = untimed[first_rows[~np.isin(hosts, timed[:, _HOST])]]
        self._source.count(UNTIMED, len(untimed) - len(standing))
        self._source.count("hosts without times stand still", len(standing))
        ends = np.unique([timed[:, _TIME].min(), timed[:, _TIME].max()] if len(timed) else [0.0])
        copies = np.repeat(standing, len(ends), axis=0)
        copies[:, _TIME] = np.tile(ends, len(standing))
        return np.concatenate((timed, copies))

    def _drop_null_fixes(self, table: np.ndarray) -> np.ndarray:
        """Drop the 0, 0 of receivers without a fix, unless the trace comes within a degree of that point."""
        present = table[:, _KIND] != _ABSENT
        offset = np.abs(table[:, _X:_Z]).max(axis=1)
        null = present & (offset == 0)
        if not null.any() or not offset.any() or offset[offset > 0].min() < 1:
            return table
        self._source.count(NO_FIX, null.sum())
        return np.asarray(table[~null])

    def _sort(self, table: np.ndarray) -> np.ndarray:
        """Sort the rows by host and time, stably."""
        order = np.lexsort((table[:, _TIME], table[:, _HOST]))
        if ((np.diff(order) < 0) & (np.diff(table[order, _HOST]) == 0)).any():
            self._source.assume("sorted by time")
        for column in table.T:  # in place, which halves the memory
            column[:] = column[order]
        return table

    def _drop_duplicates(self, table: np.ndarray) -> np.ndarray:
        """Keep one position per host and time in a sorted table."""
        present = table[:, _KIND] != _ABSENT
        keep = self._source.options.duplicates
        same = (np.diff(table[:, _TIME]) == 0) & (np.diff(table[:, _HOST]) == 0)
        repeats = np.flatnonzero(same & present[1:] & present[:-1]) + 1
        if not len(repeats):
            return table
        self._source.count("duplicate times dropped", len(repeats))
        conflicts = repeats[np.hypot(*(table[repeats, _X:_Z] - table[repeats - 1, _X:_Z]).T) > _GPS_ERROR]
        if not keep and len(conflicts) > _MAX_CONFLICTS * len(table):
            message = f"{len(conflicts)} of {len(table)} records give a host two positions at one time, and are dropped"
            hint = 'give each host its own name (in a table, a column "node"), or use duplicates = "first" or "last"'
            self._source.warn("conflicting-positions", message, hint)
        return np.delete(table, repeats - (keep == "last"), axis=0)

    def _drop_spikes(self, rows: np.ndarray) -> np.ndarray:
        fixes = np.flatnonzero(rows[:, _KIND] != _ABSENT)
        spikes = fixes[_find_spikes(rows[fixes, _TIME], rows[fixes, _X:_Z], self._source.options.max_speed)]
        self._source.count("position spikes dropped", len(spikes))
        return np.delete(rows, spikes, axis=0) if len(spikes) else rows  # which saves a copy

    def _project(self, table: np.ndarray) -> Origin:
        """Replace degrees by meters."""
        present = table[:, _KIND] != _ABSENT
        latitude, longitude = table[present, _Y], table[present, _X]
        given = self._source.options.origin
        origin = Origin(*given) if given else origin_of(latitude, longitude)
        table[present, _X:_Z] = origin.to_meters(latitude, longitude)
        return origin

    def _check_stretch(self, reach: float) -> None:
        """Warn if the projection is inaccurate at `reach` (m) from the origin."""
        if (stretch := 1 / np.sinc(min(reach / 6.35e6, 3.14) / np.pi) - 1) > _MAX_STRETCH:
            message = (
                f"hosts get {reach / 1e3:.0f} km from the origin, where distances are up to {stretch:.0%} too long"
            )
            self._source.warn("distorted-distances", message, "use the records of one region")


def _find_spikes(times: np.ndarray, points: np.ndarray, max_speed: float | None) -> np.ndarray:
    """Return a (k,) mask of the outliers among one host's times (k,) in s and points (k, 2) in m.

    A spike is a short series of fixes that the host leaps to and back from. The ends of a track (a stale fix after a
    cold start) have only one leap, which must then be a teleport.
    """
    spikes = np.zeros(len(times), dtype=bool)
    if len(times) < 3:
        return spikes
    lengths = np.hypot(*np.diff(points, axis=0).T)
    speeds = lengths / np.diff(times).clip(min=1e-9)
    limit = max_speed or np.clip(_SPIKE_FACTOR * np.median(speeds), _SPIKE_SPEED, MAX_SPEED)
    leaps = np.flatnonzero((speeds > limit) & (lengths > (0 if max_speed else _GPS_ERROR))).tolist()
    for k, out in enumerate(leaps):
        for back in leaps[k + 1 : k + 1 + _MAX_SPIKE_FIXES]:
            if spikes[out] or back - out > _MAX_SPIKE_FIXES:
                break
            if math.dist(points[out], points[back + 1]) < min(lengths[out], lengths[back]) / 2:
                spikes[out + 1 : back + 1] = True
                break
    teleports = [leg for leg in leaps if speeds[leg] > (max_speed or MAX_SPEED) and not spikes[leg : leg + 2].any()]
    if len(teleports) <= 2 and len(times) > 2 * _MAX_SPIKE_FIXES:
        for leg in teleports:
            if leg < _MAX_SPIKE_FIXES:
                spikes[: leg + 1] = True
            elif len(times) - 1 - leg <= _MAX_SPIKE_FIXES:
                spikes[leg + 1 :] = True
    return spikes


def after(time: float) -> float:
    """Return the next float. Presence intervals exclude their end, so a host last seen at `time` leaves then."""
    return math.nextafter(time, math.inf)


def sort_numerically(names: list[str]) -> list[str]:
    """Return host names in numerical order if all are integers, and otherwise unchanged."""
    return sorted(names, key=lambda name: (int(name), name)) if all(name.isdecimal() for name in names) else names


def _waypoints(rows: np.ndarray, has_heights: bool, hold: bool) -> tuple[np.ndarray, np.ndarray]:
    """Return the times and points of one host."""
    times = rows[:, _TIME]
    kinds = rows[:, _KIND]
    if has_heights and (known := kinds == _3D).any():
        rows[~known, _Z] = np.interp(times[~known], times[known], rows[known, _Z])
    present = kinds != _ABSENT
    latest = np.maximum.accumulate(np.where(present, np.arange(len(rows)), present.argmax()))
    points = rows[latest, _X : _Z + has_heights]
    if hold:
        moves = np.flatnonzero((points[1:] != points[:-1]).any(axis=1)) + 1
        return np.insert(times, moves, times[moves]), np.insert(points, moves, points[moves - 1], axis=0)
    return times, points


def _presence(rows: np.ndarray, first: float, last: float, stay: bool) -> np.ndarray:
    """Return the (m, 2) intervals in which one host exists, in a trace from `first` to `last`."""
    end = rows[-1, _TIME]
    times = np.append(rows[:, _TIME], math.inf if stay or end >= last else after(end))
    presence = times[np.diff(rows[:, _KIND] != _ABSENT, prepend=False, append=False)].reshape(-1, 2)
    presence = presence[presence[:, 0] < presence[:, 1]]
    if len(presence) and presence[0, 0] <= (times[0] if stay else first):
        presence[0, 0] = -math.inf
    return np.asarray(presence)
