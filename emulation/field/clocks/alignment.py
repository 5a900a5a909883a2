"""The clocks of field nodes, brought together from what they recorded of each other's datagrams.

Every life of a node has a clock of its own that begins anywhere and goes a little wrong (20 millionths are usual for
a crystal). A datagram that A sent at a by its clock and B heard at b by its own bounds the offset of the two: b - a
is the offset and the datagram's delay. In the other direction the delay counts the other way, so the offset lies
between the smallest b - a of one direction and the largest of the other; their middle is taken, per minute, and half
of the gap is how wrong it may be (the symmetric-delay argument of NTP, RFC 5905, section 8, over broadcasts).

A record that is wrong or forged makes a bound that contradicts the others. In each window of time the likeliest offset
is sought (after Marzullo's algorithm, RFC 5905, section 11.2.1); the bounds that it contradicts are thrown out and
named (agreeing.py). Where those may be the true ones, the stated error covers them (`Aligned.doubts`).

Hosts move, so a pair may hear each other for only a part of the walk, and its clocks drift apart afterwards. Each
minute is therefore aligned again, along the pairs that were in touch then (`_followed`). The error that a clock
states is then widened until it provably covers every delivery (`_proved`).

Lives that ran side by side on one machine share its monotonic clock, and need no estimate (`_one_machine`).

Lives that heard nobody are placed by their wall clocks, as far as those can be believed (`_placed`); the others are
left out, and named. What still does not fit in the end is named, too (clockdoubts.py).
"""

from __future__ import annotations

import heapq
import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import combinations, pairwise, permutations, product
from typing import NamedTuple

import numpy as np

from roamcast.emulation.field.clocks import bounds as clockbounds
from roamcast.emulation.field.clocks.bounds import DRIFT as DRIFT
from roamcast.emulation.field.clocks.bounds import WANDER, Bound, Corridor, Pair
from roamcast.emulation.field.clocks.bounds import LifeId as LifeId
from roamcast.emulation.field.clocks.outliers import SLACK, Delays, agreeing, first_and_last, telling

MINUTE = 60.0  # s of one estimate
APART = 1.0  # s by which the wall clock of two lives of a node may let them overlap
BORN = 1_672_531_200.0  # unix time: the first day of 2023. No life of this software began before
ROUNDING = 1e-3  # s by which a datagram may seem to arrive before it was sent, on one machine
REFERENCE, MACHINE, DATAGRAMS, ONE_WAY, WALL = "reference", "machine", "datagrams", "one way", "wall clock"

# of two lives: how many bounds were thrown out, and off by how much (s) at most
Disagreeing = dict[Pair, tuple[int, float]]


@dataclass
class Life:
    """What one life of a node recorded that tells of clocks. Times in s of its own clock."""

    first: float = math.inf
    last: float = -math.inf
    walls: list[float] = field(default_factory=list)  # unix time less own time, at each look at the wall clock
    sent: dict[int, float] = field(default_factory=dict)  # counter -> when
    heard: dict[LifeId, list[tuple[int, float]]] = field(default_factory=lambda: defaultdict(list))  # counter, when
    followed: dict[LifeId, list[tuple[float, float]]] = field(default_factory=lambda: defaultdict(list))
    """Of events: when the other published it by its clock, when it came here."""
    machine: str | None = None  # the id of its machine's monotonic clock
    zero: float = 0.0  # s of that clock at own time 0

    @property
    def wall(self) -> float | None:
        """The last confirmed of `walls`. None without any, or if the clock stands before this software was made."""
        last = (self.confirmed_walls or self.walls or [-math.inf])[-1]
        return last if last + self.first >= BORN else None

    @property
    def confirmed_walls(self) -> list[float]:
        """Those of `walls` that agree with the one before, so that one bad record says nothing."""
        return [wall for before, wall in pairwise(self.walls) if abs(wall - before) < 1.0]


class Clock(NamedTuple):
    """How the times of one life become the run's: `offsets` (s) at times `at` of its own clock, between them in
    proportion, beyond them as at the nearest."""

    at: tuple[float, ...]
    offsets: tuple[float, ...]
    by: str  # REFERENCE, MACHINE, DATAGRAMS, ONE_WAY or WALL
    wrong: (
        float  # s it may be off against the reference at most; nan when nothing tells; inf when only events do, one way
    )

    def run_time(self, t: float) -> float:
        """The run's time at `t` of this clock."""
        return t + self.offset(t)

    def offset(self, t: float) -> float:
        k = bisect_right(self.at, t)
        if k == 0 or k == len(self.at):
            return self.offsets[min(k, len(self.at) - 1)]
        share = (t - self.at[k - 1]) / (self.at[k] - self.at[k - 1])
        return self.offsets[k - 1] + share * (self.offsets[k] - self.offsets[k - 1])


