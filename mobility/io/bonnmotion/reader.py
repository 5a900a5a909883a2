"""BonnMotion's .movements files: one line of `t x y` (or `t x y z`) waypoints per node.

The .params file next to it has the trace's duration and number of nodes. A 3D file says so in a line "#3D" or
by J=3D in its .params. The DisasterArea model writes another dialect, one number per line: `t x y status`, with
a new node wherever t decreases; status 2 = leaves, 1 = is back, 0 = no change. That dialect has no
heights, so our own comment PRESENT can state when the next node exists.

Any table of numbers could be such a file. So an ambiguous file is refused until the scenario says which
reading is right, and a file that looks like another format is refused unless .params give the right number of
nodes. Remaining doubts become notes (doubts.py).
"""

from __future__ import annotations

import math
import re
from array import array
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility import tail
from roamcast.mobility.io import lookalikes, marks
from roamcast.mobility.io.area import outside, too_fast
from roamcast.mobility.io.bonnmotion import doubts, params
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.textfile import (
    FARTHEST,
    MOST_NODES,
    NotUnderstood,
    TraceError,
    companion,
    read_lines,
)
from roamcast.mobility.io.unread import Unread, heading
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

LEAVES, RETURNS = 2.0, 1.0
PRESENT = "#roamcast-present"
_PRESENT = re.compile(r"\s*#+\s*roamcast[-_\s]+present", re.IGNORECASE)  # however it is typed
_NOTHING = np.empty(0)
_AT_ONCE = 1 << 20  # characters of a line that are split at once; more would take memory with their words
_DIMENSIONS = re.compile(r"\s*#\s*([23])\s*D\b", re.IGNORECASE)
_NAMED = re.compile(r"\s*#+\s*(node|host|id|vehicle|user|person|device)\b\W*(\d{1,9})\b(?!\.\d)", re.IGNORECASE)
_HEADING = heading("txy", "txyz", ("t", "x", "y", "status"))
_KEYS = ("duration", "nn", "j", "x", "y", "z")  # that are read of a .params file
_AFTER = 1.0  # s; GPXImport's tracks end so much after their duration
_FIRST = 40  # lines by which a table of another format is told


@dataclass(slots=True)
class _Lines:
    """What a file holds, before it is known what its numbers mean."""

    rows: list[np.ndarray] = field(default_factory=list)  # the numbers of a line each
    numbers: list[int] = field(default_factory=list)  # of those lines in the file
    first: list[list[str]] = field(default_factory=list)  # the words of the first of them
    singles: array[float] = field(default_factory=lambda: array("d"))  # of a file of one number a line
    at: array[int] = field(default_factory=lambda: array("q"))  # their lines in the file
    falls: int = 0  # of their times, each of which begins a node
    dimensions: set[int] = field(default_factory=set)  # that comments tell
    doubts: list[str] = field(default_factory=list)  # sentences of the reader of lines
    heading: tuple[int, str] | None = None  # the first comment that may name the columns, with its line
    # how many numbers stood alone before a line that may part nodes -> its line
    breaks: dict[int, int] = field(default_factory=dict)
    blank: list[int] = field(default_factory=list)  # lines without a word between those of nodes
    lives: dict[int, np.ndarray] = field(default_factory=dict)  # by the line of their PRESENT comment


@dataclass(frozen=True, slots=True)
class _Parameters:
    """What the .params beside a trace says; None for what it does not."""

    path: Path
    duration: float | None = None
    nodes: int | None = None
    dimensions: int | None = None
    area: tuple[float | None, ...] = (None, None, None)  # m: x, y and z
    idle: bool = False  # the file is there, and holds nothing of this
    doubts: tuple[str, ...] = ()  # sentences about lines that say nothing
    generated: bool = False  # it names a model, as BonnMotion's own do
    fastest: float | None = None  # m/s that this model allows


