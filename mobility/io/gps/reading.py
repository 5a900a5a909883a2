"""What the GPS readers share: counted notes, and the rules that turn tracks and logs into hosts."""

from __future__ import annotations

import math
from array import array
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility.geo import within_bounds
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.marks import DEEPEST
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.samples import MOST_NAME, MOST_SAMPLES, Samples
from roamcast.mobility.io.textfile import MOST_NODES, NotUnderstood, TraceError
from roamcast.mobility.io.values import is_number, number, quoted
from roamcast.mobility.movement import Movement

Fix = tuple[int, float, float, float, float]  # line, time, x or longitude, y or latitude, height; NaN if unknown
FLAT_FIX = "heights of 2D fixes are read as unknown"
JOINED = "breaks between segments are treated like any other time between two points"
UNMEASURED = "positions marked as estimated, manual or simulated are used"
TORN = "torn lines and other text are skipped"
_BOXES = 2  # GPX has two places for the bounds of a file
_STUCK = 1e-3  # s: a clock that advances less than this over a whole track is not running


@dataclass
class Track:
    """The points of one host. Of the tracks in a file, only those of the lowest rank that has points are used."""

    line: int
    kind: str  # plural, for a note
    rank: int
    name: str = ""
    fixes: array[float] = field(default_factory=lambda: array("d"))
    labels: dict[str, object] = field(default_factory=dict)  # the first value of each that its points have

    def table(self) -> np.ndarray:
        """(k, 5): a view of the fixes."""
        return np.frombuffer(self.fixes).reshape(-1, 5)

    def timed(self) -> bool:
        """Whether the track has times from a running clock."""
        times = self.table()[:, 1]
        times = times[~np.isnan(times)]
        return bool(np.ptp(times) >= _STUCK) if len(times) > 2 else bool(len(times))


class Reading:
    """The state of reading one trace; `path` is the current file. All methods raise TraceError."""

    def __init__(self, source: Source) -> None:
        self.path, self.options, self.samples = source.path, source.options, Samples(source)
        self.notes, self.unread = self.samples.notes, source.unread
        self.folder = source.files != (source.path,)
        self.tracks: list[Track] = []
        self.boxes: list[tuple[int, object]] = []  # the bounds of the whole file, with their line
        self._counts: dict[str, tuple[int, str]] = {}
        self._held = 0

    def begin(self, path: Path) -> str:
        """Move on to a file. Returns its name without endings."""
        self.path, self.tracks, self.boxes = path, [], []
        return self.samples.begin(path)

    def count(self, line: int, what: str) -> None:
        """Count an event for a note, which also says where it first happened."""
        count, first = self._counts.get(what) or (0, quoted(self.path.name) + (f", line {line}" if line else ""))
        self._counts[what] = count + 1, first

    def counted(self) -> list[str]:
        """A note for each kind of event so far."""
        return [f"{what} ({count}, the first: {first})" for what, (count, first) in self._counts.items()]

    def time(self, line: int, word: str) -> float:
        """A timestamp or a plain number in s; NaN if the word is empty."""
        if not is_number(word):
            return self.samples.timestamps.read(self.path, line, word) if word else math.nan
        unit = self.options.time_unit or "s"
        self.count(line, f"times that are plain numbers are read as {unit}")
        return number(self.path, line, word, SECONDS[unit])

    def place(self, line: int, words: list[str]) -> tuple[float, float, float]:
        """Longitude, latitude and height (NaN if missing) from two or three words."""
        if len(words) not in (2, 3):
            found = f"found a position of {len(words)} values"
            raise TraceError(self.path, line, f"{found}; expected longitude, latitude and an optional height")
        x, y, *z = (number(self.path, line, word) for word in words)
        return x, y, z[0] if z else math.nan

    def compare(self, line: int, box: object, tracks: Iterable[Track]) -> None:
        """Count the tracks that leave their stated bounds: a list of degrees, as in GeoJSON's "bbox"."""
        for track in tracks:
            if not within_bounds(box, track.table()[:, 2:]):
                self.count(line, "tracks leave the bounds that the file states, so one of the two is wrong")

    def label(self, line: int, track: Track, key: str, value: object) -> None:
        """A label of a point. It is harmless only while it does not tell the points of one host apart."""
        if value not in (None, "") and track.labels.setdefault(key, value) != value:
            self.count(line, f"points of one track or name are one host, although their {key} differs")

    def accepts_void(self, line: int) -> bool:
        """Whether to use a position that the receiver marked as having no fix."""
        use = self.options.no_fix == "use"
        self.count(line, "positions marked as no fix are " + ("used" if use else 'skipped unless no_fix = "use"'))
        return use

    def accepts_fix(self, line: int, fix: str) -> bool:
        """Whether to use a position with this kind of fix, as GPX names them; it may be empty."""
        if fix.lower() not in ("", "none", "2d", "3d", "dgps", "pps"):
            self.unread.add(self.path, line, "fix", fix)
        return fix.lower() != "none" or self.accepts_void(line)

    def accepts_height(self, line: int, fix: str) -> bool:
        """Whether a height that comes with this kind of fix was measured."""
        if flat := fix.lower() == "2d":
            self.count(line, FLAT_FIX)
        return not flat

    def track(self, line: int, kind: str, rank: int, name: str = "") -> Track:
        """A new track of the current file."""
        if len(self.tracks) == MOST_NODES:
            raise TraceError(self.path, line, f"found more than {MOST_NODES} tracks; split the file")
        self.tracks.append(Track(line, kind, rank, name))
        return self.tracks[-1]

    def hold(self, values: array[float], row: tuple[float, ...]) -> None:
        """Keep a position, whose first value is its line, until its host and time are known."""
        self._held += 1
        if self._held > MOST_SAMPLES:
            raise TraceError(self.path, int(row[0]), f"found more than {MOST_SAMPLES} positions; split the trace")
        values.extend(row)

    def add(self, host: str, fixes: Iterable[Fix]) -> None:
        """Give a host those of the fixes that have a time."""
        for line, time, x, y, z in fixes:
            if math.isnan(time):
                self.count(int(line), "positions without a time are skipped")
                continue
            if z <= DEEPEST:
                self.count(int(line), f"heights of {DEEPEST:g} m or less are read as unknown")
            self.samples.add(int(line), host, time, x, y, z if z > DEEPEST else None)

    def movement(self, source: Source, degrees: bool = True, sort: bool = False) -> Movement:
        """The result. If nothing is left, the error says what was skipped."""
        if not len(self.samples) and self._counts:
            found = f"found no usable position, as {' and '.join(self.counted())}"
            raise NotUnderstood(source.path, None, f"{found}; give a trace that has some")
        self.notes[:] = dict.fromkeys(self.notes + self.counted())
        return self.samples.movement(degrees=degrees, sort=sort)


