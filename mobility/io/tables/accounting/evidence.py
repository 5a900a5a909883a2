"""What headings and cells show about a spare column, and the refusal if that leaves two meanings."""

import math
from array import array
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import NoReturn

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.tables.column import Column
from roamcast.mobility.io.tables.table import SKIPPED, Table, listed
from roamcast.mobility.io.tables.times import PERIOD_ROLES, Times, read_moments
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

# With one of these words, a heading stands above a measurement or a count.
MEASURES = set(
    "battery batt voltage rssi snr signal noise temp temperature speed vel velocity distance accuracy error variance "
    "count packets bytes sent frames seq sequence ticket row index delay latency rtt jitter age rate level "
    "freq frequency channel power mcs etx hops".split()
)
# With one of these, it tells when a row was stored.
BOOKKEEPING = set("received server uploaded logged created updated inserted exported reported saved".split())
_MAX_OTHERS = 4  # headings that a refusal lists
_SAMPLE = 1000  # rows by which times are compared


def doubt(table: Table, position: int, meaning: str, choices: Mapping[str, str] = {}, advice: str = "") -> NoReturn:
    """Refuse a spare column, with the key for each role in `choices` or with other advice. Raises TraceError."""
    keys = [f"{table.columns_key({position: role, role: SKIPPED})} for {what}" for role, what in choices.items()]
    aside = f"{table.columns_key({position: SKIPPED})} to set it aside"
    remedy = f"{advice}, or use {aside}" if advice else f"use {', '.join(keys)}, or {aside}"
    found = f"found the column {quote(table.spare[position].heading)}, which could {meaning}"
    others = [heading for other, heading in sorted(table.unused.items()) if other != position]
    raise table.error(
        f"{found}; {remedy}" + (f" (each also sets aside {listed(others, _MAX_OTHERS)})" if others else "")
    )


def determines(keys: Column, values: Column) -> bool:
    """Return whether all rows with the same key have the same value, or none."""
    seen: dict[str, str] = {}
    return all(seen.setdefault(key, value) == value for key, value in zip(keys.cells, values.cells) if value)


def varies(column: Column) -> bool:
    return any(cell != column.first for cell in column.given)


def is_unique(column: Column) -> bool:
    """Return whether no cell repeats, as in a column that numbers the rows."""
    seen = set[str]()
    for cell in column.given:
        if cell in seen:
            return False
        seen.add(cell)
    return True


def first_times(table: Table) -> Column | None:
    """Return the first column of moments in use."""
    return next((column for role, column in table.columns.items() if role in ("time", *PERIOD_ROLES)), None)


def sample(column: Column) -> Column:
    """Return evenly spaced rows of a column, the same ones for all of a table."""
    return column.sampled(math.ceil(len(column.lines) / _SAMPLE))


def moments(table: Table, column: Column, options: Options) -> Times | None:
    """Return a column's `sample` as times, or None if it has none. The summary does not hear of this."""
    rows = sample(column)
    source = Source(table.path, (table.path,), options)
    with suppress(TraceError):
        return read_moments(replace(table, source=source, columns={"time": rows}, lines=array("I", rows.lines)), "time")
    return None