def read(path: Path, options: Options, unread: Unread) -> Movement:
    """Nodes are named by their line's number among nodes, from "0". Raises TraceError."""
    lines, dimensions = _take(path, unread), options.dimensions
    parameters = _parameters(path, unread)
    told = _told_dimensions(path, lines, parameters, dimensions)
    notes = list(lines.doubts)
    if 0 < len(lines.singles) < 4:  # too few for the dialect of one number a line
        _node(path, lines.at[0], np.array(lines.singles[:1]), 3)
    if lines.singles:
        trajectories = _from_singles(path, lines, parameters, told, notes)
    elif lines.rows:
        trajectories = _from_rows(path, lines, parameters, 1 + (told or _only_reading(path, lines)), notes)
        if dimensions == 3 and not lines.dimensions and not parameters.dimensions:  # the file itself does not say so
            notes += _statuses(trajectories)
    else:
        raise NotUnderstood(path, None, "found no node; expected a line of `t x y ...` for each node")
    if lines.heading:
        columns = ("t", "x", "y", "status") if lines.singles else "txyz"[: 1 + trajectories[0].points.shape[1]]
        unread.comment(path, *lines.heading, heading(columns))
    if parameters.nodes not in (None, len(trajectories)):
        raise TraceError(
            path,
            None,
            f"found {len(trajectories)} nodes, but nn={parameters.nodes} in "
            f"{parameters.path.name} next to it; "
            "use files from one BonnMotion run",
        )
    last = max(t.times[-1] for t in trajectories)
    notes += [*marks.nowhere(trajectories), *marks.places(trajectories), *marks.clock(trajectories)]
    if options.absent != "down":
        notes += _partial(trajectories, last if parameters.duration is None else -math.inf)
    notes += _beside(trajectories, parameters)
    names = [str(k) for k in range(len(trajectories))]
    if parameters.duration is not None:  # otherwise a host that ends early has its note
        notes += tail.cut_off(names, trajectories, parameters.duration)
    if parameters.duration is None:
        return Movement(
            names,
            trajectories,
            last,
            notes,
            f"from its last waypoint; a line duration=SECONDS in {parameters.path.name} next to it declares more",
        )
    return Movement(names, trajectories, parameters.duration, notes, f"from duration= in {parameters.path.name}")


def _from_singles(
    path: Path, lines: _Lines, parameters: _Parameters, told: int | None, notes: list[str]
) -> list[Trajectory]:
    """The nodes of a file with one number a line, and notes on them. Raises TraceError."""
    if told == 3:
        raise TraceError(path, None, "found one number per line (DisasterArea) in 3D; expected 2D, `t x y status`")
    nodes = _disaster_area(path, lines, parameters)
    trajectories = [Trajectory(node[:, 0], node[:, 1:3], _lives(node)) for node in nodes]
    notes.append(
        "one number per line is read as DisasterArea's dialect, `t x y status`, with a new node wherever t decreases"
    )
    notes += _there_already(nodes)
    if parameters.nodes is None:
        notes += [*_unparted(lines, nodes), *doubts.order(trajectories)]
    return trajectories


def _from_rows(path: Path, lines: _Lines, parameters: _Parameters, width: int, notes: list[str]) -> list[Trajectory]:
    """The nodes of a file with a line a node, `width` numbers a waypoint, and notes on them. Raises TraceError."""
    if parameters.nodes is None and all(len(row) % width == 0 for row in lines.rows):
        _refuse_tables(path, lines, parameters)
    trajectories = _nodes(path, lines, width)
    if width == 4:
        notes += [*marks.heights(trajectories), *marks.other_heights(trajectories)]
    if parameters.nodes is None:
        notes += _blank(lines)
        notes += doubts.names(trajectories, lines.numbers[0])
        notes += [
            *doubts.header(trajectories, lines.numbers[0]),
            *doubts.counting(trajectories),
            *doubts.contacts(trajectories),
        ]
        notes += doubts.order(trajectories)
    return trajectories


def _blank(lines: _Lines) -> Iterator[str]:
    """Lines that may stand for nodes without waypoints: those after them have other numbers then."""
    if lines.blank:
        yield (
            f"{len(lines.blank)} blank line{'s' if len(lines.blank) > 1 else ''} between those of nodes (line "
            f"{lines.blank[0]}) {'are' if len(lines.blank) > 1 else 'is'} ignored and not counted as a host"
        )


def _unparted(lines: _Lines, nodes: list[np.ndarray]) -> Iterator[str]:
    """Blank lines and comments that may part nodes of DisasterArea's dialect, where no time falls."""
    begins = {0, *np.cumsum([node.size for node in nodes]).tolist()}
    if idle := [line for count, line in lines.breaks.items() if count not in begins]:
        yield (
            f"found a blank line or a node's comment where no time decreases (line {idle[0]}, {len(idle)} in all): "
            "no new node begins there"
        )


