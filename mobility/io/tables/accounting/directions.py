"""Accounts for the columns that could speak of the other direction of a link."""

from roamcast.mobility.io.tables.accounting.evidence import doubt
from roamcast.mobility.io.tables.headings import words_in
from roamcast.mobility.io.tables.states import word
from roamcast.mobility.io.tables.table import Table

_BACKWARD = {"back", "backward", "rev", "return", "ba", "nlq"}  # within a heading; NLQ is OLSR's neighbor link quality
_BOTH_WAYS = {"both", "bidirectional", "symmetric", "twoway"}  # as a cell


def settle(table: Table, position: int) -> None:
    """Refuse a spare column that could give a direction which has no row of its own. Raises TraceError."""
    if not table.columns.keys() >= {"sender", "receiver"}:
        return
    column = table.spare[position]
    words = words_in(column.heading)
    is_quality = bool(words & _BACKWARD and column.shapes and column.marks)
    could_be_end = "time" in table.columns and words <= {"back", "return", "at", "after"}
    is_mirror = not _BOTH_WAYS.isdisjoint(map(word, column.shapes))
    if not (is_mirror or (is_quality and not could_be_end)):
        return
    links = set(zip(table.columns["sender"].cells, table.columns["receiver"].cells))
    if any((receiver, sender) not in links for sender, receiver in links):
        doubt(table, position, "speak of the other direction", advice="give each direction its own row")
