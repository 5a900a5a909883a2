"""The record files of field nodes, read with care: what came off a card may be cut, damaged or mixed up.

Every line is checked against the schema and against what its fields can be. The lines between two starts of a node
are a life's; they were written in the order of its clock, so what stands out of that order is no record of this life.
One line that is wrong is left out and counted. Many mean that two nodes wrote one file: such lives cannot be told
apart and are left out whole.
"""

from __future__ import annotations

import json
import math
import re
from array import array
from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from statistics import median, median_low
from typing import NamedTuple

from roamcast.emulation.field.fieldorder import disorder
from roamcast.emulation.field.fieldrecord import Record as Record
from roamcast.emulation.field.fieldrecord import contradicts_itself
from roamcast.node import schema
from roamcast.node.control import PROGRAM
from roamcast.node.ids import NodeId
from roamcast.node.schema import checksum, words
from roamcast.node.schema.bounds import EPOCH, FORMS, ID, LIFE, LINK, OF_THE_WORLD, TOLD, bounds
from roamcast.node.schema.copies import FAULTY, Copies
from roamcast.node.schema.copies import OF_THE_SHELL as OF_THE_SHELL
from roamcast.node.schema.once import once
from roamcast.node.shell.logs import ENDS, STANDING, distinct_pieces, pieces
from roamcast.node.shell.thinning import PRECIOUS

LONGEST_LINE = 1 << 20  # bytes
HOLE = 3.0  # intervals of its reports on traffic without any record: some are missing
CLOCK = 60.0  # s between two records of its clock, if it writes any
ON_TIME = 0.05  # of such an interval: a report that is late by less keeps the rhythm
FEW = 10  # intervals between reports on traffic that show a rhythm
MOST_MISSING = 1000  # pieces in a row that are counted: a copy may be named by its date, as 0.jsonl.20240501
MIXED = (3, 0.02)  # lines out of order, at least so many and this share: the records of two lives
TORN, ODD, FOREIGN, DISORDER, LIFELESS, BEHIND, OTHERS = (
    "cut short",
    "not records, or with impossible values",
    "from another node",
    "out of order by their life's clock",
    "before the start of the first life",
    "between the end of one life and the start of the next",
    "from another life than the lines around them",
)
COPIED = "the same as earlier lines, as after a bad copy"
ENDLESS = "missing at the end of a piece, perhaps with others; copy it again"
BETWEEN = "missing between two pieces in one file, perhaps with many others; give the pieces as the node wrote them"
UNREPEATED = "at the head of a piece, which does not repeat the piece before it; copy both again"

_FORMS = {name: re.compile(form) for name, form in FORMS.items()}
_EVENT = _FORMS["event"]
BEACONS = ("HELLO", "BEAT", "NEWS")
PAIRED = PRECIOUS & set(ENDS.values())  # kinds that take turns with their ends, in thinned pieces too
# Kind -> the kind that begins what it is about, and the fields that tell which. These take turns, too, unless a piece
# was thinned or is missing.
TURNS: dict[str, tuple[str, ...]] = {
    **dict.fromkeys(("repair_started", "repair_ended"), ("repair_started", "cause")),
    **dict.fromkeys(("moved_in", "let_in", "moved_out"), ("moved_in",)),
    **dict.fromkeys(("session_opened", "session_closed"), ("session_opened", "device")),
    **dict.fromkeys(("exchange_started", "exchange_ended"), ("exchange_started",)),
}
TIMED = ("repair_ended", "let_in", "exchange_ended")  # their `seconds` are the time since that beginning ...
ROUNDING = 0.001  # ... but for so many s
AFTER_LOSS = ("repair_started", "unsubscriptions_deferred")  # their `rid` is a link that has ended
_IN_PLACE = ("records_thinned", "records_lost")  # may stand for the last records of a piece
_LASTING = ("node_started", "subscribed", "published", "node_stopped")  # a joined piece has all of these of its parts

LifeId = tuple[int, int]
EventId = tuple[int, int, int]  # source, epoch, number


