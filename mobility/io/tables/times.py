"""The times in a table. Each column has one kind: numbers, dates, times of day or durations."""

import math
import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from itertools import chain, compress
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables import dates
from roamcast.mobility.io.tables.column import MISSING, Cells, Column, is_numeric
from roamcast.mobility.io.tables.table import Table, in_base_unit
from roamcast.mobility.io.values import infer_time_unit, quote

MIN_UNIX_TIME = 1e8  # s; a later time is taken for a date (this is in 1973)
DAY = SECONDS["d"]
CLOCK = re.compile(r"(\d+):\d\d(:\d\d)?")
PERIOD_ROLES = ("start", "end", "down", "up")
HHMMSS = "%H%M%S"  # GPS's time of day
_COMPACT_DATE = re.compile(r"(19|20)\d\d(0[1-9]|1[0-2])[0-3]\d([0-2]\d([0-5]\d([0-5]\d(\d\d\d|\.\d+)?)?)?)?")
_ZONE_IN_HEADING = re.compile(r"(?:UTC|GMT) ?([-+])(1[0-4]|0?\d)(?::([0-5]\d))?\b")
_ZONE = re.compile(r":.*(Z|UTC|GMT|[-+]\d\d)")
_DURATION = re.compile(
    r"(\d+ days?,? )?\d+:\d\d:\d\d(\.\d+)?|P(?=.*\d)(\d+D)?(T(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?"
    r"|(\d+(\.\d+)? ?(days?|hours?|minutes?|seconds?|min|sec|[mun]s|[dhms]) ?)+"
)
# Spreadsheets count days from 1899-12-30.
_SERIAL_1970 = 25569
_SERIAL_2000, _SERIAL_2040 = 36526, 51136
_SERIAL_SPAN = 366  # a table of numbers in that range that lasts longer has seconds


class Times(NamedTuple):
    """The times of one column."""

    seconds: np.ndarray  # since 1970 if they have dates; NaN where a cell is missing
    is_clock: bool = False  # they are times of day without a date
    unit: str | None = None  # of the cells, if these are numbers
    is_unix: bool = False  # the unit follows from their size alone

    @property
    def is_dated(self) -> bool:
        """Whether zero is arbitrary. Times of day that begin within the first hour count from 00:00:00."""
        first = np.fmin.reduce(self.seconds, initial=math.inf)
        return bool((SECONDS["h"] if self.is_clock else MIN_UNIX_TIME) <= first < math.inf)


