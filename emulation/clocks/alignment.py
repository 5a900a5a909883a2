"""Estimate the offsets between node clocks from the datagrams that the nodes exchanged.

A datagram sent at local time a and received at local time b bounds the offset by b - a; the reverse direction bounds it
from the other side. The estimate follows the midpoint of the tightest bounds (drift.py), and the error is half their
gap (as in NTP, RFC 5905, section 8). Estimates are propagated along the most accurate paths, and again for each minute,
because hosts part and their clocks drift. Isolated incarnations are placed by their wall clocks if those are plausible,
and are excluded otherwise.
"""

import heapq
import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import combinations, pairwise, permutations, product
from typing import NamedTuple

import numpy as np

from roamcast.emulation.clocks import bounds
from roamcast.emulation.clocks.bounds import (
    GRID_STEP,
    MAX_DRIFT,
    MAX_WANDER,
    IncarnationId,
    OffsetRange,
    Pair,
)
from roamcast.emulation.clocks.drift import MINUTE, estimate
from roamcast.emulation.clocks.outliers import SLACK, Delays, first_and_last, reject_outliers

MAX_OVERLAP = 1.0  # s by which two incarnations of a node may appear to overlap
MIN_WALL_TIME = 1_672_531_200.0  # Unix time of 2023-01-01; an earlier wall clock was never set
ROUNDING = 1e-3  # s by which a datagram may seem to arrive before it was sent, on one machine
REFERENCE = "reference"
MACHINE = "machine"
DATAGRAMS = "datagrams"
ONE_WAY = "one way"
WALL = "wall clock"
_ISOLATED = "it exchanged no datagram with the others"

# number of rejected samples, and their largest deviation (s)
type Outliers = dict[Pair, tuple[int, float]]


@dataclass
class Observations:
    """The timing records of one incarnation of a node, in s of its local clock."""

    first: float = math.inf
    last: float = -math.inf
    wall_offsets: list[float] = field(default_factory=list)  # Unix time minus local time, for each reading
    sent: dict[int, float] = field(default_factory=dict)  # counter -> when
    heard: dict[IncarnationId, list[tuple[int, float]]] = field(
        default_factory=lambda: defaultdict(list)
    )  # counter, when
    deliveries: dict[IncarnationId, list[tuple[float, float]]] = field(default_factory=lambda: defaultdict(list))
    """By publisher: (publication time by the publisher's clock, delivery time)."""
    machine: str | None = None  # the id of its machine's monotonic clock
    zero: float = 0.0  # reading of that clock at local time 0

    @property
    def wall(self) -> float | None:
        """The latest wall offset that two readings agree on, or None if the wall clock was never set."""
        confirmed = [wall for before, wall in pairwise(self.wall_offsets) if abs(wall - before) < 1.0]
        last = (confirmed or self.wall_offsets or [-math.inf])[-1]
        return last if last + self.first >= MIN_WALL_TIME else None


class Clock(NamedTuple):
    """A piecewise linear map from local time to run time: `offsets` (s) at the local times `at`."""

    at: tuple[float, ...]
    offsets: tuple[float, ...]
    method: str  # REFERENCE, MACHINE, DATAGRAMS, ONE_WAY or WALL
    error: float  # bound in s against the reference; nan if unknown, inf if based only on one-way events

    def run_time(self, t: float) -> float:
        """Convert local time to run time (s)."""
        return t + self.offset(t)

    def offset(self, t: float) -> float:
        k = bisect_right(self.at, t)
        if k == 0 or k == len(self.at):
            return self.offsets[min(k, len(self.at) - 1)]
        share = (t - self.at[k - 1]) / (self.at[k] - self.at[k - 1])
        return self.offsets[k - 1] + share * (self.offsets[k] - self.offsets[k - 1])


class _Edge(NamedTuple):
    """The estimated offset of a second clock against a first, at local times of the first."""

    at: tuple[float, ...]
    offsets: tuple[float, ...]
    error: float
    method: str

    def reverse(self) -> _Edge:
        at = tuple(t + o for t, o in zip(self.at, self.offsets, strict=True))
        return _Edge(at, tuple(-o for o in self.offsets), self.error, self.method)


type Network = Mapping[IncarnationId, Observations]
type Clocks = Mapping[IncarnationId, Clock]
type _Edges = Mapping[IncarnationId, Mapping[IncarnationId, _Edge]]


