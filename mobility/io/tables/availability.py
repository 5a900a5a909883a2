"""Reads when hosts were up from a table of states or periods: docs/how-to/simulate/scenarios.md, "Add churn"."""

import math
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import lint
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.tables import sessions
from roamcast.mobility.io.tables.accounting import note_unused, read_accounted
from roamcast.mobility.io.tables.accounting.evidence import MEASURES
from roamcast.mobility.io.tables.accounting.hosts import HostOf
from roamcast.mobility.io.tables.availability_rows import TOTALS, Rows, looks_back, read_changes, read_periods
from roamcast.mobility.io.tables.column import MISSING, Cells, is_numeric
from roamcast.mobility.io.tables.dates import CLOCK, DATE
from roamcast.mobility.io.tables.headings import (
    DATE_HEADINGS,
    HOST_HEADINGS,
    TIME_HEADINGS,
    name_in,
    roles_by_heading,
    words_in,
)
from roamcast.mobility.io.tables.sessions import Period
from roamcast.mobility.io.tables.states import DOWN_HEADINGS, IS_UP, upright, word
from roamcast.mobility.io.tables.table import FREE_TEXT, SKIPPED, Kind, NoColumns, Table, read_table
from roamcast.mobility.io.tables.times import PERIOD_ROLES, read_moments
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

_ROLES = roles_by_heading(
    {
        "time": f"{TIME_HEADINGS} eventtime",
        "date": DATE_HEADINGS,
        "node": f"nodenum machine machineid server serverid peer peerid {HOST_HEADINGS}",
        "state": "newstate newstatus state status updown eventtype event action type available alive reachable "
        "isdown isoffline",
        "start": "start starttime eventstarttime started startedat begin since from",
        "end": "end endtime eventendtime eventstoptime ended endedat stop stoptime until to",
        "duration": "duration length",
        "down": "down downat offline leave leaves left disconnected failed failedat failure failuretime failurestart "
        "faultstart outagestart probstarted sessionend downtime",
        "up": "up upat online join joins joined connected repaired repairedat repairtime restored recovered "
        "recoverytime failureend faultend outageend probfixed sessionstart uptime",
        "cause": "cause reason",
    }
)
# The first of these sets of columns that fits counts.
_SHAPES = (
    ("start", "end"),
    ("start", "duration"),
    ("down", "up"),
    ("time", "state", "end"),
    ("time", "state", "duration"),
    ("time", "state"),
    ("down", "duration"),
    ("up", "duration"),
)
_REMARKS = ("note", "notes", "remark", "remarks", "comment", "comments")
_COLUMNS_HINT = 'name them in order, such as columns = "time,node,state", "node,up,down" or "node,-,down,up"'
_FLAG_HINT = 'a column whose 1 means down is "down", as in "time,node,down"'


class Availability(NamedTuple):
    """The content of an availability trace. Times are in s, and hosts are in the order of their appearance."""

    sessions: dict[str, list[Period]]  # by host: its sorted periods of uptime
    lines: dict[str, int]  # by host: its first line
    first: float  # the earliest time in the table
    last: float
    is_dated: bool  # whether times are those of a calendar or a clock, whose zero is arbitrary
    is_clock: bool  # whether they are times of day
    notes: list[str]  # assumptions, for the summary
    warnings: list[Diagnostic]