def _statuses(trajectories: list[Trajectory]) -> Iterator[str]:
    """Heights that may be DisasterArea's statuses, four numbers a waypoint."""
    heights = [t.points[:, 2] for t in trajectories]
    if any(z.any() for z in heights) and all(np.isin(z, (0.0, RETURNS, LEAVES)).all() for z in heights):
        yield (
            "all heights are 0, 1 or 2, like a status (DisasterArea, `t x y status`): they are read as z in m; "
            "write one number per line if they are statuses"
        )


def _partial(trajectories: list[Trajectory], last: float) -> Iterator[str]:
    """Hosts whose waypoints do not cover the time of the others'.

    Where BonnMotion itself declares a duration, hosts that pause at its end lack a last waypoint as a rule.
    """
    first = min(t.times[0] for t in trajectories)
    late = [(t.times[0], k) for k, t in enumerate(trajectories) if t.times[0] > first and t.always_present]
    if late:
        yield (
            f"{len(late)} of {len(trajectories)} hosts {'begin' if len(late) > 1 else 'begins'} later than the "
            f"first (host {min(late)[1]} at {min(late)[0]:.15g} s): until then a host stays at its first place"
        )
    early = [
        (t.times[-1], k)
        for k, t in enumerate(trajectories)
        if t.times[-1] < last and t.always_present and (t.points != t.points[0]).any()
    ]
    if early:
        yield (
            f"{len(early)} of {len(trajectories)} hosts {'end' if len(early) > 1 else 'ends'} before the last (host "
            f"{min(early)[1]} at {min(early)[0]:.15g} s): from then on a host stays at its last place"
        )


def _beside(trajectories: list[Trajectory], parameters: _Parameters) -> Iterator[str]:
    """Parameters that may be those of another run."""
    if parameters.idle:
        yield f"{parameters.path.name} next to it is ignored, because it has no line nn=, duration= or J="
    yield from parameters.doubts
    if parameters.generated:  # by hand, a longer duration is meant
        yield from tail.unfilled(trajectories, parameters.duration)
    yield from too_fast(trajectories, parameters.fastest, f"{parameters.path.name} next to it")
    last = max(float(t.times[-1]) for t in trajectories)
    if parameters.duration is not None and last > parameters.duration + _AFTER:
        yield (
            f"the last waypoint is at {last:.15g} s, but {parameters.path.name} next to it says "
            f"duration={parameters.duration:.15g}; check that "
            "both are from one run"
        )
    for axis, (name, most) in enumerate(zip("xyz", parameters.area)):
        if most is not None:
            says = f"{parameters.path.name} next to it says {name}={most:.15g}; check that both are from one run"
            yield from outside(trajectories, axis, most, says)


def _take(path: Path, unread: Unread) -> _Lines:
    lines = _Lines()
    blank: list[int] = []  # since the last line of a node
    for number, line in enumerate(read_lines(path, lines.doubts), 1):
        if not line or line.isspace():
            blank.append(number)
            lines.breaks[len(lines.singles)] = number
            continue
        if match := _PRESENT.match(line):
            if len(lines.lives) == MOST_NODES:
                raise TraceError(path, number, f"found more than {MOST_NODES} nodes; give at most that many")
            lines.lives[number] = _presence(path, number, line[match.end() :])
            continue
        if line.lstrip().startswith("#"):
            if not _take_comment(lines, number, line):
                unread.comment(path, number, line)
            continue
        if not lines.rows and len(line) < 64 and len(line.split(None, 1)) == 1 and is_number(line.strip()):
            value = float(line.strip())
            if abs(value) <= FARTHEST:  # nor nan; else as below, which tells it
                if lines.singles and len(lines.singles) % 4 == 0:
                    lines.falls += value < lines.singles[-4]
                lines.singles.append(value)
                lines.at.append(number)
                continue
        values = _floats(path, number, line)
        if lines.singles:
            raise NotUnderstood(
                path, number, f"found {len(values)} numbers in a line; expected one, as in the lines before"
            )
        if len(lines.rows) == MOST_NODES:
            raise TraceError(path, number, f"found more than {MOST_NODES} nodes; give at most that many")
        if len(lines.first) < _FIRST:
            lines.first.append(line[:4096].split())
        if lines.rows:
            lines.blank += blank
        blank.clear()
        lines.rows.append(values)
        lines.numbers.append(number)
    if stray := lines.lives.keys() - {number - 1 for number in lines.numbers}:
        raise TraceError(path, min(stray), f"found {PRESENT} without waypoints in the next line; move or remove it")
    return lines


