"""ns-2's `setdest` files: Tcl lines that place nodes and move them.

    $node_(0) set X_ 83.4
    $ns_ at 2.0 "$node_(0) setdest 90.4 44.9 1.37"

A leg begins at its time, wherever the node then is, and the node stays where it arrives. A later setdest
replaces an unfinished leg; of two at one instant, the later line applies; speed 0 stops the node. Each line is
understood, known not to be movement, or refused (tcl.py). Duration and area are not in the file:
BonnMotion's NSFile puts them into a .ns_params file next to it, CORE puts the duration into a comment, and SUMO
says in an activity file when each car is present.
"""

import math
import os
import re
from array import array
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path

import numpy as np

from roamcast.mobility import extent
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.ns2 import params, tcl
from roamcast.mobility.io.ns2.legs import BLOCK, COLUMNS, FOURTH, LINE, THIRD, TIME, BulkParser, X
from roamcast.mobility.io.textfile import (
    MAX_HOSTS,
    MAX_MAGNITUDE,
    FormatMismatch,
    TraceError,
    base_name,
    find_side_file,
    read_blocks,
    read_lines,
    side_file_path,
)
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_MOBILITY = re.compile("mobility", re.IGNORECASE)  # in the name of SUMO's file of movement
_LAST_MOBILITY = re.compile("mobility(?!.*mobility)", re.IGNORECASE)
_SUMO = "# SUMO-ID:"
_STATUS = (0, 1, 2)  # DisasterArea's
_MIN_LEGS, _MIN_STEPS = 3, 10  # a script with fewer may be written by hand
_MAX_SHORTFALL = 10.0  # m that replaced legs may leave to go, on average
# Times (s) that differ by less than this are equal, because arrivals are computed from rounded speeds.
_SAME_TIME = 1e-6
_GOD_TIME = re.compile(r'\$ns_ at ([0-9]{1,12}\.[0-9]+) "\$god_ ')
_TOLERANCE = 0.01  # m; a setdest of speed 0 to a place farther away would have moved the node


@dataclass(slots=True)
class _Node:
    word: str  # as first written
    line: int
    place: list[float | None] = field(default_factory=lambda: [None, None, None])
    parsed: array[float] = field(default_factory=lambda: array("d"))  # the legs that tcl.py read, row after row
    legs: np.ndarray = field(init=False)  # (k, 6) as in legs.py: all its legs, once the file is read
    # scheduled `set X_`: how many legs are written before it, time, (axis, value), line
    sets: list[tuple[int, float, tuple[float, ...], int]] = field(default_factory=list)

    @property
    def origin(self) -> tuple[float, ...]:
        return tuple(axis or 0.0 for axis in self.place)  # ns-2 puts unplaced nodes at 0


@dataclass(slots=True)
class _Script:
    """The parsed commands of a file."""

    nodes: dict[str, _Node] = field(default_factory=dict)
    has_z: bool = False  # it places nodes in z, so a setdest of four numbers is x y z speed
    switches: list[tuple[str, float, bool, int]] = field(default_factory=list)  # id, time, on, line
    sumo_ids: dict[str, str] = field(default_factory=dict)  # host -> its id in SUMO
    header: params.Parameters | None = None
    longest_pause: float | None = None  # s; known if the program setdest wrote the file
    last_god_time: float = 0.0  # s; setdest tells ns-2's God of each change in the hop counts
    created: list[str] = field(default_factory=list)  # nodes, as written
    ignored: int = 0  # commands
    has_status: bool = False  # DisasterArea switches nodes on and off
    zero_speed_legs: int = 0  # only those that lead elsewhere
    shortfalls: array[float] = field(default_factory=lambda: array("d"))  # m left of each leg that is replaced early


