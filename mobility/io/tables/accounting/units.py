"""Accounts for a column that could give the unit of the times or of the positions."""

from roamcast.mobility.io.options import METERS, SECONDS
from roamcast.mobility.io.tables.accounting.evidence import doubt, first_times
from roamcast.mobility.io.tables.headings import name_in, unit_in
from roamcast.mobility.io.tables.table import Table

HEADINGS = ("unit", "units")


def settle(table: Table, position: int) -> None:
    """Refuse a spare column with units other than those in which the table is read. Raises TraceError."""
    column = table.spare[position]
    if not name_in(column.heading, HEADINGS):
        return
    options = table.source.options
    stated = {unit_in(f"({cell})") or "" for cell in set(column.given)}
    if x := table.columns.get("x"):
        if lengths := (stated & METERS.keys()) - {x.unit or options.length_unit or "m"}:
            advice = f'use length_unit = "{min(lengths)}" if all rows have that one'
            doubt(table, position, "give the unit of the positions", advice=advice)
    if times := table.columns.get("duration") or first_times(table):
        if (stated & SECONDS.keys()) - {times.unit or options.time_unit or "s"}:
            advice = "write it in their heading, as in duration_min"
            doubt(table, position, "give the unit of the times", advice=advice)
