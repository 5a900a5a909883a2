"""Accounts for the columns that could say how long a row holds."""

from itertools import compress

import numpy as np

from roamcast.mobility.io.options import SECONDS, Options
from roamcast.mobility.io.tables.accounting import clocks, hosts
from roamcast.mobility.io.tables.accounting.evidence import BOOKKEEPING, MEASURES, doubt, first_times, moments, varies
from roamcast.mobility.io.tables.column import MISSING, Column, is_numeric
from roamcast.mobility.io.tables.headings import name_in, words_in
from roamcast.mobility.io.tables.states import IS_UP, upright, word
from roamcast.mobility.io.tables.table import Table
from roamcast.mobility.io.tables.times import PERIOD_ROLES

# Words within a heading.
_STAYS = {"join", "joins", "joined", "leave", "leaves"}
EDGES = _STAYS | set(
    "start begin since from to t end ends stop finish until till down up back arrival departure expires "
    "recovered restored repaired".split()
)
LENGTHS = set(
    "duration dur lasted lasting for outage downtime pause dwell wait seconds secs minutes mins hours".split()
)
_REPEATS = set("every repeat repeats offset reverse bidirectional symmetric".split())
_STARTS = ("start", "starttime", "begin", "since")
_ANY_TIME = Options(time_unit="h", date_order="day")  # leaves no notation in doubt


def settle(table: Table, position: int, has_periods: bool) -> None:
    """Refuse a spare column that could end its rows. `has_periods` is false for positions. Raises TraceError."""
    column = table.spare[position]
    starts = first_times(table)
    words = words_in(column.heading)
    has_other_meaning = words & MEASURES or name_in(column.heading, (*hosts.HEADINGS, *clocks.DAYS, *clocks.HEADINGS))
    could_end = has_periods or (words and words <= EDGES | LENGTHS)
    if not has_periods and words and words <= _STAYS and _has_times(table, column):
        doubt(table, position, "say when a host is up", advice="move such columns to a table for churn.trace")
    if starts is None:
        is_named = words and (words <= EDGES | LENGTHS | {"when"} or name_in(column.heading, clocks.HEADINGS))
        if (is_named or (has_periods and clocks.is_moment(column.first))) and _has_times(table, column):
            choices = {"time": "its start", "end": "its end"} if has_periods else {"time": "that"}
            doubt(table, position, "say when a row holds", choices)
        return
    if has_other_meaning or not could_end or not _has_times(table, column):
        return
    edges = [other for role, other in table.columns.items() if role in ("time", *PERIOD_ROLES, "duration")]
    if len(edges) > 1:
        fills_gaps = (edges[-1].where(MISSING.__contains__) & ~column.where(MISSING.__contains__)).any()
        is_edge = words and words <= EDGES and all(list(other.cells) != list(column.cells) for other in edges)
        if is_edge or (fills_gaps and words & (EDGES | LENGTHS)):
            doubt(table, position, "begin or end further periods", advice="give each period a row with both ends")
    elif has_periods:
        if words & (EDGES | LENGTHS) or _lacks_ends(table, starts, column):
            doubt(table, position, "say how long a row holds", {"end": "the time of its end", "duration": "its length"})
    elif not _counts_along(table, starts, column):
        doubt(table, position, "say how long a host stays", advice="add a row for each departure")


def settle_modifiers(table: Table, position: int) -> None:
    """Refuse a spare column that could repeat, shift or mirror its rows. Raises TraceError."""
    column = table.spare[position]
    words = words_in(column.heading)
    is_in_force = "reverse" in words or any(IS_UP.get(word(cell), True) for cell in column.given)
    if words & _REPEATS and column.shapes and is_in_force:
        doubt(table, position, "repeat, shift or mirror a row", advice="write out each row that it stands for")


def _has_times(table: Table, column: Column) -> bool:
    """Return whether a column has times, or numbers other than those of a flag."""
    if column.shapes <= {"0", "1"} and set(column.given) <= {"0", "1"}:
        return False
    return is_numeric(column.first) or moments(table, column, _ANY_TIME) is not None


def _lacks_ends(table: Table, starts: Column, column: Column) -> bool:
    """Return whether the rows seem to begin periods that only this column could end."""
    if _numbers_rows(column) or words_in(column.heading) & BOOKKEEPING:
        return False
    if name_in(starts.heading, _STARTS) or column.unit in SECONDS:
        return True
    if table.columns.keys() >= {"node", "state"}:  # a host never returns, or no row says that any leaves
        are_up = [IS_UP.get(word(cell)) for cell in upright(table.columns["state"]).cells]
        names = table.columns["node"].cells
        return all(are_up) or set(compress(names, are_up)) != set(names)
    own, other = (moments(table, each, table.source.options) for each in (starts, column))
    return bool(
        own and other and varies(column) and np.ptp(own.seconds) > 0 and not (other.seconds <= own.seconds).any()
    )


def _numbers_rows(column: Column) -> bool:
    cells = set(column.cells)
    return any(cells == set(map(str, range(first, first + len(column.lines)))) for first in (0, 1))


def _counts_along(table: Table, clock: Column, column: Column) -> bool:
    """Return whether a column has the time so far."""
    own, other = moments(table, clock, table.source.options), moments(table, column, Options())
    if own is None or other is None:
        return True
    return clocks.is_in_step(own.seconds, other.seconds) and np.nanmin(other.seconds) < np.nanmax(other.seconds)