class Walk(NamedTuple):
    """A field experiment: a group of incarnations connected by the datagrams that they exchanged."""

    number: int  # from 1, in order of start
    members: list[IncarnationId]
    start: float | None  # Unix time; None if no wall clock is plausible
    seconds: float


class Alignment(NamedTuple):
    """The aligned clocks of one walk, and the reasons for excluding other incarnations."""

    clocks: dict[IncarnationId, Clock]
    excluded: dict[IncarnationId, str]
    outliers: Outliers
    walks: list[Walk]
    walk: int  # number of the selected walk
    conflicts: dict[Pair, float]  # possible error (s) where samples contradict each other undecidably


class NoSuchWalk(Exception):
    """The requested walk does not exist; `walks` lists those that do."""

    def __init__(self, walks: list[Walk]) -> None:
        super().__init__()
        self.walks = walks


def align(network: Network, number: int | None = None) -> Alignment:
    """Align the clocks of walk `number` (default: the largest), which starts at run time 0. Raises NoSuchWalk."""
    if not network:
        return Alignment({}, {}, {}, [], 0, {})
    edges, ranges, outliers, conflicts = _build_edges(network)
    _drop_replays(edges, network)
    groups = _components(edges)
    walk = max(groups, key=lambda group: _rank(group, groups, network))
    walks = _number_walks(groups, walk, network, edges)
    if number is not None:
        if not 1 <= number <= len(walks):
            raise NoSuchWalk(walks)
        walk = walks[number - 1].members
    clocks: dict[IncarnationId, Clock] = {}
    excluded: dict[IncarnationId, str] = {}
    reference = _longest(walk, network)
    clocks[reference] = Clock((0.0,), (0.0,), REFERENCE, 0.0)
    _propagate(reference, clocks, edges)
    for group in groups:
        if group is not walk:
            placement = _place_by_wall_clock(group, walk, network, clocks)
            if isinstance(placement, str):
                excluded.update(dict.fromkeys(group, placement))
                continue
            root, offset = placement
            clocks[root] = Clock((0.0,), (offset,), WALL, math.nan)
            _propagate(root, clocks, edges)
    seconds = next(other.seconds for other in walks if other.members == walk)
    tracked = _track_drift(clocks, _prune_edges(edges, clocks, MAX_DRIFT * seconds))
    cycle_conflicts = _cycle_conflicts(tracked, edges, MAX_WANDER * seconds) | _cycle_conflicts(
        clocks, edges, MAX_DRIFT * seconds
    )
    if cycle_conflicts:
        # Any edge on the paths may be the false one.
        largest_conflict = max(cycle_conflicts.values())
        for name, clock in tracked.items():
            if clock.method == DATAGRAMS:
                tracked[name] = clock._replace(error=clock.error + largest_conflict)
    clocks = _widen_errors(tracked, edges, ranges, network)
    for group, node in _overlapping_groups(groups, clocks, network):
        for name in group:
            del clocks[name]
            excluded[name] = f"{_ISOLATED}, and by its wall clock node {node} would run twice at once"
    start = min(clock.run_time(network[name].first) for name, clock in clocks.items())
    clocks = {name: clock._replace(offsets=tuple(o - start for o in clock.offsets)) for name, clock in clocks.items()}
    number = next(other.number for other in walks if other.members == walk)
    return Alignment(clocks, excluded, outliers, walks, number, conflicts | cycle_conflicts)


def _drop_replays(edges: dict[IncarnationId, dict[IncarnationId, _Edge]], network: Network) -> None:
    """Remove one-way edges that would make a node run twice at once, as a replay from another walk does."""
    two_way = {
        name: {other: edge for other, edge in adjacent.items() if edge.method != ONE_WAY}
        for name, adjacent in edges.items()
    }
    group_of: dict[IncarnationId, dict[IncarnationId, Clock]] = {}  # the clocks of its group, against one of them
    for group in _components(two_way):
        clocks = {group[0]: Clock((0.0,), (0.0,), REFERENCE, 0.0)}
        _propagate(group[0], clocks, two_way)
        group_of |= dict.fromkeys(group, clocks)

    def spans(name: IncarnationId, t: float) -> list[tuple[int, float, float]]:
        """Return (node, start, end) for each member of the group, relative to local time `t` of `name`."""
        zero = group_of[name][name].run_time(t)
        return [
            (member[0], clock.run_time(network[member].first) - zero, clock.run_time(network[member].last) - zero)
            for member, clock in group_of[name].items()
        ]

    for a, b in [(a, b) for a in edges for b in edges[a] if a < b and group_of[a] is not group_of[b]]:
        t = edges[a][b].at[0]
        offset = edges[a][b].offsets[0]
        for (node, first, last), (other, begins, ends) in product(spans(a, t), spans(b, t + offset)):
            if node == other and min(last, ends) - max(first, begins) > MAX_OVERLAP:
                del edges[a][b], edges[b][a]
                break


