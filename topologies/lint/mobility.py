"""Notes about a trace as a scenario takes it: what its reader assumed, and what may not be intended."""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from roamcast.mobility import Movement, TraceError, Trajectory, tail
from roamcast.mobility.geo import Origin, axes_doubt
from roamcast.mobility.io.marks import mercator
from roamcast.mobility.io.sampling import present_at
from roamcast.mobility.io.trace import is_saved
from roamcast.mobility.statistics import twins
from roamcast.topologies import publications
from roamcast.topologies.errors import one_line, show
from roamcast.topologies.hosts import Naming
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.mobility import Outside, Trace
from roamcast.topologies.schema.run import NAME
from roamcast.util.checksums import fingerprint

FASTEST = 300.0  # m/s; beyond, seconds or meters are meant otherwise
SLOWEST = 0.01  # m/s; if nobody is faster, milliseconds or kilometers are more likely
FAST, SLOW = 40.0, 0.1  # m/s of more than half of all way: then minutes or centimeters, or kilometers, are more likely
SPIKE_SPEED, SPIKE_WAY = 20.0, 50.0  # m/s and m, at least, of a move to a wrong fix ...
SPIKE_TIMES, SPIKE_FIXES = 10.0, 5  # ... which is so many times as fast as the move before; wrong fixes in a row
SPIKE_SHARE = 0.1  # of a host's moves that may be so fast; with more it is a vehicle
SPIKE_LEAP = 10.0  # s that such a move without a way back takes at most; a longer one may be a short ride
SPIKE_EVEN = 4  # of so many legs on either side, so many in all last as long as that move, if a logger wrote them
DIVIDE = "divide them by that"  # the cure for Web Mercator where degrees cannot be given
AT_ORIGIN = 0.1  # m along x and y that a device may have drifted before its first record
BRIEF, CONTACTS_ENOUGH = 1.0, 20  # s that the median of at least so many contacts should last
FAR_APART, FAR_TIMES = 10_000.0, 10.0  # m between two groups of hosts, and times as far as either reaches
FAR_GAPS = 100  # between such groups that are looked at
COUNTRY = 12.0  # degrees from end to end
SMALLEST = 1.0  # m; all the way of all hosts within less is more likely degrees
SMALL = 10.0  # m; within less it is a room, or more likely kilometers


def remarks(scenario: Scenario) -> Iterator[str]:
    """Notes, each "key: what was found; what to do"; none for a scenario without a trace and without a model
    from outside."""
    if isinstance(scenario.mobility, Outside):
        yield from (f"mobility.name: {one_line(note)}" for note in _modelled(scenario))
    if not isinstance(scenario.mobility, Trace):
        return
    try:
        whole, moved = scenario.trace(), scenario.movement()
        assert whole is not None
    except TraceError:  # it was there when the scenario was checked; who starts the run will be told
        return
    yield from (f"mobility.trace: {one_line(note)}" for note in whole.notes)
    if scenario.obstacles and not whole.projected and not _is_copy(scenario.mobility):
        if origin := scenario.obstacles.origin or whole.origin:
            yield f"mobility.trace: {axes_doubt(Origin(*origin))}"
    if scenario.mobility.origin and not (scenario.obstacles or whole.projected or _is_copy(scenario.mobility)):
        yield (
            "mobility.origin: has no effect on a trace in meters without [radio.obstacles], except that it labels the "
            "report's map; it neither shifts hosts nor makes x and y degrees"
        )
    if _is_copy(scenario.mobility) and _is_modelled_for_another_seed(scenario.mobility, scenario.run.seed):
        yield (
            "mobility.trace: is the saved movement of a model for another seed, so this seed does not change how "
            "hosts move; for that, use the scenario that names the model"
        )
    yield from _hosts(scenario, whole)
    start = scenario.mobility.start
    if start and _is_copy(scenario.mobility):
        yield (
            "mobility.start: counts from the start of the run whose saved movement this is; for a time of the "
            "original trace, use the scenario that names it"
        )
    if not scenario.run.is_short:
        used = whole.first(len(moved))  # what other hosts do is not replayed
        yield from (f"mobility.trace: {note}" for note in _times(used, start, start + scenario.run.duration))
    yield from (f"mobility.trace: {note}" for note in tail.notes(whole, start, start + scenario.run.duration))
    yield from _two_clocks(scenario, start, whole.zero)
    yield from (f"mobility.trace: {note}" for note in _at_the_start(moved.names, whole, start))
    yield from (f"mobility.trace: {note}" for note in _ways(moved, whole, start))
    yield from (f"mobility.trace: {note}" for note in (*_twins(whole, moved), *_own_origins(whole), *two_sites(whole)))


