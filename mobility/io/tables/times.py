"""The times in a table. Each column has one kind: numbers, dates, times of day or durations.

All functions raise TraceError.
"""

import math
import re
from collections.abc import Hashable, Iterable, Sequence
from decimal import Decimal
from functools import partial
from itertools import groupby
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables import dates
from roamcast.mobility.io.tables.column import Column, is_numeric
from roamcast.mobility.io.tables.dates import CLOCK
from roamcast.mobility.io.tables.headings import zone_in
from roamcast.mobility.io.tables.table import Table
from roamcast.mobility.io.values import infer_time_unit, quote

MIN_UNIX_TIME = 1e8  # s; a later time is taken for a date (this is in 1973)
YEAR_2000 = 946_684_800  # s; no logger has written an earlier Unix time
DAY = SECONDS["d"]
PERIOD_ROLES = ("start", "end", "down", "up")
HHMMSS = "%H%M%S"  # GPS's time of day
_COMPACT_DATE = re.compile(r"(19|20)\d\d(0[1-9]|1[0-2])[0-3]\d([0-2]\d([0-5]\d([0-5]\d(\d\d\d|\.\d+)?)?)?)?")
_HAS_ZONE = re.compile(r":.*(Z|UTC|GMT|[-+]\d\d)")  # of a cell
_DURATION = re.compile(
    r"(\d+ days?,? )?\d+:\d\d:\d\d(\.\d+)?|P(?=.*\d)(\d+D)?(T(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?"
    r"|(\d+(\.\d+)? ?(days?|hours?|minutes?|seconds?|min|sec|[mun]s|[dhms]) ?)+"
)
_NS3 = re.compile(r"^\+\d+(\.\d+)?(e[-+]\d\d)?")  # ns-3 writes +1.5s and +1e+09ns
_EXPECTED = 'expected a number, or in all cells a time such as {}, or a key such as time_format = "%Y-%m-%d %H-%M-%S"'
_SHORTER = 0.4  # a table from 23:00 to 05:00 is a night, and one from 07:00 to 23:00 a day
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


def read_moments(table: Table, role: str, series: Iterable[Hashable] = ()) -> Times:
    """Return a column's times. Times of day pass midnight within each of the rows' `series`, such as a host."""
    column = table.columns[role]
    unit = table.source.options.time_unit
    if is_numeric(column.first) and unit:
        table.unit(column, SECONDS, unit)  # refuses a heading with another unit
    times = _dated(table, column, f"{role}_date" if f"{role}_date" in table.columns else "date", unit)
    if not times.is_clock:
        return times
    unwrapped, clocks = _pass_midnight(times.seconds, list(series) or [None] * len(table.lines))
    if (unwrapped > times.seconds).any():
        table.source.guess("times of day that go back are taken to be on the next day", "add a column of dates")
    return times._replace(seconds=unwrapped + day_offsets(table.source, unwrapped, clocks))


def day_offsets(source: Source, seconds: np.ndarray, series: Sequence[Hashable]) -> np.ndarray:
    """Return a day (s) for each row of a series that begins after a midnight before which others began, or else 0.

    The option `day_start` decides, or else a guess: the table becomes far shorter, or fits into a day.
    """
    numbers = {one: number for number, one in enumerate(dict.fromkeys(series))}
    rows = np.fromiter(map(numbers.__getitem__, series), int)
    firsts, lasts = np.full((2, len(numbers)), math.nan)
    np.fmin.at(firsts, rows, seconds)
    np.fmax.at(lasts, rows, seconds)
    day_start = (source.options.day_start or 0.0) * SECONDS["h"]
    order = firsts.argsort()[: np.isfinite(firsts).sum()]
    if source.options.day_start is None and len(order) > 1:
        length = lasts[order].max() - firsts[order[0]]
        ends = np.maximum.accumulate(lasts[order[:-1]] + DAY).clip(min=lasts[order].max())
        lengths = ends - firsts[order[1:]]  # if the table begins with its second series, its third, and so on
        if lengths.min() < (DAY if length >= DAY else _SHORTER * length):
            day_start = firsts[order[1 + lengths.argmin()]]
            hint = f"use day_start = {day_start // SECONDS['h']:g}, or 0 if all begin on one day"
            source.guess("hosts or links that begin early in the day are taken to begin after midnight", hint)
    return np.where(firsts[rows] < day_start, DAY * (firsts >= day_start).any(), 0.0)