def _select(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    """Return the columns of the first shape that fits."""
    totals = {role for role in ("down", "up") if role in index and name_in(headings[index[role]], TOTALS)}
    if len(totals) == 1 or {"time", "state"} <= index.keys():
        index = {role: column for role, column in index.items() if role not in totals}
    if "up" in index and "down" not in index and "time" in index:  # a flag
        index.setdefault("state", index["up"])
    has_down_flag = "down" in index and name_in(headings[index["down"]], DOWN_HEADINGS)
    if has_down_flag and "time" in index and not index.keys() & {"up", "duration"}:
        index.setdefault("state", index["down"])
    if index.keys() >= {"start", "state"} and not index.keys() & {"time", "end", "duration"}:
        index["time"] = index.pop("start")
    for shape in _SHAPES:
        if index.keys() >= {"node", *shape}:
            optional = ("date", "cause") if {"down", "up"} & {*shape} else ("date", "cause", "state")
            return {role: index[role] for role in ("node", *shape, *optional) if role in index}
    return {}


def _infer_headings(cells: Sequence[str]) -> list[str]:
    """Return the headings of a row with a time, a host and a state in words. Of two numbers, the time is first."""
    words = [column for column, cell in enumerate(cells[:3]) if word(cell) in IS_UP and not is_numeric(cell)]
    times = [column for column, cell in enumerate(cells[:3]) if CLOCK.match(cell) or DATE.match(cell)]
    times += [column for column, cell in enumerate(cells[:3]) if is_numeric(cell)]
    if len(words) != 1 or len(cells) < 3 or not times:
        return []
    headings = ["node", "node", "node", FREE_TEXT]
    headings[words[0]] = "state"
    headings[times[0]] = "time"
    return headings


def _select_hosts(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    """Return the time, and each other column as a host, whose role is its number."""
    clock = {role: index[role] for role in ("time", "date") if role in index}
    named = [column for column, cell in enumerate(headings) if cell not in ("", SKIPPED)]
    hosts = [column for column in named if not name_in(headings[column], (*_REMARKS, *_ROLES))]
    is_complete = "time" in clock and hosts and not index.keys() & {"node", "state"}
    return clock | {str(column): column for column in hosts} if is_complete else {}


KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="for a host and its times",
    hint=f"{_COLUMNS_HINT}; {_FLAG_HINT}",
    infer=_infer_headings,
    optional=("end", "duration", "down", "up", "cause"),
)
_COLUMN_PER_HOST = replace(KIND, select=_select_hosts, infer=lambda cells: [])


def read(path: Path, options: Options, host_of: HostOf | None = None, is_run_copy: bool = False) -> Availability:
    """Read an availability trace with the options for tables. Raises TraceError.

    With `host_of`, a host may appear by its name and by its id. It gets the spelling of its first row.
    `is_run_copy` says that the file is in a run's directory, so that it must not be refused.
    """
    source = Source(path, (path,), options)
    return source.read_stored(partial(_read, host_of=host_of)) if is_run_copy else _read(source, host_of)


def _read(source: Source, host_of: HostOf | None) -> Availability:
    path = source.path
    table = _read_table(source, host_of)
    if source.is_lenient and "time" in table.columns:
        table.columns = {role: column for role, column in table.columns.items() if role not in ("end", "duration")}
    if not table.lines:
        raise TraceError(path, None, "found no session; add rows below the header")
    rows = _rows_by_host(table, host_of)
    if table.columns.keys() & {*PERIOD_ROLES, "duration"} and not looks_back(table, rows):
        times, stated = read_periods(table, rows)
        seconds = np.array([edge for row in stated.values() for edge in row.span[:2] if edge < math.inf])
        uptime = {}
        for host, own in rows.items():
            uptime[host] = sessions.from_periods(table.source, host, [stated[row] for row in own if row in stated])
    else:
        times = read_moments(table, "time", table.columns["node"].cells)
        seconds = table.columns["time"].require(times.seconds)
        uptime = read_changes(table, seconds, rows, are_snapshots="node" not in table.roles)
    lines = {host: table.lines[own[0]] for host, own in rows.items()}
    warnings = [*table.source.warnings, *lint.check_names(list(uptime), path.name)]
    first, last = float(seconds.min()), float(seconds.max())
    return Availability(uptime, lines, first, last, times.is_dated, times.is_clock, table.source.phrases(), warnings)


def _read_table(source: Source, host_of: HostOf | None) -> Table:
    try:
        table = read_accounted(source.path, source, KIND, host_of)
    except NoColumns as error:
        return _read_column_per_host(source, error)
    _refuse_flags_as_moments(table)
    if source.options.columns and "state" in table.columns:
        name = source.options.columns.split(",")[table.roles.index("state")].strip()
        if name_in(name, DOWN_HEADINGS):  # the key tells what a flag means, whatever the file calls it
            table.columns["state"] = replace(table.columns["state"], heading=name)
    return table


def _refuse_flags_as_moments(table: Table) -> None:
    """Refuse 1 and 0 as the times at which hosts go down, if an unused column has times."""
    down = table.columns.get("down")
    clocks = [at for at, heading in table.unused.items() if name_in(heading, TIME_HEADINGS.split())]
    if down and clocks and "up" not in table.columns and upright(down) is not down:
        as_flags = table.columns_key({clocks[0]: "time", "down": "state"})
        found = f"found the column {quote(down.heading)}, which could have flags or times"
        table.source.doubt(table.error(f"{found}; use {as_flags} for flags, or {table.columns_key()} for times"))


def _read_column_per_host(source: Source, refusal: NoColumns) -> Table:
    """Read a table that has a column of states for each host. For any other, raise the `refusal` of its headings."""
    try:
        table = read_table(source.path, source, _COLUMN_PER_HOST)
    except NoColumns:
        raise refusal from None
    candidates = {int(role): column for role, column in table.columns.items() if role.isdecimal()}
    others = {at: column for at, column in candidates.items() if not set(map(word, set(column.given))) <= IS_UP.keys()}
    if not table.header or len(others) == len(candidates):
        raise refusal
    for position, column in others.items():
        if not words_in(column.heading) & MEASURES:  # it may be a host with a misspelled state
            cell = next(cell for cell in column.given if word(cell) not in IS_UP)
            aside = table.columns_key(dict.fromkeys(others, SKIPPED))
            remedy = f"correct {quote(cell)} under {quote(column.heading)}, or use {aside} to set it aside"
            raise table.error(f"{refusal.problem}; if each host has a column of states, {remedy}")
        table.unused[position] = table.columns.pop(str(position)).heading
    note_unused(table)
    return _stacked(table)


def _stacked(table: Table) -> Table:
    """Return a table that has a column of states for each host with a row for each cell."""
    hosts = [column for role, column in table.columns.items() if role.isdecimal()]
    cells = [(host.heading, row, cell) for host in hosts for row, cell in enumerate(host.cells) if cell not in MISSING]
    lines = table.lines[:0]
    lines.extend(table.lines[row] for _, row, _ in cells)
    texts = {"node": [host for host, _, _ in cells], "state": [cell for _, _, cell in cells]}
    for role in table.columns.keys() & {"time", "date"}:
        own = list(table.columns[role].cells)
        texts[role] = [own[row] for _, row, _ in cells]
    columns = {
        role: replace(table.columns.get(role, hosts[0]), cells=Cells(own), lines=lines) for role, own in texts.items()
    }
    return replace(table, columns=columns, lines=lines)


def _rows_by_host(table: Table, host_of: HostOf | None) -> Rows:
    hosts = table.columns["node"]
    hosts.refuse(~hosts.where(bool), "expected a host")
    first_names: dict[int | str, str] = {}
    spellings = {}
    for name in dict.fromkeys(hosts.cells):
        host = host_of(name) if host_of else None
        spellings[name] = first_names.setdefault(name if host is None else host, name)
    rows: Rows = {}
    for row, name in enumerate(hosts.cells):
        rows.setdefault(spellings[name], []).append(row)
    return rows