class Line(NamedTuple):
    """One line: the record, or why there is none. `carried`: the piece before holds it too, and is missing."""

    record: Record | None
    wrong: str = ""
    carried: bool = False
    unknown: bool = False  # of a kind, or with fields, that this version does not know
    text: bytes = b""  # of a record


def read(path: Path, checked: Callable[[float, bool | None], None] = lambda t, fits: None) -> Iterator[Line]:
    """The lines of a rotated file, oldest first; what a piece carries over is left out where it has been read before.
    The number of a line is its place here. Checksums are no lines: `checked` gets the time (s) of each, and whether it
    fits the lines since the one before; and None where a piece begins, since a new sum begins there."""
    seams, sums = _Seams(), checksum.Checker()
    for piece in [*distinct_pieces(path), path]:
        for raw in _raw(piece):
            line = _checked(raw) if raw.endswith(b"\n") else Line(None, TORN)
            if line.record is not None and line.record["kind"] == checksum.KIND:
                checked(line.record["t"], sums.fits(line.record["crc"]))
                continue
            if line.record is not None and line.record["kind"] == "continued":
                checked(line.record["t"], None)
            sums.take(line.record["kind"] if line.record else "", raw)
            yield from seams.take(line)
        seams.end(int(piece.suffix[1:]) if piece != path else 0)


class _Seams:
    """Holds the head of each piece against the lines before it, also where somebody put pieces into one file."""

    def __init__(self) -> None:
        self._before = 0  # the number of the piece that a head should follow; 0 for none
        self._joined = 0  # the last number that the next head stands for
        self._within = False  # this file has had records
        self._last = math.inf  # s, of the last record
        self._state: set[int] = set()  # hashes of the lines so far that a piece may carry over
        self._carried, self._began, self._follows = 0, 0.0, False  # of the head: lines left, its time, no piece lacks

    def end(self, number: int) -> None:
        """The file of this piece has no more lines."""
        self._before, self._joined, self._within, self._carried = number, 0, False, 0

    def take(self, line: Line) -> Iterator[Line]:
        """The line, unless it is part of a head, and what it shows to be missing."""
        if (record := line.record) is None:
            self._carried = max(self._carried - 1, 0)
            yield line
        elif record["kind"] == "joined":
            self._joined = record["last"]
        elif record["kind"] == "continued":
            yield from self._begin(record)
        else:
            yield from self._record(line, record["kind"], record["t"])

    def _begin(self, head: Record) -> Iterator[Line]:
        self._follows = 0 != self._before == head["piece"] - 1
        if self._follows and head["t"] > self._last:  # it has the time of the last record of that piece
            yield Line(None, ENDLESS)
        elif self._within and not self._follows:  # between files, `survey` names the pieces
            yield Line(None, BETWEEN)
        self._before, self._joined, self._within = max(head["piece"], self._joined), 0, True
        self._carried, self._began = head["carried"], head["t"]

    def _record(self, line: Line, kind: str, t: float) -> Iterator[Line]:
        self._before, self._within = self._before + (not self._within), True  # a piece without a head is the next one
        known = hash(line.text) in self._state
        if kind in STANDING:
            self._state.add(hash(line.text))
        if self._carried and kind in STANDING and t <= self._began:
            self._carried -= 1
            if not known and (kind in PRECIOUS or not self._follows):  # others may have been thinned out
                yield from [Line(None, UNREPEATED)] * self._follows + [line._replace(carried=True)]
            return
        if self._carried:  # lines of the head are lost
            self._carried = 0
            yield Line(None, UNREPEATED)
        if kind not in OF_THE_SHELL:
            self._last = t
        elif kind in _IN_PLACE:
            self._last = max(self._last, t)
        yield line


def _raw(piece: Path) -> Iterator[bytes]:
    """Lines of bounded length; of one that is too long, a beginning without a line end."""
    with piece.open("rb") as file:
        while raw := file.readline(LONGEST_LINE):
            yield raw
            while len(raw) == LONGEST_LINE and not raw.endswith(b"\n"):
                raw = file.readline(LONGEST_LINE)