class TimeReader:
    """Reads the times of one source. All methods raise TraceError."""

    def __init__(self, tables: Callable[[], Iterable[Table]]) -> None:
        """`tables` yields all tables of the source, and is called only for a date such as 01/02/2026."""
        self._tables = tables
        self._day_first: bool | None = None

    def moments(self, table: Table, role: str, series: Iterable[Hashable]) -> Times:
        """Return a column's times. Times of day pass midnight within each of the rows' `series`, such as a host."""
        times = self._dated(table, role, table.source.options.time_unit, is_first=True)
        if not times.is_clock:
            return times
        unwrapped = _pass_midnight(times.seconds, list(series))
        if (unwrapped > times.seconds).any():
            table.source.guess("times of day that go back are taken to be on the next day", "add a column of dates")
        return times._replace(seconds=unwrapped)

    def ends(self, table: Table, role: str, starts: Times) -> np.ndarray:
        """Return the ends (s) of periods, from a column of times or, for the role "duration", of their lengths."""
        column = table.columns[role]
        has_dates = starts.is_dated or "date" in table.columns
        is_time_of_day = role != "duration" and has_dates and CLOCK.match(column.first)
        has_own_unit = column.unit or not column.given or not is_numeric(column.first)
        if role == "duration" and starts.is_unix and not has_own_unit:
            readings = f'time_unit = "{starts.unit}", as for the start, or the heading {column.heading}_s'
            raise column.error(column.first, f"the durations can be read in two ways, so use {readings}")
        unit = "h" if is_time_of_day else table.source.options.time_unit or starts.unit
        if role == "duration":
            return np.asarray(starts.seconds + self._read(table, column, unit).seconds)
        times = self._dated(table, role, unit)
        if not times.is_clock:
            return times.seconds
        days = np.ceil(np.nan_to_num(starts.seconds - times.seconds) / DAY)  # until that time of day next comes
        return np.asarray(times.seconds + DAY * days)

    def _dated(self, table: Table, role: str, unit: str | None, is_first: bool = False) -> Times:
        """Read a column of moments. Times of day take their dates from another column, if there is one."""
        column = table.columns[role]
        date_role = "date" if is_first and f"{role}_date" not in table.columns else f"{role}_date"
        days = table.columns.get(date_role)
        format = table.source.options.time_format
        if days and not takes_dates(column, days, format):
            table.skip(date_role)
            days = None
        if days and not format and is_numeric(column.first):
            format = HHMMSS
        if format:
            times = _formatted(table, column, format)
        else:
            times = self._read(table, column, "h" if days else unit, is_first)
        zone = _ZONE_IN_HEADING.search(f"{column.heading} {days.heading if days else ''}")
        if zone and (times.is_clock or not is_numeric(column.first) or format) and not _ZONE.search(column.first):
            offset = int(f"{zone[1]}1") * (3600 * int(zone[2]) + 60 * int(zone[3] or 0))
            times = times._replace(seconds=times.seconds - offset)
        if not days:
            return times
        return Times(self._dates(table, replace(days, cells=Cells(map(_day_alone, days.cells)))) + times.seconds)

    def _read(self, table: Table, column: Column, unit: str | None, is_first: bool = False) -> Times:
        """Read a column. `unit` counts if the heading has none, and must agree with that of the first column."""
        first = column.first
        if is_numeric(first):
            stated = table.unit(column, SECONDS, unit if is_first or column.unit not in SECONDS else None)
            return self._numbers(table, column, stated)
        if CLOCK.match(first):
            return self._clock_times(table, column, column.unit if column.unit in SECONDS else unit)
        if _DURATION.fullmatch(first):
            return Times(_durations(column))
        return Times(self._dates(table, column))

    def _numbers(self, table: Table, column: Column, unit: str | None) -> Times:
        """Read numbers of a unit, frame numbers, Unix times, or dates such as 20260503105950 and 46145.4583."""
        source = table.source
        if frame_rate := source.options.frame_rate:
            return Times(in_base_unit(column, table.numbers(column) / frame_rate, 1.0))
        if column.heading.lower().startswith("frame"):
            raise table.error("found frame numbers; give their rate per second, such as frame_rate = 25")
        if not unit and column.given and all(map(_COMPACT_DATE.fullmatch, column.given)):
            source.assume("times read as dates that begin with the year")
            return Times(_checked(column, dates.unix_times(Cells(map(_expand, column.cells))), "2026-05-03"))
        numbers = table.numbers(column)
        is_typed = bool(table.header or source.options.columns or unit)  # otherwise a format defines its times
        if is_typed and unit in (None, "d") and _are_serial_dates(column, numbers, unit):
            if not unit:
                source.guess("times are read as a spreadsheet's dates", 'use time_unit = "d", or "s" for seconds')
            return Times(np.round((numbers - _SERIAL_1970) * DAY, 2), unit="d")
        if is_typed and not unit and could_be_hhmmss(column, numbers):
            readings = f'time_format = "{HHMMSS}" for hours, minutes and seconds, or time_unit = "s"'
            if any(re.match(r"\d{6}", shape) for shape in column.shapes):
                raise column.error(column.first, f"the times can be read in two ways, so use {readings}")
            source.guess(f"times such as {column.first} are read as seconds", f"use {readings}")
        is_stated = unit is not None
        unit = unit or infer_time_unit(np.fmax.reduce(numbers, initial=0.0))
        if unit != "s":
            source.assume(f"times in {unit}")
        return Times(in_base_unit(column, numbers, SECONDS[unit]), unit=unit, is_unix=not is_stated and unit != "s")

    def _clock_times(self, table: Table, column: Column, unit: str | None) -> Times:
        """Read times of day, or durations in the same notation."""
        has_hours = unit == "h" or any(re.search(r":\d\d:|[Mm]$", shape) for shape in column.shapes)
        if not has_hours and unit != "min":
            readings = 'time_unit = "h" for hours and minutes, or "min" for minutes and seconds'
            raise column.error(column.first, f"expected a time such as 06:15:50, or {readings}")
        if has_hours and not any(re.match(r"0*(2[4-9]|[3-9]\d|[1-9]\d\d+):", cell) for cell in column.given):
            seconds = dates.unix_times(Cells(f"1970-01-01 {cell}" if ":" in cell else "" for cell in column.cells))
            return Times(_checked(column, seconds, "06:15:50"), is_clock=True)
        completed = "{}:00" if has_hours else "0:{}"
        cells = Cells(completed.format(cell) if cell.count(":") == 1 else cell for cell in column.cells)
        return Times(_durations(replace(column, cells=cells)))

    def _dates(self, table: Table, column: Column) -> np.ndarray:
        if self._day_first is None and any(map(dates.NUMERIC_DATE.search, column.shapes)):
            self._day_first = self._choose_order(table, column)
            table.source.assume(f"dates read as {'day/month' if self._day_first else 'month/day'}/year")
        return _checked(column, dates.unix_times(column.cells, bool(self._day_first)), "2026-05-03 06:15:50+02:00")

    def _choose_order(self, table: Table, column: Column) -> bool:
        """Return whether 01/02/2026 is in February. Without a key or a heading, only one order may be valid."""
        if order := table.source.options.date_order:
            return order == "day"
        if stated := re.search(r"(?i)\b(dd?[-/]mm?|mm?[-/]dd?)[-/]yy", column.heading):
            return stated[1].lower().startswith("d")
        columns = chain([column], (other for each in self._tables() for other in date_columns(each)))
        is_ambiguous = False
        for cell in (cell for other in columns for cell in other.given):
            if date := dates.NUMERIC_DATE.search(cell):
                first, second = int(date[1]), int(date[2])
                if max(first, second) > 12:
                    return first > 12
                is_ambiguous |= first != second
        if not is_ambiguous:
            return True
        readings = 'date_order = "day" for day/month/year, or "month" for month/day/year'
        raise column.error(column.first, f"the dates can be read in two ways, so use {readings}")