def read(source: Source) -> Movement:
    """Read a trace, and name its hosts by their ids, in numerical order. Raises TraceError.

    Without a declared duration, the movement ends with its last leg.
    """
    path = source.path
    zero_speed = source.options.zero_speed
    script = _parse(path)
    if script.switches and not script.nodes:
        raise TraceError(path, None, "this is SUMO's activity file, which has no movement; give its mobility file")
    if not script.nodes:
        raise FormatMismatch(path, None, "found no node; expected lines like `$node_(0) set X_ 83.4`")
    nodes = script.nodes
    flat = not any(
        node.origin[2]
        or (script.has_z and np.isfinite(node.legs[:, FOURTH]).any())
        or any(axis == 2 and value for _, _, (axis, value), _ in node.sets)
        for node in nodes.values()
    )
    names = sorted(nodes, key=lambda name: (0, int(name), name) if name.isdecimal() else (1, 0, name))
    presence, activity = _read_activity(path, script)
    trajectories = [
        _simulate(path, nodes[name], script, 2 if flat else 3, zero_speed == "jump", presence.get(name))
        for name in names
    ]
    last = max(0.0, *(float(t.times[-1]) for t in trajectories))
    declared, duration_source = _declared_duration(source, script, last)
    source.unplaced.extend(_unplaced_nodes(script))
    source.count("commands without movement skipped", script.ignored)
    _check_legs(source, script)
    _check_activity(source, script, activity)
    movement = Movement(names, trajectories, last if declared is None else declared, duration_source=duration_source)
    if declared is not None:
        return movement
    interval = _setdest_stop_interval(script, dict(zip(names, trajectories)))
    return extent.infer(movement) if interval is None else extent.stopped_between(movement, *interval)


def _setdest_stop_interval(script: _Script, trajectories: dict[str, Trajectory]) -> tuple[float, float] | None:
    """Return the bounds (s) of the time that the program setdest was given, or None for a file of another origin.

    The file does not state that time. But setdest writes a command whenever a node arrives or has paused, so it stopped
    after the last command, and before the next one was due.
    """
    if script.longest_pause is None or not any(len(node.legs) for node in script.nodes.values()):
        return None
    last_command = script.last_god_time
    due = []
    for name, node in script.nodes.items():
        begin = float(node.legs[:, TIME].max(initial=0.0))
        arrival = float(trajectories[name].times[-1])
        is_moving = arrival > begin + _SAME_TIME
        due.append(arrival if is_moving else begin + script.longest_pause)
        last_command = max(last_command, begin)
    # A node that was added or edited by hand is overdue.
    next_command = min((time for time in due if time >= last_command - _SAME_TIME), default=last_command)
    return last_command, next_command


def _parse(path: Path) -> _Script:
    script = _Script()
    bulk = BulkParser()
    for number, line in tcl.join_continuations(path, bulk.extract(read_blocks(path, BLOCK))):
        script.header = script.header or params.parse_header(path, number, line)
        if script.longest_pause is None:
            script.longest_pause = params.parse_longest_pause(line)
        elif match := _GOD_TIME.match(line):
            script.last_god_time = max(script.last_god_time, float(match[1]))
        for command in tcl.parse_line(path, number, line):
            _add_command(path, number, command, script)
    for node in script.nodes.values():
        _merge_legs(node, bulk.pop(node.word))
    _check_fourth_numbers(path, script)
    for node in script.nodes.values():  # a position that is set by time 0 is a starting position
        for _, time, (axis, value), _ in sorted(node.sets, key=lambda entry: entry[1]):
            if time <= 0 and node.place[int(axis)] is None:
                node.place[int(axis)] = value
    return script


def _merge_legs(node: _Node, bulk: np.ndarray) -> None:
    """Put the legs that were read in bulk among the node's other commands."""
    legs = np.append(node.parsed, bulk).reshape(-1, len(COLUMNS))
    node.legs = legs[np.argsort(legs[:, LINE], kind="stable")]
    del node.parsed[:]
    earlier = np.searchsorted(bulk[:, LINE], [line for *_, line in node.sets]).tolist()
    node.sets = [(entry[0] + more, *entry[1:]) for entry, more in zip(node.sets, earlier)]


def _check_fourth_numbers(path: Path, script: _Script) -> None:
    """Refuse a setdest of four numbers that is neither 3D (the file sets Z_) nor DisasterArea's."""
    if script.has_z:
        return
    for node in script.nodes.values():
        for fourth, line in node.legs[np.isfinite(node.legs[:, FOURTH]), FOURTH:].tolist():
            if fourth not in _STATUS:
                raise TraceError(
                    path,
                    int(line),
                    f"found setdest with four numbers, the last of them {fourth:g}, in a "
                    "file without Z_; for x y z speed, `set Z_` of the nodes; for a status "
                    "(DisasterArea), use 0, 1 or 2",
                )