def _is_copy(motion: Trace) -> bool:
    """Whether this is a run directory's copy of a movement, by the manifest beside it: any file may have that name."""
    path = Path(motion.trace)
    if not is_saved(path):
        return False
    try:
        manifest = json.loads(path.with_name("manifest.json").read_bytes())
        written = manifest.get("files", {}).get(path.name)  # a run that was killed has no fingerprints
    except (OSError, ValueError, AttributeError, RecursionError):
        return False
    return "roamcast" in manifest and written in (None, fingerprint(path))


def _is_modelled_for_another_seed(copy: Trace, seed: int) -> bool:
    """Of a run directory's copy, by the manifest and the scenario beside it."""
    folder = Path(copy.trace).parent
    try:
        parts = json.loads((folder / "manifest.json").read_bytes()).get("parts", [])
        used = tomllib.loads((folder / "scenario.toml").read_text(encoding="utf-8"))["run"]["seed"]
        return used != seed and any(part["key"] == "mobility.name" for part in parts)
    except (OSError, ValueError, KeyError, TypeError, RecursionError):
        return False


def _modelled(scenario: Scenario) -> Iterator[str]:
    """What a model from outside says of its movement, and what that looks like."""
    motion = scenario.mobility
    assert isinstance(motion, Outside)
    try:
        whole = motion.moved(len(scenario.names), scenario.run.duration, scenario.run.seed)
        moved = scenario.movement()
    except TraceError:  # it was there when the scenario was checked; who starts the run will be told
        return
    yield from whole.notes
    if not whole.projected and not any("Web Mercator" in note for note in whole.notes):
        yield from mercator(whole.trajectories, False, DIVIDE)
    for name, own in _renamed(scenario.names, whole.names, set(whole.names))[:1]:
        yield (
            f'the model\'s names are not used, only its order, so "{name}" moves as {one_line(show(own))} does; give '
            "its names as hosts.names"
        )
    if whole.duration < scenario.run.duration:
        yield (
            f"its movement lasts {whole.duration:.15g} s of the {scenario.run.duration:g} s of the run: hosts stay "
            "at their last places then; expected times in s"
        )
    if not scenario.run.is_short:
        yield from _times(whole, 0.0, scenario.run.duration)
    yield from (*tail.notes(whole, 0.0, scenario.run.duration), *_at_the_start(moved.names, whole, 0.0))
    yield from (*_ways(moved, whole, 0.0), *_twins(whole, moved), *_own_origins(whole), *two_sites(whole))


def _twins(whole: Movement, moved: Movement) -> Iterator[str]:
    """Hosts that move alike in this run, unless the reader has already found some in the whole trace."""
    if not any(note in whole.notes for note in twins(whole)):
        yield from twins(moved)


def _renamed(names: Sequence[str], theirs: Sequence[str], taken: set[str]) -> list[tuple[str, str]]:
    """The scenario's and the movement's name of each host, where the difference may mislead."""
    pairs = enumerate(zip(names, theirs))
    return [(name, own) for host, (name, own) in pairs if name != own and (name in taken or own != str(host))]


def _hosts(scenario: Scenario, whole: Movement) -> Iterator[str]:
    count, names = len(scenario.names), scenario.names
    if count < len(whole):
        yield (
            f"hosts: the first {count} of the {len(whole)} hosts of the trace take "
            "part; leave hosts.count and names out for all"
        )
    assert isinstance(scenario.mobility, Trace)
    # a run directory's copy numbers the hosts, whatever their names are
    taken = set() if _is_copy(scenario.mobility) else set(whole.names)
    renamed = _renamed(names, whole.names, taken)
    if renamed and scenario.hosts.names is not None:
        name, own = renamed[0]
        ids = ", and a number means an id from 0 on, not the trace's node" if Naming(whole.names).muddled else ""
        yield (
            f'hosts.names: they replace the trace\'s names in its order, so "{name}" moves as {one_line(show(own))} '
            f"does{ids}; leave them out to use the trace's"
        )
    strange = [name for name in whole.names[:count] if not re.match(NAME, name)]
    if strange and names == [str(k) for k in range(count)]:
        yield (
            f"hosts: the trace's names cannot be host names (the first: {one_line(show(strange[0]))}), "
            f"so hosts are named 0 to {count - 1}, in its order"
        )


