"""The contact plan of ION, NASA's implementation of delay-tolerant networking. See its manual page ionrc(5)."""

import re

from roamcast.mobility.io.base import Capabilities, Format, Match, Source
from roamcast.mobility.io.contacts.common import NAME, ContactParser
from roamcast.mobility.io.values import quote, timestamp
from roamcast.mobility.movement import Movement

_NODE = rf"\d+\.\d+|{NAME}"  # a number may have its allocator before it
_DATE = re.compile(r"(\d{4})/(\d\d)/(\d\d)-(\d\d:\d\d:\d\d)")


def _read(source: Source) -> Movement:
    parser = ContactParser(source, "a contact +START +END HOST HOST RATE")
    reference = 0.0  # s, from which relative times count
    is_dated = False  # the reference
    are_dates = set[bool]()

    def time(word: str) -> float:
        date = _DATE.fullmatch(word)
        if not date and not word.startswith("+"):
            raise parser.error(f"found the time {quote(word)}; expected +SECONDS or yyyy/mm/dd-hh:mm:ss")
        if date:
            return timestamp(source.path, parser.line, date.expand(r"\1-\2-\3T\4"))
        return reference + parser.time(word)

    contacts = set[tuple[int, int, float, float]]()
    for words in parser.rows():
        match words:
            case ["@", moment]:
                is_dated |= moment[0] != "+"
                reference = time(moment)
            case ["a", "contact", "-1" | "0", *_]:  # a node's registration, or a contact that may be discovered
                source.count("contacts without times skipped")
            case ["a", "contact", start, end, sender, receiver, _, *_]:
                contact = parser.host(sender, _NODE), parser.host(receiver, _NODE), time(start), time(end)
                are_dates.update(is_dated or word[0] != "+" for word in (start, end))
                if len(are_dates) > 1:
                    raise parser.error("found both dates and relative times; begin the plan with `@ DATE`")
                parser.add(*contact)
                contacts.add(contact)
            case ["a", "contact", *_]:
                raise parser.layout_error()
            case _:
                source.count("other commands skipped")
    if any((b, a, start, end) not in contacts for a, b, start, end in contacts):
        source.guess("contacts in one direction work in both", "list both, or give one-way links as a link table")
    source.assume("rates ignored")
    return parser.movement()


ION = Format(
    name="ion",
    title="ION's contact plan",
    endings=(".ionrc",),
    recognize=lambda head: (
        Match.SURE if re.search(r"(?m)^[ \t]*a[ \t]+contact[ \t]+(\+|\d{4}/)", head.text) else Match.NO
    ),
    read=_read,
    capabilities=Capabilities(motion="contacts"),
)