def _overlapping_groups(
    groups: Sequence[list[IncarnationId]], clocks: Clocks, network: Network
) -> Iterator[tuple[list[IncarnationId], int]]:
    """Yield (group, node) where the group's wall clock would make that node run twice at once."""
    spans = {
        name: (clock.run_time(network[name].first), clock.run_time(network[name].last))
        for name, clock in clocks.items()
    }
    placed = [group for group in groups if group[0] in clocks and clocks[group[0]].method == WALL]
    for group in sorted(placed, key=lambda group: min(spans[name][0] - spans[name][1] for name in group)):
        for a, b in product(group, spans.keys() - group):
            if a[0] == b[0] and min(spans[a][1], spans[b][1]) - max(spans[a][0], spans[b][0]) > MAX_OVERLAP:
                spans = {name: span for name, span in spans.items() if name not in group}
                yield group, a[0]
                break


def _number_walks(
    groups: Sequence[list[IncarnationId]], walk: list[IncarnationId], network: Network, edges: _Edges
) -> list[Walk]:
    """Number the groups by start time, unknown times last. Single nodes count only if the largest group is one."""
    walks = []
    for group in groups:
        if len({node for node, _ in group}) > 1 or len({node for node, _ in walk}) == 1:
            clocks = {(root := _longest(group, network)): Clock((0.0,), (0.0,), REFERENCE, 0.0)}
            _propagate(root, clocks, edges)
            begins = min(clocks[name].run_time(network[name].first) for name in group)
            ends = max(clocks[name].run_time(network[name].last) for name in group)
            wall = max(wall_origins(group, network, clocks), default=None)  # clocks lag after a power-off
            walks.append(Walk(0, group, None if wall is None else wall + begins, ends - begins))
    walks.sort(key=lambda item: (item.start is None, item.start or 0.0, item.members))
    return [item._replace(number=k) for k, item in enumerate(walks, 1)]


def _components(edges: _Edges) -> list[list[IncarnationId]]:
    """Return the connected components, each sorted."""
    groups = []
    visited = set()
    for name in sorted(edges):
        if name not in visited:
            group = []
            queue = [name]
            visited.add(name)
            while queue:
                member = queue.pop()
                group.append(member)
                queue += edges[member].keys() - visited
                visited.update(edges[member])
            groups.append(sorted(group))
    return groups


def wall_origins(group: Sequence[IncarnationId], network: Network, clocks: Clocks) -> list[float]:
    """Return the Unix time of run time 0 according to each plausible wall clock in the group."""
    return [
        wall - clocks[name].offset(network[name].first) for name in group if (wall := network[name].wall) is not None
    ]


def _longest(group: Sequence[IncarnationId], network: Network) -> IncarnationId:
    return min(group, key=lambda name: (network[name].first - network[name].last, name))


def _rank(
    group: Sequence[IncarnationId], groups: Sequence[Sequence[IncarnationId]], network: Network
) -> tuple[int, int, bool, float]:
    """Rank a group by its number of nodes, then by the groups that overlap it in wall time, then by duration."""
    times = _wall_intervals(group, network)
    confirmed = sum(
        any(_overlap(mine, other) for mine in times for other in _wall_intervals(candidate, network))
        for candidate in groups
        if candidate is not group
    )
    return (
        len({node for node, _ in group}),
        confirmed,
        bool(times),
        max(network[name].last - network[name].first for name in group),
    )


def _wall_intervals(group: Sequence[IncarnationId], network: Network) -> list[tuple[float, float]]:
    """Return the (start, end) Unix times of the members that have a plausible wall clock."""
    return [
        (wall + network[name].first, wall + network[name].last)
        for name in group
        if (wall := network[name].wall) is not None
    ]


def _overlap(a: tuple[float, float], b: tuple[float, float]) -> bool:
    return a[0] <= b[1] and b[0] <= a[1]


