"""What all contact formats share: collecting contacts, and the comments that declare hosts and duration.

docs/formats/contacts.md describes both.
"""

from __future__ import annotations

import re
from array import array
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise

import numpy as np

from roamcast.mobility.contacts import CONTACT
from roamcast.mobility.io import marks
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.samples import in_order
from roamcast.mobility.io.textfile import MOST_NODES, NotUnderstood, TraceError, natural, read_lines
from roamcast.mobility.io.unread import heading
from roamcast.mobility.io.values import is_number, number, quoted
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import ALWAYS, Trajectory

MOST_RECORDS = 3_000_000
NAME = r"(?!-?\d*\.\d+$)[\w.:-]{1,64}"  # a fraction is more likely a time in the wrong column
ID = r"0|[1-9][0-9]{0,8}"
DECLARES = "# roamcast "
_DECLARES = re.compile(rf"{DECLARES}|(?i:\s*#+\s*roamcast[\s:-]+(?=(?:duration|host|present)\b))")  # however typed
_TIMES = {"t", "ts", "time", "timestamp", "start", "starttime", "begin", "up", "end", "endtime", "stop", "down"}
_LENGTHS = {"duration", "dur", "length"}
_HOSTS = {"id", "node", "host", "user", "device", "peer", "source", "src", "target", "dst"}
_ENDS = {"START": {"start", "starttime", "begin", "up"}, "END": {"end", "endtime", "stop", "down"}}
# a word for a unit of time -> its symbol
_TIME_UNITS = {
    word: symbol
    for symbol, names in {
        "s": "sec second",
        "ms": "msec milli millisec millisecond",
        "us": "\u00b5s \u03bcs usec micro microsec microsecond",
        "ns": "nsec nano nanosec nanosecond",
        "min": "min minute",
        "h": "hr hour",
        "d": "day",
        "frame": "frame tick",
    }.items()
    for word in (symbol, *(name + plural for name in names.split() for plural in ("", "s")))
}
_AGAIN = 3  # lines or pairs that cover a time again; fewer have merely come early or late
_BLOCK = 4  # lines of one host in a row, on average, that are no accident
_ROUNDING = 1e-5  # s
_MANY = 20  # contacts, from which on their times should be more varied than their hosts


def words_of(text: str) -> list[str]:
    """The fields of a line, separated by blanks, commas or semicolons."""
    words = text.split()
    if words and not words[0][0].isdigit() and not words[-1][-1].isdigit() and sum(map(is_number, words)) < 2:
        for separator in ";\t,":
            if is_header(headings := [word.strip() for word in text.split(separator)]):  # they may contain blanks
                return headings
    if len(words) < 3 or words[0][-1] in ",;":  # elsewhere, a comma may be a decimal comma
        separator = ";" if ";" in text else ","
        if separator in text:
            return [word.strip() for word in text.split(separator)]
    return words


def declarations(movement: Movement) -> str:
    """Comments with what contacts do not tell: the duration, all hosts, and when they are present."""
    lines = [f"duration {movement.duration!r}"]
    for name, way in zip(movement.names, movement.trajectories):
        lives = [] if way.always_present else ["present", *map(repr, way.lives.ravel().tolist())]
        lines.append(" ".join(["host", name, *lives]))
    return "".join(f"{DECLARES}{line}\n" for line in lines)


def named(movement: Movement) -> list[tuple[str, str, float, float]]:
    """(host, host, up, down) of each contact of a contact trace, sorted by up."""
    assert movement.links is not None
    return [(movement.names[i], movement.names[j], up, down) for i, j, up, down in movement.links.tolist()]


def misnamed(movement: Movement) -> Iterator[str]:
    """For formats that number their hosts: a note if only some names are numbers."""
    if 0 < len(odd := [name for name in movement.names if not name.isdecimal()]) < len(movement):
        yield f"only some hosts are not numbers ({len(odd)}, the first: {quoted(odd[0])}); their lines may be damaged"


