"""SocioPatterns' contact lists (sociopatterns.org): `t i j` means contact during the 20 s that end at t."""

from collections.abc import Sequence

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.contacts.common import MAX_RECORDS, ContactParser, to_microseconds, value_rows
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables.headings import TIME_HEADINGS, roles_by_heading
from roamcast.mobility.io.tables.table import SKIPPED, Kind, is_value, read_table
from roamcast.mobility.io.tables.times import read_moments
from roamcast.mobility.io.textfile import FormatMismatch
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

SLOT = 20  # s


def _infer_headings(cells: Sequence[str]) -> list[str]:
    if len(cells) < 3 or not is_value(cells[0]):
        return []
    return ["t", "i", "j"] + [SKIPPED] * (len(cells) - 3)


_KIND = Kind(
    roles=roles_by_heading({"time": TIME_HEADINGS, "a": "i", "b": "j"}),
    select=lambda index, headings: index if len(index) == 3 else {},
    missing="for a time and two hosts",
    hint='name them in order, such as columns = "t,i,j"',
    infer=_infer_headings,
    max_rows=MAX_RECORDS,
    mismatch=FormatMismatch,
)


def _recognize(head: Head) -> Match:
    """Match for certain only with the two columns of groups, because three whole numbers could be anything."""
    rows = value_rows(head)
    if not rows or not all(map(_is_contact, rows)):
        return Match.NO
    widths = {len(row) for row in rows}
    if len(widths) > 1 or max(widths) > 5:
        return Match.NO
    phases = {float(row[0]) % SLOT for row in rows}
    if len(phases) == 1 and all(map(_has_groups, rows)):
        return Match.SURE
    return Match.MAYBE


def _is_contact(row: list[str]) -> bool:
    """Return whether a row begins with a time and two different hosts, all of them whole numbers."""
    if len(row) < 3:
        return False
    time, one, other = row[:3]
    return time.isdecimal() and one.isdecimal() and other.isdecimal() and one != other


def _has_groups(row: list[str]) -> bool:
    """Return whether the contact is followed by exactly two names, such as those of school classes."""
    groups = row[3:]
    return len(groups) == 2 and all(any(map(str.isalpha, word)) and not is_number(word) for word in groups)


def _read(source: Source) -> Movement:
    parser = ContactParser(source, "TIME HOST HOST")
    slot = source.options.step or SLOT
    if not source.options.step:
        source.assume(f"slots of {SLOT} s")
    table = read_table(source.path, source, _KIND)
    times = read_moments(table, "time")
    ends = table.columns["time"].require(times.seconds)
    parser.add_table(table, to_microseconds(ends - slot), to_microseconds(ends))  # so that slots of 0.1 s touch
    return parser.movement()


SOCIOPATTERNS = Format(
    name="sociopatterns",
    title="SocioPatterns' contacts, `t i j Ci Cj`",
    endings=(".tij",),
    recognize=_recognize,
    read=_read,
    capabilities=Capabilities(motion="contacts"),
    options=("step", *TABLE_OPTIONS),
)