def _checked(raw: bytes) -> Line:
    try:
        record = json.loads(raw, parse_constant=_refuse, object_pairs_hook=once)
    except (ValueError, RecursionError):
        return Line(None, ODD)
    if not isinstance(record, dict) or not isinstance(record.get("kind"), str):
        return Line(None, ODD)
    t, node = record.get("t"), record.get("node")
    if (
        (type(t) is not int and type(t) is not float)
        or not abs(t) <= LIFE
        or type(node) is not int
        or not 0 <= node <= ID[1]
    ):
        return Line(None, ODD)
    if record["kind"] not in schema.records():
        return Line(record, unknown=True, text=raw.strip())  # of another version; said, and the analysis passes it over
    if record["kind"].startswith(OF_THE_WORLD):
        return Line(None, ODD)
    faults = schema.faults(record)
    if any(not fault.endswith("no such field") for fault in faults) or not _possible("", record):
        return Line(None, ODD)
    return Line(record, unknown=bool(faults), text=raw.strip())


def _refuse(constant: str) -> None:
    raise ValueError(constant)


def _possible(name: str, value: object) -> bool:
    """Whether a value of JSON can be what a field of this name holds."""
    if isinstance(value, dict):
        return all(_possible(key, inner) for key, inner in value.items())
    if isinstance(value, list):
        return all(_possible(name, inner) for inner in value)
    if isinstance(value, str):
        return _possible_text(name, value)
    if value is None or isinstance(value, bool):
        return True
    if name in ("t", "node"):
        return True
    low, high = bounds(name, not isinstance(value, float))
    return isinstance(value, int | float) and low <= value <= high


def _possible_text(name: str, text: str) -> bool:
    try:
        text.encode()  # half a surrogate pair is nothing that a file can hold
    except UnicodeEncodeError:
        return False
    if name == "event":
        return event_of(text) is not None
    if name not in _FORMS:
        return True
    found = _FORMS[name].fullmatch(text)
    if found is None or FORMS[name] != LINK:
        return found is not None
    low, high = int(found[1]), int(found[2])
    return max(low, high) <= ID[1] and (low < high or name in TOLD)


def event_of(text: str) -> EventId | None:
    """The source, epoch and number that an event's name says."""
    found = _EVENT.fullmatch(text)
    if found is None:
        return None
    source, epoch, number = map(int, found.groups())
    return (source, epoch, number) if source <= ID[1] and 1 <= epoch <= EPOCH[1] and number < 2**53 else None


def publisher(event: str) -> LifeId:
    """The life that published an event, by the name of one that has been checked."""
    source, epoch, _ = map(int, event.split("."))
    return source, epoch


