"""Notes on where hosts are, and on who is ever in range of whom."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress

import numpy as np
from scipy.spatial import cKDTree

from roamcast.mobility import Movement, TooDense, TraceError, Trajectory
from roamcast.mobility.contacts import effort
from roamcast.mobility.io.marks import mercator, unknown_heights
from roamcast.mobility.models import Model
from roamcast.topologies import placing
from roamcast.topologies.lint import mobility
from roamcast.topologies.lint.radio import farthest, half_range
from roamcast.topologies.lint.words import named
from roamcast.topologies.lint.workload import down
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.faults import Corruption, LinkFault, hosts_of
from roamcast.topologies.schema.mobility import Outside, Static, Trace, kind_of
from roamcast.topologies.schema.radio import LogDistanceRadio

FEWEST = 0.1  # neighbors of a host on average: below, next to nothing happens
MOST_LOOKS = 10_000_000  # at hosts, to find out who ever meets whom: some seconds' work

Contacts = dict[frozenset[int], list[tuple[float, float]]]  # by pair of hosts: from, until (s)


def _sparse(scenario: Scenario) -> Iterator[str]:
    """A model's area in which hardly anybody hears anybody."""
    motion = scenario.mobility
    radio = scenario.radio
    if isinstance(motion, Model) and motion.scattered and len(scenario.names) > 1:
        disk = not isinstance(radio, LogDistanceRadio)
        reach = half_range(radio, radio.sensitivity) if isinstance(radio, LogDistanceRadio) else radio.range
        near = (len(scenario.names) - 1) * math.pi * reach**2 / (motion.area[0] * motion.area[1])
        # which is told by itself
        mute = isinstance(radio, LogDistanceRadio) and radio.tx_power - radio.reference_loss < radio.sensitivity
        if near < FEWEST and not mute:
            yield (
                f"{'radio.range' if disk else 'radio'}: {reach:.5g} m in an area of {motion.area[0]:g} m x "
                f"{motion.area[1]:g} m gives a host {near:.2g} neighbors on average"
            )


def _places(scenario: Scenario) -> Iterator[str]:
    """Static places that cannot have been meant."""
    motion = scenario.mobility
    if not isinstance(motion, Static):
        return
    same = Counter(motion.positions)
    if crowded := [place for place, times in same.items() if times > 1]:
        hosts = [host for host, place in enumerate(motion.positions) if same[place] > 1]
        where = ", ".join(f"{x:g}" for x in crowded[0])
        yield f"mobility.positions: {named(scenario, hosts)} share a place with another host, such as [{where}]"
    yield from (f"mobility.positions: {note}" for note in placing.doubts(motion.positions))
    if len(motion.positions) < 2:
        return
    points = np.array(motion.positions)
    ways = [Trajectory(np.arange(len(points), dtype=float), points)]
    yield from (f"mobility.positions: {note}" for note in mercator(ways, False, mobility.DIVIDE))
    yield from (f"mobility.positions: {note}" for note in mobility.within(points.min(axis=0), points.max(axis=0)))
    standing = [Trajectory(np.zeros(1), point[None]) for point in points[: len(scenario.names)]]
    apart = mobility.two_sites(Movement(scenario.names[: len(standing)], standing, 0.0))
    heights = (note.partition(";")[0] for note in unknown_heights(ways, False))  # the cure is for traces
    yield from (f"mobility.positions: {note}" for note in (*apart, *heights))


def _unheard(scenario: Scenario) -> Iterator[str]:
    """Static hosts that nobody can hear."""
    if not isinstance(scenario.mobility, Static) or len(points := np.array(scenario.mobility.positions)) < 2:
        return
    most, said = farthest(scenario.radio)
    nearest = cKDTree(points).query(points, k=2)[0][:, 1]
    if len(alone := np.flatnonzero(np.minimum(nearest, nearest.round(6)) > most)):
        yield (
            f"mobility.positions: {named(scenario, alone.tolist())} {'is' if len(alone) == 1 else 'are'} out of "
            f"range of everybody ({said}, the nearest at {nearest[alone].min():g} m)"
        )


def model_notes(scenario: Scenario) -> Iterator[str]:
    """Parameters of a model that look like other units, or with which hardly anybody moves."""
    motion, duration = scenario.mobility, scenario.run.duration
    if not isinstance(motion, Model):
        return
    if speeds := motion.speeds():
        key, (low, high) = speeds
        if high > mobility.FASTEST or high < mobility.SLOW or low > mobility.FAST:
            yield f"mobility.{key}: up to {high:g} m/s ({3.6 * high:.4g} km/h); expected m/s"
    if max(motion.area) < mobility.SMALL:
        yield f"mobility.area: {motion.area[0]:g} m x {motion.area[1]:g} m; expected lengths in m"
    yield from (f"mobility.{note}" for note in motion.notes(len(scenario.names), duration))


def _trace(scenario: Scenario) -> Iterator[str]:
    """What of a trace is left out, or cannot be as it is there."""
    motion, count = scenario.mobility, len(scenario.names)
    if isinstance(motion, Trace):
        whole, start, key = scenario.trace(), motion.start, "mobility.trace"
    elif isinstance(motion, Outside):
        whole, start, key = motion.moved(count, scenario.run.duration, scenario.run.seed), 0.0, "mobility.name"
    else:
        return
    assert whole is not None
    end = start + scenario.run.duration
    absent = [host for host, way in enumerate(whole.trajectories[:count]) if not way.always_present]
    never = [host for host in absent if _never_there(whole.trajectories[host], start, end)]
    if never:
        yield f"{key}: {named(scenario, never)} {'is' if len(never) == 1 else 'are'} absent during the whole run"
    for k, fault in enumerate(scenario.faults):
        for host in () if isinstance(fault, Corruption) else hosts_of(fault):  # which has its own note
            if host in absent and host not in never and not whole.trajectories[host].present(start + fault.at):
                yield (
                    f"faults[{k}]: affects {scenario.naming.who(host)} at {fault.at:g} "
                    "s, when it is absent in the trace"
                )


