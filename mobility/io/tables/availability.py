"""Reads when hosts were up from a table of states or periods: docs/how-to/simulate/scenarios.md, "Add churn"."""

import math
import re
from collections.abc import Sequence
from itertools import compress
from pathlib import Path
from typing import NamedTuple

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import lint
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.tables.column import is_numeric
from roamcast.mobility.io.tables.dates import CLOCK, DATE
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, HOST_HEADINGS, TIME_HEADINGS, roles_by_heading
from roamcast.mobility.io.tables.table import FREE_TEXT, Kind, Table, read_table
from roamcast.mobility.io.tables.times import DAY, PERIOD_ROLES, Times, read_ends, read_moments
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

_ROLES = roles_by_heading(
    {
        "time": f"{TIME_HEADINGS} eventtime",
        "date": DATE_HEADINGS,
        "node": f"nodenum machine machineid server serverid peer peerid {HOST_HEADINGS}",
        "state": "state status updown eventtype event action type available alive",
        "start": "start starttime eventstarttime started startedat begin since from",
        "end": "end endtime eventendtime eventstoptime ended endedat stop stoptime until to",
        "duration": "duration length",
        "down": "down downat offline leave left disconnected failed failedat failure failuretime failurestart "
        "faultstart outagestart probstarted sessionend",
        "up": "up upat online join joined connected repaired repairedat repairtime restored recovered recoverytime "
        "failureend faultend outageend probfixed sessionstart",
    }
)
# The first of these sets of columns that fits counts.
_SHAPES = (
    ("start", "end"),
    ("start", "duration"),
    ("down", "up"),
    ("time", "state"),
    ("down", "duration"),
    ("up", "duration"),
)
_UP = "up 1 true on online available alive ok start started boot join joined add connected restored recovered faultend"
_DOWN = (
    "down 0 false off offline unavailable dead stop stopped shutdown crash crashed fail failed failure leave left "
    "remove disconnected faultstart"
)
_IS_UP = dict.fromkeys(_UP.split(), True) | dict.fromkeys(_DOWN.split(), False)
# Beside a period, these words say how an outage has ended, and only the next ones are states beyond doubt.
_RESOLUTIONS = ("recovered", "restored", "resolved", "repaired", "fixed")
_PLAIN_STATES = "up down 1 0 true false on off online offline available unavailable alive dead".split()
# These states are events, so a host that was up has restarted.
_BOOTS = ("boot", "start", "started")
# A host that boots without a shutdown was down for this many seconds. The log does not say, so the outage is short.
UNLOGGED_OUTAGE = 1.0
_COLUMNS_HINT = 'name them in order, such as columns = "time,node,state", "node,up,down" or "node,-,down,up"'
_STATES_HINT = 'use up or down, or boot for a restart; if all rows are outages, set columns such as "node,down,up,-"'


class Period(NamedTuple):
    """A period in the trace's own time (s). Either end may be infinite."""

    start: float
    end: float
    line: int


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
    if "up" in index and "down" not in index and "time" in index:  # a flag
        index.setdefault("state", index["up"])
    for shape in _SHAPES:
        if index.keys() >= {"node", *shape}:
            optional = ("date",) if {"down", "up"} & {*shape} else ("date", "state")
            return {role: index[role] for role in ("node", *shape, *optional) if role in index}
    return {}


def _infer_headings(cells: Sequence[str]) -> list[str]:
    """Return the headings of a row with a time, a host and a state in words. Of two numbers, the time is first."""
    states = [column for column, cell in enumerate(cells[:3]) if _word(cell) in _IS_UP and not is_numeric(cell)]
    times = [column for column, cell in enumerate(cells[:3]) if CLOCK.match(cell) or DATE.match(cell)]
    times += [column for column, cell in enumerate(cells[:3]) if is_numeric(cell)]
    if len(states) != 1 or len(cells) < 3 or not times:
        return []
    headings = ["node", "node", "node", FREE_TEXT]
    headings[states[0]] = "state"
    headings[times[0]] = "time"
    return headings


KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="for a host and its times",
    hint=_COLUMNS_HINT,
    infer=_infer_headings,
    optional=("end", "duration", "down", "up"),
)


def read(path: Path, options: Options) -> Availability:
    """Read an availability trace with the options for tables. Raises TraceError."""
    source = Source(path, (path,), options)
    table = read_table(path, source, KIND)
    if not table.lines:
        raise TraceError(path, None, "found no session; add rows below the header")
    hosts = table.columns["node"]
    hosts.refuse(~hosts.where(bool), "expected a host")
    rows_by_host: dict[str, list[int]] = {}
    for row, host in enumerate(hosts.cells):
        rows_by_host.setdefault(host, []).append(row)
    sessions = {}
    if "time" in table.columns:
        times = read_moments(table, "time", hosts.cells)
        seconds = table.columns["time"].require(times.seconds)
        changes = list(zip(seconds.tolist(), table.lines, table.columns["state"].cells))
        for host, rows in rows_by_host.items():
            sessions[host] = _merge(path, host, _sessions_from_states(source, [changes[row] for row in rows]))
    else:
        times, periods = _read_periods(table)
        seconds = np.array([edge for period, _ in periods for edge in period[:2] if edge < math.inf])
        for host, rows in rows_by_host.items():
            sessions[host] = _merge(path, host, _sessions_from_periods([periods[row] for row in rows]))
    lines = {host: table.lines[rows[0]] for host, rows in rows_by_host.items()}
    warnings = [*source.warnings, *lint.check_names(list(sessions), path.name)]
    first, last = float(seconds.min()), float(seconds.max())
    return Availability(sessions, lines, first, last, times.is_dated, times.is_clock, source.phrases(), warnings)


