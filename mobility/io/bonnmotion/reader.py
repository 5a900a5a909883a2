"""BonnMotion's .movements files: one line of `t x y` (or `t x y z`) waypoints per node.

The .params file next to it has the trace's duration and number of nodes. A 3D file says so in a line "#3D" or
by J=3D in its .params. The DisasterArea model writes another dialect, one number per line: `t x y status`, with
a new node wherever t decreases; status 2 = leaves, 1 = is back, 0 = no change. That dialect has no
heights, so our own comment PRESENT can state when the next node exists.

Any table of numbers could be such a file. So an ambiguous file is refused until the scenario says which
reading is right, and a file that looks like another format is refused unless .params give the right number of
nodes.
"""

import math
import re
from array import array
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from roamcast.mobility import extent
from roamcast.mobility.io import lookalikes
from roamcast.mobility.io.base import HEAD_LINES, Source
from roamcast.mobility.io.bonnmotion import params
from roamcast.mobility.io.textfile import (
    MAX_HOSTS,
    MAX_MAGNITUDE,
    FormatMismatch,
    TraceError,
    read_lines,
)
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

LEAVES = 2.0
RETURNS = 1.0
PRESENT = "#roamcast-present"
_PRESENT = re.compile(r"\s*#+\s*roamcast[-_\s]+present", re.IGNORECASE)
_EMPTY = np.empty(0)
_MAX_SPLIT = 1 << 20  # characters; longer lines are parsed word by word to save memory
_DIMENSIONS = re.compile(r"\s*#\s*([23])\s*D\b", re.IGNORECASE)


@dataclass(slots=True)
class _Lines:
    """The numbers and comments of a file, before its dialect and dimensions are known."""

    rows: list[np.ndarray] = field(default_factory=list)  # one per node
    row_lines: list[int] = field(default_factory=list)
    head: list[list[str]] = field(default_factory=list)  # the words of the first rows
    singles: array[float] = field(default_factory=lambda: array("d"))  # DisasterArea: one number per line
    single_lines: array[int] = field(default_factory=lambda: array("q"))
    dimensions: set[int] = field(default_factory=set)  # from comments
    presence: dict[int, np.ndarray] = field(default_factory=dict)  # by the line of their PRESENT comment


def read(source: Source) -> Movement:
    """Read a trace, and name its hosts "0", "1", ... in file order. Raises TraceError."""
    path = source.path
    lines = _scan(path)
    parameters = params.read(source)
    dimensions = _declared_dimensions(path, lines, parameters, source.options.dimensions)
    if lines.singles:
        if dimensions == 3:
            raise TraceError(path, None, "found one number per line (DisasterArea) in 3D; expected 2D, `t x y status`")
        nodes = _split_disaster_area(path, lines, parameters)
        trajectories = [Trajectory(node[:, 0], node[:, 1:3], _presence_from_status(node)) for node in nodes]
    elif lines.rows:
        width = 1 + (dimensions or _default_dimensions(path, lines))
        if parameters.nodes is None and all(len(row) % width == 0 for row in lines.rows):
            _refuse_tables(path, lines, parameters)
        trajectories = _build_trajectories(path, lines, width)
    else:
        raise FormatMismatch(path, None, "found no node; expected a line of `t x y ...` for each node")
    if parameters.nodes not in (None, len(trajectories)):
        found = f"found {len(trajectories)} nodes, but nn={parameters.nodes} in {parameters.path.name} next to it"
        raise TraceError(path, None, f"{found}; use files from one BonnMotion run")
    names = [str(k) for k in range(len(trajectories))]
    params_name = parameters.path.name
    if parameters.duration is not None:
        return Movement(names, trajectories, parameters.duration, duration_source=f"from duration= in {params_name}")
    duration = max(trajectory.times[-1] for trajectory in trajectories)
    duration_source = f"from its last waypoint; a line duration=SECONDS in {params_name} next to it declares more"
    return extent.infer(Movement(names, trajectories, duration, duration_source=duration_source))


