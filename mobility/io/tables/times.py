"""The times in a table. Each column has one kind: numbers, dates, times of day or durations."""

import math
import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables import dates
from roamcast.mobility.io.tables.column import MISSING, Column, is_numeric
from roamcast.mobility.io.tables.table import Table, in_base_unit
from roamcast.mobility.io.values import infer_time_unit

MIN_UNIX_TIME = 1e8  # s; a later time is taken for a date (this is in 1973)
DAY = SECONDS["d"]
CLOCK = re.compile(r"(\d+):\d\d(:\d\d)?")
_COMPACT_DATE = re.compile(r"(19|20)\d\d(0[1-9]|1[0-2])[0-3]\d([0-2]\d([0-5]\d([0-5]\d(\d\d\d|\.\d+)?)?)?)?")
_ZONE_IN_HEADING = re.compile(r"(?:UTC|GMT)([-+](?:1[0-4]|0?\d)(?::[0-5]\d)?)\b")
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
        column = _with_dates(table, role)
        times = self._read(table, column, table.source.options.time_unit, is_first=True)
        if times.is_clock:
            unwrapped = _pass_midnight(times.seconds, list(series))
            table.source.count("times of day taken to be after midnight", (unwrapped > times.seconds).sum())
            return times._replace(seconds=unwrapped)
        return times

    def ends(self, table: Table, role: str, starts: Times) -> np.ndarray:
        """Return the ends (s) of periods, from a column of times or, for the role "duration", of their lengths."""
        column = table.columns[role]
        has_dates = starts.is_dated or "date" in table.columns
        is_time_of_day = role != "duration" and has_dates and any(map(CLOCK.match, column.given[:1]))
        has_own_unit = column.unit or not any(map(is_numeric, column.given[:1]))
        if role == "duration" and starts.is_unix and not has_own_unit:
            readings = f'time_unit = "{starts.unit}", as for the start, or the heading {column.heading}_s'
            raise column.error(column.given[0], f"the durations can be read in two ways, so use {readings}")
        times = self._read(table, column, "h" if is_time_of_day else table.source.options.time_unit or starts.unit)
        if role == "duration":
            return np.asarray(starts.seconds + times.seconds)
        if not times.is_clock:
            return times.seconds
        days = np.ceil(np.nan_to_num(starts.seconds - times.seconds) / DAY)  # until that time of day next comes
        return np.asarray(times.seconds + DAY * days)

    def _read(self, table: Table, column: Column, unit: str | None, is_first: bool = False) -> Times:
        """Read a column. `unit` counts if the heading has none, and must agree with that of the first column."""
        first = column.given[0] if column.given else "0"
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
            return Times(_each(column, lambda cell: dates.unix_time(_expand(cell), False), "2026-05-03"))
        numbers = table.numbers(column)
        is_typed = bool(table.header or source.options.columns or unit)  # otherwise a format defines its times
        if is_typed and unit in (None, "d") and _are_serial_dates(column, numbers, unit):
            source.assume("times read as a spreadsheet's dates")
            return Times(np.round((numbers - _SERIAL_1970) * DAY, 2), unit="d")
        if is_typed and not unit and (seconds := _from_hhmmss(numbers)) is not None:
            source.assume("times read as hhmmss")
            return Times(seconds, is_clock=True)
        is_stated = unit is not None
        unit = unit or infer_time_unit(np.fmax.reduce(numbers, initial=0.0))
        if unit != "s":
            source.assume(f"times in {unit}")
        return Times(in_base_unit(column, numbers, SECONDS[unit]), unit=unit, is_unix=not is_stated and unit != "s")

    def _clock_times(self, table: Table, column: Column, unit: str | None) -> Times:
        """Read times of day, or durations in the same notation."""
        clocks = [clock for cell in column.given if (clock := CLOCK.match(cell))]
        has_hours = unit == "h" or any(clock[2] or clock.string.upper().endswith("M") for clock in clocks)
        if not has_hours and unit != "min":
            readings = 'time_unit = "h" for hours and minutes, or "min" for minutes and seconds'
            raise column.error(column.given[0], f"expected a time such as 06:15:50, or {readings}")
        if has_hours and all(int(clock[1]) < 24 for clock in clocks):
            seconds = _each(column, lambda cell: dates.unix_time(f"1970-01-01 {cell}", False), "06:15:50")
            return Times(seconds, is_clock=True)
        completed = "{}:00" if has_hours else "0:{}"
        cells = [completed.format(cell) if cell.count(":") == 1 else cell for cell in column.cells]
        return Times(_durations(replace(column, cells=cells)))

    def _dates(self, table: Table, column: Column) -> np.ndarray:
        if self._day_first is None and any(map(dates.NUMERIC_DATE.match, column.given)):
            self._day_first = self._choose_order(table, column)
            table.source.assume(f"dates read as {'day/month' if self._day_first else 'month/day'}/year")
        seconds = _each(column, lambda cell: dates.unix_time(cell, bool(self._day_first)), "2026-05-03 06:15:50+02:00")
        zone = _ZONE_IN_HEADING.search(column.heading)
        if zone and not _ZONE.search(column.given[0]):
            seconds += dates.unix_time(f"1970-01-01 00:00{zone[1]}", False)
        return seconds

    def _choose_order(self, table: Table, column: Column) -> bool:
        """Return whether 01/02/2026 is in February.

        One order must make all dates valid. If both do, it must be the only one without a pause of a whole day.
        """
        if order := table.source.options.date_order:
            return order == "day"
        if stated := re.search(r"(?i)\b(dd?[-/]mm?|mm?[-/]dd?)[-/]yy", column.heading):
            return stated[1].lower().startswith("d")
        columns = [column]
        for other in self._tables():
            columns += other.columns.values()
        cells = {cell for other in columns for cell in other.given if dates.NUMERIC_DATE.match(cell)}
        pauses = {}
        for day_first in (True, False):
            try:
                pauses[day_first] = np.diff(sorted(dates.unix_time(cell, day_first) for cell in cells))
            except ValueError:
                continue
        if len(pauses) < 2 or np.array_equal(pauses[True], pauses[False]):
            return next(iter(pauses), True)
        continuous = [day_first for day_first, seconds in pauses.items() if seconds.max() < DAY]
        if len(continuous) == 1:
            return continuous[0]
        example = next(filter(dates.NUMERIC_DATE.match, column.given))
        readings = 'date_order = "day" for day/month/year, or "month" for month/day/year'
        raise column.error(example, f"the dates can be read in two ways, so use {readings}")