def _presence(path: Path, number: int, text: str) -> np.ndarray:
    """The times of a PRESENT comment. Only the first and the last may be infinite."""
    before = [-math.inf] if text.startswith(" -inf ") else []
    after = [math.inf] if (text := text.rstrip()).endswith(" inf") else []
    finite = _floats(path, number, text.removesuffix(" inf").removeprefix(" -inf" if before else ""))
    times = np.concatenate((before, finite, after))
    if len(times) % 2 or (times[1:] < times[:-1]).any():
        raise TraceError(path, number, f"found unpaired or decreasing times after {PRESENT}; expected `from until ...`")
    return times


def _take_comment(lines: _Lines, number: int, line: str) -> bool:
    """Take what a comment says of the nodes. Returns whether that is all it says."""
    if match := _DIMENSIONS.match(line):
        lines.dimensions.add(int(match[1]))
    elif match := _NAMED.match(line):
        if lines.singles:
            lines.breaks[len(lines.singles)] = number
        if int(match[2]) != (lines.falls + 1 if lines.singles else len(lines.rows)):
            return False
    elif not lines.heading and _HEADING.fullmatch(line.strip("# \t")):
        lines.heading = number, line
        return True
    return bool(match and not line[match.end() :].strip(": \t"))


def _told_dimensions(path: Path, lines: _Lines, parameters: _Parameters, option: int | None) -> int | None:
    """2 or 3, as the file, its .params or the caller say; None where nobody does."""
    said = [(f"#{found}D", found) for found in sorted(lines.dimensions)]
    if parameters.dimensions:
        said.append((f"J={parameters.dimensions}D in {parameters.path.name}", parameters.dimensions))
    if option == 3 or option and not said:  # a file that says 3D is read so, and its heights are dropped later
        said.append((f"dimensions = {option} in the scenario", option))
    for what, found in said[1:]:
        if found != said[0][1]:
            raise TraceError(path, None, f"found {said[0][0]} and {what}; keep one of them")
    return said[0][1] if said else None


def _only_reading(path: Path, lines: _Lines) -> int:
    """2 or 3 for a file that does not say it; TraceError if it may be either."""
    fits = {d: all(_fits(row, 1 + d) for row in lines.rows) for d in (2, 3)}
    if fits[2] and fits[3]:
        raise TraceError(
            path,
            None,
            "could be 2D (`t x y`) or 3D (`t x y z`), and nothing says which; "
            'give dimensions = 2 or 3, or a first line "#2D" or "#3D"',
        )
    return 2


def _fits(values: np.ndarray, width: int) -> bool:
    return len(values) % width == 0 and not (values[width::width] < values[:-width:width]).any()


def _refuse_tables(path: Path, lines: _Lines, parameters: _Parameters) -> None:
    """Tables of another format whose lines would each become a host."""
    if found := lookalikes.columns(lines.first, {float(row[0]) for row in lines.rows}):
        raise TraceError(
            path,
            None,
            f"looks like {found[0]}; {found[1]}. If it is BonnMotion, put its number of nodes, nn={len(lines.rows)}, "
            f"into {parameters.path.name} next to it",
        )


def _nodes(path: Path, lines: _Lines, width: int) -> list[Trajectory]:
    trajectories = []
    for k, number in enumerate(lines.numbers):
        way, lives = _node(path, number, lines.rows[k], width), lines.lives.get(number - 1)
        trajectories.append(way if lives is None else Trajectory(way.times, way.points, lives))
        lines.rows[k] = _NOTHING  # a trajectory holds copies
    return trajectories