# ---- the lives in a file -----------------------------------------------------------------------------
@dataclass
class Life:
    """The lines from one start of a node to the next."""

    name: LifeId
    start: int  # number of the line that says so
    lines: array[int] = field(default_factory=lambda: array("q"))
    times: array[float] = field(default_factory=lambda: array("d"))
    # times of its reports on traffic: it lives, and in which rhythm
    reports: array[float] = field(default_factory=lambda: array("d"))
    beacons: array[int] = field(default_factory=lambda: array("q"))  # sent, by each of these reports
    made: set[str] = field(default_factory=set)  # kinds of its records, and types of the messages that it sent
    settings: dict[str, str] = field(default_factory=dict)  # those that all nodes need in common, if it recorded them
    movable: set[int] = field(default_factory=set)  # numbers of lines whose time is not their own
    others: set[LifeId] = field(default_factory=set)  # lives of this node that its lines name
    foreign: int = 0  # lines that name them
    stopped: bool = False  # in order
    late: bool = False  # its first records are gone, so that a pause behind its start means nothing
    standing: dict[tuple[object, ...], float] = field(default_factory=dict)  # what has begun and not ended -> when
    moved: Record | None = None  # its latest on attaching to a broker, or leaving one
    stays: list[float] = field(default_factory=list)  # when it attached to a broker and when it left, by turns
    unpaired: Counter[str] = field(default_factory=Counter)  # kinds of PAIRED -> how many lack a beginning or an end
    inconsistent: Counter[str] = field(default_factory=Counter)  # kinds of records whose fields contradict each other
    mistimed: Counter[str] = field(default_factory=Counter)  # kinds of TIMED -> how many have other `seconds`
    words: Counter[str] = field(default_factory=Counter)  # that their field cannot hold
    hopless: int = 0  # deliveries of other nodes' events after no hop: only between a device and its broker
    hops: Counter[tuple[int, bool]] = field(default_factory=Counter)  # of deliveries, and whether they were recovered

    counted: int = 0  # datagrams that its reports say it sent
    numbered: int = 0  # the highest counter of these that is on record
    unreported: int = 0  # the most by which a counter was ahead of the reports
    thinned: bool = False  # its records say that some of them are gone
    thinned_until: float = -math.inf  # s; the end of its last thinned piece
    checked: int = 0  # how many of its `times` lie before its last checksum
    passed_over: int | None = None  # likewise before the first piece that began behind unchecked ones
    altered: list[tuple[float, float]] = field(default_factory=list)  # s; from when to when checksums do not fit

    def check(self, t: float, fits: bool | None) -> None:
        """Take in a checksum of this time (s), or with None the beginning of a piece."""
        if fits is None:
            if self.passed_over is None and self.checked < len(self.times):
                self.passed_over = len(self.times)
            return
        begin = self.times[max(self.checked - 1, 0)] if self.times else t
        if not fits:
            if self.altered and self.altered[-1][1] >= begin:
                begin = self.altered.pop()[0]
            self.altered.append((begin, max(begin, t)))
        self.checked = len(self.times)

    @property
    def lacks_checksums(self) -> bool:
        """Whether more lines are unchecked than a crash leaves. Thinning removes checksums."""
        rest = self.times[self.checked :]
        at_end = bool(rest) and (self.stopped or rest[-1] - rest[0] > 2 * checksum.EVERY)
        return not self.thinned and (at_end or self.passed_over is not None and self.passed_over < len(self.times))

    def pair(self, record: Record) -> None:
        """Count an end of what has not begun, a beginning of what has not ended, and durations that do not fit."""
        kind = record["kind"]
        if (begins := ENDS.get(kind, kind)) in PAIRED:
            names = STANDING[begins]
        elif kind in TURNS and (kind != "exchange_ended" or record["initiator"]):  # only it records the beginning
            begins, names = TURNS[kind][0], TURNS[kind][1:]
        else:
            return
        key = begins, *(record[name] for name in names)
        began = self.standing.get(key)
        if begins == "moved_in":
            self._move(record, began is not None)
        fresh = kind == begins and not (kind == "session_opened" and record["resumed"])
        if (began is None) != fresh:
            self.unpaired[kind] += 1
        elif began is not None and kind in TIMED and abs(record["t"] - began - record["seconds"]) > ROUNDING:
            self.mistimed[kind] += 1
        if kind == begins:
            self.standing[key] = record["t"]
        elif kind != "let_in":
            self.standing.pop(key, None)

    def miss_ends(self, record: Record) -> None:
        """Count what still stands, though it ends before such a record. Before an orderly stop, a device leaves its
        broker and the programs at the control socket leave their node; other clients stay. Only a node without a
        parent repairs or merges."""
        if record["kind"] in AFTER_LOSS:
            self._miss("link_lost", ("link_gained", record["rid"]))
        elif record["kind"] == "tree_state" and record["parent"] is not None:
            for cause in ("repair", "merge"):
                self._miss("repair_ended", ("repair_started", cause))
        elif record["kind"] == "node_stopped" and record["epoch"] == self.name[1]:
            self._miss("moved_out", ("moved_in",))
            for key in list(self.standing):
                if key[0] in ("subscribed", "advertised") and str(key[1]).startswith(PROGRAM):
                    self._miss(f"un{key[0]}", key)

    def _miss(self, end: str, key: tuple[object, ...]) -> None:
        if self.standing.pop(key, None) is not None:
            self.unpaired[end] += 1

    def _move(self, record: Record, attached: bool) -> None:
        """Hold a device's record against the one before: they name one broker and turn, or tell the time between."""
        kind, before, self.moved = record["kind"], self.moved, record
        if len(self.stays) % 2 == (kind == "moved_out"):
            self.stays.append(record["t"])
        if before is None:
            return
        if kind != "moved_in":
            self.unpaired.update([kind] * (attached and any(record[one] != before[one] for one in ("broker", "turn"))))
        elif not attached and (record["away"] is None or abs(record["t"] - before["t"] - record["away"]) > ROUNDING):
            self.mistimed[kind] += 1

    def may_be_silent(self, begin: float, end: float, slack: float) -> bool:
        """Whether it may have had nothing to record between these times (s). A host that neither sends beacons nor is
        attached to a broker has no traffic while it is out of range, and thinning leaves little but the clock."""
        if end > self.thinned_until + slack and (any(self.beacons) or bisect_right(self.stays, begin) % 2):
            return False
        return "clock" not in self.made or end - begin <= CLOCK + 1.0

    @property
    def mispaired(self) -> Counter[str]:
        """`unpaired`, but for what its removed records explain."""
        excused = TURNS if self.thinned or self.late else ()
        return Counter({kind: count for kind, count in self.unpaired.items() if kind not in excused})

    def take(self, record: Record) -> None:
        """Keep what a record shows of the node's settings."""
        if record["kind"] in schema.records():
            self.made.add(record["kind"])
        if record["kind"] == "settings":
            self.settings = {one["key"]: one["value"] for one in record["shared"]}
        if record["kind"] == "datagram_sent":
            self.numbered = max(self.numbered, record["counter"])
        if record["kind"] == "traffic":
            self.counted += record["datagrams_sent"]
            self.unreported = max(self.unreported, self.numbered - self.counted)
            self.reports.append(record["t"])
            self.beacons.append(min(sum(row["messages"] for row in record["sent"] if row["type"] in BEACONS), ID[1]))
            self.made.update(row["type"] for row in record["sent"] if row["type"] in schema.messages())