def read_ends(table: Table, role: str, starts: Times) -> np.ndarray:
    """Return the ends (s) of periods, from a column of times or, for the role "duration", of their lengths."""
    column = table.columns[role]
    unit = table.source.options.time_unit or starts.unit
    if role == "duration":
        if starts.is_unix and not column.unit and column.shapes and column.marks:
            readings = f'time_unit = "{starts.unit}", as for the start, or the heading {column.heading}_s'
            raise column.error(column.first, f"the durations can be read in two ways, so use {readings}")
        return np.asarray(starts.seconds + _read(table, column, unit).seconds)
    is_time_of_day = (starts.is_dated or "date" in table.columns) and CLOCK.match(column.first)
    times = _dated(table, column, f"{role}_date", "h" if is_time_of_day else unit)
    if not times.is_clock:
        return times.seconds
    days = np.ceil(np.nan_to_num(starts.seconds - times.seconds) / DAY)  # until that time of day next comes
    return np.asarray(times.seconds + DAY * days)


def date_columns(table: Table) -> list[Column]:
    return [column for role, column in table.columns.items() if role.endswith(("time", "date", *PERIOD_ROLES))]


def takes_dates(times: Column, days: Column, format: str | None = None) -> bool:
    """Return whether a column has times of day that need the dates of another."""
    if not times.shapes or not days.shapes or "%d" in (format or ""):
        return False
    is_compact = days.first.isdecimal() and len(times.first) == 6 and times.first.isdecimal()  # hhmmss
    return bool(format or is_compact or CLOCK.match(times.first))


def _dated(table: Table, column: Column, date_role: str, unit: str | None) -> Times:
    """Read a column of moments. Times of day take their dates from another column, if there is one."""
    format = table.source.options.time_format
    if date_role in table.columns and not takes_dates(column, table.columns[date_role], format):
        table.source.assume(f"unused columns {quote(table.columns.pop(date_role).heading)}")
    days = table.columns.get(date_role)
    if days and not format and is_numeric(column.first):
        format = HHMMSS
    times = _formatted(table, column, format) if format else _read(table, column, "h" if days else unit)
    if days:
        times = Times(_dates(table, days.mapped(_day_alone)) + times.seconds)
    zone = table.source.options.time_zone or zone_in(f"{column.heading} {days.heading if days else ''}")
    is_local = times.is_clock or (times.is_dated and times.unit in (None, "d"))  # unlike Unix times and durations
    if not (zone and is_local) or _HAS_ZONE.search(column.first):
        return times
    seconds = times.seconds + dates.unix_time(f"1970-01-01 00:00 {zone.replace(' ', '').replace('−', '-').upper()}")
    if "." in zone or np.isnan(seconds).all():  # dateutil would drop the fraction of UTC+5.5
        raise table.error(f'found the zone {quote(zone)}; give its offset, such as time_zone = "UTC+2"')
    return times._replace(seconds=seconds % DAY if times.is_clock else seconds)


def _read(table: Table, column: Column, unit: str | None) -> Times:
    """Read a column of the kind of its first cell. `unit` counts if the heading has none."""
    unit = column.unit if column.unit in SECONDS else unit
    if is_numeric(column.first):
        return _numbers(table, column, table.unit(column, SECONDS, unit))
    if CLOCK.match(column.first):
        return _clock_times(column, unit)
    if _NS3.match(column.first):
        column = column.mapped(partial(_NS3.sub, lambda number: f"{Decimal(number[0]):f}"))
    return Times(_durations(column) if _DURATION.fullmatch(column.first) else _dates(table, column))