def _node(path: Path, number: int, values: np.ndarray, width: int) -> Trajectory:
    if len(values) % width:
        hint = ""
        if len(values) % (7 - width) == 0:
            hint = (
                ' (if it is 3D, give a first line "#3D" or dimensions = 3)'
                if width == 3
                else " (if it is 2D, give dimensions = 2)"
            )
        raise NotUnderstood(
            path,
            number,
            f"found {len(values)} numbers; expected a multiple of {width}, "
            f"`t x y{' z' * (width - 3)}` for each waypoint{hint}",
        )
    table = values.reshape(-1, width)
    falls = np.flatnonzero(np.diff(table[:, 0]) < 0)
    if len(falls):
        before, after = table[falls[0], 0], table[falls[0] + 1, 0]
        raise NotUnderstood(path, number, f"found time {after:g} after {before:g}; expected times that never decrease")
    return Trajectory(table[:, 0], table[:, 1:])


def _floats(path: Path, number: int, line: str) -> np.ndarray:
    plain = line.isascii() and "_" not in line  # float() takes 1_000 and digits of all scripts
    try:
        if not plain:
            raise ValueError
        if len(line) > _AT_ONCE:
            values = np.fromiter((float(word[0]) for word in re.finditer(r"\S+", line)), dtype=np.float64)
        else:
            words = line.split()
            values = np.fromiter(map(float, words), dtype=np.float64, count=len(words))
    except ValueError:
        raise NotUnderstood(path, number, f"found {_wrong_word(line)}; expected numbers") from None
    if not np.isfinite(values).all():
        wrong = line.split()[int(np.flatnonzero(~np.isfinite(values))[0])]
        raise NotUnderstood(path, number, f'found "{wrong[:40]}"; expected a finite number')
    if len(values) and max(values.max(), -values.min()) > FARTHEST:
        wrong = line.split()[int(np.argmax(np.abs(values)))]
        raise NotUnderstood(path, number, f'found "{wrong[:40]}"; expected a number within +-{FARTHEST:g}')
    return values


def _wrong_word(line: str) -> str:
    """The first word that is no number; quoted only in a line that otherwise is one of numbers.

    A name may lead to a file that is no trace and nobody's business.
    """
    words = line[:4096].split()
    wrong = [word for word in words if not is_number(word)]
    if not wrong:
        return "a character that is not ASCII"
    return f'"{wrong[0][:40]}"' if 2 * len(wrong) < len(words) else "words"


def _disaster_area(path: Path, lines: _Lines, parameters: _Parameters) -> list[np.ndarray]:
    """The waypoints of each node, (k, 4): t, x, y, status."""
    values = np.frombuffer(lines.singles, dtype=np.float64)
    if len(values) % 4:
        raise NotUnderstood(
            path,
            lines.at[-1],
            f"found {len(values)} numbers, one per line; expected a multiple of 4, `t x y status` (DisasterArea)",
        )
    table = values.reshape(-1, 4)
    strange = np.flatnonzero(~np.isin(table[:, 3], (0.0, RETURNS, LEAVES)))
    if len(strange):
        row = int(strange[0])
        raise NotUnderstood(
            path, lines.at[4 * row + 3], f"found status {table[row, 3]:g}; expected 0, 1 or 2 (DisasterArea)"
        )
    at_once = np.flatnonzero((np.diff(table[:, 0]) == 0) & (np.diff(table[:, 1:3], axis=0) != 0).any(axis=1))
    if len(at_once) and parameters.nodes is None:
        raise TraceError(
            path,
            lines.at[4 * int(at_once[0]) + 4],
            f"found a second place at {table[at_once[0], 0]:g} s: either the node jumps, or "
            f"the next node begins; put the number of nodes, nn=, into {parameters.path.name} next to it",
        )
    borders = np.flatnonzero(np.diff(table[:, 0]) < 0) + 1
    if len(borders) >= MOST_NODES:
        raise TraceError(path, None, f"found more than {MOST_NODES} nodes; give at most that many")
    return np.split(table, borders)


def _lives(node: np.ndarray) -> np.ndarray:
    """When a node is there: until it first leaves, or from when it first is back."""
    lives: list[tuple[float, float]] = []
    since: float | None = None if _comes(node) else -math.inf
    for t, status in zip(node[:, 0], node[:, 3]):
        if status == LEAVES and since is not None:
            if t > max(since, _outset(node)):  # else it is not there from the outset
                lives.append((since, t))
            since = None
        elif status == RETURNS and since is None:
            since = t
    return np.array(lives if since is None else [*lives, (since, math.inf)]).reshape(-1, 2)


def _outset(node: np.ndarray) -> float:
    return min(0.0, float(node[0, 0]))