def _place_by_wall_clock(
    group: Sequence[IncarnationId], walk: Sequence[IncarnationId], network: Network, clocks: Clocks
) -> tuple[IncarnationId, float] | str:
    """Return a member of the group and its offset against the walk, or the reason why there is none.

    A wall clock is trusted only if it makes the group overlap the walk. Otherwise a wrong clock would move publications
    to a time without subscribers, and inflate the delivery ratio.
    """
    prefix = f"{_ISOLATED}, and "
    trusted = {name: wall for name in group if (wall := network[name].wall) is not None}
    if not trusted:
        readings = [wall + network[name].first for name in group for wall in network[name].wall_offsets[-1:]]
        return prefix + (f"its wall clock said {_date(max(readings))}" if readings else "it recorded no wall clock")
    root = _longest(list(trusted), network)
    origins = sorted(wall_origins(walk, network, clocks), reverse=True)
    if not origins:
        return prefix + "none of their wall clocks can be trusted, so its time is unknown"
    begins = min(clocks[name].run_time(network[name].first) for name in walk)
    ends = max(clocks[name].run_time(network[name].last) for name in walk)
    interval = trusted[root] + network[root].first, trusted[root] + network[root].last
    for origin in origins:
        if _overlap(interval, (begins + origin, ends + origin)):
            return root, trusted[root] - origin
    return prefix + f"its wall clock ({_date(interval[0])}) puts it outside the walk"


def _date(unix: float) -> str:
    return f"{datetime.fromtimestamp(unix, UTC):%Y-%m-%d %H:%M}"


def _propagate(root: IncarnationId, clocks: dict[IncarnationId, Clock], edges: _Edges) -> None:
    """Add the clocks of all incarnations connected to `root`, along the paths of least error (Dijkstra)."""
    root_method = clocks[root].method
    queue: list[tuple[float, IncarnationId, IncarnationId | None]] = [(0.0, root, None)]
    visited: set[IncarnationId] = set()
    while queue:
        error, name, source = heapq.heappop(queue)
        if name in visited:
            continue
        visited.add(name)
        if source is not None:
            edge = edges[name][source]  # of the source's clock against this one's
            other = clocks[source]
            if edge.method == MACHINE:  # it drifts as the source does
                edge = edge._replace(
                    at=tuple(t - edge.offsets[0] for t in other.at), offsets=edge.offsets * len(other.at)
                )
            offsets = tuple(o + other.offset(t + o) for t, o in zip(edge.at, edge.offsets, strict=True))
            method = WALL if root_method == WALL else ONE_WAY if ONE_WAY in (edge.method, other.method) else DATAGRAMS
            if edge.method == MACHINE and other.method in (REFERENCE, MACHINE):
                method = MACHINE
            unbounded = method == WALL or (method == ONE_WAY and error < math.inf)
            clocks[name] = Clock(edge.at, offsets, method, math.nan if unbounded else error)
        for neighbor, edge in edges[name].items():
            if neighbor not in visited:
                heapq.heappush(queue, (error + edge.error, neighbor, name))


def _prune_edges(edges: _Edges, clocks: Clocks, drift: float) -> _Edges:
    """Drop edges that are less accurate than their two clocks after `drift` (s), such as one slow event."""
    return {
        a: {b: edge for b, edge in adjacent.items() if not edge.error > clocks[a].error + clocks[b].error + drift}
        for a, adjacent in edges.items()
        if a in clocks
    }


def _track_drift(clocks: Clocks, edges: _Edges) -> dict[IncarnationId, Clock]:
    """Correct the clocks so that, in each minute, the incarnations that were connected then agree.

    A partition without the reference follows one of its members, so latencies within it stay accurate.
    """
    ranked = sorted(
        clocks, key=lambda name: (not clocks[name].error < math.inf, clocks[name].method != REFERENCE, name)
    )
    shift = dict.fromkeys(clocks, 0.0)
    knots: dict[IncarnationId, dict[float, float]] = {name: {} for name in clocks}  # local time -> correction
    error = {name: clock.error for name, clock in clocks.items()}
    for now in _correction_times(clocks, edges):
        local = {name: now - clock.offset(now - clock.offsets[0]) for name, clock in clocks.items()}
        for source, name, offset, path_error in _spanning_forest(ranked, edges, local):
            remote = local[source] + offset
            shift[name] = clocks[source].run_time(local[source]) + shift[source] - clocks[name].run_time(remote)
            knots[source].setdefault(local[source], shift[source])
            knots[name][local[name]] = shift[name]
            error[name] = max(error[name], path_error)
    return {name: _shift(clock, knots[name])._replace(error=error[name]) for name, clock in clocks.items()}


