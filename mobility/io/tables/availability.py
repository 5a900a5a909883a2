"""Reads when hosts were up, from a table in CSV or similar text, Parquet, or a JSON list of objects.

A row is one of these:

    time, node, state       a change or a sample of the state, such as "60 ann down"
    node, down, up          an outage, or a session if `up` is the earlier time; `duration` may replace the later one
    node, start, end        a period, which `state` calls up or down; `duration` may replace `end`

Without a state, periods could be either. They are sessions if each host has one from time 0 and the table has no other
column, such as a cause. Otherwise they are refused.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from roamcast.mobility.io.base import Head, Source
from roamcast.mobility.io.jsonfile import read_json
from roamcast.mobility.io.options import SECONDS, Options
from roamcast.mobility.io.tables import delimited, parquet
from roamcast.mobility.io.tables.columns import HEADINGS, Rows, parse_heading, roles_by_heading
from roamcast.mobility.io.tables.times import MISSING, TIME_OF_DAY, TimeParser, with_date
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import infer_time_unit, is_number, quote

MIN_UNIX_TIME = 1e8  # s; a later time is taken for a date (this is in 1973)
_ROLES = roles_by_heading(
    {
        "time": f"{HEADINGS['time']} eventtime",
        "date": HEADINGS["date"],
        "node": f"nodenum machine machineid server serverid peer peerid station {HEADINGS['node']}",
        "state": "state status updown eventtype event action type available alive",
        "start": "start starttime eventstarttime started startedat startdate begin since from",
        "end": "end endtime eventendtime eventstoptime ended endedat enddate stop stoptime until to",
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
_TIME_ROLES = ("time", "start", "end", "duration", "down", "up")
_UP = "up 1 true on online available alive ok start started boot join joined add connected restored recovered faultend"
_DOWN = (
    "down 0 false off offline unavailable dead stop stopped shutdown crash crashed fail failed failure leave left "
    "remove disconnected faultstart"
)
_IS_UP = dict.fromkeys(_UP.split(), True) | dict.fromkeys(_DOWN.split(), False)
# These states are events, so a host that was up has restarted.
_BOOTS = ("boot", "start", "started")
# A host that boots without a shutdown was down for this many seconds. The log does not say, so the outage is short.
UNLOGGED_OUTAGE = 1.0
_DATE = re.compile(r"\d{1,4}([-/.])\d\d?\1\d{1,4}")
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
    notes: list[str]  # assumptions, for the summary


def read(path: Path, options: Options) -> Availability:
    """Read an availability trace with the options `columns` and `time_unit`. Raises TraceError."""
    source = Source(path, (path,), options)
    rows = [(line, [cell.strip() for cell in cells]) for line, cells in _read_rows(source) if any(cells)]
    table = _Table(source, rows)
    read_host = table.sessions_from_states if "time" in table.index else table.sessions_from_periods
    sessions = {host: read_host(host, own) for host, own in table.by_host.items()}
    first = min(table.times)
    return Availability(
        sessions,
        {host: own[0][0] for host, own in table.by_host.items()},
        first,
        max(table.times),
        table.has_clock_times or first >= MIN_UNIX_TIME,
        list(source.counts),
    )


_Records = list[tuple[int, dict[str, str]]]  # the line number, and the cells by role


class _Table:
    """The rows of a trace by host. All methods raise TraceError."""

    def __init__(self, source: Source, rows: list[tuple[int, list[str]]]) -> None:
        self._source = source
        self._path = path = source.path
        if not rows:
            raise TraceError(path, None, "found no row; expected rows with a time, a host, and up or down")
        line, first = rows[0]
        headings = self._headings(line, first)
        self.index = _assign_roles(headings)
        if not self.index:
            raise TraceError(path, line, f"found no columns for a host and its times; {_COLUMNS_HINT}")
        first_record = self._record(line, first, len(headings))
        has_header = not any(re.match(r"[-+.]?\d", first_record.get(role, "")) for role in _TIME_ROLES)
        self.by_host: dict[str, _Records] = {}
        for line, cells in rows:
            if not has_header or cells != first:  # loggers repeat the header after a restart
                record = self._record(line, cells, len(headings))
                self.by_host.setdefault(record["node"], []).append((line, record))
        if not self.by_host:
            raise TraceError(path, None, "found no session; add rows below the header")
        texts = [
            cells[role] for own in self.by_host.values() for _, cells in own for role in cells.keys() & _TIME_ROLES
        ]
        self._parser = TimeParser(source, lambda: texts)
        latest = max((float(text) for text in texts if is_number(text)), default=0.0)
        self._units = {
            role: self._unit(headings[self.index[role]], latest) for role in _TIME_ROLES if role in self.index
        }
        self.has_clock_times = any(":" in text or _DATE.fullmatch(text) for text in texts)
        self.times: list[float] = []  # all that have been parsed
        if "start" in self.index and "state" not in self.index:
            self._check_meaning(rows[0][0], len(headings))

    def _check_meaning(self, line: int, width: int) -> None:
        """Refuse periods that could be sessions or outages. A list of outages does not begin with all hosts down."""
        all_begin_at_zero = all(any(self._time(*row, "start") == 0 for row in own) for own in self.by_host.values())
        if all_begin_at_zero and width == len(self.index):
            self._source.assume("periods read as uptime")
            return

        def columns(start: str, end: str) -> str:
            roles = {column: {"start": start, "end": end}.get(role, role) for role, column in self.index.items()}
            return ",".join(roles.get(column, "-") for column in range(width))

        choices = f'columns = "{columns("up", "down")}" for uptime, or "{columns("down", "up")}" for downtime'
        raise TraceError(self._path, line, f"found periods that could be uptime or downtime; set {choices}")

    def sessions_from_states(self, host: str, records: _Records) -> list[Period]:
        """Return a host's sessions. Before its first row, it is in the other state."""
        changes = [(self._time(line, cells, "time"), line, cells["state"]) for line, cells in records]
        sessions = []
        since: float | None = None
        open_faults = 0  # they may overlap, unlike states
        for position, (time, line, state) in enumerate(sorted(changes)):
            is_up = self._is_up(line, state)
            open_faults = max(open_faults + {"faultstart": 1, "faultend": -1}.get(_word(state), 0), 0)
            if position == 0 and not is_up:
                since = -math.inf
            if since is not None and _word(state) in _BOOTS and since < time - UNLOGGED_OUTAGE:
                self._source.assume(f"boots without a shutdown taken as outages of {UNLOGGED_OUTAGE:g} s")
                sessions.append(Period(since, time - UNLOGGED_OUTAGE, line))
                since = None
            if is_up and since is None and not open_faults:
                since = time
            elif not is_up and since is not None:
                sessions.append(Period(since, time, line))
                since = None
        return self._merge(host, sessions if since is None else [*sessions, Period(since, math.inf, records[-1][0])])

    def sessions_from_periods(self, host: str, records: _Records) -> list[Period]:
        """Return a host's sessions, or the time between its outages if no row is a session."""
        periods = [self._period(line, cells) for line, cells in records]
        if sessions := [period for period, is_up in periods if is_up]:
            return self._merge(host, sessions)
        since = -math.inf
        for outage in sorted(period for period, _ in periods):
            if since < outage.start:
                sessions.append(Period(since, outage.start, outage.line))
            since = max(since, outage.end)
        return self._merge(
            host, sessions if since == math.inf else [*sessions, Period(since, math.inf, records[-1][0])]
        )

    def _headings(self, line: int, first: list[str]) -> list[str]:
        if columns := self._source.options.columns:
            headings = columns.split(",")
            for heading in headings:
                if heading.strip() != "-" and not parse_heading(heading, _ROLES)[0]:
                    raise TraceError(self._path, line, f"found an unknown column {quote(heading)}; {_COLUMNS_HINT}")
            return headings
        if _assign_roles(first) or not (headings := _infer_headings(_join_dates(first))):
            return first
        self._source.assume(f"columns read as {','.join(headings)}")
        return headings

    def _record(self, line: int, cells: list[str], width: int) -> dict[str, str]:
        cells = _join_dates(cells) if len(cells) > width else cells
        if len(cells) <= (last := max(self.index.values())):
            raise TraceError(self._path, line, f"found {len(cells)} columns; expected {last + 1}, as in the first row")
        record = {role: cells[column] for role, column in self.index.items()}
        if "date" in record:
            record |= {role: with_date(record["date"], record[role]) for role in record.keys() & _TIME_ROLES}
        return record

    def _unit(self, heading: str, latest: float) -> float:
        """Return the length (s) of a column's unit. `latest` is the table's largest number."""
        unit = parse_heading(heading, _ROLES)[1] or self._source.options.time_unit or infer_time_unit(latest)
        if unit not in SECONDS:
            raise TraceError(self._path, None, f"found times in {quote(unit)}; expected {' or '.join(SECONDS)}")
        if unit != "s":
            self._source.assume(f"times in {unit}")
        return SECONDS[unit]

    def _time(self, line: int, cells: dict[str, str], role: str) -> float:
        text = f"{cells[role]} 00:00" if _DATE.fullmatch(cells[role]) else cells[role]
        self.times.append(self._parser.parse(self._path, line, text, self._units[role], cells["node"]))
        return self.times[-1]

    def _period(self, line: int, cells: dict[str, str]) -> tuple[Period, bool]:
        """Return a row's period, and whether the host is up in it. An empty end means that the period still lasts."""

        def open_ended(role: str) -> float:
            return math.inf if cells[role] in MISSING else self._time(line, cells, role)

        if "down" in cells and "up" in cells:
            down = self._time(line, cells, "down") if cells["up"] in MISSING else open_ended("down")
            up = open_ended("up")
            return Period(min(down, up), max(down, up), line), up < down
        edge = next(role for role in ("start", "down", "up") if role in cells)
        start = self._time(line, cells, edge)
        if "end" in cells:
            end = open_ended("end")
        else:
            end = start + self._parser.parse(self._path, line, cells["duration"], self._units["duration"], "")
            self.times.append(end)
        if end < start:
            raise TraceError(self._path, line, "found a period that ends before it starts; expected start <= end")
        return Period(start, end, line), self._is_up(line, cells["state"]) if "state" in cells else edge != "down"

    def _is_up(self, line: int, state: str) -> bool:
        if (is_up := _IS_UP.get(_word(state))) is None:
            raise TraceError(self._path, line, f"found the state {quote(state)}; {_STATES_HINT}")
        return is_up

    def _merge(self, host: str, sessions: Sequence[Period]) -> list[Period]:
        """Sort a host's sessions, and join those without a gap between them."""
        merged: list[Period] = []
        for session in sorted(sessions):
            if merged and session.start < merged[-1].end:
                found = f"found a session of host {quote(host)} that overlaps another (line {merged[-1].line})"
                hint = 'merge the two, or use columns such as "node,down,up" if rows are outages'
                raise TraceError(self._path, session.line, f"{found}; {hint}")
            if merged and session.start == merged[-1].end:
                session = session._replace(start=merged.pop().start)
            merged.append(session)
        return merged


