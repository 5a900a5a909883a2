"""Reads when hosts were up from a table of states or periods: docs/how-to/simulate/scenarios.md, "Add churn"."""

import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import compress, pairwise
from pathlib import Path
from statistics import median
from typing import NamedTuple

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import lint
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS, Options
from roamcast.mobility.io.tables import periods, sessions, states
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.accounting.hosts import HostOf
from roamcast.mobility.io.tables.column import MISSING, Cells, is_numeric
from roamcast.mobility.io.tables.dates import CLOCK, DATE
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, HOST_HEADINGS, TIME_HEADINGS, name_in, roles_by_heading
from roamcast.mobility.io.tables.periods import Span
from roamcast.mobility.io.tables.sessions import Change, Period, Stated
from roamcast.mobility.io.tables.states import ENDINGS, IS_UP, Ending, word
from roamcast.mobility.io.tables.table import FREE_TEXT, SKIPPED, Kind, NoColumns, Table, read_table
from roamcast.mobility.io.tables.times import DAY, PERIOD_ROLES, Times, read_ends, read_moments
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

_ROLES = roles_by_heading(
    {
        "time": f"{TIME_HEADINGS} eventtime",
        "date": DATE_HEADINGS,
        "node": f"nodenum machine machineid server serverid peer peerid {HOST_HEADINGS}",
        "state": "newstate newstatus state status updown eventtype event action type available alive reachable",
        "start": "start starttime eventstarttime started startedat begin since from",
        "end": "end endtime eventendtime eventstoptime ended endedat stop stoptime until to",
        "duration": "duration length",
        "down": "down downat offline leave left disconnected failed failedat failure failuretime failurestart "
        "faultstart outagestart probstarted sessionend downtime",
        "up": "up upat online join joined connected repaired repairedat repairtime restored recovered recoverytime "
        "failureend faultend outageend probfixed sessionstart uptime",
        "cause": "cause reason",
    }
)
_TOTALS = ("downtime", "uptime")  # these headings may stand above lengths as well as above moments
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
# Beside a period, these words say how an outage has ended.
_RESOLUTIONS = ("recovered", "restored", "resolved", "repaired", "fixed")
_REMARKS = ("note", "notes", "remark", "remarks", "comment", "comments")
_MIN_HEARTBEATS = 4  # rows of the usual host; fewer may be regular by chance
_COLUMNS_HINT = 'name them in order, such as columns = "time,node,state", "node,up,down" or "node,-,down,up"'
_STATES_HINT = 'use up or down, or boot for a restart; if all rows are outages, set columns such as "node,down,up,-"'

type Rows = dict[str, list[int]]  # by host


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
    totals = {role for role in ("down", "up") if role in index and name_in(headings[index[role]], _TOTALS)}
    if len(totals) == 1 or {"time", "state"} <= index.keys():
        index = {role: column for role, column in index.items() if role not in totals}
    if "up" in index and "down" not in index and "time" in index:  # a flag
        index.setdefault("state", index["up"])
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
    hosts = [column for column, cell in enumerate(headings) if cell and not name_in(cell, (*_REMARKS, *_ROLES))]
    is_complete = "time" in clock and hosts and not index.keys() & {"node", "state"}
    return clock | {str(column): column for column in hosts} if is_complete else {}


KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="for a host and its times",
    hint=_COLUMNS_HINT,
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
    if table.columns.keys() & {*PERIOD_ROLES, "duration"} and not _looks_back(table, rows):
        times, stated = _read_periods(table, rows)
        seconds = np.array([edge for row in stated.values() for edge in row.span[:2] if edge < math.inf])
        uptime = {}
        for host, own in rows.items():
            uptime[host] = sessions.from_periods(table.source, host, [stated[row] for row in own if row in stated])
    else:
        times = read_moments(table, "time", table.columns["node"].cells)
        seconds = table.columns["time"].require(times.seconds)
        uptime = _read_changes(table, seconds, rows)
    lines = {host: table.lines[own[0]] for host, own in rows.items()}
    warnings = [*table.source.warnings, *lint.check_names(list(uptime), path.name)]
    first, last = float(seconds.min()), float(seconds.max())
    return Availability(uptime, lines, first, last, times.is_dated, times.is_clock, table.source.phrases(), warnings)


def _read_table(source: Source, host_of: HostOf | None) -> Table:
    try:
        return read_accounted(source.path, source, KIND, host_of)
    except NoColumns:
        with suppress(NoColumns):
            if table := _stacked(read_table(source.path, source, _COLUMN_PER_HOST)):
                return table
        raise


def _stacked(table: Table) -> Table | None:
    """Return a table that has a column of states for each host with a row for each cell, or None for any other."""
    hosts = [column for role, column in table.columns.items() if role.isdecimal()]
    if not table.header or not all(word(cell) in IS_UP for host in hosts for cell in set(host.given)):
        return None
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


