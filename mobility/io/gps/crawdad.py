"""Two CRAWDAD data sets with a file per host: ncsu/mobilitymodels (KAIST) and epfl/mobility (Cabspotting).

See docs/formats/kaist.md and docs/formats/cabspotting.md.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

from roamcast.mobility.io import marks
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.reading import Fix, Reading, read_logs
from roamcast.mobility.io.gps.writing import LOGS, Rows, write_logs
from roamcast.mobility.io.samples import RECORDED
from roamcast.mobility.io.textfile import NotUnderstood, TraceError, read_lines
from roamcast.mobility.io.unread import heading
from roamcast.mobility.io.values import is_number, number


def _numbers(reading: Reading, columns: str, short: str) -> Iterator[tuple[int, list[float]]]:
    width, usual = len(columns.split()), heading(short.split())
    for line, text in enumerate(read_lines(reading.path, reading.notes), 1):
        words = text.split(None, width)
        reading.notes += marks.numbered(line, words) if line == 1 else ()
        if not words or words[0].startswith("#"):
            reading.unread.comment(reading.path, line, text, usual)
            continue
        if len(words) != width or not all(map(is_number, words)):
            raise NotUnderstood(reading.path, line, f"found a line that is not {width} numbers; expected `{columns}`")
        yield line, [number(reading.path, line, word) for word in words]


def _first_row(head: Head) -> list[float]:
    """This alone makes a file a member of a folder, so that later damage is an error and not a skipped host."""
    words = head.lines[0].split() if head.lines else []
    return list(map(float, words)) if all(map(is_number, words)) else []


def _recognize_kaist(head: Head) -> Match:
    if len(_first_row(head)) != 3:
        return Match.NO
    regular = len(head.numbers) > 2 and all(len(row) == 3 and row[0] == 30 * k for k, row in enumerate(head.numbers))
    return Match.SURE if regular and head.lines[0].count("e") == 3 else Match.MAYBE


def _parse_kaist(reading: Reading) -> Iterator[Fix]:
    for line, (time, x, y) in _numbers(reading, "time x y", "t x y"):
        yield line, time, x, y, math.nan


def _kaist_lines(path: Path, rows: Rows) -> Iterator[str]:
    for time, x, y in rows:
        yield f"{time:.16e}\t{x:.16e}\t{y:.16e}\n"


def _is_cab(row: list[float]) -> bool:
    return len(row) == 4 and abs(row[0]) <= 90 and abs(row[1]) <= 180 and row[2] in (0, 1)


def _recognize_cabs(head: Head) -> Match:
    if not _is_cab(_first_row(head)):
        return Match.NO
    dated = all(_is_cab(row) and row[3] > 1e8 for row in head.numbers)
    newest_first = dated and bool(head.numbers) and head.numbers[0][3] >= head.numbers[-1][3]  # unlike a logger's
    return Match.SURE if newest_first and any(row[0] % 1 for row in head.numbers) else Match.MAYBE


def _parse_cabs(reading: Reading) -> Iterator[Fix]:
    last, trend = math.nan, 0.0
    for line, (lat, lon, occupied, time) in _numbers(reading, "latitude longitude occupied time", "lat lon occupied t"):
        if occupied not in (0, 1):
            raise NotUnderstood(reading.path, line, f"found {occupied:g} in the third column; expected 0 or 1")
        if (time - last) * trend < 0:
            reading.count(line, "times that break the order of their file are sorted, although they may be damaged")
        elif not trend and abs(time - last) > 0:
            trend = time - last
        last = time
        yield line, time, lon, lat, math.nan


def _cab_lines(path: Path, rows: Rows) -> Iterator[str]:
    for time, lat, lon in reversed(rows):
        if time % 1:
            found = f"found time {time:.15g} s, but cabspotting has whole seconds"
            raise TraceError(path, None, f'{found}; use a whole step and time_zero = "first"')
        yield f"{lat:.9f} {lon:.9f} 0 {time:.0f}\n"


KAIST = Format(
    name="kaist",
    title="a KAIST track",
    endings=(),  # .txt must not decide what a table of numbers means
    recognize=_recognize_kaist,
    read=partial(read_logs, _parse_kaist, degrees=False),
    write=partial(write_logs, _kaist_lines, ".txt", degrees=False),
    holds=replace(LOGS, heights=False, degrees="never", rounding=0.0),
    options=RECORDED,
    asks_absent=True,
    folder=True,
)
CABSPOTTING = replace(
    KAIST,
    name="cabspotting",
    title="a Cabspotting track",
    recognize=_recognize_cabs,
    read=partial(read_logs, _parse_cabs, sort=True),
    write=partial(write_logs, _cab_lines, ".txt"),
    holds=replace(LOGS, heights=False),
)
