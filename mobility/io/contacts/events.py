"""Contacts as `up` and `down` events, as in The ONE's ConnectivityONEReport and ConnectivityDtnsim2Report."""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Iterator

import numpy as np

from roamcast.mobility.io.base import Format, Head, Holds, Match, Source
from roamcast.mobility.io.contacts.sightings import ID, NAME, Sightings, declarations, named
from roamcast.mobility.io.values import is_number, quoted
from roamcast.mobility.movement import Movement

_MESSAGES = ("C", "S", "DE", "A", "DR", "R")  # the other actions in The ONE's StandardEvents files
_Event = tuple[str, str, str, str]  # time, host, host, state


def _read_conn(source: Source) -> Movement:
    found = Sightings(source, "TIME CONN HOST HOST up|down")

    def events() -> Iterator[_Event]:
        for words in found.rows():
            if len(words) in (5, 6) and words[1] == "CONN":
                if len(words) == 6:
                    found.note("interface names are ignored, because a host has one radio")
                yield words[0], words[2], words[3], words[4]
            elif len(words) > 3 and words[1] in _MESSAGES and is_number(words[0]) and "CONN" not in words[3:]:
                found.note("message events are skipped")
            else:
                raise found.misfit()

    movement = _paired(found, _table(found, events(), bool(source.options.unsorted)))
    return movement.replace(notes=(*movement.notes, *_one_address(movement.names)))


def _one_address(names: list[str]) -> Iterator[str]:
    """The ONE knows a host only by the number at the end of its name."""
    first: dict[int, str] = {}
    for name in names:
        if (match := re.fullmatch(r"\D*(\d+)", name)) and (other := first.setdefault(int(match[1]), name)) != name:
            both = f"{quoted(other)} and {quoted(name)}"
            yield f"{both} are two hosts, but The ONE reads them as one; if they are one, spell them alike"
            return


def _read_dtnsim2(source: Source) -> Movement:
    found = Sightings(source, "@TIME HOST <-> HOST up|down")

    def events() -> Iterator[_Event]:
        for words in found.rows():
            if len(words) != 5 or not words[0].startswith("@") or words[2] != "<->":
                raise found.misfit()
            yield words[0][1:], words[1], words[3], words[4]

    return _paired(found, _table(found, events(), bool(source.options.unsorted)))


def _table(found: Sightings, events: Iterable[_Event], sort: bool) -> np.ndarray:
    """(k, 5), sorted by time: time, line, lower host, higher host, 1 for up."""
    rows, before = array("d"), -np.inf
    for word, a, b, state in events:
        if state.lower() not in ("up", "down"):
            raise found.misfit()
        if (time := found.time(word)) < before:
            if not sort:
                raise found.error(
                    f'found time {time:.15g} s after {before:.15g} s; sort the file, or use unsorted = "sort"'
                )
            found.note("events that go back in time are sorted")
        rows.extend((time, found.line, *sorted((found.host(a), found.host(b))), state.lower() == "up"))
        before = time
    table = np.frombuffer(rows).reshape(-1, 5)
    return table[np.argsort(table[:, 0], kind="stable")]


def _paired(found: Sightings, table: np.ndarray) -> Movement:
    """A pair is in contact while it has had more ups than downs: converted sightings report each direction."""
    active: dict[tuple[int, int], tuple[float, int, int]] = {}  # pair -> since when, on which line, unanswered ups
    for row in table:
        time, line, a, b, up = row.tolist()
        pair, found.line = (int(a), int(b)), int(line)
        since, first, depth = active.pop(pair, (time, found.line, 0))
        if up and depth:
            found.note("an `up` for a pair that is already up needs its own `down`")
        depth += 1 if up else -1
        if depth > 0:
            active[pair] = since, first, depth
        elif depth == 0:
            found.add(*pair, since, time)
        else:
            found.note("a `down` for a pair that is not up is skipped")
    for pair, (since, found.line, _) in active.items():
        found.note("contacts without a `down` last to the end")
        found.add(*pair, since, max(table[-1, 0], found.duration or -np.inf))
    return found.movement()


def _lines(movement: Movement, layout: str) -> str:
    events = [event for a, b, up, down in named(movement) for event in ((up, a, b, "up"), (down, a, b, "down"))]
    return "".join(layout.format(*event) for event in sorted(events, key=lambda event: event[0]))


def _has(head: Head, start: str) -> Match:
    return Match.SURE if re.search(rf"(?m)^[ \t]*{start}\s", head.text) else Match.NO


CONN = Format(
    name="conn",
    title="The ONE's connectivity trace",
    endings=(".conn",),
    recognize=lambda head: _has(head, r"[-+.\deE]+[ \t]+CONN"),
    read=_read_conn,
    write=lambda movement, target: {target.path: declarations(movement) + _lines(movement, "{} CONN {} {} {}\n")},
    holds=Holds(motion="contacts", names=ID, absences="any"),
    options=("unsorted", "time_unit"),
)
DTNSIM2 = Format(
    name="dtnsim2",
    title="DTNSim2's connectivity trace",
    endings=(".dtnsim2",),
    recognize=lambda head: _has(head, r"@[-+.\deE]+[ \t]+\S+[ \t]+<->"),
    read=_read_dtnsim2,
    write=lambda movement, target: {target.path: _lines(movement, "@{} {} <-> {} {}\n")},
    holds=Holds(motion="contacts", names=NAME, duration=False, host_list=False),
    options=CONN.options,
)