class _Edge(NamedTuple):
    """What two lives know of each other: the offset of the second's clock against the first's at times of the
    first's, and how wrong it may be."""

    at: tuple[float, ...]
    offsets: tuple[float, ...]
    wrong: float
    by: str

    def turned(self) -> _Edge:
        at = tuple(t + o for t, o in zip(self.at, self.offsets, strict=True))
        return _Edge(at, tuple(-o for o in self.offsets), self.wrong, self.by)


_Edges = Mapping[LifeId, Mapping[LifeId, _Edge]]


class Walk(NamedTuple):
    """Lives that heard each other, and when that was."""

    number: int  # from 1 on, by when they began
    lives: list[LifeId]
    began: float | None  # unix time, by their latest wall clock; None when none can be believed
    seconds: float  # that it lasted


class Aligned(NamedTuple):
    """The clocks of the lives that can be placed, why the others cannot, and which records disagreed with the rest."""

    clocks: dict[LifeId, Clock]
    left_out: dict[LifeId, str]
    disagreeing: Disagreeing
    walks: list[Walk]  # that could be chosen, by their numbers
    walk: int  # the number of the one that was
    doubts: dict[Pair, float]  # s by which records of two lives contradict others, if nothing tells which are true


class NoSuchWalk(Exception):
    """The walk that was asked for is not there; `walks` has those that are."""

    def __init__(self, walks: list[Walk]) -> None:
        super().__init__()
        self.walks = walks


def align(lives: Mapping[LifeId, Life], number: int | None = None) -> Aligned:
    """A clock for each life that can be placed. Time 0 of the run is when the first of them begins. `number`: of the
    walk; None for the one of the most nodes (`_weight`). Raises NoSuchWalk."""
    if not lives:
        return Aligned({}, {}, {}, [], 0, {})
    edges, corridors, disagreeing, doubts = _edges(lives)
    _drop_namesakes(edges, lives)
    _drop_recordings(edges, lives)
    groups = _groups(edges)
    walk = max(groups, key=lambda group: _weight(group, groups, lives))
    walks = _walks(groups, walk, lives, edges)
    if number is not None:
        if not 1 <= number <= len(walks):
            raise NoSuchWalk(walks)
        walk = walks[number - 1].lives
    clocks: dict[LifeId, Clock] = {}
    left_out: dict[LifeId, str] = {}
    chief = _longest(walk, lives)
    clocks[chief] = Clock((0.0,), (0.0,), REFERENCE, 0.0)
    _spread(chief, clocks, edges)
    for group in groups:
        if group is not walk:
            placed = _placed(group, walk, lives, clocks)
            if isinstance(placed, str):
                left_out.update(dict.fromkeys(group, placed))
                continue
            root, offset = placed
            clocks[root] = Clock((0.0,), (offset,), WALL, math.nan)
            _spread(root, clocks, edges)
    seconds = next(one.seconds for one in walks if one.lives == walk)
    followed = _followed(clocks, _useful(edges, clocks, DRIFT * seconds))
    misfits = _misfits(followed, edges, WANDER * seconds) | _misfits(clocks, edges, DRIFT * seconds)
    for name, clock in followed.items() if misfits else ():  # any pair on the ways between those may be the false one
        followed[name] = clock._replace(wrong=clock.wrong + max(misfits.values()) * (clock.by == DATAGRAMS))
    clocks = _proved(followed, edges, corridors, lives)
    for group, twice in _twice(groups, clocks, lives):
        for name in group:
            del clocks[name]
            who = ("it", "its") if name[0] == twice else (f"node {twice}, which it met,", "that")
            left_out[name] = (
                f"it exchanged no datagram with the others, and its wall clock puts {who[0]} at the time of another "
                f"life of {who[1]} node"
            )
    start = min(clock.run_time(lives[name].first) for name, clock in clocks.items())
    clocks = {name: clock._replace(offsets=tuple(o - start for o in clock.offsets)) for name, clock in clocks.items()}
    number = next(one.number for one in walks if one.lives == walk)
    return Aligned(clocks, left_out, disagreeing, walks, number, doubts | misfits)