def takes_dates(times: Column, days: Column) -> bool:
    """Return whether a column has times of day that need the dates of another."""
    if not times.given or not days.given:
        return False
    is_compact = days.given[0].isdecimal() and len(times.given[0]) == 6 and times.given[0].isdecimal()  # hhmmss
    return is_compact or bool(CLOCK.match(times.given[0]))


def _with_dates(table: Table, role: str) -> Column:
    """Return a column of times, joined with the column "date" if it has only times of day."""
    column = table.columns[role]
    if "date" not in table.columns:
        return column
    days = table.columns["date"]
    if not takes_dates(column, days):
        table.skip("date")
        return column
    cells = []
    for day, time in zip(days.cells, column.cells):
        day = re.sub(r"[ T]\d\d?:.*", "", day)  # spreadsheets add 00:00:00
        day = f"20{day}" if len(day) == 6 and day.isdecimal() else day  # yymmdd
        time = f"{time[:2]}:{time[2:4]}:{time[4:]}" if time.isdecimal() else time
        cells.append("" if day in MISSING or time in MISSING else f"{day} {time}")
    return replace(column, heading=days.heading, cells=cells)


def _each(column: Column, parse: Callable[[str], float], example: str) -> np.ndarray:
    seconds = []
    for cell in column.cells:
        try:
            seconds.append(math.nan if cell in MISSING else parse(cell))
        except ValueError:
            raise column.error(cell, f"expected a number, or in all cells a time such as {example}") from None
    return np.array(seconds)


def _expand(compact: str) -> str:
    """Write 20260503105950 as 20260503 10:59:50.0."""
    digits = compact.replace(".", "").ljust(15, "0")
    return f"{digits[:8]} {digits[8:10]}:{digits[10:12]}:{digits[12:14]}.{digits[14:]}"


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
    raise column.error(column.given[0], f"the times can be read in two ways, so use {readings}")


def _from_hhmmss(numbers: np.ndarray) -> np.ndarray | None:
    """Return numbers such as GPS's 105959 and 110000 as s since midnight, if only this makes their steps even."""
    if not len(numbers) or not ((numbers >= 10_000) & (numbers < 240_000)).all():
        return None
    hours, rest = np.divmod(numbers, 10_000)
    minutes, seconds = np.divmod(rest, 100)
    clock = np.round(3600 * hours + 60 * minutes + seconds, 6)
    if max(minutes.max(), seconds.max()) >= 60 or len(np.unique(numbers)) < 3:
        return None
    spread_of_clock, spread_of_numbers = (np.ptp(np.diff(np.unique(times))) for times in (clock, numbers))
    return clock if 4 * spread_of_clock < spread_of_numbers else None


def _durations(column: Column) -> np.ndarray:
    """Read durations such as 25:00:00, `1 day, 2:00:00`, `5 min` and PT90S."""
    import pandas as pd  # slow to import

    cells = [cell if _DURATION.fullmatch(cell) else None for cell in column.cells]
    seconds = pd.to_timedelta(cells, errors="coerce").total_seconds().to_numpy()
    for row in np.flatnonzero(np.isnan(seconds)).tolist():
        if column.cells[row] not in MISSING:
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