def _times(whole: Movement, start: float, end: float) -> Iterator[str]:
    """Where the span that is replayed lies in the trace; times of the trace."""
    if whole.links is not None:
        yield from _contact_times(whole.links, start, end)
        return
    begin = min(float(t.times[0]) for t in whole.trajectories)
    moving = [span for span in map(_moving, whole.trajectories) if span]
    if begin < 0:
        yield f"the first {-begin:.15g} s are before 0 and are not replayed"
    if not moving:
        yield "no host moves in it"
        return
    first, last = min(span[0] for span in moving), max(span[1] for span in moving)
    if first >= end:
        yield (
            f"no host moves in this run: the first moves at {first:.15g} s of the trace; "
            f"use mobility.start = {first:.15g} to begin there"
        )
    elif last <= start:
        yield f"no host moves in this run: the last movement ends at {last:.15g} s of the trace, before mobility.start"
    elif not any(_moving(way.window(start, end - start)) for way in whole.trajectories):
        yield f"no host moves in this run: all pause from {start:.15g} to {end:.15g} s of the trace"
    elif last < (start + end) / 2:
        yield (
            f"no host moves after {last:.15g} s of it, so for {end - last:.15g} s of "
            f"the {end - start:.15g} s of the run"
        )
    elif begin > start:
        yield (
            f"it begins at {begin:.15g} s, and until then no host moves; use mobility.start = {begin:.15g} "
            "to begin there"
        )
    elif first > (start + end) / 2:
        yield f"no host moves until {first:.15g} s of it; use mobility.start = {first:.15g} to begin there"


def _contact_times(links: np.recarray, start: float, end: float) -> Iterator[str]:
    """The same for a contact trace."""
    if len(links) and links.up[0] < 0:
        yield f"the first {-links.up[0]:.15g} s are before 0 and are not replayed"
    yield from _brief(links)
    ahead = links.up[links.down > start]
    if not len(ahead):
        yield "no hosts are in contact in this run"
    elif ahead[0] > (start + end) / 2:
        first = f"{ahead[0]:.15g}"
        yield f"no hosts are in contact until {first} s of it; use mobility.start = {first} to begin there"
    elif (links.up >= end).any() and (change := _next_change(links, start)) >= end:
        yield (
            f"no contact begins or ends in this run: the next change is at {change:.15g} s of it; expected times in "
            "s, not ms"
        )
    elif (last := links.down[links.up < end].max()) < (start + end) / 2:
        yield f"no hosts are in contact after {last:.15g} s of it, so for {end - last:.15g} s of the run"


def _brief(links: np.recarray) -> Iterator[str]:
    """Contacts that are over before a neighbor is found, as with times in hours or days."""
    lengths = (links.down - links.up)[links.down > links.up]  # the reader tells of those without a length
    if len(lengths) >= CONTACTS_ENOUGH and (usual := float(np.median(lengths))) < BRIEF:
        yield f"half of its contacts last at most {usual:.3g} s; expected times in s, not min, h or days"


def _next_change(links: np.recarray, after: float) -> float:
    times = np.concatenate((links.up, links.down))
    return float(times[times > after].min())


def _two_clocks(scenario: Scenario, start: float, zero: float) -> Iterator[str]:
    """Times of the scenario, or of its log alone, that could all be meant as times of the trace."""
    rows = (*scenario.faults, *scenario.workload.subscribe, *scenario.workload.publish)
    times = [(row.at, "at") for row in rows if row.at > 0]
    if scenario.workload.kinds and scenario.workload.start > 0:
        times.append((scenario.workload.start, "workload.start"))
    log = publications.of(scenario)
    first_row = [(row.time, "the first row of workload.log") for row in log[:1]]
    times += first_row
    if log and 0 != zero <= log[-1].time:
        yield (
            f"mobility.time_zero: does not shift workload.log, whose first row at {log[0].time:g} s is therefore "
            f"{zero + start + log[0].time:.15g} s of the trace's file"
        )
    if log and min(times)[0] < start and (log[0].time >= start or log[-1].time >= scenario.run.duration):
        times = first_row  # a log is recorded with its trace, and the rest is written by hand
    elif not times or min(times)[0] < start:
        return
    if start > 0:
        first, what = min(times)
        yield (
            f"mobility.start: all times of the scenario are relative to it: {what} = {first:g} is "
            f"{start + first:.15g} s of the trace"
        )


