"""The rules by which the GPS readers turn tracks and logs into hosts."""

import math
from array import array
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.samples import MAX_NAME, MAX_SAMPLES, NO_FIX, UNTIMED, Samples
from roamcast.mobility.io.textfile import MAX_HOSTS, FormatMismatch, TraceError, Truncated
from roamcast.mobility.io.values import infer_time_unit, is_number, number, timestamp
from roamcast.mobility.movement import Movement

type Fix = tuple[int, float, float, float, float]  # line, time, x or longitude, y or latitude, height; NaN if unknown
DAMAGED = "damaged lines skipped"
_UNKNOWN_HEIGHT = -9999.0  # m: loggers write this or less
_WALKING_SPEED = 1.4  # m/s
_MIN_CLOCK_SPAN = 1e-3  # s: a clock that advances less than this over a whole track is not running


@dataclass
class Track:
    """The points of one host. Of the tracks in a file, only those of the lowest rank that has points are used."""

    line: int
    kind: str  # plural, for the summary
    rank: int
    name: str = ""
    fixes: array[float] = field(default_factory=lambda: array("d"))

    def table(self) -> np.ndarray:
        """Return a (k, 5) view of the fixes."""
        return np.frombuffer(self.fixes).reshape(-1, 5)

    def has_times(self) -> bool:
        """Return whether the track has times from a running clock."""
        times = self.table()[:, 1]
        times = times[~np.isnan(times)]
        return bool(np.ptp(times) >= _MIN_CLOCK_SPAN) if len(times) > 2 else bool(len(times))


class FixCollector:
    """The state of reading one trace; `path` is the current file. All methods raise TraceError."""

    def __init__(self, source: Source) -> None:
        self.path = source.path
        self.options = source.options
        self.samples = Samples(source)
        self.source = source
        self.folder = source.files != (source.path,)
        self.tracks: list[Track] = []
        self._held = 0

    def begin(self, path: Path) -> str:
        """Move on to a file, and return its stem."""
        self.path = path
        self.tracks = []
        return self.samples.begin(path)

    def time(self, line: int, word: str) -> float:
        """Parse a timestamp or a plain number as s; return NaN for an empty word."""
        if not is_number(word):
            return timestamp(self.path, line, word) if word else math.nan
        unit = self.options.time_unit or infer_time_unit(float(word))
        self.source.assume(f"times in {unit}")
        return number(self.path, line, word, SECONDS[unit])

    def place(self, line: int, words: list[str]) -> tuple[float, float, float]:
        """Parse longitude, latitude and height (NaN if missing) from two or three words."""
        if len(words) not in (2, 3):
            found = f"found a position of {len(words)} values"
            raise TraceError(self.path, line, f"{found}; expected longitude, latitude and an optional height")
        x, y, *z = (number(self.path, line, word) for word in words)
        return x, y, z[0] if z else math.nan

    def accept_no_fix(self) -> bool:
        """Count a position that the receiver marked as having no fix, and return whether to use it."""
        use = self.options.no_fix == "use"
        self.source.count("records without a fix used" if use else NO_FIX)
        return use

    def accept_fix(self, fix: str) -> bool:
        """Return whether to use a position with this GPX fix type, which may be empty."""
        return fix.lower() != "none" or self.accept_no_fix()

    def track(self, line: int, kind: str, rank: int, name: str = "") -> Track:
        """Add a track to the current file, and return it."""
        if len(self.tracks) == MAX_HOSTS:
            raise TraceError(self.path, line, f"found more than {MAX_HOSTS} tracks; split the file")
        self.tracks.append(Track(line, kind, rank, name))
        return self.tracks[-1]

    def buffer(self, values: array[float], row: tuple[float, ...]) -> None:
        """Keep a position, whose first value is its line, until its host and time are known."""
        self._held += 1
        if self._held > MAX_SAMPLES:
            raise TraceError(self.path, int(row[0]), f"found more than {MAX_SAMPLES} positions; split the trace")
        values.extend(row)

    def add(self, host: str, fixes: Iterable[Fix]) -> None:
        """Add the timed fixes to a host."""
        for line, time, x, y, z in fixes:
            if math.isnan(time):
                self.source.count(UNTIMED)
                continue
            self.samples.add(int(line), host, time, x, y, z if z > _UNKNOWN_HEIGHT else None)

    def movement(self, degrees: bool = True) -> Movement:
        """Build the movement. If no position is left, the error lists the skipped records."""
        if not len(self.samples) and self.source.counts:
            found = f"found no usable position ({', '.join(self.source.counts)})"
            hint = 'if the positions are valid, use no_fix = "use"' if NO_FIX in self.source.counts else "give a track"
            raise FormatMismatch(self.source.path, None, f"{found}; {hint}")
        return self.samples.movement(degrees=degrees, recorded=True)


