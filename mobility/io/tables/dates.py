"""Calendar dates in the notations of spreadsheets, databases and loggers."""

import re
from datetime import UTC, datetime
from functools import lru_cache

from dateutil import parser

NUMERIC_DATE = re.compile(r"(\d\d?)[-/](\d\d?)[-/]\d\d")  # such as 01/02/2026, which has two readings
_YEAR_LAST = re.compile(r"\d\d?([-/.])\d\d?\1\d\d")
_MINUTES = re.compile(r"(?<=\d)(?<![-+]\d\d):([0-5]\d)(?::([0-5]\d|60)(?:[.,:](\d+))?)?")  # but not those of a zone
_FILE_NAME_CLOCK = re.compile(r"(?<=\d)[ T_](\d\d)[-.](\d\d)[-.](\d\d)")  # dateutil takes 10-00-10 for a zone
_NO_YEAR = datetime(1, 1, 1)  # dateutil completes a date from this


def unix_time(text: str, day_first: bool) -> float:
    """Return a date, with or without a time of day, as s since 1970. Without a zone, it is UTC. Raises ValueError.

    `day_first` is for dates such as 01/02/2026. Dates with points always begin with the day.
    """
    if ":" not in text:
        text = _FILE_NAME_CLOCK.sub(r" \1:\2:\3", text)
    # dateutil is slow, so it reads each hour only once.
    if not (clock := _MINUTES.search(text)):
        return _hour(text, day_first)
    minutes, seconds, fraction = clock.groups("0")
    hour = _hour(f"{text[: clock.start()]}:00{text[clock.end() :]}", day_first)
    return hour + 60 * int(minutes) + float(f"{seconds}.{fraction}")


@lru_cache(maxsize=1 << 14)
def _hour(text: str, day_first: bool) -> float:
    year_last = _YEAR_LAST.match(text)
    begins_with_day = year_last is not None and (day_first or year_last[1] == ".")
    text = re.sub(r"(?i)(UTC|GMT)(?=[-+]\d)", "", text)  # dateutil would invert the offset, as POSIX does
    try:
        moment: datetime = parser.parse(text, default=_NO_YEAR, dayfirst=begins_with_day, tzinfos=_zone)
    except OverflowError as error:
        raise ValueError(text) from error
    swapped = year_last is not None and int(re.split("[-/.]", text)[begins_with_day]) != moment.month
    if moment.year == _NO_YEAR.year or swapped:
        raise ValueError(text)
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()


def _zone(name: str | None, offset: int | None) -> int | None:
    """Refuse abbreviations such as CST, which stand for several zones."""
    if name and offset is None:
        raise ValueError(name)
    return offset