def _drop_namesakes(edges: dict[LifeId, dict[LifeId, _Edge]], lives: Mapping[LifeId, Life]) -> None:
    """Remove one-way edges that put a life where another life of its node is by datagrams in both ways. It heard an
    earlier life with the same epoch, as a device with a read-only card and no clock has them."""
    for name, own in edges.items():
        spans = {a: [t - edge.offsets[0] for t in (lives[a].first, lives[a].last)] for a, edge in own.items()}
        for a, b in permutations(list(own), 2):
            if a[0] == b[0] and a in own and b in own and (own[a].by, own[b].by) == (ONE_WAY, DATAGRAMS):
                if min(spans[a][1], spans[b][1]) - max(spans[a][0], spans[b][0]) > APART:
                    del own[a], edges[a][name]


def _drop_recordings(edges: dict[LifeId, dict[LifeId, _Edge]], lives: Mapping[LifeId, Life]) -> None:
    """Remove one-way edges that would join two groups so that a node lives twice at once. One event or datagram of
    another walk makes such an edge, if somebody plays it again. A group's lives know each other in both ways."""
    sure = {name: {other: edge for other, edge in own.items() if edge.by != ONE_WAY} for name, own in edges.items()}
    group_of: dict[LifeId, dict[LifeId, Clock]] = {}  # the clocks of its group, against one of them
    for group in _groups(sure):
        clocks = {group[0]: Clock((0.0,), (0.0,), REFERENCE, 0.0)}
        _spread(group[0], clocks, sure)
        group_of |= dict.fromkeys(group, clocks)

    def spans(name: LifeId, t: float) -> list[tuple[int, float, float]]:
        """Each node of this life's group, with its first and last time, counted from `t` of this life."""
        zero = group_of[name][name].run_time(t)
        return [
            (one[0], clock.run_time(lives[one].first) - zero, clock.run_time(lives[one].last) - zero)
            for one, clock in group_of[name].items()
        ]

    for a, b in [(a, b) for a in edges for b in edges[a] if a < b and group_of[a] is not group_of[b]]:
        t, offset = edges[a][b].at[0], edges[a][b].offsets[0]
        for (node, first, last), (other, begins, ends) in product(spans(a, t), spans(b, t + offset)):
            if node == other and min(last, ends) - max(first, begins) > APART:
                del edges[a][b], edges[b][a]
                break


def _twice(
    groups: Sequence[list[LifeId]], clocks: Mapping[LifeId, Clock], lives: Mapping[LifeId, Life]
) -> Iterator[tuple[list[LifeId], int]]:
    """Groups whose wall clock puts one of their nodes where another of its lives is, and that node. No node lives
    twice, so the clock is wrong for all of the group."""
    spans = {name: (one.run_time(lives[name].first), one.run_time(lives[name].last)) for name, one in clocks.items()}
    placed = [group for group in groups if group[0] in clocks and clocks[group[0]].by == WALL]
    for group in sorted(placed, key=lambda group: min(spans[name][0] - spans[name][1] for name in group)):
        for a, b in product(group, spans.keys() - group):
            if a[0] == b[0] and min(spans[a][1], spans[b][1]) - max(spans[a][0], spans[b][0]) > APART:
                spans = {name: span for name, span in spans.items() if name not in group}
                yield group, a[0]
                break


def _walks(
    groups: Sequence[list[LifeId]], walk: list[LifeId], lives: Mapping[LifeId, Life], edges: _Edges
) -> list[Walk]:
    """Groups of two nodes or more, and where the walk itself is of one node, all; those whose time is not known come
    last."""
    found = []
    for group in groups:
        if len({node for node, _ in group}) > 1 or len({node for node, _ in walk}) == 1:
            clocks = {(root := _longest(group, lives)): Clock((0.0,), (0.0,), REFERENCE, 0.0)}
            _spread(root, clocks, edges)
            begins = min(clocks[name].run_time(lives[name].first) for name in group)
            ends = max(clocks[name].run_time(lives[name].last) for name in group)
            wall = max(_walls(group, lives, clocks), default=None)  # a clock that stood still is late
            found.append(Walk(0, group, None if wall is None else wall + begins, ends - begins))
    found.sort(key=lambda one: (one.began is None, one.began or 0.0, one.lives))
    return [one._replace(number=k) for k, one in enumerate(found, 1)]


