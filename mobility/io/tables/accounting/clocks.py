"""Accounts for the columns that could say when a row is: days, and second clocks."""

import numpy as np

from roamcast.mobility.io.options import SECONDS, Options
from roamcast.mobility.io.tables.accounting.evidence import (
    BOOKKEEPING,
    MEASURES,
    determines,
    doubt,
    first_times,
    moments,
    sample,
    varies,
)
from roamcast.mobility.io.tables.column import Column
from roamcast.mobility.io.tables.dates import CLOCK, DATE
from roamcast.mobility.io.tables.headings import TIME_HEADINGS, name_in, words_in
from roamcast.mobility.io.tables.table import Table
from roamcast.mobility.io.tables.times import DAY, YEAR_2000, Times, takes_dates
from roamcast.mobility.io.values import quote

HEADINGS = TIME_HEADINGS.split()
DAYS = ("date", "day", "weekday")
_COARSE = ("hour", "minute")
PARTS = (*_COARSE, "ms", "millis", "msec", "usec", "nsec", "nanosec")
WORDS = set("time timestamp date datetime utc unix epoch at when clock".split())  # within a heading
_DRIFT = 0.01  # share of a table's duration by which two clocks that run in step may differ
_LAG = 2.0  # s by which they may differ besides, unless one has only minutes


def is_moment(cell: str) -> bool:
    """Return whether a cell begins with a date or a time of day, unlike an IP or a MAC address."""
    return bool(DATE.match(cell) or CLOCK.match(cell)) and cell.count(".") != 3 and cell.count(":") < 5


def settle_days(table: Table) -> None:
    """Account for the columns that could say on which day a row is. Raises TraceError."""
    times = first_times(table)
    if times is None:
        return
    candidates = dict(table.spare)
    if "date" in table.columns and not takes_dates(times, table.columns["date"], table.source.options.time_format):
        candidates[table.roles.index("date")] = table.columns["date"]
    elif any(role.endswith("date") for role in table.columns):
        return
    for position, days in candidates.items():
        has_heading = bool(name_in(days.heading, DAYS))
        has_dates = bool(DATE.fullmatch(days.first)) or (has_heading and sum(map(str.isdecimal, days.first)) > 4)
        if not (has_heading or (has_dates and not table.roles[position])) or not varies(days):
            continue
        choices = {"date": "that"} if has_dates and CLOCK.match(times.first) else {}
        if choices and has_heading:
            table.use(position, "date")
            return
        if _begins_again(table, times, days):
            table.spare[position] = days
            doubt(table, position, "give each row's day", choices, "" if choices else "write each time with its date")


def settle_parts(table: Table, position: int) -> None:
    """Refuse a column that could be the hours or the milliseconds of the times. Raises TraceError."""
    column, times = table.spare[position], first_times(table)
    name = name_in(column.heading, PARTS)
    if not name or times is None or not varies(column):
        return
    if name in _COARSE:
        is_needed = not CLOCK.match(times.first) and _begins_again(table, times, column)
    else:
        keys = [other.cells for role, other in table.columns.items() if role in ("node", "sender", "receiver")]
        is_needed = len(set(zip(times.cells, *keys))) < len(table.lines)
    if is_needed:
        doubt(table, position, "be a part of each time", advice=f"add it to {quote(times.heading)}")


def _begins_again(table: Table, times: Column, days: Column) -> bool:
    """Return whether the times could begin again on each day, instead of going on."""
    own = moments(table, times, table.source.options)
    if own is None or own.is_clock or own.is_dated:
        return own is not None and own.is_clock
    labels = np.array(list(sample(days).cells))
    in_order = labels[np.lexsort((labels, own.seconds))]
    return bool(np.count_nonzero(in_order[1:] != in_order[:-1]) >= len(set(labels)))


def settle(table: Table, position: int) -> None:
    """Account for a second clock. One that has dates or a unit is better than bare numbers. Raises TraceError."""
    column, clock = table.spare[position], table.columns.get("time")
    words = words_in(column.heading)
    is_named = bool(name_in(column.heading, HEADINGS))
    could_be_clock = is_named or (words & WORDS and not words & MEASURES) or is_moment(column.first)
    if clock is None or not could_be_clock or DATE.fullmatch(column.first) or not varies(column):
        return
    options = table.source.options
    own = moments(table, clock, options)
    rival = moments(table, column, Options(decimal=options.decimal, date_order=options.date_order))
    if own is None or rival is None:
        return
    is_dated = "date" in table.columns or _has_calendar(own)
    if not (_has_calendar(rival) or (is_named and column.unit in SECONDS and not is_dated)):
        return
    is_bare = own.unit == "s" and not (clock.unit or options.time_unit)
    is_as_fine = not np.isnan(rival.seconds).any() and len(np.unique(rival.seconds)) >= len(np.unique(own.seconds))
    agrees = is_in_step(own.seconds, rival.seconds) or is_in_step(own.seconds % DAY, rival.seconds % DAY)
    if agrees:
        if not is_dated and is_as_fine and len(table.source.files) > 1:  # each file may count from its own start
            table.use(position, "time")
    elif is_bare and is_as_fine and any(is_in_step(own.seconds * unit, rival.seconds) for unit in SECONDS.values()):
        table.use(position, "time")
    elif not table.roles[position] and not (is_dated and _is_secondary(table, column)):
        doubt(table, position, f"give the times in place of {quote(clock.heading)}", {"time": "that"})


def _has_calendar(times: Times) -> bool:
    """Return whether times are dates or times of day. A boot's microseconds may resemble the 1970s."""
    return times.is_dated and (times.unit != "s" or np.nanmin(times.seconds) >= YEAR_2000)


def is_in_step(own: np.ndarray, rival: np.ndarray) -> bool:
    """Return whether two columns of times (s) differ only in their zero."""
    offsets = (own - rival)[~np.isnan(own - rival)]
    if not len(offsets):
        return True
    resolution = _LAG if np.nansum(rival % 60) else 60.0
    return bool(np.ptp(offsets) <= resolution + _DRIFT * (np.nanmax(rival) - np.nanmin(rival)))


def _is_secondary(table: Table, column: Column) -> bool:
    """Return whether times tell of a row's storage, or of its host as a whole."""
    hosts = table.columns.get("node")
    return bool(words_in(column.heading) & BOOKKEEPING) or (hosts is not None and determines(hosts, column))
