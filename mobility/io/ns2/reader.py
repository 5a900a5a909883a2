"""ns-2's `setdest` files: Tcl lines that place nodes and move them.

    $node_(0) set X_ 83.4
    $ns_ at 2.0 "$node_(0) setdest 90.4 44.9 1.37"

A leg begins at its time, wherever the node then is, and the node stays where it arrives. A later setdest
replaces an unfinished leg; of two at one instant, the later line applies; speed 0 stops the node. Each line is
understood, known not to be movement, or refused (tcl.py). Duration and area are not in the file:
BonnMotion's NSFile puts them into a .ns_params file next to it, CORE puts the duration into a comment, and SUMO
says in an activity file when each car is present.
"""

from __future__ import annotations

import math
import os
import re
from array import array
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path

import numpy as np

from roamcast.mobility import tail
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.ns2 import nsdoubts, params, tcl
from roamcast.mobility.io.ns2.header import Header
from roamcast.mobility.io.ns2.legs import BLOCK, COLUMNS, FOURTH, LINE, THIRD, TIME, Bulk, X
from roamcast.mobility.io.ns2.pauses import Pauses
from roamcast.mobility.io.textfile import (
    FARTHEST,
    MOST_NODES,
    NotUnderstood,
    TraceError,
    base_name,
    find_beside,
    read_blocks,
    read_lines,
)
from roamcast.mobility.io.unread import Unread
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_MOBILITY = re.compile("mobility", re.IGNORECASE)  # in the name of SUMO's file of movement
_LAST_MOBILITY = re.compile("mobility(?!.*mobility)", re.IGNORECASE)
_SUMO = "# SUMO-ID:"
_STATUS = (0, 1, 2)  # DisasterArea's
_FEW, _HASTY = 3, 0.01  # legs; share of the time between two: nobody waits a hundred times as long as it moves
_GOES_ON = "a comment that continues after a backslash, as in Tcl"
_MOST_COUNTS = 3  # wrong numbers of nodes that are reported
_APART = 0.01  # m; a setdest of speed 0 to a place farther away would have moved the node


@dataclass(slots=True)
class _Node:
    word: str  # as first written
    line: int  # where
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
    """What a file says, as it was read."""

    nodes: dict[str, _Node] = field(default_factory=dict)
    high: bool = False  # it places nodes in z, so a setdest of four numbers is x y z speed
    switches: list[tuple[str, float, bool, int]] = field(default_factory=list)  # id, time, on, line
    by_sumo: bool = False  # it or its activity file has SUMO's comments
    sumo_ids: dict[str, str] = field(default_factory=dict)  # host -> its id in SUMO
    asides: Counter[str] = field(default_factory=Counter)  # what -> lines
    first_aside: dict[str, int] = field(default_factory=dict)
    twice: list[str] = field(default_factory=list)  # nodes placed a second time, elsewhere
    header: Header = field(default_factory=Header)
    pauses: Pauses = field(default_factory=Pauses)
    doubts: list[str] = field(default_factory=list)  # sentences of the reader of lines
    named: dict[str, int] = field(default_factory=dict)  # ids in commands that are no movement -> line
    made: dict[str, int] = field(default_factory=dict)  # nodes that ns-2 would have, as written -> line
    counts: dict[str, int] = field(default_factory=dict)  # commands that tell how many there should be -> how many
    still: int = 0  # legs of speed 0 that lead elsewhere
    moves: int = 0  # legs that lead elsewhere and are followed by a later one
    longest: float = 0.0  # the largest share of the time until that one that such a leg takes
    left: array[float] = field(default_factory=lambda: array("d"))  # m to go of each leg that is replaced early