def _read_periods(table: Table) -> tuple[Times, list[tuple[Period, bool]]]:
    """Return the first column of times, and each row's period with whether its host is up in it.

    An empty end means that the period still lasts.
    """
    columns = table.columns
    first, second = (role for role in columns if role in (*PERIOD_ROLES, "duration"))
    if first in ("end", "duration"):
        first, second = second, first
    times = read_moments(table, first, columns["node"].cells)
    starts = times.seconds
    ends = np.nan_to_num(read_ends(table, second, times), nan=math.inf)
    if "state" in columns:
        are_up = [_is_session(table, line, state) for line, state in zip(table.lines, columns["state"].cells)]
    else:
        are_up = [first != "down"] * len(starts)
    is_clock = CLOCK.match(columns[second].first) and second != "duration"
    if is_clock and (is_overnight := (ends < math.inf) & (np.nan_to_num(ends) % DAY < starts % DAY)).any():
        if second in ("down", "up") and is_overnight.all() and (ends - starts > DAY / 2).all():
            ends -= DAY  # only a step back by more than twelve hours passes midnight
        else:
            table.source.guess("periods that end before they start are taken to pass midnight", "give them dates")
    if second in ("down", "up") and not (starts < ends).any() and (ends < math.inf).all():  # the second begins them all
        starts, ends = ends, np.nan_to_num(starts, nan=math.inf)
        are_up = [second == "up"] * len(starts)
    columns[first].require(starts)
    columns[second].refuse(ends < starts, "expected start <= end, but the period ends before it starts")
    if first == "start" and "state" not in columns:  # a list of outages does not begin with all hosts down
        up_at_zero = set(compress(columns["node"].cells, starts == 0))
        if up_at_zero != set(columns["node"].cells) or "" in table.roles:
            raise table.error(f"found periods that could be uptime or downtime; set {_choices(table)}")
        table.source.guess("periods are read as uptime", f"set {_choices(table)}")
    return times, list(zip(map(Period, starts.tolist(), ends.tolist(), table.lines), are_up))


def _choices(table: Table) -> str:
    uptime = table.columns_key(start="up", end="down", state="-")
    downtime = table.columns_key(start="down", end="up", state="-").removeprefix("columns = ")
    return f"{uptime} for uptime, or {downtime} for downtime"


def _is_session(table: Table, line: int, state: str) -> bool:
    """Return whether a host is up in a period with this state."""
    if _word(state) in _RESOLUTIONS:
        return False
    is_up = _is_up(table.path, line, state)
    if _word(state) not in _PLAIN_STATES:  # "stopped" may also say how a session has ended
        reading = f"periods with the state {quote(state)} are read as {'uptime' if is_up else 'downtime'}"
        table.source.guess(reading, f"set {_choices(table)}")
    return is_up


def _sessions_from_states(source: Source, changes: Sequence[tuple[float, int, str]]) -> list[Period]:
    """Return a host's sessions from the time, line and state of its rows. Before them, it is in the other state."""
    sessions = []
    since: float | None = None
    open_faults = 0  # they may overlap, unlike states
    for position, (time, line, state) in enumerate(sorted(changes)):
        is_up = _is_up(source.path, line, state)
        open_faults = max(open_faults + {"faultstart": 1, "faultend": -1}.get(_word(state), 0), 0)
        if position == 0 and not is_up:
            since = -math.inf
        if since is not None and _word(state) in _BOOTS and since < time - UNLOGGED_OUTAGE:
            source.guess(f"boots without a shutdown are outages of {UNLOGGED_OUTAGE:g} s", "add the shutdowns")
            sessions.append(Period(since, time - UNLOGGED_OUTAGE, line))
            since = None
        if is_up and since is None and not open_faults:
            since = time
        elif not is_up and since is not None:
            sessions.append(Period(since, time, line))
            since = None
    if since is not None:
        sessions.append(Period(since, math.inf, changes[-1][1]))
    return sessions


def _sessions_from_periods(periods: Sequence[tuple[Period, bool]]) -> list[Period]:
    """Return a host's sessions, or the time between its outages if no row is a session."""
    if sessions := [period for period, is_up in periods if is_up]:
        return sessions
    since = -math.inf
    for outage in sorted(period for period, _ in periods):
        if since < outage.start:
            sessions.append(Period(since, outage.start, outage.line))
        since = max(since, outage.end)
    if since < math.inf:
        last_outage, _ = periods[-1]
        sessions.append(Period(since, math.inf, last_outage.line))
    return sessions


def _merge(path: Path, host: str, sessions: Sequence[Period]) -> list[Period]:
    """Sort a host's sessions, and join those without a gap between them."""
    merged: list[Period] = []
    for session in sorted(sessions):
        if merged and session.start < merged[-1].end:
            found = f"found a session of host {quote(host)} that overlaps another (line {merged[-1].line})"
            hint = 'merge the two, or use columns such as "node,down,up" if rows are outages'
            raise TraceError(path, session.line, f"{found}; {hint}")
        if merged and session.start == merged[-1].end:
            session = session._replace(start=merged.pop().start)
        merged.append(session)
    return merged


def _is_up(path: Path, line: int, state: str) -> bool:
    if (is_up := _IS_UP.get(_word(state))) is None:
        raise TraceError(path, line, f"found the state {quote(state)}; {_STATES_HINT}")
    return is_up


def _word(state: str) -> str:
    return re.sub(r"[\W_]", "", state.lower())