def _formatted(table: Table, column: Column, format: str) -> Times:
    """Read times in the notation of `strptime`."""
    if format == HHMMSS:  # spreadsheets drop its first zero, and receivers add a fraction
        return Times(column.parsed(from_hhmmss(table.numbers(column)), _EXPECTED.format("061550")), is_clock=True)
    seconds = column.parsed(dates.unix_times(column.cells, format=format), f"expected the time_format {format}")
    if "%y" in format.lower():
        return Times(seconds)
    return Times(seconds - np.fmin.reduce(seconds, initial=0.0) // DAY * DAY, is_clock=True)  # strptime begins in 1900


def _numbers(table: Table, column: Column, unit: str | None) -> Times:
    """Read numbers of a unit, frame numbers, Unix times, or dates such as 20260503105950 and 46145.4583."""
    source = table.source
    if frame_rate := source.options.frame_rate:
        return Times(column.scaled(table.numbers(column) / frame_rate, 1.0))
    if column.heading.lower().startswith("frame"):
        raise table.error("found frame numbers; give their rate per second, such as frame_rate = 25")
    if not unit and column.shapes and all(map(_COMPACT_DATE.fullmatch, column.given)):
        source.assume("times read as dates that begin with the year")
        return Times(_dates(table, column.mapped(_expand)))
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
    found = unit or infer_time_unit(np.fmax.reduce(numbers, initial=0.0))
    if found != "s":
        source.assume(f"times in {found}")
    if not unit:
        source.assumed_units["time_unit"] = found
    return Times(column.scaled(numbers, SECONDS[found]), unit=found, is_unix=not unit and found != "s")


def _expand(compact: str) -> str:
    """Write 20260503105950 as 2026-05-03 10:59:50.0."""
    digits = compact.replace(".", "").ljust(15, "0")
    return re.sub(r"^(....)(..)(..)(..)(..)(..)", r"\1-\2-\3 \4:\5:\6.", digits)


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
    if not column.shapes or not all(re.match(r"\d{5,6}(?!\d)", shape) for shape in column.shapes):
        return False
    given = numbers[~np.isnan(numbers)]
    return bool(np.ptp(given // 100)) and not np.isnan(from_hhmmss(given)).any()


def _clock_times(column: Column, unit: str | None) -> Times:
    """Read times of day, or durations in the same notation."""
    has_hours = unit == "h" or any(re.search(r":\d\d:|[Mm]$", shape) for shape in column.shapes)
    if not has_hours and unit != "min":
        readings = 'time_unit = "h" for hours and minutes, or "min" for minutes and seconds'
        raise column.error(column.first, f"expected a time such as 06:15:50, or {readings}")
    if has_hours and not any(re.match(r"0*(2[4-9]|[3-9]\d|[1-9]\d\d+):", cell) for cell in column.given):
        seconds = dates.unix_times(f"1970-01-01 {cell}" if ":" in cell else "" for cell in column.cells)
        return Times(column.parsed(seconds, _EXPECTED.format("06:15:50")), is_clock=True)
    completed = "{}:00" if has_hours else "0:{}"
    return Times(_durations(column.mapped(lambda cell: completed.format(cell) if cell.count(":") == 1 else cell)))


def _durations(column: Column) -> np.ndarray:
    """Read durations such as 25:00:00, `1 day, 2:00:00`, `5 min` and PT90S."""
    import pandas as pd  # slow to import

    cells = [cell if _DURATION.fullmatch(cell) else None for cell in column.cells]
    seconds = pd.to_timedelta(cells, errors="coerce").total_seconds().to_numpy()
    return column.parsed(seconds, "expected a duration such as 01:30:00 or 90 s")


def _dates(table: Table, column: Column) -> np.ndarray:
    day_first = False
    if any(map(dates.NUMERIC_DATE.search, column.shapes)):
        day_first = _is_day_first(table, column)
        table.source.assume(f"dates read as {'day/month' if day_first else 'month/day'}/year")
    return column.parsed(dates.unix_times(column.cells, day_first), _EXPECTED.format("2026-05-03 06:15:50+02:00"))


def _is_day_first(table: Table, column: Column) -> bool:
    """Return whether 01/02/2026 is in February. Without a key or a heading, only one order may be valid."""
    if order := table.source.options.date_order:
        return order == "day"
    columns = date_columns(table)
    if stated := re.search(r"(?i)\b(dd?[-/]mm?|mm?[-/]dd?)[-/]yy", " ".join(each.heading for each in columns)):
        return stated[1].lower().startswith("d")
    is_ambiguous = False
    for date in filter(None, (dates.NUMERIC_DATE.search(cell) for each in columns for cell in each.cells)):
        first, second = int(date[1]), int(date[2])
        if max(first, second) > 12:
            return first > 12
        is_ambiguous |= first != second
    if is_ambiguous:
        readings = 'date_order = "day" for day/month/year, or "month" for month/day/year'
        raise column.error(column.first, f"the dates can be read in two ways, so use {readings}")
    return True


def _day_alone(cell: str) -> str:
    day = re.sub(r"[ T]\d\d?:.*", "", cell)  # spreadsheets add 00:00:00
    if len(day) == 5 and day.isdecimal():  # a spreadsheet's date
        return str(np.datetime64(int(day) - _SERIAL_1970, "D"))
    return f"20{day}" if len(day) == 6 and day.isdecimal() else day  # yymmdd


def _pass_midnight(seconds: np.ndarray, series: Sequence[Hashable]) -> tuple[np.ndarray, Sequence[Hashable]]:
    """Add a day whenever a clock goes back by more than twelve hours. Return the times, and the clock of each.

    A log whose series take turns in the order of time has one clock. Otherwise each series has its own.
    """
    steps = np.diff(seconds)
    short_steps = steps[np.abs(steps) < DAY / 2]
    if (short_steps < 0).any() and not (short_steps > 0).any() and (steps > DAY / 2).any():  # the newest come first
        forward, clocks = _pass_midnight(seconds[::-1], series[::-1])
        return forward[::-1], clocks[::-1]
    turns = sum(1 for _ in groupby(series))
    if turns > len(set(series)):
        shared, clocks = _pass_midnight(seconds, [None] * len(series))
        if not (np.diff(shared) < 0).any() and (shared > seconds).any():
            return shared, clocks
    latest: dict[Hashable, float] = {}
    times = seconds.tolist()
    for row, (clock, time) in enumerate(zip(series, times)):
        if not math.isnan(time):
            days = math.ceil((latest.get(clock, time) - time) / DAY - 0.5)
            times[row] = latest[clock] = time + DAY * max(days, 0)
    return np.array(times), series