def _read_rows(source: Source) -> Rows:
    head = Head(source.path)
    if head.data.startswith(b"PAR1"):
        return parquet.read_rows(source.path, source)
    if re.match(r"\s*\[\s*\{", head.text):
        return _json_rows(source.path)
    return delimited.read_rows(source.path, source, lambda cells: bool(_assign_roles(cells)))


def _json_rows(path: Path) -> Iterator[tuple[int, list[str]]]:
    """Yield the keys of a list of objects as row 0, and then the values of each object."""
    objects = read_json(path)
    if not all(isinstance(item, dict) for item in objects):
        raise TraceError(path, None, "found a list with other values than objects; give one object per row")
    keys = list(dict.fromkeys(key for item in objects for key in item))
    yield 0, keys
    yield from enumerate(([str(item.get(key, "")) for key in keys] for item in objects), 1)


def _assign_roles(headings: Sequence[str]) -> dict[str, int]:
    """Return the column of each role in use, or nothing if the headings fit no kind of row."""
    names = [parse_heading(cell, _ROLES)[0] for cell in headings]
    index = {role: names.index(name) for name, role in reversed(_ROLES.items()) if name in names}
    if "date" in index and "time" not in index and not index.keys() & {"start", "down"}:
        index["time"] = index.pop("date")
    if "up" in index and "down" not in index:  # a flag
        index.setdefault("state", index["up"])
    for shape in _SHAPES:
        if index.keys() >= {"node", *shape}:
            optional = ("date",) if {"down", "up"} & {*shape} else ("date", "state")
            return {role: index[role] for role in ("node", *shape, *optional) if role in index}
    return {}


def _infer_headings(cells: Sequence[str]) -> list[str]:
    """Return the headings of a row with a time, a host and a state in words. Of two numbers, the time is first."""
    states = []
    others = []
    for column, cell in enumerate(cells[:3]):
        if _word(cell) in _IS_UP and not is_number(cell):
            states.append(column)
        else:
            others.append(column)
    if len(states) != 1 or len(others) != 2:
        return []

    times = [column for column in others if TIME_OF_DAY.match(cells[column]) or _DATE.match(cells[column])]
    if not times:
        times = [column for column in others if is_number(cells[column])]
    if not times:
        return []
    headings = ["node"] * 3
    headings[states[0]] = "state"
    headings[times[0]] = "time"
    return headings


def _join_dates(cells: list[str]) -> list[str]:
    """Join each date with the time of day after it, which a table with blanks as separators has split."""
    joined: list[str] = []
    for cell in cells:
        if joined and _DATE.fullmatch(joined[-1]) and TIME_OF_DAY.match(cell):
            joined[-1] += f" {cell}"
        else:
            joined.append(cell)
    return joined


def _word(state: str) -> str:
    return re.sub(r"[\W_]", "", state.lower())