# ---- lives that exchanged nothing with the others ------------------------------------------------
def _groups(edges: _Edges) -> list[list[LifeId]]:
    """Lives that are connected, each group in order."""
    groups, done = [], set()
    for name in sorted(edges):
        if name not in done:
            group, waiting = [], [name]
            done.add(name)
            while waiting:
                one = waiting.pop()
                group.append(one)
                waiting += edges[one].keys() - done
                done.update(edges[one])
            groups.append(sorted(group))
    return groups


def _walls(group: Sequence[LifeId], lives: Mapping[LifeId, Life], clocks: Mapping[LifeId, Clock]) -> list[float]:
    """Unix time less the time of `clocks`, by each wall clock of the group that can be believed."""
    return [wall - clocks[name].offset(lives[name].first) for name in group if (wall := lives[name].wall) is not None]


def _longest(group: Sequence[LifeId], lives: Mapping[LifeId, Life]) -> LifeId:
    return min(group, key=lambda name: (lives[name].first - lives[name].last, name))


def _weight(
    group: Sequence[LifeId], groups: Sequence[Sequence[LifeId]], lives: Mapping[LifeId, Life]
) -> tuple[int, int, bool, float]:
    """The walk is the group of the most nodes; of several the one whose wall clocks most others confirm, and then the
    longest."""
    times = _times(group, lives)
    confirmed = sum(
        any(_meet(mine, other) for mine in times for other in _times(one, lives)) for one in groups if one is not group
    )
    return (
        len({node for node, _ in group}),
        confirmed,
        bool(times),
        max(lives[name].last - lives[name].first for name in group),
    )


def _times(group: Sequence[LifeId], lives: Mapping[LifeId, Life]) -> list[tuple[float, float]]:
    """When its lives were, by each of their wall clocks that can be believed."""
    return [
        (wall + lives[name].first, wall + lives[name].last) for name in group if (wall := lives[name].wall) is not None
    ]


def _meet(a: tuple[float, float], b: tuple[float, float]) -> bool:
    return a[0] <= b[1] and b[0] <= a[1]


def _placed(
    group: Sequence[LifeId], walk: Sequence[LifeId], lives: Mapping[LifeId, Life], clocks: Mapping[LifeId, Clock]
) -> tuple[LifeId, float] | str:
    """A life of the group and its clock's offset against the walk's, or why the group cannot be placed.

    A wall clock is believed when it puts its life, in part at least, into the time of the walk by a wall clock of the
    walk, the latest first (a clock that stood still is late). Outside of that time no delivery is expected from or to a
    life: if its clock were wrong, what it published would be missing from the result in silence.
    """
    alone = "it exchanged no datagram with the others, and "
    told = {name: wall for name in group if (wall := lives[name].wall) is not None}
    if not told:
        said = [wall + lives[name].first for name in group for wall in lives[name].walls[-1:]]
        return alone + (f"its wall clock said {_date(max(said))}" if said else "it recorded no wall clock")
    root = _longest(list(told), lives)
    known = sorted(_walls(walk, lives, clocks), reverse=True)
    if not known:
        return alone + "none of their wall clocks can be trusted, so its time is unknown"
    begins = min(clocks[name].run_time(lives[name].first) for name in walk)
    ends = max(clocks[name].run_time(lives[name].last) for name in walk)
    own = told[root] + lives[root].first, told[root] + lives[root].last
    for apart in known:
        if _meet(own, (begins + apart, ends + apart)):
            return root, told[root] - apart
    early = begins + known[0] - own[1]
    when = (
        f"ended {_span(early)} before they began"
        if early > 0
        else f"began {_span(own[0] - ends - known[0])} after they ended"
    )
    return alone + f"by its wall clock ({_date(own[0])}) it {when}"


def _date(unix: float) -> str:
    return f"{datetime.fromtimestamp(unix, UTC):%Y-%m-%d %H:%M}"


def _span(seconds: float) -> str:
    for size, name in ((86400.0, "days"), (3600.0, "h"), (60.0, "min")):
        if seconds >= 2 * size:
            return f"{seconds / size:,.0f} {name}"
    return f"{seconds:.0f} s"


