"""Contacts as intervals: `a b start end`, Haggle's sightings (CRAWDAD cambridge/haggle), BonnMotion's LinkDump."""

import re
from collections.abc import Sequence

import numpy as np

from roamcast.mobility.io.base import Capabilities, Files, Format, Head, Match, Source, Target
from roamcast.mobility.io.contacts.common import (
    DECLARATION_PREFIX,
    ID,
    MAX_RECORDS,
    NAME,
    ContactParser,
    format_declarations,
    named_contacts,
    to_microseconds,
    value_rows,
)
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables import links
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, HOST_HEADINGS, name_in, roles_by_heading
from roamcast.mobility.io.tables.table import SKIPPED, Kind, is_value, read_table
from roamcast.mobility.io.tables.times import read_ends, read_moments
from roamcast.mobility.io.textfile import FormatMismatch
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

_TIME = r"-?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?"
_SPAN = re.compile(f"({_TIME})-({_TIME})")  # Java writes small times as 1.5E-4
_ENOUGH_ROWS = 20  # to recognize a Haggle file that begins with first contacts only
_PAIRS = "a b, i j, u v, src dst, source target, source destination, from to, sender receiver, tx rx"
_PAIRS += "".join(f", {host}1 {host}2, {host}a {host}b" for host in "node host device user person id peer".split())
_ROLES = roles_by_heading(
    {
        "a": " ".join(pair.split()[0] for pair in _PAIRS.split(",")),
        "b": " ".join(pair.split()[1] for pair in _PAIRS.split(",")),
        "start": "start starttime tstart begin up since",
        "end": "end endtime tend stop stoptime down until",
        "duration": "duration contactduration dur length",
        "date": DATE_HEADINGS,
    }
)


def _select(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    """Return the columns in use. Hosts need no known headings if they come first."""
    end = "end" if "end" in index else "duration"
    if not index.keys() >= {"start", end}:
        return {}
    if not index.keys() >= {"a", "b"}:
        if min(index["start"], index[end]) != 2 or "date" in index or name_in(headings[0], HOST_HEADINGS.split()):
            return {}
        index |= {"a": 0, "b": 1}
    return {role: index[role] for role in ("a", "b", "start", end, "date") if role in index}


def _infer_headings(cells: Sequence[str]) -> list[str]:
    if cells and (len(cells) < 4 or not is_value(cells[2])):
        return []
    return ["a", "b", "start", "end"] + [SKIPPED] * (len(cells) - 4)


_KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="for two hosts, a start and an end",
    hint='name them in order, such as columns = "a,b,start,end" or "start,duration,a,b"',
    infer=_infer_headings,
    max_rows=MAX_RECORDS,
    mismatch=FormatMismatch,
)


def _read(source: Source, haggle: bool) -> Movement:
    parser = ContactParser(source, "HOST HOST START END" + " COUNT GAP" * haggle)
    table = (read_table if haggle else read_accounted)(source.path, source, _KIND)
    columns = table.columns
    a, b = columns["a"].cells, columns["b"].cells
    if [columns["a"].first, columns["b"].first] in (["a", "contact"], ["a", "range"]):
        raise table.error('looks like ION\'s contact plan; give format = "ion"')
    starts = read_moments(table, "start", zip(a, b))
    end = "end" if "end" in columns else "duration"
    ups = columns["start"].require(starts.seconds)
    downs = columns[end].require(read_ends(table, end, starts))
    if step := source.options.step:  # rounded, so that sightings 0.1 s apart touch
        ups, downs = to_microseconds(ups), to_microseconds(np.where(ups == downs, downs + step, downs))
    parser.add_table(table, ups, downs)
    external = _external_devices(set(zip(a, b))) if haggle else set()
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
    rows = value_rows(head)
    fits = all(
        len(row) in widths
        and all(re.fullmatch(NAME, name) for name in row[:2])
        and all(map(is_number, row[2:]))
        and float(row[2]) <= float(row[3])
        for row in rows
    )
    return rows if fits else []


def _recognize_plain(head: Head) -> Match:
    if _KIND.has_header(head):
        return Match.NO if links.has_ratios(head) else Match.SURE
    if not _intervals(head, (4, 5)):
        return Match.NO
    return Match.SURE if head.text.startswith(DECLARATION_PREFIX) else Match.MAYBE


def _recognize_haggle(head: Head) -> Match:
    """Match if every count and gap follows from the pair's previous contact, and chance is unlikely."""
    rows = [] if _KIND.has_header(head) else _intervals(head, (6, 7))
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
    is_header=_KIND.is_header,
    options=("step", *TABLE_OPTIONS),
    folder=True,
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