def _add_command(path: Path, number: int, command: tcl.Command, script: _Script) -> None:
    if isinstance(command, tcl.Leg):
        _get_node(path, number, command.node, script).parsed.extend(
            (command.time, *(*command.numbers, math.nan)[:4], number)
        )
    elif isinstance(command, tcl.Place):
        node = _get_node(path, number, command.node, script)
        if command.time is None:
            node.place[command.axis] = command.value
        else:
            node.sets.append((len(node.parsed) // len(COLUMNS), command.time, (command.axis, command.value), number))
        script.has_z |= command.axis == 2
    elif isinstance(command, tcl.Switch):
        script.switches.append((_normalize_id(command.node), command.time, command.on, number))
    elif isinstance(command, tcl.Create):
        script.created.append(command.node)
    else:
        script.ignored += 1
        script.has_status |= command.status


def _normalize_id(written: str) -> str:
    return str(int(written)) if written.isdecimal() and written.isascii() else written


def _node_id(word: str) -> str:
    match = tcl.NODE.fullmatch(word)
    assert match is not None  # the parser has checked it
    return match[2] or match[3]


def _get_node(path: Path, number: int, word: str, script: _Script) -> _Node:
    name = _normalize_id(_node_id(word))
    node = script.nodes.get(name)
    if node is None:
        if len(script.nodes) == MAX_HOSTS:
            raise TraceError(path, number, f"found more than {MAX_HOSTS} nodes; give at most that many")
        node = script.nodes[name] = _Node(word, number)
    elif node.word != word:
        raise TraceError(
            path,
            number,
            f"found {word} and {node.word} (line {node.line}), which would both be host {name}; give each its own id",
        )
    return node


def _read_activity(path: Path, script: _Script) -> tuple[dict[str, list[tuple[float, float]]], Path | None]:
    """Return each host's presence intervals from SUMO's activity commands, and the file that has them."""
    switches = script.switches
    file = path if script.switches else None
    if not switches and os.path.isfile(side_file := activity_file(path)):
        file = side_file
        switches = []
        for number, line in tcl.join_continuations(side_file, enumerate(read_lines(side_file), 1)):
            for command in tcl.parse_line(side_file, number, line):
                if not isinstance(command, tcl.Switch):
                    raise TraceError(
                        side_file,
                        number,
                        'found a line that does not belong in an activity file; expected `$ns_ at TIME "$g(ID) start"`',
                    )
                switches.append((_normalize_id(command.node), command.time, command.on, number))
                script.sumo_ids[_normalize_id(command.node)] = line.partition(_SUMO)[2].strip()
    if file is None:
        return {}, None
    presence: dict[str, list[list[float]]] = {name: [] for name in script.nodes}
    start = min([0.0, *(switch[1] for switch in switches)])  # a host that starts then has always been present
    for name, time, on, number in sorted(switches, key=lambda switch: switch[1]):
        if name not in presence:
            raise TraceError(
                file, number, f"found host {name}, which {path.name} does not move; use files from one SUMO run"
            )
        spans = presence[name]
        if on == bool(spans and spans[-1][1] == math.inf):
            raise TraceError(
                file,
                number,
                f"host {name} {'starts' if on else 'stops'} twice in a row; expected start and stop in turn",
            )
        if on:
            spans.append([time if time > start or spans else -math.inf, math.inf])
        else:
            spans[-1][1] = time
    for name, spans in presence.items():
        if not spans:
            raise TraceError(file, None, f"found no start of host {name}; use files from one SUMO run")
    return {name: [(since, until) for since, until in spans] for name, spans in presence.items()}, file


def activity_file(path: Path) -> Path:
    """Return the path of SUMO's activity file, existing or not: x.ns2activity.tcl for x.ns2mobility.tcl.

    A name without `mobility` gets .ns2activity.tcl appended. Raises TraceError for several.
    """
    name = _MOBILITY.sub(_activity_for, base_name(path))
    if name == base_name(path):
        name += ".ns2activity.tcl"
    only_last = _LAST_MOBILITY.sub(_activity_for, base_name(path))  # as for mobility_study.ns2mobility.tcl
    return find_side_file(path, sorted({name, only_last} - {base_name(path)})) or path.with_name(name)


def _activity_for(found: re.Match[str]) -> str:
    """Return "activity" in the letter case of the matched "mobility"."""
    return "".join(new.upper() if old.isupper() else new for old, new in zip(found[0], "activity"))


def _unplaced_nodes(script: _Script) -> Iterator[str]:
    """Yield the nodes that move without a starting position, and those that are only created."""
    yield from (name for name, node in script.nodes.items() if node.place[:2] == [None, None])
    written = {node.word for node in script.nodes.values()}
    for word in dict.fromkeys(script.created):
        if word not in written:
            name = _normalize_id(match[2] or match[3]) if (match := tcl.NODE.fullmatch(word)) else word[:64]
            yield word if name in script.nodes else name


def _check_legs(source: Source, script: _Script) -> None:
    """Warn about legs that do not take their nodes to the destination."""
    legs = sum(len(node.legs) for node in script.nodes.values())
    replaced = len(script.shortfalls)
    # A few such legs are ordinary stops, as SUMO writes them.
    if 2 * script.zero_speed_legs >= legs > 0 and not source.options.zero_speed:
        message = f"{script.zero_speed_legs} of {legs} setdest have speed 0, so the node stops, as in ns-2"
        source.warn("zero-speed", message, 'use zero_speed = "jump" to move it there at once, as in CORE')
    source.count(f"setdest of speed 0 read as {source.options.zero_speed or 'stop'}s", script.zero_speed_legs)
    if replaced >= _MIN_LEGS and 2 * replaced > legs and (shortfall := np.mean(script.shortfalls)) > _MAX_SHORTFALL:
        message = f"{replaced} of {legs} setdest are replaced, on average {shortfall:.4g} m before the node arrives"
        source.warn("unfinished-legs", message, "check that speeds are in m/s")


def _check_activity(source: Source, script: _Script, activity: Path | None) -> None:
    """Report the activity file, or warn if hosts arrive and leave without one."""
    if activity:
        source.assume(f"presence from {activity.name}")
        for name, sumo_id in script.sumo_ids.items():
            if sumo_id != name and sumo_id in script.sumo_ids:
                source.assume(f'cars renumbered by the export (SUMO\'s "{sumo_id}" is host {name})')
                break
        return
    nodes = script.nodes.values()
    message = "hosts that arrive late or leave stay up all the time, and relay"
    first_leg = min((node.legs[0, LINE] for node in nodes if len(node.legs)), default=0)
    if script.has_status or (not script.has_z and any((node.legs[:, FOURTH] > 0).any() for node in nodes)):
        source.warn("missing-activity", message, "use the .movements file of the same DisasterArea run")
    elif any(node.line > first_leg and _appears_late(node) for node in nodes) or _has_partial_trips(script):
        source.warn("missing-activity", message, f"add SUMO's {activity_file(source.path).name} next to the trace")


def _has_partial_trips(script: _Script) -> bool:
    """Return whether nodes have a leg at nearly every step, as in SUMO's export, and some begin late or end early."""
    trips = [node.legs[:, TIME] for node in script.nodes.values() if len(node.legs)]
    if len(trips) < 2 or (min(map(len, trips)) < _MIN_LEGS and max(map(len, trips)) < _MIN_STEPS):
        return False
    steps = np.concatenate([np.diff(times) for times in trips])
    step = np.median(steps)
    spread = np.ptp([times[[0, -1]] for times in trips], axis=0).max()
    return bool(step > 0 and np.isclose(steps, step, rtol=0.1).mean() >= 0.9 and spread > _MIN_LEGS * step)


def _appears_late(node: _Node) -> bool:
    """Return whether a node's first setdest is after 0 s and leads to its starting position, as in SUMO's export."""
    if not len(node.legs):
        return False
    time, *numbers = map(float, node.legs[node.legs[:, TIME].argmin()])
    # The speed may be 0, which is SUMO's default at departure.
    return time > 0 and math.dist(numbers[:2], node.origin[:2]) <= _TOLERANCE


def _simulate(
    path: Path, node: _Node, script: _Script, dimensions: int, jump: bool, presence: list[tuple[float, float]] | None
) -> Trajectory:
    """Carry out a node's commands. The loop runs once per leg, so it avoids calls."""
    commands = _commands(node, script.has_z)
    place = node.origin
    times = [min([0.0, *commands[0][:1]])]
    points = [place]
    origin = place
    departure = times[0]
    target = place
    arrival = times[0]
    for time, x, y, z, speed, line in zip(*commands):
        if time >= arrival:
            place = target
        else:
            share = (time - departure) / (arrival - departure)
            (a, b, c) = origin
            place = (a + share * (target[0] - a), b + share * (target[1] - b), c + share * (target[2] - c))
            arrival = time
            script.shortfalls.append(math.dist(place, target))
        if arrival > times[-1] or place != points[-1]:
            times.append(arrival)
            points.append(place)
        if time > arrival:
            _append_waypoint(times, points, time, place)
        origin = place
        departure = time
        target = (x, y, place[2] if math.isnan(z) else z)
        if speed > 0:
            arrival = time + math.dist(place, target) / speed
            if arrival > MAX_MAGNITUDE:
                hint = "use 0 m/s (stop) or a higher speed"
                raise TraceError(path, int(line), f"found speed {speed:g}, too slow to ever arrive; {hint}")
            continue
        if speed < 0:
            raise TraceError(path, int(line), f"found speed {speed:g}; expected 0 m/s (stop) or more")
        if speed == 0:
            script.zero_speed_legs += math.dist(target, place) > _TOLERANCE
            target = target if jump else place
        else:  # a scheduled position
            target = tuple(old if math.isnan(new) else new for old, new in zip(place, target))
            if len(times) > 1 and times[-2] == time:  # X_ and Y_ at one time are one jump
                del times[-1], points[-1]
        origin = target
        arrival = time
        _append_waypoint(times, points, time, target)
    if target != points[-1]:
        _append_waypoint(times, points, arrival, target)
    alive = () if presence is None else (np.array(presence).reshape(-1, 2),)
    coordinates = np.fromiter(chain.from_iterable(points), float).reshape(-1, 3)
    return Trajectory(np.array(times), coordinates[:, :dimensions], *alive)


def _commands(node: _Node, has_z: bool) -> list[list[float]]:
    """Return legs and scheduled positions by time, then in file order, as columns: time, x, y, z, speed, line.

    NaN stands for what a command does not give. Unless the file has heights, a fourth number is DisasterArea's status,
    which ns-2 ignores.
    """
    rows = node.legs.copy()
    flat = np.isnan(rows[:, FOURTH]) | (not has_z)
    rows[flat, FOURTH] = rows[flat, THIRD]
    rows[flat, THIRD] = np.nan
    if node.sets:
        sets = np.full((len(node.sets), rows.shape[1]), np.nan)
        for row, (_, time, (axis, value), line) in zip(sets, node.sets):
            row[TIME] = time
            row[X + int(axis)] = value
            row[LINE] = line
        rows = np.insert(rows, [before for before, *_ in node.sets], sets, axis=0)
    return list(rows[np.argsort(rows[:, TIME], kind="stable")].T.tolist())


def _append_waypoint(
    times: list[float], points: list[tuple[float, ...]], time: float, place: tuple[float, ...]
) -> None:
    if time > times[-1] or place != points[-1]:
        times.append(time)
        points.append(place)


def _declared_duration(source: Source, script: _Script, last: float) -> tuple[float | None, str]:
    """Check the declared number of nodes, and return the declared duration (s) or None, and its source."""
    file = side_file_path(source.path, ".ns_params", ".ns_movements")
    count = len(script.nodes)
    declared = params.read(file)
    header = script.header or params.Parameters()
    if declared.nodes not in (None, count):
        found = f"found {count} nodes, but {declared.nodes:.12g} in {file.name} next to it"
        raise TraceError(source.path, None, f"{found}; use files from one BonnMotion run")
    if header.nodes and header.nodes > count:
        source.warn("incomplete-trace", f"the header says {header.nodes} nodes, but the file has {count}")
    if declared.duration is not None:
        return declared.duration, f"from {file.name}"
    hint = f"a line `set val(duration) SECONDS` in {file.name} next to it declares more"
    if header.duration is not None and header.duration >= last - 1e-9:  # arrivals are computed from rounded speeds
        return header.duration, f"from max time in its header; {hint}"
    return None, f"from its last leg; {hint}"