@dataclass
class Survey:
    """What a file holds, after one look at all of it."""

    node: NodeId
    path: Path
    lives: list[Life] = field(default_factory=list)
    wrong: dict[int, str] = field(default_factory=dict)  # line -> why it is left out
    mixed: dict[LifeId, str] = field(default_factory=dict)  # lives that cannot be told from others
    unknown: Counter[str] = field(default_factory=Counter)  # records of kinds and with fields of another version
    twins: set[NodeId] = field(default_factory=set)  # ids that two running nodes had, its own or another
    lost: int = 0  # records that the node could not write
    nodes: Counter[NodeId] = field(default_factory=Counter)  # whose lines these are
    missing: list[int] = field(default_factory=list)  # pieces between others, or before the file itself
    begun_late: bool = False
    misplaced: list[str] = field(default_factory=list)  # names of pieces whose first line does not fit their number
    covered: list[str] = field(default_factory=list)  # names of unread pieces that a joined one only claims to hold
    doubtful: Counter[str] = field(default_factory=Counter)  # kinds of lines that may be copies, and are kept

    def note(self, number: int, line: Line) -> None:
        """Take in one line."""
        record = line.record
        if record is None:
            self.wrong[number] = line.wrong
            return
        self.nodes[record["node"]] += 1
        if record["node"] != self.node:
            self.wrong[number] = FOREIGN
            return
        kind = record["kind"]
        if kind == "node_started" and not (line.carried and self.lives and self.lives[-1].name[1] == record["epoch"]):
            self.lives.append(Life((self.node, record["epoch"]), number, late=line.carried))
        if not self.lives or self.lives[-1].stopped and kind not in OF_THE_SHELL:
            self.wrong[number] = BEHIND if self.lives else LIFELESS
            return
        self._note(self.lives[-1], number, line, record)

    def check(self, t: float, fits: bool | None) -> None:
        """See `Life.check`."""
        if self.lives:
            self.lives[-1].check(t, fits)

    def _note(self, life: Life, number: int, line: Line, record: Record) -> None:
        kind = record["kind"]
        if line.carried and life.times and record["t"] < life.times[-1]:
            self.wrong[number] = ""  # it stood before, too, and nothing is missing without it
            return
        if kind == "identity_conflict":
            self.twins.add(record["other"])
        if line.unknown:
            self.unknown[kind] += 1
        if kind in OF_THE_SHELL:
            life.movable.add(number)
            life.thinned |= kind in _IN_PLACE
            if kind == "records_thinned":
                life.thinned_until = max(life.thinned_until, record["t"])
            self.lost += record.get("records", 0) if kind == "records_lost" else 0
            return
        life.lines.append(number)
        life.times.append(record["t"])
        life.take(record)
        life.pair(record)
        life.miss_ends(record)
        life.words.update(words.unknown(record))
        if kind == "delivered":
            life.hops[record["hops"], record["recovered"]] += 1
            life.hopless += not (record["hops"] or record["recovered"]) and publisher(record["event"])[0] != self.node
        if contradicts_itself(record):
            life.inconsistent[kind] += 1
        named = (
            publisher(record["event"])
            if kind == "published"
            else (self.node, record["epoch"])
            if kind == "node_stopped"
            else None
        )
        if named is not None and named != life.name:
            life.others.add(named)
            life.foreign += 1
            self.wrong[number] = OTHERS
        life.stopped |= kind == "node_stopped" and named == life.name

    def finish(self) -> None:
        """All lines are in: which stand out of their life's order, and which lives are mixed."""
        known = [life.name for life in self.lives]
        for k, life in enumerate(self.lives):
            odd = disorder(life.times, life.late)
            self.wrong |= {life.lines[i]: DISORDER for i in odd}
            doubtful = len(odd) + life.foreign  # also of a life whose start is on no line
            if doubtful >= MIXED[0] and doubtful >= MIXED[1] * len(life.times):
                for name in {life.name, *(life.others & set(known)), *self._running(k)}:
                    self.mixed[name] = "its file mixes its records with those of another life"
            if known.count(life.name) > 1:
                self.mixed[life.name] = "two lives of its node have this epoch"

    def _running(self, k: int) -> list[LifeId]:
        """The life before this one, unless it had ended."""
        return [self.lives[k - 1].name] if k and not self.lives[k - 1].stopped else []

    def pauses(self, life: Life, usual: float) -> list[tuple[float, float]]:
        """From when to when of a life's clock nothing is on record, though its reports on traffic come more often: also
        behind its start, and before its end in order. `usual`: the `rhythm` for a life too short to have its own."""
        times = [t for line, t in zip(life.lines, life.times, strict=True) if self.wrong.get(line) != DISORDER]
        every = rhythm([life])
        if every == math.inf and times and any(life.beacons):  # without beacons it may have nothing to report
            every = max(usual, median_low(b - a for a, b in pairwise([times[0], *life.reports])))
        most = HOLE * every + 1.0
        return [(a, b) for a, b in pairwise(times) if b - a > most and not life.may_be_silent(a, b, most)]

    def skipped(self, life: Life, usual: float) -> list[tuple[float, float]]:
        """From when to when of a life's clock it lacks reports on traffic, outside its `pauses`. A stall delays a
        report and shifts the rhythm; a lost line leaves the next report on time."""
        if life.thinned or not life.beacons or median(life.beacons) < 2:  # else it may have had nothing to report
            return []
        times = [t for line, t in zip(life.lines, life.times, strict=True) if self.wrong.get(line) != DISORDER]
        marks = [times[0], *sorted(t for t in life.reports if times[0] <= t <= times[-1])]
        every = rhythm([life]) if len(life.reports) > FEW else usual
        if not 0 < every < math.inf or min(b - a for a, b in pairwise([*marks, math.inf])) > 1.5 * every:
            return []  # it has another rhythm
        gaps = [(a, b) for a, b in pairwise(marks) if b - a > 1.5 * every]
        found = [(a, b) for a, b in gaps if abs(math.remainder(b - a, every)) < ON_TIME * every]
        found += [(a, b) for a, b in (*gaps, (marks[-1], times[-1])) if b - a > HOLE * every + 1.0]
        if life.stopped:  # then it reports what is left, and a beacon is due in less than 0.75 intervals
            before, most = (marks[-2], 1.25) if marks[-1] == times[-1] else (marks[-1], 0.75)
            found += [(before, times[-1])] * (times[-1] - before > most * every)
        pauses = self.pauses(life, usual)
        return sorted({(a, b) for a, b in found if not any(a < end and begin < b for begin, end in pauses)})