def _moving(trajectory: Trajectory) -> tuple[float, float] | None:
    """From when to when a host moves at all (s); None for one that does not."""
    steps = np.flatnonzero((trajectory.points[1:] != trajectory.points[:-1]).any(axis=1))
    return (float(trajectory.times[steps[0]]), float(trajectory.times[steps[-1] + 1])) if len(steps) else None


def _at_the_start(names: list[str], whole: Movement, start: float) -> Iterator[str]:
    """Hosts with two places at the very instant at which the run begins, which its movement does not show."""
    two = []
    for name, way in zip(names, whole.trajectories):
        of_then = way.points[way.times == start]
        if len(of_then) > 1 and (of_then != of_then[-1]).any():
            two.append(name)
    if two:
        yield (
            f"{len(two)} of {len(names)} hosts {'has' if len(two) == 1 else 'have'} two places at {start:.15g} s, "
            f"when the run begins (the first: host {two[0]}): the last place is used"
        )


def _ways(moved: Movement, whole: Movement, start: float) -> Iterator[str]:
    """What the hosts do in the run, which begins at `start` (s) of the whole movement; times of the run."""
    absent = [name for name, t in zip(moved.names, moved.trajectories) if not t.always_present]
    if absent:
        yield (
            f"{len(absent)} of {len(moved)} hosts {'is' if len(absent) == 1 else 'are'} absent at times in this run: "
            "an absent host is down, so it publishes nothing and no event is expected there"
        )
    if moved.links is not None:
        yield "it has contacts instead of positions, so radio.range is not used and the report has no map"
        return
    legs = _without_unseen_leaps(_legs(moved), moved)
    at_once = np.flatnonzero((legs.took == 0) & (legs.way > 0))
    if len(at_once):
        first = at_once[np.lexsort((legs.host[at_once], legs.begin[at_once]))[0]]
        yield (
            f"{len(at_once)} jump{'s' if len(at_once) > 1 else ''}, where a host has two places at one time (the "
            f"first: host {moved.names[legs.host[first]]} at {legs.begin[first]:.6g} s)"
        )
    speeds = np.divide(legs.way, legs.took, out=np.zeros_like(legs.way), where=legs.took > 0)
    fastest = int(np.argmax(speeds)) if len(speeds) else 0
    top = float(speeds[fastest]) if len(speeds) else 0.0
    if top > FASTEST:
        yield (
            f"host {moved.names[legs.host[fastest]]} moves at {top:.3g} m/s at {legs.begin[fastest]:.6g} s; "
            "expected times in s and places in m"
        )
    elif 0 < top < SLOWEST:
        yield (
            f"no host is faster than {top:.3g} m/s (host {moved.names[legs.host[fastest]]}); expected times "
            "in s and "
            "places in m"
        )
    elif top and not SLOW <= (typical := _typical(speeds, legs.way)) <= FAST:
        yield (
            f"hosts cover half of their distance at {'more' if typical > FAST else 'less'} than {typical:.3g} m/s "
            f"({3.6 * typical:.3g} km/h); expected times in s, not {'min' if typical > FAST else 'ms'}, and places "
            f"in m, not {'cm' if typical > FAST else 'km'}"
        )
    yield from spikes(whole.first(len(moved), moved.names), start, start + moved.duration)
    low = np.min([t.points.min(axis=0)[:2] for t in moved.trajectories], axis=0)
    high = np.max([t.points.max(axis=0)[:2] for t in moved.trajectories], axis=0)
    yield from within(low, high)


def spikes(whole: Movement, start: float, end: float, options: str = "max_speed and teleports") -> Iterator[str]:
    """Moves from `start` to `end` (s) that look like position errors. They are judged in the whole trace, because the
    run's part of it has merged the fixes of a rest, and cut the legs at its ends."""
    legs = _legs(whole)
    present = np.concatenate([present_at(way, (way.times[:-1] + way.times[1:]) / 2) for way in whole.trajectories])
    stretch = (legs.host + np.cumsum(~present))[present]
    legs = _Legs(*(column[present] for column in legs))
    speeds = np.divide(legs.way, legs.took, out=np.zeros_like(legs.way), where=legs.took > 0)
    fast = (speeds >= SPIKE_SPEED) & (legs.way >= SPIKE_WAY)
    in_run = (legs.begin < end) & (legs.begin + legs.took > start)

    def seldom(among: np.ndarray) -> np.ndarray:
        own, quick = (np.bincount(legs.host[some], minlength=len(whole)) for some in (among, among & fast))
        return np.asarray((quick <= SPIKE_SHARE * own)[legs.host])

    wrong = _misfits(legs, speeds, stretch, np.flatnonzero(fast & (seldom(in_run) | seldom(np.ones_like(fast)))))
    if len(wrong := wrong[in_run[wrong]]):
        first = wrong[legs.begin[wrong].argmin()]
        yield (
            f"sudden moves look like position errors ({len(wrong):,}, the first: host {whole.names[legs.host[first]]} "
            f"at {max(legs.begin[first] - start, 0):.6g} s, {legs.way[first]:,.0f} m in {legs.took[first]:.3g} s), but "
            f"hosts follow them; remove the wrong records, or set {options}"
        )