def _scan(path: Path) -> _Lines:
    lines = _Lines()
    for number, line in enumerate(read_lines(path), 1):
        if not line or line.isspace():
            continue
        if match := _PRESENT.match(line):
            if len(lines.presence) == MAX_HOSTS:
                raise TraceError(path, number, f"found more than {MAX_HOSTS} nodes; give at most that many")
            lines.presence[number] = _parse_presence(path, number, line[match.end() :])
            continue
        if line.lstrip().startswith("#"):
            if match := _DIMENSIONS.match(line):
                lines.dimensions.add(int(match[1]))
            continue
        if not lines.rows and len(line) < 64 and len(line.split(None, 1)) == 1 and is_number(line.strip()):
            value = float(line.strip())
            if abs(value) <= MAX_MAGNITUDE:  # other values are refused below
                lines.singles.append(value)
                lines.single_lines.append(number)
                continue
        values = _parse_floats(path, number, line)
        if lines.singles:
            raise FormatMismatch(
                path, number, f"found {len(values)} numbers in a line; expected one, as in the lines before"
            )
        if len(lines.rows) == MAX_HOSTS:
            raise TraceError(path, number, f"found more than {MAX_HOSTS} nodes; give at most that many")
        if len(lines.head) < HEAD_LINES:
            lines.head.append(line[:4096].split())
        lines.rows.append(values)
        lines.row_lines.append(number)
    if stray := lines.presence.keys() - {number - 1 for number in lines.row_lines}:
        raise TraceError(path, min(stray), f"found {PRESENT} without waypoints in the next line; move or remove it")
    return lines


def _parse_presence(path: Path, number: int, text: str) -> np.ndarray:
    """Return the times of a PRESENT comment. Only the first and the last may be infinite."""
    before = [-math.inf] if text.startswith(" -inf ") else []
    after = [math.inf] if (text := text.rstrip()).endswith(" inf") else []
    finite = _parse_floats(path, number, text.removesuffix(" inf").removeprefix(" -inf" if before else ""))
    times = np.concatenate((before, finite, after))
    if len(times) % 2 or (times[1:] < times[:-1]).any():
        raise TraceError(path, number, f"found unpaired or decreasing times after {PRESENT}; expected `from until ...`")
    return times


def _declared_dimensions(path: Path, lines: _Lines, parameters: params.Parameters, option: int | None) -> int | None:
    """Return the dimensions that the file, its .params or the option declare, or None."""
    declared = [(f"#{found}D", found) for found in sorted(lines.dimensions)]
    if parameters.dimensions:
        declared.append((f"J={parameters.dimensions}D in {parameters.path.name}", parameters.dimensions))
    if option == 3 or (option and not declared):  # a file that says 3D is read so, and its heights are dropped later
        declared.append((f"dimensions = {option} in the scenario", option))
    for where, found in declared[1:]:
        if found != declared[0][1]:
            raise TraceError(path, None, f"found {declared[0][0]} and {where}; keep one of them")
    return declared[0][1] if declared else None


def _default_dimensions(path: Path, lines: _Lines) -> int:
    """Return 2, unless the file is also valid in 3D, which raises TraceError."""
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


def _refuse_tables(path: Path, lines: _Lines, parameters: params.Parameters) -> None:
    """Refuse a table of another format, whose lines would each become a host."""
    if guess := lookalikes.identify_table(lines.head, {float(row[0]) for row in lines.rows}):
        raise TraceError(
            path,
            None,
            f"looks like {guess[0]}; {guess[1]}. If it is BonnMotion, put its number of nodes, nn={len(lines.rows)}, "
            f"into {parameters.path.name} next to it",
        )


def _build_trajectories(path: Path, lines: _Lines, width: int) -> list[Trajectory]:
    trajectories = []
    for k, number in enumerate(lines.row_lines):
        trajectory = _build_trajectory(path, number, lines.rows[k], width)
        presence = lines.presence.get(number - 1)
        trajectories.append(
            trajectory if presence is None else Trajectory(trajectory.times, trajectory.points, presence)
        )
        lines.rows[k] = _EMPTY  # a trajectory holds copies
    return trajectories


def _build_trajectory(path: Path, number: int, values: np.ndarray, width: int) -> Trajectory:
    if len(values) % width:
        hint = ""
        if len(values) % (7 - width) == 0:
            hint = (
                ' (if it is 3D, give a first line "#3D" or dimensions = 3)'
                if width == 3
                else " (if it is 2D, give dimensions = 2)"
            )
        raise FormatMismatch(
            path,
            number,
            f"found {len(values)} numbers; expected a multiple of {width}, "
            f"`t x y{' z' * (width - 3)}` for each waypoint{hint}",
        )
    table = values.reshape(-1, width)
    decreases = np.flatnonzero(np.diff(table[:, 0]) < 0)
    if len(decreases):
        before, after = table[decreases[0], 0], table[decreases[0] + 1, 0]
        raise FormatMismatch(path, number, f"found time {after:g} after {before:g}; expected times that never decrease")
    return Trajectory(table[:, 0], table[:, 1:])


