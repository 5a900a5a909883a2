"""Accounts for the columns that could say whether a host or a link is up, or how it went down."""

from roamcast.mobility.io.tables.accounting.evidence import doubt
from roamcast.mobility.io.tables.column import MISSING
from roamcast.mobility.io.tables.headings import name_in, words_in
from roamcast.mobility.io.tables.states import DOWN_HEADINGS, ENDINGS, FLAGS, IS_UP, PLAIN, down_rows, upright, word
from roamcast.mobility.io.tables.table import Kind, Table

HEADINGS = "state status online alive available up active enabled connected reachable".split()
DOWN_FLAGS = [heading for heading in DOWN_HEADINGS if heading not in ENDINGS]  # "failed" may count anything
_VOID = {"cancelled", "canceled", "postponed", "rejected"}
_EARLIER = {"old", "previous", "prev", "before", "last"}
_EVENTS = "kind type event action".split()


def settle(table: Table, position: int, kind: Kind) -> None:
    """Give a spare column the role "state" or "cause" if its words leave no doubt. Raises TraceError."""
    column = table.spare[position]
    if name_in(column.heading, DOWN_FLAGS):
        column = upright(column)
    heading = name_in(column.heading, (*HEADINGS, *DOWN_FLAGS, *_EVENTS))
    if not heading and word(column.first) not in IS_UP:
        return
    words = set(map(word, set(column.cells) - MISSING))
    if words & _VOID and "end" in kind.roles.values():  # a host has its position even on a cancelled trip
        doubt(table, position, "say which rows hold", advice="delete the rows that do not")
    endings = words & ENDINGS.keys()
    if "cause" in kind.roles.values() and "cause" not in table.columns and endings and (heading or endings == words):
        table.use(position, "cause")
        return
    # "Stopped" and "failed" also tell of movement and of fixes, and flags of anything.
    telling = {*PLAIN, *FLAGS} if heading in HEADINGS else {*PLAIN}
    says_down = any(not IS_UP[state] for state in words & telling)
    if not says_down or not (heading or words <= telling) or table.columns.keys() & {"down", "up"}:
        return
    if (used := table.columns.get("state")) and (down_rows(used) == down_rows(column)).all():
        return
    if used and words_in(column.heading) & _EARLIER:
        return
    is_plain = words <= (telling if heading in PLAIN else {*PLAIN})
    if "state" not in kind.roles.values():
        doubt(table, position, "say which rows hold", advice="delete the others")
    elif heading and is_plain and "state" not in table.columns:
        table.use(position, "state")
    else:
        doubt(table, position, "say whether something is up or down", {"state": "that"})
