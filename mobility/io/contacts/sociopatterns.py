"""SocioPatterns' contact lists (sociopatterns.org): `t i j` means contact during the 20 s that end at t."""

from __future__ import annotations

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.contacts.common import ContactParser, is_header, split_fields
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

SLOT = 20  # s


def _recognize(head: Head) -> Match:
    """Match for certain only with the two columns of groups, because three whole numbers could be anything."""
    rows = [split_fields(line) for line in head.lines]
    if rows and is_header(rows[0]):
        rows = rows[1:]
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
    width = 0
    if not source.options.step:
        source.assume(f"slots of {SLOT} s")
    for words in parser.rows(header=True):
        width = width or len(words)
        if len(words) != width or width < 3 or not is_number(words[0]):
            raise parser.layout_error()
        end = parser.time(words[0])
        # rounded, so that consecutive slots of 0.1 s touch
        parser.add(parser.host(words[1]), parser.host(words[2]), round(end - slot, 6), round(end, 6))
    return parser.movement()


SOCIOPATTERNS = Format(
    name="sociopatterns",
    title="SocioPatterns' contacts, `t i j Ci Cj`",
    endings=(".tij",),
    recognize=_recognize,
    read=_read,
    capabilities=Capabilities(motion="contacts"),
    options=("step", "time_unit"),
)
