"""Calendar dates in the notations of spreadsheets, databases and loggers. Python and dateutil read them."""

import math
import re
from collections.abc import Iterable
from datetime import UTC, datetime
from functools import lru_cache, partial

import numpy as np

CLOCK = re.compile(r"(?<![+\d])\d+:\d\d")
DATE = re.compile(r"\d{1,4}([-/.])\d\d?\1\d{1,4}")
# Such as 01/02/2026, which has two readings.
NUMERIC_DATE = re.compile(r"^(?!\d{4}).*?(?<![\d/:-])(\d\d?)[-/](\d\d?)[-/]\d\d")
_ISO = re.compile(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[-+]\d\d:?\d\d)?")
_YEAR_LAST = re.compile(r"(?<![\d./:-])(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)(?!\d)")
_FILLER = re.compile(r"_|(?:UTC|GMT)(?=[-+]\d)", re.IGNORECASE)  # dateutil would invert UTC+2, as POSIX does
_DAY = re.compile(r"\d{4}[-/.]\d\d?[-/.]\d|\d{8}|\d\W*[A-Za-z]{3,}\W+\d\d|[A-Za-z]{3,}\W+\d.*\d{4}")


def unix_times(cells: Iterable[str], day_first: bool = False, format: str | None = None) -> np.ndarray:
    """Return `unix_time` of each cell. Rows of several hosts repeat their times."""
    return np.fromiter(map(lru_cache(1 << 14)(partial(unix_time, day_first=day_first, format=format)), cells), float)


def unix_time(cell: str, day_first: bool = False, format: str | None = None) -> float:
    """Return a date as s since 1970, and NaN for any other cell. Without a zone, it is in UTC.

    `day_first` is for dates such as 01/02/2026. Dates with points always begin with the day.
    """
    try:
        if not (format or _ISO.fullmatch(cell)):
            cell = _YEAR_LAST.sub(partial(_year_first, day_first), _FILLER.sub(" ", cell))
        moment = datetime.strptime(cell, format) if format else _parse(cell)
        return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()
    except ValueError, ArithmeticError, re.error:
        return math.nan


def _year_first(day_first: bool, date: re.Match[str]) -> str:
    first, mark, second, year = date.groups()
    day, month = (first, second) if day_first or mark == "." else (second, first)
    century = "" if len(year) == 4 else "19" if year >= "69" else "20"  # as in POSIX
    return f"{century}{year}-{month:0>2}-{day:0>2}"


def _parse(cell: str) -> datetime:
    """Raises ValueError also where dateutil would guess: it completes a date, and takes 10-00-10 for a zone."""
    if _ISO.fullmatch(cell):
        return datetime.fromisoformat(cell)
    from dateutil import parser  # slow to import and to run

    moment: datetime = parser.parse(cell, default=datetime.min, tzinfos=_zone)
    has_stray_numbers = not CLOCK.search(cell) and len(re.findall(r"\d+", cell)) > 3
    if moment.year < 1000 or has_stray_numbers or not _DAY.search(cell):
        raise ValueError(cell)
    return moment


def _zone(name: str | None, offset: int | None) -> int | None:
    if name and offset is None:  # such as CST, which stands for several zones
        raise ValueError(name)
    return offset
