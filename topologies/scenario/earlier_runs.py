"""Gives the log and the churn of a run that 0.4.0 or an earlier release stored the keys that it guessed then.

The run's files stay as they are. Its other inputs were written by Roamcast, and never needed a guess.
"""

import re
from contextlib import suppress
from itertools import chain
from pathlib import Path

import numpy as np
from pydantic import ValidationError

from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables import availability, dates, times
from roamcast.mobility.io.tables.column import Column
from roamcast.mobility.io.tables.headings import zone_in
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.textfile import WrongEncoding, read_lines
from roamcast.topologies.scenario.inputs import publications
from roamcast.topologies.scenario.keys import Tables

FIRST_WITHOUT_GUESSES = 2  # the format of runs
_APPLIED_ZONE = re.compile(r"(UTC|GMT)[-+](1[0-4]|0?\d)(:[0-5]\d)?\b")
_NOTATIONS = {  # clocks that need time_format now
    r"\d{4}-\d\d-\d\d([ T_])\d\d([-.])\d\d[-.]\d\d": r"%Y-%m-%d\1%H\2%M\2%S",
    r"\d{4}-\d\d-\d\d([ T])\d\d:\d\d:\d\d:\d+": r"%Y-%m-%d\1%H:%M:%S:%f",
    r"\d\d?:\d\d:\d\d:\d+": r"%H:%M:%S:%f",
}


def add_guessed_keys(tables: Tables, path: Path) -> None:
    """Complete the tables of such a run's scenario file in place."""
    with suppress(AttributeError):  # the schema reports a value in the place of a table
        workload = tables.get("workload", {})
        if isinstance(log := workload.get("log"), str):
            if keys := _completed(workload.get("log_options", {}), path.parent / log, publications.KIND):
                workload["log_options"] = keys
        if isinstance(trace := tables.get("churn", {}).get("trace"), str):
            tables["churn"] = _completed(tables["churn"], path.parent / trace, availability.KIND)


def _completed(given: Tables, file: Path, kind: Kind) -> Tables:
    keys = dict(given)
    with suppress(TraceError, ValidationError):  # the reader or the schema reports them
        options = Options(**{name: keys[name] for name in TABLE_OPTIONS if name in keys})
        try:
            if kind is publications.KIND and publications.format_of(file) == "jsonl":
                clocks = sum(bool(re.search(r'"time"\s*:\s*"\d+:', line)) for line in read_lines(file))
                return {"day_start": 0.0} | keys if clocks else keys
            table = read_table(file, Source(file, (file,), options), kind)
        except WrongEncoding:
            keys["encoding"] = "cp1252"
            table = read_table(file, Source(file, (file,), options.model_copy(update={"encoding": "cp1252"})), kind)
        for role, column in table.columns.items():
            keys = _number_keys(table, role, column) | keys
            if role in ("time", "date", *times.PERIOD_ROLES):
                keys = _time_keys(table, column, "time_unit" in given) | _zone_keys(column) | keys
                if dates.CLOCK.match(column.first) or keys.get("time_format") == times.HHMMSS:
                    keys.setdefault("day_start", 0.0)  # all hosts began on one day
    return keys


def _number_keys(table: Table, role: str, column: Column) -> Tables:
    if role.isdecimal() and publications.has_leading_zeros(column) and table.header:
        codes = {
            each.heading
            for name, each in table.columns.items()
            if name.isdecimal() and publications.has_leading_zeros(each)
        }
        headings = [f"{name}:number" if name in codes and ":" not in name else name or "-" for name in table.header]
        return {"columns": ",".join(headings)}
    try:
        column.decimal_mark(table.columns.values(), table.container.separator)
    except TraceError:
        return {"decimal": "," if table.container.separator == ";" and "," in "".join(column.shapes) else "."}
    return {}


def _zone_keys(column: Column) -> Tables:
    """Only dates with separators were moved to UTC, and only by one notation of a zone."""
    was_applied = _APPLIED_ZONE.search(column.heading) and not (column.marks or dates.CLOCK.match(column.first))
    return {"time_zone": "UTC"} if zone_in(column.heading) and not was_applied else {}


def _time_keys(table: Table, column: Column, has_unit: bool) -> Tables:
    for pattern, notation in _NOTATIONS.items():
        if match := re.fullmatch(pattern, column.first):
            return {"time_format": match.expand(notation)}
    if dates.NUMERIC_DATE.search(column.first):  # the order without a pause of a day, or else the day first
        cells = list(filter(dates.NUMERIC_DATE.search, chain(*(each.given for each in times.date_columns(table)))))
        by_day, by_month = (np.sort(dates.unix_times(cells, day_first)) for day_first in (True, False))
        longest = [
            np.nan_to_num(np.diff(seconds, prepend=seconds[0]), nan=np.inf).max() for seconds in (by_day, by_month)
        ]
        is_stated = re.search(r"(?i)[-/]yy", column.heading)
        return {} if is_stated else {"date_order": "day" if longest[0] <= longest[1] else "month"}
    if not has_unit and not column.unit and column.marks and "date" not in table.columns:
        numbers = table.numbers(column)
        if times.could_be_hhmmss(column, numbers):  # a clock if only that made the steps even
            distinct = np.unique(numbers[~np.isnan(numbers)])
            is_clock = 4 * np.ptp(np.diff(times.from_hhmmss(distinct))) < np.ptp(np.diff(distinct))
            return {"time_format": times.HHMMSS} if is_clock else {"time_unit": "s"}
    return {}