class Sightings:
    """Collects the contacts of one file. All methods raise TraceError, for the line that `rows` yielded last."""

    def __init__(self, source: Source, layout: str) -> None:
        """`layout`: what a line looks like, for messages."""
        self.notes: list[str] = []
        self.line = 0
        self.duration: float | None = None  # s, if the file declares it
        self._path, self._layout, self._unread = source.path, layout, source.unread
        self._unit = SECONDS[source.options.time_unit or "s"]
        self._ids: dict[str, int] = {}
        self._declared: dict[str, Trajectory] = {}
        self._borders: dict[int, list[float]] = {}  # of the declared lives of hosts that come and go
        self._contacts = array("d")  # i, j, up, down, line, i, ...
        self._last = -np.inf
        self._counts = Counter[str]()
        self._firsts: dict[str, int] = {}

    def rows(self, header: bool = False) -> Iterator[list[str]]:
        """The fields of each record. With `header`, the first line may name the columns."""
        columns = self._layout.replace("HOST HOST", "{} {}").replace("TIME", "t")
        usual = heading(*(columns.format(*hosts).split() for hosts in ("ab", "ij"))) if self._unit == 1 else None
        width, headings = len(self._layout.split()[:4]), 0
        tabs: dict[int, bool] = {}  # in a line -> whether the first such line has an empty cell among those read
        for self.line, raw in enumerate(read_lines(self._path, self.notes), 1):
            self._limit(self.line)
            if "#" in raw and (match := _DECLARES.match(raw)):
                self._declare(raw[match.end() :].split())
            elif (text := raw.strip()) and text[0] != "#":
                words = words_of(text)
                if header and is_header(words):
                    self._check_header(words)
                    headings = len(words)
                    self.notes.append(f"line {self.line} is skipped as a header; columns are read as `{self._layout}`")
                else:
                    self.notes += marks.numbered(self.line, words) if header else ()
                    if len(words) == headings + 1 > 1 and words[-1]:
                        self.note("lines have one more field than the header; if it is a row name in front, remove it")
                    if " " in text and text.count("\t") >= width - 1 and _divided(text, words[:width]):
                        self.note("fields between tabs are split at their blanks too, which shifts the columns")
                    if (count := raw.count("\t")) >= width:
                        empty = "" in raw.split("\t", width)[:width]
                        if tabs.setdefault(count, empty) != empty:
                            self.note("an empty field between tabs is passed over, which shifts the columns")
                    yield words
                header = False
            else:
                self._unread.comment(self._path, self.line, text, usual)

    def error(self, problem: str) -> TraceError:
        return TraceError(self._path, self.line, problem)

    def misfit(self) -> NotUnderstood:
        """The error for a line with another layout. It quotes nothing, because the file may not be a trace."""
        return NotUnderstood(self._path, self.line, f"found another kind of line; expected `{self._layout}`")

    def note(self, sentence: str) -> None:
        """Count an oddity of this line; each kind becomes one note."""
        self._counts[sentence] += 1
        self._firsts.setdefault(sentence, self.line)

    def time(self, word: str) -> float:
        """A time in s."""
        time = number(self._path, self.line, word, self._unit)
        self._last = max(self._last, time)
        return time

    def host(self, name: str) -> int:
        """The number that stands for a host in `add`."""
        if name not in self._ids:
            if not re.fullmatch(NAME, name):
                raise self.error(f"found host {quoted(name)}; expected a whole number or a name, in `{self._layout}`")
            if len(self._ids) == MOST_NODES:
                raise self.error(f"found more than {MOST_NODES} hosts; split the trace")
            self._ids[name] = len(self._ids)
        return self._ids[name]

    def add(self, a: int, b: int, up: float, down: float) -> None:
        """A contact from `up` to `down` (s)."""
        if down < up:
            raise self.error(f"found a contact from {up:.15g} s to {down:.15g} s; expected its start, then its end")
        if a == b:
            self.note("contacts of a host with itself are skipped")
        else:
            self._contacts.extend((a, b, up, down, self.line))
            self._limit(len(self._contacts) // 5)

    def movement(self, slot: float = 0.0) -> Movement:
        """The trace. `slot`: s that each record lasts, in a format where records that touch are normal."""
        if not self._contacts and not (self._declared and self.duration is not None):
            raise NotUnderstood(self._path, None, f"found no contact; expected lines of `{self._layout}`")
        others = self._ids.keys() - self._declared.keys()
        # a written file declares all its hosts, which keeps their order
        names = in_order(sorted(self._ids, key=natural) if others else list(self._declared))
        rank = np.argsort([self._ids[name] for name in names])
        table = np.frombuffer(self._contacts).reshape(-1, 5)
        self._check_presence(table)
        i, j, up, down, _ = table.T
        links = np.rec.fromarrays((rank[i.astype(int)], rank[j.astype(int)], up, down), dtype=CONTACT)
        last = float(down.max(initial=self._last))
        lasts = f"from its last record, unless a line `{DECLARES}duration SECONDS` sets it"
        found = Movement.of_contacts(names, links, last if self.duration is None else self.duration, lasts=lasts)
        assert found.links is not None
        notes = self.notes + [f"{what} ({n}, the first: line {self._firsts[what]})" for what, n in self._counts.items()]
        if len(found.links) < len(links) and not slot:
            notes.append(f"contacts of a pair that overlap or touch are merged: {len(links)} become {len(found.links)}")
        notes += _off_slots(down, slot) if slot else ()
        if slot and (slots := _overlapping(links)):
            notes.append(f"slots of a pair overlap ({slots}): the times may be damaged, or the slots shorter; see step")
        if instants := int((found.links.up == found.links.down).sum()):
            notes.append(f"contacts of zero length carry no frame ({instants} of {len(found.links)})")
        if last > found.duration:
            notes.append(f"records go on until {last:.15g} s, past the declared duration of {found.duration:.15g} s")
        if len(times := np.unique(down) if slot else np.union1d(up, down)):  # a slot's start is not in the file
            notes += marks.clock([Trajectory(times, np.zeros((len(times), 2)))], self._unit)
        if self.duration is None:
            notes += marks.endless(times, self._unit)
        if len(up) >= _MANY and len(others) > 2 * (starts := len(np.unique(up))):
            found_here = f"{len(up)} contacts of {len(names)} hosts begin at only {starts} different times"
            notes.append(f"{found_here}; check that the columns are `{self._layout}`")
        notes += [*_joined(table)] or [*_joined_by_host(table)] or _hosts_start_over(table, list(self._ids))
        notes += _strays(table)
        if others:
            notes.append(f"hosts known only from their contacts ({len(others)}) are up throughout")
        ways = [self._declared.get(name, way) for name, way in zip(names, found.trajectories)]
        return found.replace(trajectories=ways, notes=notes)

    def _check_presence(self, table: np.ndarray) -> None:
        """Only at the end, because a declaration may follow its host's contacts."""
        for row in table[np.isin(table[:, :2], list(self._borders)).any(axis=1)]:
            a, b, up, down, line = row.tolist()
            if not (self._present(int(a), up, down) and self._present(int(b), up, down)):
                self.line = int(line)
                self.note("contacts outside a host's declared presence carry no frame while it is absent")

    def _present(self, host: int, up: float, down: float) -> bool:
        borders = self._borders.get(host)
        if borders is None or up == down:
            return True
        at = bisect_right(borders, up)
        return at % 2 == 1 and down <= borders[at]

    def _check_header(self, headings: list[str]) -> None:
        """Refuse a header that contradicts how the columns are read."""
        for title, role in zip(headings[:4], self._layout.split()):
            words = _words(title)
            found = f"found the column {quoted(title)}"
            unit = _unit(words)
            if len(words) > 1 and words[-1] in _TIME_UNITS:
                words.pop()
            if not _fits(words, role):
                raise self.error(f"{found} in the place of {role}; give the columns `{self._layout}`")
            if role != "HOST" and unit and SECONDS.get(unit) != self._unit:
                cure = f'use time_unit = "{unit}"' if unit in SECONDS else "convert its times to s"
                raise self.error(f"{found}; {cure}")

    def _limit(self, records: int) -> None:
        if records > MOST_RECORDS:
            raise self.error(f"found more than {MOST_RECORDS:,} lines or contacts; split the trace")

    def _declare(self, words: list[str]) -> None:
        match words:
            case ["duration", word] if self.duration is None:
                self.duration = number(self._path, self.line, word)
                if self.duration < 0:
                    raise self.error(f"found a duration of {self.duration:g}; expected 0 s or more")
            case ["host", name, *rest] if name not in self._declared and rest[:1] in ([], ["present"]):
                host = self.host(name)
                times = [float(t) if t in ("inf", "-inf") else number(self._path, self.line, t) for t in rest[1:]]
                if len(times) % 2 or times != sorted(times):
                    raise self.error("found unpaired or decreasing times; expected `present FROM UNTIL FROM UNTIL ...`")
                if rest:
                    self._borders[host] = times
                self._declared[name] = Trajectory(np.zeros(1), np.zeros((1, 2)), np.array(times if rest else ALWAYS))
            case _:
                raise self.error("found a repeated or unknown declaration; give `duration SECONDS` or `host NAME` once")


def _overlapping(links: np.recarray) -> int:
    """How many contacts of equal length begin within the one before of their pair, but not with it."""
    low, high = np.minimum(links.i, links.j), np.maximum(links.i, links.j)
    order = np.lexsort((links.up, high, low))
    up, down = links.up[order], links.down[order]
    same = (np.diff(low[order]) == 0) & (np.diff(high[order]) == 0)
    return int((same & (up[:-1] < up[1:]) & (up[1:] < down[:-1] - _ROUNDING)).sum())


def _leading(table: np.ndarray) -> np.ndarray:
    """The starts or the ends of the contacts, whichever are more nearly in order."""
    times: np.ndarray = min(table.T[2:4], key=lambda column: np.count_nonzero(np.diff(column) < 0))
    return times


def _strays(table: np.ndarray) -> Iterator[str]:
    """Single lines whose time is far from its place, among lines in order of time. table: as for `_joined`."""
    times = _leading(table)
    falls = np.flatnonzero(np.diff(times) < 0)
    if not 0 < len(falls) < len(times) / _MANY:
        return
    padded = np.concatenate(([-np.inf], times, [np.inf]))
    high, low = padded[falls] <= times[falls + 1], times[falls] <= padded[falls + 3]  # in order without this line
    ahead = high & (times[falls] > times.take(falls + _MANY, mode="clip"))
    behind = low & (times[falls + 1] < times.take(falls + 1 - _MANY, mode="clip"))
    if (high | low).all() and len(lines := table[np.where(ahead, falls, falls + 1)[ahead | behind], 4]):
        yield (
            f"times are far out of the order that all others keep ({len(lines)}, the first: line {lines[0]:.0f}): "
            "they may be damaged, and count as written"
        )


def _off_slots(ends: np.ndarray, slot: float) -> Iterator[str]:
    """Single times (s) that are no whole number of slots from the times around them, where nearly all are."""
    times = np.unique(ends)
    if len(times) >= _MANY and (least := np.diff(times).min()) >= 2 * slot:
        yield f"times are at least {least:g} s apart, so no two slots of {slot:g} s touch; check step, which is in s"
    off = np.abs((np.diff(times) + slot / 2) % slot - slot / 2) > _ROUNDING
    if len(odd := times[1:-1][off[:-1] & off[1:]]) and off.sum() < len(times) / _MANY:
        yield (
            f"times are off the slots of {slot:g} s that nearly all others keep ({len(odd)}, the first: "
            f"{odd[0]:.15g} s): they may be damaged, and count as written"
        )


def _joined(table: np.ndarray) -> Iterator[str]:
    """Lines in order of time that start over and cover a time again. table: (k, 5), as `Sightings.add` fills it.

    A file in order of hosts or pairs starts over too, but has each pair in only one of its parts, and most of its
    lines share a host with the next.
    """
    times = _leading(table)
    starts = np.flatnonzero(np.diff(times) < 0) + 1
    if not 0 < len(starts) < len(times) / _MANY:
        return
    parts = np.split(np.column_stack((table[:, 0] * MOST_NODES + table[:, 1], times, table[:, [4, 0, 1]])), starts)
    for before, part in pairwise(parts):
        amid = (((a[0, 1] < b[:, 1]) & (b[:, 1] < a[-1, 1])).sum() for a, b in ((before, part), (part, before)))
        if min(amid) >= _AGAIN and (
            np.isin(part[:, 0], before[:, 0]).any() or _mingled(before[:, 3:]) and _mingled(part[:, 3:])
        ):
            yield (
                f"the times start over in line {part[0, 2]:.0f}, from {before[-1, 1]:.15g} to {part[0, 1]:.15g} s: "
                "if several recordings were joined, they are played at once"
            )
            return


def _mingled(pairs: np.ndarray) -> bool:
    """Whether most of these pairs (k, 2) share no host with the next."""
    return bool((pairs[1:, :, None] == pairs[:-1, None, :]).any(axis=(1, 2)).mean() < 0.5)


def _joined_by_host(table: np.ndarray) -> Iterator[str]:
    """Likewise for lines in order of hosts or pairs: a host's second block has its pairs at the same times."""
    block = np.cumsum(np.diff(table[:, 0], prepend=-1) != 0)
    if not 0 < _BLOCK * block.max(initial=0) <= len(table):
        return
    order = np.lexsort((table[:, 1], table[:, 0]))
    starts = np.flatnonzero(np.diff(table[order, 1], prepend=-1).astype(bool) | (np.diff(block[order], prepend=0) != 0))
    first, last = (end.reduceat(table[order, 2], starts) for end in (np.minimum, np.maximum))
    a, b, _, _, line = table[order[starts]].T
    again = line[1:][(np.diff(a) == 0) & (np.diff(b) == 0) & (first[1:] < last[:-1]) & (first[:-1] < last[1:])]
    if len(again) >= _AGAIN:
        yield (
            f"pairs are listed again for the same time ({len(again)}, the first: line {again.min():.0f}): if several "
            "recordings were joined, they are played at once"
        )


def _hosts_start_over(table: np.ndarray, names: list[str]) -> Iterator[str]:
    """Likewise where pairs seldom meet twice: a sorted column of hosts starts over, with the same hosts and times."""
    if len(table) <= _MANY:
        return
    ranks = [np.argsort(sorted(range(len(names)), key=keys.__getitem__)) for keys in (names, [*map(natural, names)])]
    columns = table[:, :2].T.astype(int)
    if any(np.count_nonzero(np.diff(hosts)) < len(np.unique(hosts)) for hosts in columns):  # one block for each host
        return
    starts = min((np.flatnonzero(np.diff(rank[hosts]) < 0) + 1 for rank in ranks for hosts in columns), key=len)
    if len(starts) >= len(table) / _MANY:
        return
    for before, part in pairwise(np.split(table, starts)):
        shared = [len(np.intersect1d(before[:, k], part[:, k])) for k in (0, 1)]
        both = ((before, part), (part, before))
        amid = [((a[:, k].min() < b[:, k]) & (b[:, k] < a[:, k].max())).sum() for a, b in both for k in (2, 3)]
        if min(shared + amid) >= _AGAIN:
            yield (
                f"the hosts start over in line {part[0, 4]:.0f}, and cover the same time again: if several recordings "
                "were joined, they are played at once"
            )
            return


def _divided(text: str, words: list[str]) -> bool:
    """Whether tabs alone separate enough fields, and others than `words`."""
    fields = [field.strip() for field in text.split("\t") if field.strip()][: len(words)]
    return len(fields) == len(words) and any(" " in field for field in fields)


def is_header(words: list[str]) -> bool:
    """Whether fields are the names of columns."""
    return len(words) >= 3 and all(re.match(r'"?[A-Za-z]', word) for word in words)


def _fits(words: list[str], role: str) -> bool:
    """Whether the words of a heading may stand for the role of its column."""
    if role == "HOST":
        return not _TIMES.issuperset(words)
    named = {end for end, own in _ENDS.items() if own.intersection(words)}
    contrary = role in _ENDS and named and role not in named
    return _LENGTHS.isdisjoint(words) and not contrary and not (words and _HOSTS.issuperset(words))


def _words(heading: str) -> list[str]:
    """In lower case. Capitals begin words, as in `startTime`, but not within a unit, as in `mSec`."""
    words: list[str] = []
    heading = re.sub(r"(?i)(start|begin|end|stop|time|duration)([mun]s(?:ec)?)\b", r"\1 \2", heading)
    for run in re.findall("[A-Za-z]+", re.sub("[\u00b5\u03bc]", " u", heading)):
        words += [run] if run.lower() in _TIME_UNITS else re.findall("[A-Z]?[a-z]+|[A-Z]+(?![a-z])", run)
    if len(words) > 2 and "".join(words[-2:]).lower() in _TIME_UNITS:
        words[-2:] = ["".join(words[-2:])]
    return [word.lower() for word in words]


def _unit(words: list[str]) -> str | None:
    """The unit among the words of a heading. Short ones count only after a name (not in `min_time`), and the day of
    `time_of_day` is none."""
    for before, word in zip(["", *words], words):
        if word in _TIME_UNITS and before != "of" and (before or word not in ("s", "h", "d", "min")):
            return _TIME_UNITS[word]
    return None
