"""Contacts as intervals: `a b start end`, Haggle's sightings (CRAWDAD cambridge/haggle), BonnMotion's LinkDump."""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Files, Format, Head, Holds, Match, Source, Target
from roamcast.mobility.io.contacts.sightings import (
    DECLARES,
    ID,
    NAME,
    Sightings,
    declarations,
    is_header,
    misnamed,
    named,
    words_of,
)
from roamcast.mobility.io.textfile import natural
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

_TIME = r"-?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?"
_SPAN = re.compile(f"({_TIME})-({_TIME})")  # Java writes small times as 1.5E-4
_ROUNDED = 1.0  # by which a gap may differ from its times, in their unit


def _read(source: Source, haggle: bool) -> Movement:
    found = Sightings(source, "HOST HOST START END" + " COUNT GAP" * haggle)
    seeing, width, step, stretched = set(), 0, source.options.step, False
    counted = array("d")
    for words in found.rows(header=True):
        width = width or len(words)
        if words[0] == "a" and words[1:2] in (["contact"], ["range"]):
            raise found.error("looks like ION's contact plan; convert it to lines of `HOST HOST START END`")
        if len(words) != width or width < 4 or not is_number(words[2]):
            raise found.misfit()
        if width not in ((4, 6) if haggle else (4,)) or haggle and not all(map(is_number, words[4:])):
            found.note("further columns are ignored")
        up, down = found.time(words[2]), found.time(words[3])
        if step and up == down:
            found.note(f"single sightings last {step:g} s")
            down, stretched = down + step, True
        if step:  # so that sightings 0.1 s apart touch
            up, down = round(up, 6), round(down, 6)
        found.add(found.host(words[0]), found.host(words[1]), up, down)
        seeing.add(words[0])
        if haggle and width >= 6 and all(map(is_number, words[4:6])):
            counted.extend((*map(found.host, words[:2]), *map(float, words[2:6]), found.line))
    if step and not stretched:
        found.notes.append("step has no effect, because no contact begins and ends at the same time")
    movement = found.movement()
    if not haggle:
        return movement
    notes = [
        *movement.notes,
        *misnamed(movement),
        *_miscounted(np.frombuffer(counted).reshape(-1, 7)),
        "a sighting in one direction counts as a link in both",
    ]
    if external := [name for name in movement.names if name not in seeing]:
        cure = f"; use hosts.count = {len(seeing)} to leave them out" * (external == movement.names[len(seeing) :])
        notes.append(
            f"devices that are only seen by others are hosts too ({len(external)}, the first: {external[0]}){cure}"
        )
    return movement.replace(notes=notes)


def _miscounted(table: np.ndarray) -> Iterator[str]:
    """Sightings that do not follow the one before of their pair, or lack it.

    table: (k, 7), a line's six columns and its number.
    """
    a, b, start, end, count, gap, line = table[np.lexsort(table.T[[4, 2, 1, 0]])].T
    with np.errstate(all="ignore"):  # count and gap may be any number
        fits = (np.diff(count) == 1) & (np.abs(start[1:] - end[:-1] - gap[1:]) <= _ROUNDED)
    first = (np.diff(a, prepend=-1) != 0) | (np.diff(b, prepend=-1) != 0)
    if len(odd := line[np.where(first, (count != 1) | (gap != 0), np.append(False, ~fits)[: len(line)])]):
        yield (
            f"sightings whose count or gap does not follow from the one before ({len(odd)}, the first: line "
            f"{odd.min():.0f}): lines may be missing, damaged or from another experiment"
        )


def _read_linkdump(source: Source) -> Movement:
    found = Sightings(source, "HOST HOST UP-DOWN UP-DOWN ...")
    pairs, before = set[frozenset[str]](), [natural("")]
    for words in found.rows():
        if words[0][:1].isalpha() and (not pairs or words[0] in ("LinkDump", "Runtime:")):
            found.note("BonnMotion's messages are skipped")
            continue
        pair, hosts = frozenset(words[:2]), [*map(natural, words[:2])]
        numbered = all(re.fullmatch("[0-9]+", name) for name in pair)
        if pair in pairs:
            found.note("a pair has a second line, as when the dumps of several runs are joined; all are used")
        elif numbered and (hosts < before or hosts[0] > hosts[-1]):
            found.note("BonnMotion lists hosts and pairs in rising order, so those that break it may be damaged")
        pairs.add(pair)
        before = hosts if numbered else before
        if not numbered:
            found.note("BonnMotion numbers its hosts, so lines with other names may be damaged; they are read as hosts")
        down = -np.inf
        for word in words[2:] or [""]:
            if not (span := _SPAN.fullmatch(word)):
                raise found.misfit()
            if (up := found.time(span[1])) < down:
                found.note("BonnMotion lists a pair's contacts in order, so those that go back in time may be damaged")
            found.add(found.host(words[0]), found.host(words[1]), up, down := found.time(span[2]))
    return found.movement()


