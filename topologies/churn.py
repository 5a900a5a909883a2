"""When hosts are up: a scenario's faults combined with the arrivals and departures in its movement.

A host runs only while the movement has it present and the faults have it up. All worlds follow this schedule.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from roamcast.mobility import Movement, Trajectory
from roamcast.topologies.schema.faults import AnyFault, Corruption, HostFault, LinkFault

SHORTEST = 1e-5  # s: a shorter life is left out, because records could not tell its start from its end
_LEAVES, _FAULT, _ARRIVES = range(3)  # the order within one instant, so that no host starts only to stop at once

Spans = dict[int, list[tuple[float, float]]]  # by host: from, until (s)


class Churn(NamedTuple):
    """What a world does to its hosts and links. Both lists are sorted by time."""

    late: set[int]  # hosts that are down when the run begins
    presence: list[HostFault]  # "start" on arrival, "stop" on departure
    faults: list[HostFault | LinkFault]  # the scenario's faults, without those that hit an absent host

    def of_hosts(self) -> list[HostFault]:
        """Everything that happens to hosts, sorted by time."""
        changes = [change for change in (*self.presence, *self.faults) if isinstance(change, HostFault)]
        return sorted(changes, key=lambda change: change.at)

    def down(self) -> Spans:
        """When hosts are absent, down, or frozen without a thaw, at which they would catch up. A span includes its
        start, but not its end."""
        spans = {host: [(0.0, math.inf)] for host in self.late}
        for fault in self.of_hosts():
            of = spans.setdefault(fault.host, [])
            is_open = bool(of) and of[-1][1] == math.inf
            if fault.action == "start":
                of.append((of.pop()[0], fault.at))
            elif fault.action == "thaw":
                of.pop()
            elif not is_open:
                of.append((fault.at, math.inf))
        return {host: of for host, of in spans.items() if of}

    def last_start(self, host: int, now: float) -> float:
        """s: when the life that a host has at `now` was due to begin."""
        starts = (one.at for one in self.of_hosts() if one.host == host and one.action == "start" and one.at <= now)
        return max(starts, default=0.0)

    def silent(self, host: int, start: float) -> Spans:
        """When the life that a host begins at `start` (s) publishes nothing. What is due from its end on belongs to
        later lives, even if the signal that ends it comes late."""
        ends = (one.at for one in self.of_hosts() if one.host == host and one.action in ("stop", "crash"))
        end = min((at for at in ends if at > start), default=math.inf)
        return {host: [*self.down().get(host, ()), (end, math.inf)]}

    def never_up(self) -> list[int]:
        """The hosts that are down for the whole run."""
        return sorted(self.late - {change.host for change in self.of_hosts()})


def churn(faults: Sequence[AnyFault], movement: Movement) -> Churn:
    """The schedule of a run that lasts as long as `movement`."""
    held = joining_late(faults)  # down or frozen because of a fault
    stays = [list(_stays(way, movement.duration)) for way in movement.trajectories]
    absent = {host for host, spans in enumerate(stays) if not spans or spans[0][0] > 0}
    found, down = Churn(held | absent, [], []), held | absent
    for at, kind, change in _in_order(faults, stays, movement.duration):
        if isinstance(change, LinkFault):
            found.faults.append(change)
            continue
        host, reasons = change.host, held if kind == _FAULT else absent
        (reasons.discard if change.action in ("start", "thaw") else reasons.add)(host)
        changes = found.faults if kind == _FAULT else found.presence
        if host not in down:
            changes.append(change)
            if change.action in ("stop", "crash"):
                down.add(host)
        elif host not in held and host not in absent:  # this includes the thaw of a host that left while frozen
            changes.append(HostFault(at=at, host=host, action="start"))
            down.remove(host)
    return _without_instant_lives(found)


def _without_instant_lives(schedule: Churn) -> Churn:
    """A host that would stop at the instant it starts is not started."""
    late, dropped = set(schedule.late), set[int]()
    lives: dict[int, list[HostFault]] = {}  # the changes in each host's current life
    for change in schedule.of_hosts():
        lives.setdefault(change.host, []).append(change)
        if change.action in ("stop", "crash"):
            life = lives.pop(change.host)
            started = life[0].action == "start"
            if change.at - (life[0].at if started else 0.0) < SHORTEST:
                dropped.update(map(id, life))  # by identity, because an equal start may follow
                if not started:
                    late.add(change.host)
    return Churn(
        late,
        [change for change in schedule.presence if id(change) not in dropped],
        [change for change in schedule.faults if id(change) not in dropped],
    )


def joining_late(faults: Iterable[AnyFault]) -> set[int]:
    """Hosts whose first fault is `start`: they are down until then."""
    first: dict[int, str] = {}
    for fault in sorted(faults, key=lambda fault: fault.at):
        if isinstance(fault, HostFault):
            first.setdefault(fault.host, fault.action)
    return {host for host, action in first.items() if action == "start"}


def _stays(way: Trajectory, duration: float) -> Iterator[tuple[float, float]]:
    """The spans (s) of the run in which a host is present. Lives that touch are one stay."""
    borders: list[float] = []
    for time in way.lives.clip(0.0, duration).ravel().tolist():
        if borders and borders[-1] == time:
            borders.pop()
        else:
            borders.append(time)
    return (stay for stay in zip(borders[::2], borders[1::2]) if stay[1] - stay[0] >= min(SHORTEST, duration))


def _in_order(
    faults: Sequence[AnyFault], stays: list[list[tuple[float, float]]], duration: float
) -> list[tuple[float, int, HostFault | LinkFault]]:
    """(time, kind, change) of all faults, arrivals and departures."""
    changes = [(fault.at, _FAULT, fault) for fault in faults if not isinstance(fault, Corruption)]
    for host, spans in enumerate(stays):
        changes += [(at, _ARRIVES, HostFault(at=at, host=host, action="start")) for at, _ in spans if at > 0]
        changes += [(at, _LEAVES, HostFault(at=at, host=host, action="stop")) for _, at in spans if at < duration]
    return sorted(changes, key=lambda change: change[:2])
