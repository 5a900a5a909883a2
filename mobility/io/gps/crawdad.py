"""Two CRAWDAD data sets with a file per host: ncsu/mobilitymodels (KAIST) and epfl/mobility (Cabspotting).

See docs/reference/formats/gps.md.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.collector import Fix, FixCollector, read_logs
from roamcast.mobility.io.samples import GAP_OPTIONS
from roamcast.mobility.io.textfile import FormatMismatch, read_lines
from roamcast.mobility.io.values import is_number, number


def _numbers(collector: FixCollector, columns: str) -> Iterator[tuple[int, list[float]]]:
    width = len(columns.split())
    for line, text in enumerate(read_lines(collector.path), 1):
        words = text.split(None, width)
        if not words or words[0].startswith("#"):
            continue
        if len(words) != width or not all(map(is_number, words)):
            raise FormatMismatch(
                collector.path, line, f"found a line that is not {width} numbers; expected `{columns}`"
            )
        yield line, [number(collector.path, line, word) for word in words]


def _first_row(head: Head) -> list[float]:
    """Return the numbers of the first line. It alone decides, so that later damage is an error, not a skipped file."""
    words = head.lines[0].split() if head.lines else []
    return list(map(float, words)) if all(map(is_number, words)) else []


def _recognize_kaist(head: Head) -> Match:
    if len(_first_row(head)) != 3:
        return Match.NO
    regular = len(head.numbers) > 2 and all(len(row) == 3 and row[0] == 30 * k for k, row in enumerate(head.numbers))
    return Match.SURE if regular and head.lines[0].count("e") == 3 else Match.MAYBE


def _parse_kaist(collector: FixCollector) -> Iterator[Fix]:
    for line, (time, x, y) in _numbers(collector, "time x y"):
        yield line, time, x, y, math.nan


def _is_cab(row: list[float]) -> bool:
    return len(row) == 4 and abs(row[0]) <= 90 and abs(row[1]) <= 180 and row[2] in (0, 1)


def _recognize_cabs(head: Head) -> Match:
    if not _is_cab(_first_row(head)):
        return Match.NO
    dated = all(_is_cab(row) and row[3] > 1e8 for row in head.numbers)
    newest_first = dated and bool(head.numbers) and head.numbers[0][3] >= head.numbers[-1][3]  # unlike a logger's
    return Match.SURE if newest_first and any(row[0] % 1 for row in head.numbers) else Match.MAYBE


def _parse_cabs(collector: FixCollector) -> Iterator[Fix]:
    for line, (lat, lon, occupied, time) in _numbers(collector, "latitude longitude occupied time"):
        if occupied not in (0, 1):
            raise FormatMismatch(collector.path, line, f"found {occupied:g} in the third column; expected 0 or 1")
        yield line, time, lon, lat, math.nan


KAIST = Format(
    name="kaist",
    title="a KAIST track",
    endings=(),  # .txt must not decide what a table of numbers means
    recognize=_recognize_kaist,
    read=partial(read_logs, _parse_kaist, degrees=False),
    options=GAP_OPTIONS,
    folder=True,
)
CABSPOTTING = replace(
    KAIST,
    name="cabspotting",
    title="a Cabspotting track",
    recognize=_recognize_cabs,
    read=partial(read_logs, _parse_cabs),
)
