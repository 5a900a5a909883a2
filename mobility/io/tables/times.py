"""The times in a table's cells: dates in several notations, and times of day without a date."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable
from functools import cached_property
from pathlib import Path

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import number, quote, timestamp

MISSING = frozenset(("", "NA", "N/A", "n/a", "NaN", "nan", "null", "NULL", "None"))
TIME_OF_DAY = re.compile(r"\d\d?:\d\d")
_AMBIGUOUS_DATE = re.compile(r"\d\d?[-/]\d\d?[-/]\d{2,4}")
_DAY = 86400.0  # s


class TimeParser:
    """Parses the times of one source. `all_times` yields their texts, and is called only for an ambiguous date."""

    def __init__(self, source: Source, all_times: Callable[[], Iterable[str]]) -> None:
        self._source = source
        self._all_times = all_times
        self._clocks: dict[str, float] = {}  # each host's latest time, in tables without dates

    def parse(self, path: Path, line: int, text: str, unit: float, host: str) -> float:
        """Return a time in s, since 1970 if it has a date. A plain number counts in `unit` (s). Raises TraceError."""
        if ":" not in text:
            return decimal(path, line, text, unit)
        if not TIME_OF_DAY.match(text):
            return timestamp(path, line, text, self._day_first if _AMBIGUOUS_DATE.match(text) else None)
        if text.count(":") < 2:  # hours and minutes, or minutes and seconds
            raise TraceError(path, line, f"found {quote(text)}; expected a time such as 06:15:50")
        time = timestamp(path, line, f"1970-01-01 {text}")
        while time < self._clocks.get(host, time) - _DAY / 2:  # past midnight
            time += _DAY
        self._clocks[host] = time
        return time

    @cached_property
    def _day_first(self) -> bool:
        """Whether 01/02/2020 is in February: the order that makes all dates valid and the trace shortest wins."""
        dates = {match[0] for text in self._all_times() if (match := _AMBIGUOUS_DATE.match(text))}

        def span(day_first: bool) -> float:
            try:
                days = [timestamp(self._source.path, 0, f"{date} 00:00", day_first) for date in dates]
            except TraceError:
                return math.inf
            return max(days) - min(days)

        day_first = span(True) <= span(False)
        self._source.assume(f"dates read as {'day/month' if day_first else 'month/day'}/year")
        return day_first


def with_date(date: str, time: str) -> str:
    """Return the time of a row whose date has its own column."""
    if date.isdecimal() and len(time) == 6 and time.isdecimal():  # hhmmss
        time = f"{time[:2]}:{time[2:4]}:{time[4:]}"
        date = f"20{date}" if len(date) == 6 else date  # yymmdd
    if not TIME_OF_DAY.match(time):
        return time
    return "" if date in MISSING else f"{date} {time}"


def decimal(path: Path, line: int, word: str, unit: float) -> float:
    """Parse a number with a decimal point or a decimal comma, and multiply it by `unit`. Raises TraceError."""
    return number(path, line, word if "." in word else word.replace(",", ".", 1), unit)