def read(source: Source) -> Movement:
    """Nodes are named by their ids as written, in numerical order. Raises TraceError.

    Without a declared duration, the movement ends with its last leg.
    """
    path, zero_speed = source.path, source.options.zero_speed
    script = _read(path, source.unread)
    if script.switches and not script.nodes:
        raise TraceError(path, None, "this is SUMO's activity file, which has no movement; give its mobility file")
    if not script.nodes:
        raise NotUnderstood(path, None, "found no node; expected lines like `$node_(0) set X_ 83.4`")
    nodes = script.nodes
    flat = not any(
        node.origin[2]
        or (script.high and np.isfinite(node.legs[:, FOURTH]).any())
        or any(axis == 2 and value for _, _, (axis, value), _ in node.sets)
        for node in nodes.values()
    )
    names = sorted(nodes, key=lambda name: (0, int(name), name) if name.isdecimal() else (1, 0, name))
    lives, activity = _activity(path, script, source.unread)
    trajectories = [
        _drive(path, nodes[name], script, 2 if flat else 3, zero_speed == "jump", lives.get(name)) for name in names
    ]
    last = max(0.0, *(float(t.times[-1]) for t in trajectories))
    beside = params.read(path, source.unread)
    declared, lasts = _duration(path, script, beside, last)
    duration, rest = (last, tail.length(trajectories, last)) if declared is None else (declared, 0.0)
    legs = {name: nodes[name].legs for name in names}
    generated = beside.area or beside.duration is None  # a duration that was added by hand is meant
    notes = [
        *script.doubts,
        *_defaulted(script, source.options.unplaced is not None),
        *_remarks(script, zero_speed),
        *nsdoubts.order(legs),
        *nsdoubts.unfinished(script.left, sum(map(len, legs.values()))),
        *nsdoubts.places({name: nodes[name].origin for name in names}, legs),
        *_comings(path, script, activity, lives),
        *(nsdoubts.idle(legs, lives) if activity and script.by_sumo else ()),
        *nsdoubts.renumbered(script.sumo_ids),
        *(nsdoubts.lagging(legs) if script.by_sumo else ()),
        *(nsdoubts.unstopped(legs, lives) if activity and not script.by_sumo else ()),
        *script.header.notes(trajectories, script.high),
        *script.pauses.notes(dict(zip(names, trajectories))),
        *beside.notes(trajectories),
        *_beyond(script, beside),
        *(tail.unfilled(trajectories, declared) if generated and not activity else ()),
        *(tail.cut_off(names, trajectories, duration) if nsdoubts.by_node(legs) else ()),
    ]
    unplaced = [*_without_place(script), *_only_made(script)]
    return Movement(names, trajectories, duration, notes, lasts, tail=rest, unplaced=unplaced)


def _read(path: Path, unread: Unread) -> _Script:
    script, bulk = _Script(), Bulk()
    comment = 0  # the line before, if it is one
    for number, line in tcl.joined(path, bulk.sift(read_blocks(path, script.doubts, BLOCK)), unread):
        if comment and number > comment + 1:
            script.asides[_GOES_ON] += 1
            script.first_aside.setdefault(_GOES_ON, comment)
        comment = number if line.lstrip().startswith("#") else 0
        if comment and not script.header.take(path, number, line):
            _take(path, number, tcl.Aside("a header that differs from the first"), script)
        if comment:
            script.pauses.take(number, line)
        script.by_sumo |= _SUMO in line
        for said in tcl.understand(path, number, line):
            _take(path, number, said, script)
    for node in script.nodes.values():
        _gather(node, bulk.pop(node.word))
    _refuse_heights(path, script)
    for node in script.nodes.values():  # a position that is set by time 0 is a starting position
        for _, time, (axis, value), _ in sorted(node.sets, key=lambda one: one[1]):
            if time <= 0 and node.place[int(axis)] is None:
                node.place[int(axis)] = value
    return script


def _gather(node: _Node, bulk: np.ndarray) -> None:
    """Put the legs that were read in bulk among the node's other commands."""
    legs = np.append(node.parsed, bulk).reshape(-1, len(COLUMNS))
    node.legs = legs[np.argsort(legs[:, LINE], kind="stable")]
    del node.parsed[:]
    earlier = np.searchsorted(bulk[:, LINE], [line for *_, line in node.sets]).tolist()
    node.sets = [(one[0] + more, *one[1:]) for one, more in zip(node.sets, earlier)]


def _refuse_heights(path: Path, script: _Script) -> None:
    """Four numbers where no Z_ says that they are x y z speed, and the last cannot be a status."""
    if script.high:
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


