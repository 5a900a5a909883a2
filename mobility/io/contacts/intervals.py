"""Contacts as intervals: `a b start end`, Haggle's sightings (CRAWDAD cambridge/haggle), BonnMotion's LinkDump."""

from __future__ import annotations

import re

from roamcast.mobility.io.base import Capabilities, Files, Format, Head, Match, Source, Target
from roamcast.mobility.io.contacts.common import (
    DECLARATION_PREFIX,
    ID,
    NAME,
    ContactParser,
    format_declarations,
    is_header,
    named_contacts,
    split_fields,
)
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

_TIME = r"-?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?"
_SPAN = re.compile(f"({_TIME})-({_TIME})")  # Java writes small times as 1.5E-4
_ENOUGH_ROWS = 20  # to recognize a Haggle file that begins with first contacts only


def _read(source: Source, haggle: bool) -> Movement:
    parser = ContactParser(source, "HOST HOST START END" + " COUNT GAP" * haggle)
    pairs = set()
    width = 0
    step = source.options.step
    for words in parser.rows(header=True):
        width = width or len(words)
        if words[0] == "a" and words[1:2] in (["contact"], ["range"]):
            raise parser.error("looks like ION's contact plan; convert it to lines of `HOST HOST START END`")
        if len(words) != width or width < 4 or not is_number(words[2]):
            raise parser.layout_error()
        up = parser.time(words[2])
        down = parser.time(words[3])
        if step:  # rounded, so that sightings 0.1 s apart touch
            up, down = round(up, 6), round(down + step if up == down else down, 6)
        parser.add(parser.host(words[0]), parser.host(words[1]), up, down)
        pairs.add((words[0], words[1]))
    if width > (6 if haggle else 4):
        source.assume("extra columns ignored")
    external = _external_devices(pairs) if haggle else set()
    source.count("external devices dropped", len(external))
    return parser.movement(exclude=external)


def _external_devices(sightings: set[tuple[str, str]]) -> set[str]:
    """Return the devices that are seen but never scan. A file that lists each pair in one direction has none."""
    if not any(a != b and (b, a) in sightings for a, b in sightings):
        return set()
    return {seen for _, seen in sightings} - {scanner for scanner, _ in sightings}


def _read_linkdump(source: Source) -> Movement:
    parser = ContactParser(source, "HOST HOST UP-DOWN UP-DOWN ...")
    in_preamble = True
    for words in parser.rows():
        if words[0][:1].isalpha() and (in_preamble or words[0] in ("LinkDump", "Runtime:")):
            continue  # BonnMotion prints its messages to the same stream
        in_preamble = False
        for word in words[2:] or [""]:
            if not (span := _SPAN.fullmatch(word)):
                raise parser.layout_error()
            parser.add(parser.host(words[0]), parser.host(words[1]), parser.time(span[1]), parser.time(span[2]))
    return parser.movement()


def _intervals(head: Head, widths: tuple[int, ...]) -> list[list[str]]:
    """Return the first records, if they all could be `a b start end` with one of these numbers of fields."""
    rows = [split_fields(line) for line in head.lines]
    rows = rows[1:] if rows and is_header(rows[0]) else rows
    fits = all(
        len(row) in widths
        and all(re.fullmatch(NAME, name) for name in row[:2])
        and all(map(is_number, row[2:]))
        and float(row[2]) <= float(row[3])
        for row in rows
    )
    return rows if fits else []


def _recognize_plain(head: Head) -> Match:
    if not _intervals(head, (4, 5)):
        return Match.NO
    titled = re.fullmatch(r"(?i)(start|begin|up) (end|stop|down)", " ".join(split_fields(head.lines[0])[2:4]))
    return Match.SURE if titled or head.text.startswith(DECLARATION_PREFIX) else Match.MAYBE


def _recognize_haggle(head: Head) -> Match:
    """Match if every count and gap follows from the pair's previous contact, and chance is unlikely."""
    rows = _intervals(head, (6, 7))
    before: dict[tuple[str, str], tuple[float, float]] = {}
    for a, b, *numbers in rows:
        start, end, count, gap = map(float, numbers[:4])
        counted, ended = before.get((a, b), (0, start))
        if (count, gap) != (counted + 1, start - ended):
            return Match.MAYBE
        before[a, b] = count, end
    return Match.SURE if len(before) < len(rows) or len(rows) >= _ENOUGH_ROWS else Match.MAYBE if rows else Match.NO


def _recognize_linkdump(head: Head) -> Match:
    first = next((line for line in head.lines if not line[0].isalpha()), "")
    return Match.SURE if re.match(rf"\d+\s+\d+\s+{_SPAN.pattern}(\s|$)", first) else Match.NO


def _write_plain(movement: Movement, target: Target) -> Files:
    lines = [f"{a} {b} {up} {down}\n" for a, b, up, down in named_contacts(movement)]
    return {target.path: format_declarations(movement) + "".join(lines)}


def _write_linkdump(movement: Movement, target: Target) -> Files:
    spans: dict[tuple[int, int], list[str]] = {}
    for a, b, up, down in named_contacts(movement):
        low, high = sorted((int(a), int(b)))
        spans.setdefault((low, high), []).append(f"{up}-{down}")
    return {target.path: "".join(f"{a} {b} {' '.join(spans[a, b])}\n" for a, b in sorted(spans))}


PLAIN = Format(
    name="contacts",
    title="contact intervals, `i j start end`",
    endings=(".contacts",),
    recognize=_recognize_plain,
    read=lambda source: _read(source, haggle=False),
    write=_write_plain,
    capabilities=Capabilities(motion="contacts", names=NAME, absences="any"),
    options=("step", "time_unit"),
)
HAGGLE = Format(
    name="haggle",
    title="contact intervals, `i j start end count gap` (Haggle)",
    endings=(".haggle",),
    recognize=_recognize_haggle,
    read=lambda source: _read(source, haggle=True),
    capabilities=Capabilities(motion="contacts"),
    options=PLAIN.options,
)
LINKDUMP = Format(
    name="linkdump",
    title="BonnMotion's LinkDump",
    endings=(".linkdump",),
    recognize=_recognize_linkdump,
    read=_read_linkdump,
    write=_write_linkdump,
    capabilities=Capabilities(motion="contacts", names=ID, duration=False, host_list=False),
)
