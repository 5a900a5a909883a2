"""The one rule that places churn, links, a log or a group's trace in the time of a run.

A table with dates or times of day follows the movement's own times. If it then misses the movement, it is refused.
Beside a movement without such times, it begins at its first row. Plain numbers count from the start of the run, unless
they all come after it and are among the movement's own times. See docs/reference/formats/index.md.
"""

from datetime import UTC, datetime, time
from typing import NamedTuple

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.io.options import SECONDS, TableOptions
from roamcast.mobility.io.tables import dates
from roamcast.mobility.io.tables.times import DAY, MIN_UNIX_TIME
from roamcast.topologies.scenario.inputs.error import InputError

HOUR = SECONDS["h"]
NIGHT = 3 * HOUR  # beside a movement that comes this near to midnight, a table may have times of two days
MAX_UNIX_TIME = 1e11  # s; a later time is shown as a number, because dates end with the year 9999


class Axis(NamedTuple):
    """The run in the movement's own times (s), which count from 1970 if they have dates."""

    zero: float = 0.0  # the movement's beginning; 0 if it has no times of its own
    start: float = 0.0  # of the run
    end: float = 0.0  # of the movement or the run, whichever is later
    duration: float = 0.0  # of the run
    is_recorded: bool = False  # the movement comes from a file


class Extent(NamedTuple):
    """The first and last time (s) of a table."""

    first: float
    last: float
    is_dated: bool  # as in `Times`
    is_clock: bool


class Placement(NamedTuple):
    """The table's own time (s) at which the run begins, and the warnings if that is a guess."""

    start: float
    warnings: tuple[Diagnostic, ...] = ()


def with_day_start[Keys: TableOptions](options: Keys, axis: Axis) -> Keys:
    """Return a table's options with the `day_start` that puts its times of day around the movement, if that tells."""
    if options.day_start is not None or axis.zero < HOUR or axis.end - axis.zero >= DAY:
        return options
    start = axis.zero % DAY
    end = start + (axis.end - axis.zero)
    is_at_night = start < NIGHT or end > DAY - NIGHT
    opposite = (start + end + DAY) / 2 % DAY
    return options.model_copy(update={"day_start": opposite / HOUR if is_at_night else 0.0})


def follows(table: Extent, axis: Axis) -> bool:
    """Return whether a table that could count from the start of the run has the movement's times of day instead."""
    return table.is_clock and axis.zero >= HOUR and _meets(table, axis)


def _meets(table: Extent, axis: Axis) -> bool:
    start = _in_own_times(table, axis.start)
    return table.first <= start + (axis.end - axis.start) and start - (axis.start - axis.zero) <= table.last


def place(table: Extent, axis: Axis, key: str, given: float | time | None) -> Placement:
    """Place a table. `given` is the value of `key`, such as churn.start. Raises InputError."""
    if given is not None:
        return _place_at(table, key, given)
    default = table.first if table.is_dated else 0.0
    is_comparable = table.is_clock or (table.first >= MIN_UNIX_TIME) == (axis.start >= MIN_UNIX_TIME)
    if not (axis.zero and is_comparable):
        if table.is_dated and axis.is_recorded:
            return guess(
                default, key, "the table shares no clock with the movement, so the run begins at its first row"
            )
        return Placement(default)
    start = _in_own_times(table, axis.start)
    meets = _meets(table, axis)
    if follows(table, axis) or (meets and (table.is_dated or table.first >= axis.duration)):
        return Placement(start)
    if table.is_dated:
        found = f"times from {span(table.first, table.last, table.is_clock)}, but a movement from"
        found += f" {span(axis.zero, axis.end, table.is_clock and axis.zero < MIN_UNIX_TIME)}"
        zone = 'state their zone in the headings, or with time_zone = "UTC+1"'
        raise InputError(found, f"{zone}, or set {key} to the table's date and time at which the run begins")
    if meets:
        reading = f"the table's times count from the run's start, which is {axis.start:.12g} s in the trace"
        return guess(0.0, key, reading)
    return Placement(0.0)


def _place_at(table: Extent, key: str, given: float | time) -> Placement:
    """Place a table by a time of day, a date, or the seconds since its first date."""
    if isinstance(given, time):
        seconds = dates.unix_time(f"1970-01-01 {given}")
        if table.first >= MIN_UNIX_TIME:
            return Placement(seconds + DAY * round((table.first - seconds) / DAY))
        return Placement(_in_own_times(table, seconds))
    if given >= MIN_UNIX_TIME:
        return Placement(_in_own_times(table, given))
    if not table.is_dated:
        return Placement(given)
    if table.first + given <= table.last:
        return Placement(table.first + given)
    reading = f"{given:.12g} s count from the table's first row, so the run begins after its last"
    warning = Diagnostic("guessed-reading", key, reading, "write a date, or a time of day such as 10:00:00")
    return Placement(table.first + given, (warning,))


def stored_start(table: Extent, start: float) -> float:
    """Return the value of the key that gives this start without the movement's own times."""
    return start if start >= MIN_UNIX_TIME or not table.is_dated else start - table.first


def span(start: float, end: float, is_clock: bool = False) -> str:
    """Return a period as dates, times of day or seconds."""
    if not (is_clock or MIN_UNIX_TIME <= start <= end <= MAX_UNIX_TIME):
        return f"{start:.12g} to {end:.12g} s"
    notation = "%H:%M:%S" if is_clock else "%Y-%m-%d %H:%M:%S"
    return " to ".join(f"{datetime.fromtimestamp(edge, UTC):{notation}}" for edge in (start, end)) + " UTC"


def _in_own_times(table: Extent, moment: float) -> float:
    """Return a moment as a time of the table. Times of day are on the day on which they come nearest to it."""
    if not table.is_clock:
        return moment
    middle = (table.first + table.last) / 2
    return moment - DAY * round((moment - middle) / DAY)


def guess(start: float, key: str, reading: str) -> Placement:
    """Return a start with the warning that explains it."""
    hint = "set this key to the table's time, such as 10:00:00, at which the run begins"
    return Placement(start, (Diagnostic("guessed-reading", key, reading, hint),))
