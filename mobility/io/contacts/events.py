"""Contacts as `up` and `down` events, as in The ONE's ConnectivityONEReport and ConnectivityDtnsim2Report."""

import re
from array import array
from collections.abc import Iterable, Iterator

import numpy as np

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.contacts.common import ID, NAME, ContactParser, format_declarations, named_contacts
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

_MESSAGES = ("C", "S", "DE", "A", "DR", "R")  # the other actions in The ONE's StandardEvents files
type _Event = tuple[str, str, str, str]  # time, host, host, state


def _read_conn(source: Source) -> Movement:
    parser = ContactParser(source, "TIME CONN HOST HOST up|down")

    def events() -> Iterator[_Event]:
        for words in parser.rows():
            if len(words) in (5, 6) and words[1] == "CONN":
                if len(words) == 6:
                    source.assume("interface names ignored")
                yield words[0], words[2], words[3], words[4]
            elif len(words) > 3 and words[1] in _MESSAGES and is_number(words[0]) and "CONN" not in words[3:]:
                source.count("message events skipped")
            else:
                raise parser.layout_error()

    return _match_events(parser, _sort_events(parser, events()))


def _read_dtnsim2(source: Source) -> Movement:
    parser = ContactParser(source, "@TIME HOST <-> HOST up|down")

    def events() -> Iterator[_Event]:
        for words in parser.rows():
            if len(words) != 5 or not words[0].startswith("@") or words[2] != "<->":
                raise parser.layout_error()
            yield words[0][1:], words[1], words[3], words[4]

    return _match_events(parser, _sort_events(parser, events()))


def _sort_events(parser: ContactParser, events: Iterable[_Event]) -> np.ndarray:
    """Return the events as (k, 5), sorted by time: time, line, lower host, higher host, 1 for up."""
    rows = array("d")
    before = -np.inf
    for word, a, b, state in events:
        if state.lower() not in ("up", "down"):
            raise parser.layout_error()
        if (time := parser.time(word)) < before:
            parser.source.count("out-of-order events sorted")
        rows.extend((time, parser.line, *sorted((parser.host(a), parser.host(b))), state.lower() == "up"))
        before = time
    table = np.frombuffer(rows).reshape(-1, 5)
    return table[np.argsort(table[:, 0], kind="stable")]


def _match_events(parser: ContactParser, table: np.ndarray) -> Movement:
    """Match ups with downs. They may nest, because converted sightings report each direction."""
    active: dict[tuple[int, int], tuple[float, int, int]] = {}  # pair -> start time, its line, unmatched ups
    for row in table:
        time, line, a, b, up = row.tolist()
        pair = (int(a), int(b))
        parser.line = int(line)
        since, first, depth = active.pop(pair, (time, parser.line, 0))
        depth += 1 if up else -1
        if depth > 0:
            active[pair] = since, first, depth
        elif depth == 0:
            parser.add(*pair, since, time)
        else:
            parser.source.count("unmatched down events skipped")
    for pair, (since, parser.line, _) in active.items():
        parser.source.count("open contacts last to the end")
        parser.add(*pair, since, max(table[-1, 0], parser.duration or -np.inf))
    return parser.movement()


def _format_events(movement: Movement, layout: str) -> str:
    events = [
        event for a, b, up, down in named_contacts(movement) for event in ((up, a, b, "up"), (down, a, b, "down"))
    ]
    return "".join(layout.format(*event) for event in sorted(events, key=lambda event: event[0]))


def _has_line(head: Head, start: str) -> Match:
    return Match.SURE if re.search(rf"(?m)^[ \t]*{start}\s", head.text) else Match.NO


CONN = Format(
    name="conn",
    title="The ONE's connectivity trace",
    endings=(".conn",),
    recognize=lambda head: _has_line(head, r"[-+.\deE]+[ \t]+CONN"),
    read=_read_conn,
    write=lambda movement, target: {
        target.path: format_declarations(movement) + _format_events(movement, "{} CONN {} {} {}\n")
    },
    capabilities=Capabilities(motion="contacts", names=ID, absences="any"),
    options=("time_unit",),
)
DTNSIM2 = Format(
    name="dtnsim2",
    title="DTNSim2's connectivity trace",
    endings=(".dtnsim2",),
    recognize=lambda head: _has_line(head, r"@[-+.\deE]+[ \t]+\S+[ \t]+<->"),
    read=_read_dtnsim2,
    write=lambda movement, target: {target.path: _format_events(movement, "@{} {} <-> {} {}\n")},
    capabilities=Capabilities(motion="contacts", names=NAME, duration=False, host_list=False),
    options=CONN.options,
)