def _parse_floats(path: Path, number: int, line: str) -> np.ndarray:
    plain = line.isascii() and "_" not in line  # float() takes 1_000 and digits of all scripts
    try:
        if not plain:
            raise ValueError
        if len(line) > _MAX_SPLIT:
            values = np.fromiter((float(word[0]) for word in re.finditer(r"\S+", line)), dtype=np.float64)
        else:
            words = line.split()
            values = np.fromiter(map(float, words), dtype=np.float64, count=len(words))
    except ValueError:
        raise FormatMismatch(path, number, f"found {_describe_invalid(line)}; expected numbers") from None
    if not np.isfinite(values).all():
        invalid = line.split()[int(np.flatnonzero(~np.isfinite(values))[0])]
        raise FormatMismatch(path, number, f'found "{invalid[:40]}"; expected a finite number')
    if len(values) and max(values.max(), -values.min()) > MAX_MAGNITUDE:
        invalid = line.split()[int(np.argmax(np.abs(values)))]
        raise FormatMismatch(path, number, f'found "{invalid[:40]}"; expected a number within +-{MAX_MAGNITUDE:g}')
    return values


def _describe_invalid(line: str) -> str:
    """Describe the first word that is not a number. Prose is not quoted, because the file may be private."""
    words = line[:4096].split()
    invalid = [word for word in words if not is_number(word)]
    if not invalid:
        return "a character that is not ASCII"
    return f'"{invalid[0][:40]}"' if 2 * len(invalid) < len(words) else "words"


def _split_disaster_area(path: Path, lines: _Lines, parameters: params.Parameters) -> list[np.ndarray]:
    """Return the (k, 4) waypoints of each node: t, x, y and status."""
    values = np.frombuffer(lines.singles, dtype=np.float64)
    if len(values) % 4:
        raise FormatMismatch(
            path,
            lines.single_lines[-1],
            f"found {len(values)} numbers, one per line; expected a multiple of 4, `t x y status` (DisasterArea)",
        )
    table = values.reshape(-1, 4)
    invalid = np.flatnonzero(~np.isin(table[:, 3], (0.0, RETURNS, LEAVES)))
    if len(invalid):
        row = int(invalid[0])
        raise FormatMismatch(
            path, lines.single_lines[4 * row + 3], f"found status {table[row, 3]:g}; expected 0, 1 or 2 (DisasterArea)"
        )
    jumps = np.flatnonzero((np.diff(table[:, 0]) == 0) & (np.diff(table[:, 1:3], axis=0) != 0).any(axis=1))
    if len(jumps) and parameters.nodes is None:
        raise TraceError(
            path,
            lines.single_lines[4 * int(jumps[0]) + 4],
            f"found a second place at {table[jumps[0], 0]:g} s: either the node jumps, or "
            f"the next node begins; put the number of nodes, nn=, into {parameters.path.name} next to it",
        )
    borders = np.flatnonzero(np.diff(table[:, 0]) < 0) + 1
    if len(borders) >= MAX_HOSTS:
        raise TraceError(path, None, f"found more than {MAX_HOSTS} nodes; give at most that many")
    return list(np.split(table, borders))


def _presence_from_status(node: np.ndarray) -> np.ndarray:
    """Return the (m, 2) intervals in which a DisasterArea node is present."""
    presence: list[tuple[float, float]] = []
    since: float | None = None if _arrives_late(node) else -math.inf
    for t, status in zip(node[:, 0], node[:, 3]):
        if status == LEAVES and since is not None:
            if t > max(since, _start_time(node)):  # otherwise the node is absent from the start
                presence.append((since, t))
            since = None
        elif status == RETURNS and since is None:
            since = t
    return np.array(presence if since is None else [*presence, (since, math.inf)]).reshape(-1, 2)


def _start_time(node: np.ndarray) -> float:
    return min(0.0, float(node[0, 0]))


def _arrives_late(node: np.ndarray) -> bool:
    """Return whether a node's first record is a return after time 0."""
    return bool(node[0, 3] == RETURNS and node[0, 0] > 0)
