"""Turns one host's changes of state, or its periods, into the sessions in which it is up."""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby, pairwise
from operator import attrgetter
from typing import NamedTuple

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables.periods import Span, flatten
from roamcast.mobility.io.tables.states import BOOTS, IS_UP, RESTARTS, Ending
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

# A host that boots without a shutdown was down for this many seconds. The log does not say, so the outage is short.
UNLOGGED_OUTAGE = 1.0


class Period(NamedTuple):
    """A session in the trace's own time (s). Either end may be infinite."""

    start: float
    end: float
    ending: Ending | None = None  # if the table says how the host went down


class Change(NamedTuple):
    """A row with a time (s) and one of the words of `states.IS_UP`."""

    time: float
    state: str
    ending: Ending | None


class Stated(NamedTuple):
    """A row with a period (s)."""

    span: Span[bool]  # whether the host is up
    ending: Ending | None  # of this session, or of the one before this outage


def from_changes(source: Source, changes: Iterable[Change], was_up: bool = False) -> list[Period]:
    """Return a host's sessions. Before its first row, it is in the other state, unless it `was_up`."""
    instants = [list(rows) for _, rows in groupby(sorted(changes, key=attrgetter("time")), attrgetter("time"))]
    first_states = next((rows for rows in instants if not _is_both(rows)), None)
    begins_up = (
        was_up or first_states is None or any(not IS_UP[row.state] or row.state in RESTARTS for row in first_states)
    )
    since = -math.inf if begins_up else None
    sessions = []
    departures = {}
    open_faults = 0  # they may overlap, unlike states
    for rows in instants:
        time = rows[0].time
        words = [row.state for row in rows]
        open_faults = max(open_faults + words.count("faultstart") - words.count("faultend"), 0)
        if _is_both(rows):  # whichever came first, the host is then as it was
            source.count("hosts down and up within one instant")
            departures[time] = _ending(rows)
        elif not IS_UP[words[0]]:
            if since is not None:
                sessions.append(Period(since, time, _ending(rows)))
            since = None
        elif since is None:
            since = None if open_faults else time
        elif {*words} & {*BOOTS, *RESTARTS} and since < time - UNLOGGED_OUTAGE:
            source.guess(f"boots without a shutdown are outages of {UNLOGGED_OUTAGE:g} s", "add the shutdowns")
            sessions.append(Period(since, time - UNLOGGED_OUTAGE))
            since = time
    if since is not None:
        sessions.append(Period(since, math.inf))
    return _split_at_restarts(sessions, departures)


def _split_at_restarts(sessions: Iterable[Period], departures: Mapping[float, Ending | None]) -> list[Period]:
    """Return the sessions, with a restart wherever a host stops or crashes within one, by time (s).

    A plain "down" without a length is no restart, because it may only tell that the host could not be reached.
    """
    times = sorted(time for time, ending in departures.items() if ending)
    parts = []
    for start, end, ending in sessions:
        restarts = times[bisect_right(times, start) : bisect_left(times, end)]
        for since, until in pairwise([start, *restarts, end]):
            parts.append(Period(since, until, ending if until == end else departures[until]))
    return parts


def _is_both(rows: Sequence[Change]) -> bool:
    return len({IS_UP[row.state] for row in rows}) == 2


def _ending(rows: Iterable[Change | Stated]) -> Ending | None:
    """Return how a host went down. Of rows that differ, a crash counts."""
    return min((row.ending for row in rows if row.ending), default=None)


def from_periods(source: Source, host: str, rows: Sequence[Stated]) -> list[Period]:
    """Return a host's sessions. It is also up between outages, and before or after one. Raises TraceError."""
    _refuse_overlapping_sessions(source, host, [row.span for row in rows if row.span.value])
    spans = flatten(source, f"host {quote(host)}", (row.span for row in rows))
    source.count("periods without a length", sum(row.span.start == row.span.end for row in rows))
    is_outage_list = not any(row.span.value for row in rows)
    if not spans and not is_outage_list:
        return []
    departures: dict[float, list[Stated]] = {}
    for row in rows:
        departures.setdefault(row.span.end if row.span.value else row.span.start, []).append(row)
    outside = [Span(edge, edge, False, 0) for edge in (-math.inf, math.inf)]
    sessions: list[Period] = []
    for before, span in pairwise([outside[0], *spans, outside[1]]):
        start, end = (span.start, span.end) if span.value else (before.end, span.start)
        if start < end and (span.value or not before.value):
            if sessions and sessions[-1].end == start:
                start = sessions.pop().start
            sessions.append(Period(start, end, _ending(departures.get(end, ()))))
    return _split_at_restarts(sessions, {time: _ending(own) for time, own in departures.items()})


def _refuse_overlapping_sessions(source: Source, host: str, sessions: Sequence[Span[bool]]) -> None:
    """Outages may overlap, but a host runs only once at a time."""
    for earlier, later in pairwise(sorted(sessions)):
        if later.start < earlier.end and later[:2] != earlier[:2]:
            found = f"found a session of host {quote(host)} that overlaps another (line {earlier.line})"
            hint = 'merge the two, or use columns such as "node,down,up" if rows are outages'
            source.doubt(TraceError(source.path, later.line, f"{found}; {hint}"))