def tidy(name: str) -> str:
    """A name on one line. One that is too long is cut, but stays too long for a host."""
    return " ".join(name[: 4 * MOST_NAME].split())


def read_logs(
    parse: Callable[[Reading], Iterable[Fix]], source: Source, degrees: bool = True, sort: bool = False
) -> Movement:
    """Each file is one host, named after the file. Raises TraceError."""
    reading = Reading(source)
    for path in source.files:
        host = reading.begin(path)
        reading.samples.declare(0, host, once=True)
        reading.add(host, parse(reading))
    return reading.movement(source, degrees, sort)


def read_tracks(parse: Callable[[Reading], None], source: Source) -> Movement:
    """Each track of a single file is a host, and so is each file of a folder. Raises TraceError."""
    reading = Reading(source)
    for path in source.files:
        stem = reading.begin(path)
        parse(reading)
        tracks = _best(reading)
        for line, box in reading.boxes[:_BOXES]:
            reading.compare(line, box, tracks)
        _settle_times(reading, tracks)
        if reading.folder:
            reading.samples.declare(0, stem, once=True)
        if len(tracks) > 1:
            reading.notes.append(
                "the tracks of each file are joined into one host"
                if reading.folder
                else "each track is a host; to join them into one, give a folder that contains the file"
            )
        for k, track in enumerate(tracks, 1):
            host = stem
            if not reading.folder:
                host = track.name or (f"{stem}-{k}" if len(tracks) > 1 else stem)
                reading.samples.declare(track.line, host, once=True)
            reading.add(host, (row.tolist() for row in track.table()))
    return reading.movement(source)


def _best(reading: Reading) -> list[Track]:
    """Exporters often repeat a track as a line or as points, which must not become more hosts."""
    rank = min((track.rank for track in reading.tracks if track.fixes), default=0)
    for track in reading.tracks:
        if track.rank != rank:
            reading.count(track.line, f"{track.kind} are skipped in favor of the file's other positions")
    return [track for track in reading.tracks if track.rank == rank]


def _settle_times(reading: Reading, tracks: list[Track]) -> None:
    """Space the points by `step` if no track of the file has usable times."""
    step, start = reading.options.step, 0
    if any(track.timed() for track in tracks):
        if step:
            reading.notes.append("step is ignored for files that have times")
        return
    for table in (track.table() for track in tracks if track.fixes):
        found = "points without times" if np.isnan(table[:, 1]).all() else "points that all have the same time"
        if not step:
            cure = "export the track with its times, or give step, the seconds from one point to the next"
            raise TraceError(reading.path, int(table[0, 0]), f"found only {found}; {cure}")
        table[:, 1] = step * (start + np.arange(len(table)))
        start += len(table) if reading.folder else 0
        reading.notes.append(f"{found} are spaced {step:g} s apart, and each such host starts at 0 s")
