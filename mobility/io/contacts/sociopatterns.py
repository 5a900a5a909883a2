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
    rows = rows[1:] if rows and is_header(rows[0]) else rows
    if not rows or not all(len(row) >= 3 and all(word.isdecimal() for word in row[:3]) for row in rows):
        return Match.NO
    if len({len(row) for row in rows}) > 1 or len(rows[0]) > 5 or any(row[1] == row[2] for row in rows):
        return Match.NO
    grouped = all(
        len(row) == 5 and all(any(map(str.isalpha, word)) and not is_number(word) for word in row[3:]) for row in rows
    )
    return Match.SURE if grouped and len({float(row[0]) % SLOT for row in rows}) == 1 else Match.MAYBE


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