def _correction_times(clocks: Clocks, edges: _Edges) -> list[float]:
    """Return the run times (s) in the middle of each minute near a contact, and at both ends of each pair's contacts.

    An estimate is stale beyond its ends. Without a correction there, that of the next minute would reach back.
    """
    times: set[float] = set()
    for name, clock in clocks.items():
        for edge in edges[name].values():
            if edge.method != DATAGRAMS:
                continue
            for t in edge.at:
                minute = clock.run_time(t) // MINUTE
                times.update((minute + k) * MINUTE for k in (-0.5, 0.5, 1.5))
            for t in (edge.at[0], edge.at[-1]):
                times.add(round(clock.run_time(t) / GRID_STEP) * GRID_STEP)
    return sorted(times)


def _spanning_forest(
    ranked: Sequence[IncarnationId], edges: _Edges, local: Mapping[IncarnationId, float]
) -> Iterator[tuple[IncarnationId, IncarnationId, float, float]]:
    """Yield the least-error forest at one instant as (parent, child, offset, error), parents first."""
    visited: set[IncarnationId] = set()
    for root in ranked:
        queue = [(0.0, 0.0, root, root, 0.0)]
        while queue:
            cost, error, name, source, offset = heapq.heappop(queue)
            if name in visited:
                continue
            visited.add(name)
            if name != root:
                yield source, name, offset, error
            t = local[name]
            for other, edge in edges[name].items():
                beyond = 0.0 if edge.method == MACHINE else max(edge.at[0] - t, t - edge.at[-1], 0.0)
                if edge.method != ONE_WAY and beyond <= 2 * MINUTE and other in local and other not in visited:
                    stale = MAX_DRIFT * beyond + MAX_WANDER * max(_distance(edge.at, t) - MINUTE, 0.0) * (
                        edge.method != MACHINE
                    )
                    path = cost + edge.error + stale, error + edge.error
                    heapq.heappush(queue, (*path, other, name, Clock(edge.at, edge.offsets, "", 0.0).offset(t)))


def _cycle_conflicts(clocks: Clocks, edges: _Edges, drift: float) -> dict[Pair, float]:
    """Return the possible error (s) of pairs whose direct estimate contradicts the paths via other nodes."""
    conflicts = {}
    for a, b, edge in (
        (a, b, edge) for a in clocks for b, edge in edges[a].items() if a < b and edge.method == DATAGRAMS
    ):
        contacts = zip(edge.at, edge.reverse().at, strict=True)
        deviation = max(abs(clocks[b].run_time(remote) - clocks[a].run_time(t)) for t, remote in contacts)
        if deviation > edge.error + clocks[a].error + clocks[b].error + drift + SLACK:
            conflicts[a, b] = deviation + edge.error + drift + SLACK
    return conflicts


def _widen_errors(
    clocks: Clocks, edges: _Edges, ranges: Mapping[Pair, OffsetRange], network: Network
) -> dict[IncarnationId, Clock]:
    """Widen the errors until the sum for any two clocks provably covers their deliveries and contacts."""
    timelines = {
        name: bounds.Timeline(
            np.array(clock.at), np.array(clock.offsets), *map(clock.run_time, (network[name].first, network[name].last))
        )
        for name, clock in clocks.items()
        if clock.method in (REFERENCE, MACHINE, DATAGRAMS)
    }
    spans = {}
    for a, b in permutations(timelines, 2):
        edge = edges[a].get(b)
        contacts = zip(edge.at, edge.reverse().at, strict=True) if edge and edge.method == DATAGRAMS and a < b else ()
        if DATAGRAMS in (clocks[a].method, clocks[b].method) and (
            rows := [*network[b].deliveries.get(a, ()), *contacts]
        ):
            spans[a, b] = np.array(rows)
    errors = {name: clock.error for name, clock in clocks.items()}
    for pair, bound in sorted(bounds.errors(timelines, ranges, spans).items(), key=lambda item: -item[1]):
        tighter, other = sorted(pair, key=lambda name: (clocks[name].method != DATAGRAMS, errors[name]))
        if clocks[other].method == DATAGRAMS:
            errors[other] = max(errors[other], bound / 2)
        errors[tighter] = max(errors[tighter], bound - errors[other])
    return {name: clock._replace(error=errors[name]) for name, clock in clocks.items()}