def _misfits(legs: _Legs, speeds: np.ndarray, stretch: np.ndarray, fast: np.ndarray) -> np.ndarray:
    """Those of the `fast` legs that do not fit the legs around them: to a fix by a cell tower and back, or the one leap
    after a cold start or a frozen fix. stretch: for each leg, a number that changes with the host and after an absence.
    """
    padded = np.append(stretch, [-1] * SPIKE_EVEN)  # for the legs before the first and after the last
    near = fast + np.delete(np.arange(-SPIKE_EVEN, SPIKE_EVEN + 1), SPIKE_EVEN)[:, None]
    even = (padded[near] == stretch[fast]) & np.isclose(legs.took.take(near, mode="clip"), legs.took[fast], rtol=0.2)
    fast = fast[even.sum(axis=0) >= SPIKE_EVEN]

    def sudden(first: np.ndarray, last: np.ndarray) -> np.ndarray:
        opens, closes = padded[first - 1] != stretch[first], padded[last + 1] != stretch[last]
        before = np.where(opens, last + 1, first - 1) % len(stretch)  # at an end, the other side must do for both
        after = np.where(closes, before, last + 1)
        usual = np.where(legs.way[before] > 0, before, first)  # a file may have a rest as one leg
        return np.asarray(
            (stretch[first] == stretch[last])
            & ~(opens & closes)
            & np.isclose(legs.took[[first, last, after]], legs.took[usual], rtol=0.2).all(axis=0)  # of a logger
            & (speeds[first] > SPIKE_TIMES * speeds[before])
            & (speeds[last] > SPIKE_TIMES * speeds[after])
        )

    there, back = fast[:-1], fast[1:]
    undone = np.linalg.norm(legs.step[there] + legs.step[back], axis=1) < legs.way[there] / 2
    returns = sudden(there, back) & undone & (back - there <= SPIKE_FIXES)
    leaps = fast[sudden(fast, fast) & (legs.took[fast] <= SPIKE_LEAP)]
    return np.unique(np.concatenate((there[returns], back[returns], leaps)))


def _own_origins(whole: Movement) -> Iterator[str]:
    """Devices that measure from where they were switched on, as robots do. Their heights may count from the floor."""
    near = [way for way in whole.trajectories if np.abs(way.points[0, :2]).max() <= AT_ORIGIN]
    others = [way for way in whole.trajectories if np.abs(way.points[0, :2]).max() > AT_ORIGIN]
    if all(_moving(way) is None for way in others):  # such as a base station
        if sum(np.abs(way.points[:, :2]).max() > AT_ORIGIN for way in near) > 1:
            who = "all hosts that move" if others else "all hosts"
            yield f"{who} begin at 0, 0; if each measures from its own start, add that place to its positions"


def two_sites(whole: Movement) -> Iterator[str]:
    """Groups of hosts whose lengths count from different origins. A single such host is told as out of range."""
    if whole.projected or whole.links is not None or len(whole) < 4:
        return
    lows, highs = (np.array([of(way.points[:, :2], axis=0) for way in whole.trajectories]) for of in (np.min, np.max))
    for axis in (0, 1):
        order = np.argsort(lows[:, axis])
        low, high = lows[order, axis], np.maximum.accumulate(highs[order, axis])
        if k := _far_group(low, high):
            gap = low[k] - high[k - 1]
            yield (
                f"{k} hosts and {len(whole) - k} others stay at least {gap / 1000:,.0f} km apart (such as "
                f"{whole.names[order[0]]} and {whole.names[order[k]]}); check that all have the same origin, UTM zone "
                "and order of x and y"
            )
            return