def _never_there(way: Trajectory, start: float, end: float) -> bool:
    """Whether a host is absent throughout a span."""
    return not (np.minimum(way.lives[:, 1], end) > np.maximum(way.lives[:, 0], start)).any()


def _meetings(scenario: Scenario) -> Iterator[str]:
    """Hosts of a trace that nobody ever hears, and what is said of links between hosts that never hear each other."""
    motion = scenario.mobility
    if len(scenario.names) < 2:
        return
    try:
        if isinstance(motion, Trace | Outside) or isinstance(motion, Model) and not motion.speeds():
            yield from _alone(scenario, scenario.movement())
        yield from _apart(scenario)
    except TraceError:  # it was there when the scenario was checked; who starts the run will be told
        return


def _reach(scenario: Scenario, movement: Movement) -> tuple[float, str]:
    """Distance (m) beyond which hosts are out of range, and the words for it."""
    return farthest(scenario.radio) if movement.links is None else (math.inf, "according to the contact trace")


def _pairs(whole: Movement, hosts: list[int], reach: float) -> Contacts | None:
    """When pairs of these hosts are in range; None if finding that would take too long."""
    if whole.links is not None:
        links = whole.links
        return _by_pair(links[np.isin(links.i, hosts) & np.isin(links.j, hosts)], range(len(whole)))
    some = Movement([whole.names[host] for host in hosts], [whole.trajectories[host] for host in hosts], whole.duration)
    if effort(some.pieces, reach, 0.0, some.duration) <= MOST_LOOKS:
        with suppress(TooDense):
            return _by_pair(some.contacts(reach), hosts)
    return None


def _by_pair(contacts: np.ndarray, hosts: Sequence[int]) -> Contacts:
    found: Contacts = {}
    for i, j, up, until in contacts.tolist():
        found.setdefault(frozenset((hosts[i], hosts[j])), []).append((up, until))
    return found


def _alone(scenario: Scenario, movement: Movement) -> Iterator[str]:
    most, said = _reach(scenario, movement)
    key = {"trace": "mobility.trace", "outside": "mobility.name"}.get(kind_of(scenario.mobility) or "", "mobility.area")
    met = movement.met(most, MOST_LOOKS)
    if met is None:
        yield (
            f"{key}: {len(movement):,} hosts, so it would take too long to find out who is ever in range "
            f"of whom ({said}); not "
            "checked"
        )
        return
    if isinstance(scenario.mobility, Trace):  # hosts that never appear have their own note
        met = met | [_never_there(way, 0.0, movement.duration) for way in movement.trajectories]
    if len(alone := np.flatnonzero(~met)):
        yield (
            f"{key}: {named(scenario, alone.tolist())} {'is' if len(alone) == 1 else 'are'} out of range "
            f"of everybody throughout the run ({said})"
        )


def _apart(scenario: Scenario) -> Iterator[str]:
    """Links that are spoken of, between hosts that are never in range of each other."""
    links = {f"radio.links[{k}]": (link.from_, link.to) for k, link in enumerate(scenario.radio.links)}
    links |= {f"faults[{k}]": fault.link for k, fault in enumerate(scenario.faults) if isinstance(fault, LinkFault)}
    if not links:
        return
    hosts = sorted({host for link in links.values() for host in link})
    movement = scenario.movement()
    most, said = _reach(scenario, movement)
    pairs = _pairs(movement, hosts, most)
    if pairs is None:
        yield (
            f"radio.links: {len(hosts):,} hosts, so it would take too long to find out whether the ends of each "
            "link are ever in range of each other; not checked"
        )
        return
    for key, (one, other) in links.items():
        if frozenset((one, other)) not in pairs:
            yield (
                f"{key}: {named(scenario, (one, other))} are out of range of each other throughout the run "
                f"({said}), so it has no effect"
            )
    yield from _idle_cuts(scenario, pairs)


def _idle_cuts(scenario: Scenario, pairs: Contacts) -> Iterator[str]:
    """Cuts of links that exist in the run, but not while they are cut."""
    faults = [(k, fault) for k, fault in enumerate(scenario.faults) if isinstance(fault, LinkFault)]
    spans, following = down(scenario), dict[frozenset[int], float]()  # s: the link's next fault
    for k, fault in sorted(faults, key=lambda item: item[1].at)[::-1]:
        pair = frozenset(fault.link)
        end, following[pair] = following.get(pair, scenario.run.duration), fault.at
        if fault.action != "cut" or pair not in pairs or end == fault.at:
            continue
        off = [span for host in pair for span in spans.get(host, ())]
        firsts = (fault.at, *(up for up, _ in pairs[pair]), *(until for _, until in off))  # when the link may begin
        if not any(fault.at <= time < end and _within(pairs[pair], time) and not _within(off, time) for time in firsts):
            yield (
                f"faults[{k}]: while their link is cut, from {fault.at:g} to {end:g} s, {named(scenario, fault.link)} "
                "are out of range of each other or one is down, so it has no effect"
            )


def _within(spans: list[tuple[float, float]], time: float) -> bool:
    return any(begin <= time < end for begin, end in spans)


KINDS = (_sparse, _places, _unheard, model_notes, _trace, _meetings)
BY_RANGE = (_sparse, _unheard, _meetings)  # which say nothing of a network that [radio] does not describe