# ---- lives that are connected ----------------------------------------------------------------------
def _spread(root: LifeId, clocks: dict[LifeId, Clock], edges: _Edges) -> None:
    """Clocks for all who are connected with `root`, along the surest ways."""
    root_by = clocks[root].by
    waiting: list[tuple[float, LifeId, LifeId | None]] = [(0.0, root, None)]
    done: set[LifeId] = set()
    while waiting:
        wrong, name, source = heapq.heappop(waiting)
        if name in done:
            continue
        done.add(name)
        if source is not None:
            edge = edges[name][source]  # of the source's clock against this one's
            other = clocks[source]
            if edge.by == MACHINE:  # it drifts as the source does
                edge = edge._replace(
                    at=tuple(t - edge.offsets[0] for t in other.at), offsets=edge.offsets * len(other.at)
                )
            offsets = tuple(o + other.offset(t + o) for t, o in zip(edge.at, edge.offsets, strict=True))
            by = WALL if root_by == WALL else ONE_WAY if ONE_WAY in (edge.by, other.by) else DATAGRAMS
            if edge.by == MACHINE and other.by in (REFERENCE, MACHINE):
                by = MACHINE
            unbounded = by == WALL or (by == ONE_WAY and wrong < math.inf)
            clocks[name] = Clock(edge.at, offsets, by, math.nan if unbounded else wrong)
        for neighbor, edge in edges[name].items():
            if neighbor not in done:
                heapq.heappush(waiting, (wrong + edge.wrong, neighbor, name))


def _useful(edges: _Edges, clocks: Mapping[LifeId, Clock], drift: float) -> _Edges:
    """Without meetings that say less than the two clocks do after `drift` (s), as when one slow event bounds them."""
    return {
        a: {b: edge for b, edge in own.items() if not edge.wrong > clocks[a].wrong + clocks[b].wrong + drift}
        for a, own in edges.items()
        if a in clocks
    }