def _take(path: Path, number: int, said: tcl.Said, script: _Script) -> None:
    if isinstance(said, tcl.Leg):
        _node(path, number, said.node, script).parsed.extend((said.time, *(*said.numbers, math.nan)[:4], number))
    elif isinstance(said, tcl.Place):
        node = _node(path, number, said.node, script)
        if said.time is None:
            if node.place[said.axis] not in (None, said.value):
                script.twice.append(said.node)
            node.place[said.axis] = said.value
        else:
            node.sets.append((len(node.parsed) // len(COLUMNS), said.time, (said.axis, said.value), number))
        script.high |= said.axis == 2
    elif isinstance(said, tcl.Switch):
        script.switches.append((_name(said.node), said.time, said.on, number))
    elif isinstance(said, tcl.Made):
        if said.node in script.made:
            _take(path, number, tcl.Aside("a new node under the name of an earlier one; both are one host"), script)
        script.made.setdefault(said.node, number)
    elif isinstance(said, tcl.Mention):
        for name in said.ids:
            script.named.setdefault(_name(name), number)
    elif isinstance(said, tcl.Count):
        script.counts[f"`{said.words}` (line {number})"] = said.nodes
    else:
        script.asides[said.what] += 1
        script.first_aside.setdefault(said.what, number)


def _name(written: str) -> str:
    return str(int(written)) if written.isdecimal() and written.isascii() else written


def _array_and_name(word: str) -> tuple[str, str]:
    match = tcl.NODE.fullmatch(word)
    assert match is not None  # as tcl.understand found it
    return match[1], match[2] or match[3]


def _node(path: Path, number: int, word: str, script: _Script) -> _Node:
    name = _name(_array_and_name(word)[1])
    node = script.nodes.get(name)
    if node is None:
        if len(script.nodes) == MOST_NODES:
            raise TraceError(path, number, f"found more than {MOST_NODES} nodes; give at most that many")
        node = script.nodes[name] = _Node(word, number)
    elif node.word != word:
        raise TraceError(
            path,
            number,
            f"found {word} and {node.word} (line {node.line}), which would both be host {name}; give each its own id",
        )
    return node


def _activity(path: Path, script: _Script, unread: Unread) -> tuple[dict[str, list[tuple[float, float]]], Path | None]:
    """When each host is there, by the file that SUMO writes beside the movement; and which file said so."""
    switches, file = script.switches, path if script.switches else None
    if not switches and os.path.isfile(beside := activity_file(path)):
        file, switches = beside, []
        for number, line in tcl.joined(beside, enumerate(read_lines(beside), 1), unread):
            script.by_sumo |= _SUMO in line
            for said in tcl.understand(beside, number, line):
                if not isinstance(said, tcl.Switch):
                    raise TraceError(
                        beside,
                        number,
                        'found a line that is not of an activity file; expected `$ns_ at TIME "$g(ID) start"`',
                    )
                switches.append((_name(said.node), said.time, said.on, number))
                script.sumo_ids[_name(said.node)] = line.partition(_SUMO)[2].strip()
    if file is None:
        return {}, None
    lives: dict[str, list[list[float]]] = {name: [] for name in script.nodes}
    outset = min([0.0, *(switch[1] for switch in switches)])  # who starts then has always been there
    for name, time, on, number in sorted(switches, key=lambda switch: switch[1]):
        if name not in lives:
            raise TraceError(
                file, number, f"found host {name}, which {path.name} does not move; use files from one SUMO run"
            )
        spans = lives[name]
        if on == bool(spans and spans[-1][1] == math.inf):
            raise TraceError(
                file,
                number,
                f"host {name} {'starts' if on else 'stops'} twice in a row; expected start and stop in turn",
            )
        if on:
            spans.append([time if time > outset or spans else -math.inf, math.inf])
        else:
            spans[-1][1] = time
    for name, spans in lives.items():
        if not spans:
            raise TraceError(file, None, f"found no start of host {name}; use files from one SUMO run")
    return {name: [(since, until) for since, until in spans] for name, spans in lives.items()}, file


def activity_file(path: Path) -> Path:
    """Where SUMO's activity is, or would be, for a file of movement: x.ns2activity.tcl for x.ns2mobility.tcl.

    A name without `mobility` gets .ns2activity.tcl appended. Raises TraceError for several.
    """
    name = _MOBILITY.sub(_activity_for, base_name(path))
    if name == base_name(path):
        name += ".ns2activity.tcl"
    only_last = _LAST_MOBILITY.sub(_activity_for, base_name(path))  # as for mobility_study.ns2mobility.tcl
    return find_beside(path, sorted({name, only_last} - {base_name(path)})) or path.with_name(name)


def _activity_for(found: re.Match[str]) -> str:
    """In capitals where `mobility` is."""
    return "".join(new.upper() if old.isupper() else new for old, new in zip(found[0], "activity"))


def _without_place(script: _Script) -> list[str]:
    return [name for name, node in script.nodes.items() if node.place[:2] == [None, None]]


def _only_made(script: _Script) -> dict[str, int]:
    """Nodes that are created but neither placed nor moved, with their lines."""
    written, found = {node.word for node in script.nodes.values()}, {}
    for word, line in script.made.items():
        if word not in written:
            name = _name(match[2] or match[3]) if (match := tcl.NODE.fullmatch(word)) else word[:64]
            found[word if name in script.nodes else name] = line
    return found


def _defaulted(script: _Script, decided: bool) -> Iterator[str]:
    """What happens to nodes that lack a coordinate. decided: the option `unplaced` covers those that lack both."""
    lacking = (1,) if decided else (1, 2)
    if unplaced := [name for name, node in script.nodes.items() if node.place[:2].count(None) in lacking]:
        yield f"{_some(unplaced)} without X_ or Y_: 0 is used, as in ns-2"
    if not decided and (made := _only_made(script)):
        yield (
            f"{_some(list(made))} made (line {min(made.values())}) but neither placed nor moved: not used "
            "as a host, while ns-2 puts such a node at 0, 0; place it if it should take part"
        )


def _remarks(script: _Script, zero_speed: str) -> list[str]:
    """What was assumed, and what was passed over."""
    notes, nodes = [], script.nodes
    if jumping := [name for name, node in nodes.items() if _jumps(node)]:
        notes.append(f"{_some(jumping)} with a position set at a time: the node jumps there, and its current leg ends")
    if script.twice:
        notes.append(
            f"{_some(list(dict.fromkeys(script.twice)))} placed a second time before the start: the later line applies"
        )
    arrays = Counter(_array_and_name(node.word)[0] for node in nodes.values())
    if len(arrays) > 1:
        notes.append(
            "hosts are written as "
            + " and ".join(f"${array} ({n})" for array, n in arrays.items())
            + ": all are used as hosts, by their ids"
        )
    if script.still and zero_speed == "stop":
        legs = sum(len(node.legs) for node in nodes.values())
        notes.append(
            f"{script.still} of {legs} setdest {'have' if script.still > 1 else 'has'} speed 0 and a new "
            'place: the node stops, as in ns-2; use zero_speed = "jump" to have it jump there, as in CORE'
        )
    if script.moves >= _FEW and script.longest < _HASTY:
        notes.append(
            f"every leg takes at most {script.longest:.2g} of the time until the node's next one; "
            "expected speeds in m/s and places in m, not km or degrees"
        )
    if script.high and (low := [name for name, node in nodes.items() if node.place[2] is None]):
        notes.append(f"{_some(low)} without Z_, while others have one: 0 is used, as in ns-2")
    return [*notes, *_setdest_remarks(script), *_missing(script)]


def _jumps(node: _Node) -> bool:
    """Whether a position is set after 0 s or after a setdest. Any other is a starting position."""
    if not node.sets:
        return False
    first = min([(0.0, math.inf), *map(tuple, node.legs[:, [TIME, LINE]].tolist())])
    return any((time, line) > first for _, time, _, line in node.sets)


def _setdest_remarks(script: _Script) -> list[str]:
    """What of setdest lines was read one way and may be meant another, and lines that are no movement."""
    notes, nodes = list[str](), script.nodes
    if again := [name for name, node in nodes.items() if nsdoubts.simultaneous(node.legs)]:
        notes.append(f"{_some(again)} with two setdest at one instant: the later line applies, as in ns-2")
    fourths = np.concatenate([node.legs[:, FOURTH] for node in nodes.values()])
    lasts = fourths[np.isfinite(fourths)]
    if 0 < len(lasts) < len(fourths):
        notes.append(
            "some setdest have three numbers and some four: three are read as x y speed, four as x y "
            + ("z speed, because the file has Z_" if script.high else "speed status")
        )
    if script.high and 0 in lasts and np.isin(lasts, _STATUS).all():
        notes.append(
            "setdest with four numbers are read as x y z speed, because the file has Z_; all these speeds are "
            "0, 1 or 2, like a status (DisasterArea, `x y speed status`); remove the Z_ lines if they "
            "are statuses"
        )
    if len(lasts) and not script.high or tcl.STATUS in script.asides:
        notes.append(
            "the status of nodes (DisasterArea: who has left) is ignored, so all hosts stay; use the "
            ".movements file of the same run, which has it"
        )
    for what, count in script.asides.items():
        if what != tcl.STATUS:
            notes.append(
                f"{count} {'lines are' if count > 1 else 'line is'} not movement and ignored: {what} "
                f"(line {script.first_aside[what]})"
            )
    return notes


def _missing(script: _Script) -> Iterator[str]:
    """What a file says about hosts but does not contain."""
    there = len(script.nodes)
    for said, count in [item for item in script.counts.items() if item[1] != there][:_MOST_COUNTS]:
        yield f"{said} says {count} nodes, but the file has {there}: those take part"
    known = {*script.nodes, *_only_made(script)}
    if script.header.nodes in (None, there) and (
        lost := {name: at for name, at in script.named.items() if name not in known}
    ):
        yield f"{_some(list(lost))} named in line {min(lost.values())} but neither placed nor moved: ignored"


def _beyond(script: _Script, beside: params.Parameters) -> Iterator[str]:
    """Legs that begin after the end that the file of parameters declares, and a header with another end."""
    if beside.duration is not None and script.header.time not in (None, beside.duration):
        yield f"the header says {script.header.time:g} s, but the {beside.duration:g} s of {beside.path.name} apply"
    last = max(node.legs[:, TIME].max(initial=0.0) for node in script.nodes.values())
    if beside.duration is not None and last > beside.duration:
        yield (
            f"its last setdest is at {last:.15g} s, and {beside.path.name} next to it says that it lasts "
            f"{beside.duration:.15g} s: is it from the same run?"
        )


def _comings(
    path: Path, script: _Script, activity: Path | None, lives: dict[str, list[tuple[float, float]]]
) -> list[str]:
    """Cars that come late and leave, as SUMO writes them: by its activity file, or assumed."""
    if activity:
        where = "lines in the file" if activity == path else f"{activity.name} next to it"
        notes = [f"hosts are present from their `start` to their `stop`, according to {where}"]
        away = [
            (time, name)
            for name, node in script.nodes.items()
            for time in node.legs[np.searchsorted(np.ravel(lives[name]), node.legs[:, TIME], "right") % 2 == 0, TIME]
        ]
        if away:
            notes.append(
                f"{len(away)} setdest {'move' if len(away) > 1 else 'moves'} a host while it is absent (the "
                f"first: host {min(away)[1]} at {min(away)[0]:.15g} s); "
                "check that movement and activity are from one SUMO run"
            )
        if activity == path and os.path.isfile(other := activity_file(path)):
            notes.append(f"{other.name} next to it is ignored, because the file itself has such lines")
        return notes
    first_leg = min((node.legs[0, LINE] for node in script.nodes.values() if len(node.legs)), default=0)
    late = [name for name, node in script.nodes.items() if node.line > first_leg and _comes(node)]
    beside = activity_file(path)
    if (
        not late
        and "ns2mobility" not in path.name.lower()
        and not nsdoubts.leaving([node.legs for node in script.nodes.values()])
    ):
        return []
    who = (
        f"{_some(late)} with a first setdest to where they are, as SUMO writes for a car that appears then"
        if late
        else "hosts that appear late or leave"
    )
    return [
        f"{who}: they stay at their first place until their first leg, and at their last place after their "
        f"last one; add {beside.name} next to it to say when they are present"
    ]


def _comes(node: _Node) -> bool:
    """Whether its first setdest leads to where it is placed, after the start."""
    if not len(node.legs):
        return False
    time, *numbers = map(float, node.legs[node.legs[:, TIME].argmin()])
    # with speed 0 as well: so cars depart, unless told otherwise
    return time > 0 and math.dist(numbers[:2], node.origin[:2]) <= _APART


def _some(names: list[str]) -> str:
    shown = ", ".join(sorted(names, key=lambda name: (len(name), name))[:5]) + (", ..." if len(names) > 5 else "")
    return f"{len(names)} host{'s' if len(names) > 1 else ''} ({shown})"


def _drive(
    path: Path, node: _Node, script: _Script, dimensions: int, jump: bool, lives: list[tuple[float, float]] | None
) -> Trajectory:
    """Carry out a node's commands. The loop runs once per leg, so it avoids calls."""
    commands, place = _commands(node, script.high), node.origin
    times, points = [min([0.0, *commands[0][:1]])], [place]
    origin, left, target, arrival = place, times[0], place, times[0]
    for time, x, y, z, speed, line in zip(*commands):
        if left < time and target != origin:
            script.moves += 1
            if (share := (arrival - left) / (time - left)) > script.longest:
                script.longest = share
        if time >= arrival:
            place = target
        else:
            share, (a, b, c) = (time - left) / (arrival - left), origin
            place = (a + share * (target[0] - a), b + share * (target[1] - b), c + share * (target[2] - c))
            arrival = time
            script.left.append(math.dist(place, target))
        if arrival > times[-1] or place != points[-1]:
            times.append(arrival)
            points.append(place)
        if time > arrival:
            _reach(times, points, time, place)
        origin, left, target = place, time, (x, y, place[2] if math.isnan(z) else z)
        if speed > 0:
            arrival = time + math.dist(place, target) / speed
            if arrival > FARTHEST:
                cure = "use 0 m/s (stop) or a higher speed"
                raise TraceError(path, int(line), f"found speed {speed:g}, too slow to ever arrive; {cure}")
            continue
        if speed < 0:
            raise TraceError(path, int(line), f"found speed {speed:g}; expected 0 m/s (stop) or more")
        if speed == 0:
            script.still += math.dist(target, place) > _APART
            target = target if jump else place
        else:  # a scheduled position
            target = tuple(old if math.isnan(new) else new for old, new in zip(place, target))
            if len(times) > 1 and times[-2] == time:  # X_ and Y_ at one time are one jump
                del times[-1], points[-1]
        origin, arrival = target, time
        _reach(times, points, time, target)
    if target != points[-1]:
        _reach(times, points, arrival, target)
    alive = () if lives is None else (np.array(lives).reshape(-1, 2),)
    coordinates = np.fromiter(chain.from_iterable(points), float).reshape(-1, 3)
    return Trajectory(np.array(times), coordinates[:, :dimensions], *alive)


def _commands(node: _Node, high: bool) -> list[list[float]]:
    """Legs and scheduled positions by time, then in file order, as columns: time, x, y, z, speed, line.

    NaN stands for what a command does not give. Unless the file has heights, a fourth number is DisasterArea's status,
    which ns-2 ignores.
    """
    rows = node.legs.copy()
    flat = np.isnan(rows[:, FOURTH]) | (not high)
    rows[flat, FOURTH], rows[flat, THIRD] = rows[flat, THIRD], np.nan
    if node.sets:
        sets = np.full((len(node.sets), rows.shape[1]), np.nan)
        for row, (_, time, (axis, value), line) in zip(sets, node.sets):
            row[TIME], row[X + int(axis)], row[LINE] = time, value, line
        rows = np.insert(rows, [before for before, *_ in node.sets], sets, axis=0)
    return list(rows[np.argsort(rows[:, TIME], kind="stable")].T.tolist())


def _reach(times: list[float], points: list[tuple[float, ...]], time: float, place: tuple[float, ...]) -> None:
    if time > times[-1] or place != points[-1]:
        times.append(time)
        points.append(place)


def _duration(path: Path, script: _Script, beside: params.Parameters, last: float) -> tuple[float | None, str]:
    """How long the trace is declared to last, and where its duration comes from."""
    if beside.nodes is not None and beside.nodes[0] != len(script.nodes):
        raise TraceError(
            path,
            None,
            f"found {len(script.nodes)} nodes, but {beside.nodes[0]:.12g} in line "
            f"{beside.nodes[1]} of {beside.path.name} "
            "next to it; use files from one BonnMotion run",
        )
    if beside.duration is not None:
        return beside.duration, f"from {beside.path.name}"
    more = f"a line `set val(duration) SECONDS` in {beside.path.name} next to it declares more"
    if (time := script.header.duration(last)) is not None:
        return time, f"from max time in its header; {more}"
    return None, f"from its last leg; {more}"