def _distance(times: Sequence[float], t: float) -> float:
    """Return the distance from `t` to the nearest of the sorted `times`."""
    k = bisect_right(times, t)
    return min(abs(t - near) for near in times[max(k - 1, 0) : k + 1])


def _shift(clock: Clock, knots: Mapping[float, float]) -> Clock:
    """Add corrections (s) to a clock. `knots` maps ascending local times to corrections."""
    if not any(knots.values()):
        return clock
    shift = Clock(tuple(knots), tuple(knots.values()), "", 0.0)
    at = sorted({*clock.at, *knots})
    return clock._replace(at=tuple(at), offsets=tuple(clock.offset(t) + shift.offset(t) for t in at))


def _build_edges(
    network: Network,
) -> tuple[dict[IncarnationId, dict[IncarnationId, _Edge]], dict[Pair, OffsetRange], Outliers, dict[Pair, float]]:
    edges: dict[IncarnationId, dict[IncarnationId, _Edge]] = {name: {} for name in network}
    ranges: dict[Pair, OffsetRange] = {}
    outliers: Outliers = {}
    conflicts: dict[Pair, float] = {}
    pairs = {
        tuple(sorted((name, other)))
        for name, observed in network.items()
        for other in (*observed.heard, *observed.deliveries)
        if other in network and other != name
    }
    shared = _machine_offsets(network)
    for a, b in sorted(pairs | shared.keys()):
        forward = delays(network[a], a, network[b], False)
        backward = delays(network[b], b, network[a], True)
        upper, lower, rejected, uncertainty = reject_outliers(forward, backward)
        if rejected:
            outliers[a, b] = len(rejected), max(rejected)
        edge = _edge(upper, lower)
        if edge is not None and edge.method == ONE_WAY and not forward[0] and not backward[0]:
            edge = edge._replace(error=math.inf)  # an event may have waited for any time
        top = min((x for _, x in upper), default=math.inf)
        floor = max((x for _, x in lower), default=-math.inf)
        # clones of a running virtual machine have the same id, so the datagrams have to agree
        if (a, b) in shared and floor - ROUNDING <= shared[a, b] <= top + ROUNDING:
            edge = _Edge((0.0,), (shared[a, b],), 0.0, MACHINE)
            ranges[a, b] = OffsetRange([(0.0, shared[a, b])], [(0.0, shared[a, b])], fixed=True)
        elif edge is not None:
            if uncertainty:
                edge = edge._replace(error=edge.error + uncertainty)
                conflicts[a, b] = uncertainty
            if upper and lower:
                ranges[a, b] = OffsetRange(
                    [(t, x + uncertainty) for t, x in upper], [(t, x - uncertainty) for t, x in lower]
                )
        if edge is not None:
            edges[a][b] = edge
            edges[b][a] = edge.reverse()
    return edges, ranges, outliers, conflicts


def _machine_offsets(network: Network) -> dict[Pair, float]:
    """Return the exact offset (s) of each pair that ran at the same time on one machine."""
    return {
        (a, b): this.zero - other.zero
        for (a, this), (b, other) in combinations(sorted(item for item in network.items() if item[1].machine), 2)
        if this.machine == other.machine
        and _overlap(
            (this.zero + this.first, this.zero + this.last), (other.zero + other.first, other.zero + other.last)
        )
    }


def delays(sender: Observations, name: IncarnationId, receiver: Observations, at_receiver: bool) -> Delays:
    """Return (time, reception time - send time) samples; `at_receiver` selects whose clock gives the time."""
    datagrams = [(sender.sent[n], t) for n, t in first_and_last(receiver.heard.get(name, ())) if n in sender.sent]
    sampled, events = (
        [(heard if at_receiver else sent, heard - sent) for sent, heard in pairs]
        for pairs in (datagrams, receiver.deliveries.get(name, []))
    )
    return sampled, events


def _edge(upper: Sequence[tuple[float, float]], lower: Sequence[tuple[float, float]]) -> _Edge | None:
    """Estimate an offset from its upper and lower bounds."""
    if not upper and not lower:
        return None
    if not upper or not lower:  # one direction only: assume zero delay
        t, bound = min(upper, key=lambda x: x[1]) if upper else max(lower, key=lambda x: x[1])
        return _Edge((t,), (bound,), 1.0, ONE_WAY)
    return _Edge(*estimate(upper, lower), DATAGRAMS)