def date_columns(table: Table) -> list[Column]:
    return [column for role, column in table.columns.items() if role.endswith(("time", "date", *PERIOD_ROLES))]


def takes_dates(times: Column, days: Column, format: str | None = None) -> bool:
    """Return whether a column has times of day that need the dates of another."""
    if not times.given or not days.given or "%d" in (format or ""):
        return False
    is_compact = days.first.isdecimal() and len(times.first) == 6 and times.first.isdecimal()  # hhmmss
    return bool(format or is_compact or CLOCK.match(times.first))


def _day_alone(cell: str) -> str:
    day = re.sub(r"[ T]\d\d?:.*", "", cell)  # spreadsheets add 00:00:00
    if len(day) == 5 and day.isdecimal():  # a spreadsheet's date
        return str(np.datetime64(int(day) - _SERIAL_1970, "D"))
    return f"20{day}" if len(day) == 6 and day.isdecimal() else day  # yymmdd


def _formatted(table: Table, column: Column, format: str) -> Times:
    """Read times in the notation of `strptime`."""
    if format == HHMMSS:  # spreadsheets drop its first zero, and receivers add a fraction
        return Times(_checked(column, from_hhmmss(table.numbers(column)), "061550"), is_clock=True)
    try:
        seconds = _checked(column, dates.unix_times(column.cells, format=format), format)
    except ValueError, re.error:
        raise table.error(f"found the time_format {quote(format)}; expected one such as %d.%m.%Y %H-%M-%S") from None
    if "%y" in format.lower():
        return Times(seconds)
    return Times(seconds - np.fmin.reduce(seconds, initial=0.0) // DAY * DAY, is_clock=True)  # strptime begins in 1900


def _checked(column: Column, seconds: np.ndarray, example: str) -> np.ndarray:
    """Return a column's times. Raises TraceError for a cell that is neither a time nor missing."""
    for row, cell in compress(enumerate(column.cells), np.isnan(seconds).tolist()):
        if cell not in MISSING:
            hint = f"expected a number, or in all cells a time such as {example}"
            raise column.error_in(row, f'{hint}, or a key such as time_format = "%Y-%m-%d %H-%M-%S"')
    return seconds


def _expand(compact: str) -> str:
    """Write 20260503105950 as 2026-05-03 10:59:50.0."""
    return re.sub(
        r"(....)(..)(..)(..)(..)(..)", r"\1-\2-\3 \4:\5:\6.", compact.replace(".", "").ljust(15, "0"), count=1
    )


def _are_serial_dates(column: Column, numbers: np.ndarray, unit: str | None) -> bool:
    """Return whether numbers are a spreadsheet's dates. They could also be the seconds around a day's noon."""
    given = numbers[~np.isnan(numbers)]
    if not len(given) or given.min() < _SERIAL_2000 or given.max() >= _SERIAL_2040:
        return False
    seconds = given * DAY
    are_whole_seconds = np.abs(seconds - seconds.round()).max() < 0.01
    if unit or "date" in column.heading.lower() or (are_whole_seconds and (given != given.round(3)).any()):
        return True
    if np.ptp(given) > _SERIAL_SPAN:
        return False
    readings = 'time_unit = "s" for seconds, or "d" for a spreadsheet\'s dates'
    raise column.error(column.first, f"the times can be read in two ways, so use {readings}")


def from_hhmmss(numbers: np.ndarray) -> np.ndarray:
    """Return numbers such as 105959 as s since midnight, and NaN for those that are no time of day."""
    hours, rest = np.divmod(numbers, 10_000)
    minutes, seconds = np.divmod(rest, 100)
    is_valid = (hours >= 0) & (hours < 24) & (minutes < 60) & (seconds < 60)
    return np.where(is_valid, np.round(3600 * hours + 60 * minutes + seconds, 6), math.nan)


def could_be_hhmmss(column: Column, numbers: np.ndarray) -> bool:
    """Return whether all numbers are valid times of day, which have other steps than seconds."""
    if not column.given or not all(re.match(r"\d{5,6}(?!\d)", shape) for shape in column.shapes):
        return False
    given = numbers[~np.isnan(numbers)]
    return bool(np.ptp(given // 100)) and not np.isnan(from_hhmmss(given)).any()


def _durations(column: Column) -> np.ndarray:
    """Read durations such as 25:00:00, `1 day, 2:00:00`, `5 min` and PT90S."""
    import pandas as pd  # slow to import

    cells = [cell if _DURATION.fullmatch(cell) else None for cell in column.cells]
    seconds = pd.to_timedelta(cells, errors="coerce").total_seconds().to_numpy()
    for row, cell in compress(enumerate(column.cells), np.isnan(seconds).tolist()):
        if cell not in MISSING:
            raise column.error_in(row, "expected a duration such as 01:30:00 or 90 s")
    return np.asarray(seconds)


def _pass_midnight(seconds: np.ndarray, series: Sequence[Hashable]) -> np.ndarray:
    """Add a day whenever a clock goes back by more than twelve hours.

    A log whose series take turns in the order of time has one clock. Otherwise each series has its own.
    """

    def unwrap(clocks: Sequence[Hashable]) -> np.ndarray:
        latest: dict[Hashable, float] = {}
        times = seconds.tolist()
        for row, (clock, time) in enumerate(zip(clocks, times)):
            if not math.isnan(time):
                days = math.ceil((latest.get(clock, time) - time) / DAY - 0.5)
                times[row] = latest[clock] = time + DAY * max(days, 0)
        return np.array(times)

    steps = np.diff(seconds)
    short_steps = steps[np.abs(steps) < DAY / 2]
    if (short_steps < 0).any() and not (short_steps > 0).any() and (steps > DAY / 2).any():  # the newest come first
        return _pass_midnight(seconds[::-1], series[::-1])[::-1]
    turns = 1 + sum(one != other for one, other in zip(series, series[1:]))
    if turns > len(set(series)):
        shared = unwrap([None] * len(series))
        if not (np.diff(shared) < 0).any():
            return shared
    return unwrap(series)