def _intervals(head: Head, widths: tuple[int, ...]) -> list[list[str]]:
    """The first records, if they all could be `a b start end` with one of these numbers of fields."""
    rows = [words_of(line) for line in head.lines]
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
    titled = re.fullmatch(r"(?i)(start|begin|up) (end|stop|down)", " ".join(words_of(head.lines[0])[2:4]))
    return Match.SURE if titled or head.text.startswith(DECLARES) else Match.MAYBE


def _recognize_haggle(head: Head) -> Match:
    """Sure only if some pair meets again, and every count and gap follows from the pair's previous contact."""
    rows = _intervals(head, (6, 7))
    before: dict[tuple[str, str], tuple[float, float]] = {}
    for a, b, *numbers in rows:
        start, end, count, gap = map(float, numbers[:4])
        counted, ended = before.get((a, b), (0, start))
        if (count, gap) != (counted + 1, start - ended):
            return Match.MAYBE
        before[a, b] = count, end
    return Match.SURE if len(before) < len(rows) else Match.MAYBE if rows else Match.NO


def _recognize_linkdump(head: Head) -> Match:
    first = next((line for line in head.lines if not line[0].isalpha()), "")
    return Match.SURE if re.match(rf"\d+\s+\d+\s+{_SPAN.pattern}(\s|$)", first) else Match.NO


def _by_pair(movement: Movement, both_ways: bool) -> list[tuple[tuple[int, int], list[tuple[float, float]]]]:
    spans: dict[tuple[int, int], list[tuple[float, float]]] = {}
    for a, b, up, down in named(movement):
        low, high = sorted((int(a), int(b)))
        for pair in [(low, high), (high, low)][: 1 + both_ways]:
            spans.setdefault(pair, []).append((up, down))
    return sorted(spans.items())


def _write_plain(movement: Movement, target: Target) -> Files:
    lines = [f"{a} {b} {up} {down}\n" for a, b, up, down in named(movement)]
    return {target.path: declarations(movement) + "".join(lines)}


def _write_haggle(movement: Movement, target: Target) -> Files:
    rows = [
        (*pair, up, down, k + 1, up - spans[k - 1][1] if k else 0)
        for pair, spans in _by_pair(movement, both_ways=True)
        for k, (up, down) in enumerate(spans)
    ]
    return {target.path: "".join("\t".join(str(cell).removesuffix(".0") for cell in row) + "\n" for row in rows)}


def _write_linkdump(movement: Movement, target: Target) -> Files:
    lines = [
        f"{a} {b} {' '.join(f'{up}-{down}' for up, down in spans)}\n"
        for (a, b), spans in _by_pair(movement, both_ways=False)
    ]
    return {target.path: "".join(lines)}


PLAIN = Format(
    name="contacts",
    title="contact intervals, `i j start end`",
    endings=(".contacts",),
    recognize=_recognize_plain,
    read=lambda source: _read(source, haggle=False),
    write=_write_plain,
    holds=Holds(motion="contacts", names=NAME, absences="any"),
    options=("step", "time_unit"),
)
HAGGLE = Format(
    name="haggle",
    title="contact intervals, `i j start end count gap` (Haggle)",
    endings=(".haggle",),
    recognize=_recognize_haggle,
    read=lambda source: _read(source, haggle=True),
    write=_write_haggle,
    holds=Holds(motion="contacts", names=ID, first_id=1, duration=False, host_list=False),
    options=PLAIN.options,
)
LINKDUMP = Format(
    name="linkdump",
    title="BonnMotion's LinkDump",
    endings=(".linkdump",),
    recognize=_recognize_linkdump,
    read=_read_linkdump,
    write=_write_linkdump,
    holds=Holds(motion="contacts", names=ID, duration=False, host_list=False),
)