def _endings(table: Table) -> list[Ending | None]:
    """Return how the host of each row went down, if its cause or its state says so."""
    endings: list[Ending | None] = [None] * len(table.lines)
    for column in filter(None, map(table.columns.get, ("state", "cause"))):
        endings = [ENDINGS.get(word(cell), ending) for cell, ending in zip(column.cells, endings)]
    return endings


def _state_words(table: Table, known: Sequence[str] = ()) -> list[str]:
    """Return the state of each row, which is one of `IS_UP` or of `known`. Raises TraceError."""
    words = []
    for line, state in zip(table.lines, table.columns["state"].cells):
        words.append(word(state))
        if words[-1] not in IS_UP and words[-1] not in known:
            raise TraceError(table.path, line, f"found the state {quote(state)}; {_STATES_HINT}")
    return words


def _read_changes(table: Table, seconds: np.ndarray, rows: Rows) -> dict[str, list[Period]]:
    """Return the sessions of each host from its changes of state, or from polls, which repeat a state."""
    all_changes = list(map(Change, seconds.tolist(), _state_words(table), _endings(table)))
    changes = {host: sorted((all_changes[row] for row in own), key=lambda row: row[:2]) for host, own in rows.items()}
    instants = {host: sorted({change.time for change in own}) for host, own in changes.items()}
    step = _poll_step(changes.values())
    interval = None
    if step and all(IS_UP[change.state] for change in all_changes):  # as heartbeats, they tell of outages by silence
        interval = periods.poll_interval(instants.values(), _MIN_HEARTBEATS)
    uptime = {}
    for host, times in instants.items():
        if interval:
            missed = list(periods.before_silences(times, interval, seconds.max()))
            table.source.count(f"hosts down after {interval:g} s without a row", len(missed))
            changes[host] += [Change(times[index] + interval, "down", None) for index in missed]
        is_in_first_poll = times[0] - seconds.min() < step
        uptime[host] = sessions.from_changes(table.source, changes[host], was_up=is_in_first_poll)
    return uptime


def _poll_step(hosts: Iterable[Sequence[Change]]) -> float:
    """Return the usual time (s) between the rows of a host if they are polls, or 0 if they are changes."""
    pairs = [(a, b) for own in hosts for a, b in pairwise(own) if a.time < b.time]
    repeats = sum(a.state == b.state and a.state in (*states.PLAIN, *states.FLAGS, "ok") for a, b in pairs)
    return median(b.time - a.time for a, b in pairs) if 2 * repeats > len(pairs) else 0.0


def _looks_back(table: Table, rows: Rows) -> bool:
    """Return whether each duration is the time since the host's previous row, so that it tells nothing new."""
    if not table.columns.keys() >= {"time", "duration"}:
        return False
    times = read_moments(table, "time", table.columns["node"].cells)
    lengths = read_ends(table, "duration", times) - times.seconds
    pairs = [pair for own in rows.values() for pair in pairwise(sorted(own, key=times.seconds.__getitem__))]
    earlier, later = np.array(pairs, int).reshape(-1, 2).T
    pauses = times.seconds[later] - times.seconds[earlier]

    def fits(own: np.ndarray) -> bool:
        return not np.isnan(own).all() and not (np.abs(own - pauses) > _rounding(table)).any()

    changes_state = len({IS_UP.get(state) for state in _state_words(table, _RESOLUTIONS)}) > 1
    return bool(np.isnan(lengths).all()) or (changes_state and fits(lengths[later]) and not fits(lengths[earlier]))


def _rounding(table: Table) -> float:
    """Return by how much (s) a stated duration may differ from the time between two rows."""
    unit = table.columns["duration"].unit if "duration" in table.columns else None
    return max(SECONDS.get(unit or "s", 1.0), 1.0)