def _followed(clocks: Mapping[LifeId, Clock], edges: _Edges) -> dict[LifeId, Clock]:
    """The clocks, corrected so that in each minute those agree that were in touch then, directly or over others.

    A group without the reference follows one of its members, so its delays stay right while it drifts as a whole.
    """
    ranked = sorted(clocks, key=lambda name: (not clocks[name].wrong < math.inf, clocks[name].by != REFERENCE, name))
    minutes = {
        int(clocks[a].run_time(t) // MINUTE) + beside  # a meeting begins before its first estimate
        for beside in (-1, 0, 1)
        for a in clocks
        for edge in edges[a].values()
        for t in (edge.at if edge.by == DATAGRAMS else ())
    }
    shift = dict.fromkeys(clocks, 0.0)
    knots: dict[LifeId, dict[float, float]] = {name: {} for name in clocks}  # own time -> shift
    wrong = {name: clock.wrong for name, clock in clocks.items()}
    for minute in sorted(minutes):
        now = (minute + 0.5) * MINUTE
        own = {name: now - clock.offset(now - clock.offsets[0]) for name, clock in clocks.items()}
        for source, name, offset, off in _in_touch(ranked, edges, own):
            there = own[source] + offset
            shift[name] = clocks[source].run_time(own[source]) + shift[source] - clocks[name].run_time(there)
            knots[source].setdefault(own[source], shift[source])
            knots[name][own[name]], wrong[name] = shift[name], max(wrong[name], off)
    return {name: _shifted(clock, knots[name])._replace(wrong=wrong[name]) for name, clock in clocks.items()}


def _in_touch(
    ranked: Sequence[LifeId], edges: _Edges, own: Mapping[LifeId, float]
) -> Iterator[tuple[LifeId, LifeId, float, float]]:
    """The surest ways at one moment, which is `own` by each clock: (source, life, the offset of the life's clock
    against the source's, how wrong it may be against its group's first). A source comes before those that follow it."""
    done: set[LifeId] = set()
    for root in ranked:
        waiting = [(0.0, 0.0, root, root, 0.0)]
        while waiting:
            cost, wrong, name, source, offset = heapq.heappop(waiting)
            if name in done:
                continue
            done.add(name)
            if name != root:
                yield source, name, offset, wrong
            t = own[name]
            for other, edge in edges[name].items():
                beyond = 0.0 if edge.by == MACHINE else max(edge.at[0] - t, t - edge.at[-1], 0.0)
                if edge.by != ONE_WAY and beyond <= 2 * MINUTE and other in own and other not in done:
                    stale = DRIFT * beyond + WANDER * max(_away(edge.at, t) - MINUTE, 0.0) * (edge.by != MACHINE)
                    way = cost + edge.wrong + stale, wrong + edge.wrong
                    heapq.heappush(waiting, (*way, other, name, Clock(edge.at, edge.offsets, "", 0.0).offset(t)))


def _misfits(clocks: Mapping[LifeId, Clock], edges: _Edges, drift: float) -> dict[Pair, float]:
    """Pairs whose own estimate differs from their clocks by more than all errors and `drift` (s), and by how much (s)
    the clocks can then be off. A meeting that is forged as a whole contradicts only the ways over other lives."""
    found = {}
    for a, b, edge in ((a, b, edge) for a in clocks for b, edge in edges[a].items() if a < b and edge.by == DATAGRAMS):
        met = zip(edge.at, edge.turned().at, strict=True)
        apart = max(abs(clocks[b].run_time(there) - clocks[a].run_time(t)) for t, there in met)
        if apart > edge.wrong + clocks[a].wrong + clocks[b].wrong + drift + SLACK:
            found[a, b] = apart + edge.wrong + drift + SLACK
    return found


def _proved(
    clocks: Mapping[LifeId, Clock], edges: _Edges, corridors: Mapping[Pair, Corridor], lives: Mapping[LifeId, Life]
) -> dict[LifeId, Clock]:
    """The clocks, with errors so wide that the sum of two covers their deliveries and the minutes of their meetings."""
    timelines = {
        name: clockbounds.Timeline(
            np.array(clock.at), np.array(clock.offsets), *map(clock.run_time, (lives[name].first, lives[name].last))
        )
        for name, clock in clocks.items()
        if clock.by in (REFERENCE, MACHINE, DATAGRAMS)
    }
    spans = {}
    for a, b in permutations(timelines, 2):
        edge = edges[a].get(b)
        met = zip(edge.at, edge.turned().at, strict=True) if edge and edge.by == DATAGRAMS and a < b else ()
        if DATAGRAMS in (clocks[a].by, clocks[b].by) and (rows := [*lives[b].followed.get(a, ()), *met]):
            spans[a, b] = np.array(rows)
    wrong = {name: clock.wrong for name, clock in clocks.items()}
    for pair, error in sorted(clockbounds.errors(timelines, corridors, spans).items(), key=lambda one: -one[1]):
        surer, other = sorted(pair, key=lambda name: (clocks[name].by != DATAGRAMS, wrong[name]))
        if clocks[other].by == DATAGRAMS:
            wrong[other] = max(wrong[other], error / 2)
        wrong[surer] = max(wrong[surer], error - wrong[other])
    return {name: clock._replace(wrong=wrong[name]) for name, clock in clocks.items()}


def _away(times: Sequence[float], t: float) -> float:
    """How far `t` is from the nearest of some sorted times."""
    k = bisect_right(times, t)
    return min(abs(t - near) for near in times[max(k - 1, 0) : k + 1])


def _shifted(clock: Clock, knots: Mapping[float, float]) -> Clock:
    """The clock with these shifts (s) at times of its own, in their order."""
    if not any(knots.values()):
        return clock
    shift, at = Clock(tuple(knots), tuple(knots.values()), "", 0.0), sorted({*clock.at, *knots})
    return clock._replace(at=tuple(at), offsets=tuple(clock.offset(t) + shift.offset(t) for t in at))


def _edges(
    lives: Mapping[LifeId, Life],
) -> tuple[dict[LifeId, dict[LifeId, _Edge]], dict[Pair, Corridor], Disagreeing, dict[Pair, float]]:
    edges: dict[LifeId, dict[LifeId, _Edge]] = {name: {} for name in lives}
    corridors: dict[Pair, Corridor] = {}
    disagreeing: Disagreeing = {}
    doubts: dict[Pair, float] = {}
    pairs = {
        tuple(sorted((name, other)))
        for name, life in lives.items()
        for other in (*life.heard, *life.followed)
        if other in lives and other != name
    }
    shared = _one_machine(lives)
    for a, b in sorted(pairs | shared.keys()):
        forth, back = _bounds(lives[a], a, lives[b], False), _bounds(lives[b], b, lives[a], True)
        highest, lowest, thrown, doubt = agreeing(forth, back)
        if thrown:
            disagreeing[a, b] = len(thrown), max(thrown)
        edge = _estimate(highest, lowest)
        if edge is not None and edge.by == ONE_WAY and not forth[0] and not back[0]:
            edge = edge._replace(wrong=math.inf)  # an event may have waited for any time
        top, floor = min((x for _, x in highest), default=math.inf), max((x for _, x in lowest), default=-math.inf)
        # clones of a running virtual machine have the same id, so the datagrams have to agree
        if (a, b) in shared and floor - ROUNDING <= shared[a, b] <= top + ROUNDING:
            edge = _Edge((0.0,), (shared[a, b],), 0.0, MACHINE)
            corridors[a, b] = Corridor([(0.0, shared[a, b])], [(0.0, shared[a, b])], fixed=True)
        elif edge is not None:
            if doubt:
                edge, doubts[a, b] = edge._replace(wrong=edge.wrong + doubt), doubt
            if highest and lowest:
                corridors[a, b] = Corridor([(t, x + doubt) for t, x in highest], [(t, x - doubt) for t, x in lowest])
        if edge is not None:
            edges[a][b], edges[b][a] = edge, edge.turned()
    return edges, corridors, disagreeing, doubts


def _one_machine(lives: Mapping[LifeId, Life]) -> dict[Pair, float]:
    """The offset in s of each pair of lives that overlapped on one machine. Others may belong to different walks."""
    return {
        (a, b): one.zero - other.zero
        for (a, one), (b, other) in combinations(sorted(item for item in lives.items() if item[1].machine), 2)
        if one.machine == other.machine
        and _meet((one.zero + one.first, one.zero + one.last), (other.zero + other.first, other.zero + other.last))
    }


def delays(sender: Life, name: LifeId, hearer: Life, there: bool = False, with_events: bool = True) -> list[Bound]:
    """(time, hearer's less sender's time) of what one got of the other; the time is the sender's, or with `there`
    the hearer's."""
    sampled, events = _bounds(sender, name, hearer, there)
    return sampled + events * with_events


def datagrams(sender: Life, name: LifeId, hearer: Life) -> list[tuple[float, float]]:
    """When each datagram that both recorded was sent, and when it was heard, by their own clocks."""
    return [(sender.sent[n], t) for n, t in first_and_last(hearer.heard.get(name, ())) if n in sender.sent]


def _bounds(sender: Life, name: LifeId, hearer: Life, there: bool) -> Delays:
    """The `delays` of datagrams, and those of events."""
    sampled, events = (
        [(heard if there else sent, heard - sent) for sent, heard in both]
        for both in (datagrams(sender, name, hearer), hearer.followed.get(name, []))
    )
    return sampled, events


# ---- estimates --------------------------------------------------------------------------------------
def _estimate(highest: Sequence[tuple[float, float]], lowest: Sequence[tuple[float, float]]) -> _Edge | None:
    """From bounds of the offset from above and from below, each (time, bound)."""
    if not highest and not lowest:
        return None
    if not highest or not lowest:  # a datagram takes some time, at least none
        t, bound = min(highest, key=lambda x: x[1]) if highest else max(lowest, key=lambda x: x[1])
        return _Edge((t,), (bound,), 1.0, ONE_WAY)
    tops, floors = _by_minute(highest, min), _by_minute(lowest, max)
    minutes = telling(tops, floors, MINUTE)
    if not minutes:  # the two that are nearest in time, between which the clocks drifted
        known = sorted(floors)
        top = min(tops, key=lambda minute: _away(known, minute))
        floor = min(floors, key=lambda minute: abs(minute - top))
        wrong = (abs(tops[top] - floors[floor]) + DRIFT * MINUTE * (abs(top - floor) - 1)) / 2
        return _Edge(((top + floor + 1) / 2 * MINUTE,), ((tops[top] + floors[floor]) / 2,), wrong, DATAGRAMS)
    at = tuple((m + 0.5) * MINUTE for m in minutes)
    offsets = tuple((tops[m] + floors[m]) / 2 for m in minutes)
    wrong = max(abs(tops[m] - floors[m]) / 2 for m in minutes)
    return _Edge(at, offsets, wrong, DATAGRAMS)


def _by_minute(bounds: Sequence[tuple[float, float]], best: Callable[[float, float], float]) -> dict[int, float]:
    found: dict[int, float] = {}
    for t, bound in bounds:
        minute = int(t // MINUTE)
        found[minute] = bound if minute not in found else best(found[minute], bound)
    return found