def rhythm(lives: Iterable[Life]) -> float:
    """The usual time between two reports on traffic (s); inf where there are too few."""
    between = [b - a for life in lives for a, b in pairwise(sorted(life.reports))]
    return median(between) if len(between) >= FEW else math.inf


def survey(path: Path, node: NodeId) -> Survey:
    found, copies = Survey(node, path), Copies[int]()
    for number, line in enumerate(read(path, found.check)):
        found.note(number, line)
        if line.record is not None and line.record["node"] == node and not line.carried:
            copies.add(number, line.record["t"], line.record["kind"], line.text)
    if copied := set(copies.found()):
        found = Survey(node, path)
        for number, line in enumerate(read(path, found.check)):
            found.note(number, Line(None, COPIED) if number in copied else line)
    found.finish()
    found.doubtful = Counter({kind: n for kind, n in copies.doubtful.items() if kind not in FAULTY})
    distinct = distinct_pieces(path)
    held = list(distinct.values())
    numbers = [one[-1] for one in held]
    found.begun_late = bool(held) and held[0].start > 1
    found.missing = [k for a, b in pairwise(held) for k in range(a.stop, b.start)[:MOST_MISSING]]
    last = range(max(numbers, default=0) + 1, _stated_number(path) or 0)  # who copies `*.jsonl` leaves them all behind
    found.missing += last if numbers and len(last) <= MOST_MISSING else last[-1:]  # the oldest may have been removed
    found.misplaced = [piece.name for piece, own in distinct.items() if _stated_number(piece) not in (None, own.start)]
    if numbers and (own := _stated_number(path)) is not None and own < last.start and path.stat().st_size:
        found.misplaced.append(path.name)
    found.covered = list(_covered(path, distinct))
    return found


def _covered(path: Path, distinct: dict[Path, range]) -> Iterator[str]:
    """The names of pieces that are left out for their number, but have records that the joined piece lacks."""

    def lasting(piece: Path) -> set[int]:
        lines = map(_checked, _raw(piece))
        return {hash(line.text) for line in lines if line.record is not None and line.record["kind"] in _LASTING}

    unread = [piece for piece in pieces(path) if piece not in distinct]
    for joined, held in distinct.items():
        if parts := [piece for piece in unread if int(piece.suffix[1:]) in held]:
            has = lasting(joined)
            yield from (part.name for part in parts if not lasting(part) <= has)


def _stated_number(piece: Path) -> int | None:
    """The number of a piece by its own word. None if it begins with a life, as any piece may; 0 if with neither."""
    records = (line.record for line in map(_checked, _raw(piece)) if line.record is not None)
    first = next((record for record in records if record["kind"] not in ("joined", checksum.KIND)), {"kind": ""})
    return int(first["piece"]) if first["kind"] == "continued" else None if first["kind"] == "node_started" else 0


def first_node(path: Path) -> NodeId | None:
    """Whose records a file holds, by its first."""
    return next((line.record["node"] for line in read(path) if line.record is not None), None)
