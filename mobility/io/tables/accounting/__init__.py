"""The rule that every column of a table is accounted for: docs/reference/formats/index.md, "Every column".

A column is used, or the key `columns` sets it aside, or it cannot matter. One that could decide a host, a time or a
state is read if it has one meaning. Otherwise the table is refused, with the key for each meaning.
"""

from collections.abc import Sequence
from pathlib import Path

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables import states
from roamcast.mobility.io.tables.accounting import clocks, directions, ends, hosts, status, units
from roamcast.mobility.io.tables.headings import name_in, words_in
from roamcast.mobility.io.tables.table import Kind, Table, listed, read_table

_NAMES = {*hosts.HEADINGS, *hosts.RUNS, *clocks.HEADINGS, *clocks.DAYS, *clocks.PARTS, *status.HEADINGS}
_NAMES |= {*status.DOWN_FLAGS, *units.HEADINGS}
_WORDS = clocks.WORDS | ends.EDGES | ends.LENGTHS
_MAX_UNUSED = 4  # headings that the summary lists


def read_accounted(path: Path, source: Source, kind: Kind, host_of: hosts.HostOf | None = None) -> Table:
    """Read a table, and account for each column that its headings leave without a role. Raises TraceError."""
    is_settled = source.options.columns or source.is_lenient
    has_periods = "end" in kind.roles.values()

    def is_wanted(heading: str, cells: Sequence[str]) -> bool:
        return not is_settled and (has_periods or _could_matter(heading, cells))

    table = read_table(path, source, kind, is_wanted)
    if table.lines and not is_settled:
        table.spare |= {int(role): column for role, column in table.columns.items() if role.isdecimal()}
        hosts.settle(table, host_of)
        clocks.settle_days(table)
        for position in list(table.spare):
            if not table.roles[position]:  # unlike a log's attribute
                hosts.settle_runs(table, position)
                clocks.settle_parts(table, position)
                directions.settle(table, position)
                units.settle(table, position)
                if has_periods:
                    ends.settle_modifiers(table, position)
                ends.settle(table, position, has_periods)
                status.settle(table, position, kind)
            if position in table.spare:
                clocks.settle(table, position)
    table.spare.clear()  # frees their memory
    note_unused(table)
    return table


def note_unused(table: Table) -> None:
    """List a table's unused columns in the summary."""
    if table.unused:
        table.source.assume(f"unused columns {listed([table.unused[at] for at in sorted(table.unused)], _MAX_UNUSED)}")


def _could_matter(heading: str, cells: Sequence[str]) -> bool:
    """Return whether the heading or the first cells call for a look at all cells, which is slow in a long trace."""
    if name_in(heading, _NAMES) or words_in(heading) & _WORDS:
        return True
    return any(clocks.is_moment(cell) or states.word(cell) in states.PLAIN for cell in cells)