def normalize_name(name: str) -> str:
    """Collapse the white space in a name."""
    return " ".join(name[: 4 * MAX_NAME].split())


def read_logs(parse: Callable[[FixCollector], Iterable[Fix]], source: Source, degrees: bool = True) -> Movement:
    """Read each file as one host, named after the file. Raises TraceError."""
    collector = FixCollector(source)
    for path in source.files:
        host = collector.begin(path)
        collector.samples.declare(0, host, once=True)
        collector.add(host, parse(collector))
    return collector.movement(degrees)


def read_tracks(parse: Callable[[FixCollector], None], source: Source) -> Movement:
    """Read each track of a single file as a host, or each file of a folder. Raises TraceError."""
    collector = FixCollector(source)
    for path in source.files:
        stem = collector.begin(path)
        try:
            parse(collector)
        except Truncated as error:
            if not any(track.fixes for track in collector.tracks):
                raise
            source.accept_truncation(error)
        tracks = _select_tracks(collector)
        if tracks and not any(track.has_times() for track in tracks):
            _assign_times(collector, tracks)
        if collector.folder:
            collector.samples.declare(0, stem, once=True)
        uses = Counter(track.name or stem for track in tracks)
        for k, track in enumerate(tracks, 1):
            host = stem
            if not collector.folder:
                name = track.name or stem
                host = name if uses[name] == 1 else f"{name}-{k}"
                collector.samples.declare(track.line, host, once=True)
            collector.add(host, (row.tolist() for row in track.table()))
    return collector.movement()


def _select_tracks(collector: FixCollector) -> list[Track]:
    """Return the best kind of tracks in the file, because exporters often repeat a track as a line or as points."""
    tracks = [track for track in collector.tracks if track.fixes]
    ranks = [(bool(np.isnan(track.table()[:, 1]).all()), track.rank) for track in tracks]
    best = min(ranks, default=None)
    for track, rank in zip(tracks, ranks):
        if rank != best:
            collector.source.count(f"{'untimed ' * rank[0]}{track.kind} skipped")
    return [track for track, rank in zip(tracks, ranks) if rank == best]


def _assign_times(collector: FixCollector, tracks: list[Track]) -> None:
    """Space untimed points by the option `step`, or else by their distance at walking speed."""
    step = collector.options.step
    start = 0.0
    tables = [track.table() for track in tracks]
    if step:
        collector.source.assume(f"untimed points {step:g} s apart")
    else:
        message = f"{collector.path.name} has no usable times, so hosts walk along it at {_WALKING_SPEED} m/s from 0 s"
        collector.source.warn(
            "no-timestamps", message, "export it with times, or give step, the seconds between points"
        )
    previous = None  # the end of the track before, if it belongs to the same host
    for table in tables:
        points = np.vstack((table[0, 2:4] if previous is None else previous, table[:, 2:4]))
        if step:
            table[:, 1] = start + step * (np.arange(len(table)) + (previous is not None))
        else:
            table[:, 1] = start + np.cumsum(_distances(points)) / _WALKING_SPEED
        if collector.folder:
            start = table[-1, 1]
            previous = points[-1]


def _distances(points: np.ndarray) -> np.ndarray:
    """Return the (k - 1,) distances in m between k longitudes and latitudes; 0 next to an invalid point."""
    from pyproj import Geod  # slow to import

    return np.asarray(np.nan_to_num(Geod(ellps="WGS84").line_lengths(points[:, 0], points[:, 1])))
