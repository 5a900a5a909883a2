"""Numbers and ISO 8601 timestamps in trace files."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from roamcast.mobility.io.textfile import FARTHEST, TraceError

NO_ZONE = "timestamps without a time zone are read as UTC"
# Python takes more: it reads 10:30.5, which may be mm:ss.f, as 10:30:00.5, and the zone +05.5 likewise, and
# it skips a letter before the zone. It reads :37 after the seconds as 0.37, but that may be 37 ms or a frame.
# Even a digit may be its T, so that 20201218120010Z is 20:01
_DATE, _ZONE = r"\d{4}-?(\d\d-?\d\d|W\d\d-?\d)", r"Z|[-+]\d\d(:?[0-5]\d){0,2}"
_ISO = re.compile(rf"{_DATE}([^\d.,]\d\d(:?\d\d(:?\d\d([.,]\d+|:(\d\d\d){{1,3}})?)?)? ?({_ZONE})?)?")
_ZONED_DAY = re.compile(r"\d{4}-?\d\d-?\d\d[-+]\d\d(:?\d\d)?")  # Python takes the zone for the time of day
_UNEVEN = (-9.5, -4.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.5, 8.75, 9.5, 10.5, 11.5, 12.75, 13.75)  # h, since 2000
_ZONES = frozenset(timedelta(hours=hours) for hours in (*range(-12, 15), *_UNEVEN))
_SPANS = "times such as 08:00-09:00 are read as a time and its zone; if they are spans, remove their ends"
_ODD_ZONE = "time zones that no place has are applied; if they are the end of a span such as 08:00-08:10, remove them"
_GROUPED = re.compile(r"-?(\d{0,3}|[1-9]\d{0,2}\.\d{3})")
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_PARTS = {1e-3: 1e3, 1e-6: 1e6, 1e-9: 1e9}  # dividing is exact where multiplying is not: 3e10 * 1e-9 > 30


def is_number(word: str) -> bool:
    """Whether a word is a number in plain digits, NaN and infinity included."""
    try:
        float(word)
    except ValueError:
        return False
    return word.isascii() and "_" not in word  # float() takes 1_000 and digits of all scripts


def quoted(word: str) -> str:
    """A word from a file, short and printable, for a message."""
    return '"' + "".join(sign if sign.isprintable() else "?" for sign in word[:40]) + '"'


def number(path: Path, line: int, word: str, unit: float = 1.0) -> float:
    """A finite number within bounds, multiplied by `unit`. Raises TraceError."""
    try:
        value = float(word) / _PARTS[unit] if unit in _PARTS else float(word) * unit
    except ValueError:
        value = math.nan
    if -FARTHEST <= value <= FARTHEST and word.isascii() and "_" not in word:
        return value
    if "," in word and is_number(word.replace(",", "")):
        raise TraceError(path, line, f"found {quoted(word)}; expected a number with a decimal point and no comma")
    raise TraceError(path, line, f"found {quoted(word)}; expected a number within +-{FARTHEST / unit:g}")


def members(path: Path, pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """A JSON object, for `object_pairs_hook`. Raises TraceError where json would keep the last of two values."""
    found = dict(pairs)
    for name, value in pairs if len(found) < len(pairs) else ():
        if found[name] != value:
            raise TraceError(path, None, f"found {quoted(name)} twice in one object; keep one")
    return found


def is_nested(value: object) -> bool:
    """An object can hold anything, so it is never harmless, and neither is a list that may hold one."""
    return any(isinstance(one, dict | list) for one in (value if isinstance(value, list) else [value]))


class Thousands:
    """Finds columns such as 990, 1.000, 1.010, in which a point may separate thousands."""

    def __init__(self, columns: Mapping[int, str]) -> None:
        """`columns`: their names, by their places in a row."""
        self._names = columns
        self._seen: dict[int, dict[bool, str]] = {column: {} for column in columns}  # a cell with a point, one without

    def watch(self, cells: Sequence[str]) -> None:
        for column in list(self._seen):
            if not _GROUPED.fullmatch(cell := cells[column].strip()):
                del self._seen[column]
            elif cell:
                self._seen[column].setdefault("." in cell, cell)

    def notes(self) -> Iterator[str]:
        for column, seen in self._seen.items():
            if len(seen) == 2:
                yield (
                    f"column {self._names[column]} has both {seen[False]} and {seen[True]}, whose point is read as a "
                    "decimal point; if it separates thousands, remove it"
                )


class Timestamps:
    """Reads the ISO 8601 dates and times of one trace, and watches their zones."""

    def __init__(self) -> None:
        self.count = 0
        self._zones: set[timedelta | None] = set()
        self._days = False  # some have no time of day
        self._spans = 0  # timestamps whose zone could be a later time of their day

    def read(self, path: Path, line: int, word: str) -> float:
        """s since 1970. Raises TraceError."""
        text = word.strip()
        try:
            moment = datetime.fromisoformat(text if _ISO.fullmatch(text) and not _ZONED_DAY.fullmatch(text) else "")
        except ValueError:
            found = f"found {quoted(word)}"
            raise TraceError(path, line, f"{found}; expected a time such as 2020-12-18T06:15:50Z") from None
        self.count += 1
        self._days |= len(text) <= len("2020-12-18")
        self._zones.add(zone := moment.utcoffset())
        self._spans += zone is not None and -zone > timedelta(hours=moment.hour, minutes=moment.minute)
        return ((moment.replace(tzinfo=UTC) if zone is None else moment) - _EPOCH).total_seconds()

    def notes(self) -> Iterator[str]:
        """On times of day and zones that are missing, or may be something else."""
        if self._days:
            yield "dates without a time of day are read as their first midnight"
        if None in self._zones:
            yield NO_ZONE
        if self._zones - _ZONES - {None}:
            yield _ODD_ZONE
        elif 2 * self._spans > self.count and len(self._zones) > 1:
            yield _SPANS


def iso(path: Path, time: float) -> str:
    """s since 1970 as an ISO 8601 timestamp in UTC, to the microsecond. Raises TraceError."""
    try:
        return (_EPOCH + timedelta(seconds=time)).isoformat().replace("+00:00", "Z")
    except OverflowError:
        raise TraceError(path, None, f'found time {time:g} s, which has no date; use time_zero = "first"') from None
