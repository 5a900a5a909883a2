"""Reads the rows of an availability trace as changes of state, or as periods."""

import math
from collections.abc import Iterable, Sequence
from itertools import compress, pairwise
from statistics import median

import numpy as np

from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables import periods, sessions, states
from roamcast.mobility.io.tables.dates import CLOCK
from roamcast.mobility.io.tables.headings import name_in
from roamcast.mobility.io.tables.periods import Span
from roamcast.mobility.io.tables.sessions import Change, Period, Stated
from roamcast.mobility.io.tables.states import IS_UP, Ending, ending_in, upright, word
from roamcast.mobility.io.tables.table import SKIPPED, Table
from roamcast.mobility.io.tables.times import DAY, PERIOD_ROLES, Times, read_ends, read_moments
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

TOTALS = ("downtime", "uptime")  # these headings may stand above lengths as well as above moments
# Beside a period, these words say how an outage has ended.
_RESOLUTIONS = ("recovered", "restored", "resolved", "repaired", "fixed")
_MIN_FITS = 4  # durations that equal the time since the previous row; fewer may do so by chance
_MIN_HEARTBEATS = 4  # rows of the usual host; fewer may be regular by chance
_STATES_HINT = 'use up or down, or boot for a restart; if all rows are outages, set columns such as "node,down,up,-"'
type Rows = dict[str, list[int]]  # by host


def read_changes(table: Table, seconds: np.ndarray, rows: Rows, are_snapshots: bool) -> dict[str, list[Period]]:
    """Return the sessions of each host from its changes of state, or from polls, which repeat a state.

    `are_snapshots` says that the table has a column for each host, so that its first row is no change.
    """
    all_changes = list(map(Change, seconds.tolist(), _state_words(table), _endings(table)))
    changes = {host: sorted((all_changes[row] for row in own), key=lambda row: row[:2]) for host, own in rows.items()}
    instants = {host: sorted({change.time for change in own}) for host, own in changes.items()}
    step = _poll_step(changes.values())
    is_up = np.array([IS_UP[change.state] for change in all_changes])
    lists_outages = not is_up.all() if are_snapshots else _polls_outages(changes.values())
    interval = None
    if step and is_up.any() and not lists_outages:  # as heartbeats, they tell of outages by silence
        interval = periods.poll_interval(instants.values(), _MIN_HEARTBEATS)
    uptime = {}
    for host, times in instants.items():
        if interval:
            departures = {change.time for change in changes[host] if not IS_UP[change.state]}
            silences = periods.before_silences(times, interval, seconds[is_up].max())
            missed = [index for index in silences if times[index] not in departures]
            table.source.count(f"hosts down after {interval:g} s without a row", len(missed))
            changes[host] += [Change(times[index] + interval, "down", None) for index in missed]
        is_in_first_poll = times[0] - seconds.min() < step or (are_snapshots and times[0] == seconds.min())
        uptime[host] = sessions.from_changes(table.source, changes[host], was_up=is_in_first_poll)
    return uptime


def _polls_outages(hosts: Iterable[Sequence[Change]]) -> bool:
    """Return whether a host gets further rows while it is down, so that a missing row tells nothing."""
    pairs = (pair for own in hosts for pair in pairwise(own))
    return any(a.time < b.time and not IS_UP[a.state] and not IS_UP[b.state] for a, b in pairs)


def _poll_step(hosts: Iterable[Sequence[Change]]) -> float:
    """Return the usual time (s) between the rows of a host if they are polls, or 0 if they are changes."""
    pairs = [(a, b) for own in hosts for a, b in pairwise(own) if a.time < b.time]
    repeats = sum(a.state == b.state and a.state in (*states.PLAIN, *states.FLAGS, "ok") for a, b in pairs)
    return median(b.time - a.time for a, b in pairs) if 2 * repeats > len(pairs) else 0.0


def looks_back(table: Table, rows: Rows) -> bool:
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
    first_rows_have_lengths = (np.delete(lengths, later) > 0).any()
    could_be_chance = first_rows_have_lengths and len(pairs) < _MIN_FITS
    fits_only_back = changes_state and fits(lengths[later]) and not fits(lengths[earlier])
    return bool(np.isnan(lengths).all()) or (fits_only_back and not could_be_chance)


def _rounding(table: Table) -> float:
    """Return by how much (s) a stated duration may differ from the time between two rows."""
    unit = table.columns["duration"].unit if "duration" in table.columns else None
    return max(SECONDS.get(unit or "s", 1.0), 1.0)


def read_periods(table: Table, rows: Rows) -> tuple[Times, dict[int, Stated]]:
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
    are_backwards = not (starts < ends).any() and not (starts == ends)[~is_blank].all()
    if second in ("down", "up") and are_backwards and (ends < math.inf)[~is_blank].all():  # the second begins them all
        starts, ends = np.where(is_blank, math.nan, ends), np.nan_to_num(starts, nan=math.inf)
        are_up = [second == "up"] * len(starts)
    is_blank &= not any(are_up)  # in a list of outages, such a host has had none
    columns[first].refuse(np.isnan(starts) & ~is_blank, "expected a value")
    columns[second].refuse(ends < starts, "expected start <= end, but the period ends before it starts")
    if first == "start" and "state" not in columns:  # a list of outages does not begin with all hosts down
        up_at_zero = set(compress(columns["node"].cells, starts == 0))
        if up_at_zero != set(columns["node"].cells) or "" in table.roles or "cause" in columns:
            raise table.error(f"found periods that could be uptime or downtime; set {_choices(table)}")
        table.source.guess("periods are read as uptime", f"set {_choices(table)}")
    if name_in(columns[first].heading, TOTALS) and not table.source.options.columns:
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


def _endings(table: Table) -> list[Ending | None]:
    """Return how the host of each row went down, if its cause or its state says so."""
    endings: list[Ending | None] = [None] * len(table.lines)
    for column in filter(None, map(table.columns.get, ("state", "cause"))):
        stated = {cell: ending_in(cell) for cell in set(column.cells)}
        endings = [stated[cell] or ending for cell, ending in zip(column.cells, endings)]
    return endings


def _state_words(table: Table, known: Sequence[str] = ()) -> list[str]:
    """Return the state of each row, which is one of `IS_UP` or of `known`. Raises TraceError."""
    words = []
    for line, state in zip(table.lines, upright(table.columns["state"]).cells):
        words.append(word(state))
        if words[-1] not in IS_UP and words[-1] not in known:
            raise TraceError(table.path, line, f"found the state {quote(state)}; {_STATES_HINT}")
    return words