def _far_group(low: np.ndarray, high: np.ndarray) -> int | None:
    """The first host of the second group, if the widest gaps part hosts into groups that are small beside them.

    low: m along one axis, where each host's way begins, in order. high: how far it and all before it reach.
    """
    gaps = low[1:] - high[:-1]
    widest = np.argsort(-gaps)[:FAR_GAPS]
    for count, gap in enumerate(gaps[widest], 1):
        firsts = np.append(0, np.sort(widest[:count]) + 1)
        ends = np.append(firsts[1:], len(low))
        groups = firsts[ends - firsts > 1]
        if len(groups) > 1 and gap > max(FAR_APART, FAR_TIMES * (high[ends - 1] - low[firsts]).max()):
            return int(groups[1])
    return None


def _typical(speeds: np.ndarray, way: np.ndarray) -> float:
    """The speed (m/s) at which half of all way is covered: what hosts do while they stand, or jump, hardly counts."""
    order = np.argsort(speeds)
    covered = np.cumsum(np.where(speeds > 0, way, 0.0)[order])
    return float(speeds[order][np.searchsorted(covered, covered[-1] / 2)])


def misplaced(whole: Movement) -> Iterator[str]:
    """Doubts about a trace's degrees and origins, for commands without a scenario."""
    if whole.links is not None or whole.projected or not len(whole):
        return
    points = np.concatenate([way.points[:, :2] for way in whole.trajectories])
    if not any("degrees" in note for note in whole.notes):
        yield from (note for note in within(points.min(axis=0), points.max(axis=0)) if "degrees" in note)
    yield from (*_own_origins(whole), *two_sites(whole))


def within(low: np.ndarray, high: np.ndarray) -> Iterator[str]:
    """What the bounds of all places say about their unit."""
    size = float((high - low)[:2].max())
    if 0 < size < SMALLEST:
        yield f"all hosts stay within {size:.3g} m; expected places in m, not degrees"
    elif may_be_degrees(low, high):
        yield f"all hosts stay within {size:.3g} m, far from 0, 0; expected places in m, not degrees"
    elif 0 < size < SMALL:
        yield f"all hosts stay within {size:.3g} m; expected places in m, not km"


def extent(movement: Movement) -> tuple[float, ...]:
    """m: how far all places of a movement reach along each axis, heights included."""
    corners = [corner for t in movement.trajectories for corner in (t.points.min(axis=0), t.points.max(axis=0))]
    return tuple(np.ptp([(*corner, 0.0)[:3] for corner in corners], axis=0).tolist())  # some may have no height


def may_be_degrees(low: np.ndarray, high: np.ndarray) -> bool:
    """Whether the bounds of all places could be those of a country, in latitude and longitude in either order."""
    span, most = (high - low)[:2], np.maximum(np.abs(low), np.abs(high))[:2]
    offset = float(np.hypot(*(low + high)[:2])) / 2
    return bool(SMALLEST <= span.max() < COUNTRY and most.max() <= 180 and most.min() <= 90 and offset > 3 * span.max())


class _Legs(NamedTuple):
    """All legs of all hosts in flat arrays."""

    host: np.ndarray
    begin: np.ndarray  # s
    took: np.ndarray  # s
    way: np.ndarray  # m
    step: np.ndarray  # m along each axis


def _legs(movement: Movement) -> _Legs:
    counts = np.array([len(t.times) for t in movement.trajectories])
    host = np.repeat(np.arange(len(counts)), counts)
    times = np.concatenate([t.times for t in movement.trajectories])
    points = np.zeros((len(times), movement.dimensions))
    for axis in range(movement.dimensions):
        points[:, axis] = np.concatenate(
            [t.points[:, axis] if axis < t.points.shape[1] else np.zeros(len(t.times)) for t in movement.trajectories]
        )
    own = host[1:] == host[:-1]  # the others lead from one host to the next
    steps = np.diff(points, axis=0)[own]
    return _Legs(host[:-1][own], times[:-1][own], np.diff(times)[own], np.linalg.norm(steps, axis=1), steps)


def _without_unseen_leaps(legs: _Legs, movement: Movement) -> _Legs:
    """A host that is down may come back anywhere, so its way there says nothing about the units."""
    seen = np.ones(len(legs.host), bool)
    for k in np.flatnonzero((legs.took > 0) & (legs.way > FASTEST * legs.took)):
        way = movement.trajectories[legs.host[k]]
        seen[k] = way.always_present or way.present(legs.begin[k] + legs.took[k] / 2)
    return _Legs(*(column[seen] for column in legs))