def _read_periods(table: Table, rows: Rows) -> tuple[Times, dict[int, Stated]]:
    """Return the first column of times, and the period of each row that has one. With an empty end, it still lasts."""
    columns = table.columns
    first, second = (role for role in columns if role in ("time", *PERIOD_ROLES, "duration"))
    if first in ("end", "duration"):
        first, second = second, first
    times = read_moments(table, first, columns["node"].cells)
    starts = times.seconds
    ends = np.nan_to_num(read_ends(table, second, times), nan=math.inf)
    is_blank = np.isnan(starts) & np.isinf(ends) & ~np.isnan(starts).all()
    are_up = _are_up(table) if "state" in columns else [first != "down"] * len(starts)
    if CLOCK.match(columns[second].first) and second != "duration":
        ends = _overnight(table, second, starts, ends)
    if second in ("down", "up") and not (starts < ends).any() and (ends < math.inf)[~is_blank].all():
        starts, ends = (
            np.where(is_blank, math.nan, ends),
            np.nan_to_num(starts, nan=math.inf),
        )  # the second begins them all
        are_up = [second == "up"] * len(starts)
    is_blank &= not any(are_up)  # in a list of outages, such a host has had none
    columns[first].refuse(np.isnan(starts) & ~is_blank, "expected a value")
    columns[second].refuse(ends < starts, "expected start <= end, but the period ends before it starts")
    if first == "start" and "state" not in columns:  # a list of outages does not begin with all hosts down
        up_at_zero = set(compress(columns["node"].cells, starts == 0))
        if up_at_zero != set(columns["node"].cells) or "" in table.roles or "cause" in columns:
            raise table.error(f"found periods that could be uptime or downtime; set {_choices(table)}")
        table.source.guess("periods are read as uptime", f"set {_choices(table)}")
    if name_in(columns[first].heading, _TOTALS) and not table.source.options.columns:
        _refuse_totals(table, times, starts, ends, rows)
    if first == "time":
        _follow_later_rows(table, second, starts, ends, are_up, rows)
    stated = map(Stated, map(Span, starts.tolist(), ends.tolist(), are_up, table.lines), _endings(table))
    return times, {row: one for row, one in enumerate(stated) if not is_blank[row]}


def _overnight(table: Table, role: str, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return the ends (s) of periods with times of day. Only a step back by more than twelve hours passes midnight."""
    is_overnight = (ends < math.inf) & (np.nan_to_num(ends) % DAY < starts % DAY)
    is_long = is_overnight & (ends - starts > DAY / 2)
    if role in ("down", "up") and is_long[~np.isnan(starts)].all():
        return ends - DAY
    if is_long.any():
        hint = "the period could end on the next day or be written backwards, so give both ends a date"
        table.source.doubt(table.columns[role].error_in(int(is_long.argmax()), hint))
    table.source.count("periods across midnight", is_overnight.sum())
    return ends


def _choices(table: Table) -> str:
    start = "time" if "time" in table.columns else "start"
    state = "-" if "cause" in table.columns or not any(_endings(table)) else "cause"
    uptime = table.columns_key({start: "up", "end": "down", "state": state})
    downtime = table.columns_key({start: "down", "end": "up", "state": state}).removeprefix("columns = ")
    return f"{uptime} for uptime, or {downtime} for downtime"


def _are_up(table: Table) -> list[bool]:
    """Return whether the host of each row is up in its period."""
    words = _state_words(table, _RESOLUTIONS)
    are_events = "time" in table.columns
    are_up = [IS_UP.get(state, False) and (are_events or state not in _RESOLUTIONS) for state in words]
    if are_events:  # the length of a restart is that of its outage
        return [is_up and state not in states.RESTARTS for is_up, state in zip(are_up, words)]
    unclear = set(words) - {*states.PLAIN, *states.FLAGS, *_RESOLUTIONS}
    if len(set(are_up)) == 1 and unclear == set(words):  # "stopped" may also say how a session has ended
        found = f"found periods whose {quote(table.columns['state'].heading)} could be their state or their end"
        table.source.doubt(table.error(f"{found}; set {_choices(table)}"))
    return are_up


def _refuse_totals(table: Table, times: Times, starts: np.ndarray, ends: np.ndarray, rows: Rows) -> None:
    """Refuse "down time" and "up time" unless they have dates, or the periods of a host follow each other."""
    pairs = [(a, b) for own in rows.values() for a, b in pairwise(sorted(own, key=starts.__getitem__))]
    if not (times.is_dated or (pairs and all(ends[a] <= starts[b] for a, b in pairs))):
        found = f"found {quote(table.columns['down'].heading)} and {quote(table.columns['up'].heading)}"
        raise table.error(f"{found}, which could be lengths of time; if they are moments, set {table.columns_key()}")


def _follow_later_rows(
    table: Table, role: str, starts: np.ndarray, ends: np.ndarray, are_up: Sequence[bool], rows: Rows
) -> None:
    """Adjust `ends` in a log of events. There, a state holds until the next row, and the last recovery for good."""
    for own in rows.values():
        order = sorted(own, key=lambda row: (starts[row], ends[row]))
        for row, following in pairwise(order):
            is_change = are_up[row] != are_up[following]
            encloses = are_up[row] and ends[following] <= ends[row]
            if ends[row] == math.inf or (is_change and abs(ends[row] - starts[following]) <= _rounding(table)):
                ends[row] = starts[following]
            elif is_change and not encloses:
                aside = table.columns_key({role: SKIPPED})
                hint = (
                    f"the host changes at another time in line {table.lines[following]}, so correct it, or use {aside}"
                )
                raise table.columns[role].error_in(row, hint)
        if len(order) > 1 and are_up[order[-1]] and not are_up[order[-2]] and ends[order[-2]] == starts[order[-1]]:
            ends[order[-1]] = math.inf