def _comes(node: np.ndarray) -> bool:
    """Whether the first thing told of a node is that it is back after the begin: until then it is not there."""
    return bool(node[0, 3] == RETURNS and node[0, 0] > 0)


def _there_already(nodes: list[np.ndarray]) -> Iterator[str]:
    """Hosts that are back without having left, which says nothing; a line may be missing."""
    idle: list[tuple[float, int]] = []  # s, host
    for host, node in enumerate(nodes):
        changes = node[(node[:, 3] != 0) & (node[:, 0] > _outset(node))]
        there = not (_comes(node) or node[0, 0] <= 0 and node[0, 3] == LEAVES)
        for t, status in changes[:, [0, 3]].tolist():
            if there and status == RETURNS:
                idle.append((t, host))
            there = status == RETURNS
    if idle:
        yield (
            f"found status 1 (is back) of a host that had not left, {len(idle)} in all (the first: host "
            f"{min(idle)[1]} at {min(idle)[0]:.15g} s): the host is present throughout"
        )


def _parameters(path: Path, unread: Unread) -> _Parameters:
    """What the key=value lines of the .params file beside the trace say of its length and its nodes."""
    beside = companion(path, ".params", ".movements")
    found: dict[str, str] = {}
    strange: list[int] = []  # lines
    others: dict[str, int] = {}  # key -> line
    settings: dict[str, str] = {}  # the same keys -> value
    if beside.is_file():
        for number, line in enumerate(read_lines(beside), 1):
            key, equals, value = (part.strip() for part in line.partition("="))
            key = key.lower()
            if key.startswith("#"):
                unread.comment(beside, number, line)
            elif line.strip() and not (equals and re.fullmatch(r"[^\s:]+", key)):
                strange.append(number)
            elif key in _KEYS and found.setdefault(key, value) != value:
                raise TraceError(beside, number, f"found {key} a second time, with another value; keep one of them")
            elif key and key not in _KEYS:
                others.setdefault(key, number)
                settings[key] = value
    for key, number in others.items() if found else ():
        if key != "crs" and not ("model" in others and params.SETTING.fullmatch(key)):
            unread.add(beside, number, "key", key)
    idle = beside.is_file() and not found
    doubts = [
        f"{key}={found[key][:40]} in {beside.name} next to it is not a length in m, so places are not compared with it"
        for key in "xyz"
        if key in found and _side(found[key]) is None and not (key == "z" and found[key] in ("0", "0.0"))
    ]
    doubts += params.doubts(beside.name, settings)
    doubts += params.missing(beside.name, {*found, *others})
    if strange and not idle:
        doubts.append(
            f"{len(strange)} {'lines' if len(strange) > 1 else 'line'} of {beside.name} next to it (line "
            f"{strange[0]}) {'are' if len(strange) > 1 else 'is'} ignored; expected key=value"
        )
    return _Parameters(
        beside,
        _declared_duration(beside, found.get("duration")),
        _declared_nodes(beside, found.get("nn")),
        _declared_dimensions(beside, found.get("j")),
        tuple(_side(found.get(key)) for key in "xyz"),
        idle,
        tuple(doubts),
        "model" in others,
        _side(settings.get("maxspeed")) if settings.get("model") in params.WITHIN_MAXSPEED else None,
    )


def _side(text: str | None) -> float | None:
    """A side of the area; only compared with, so what is no number says nothing."""
    return float(text) if text is not None and is_number(text) and 0 < float(text) <= FARTHEST else None


def _declared_duration(beside: Path, text: str | None) -> float | None:
    if text is None:
        return None
    if not is_number(text) or not 0 <= float(text) <= FARTHEST:
        raise TraceError(beside, None, f"found duration={text[:40]}; expected a number of seconds")
    return float(text)


def _declared_nodes(beside: Path, text: str | None) -> int | None:
    if text is None:
        return None
    if not re.fullmatch(r"[0-9]{1,12}", text):
        raise TraceError(beside, None, f"found nn={text[:40]}; expected the number of nodes")
    return int(text)


def _declared_dimensions(beside: Path, text: str | None) -> int | None:
    if text is None:
        return None
    match = re.fullmatch(r"([23])\s*D", text, re.IGNORECASE)
    if not match:
        raise TraceError(beside, None, f"found J={text[:40]}; expected 2D or 3D")
    return int(match[1])
