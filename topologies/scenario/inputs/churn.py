"""When hosts are up: a scenario's faults combined with the arrivals and departures in its movement.

A host runs only while the movement has it present and the faults have it up. All worlds follow this schedule.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from roamcast.mobility import Movement, Trajectory
from roamcast.topologies.scenario.schema.faults import AnyFault, HostFault, LinkFault

MIN_UPTIME = 1e-5  # s: records cannot tell a start from a stop that follows sooner
_DEPARTURE, _FAULT, _ARRIVAL = range(3)  # the order within one instant, so that no host starts only to stop at once

type Spans = dict[int, list[tuple[float, float]]]  # by host: half-open intervals (s)


class Schedule(NamedTuple):
    """The state changes of a run's hosts and links. Both lists are sorted by time."""

    late: set[int]  # hosts that are down when the run begins
    presence: list[HostFault]  # "start" on arrival, "stop" on departure
    faults: list[HostFault | LinkFault]  # the scenario's faults, without those that hit an absent host

    def host_changes(self) -> list[HostFault]:
        """Return all state changes of hosts, sorted by time."""
        changes = [change for change in (*self.presence, *self.faults) if isinstance(change, HostFault)]
        return sorted(changes, key=lambda change: change.at)

    def reboots(self) -> list[HostFault]:
        """Return the stops and crashes that switch a host off, sorted by time."""
        return [change for change in self.host_changes() if change.reboot]

    def down(self) -> Spans:
        """Return the periods in which hosts are absent, down, or frozen without a later thaw.

        A thawed host catches up on its workload, so its frozen period does not count.
        """
        spans = {host: [(0.0, math.inf)] for host in self.late}
        for fault in self.host_changes():
            periods = spans.setdefault(fault.host, [])
            is_open = bool(periods) and periods[-1][1] == math.inf
            if fault.action == "start":
                periods.append((periods.pop()[0], fault.at))
            elif fault.action == "thaw":
                periods.pop()
            elif not is_open:
                periods.append((fault.at, math.inf))
        return {host: periods for host, periods in spans.items() if periods}

    def last_start(self, host: int, now: float) -> float:
        """Return the scheduled time (s) of the host's most recent start."""
        starts = (
            change.at
            for change in self.host_changes()
            if change.host == host and change.action == "start" and change.at <= now
        )
        return max(starts, default=0.0)

    def silent_periods(self, host: int, start: float) -> Spans:
        """Return the periods in which the node that starts at `start` (s) must not publish.

        Events after its scheduled stop belong to the host's next node, even if the stop signal arrives late.
        """
        ends = (
            change.at for change in self.host_changes() if change.host == host and change.action in ("stop", "crash")
        )
        end = min((at for at in ends if at > start), default=math.inf)
        return {host: [*self.down().get(host, ()), (end, math.inf)]}

    def never_up(self) -> list[int]:
        """Return the hosts that are down for the whole run."""
        return sorted(self.late - {change.host for change in self.host_changes()})


def is_down(downtime: Spans, host: int, start: float, end: float | None = None) -> bool:
    """Return whether a host is down at `start`, or at any time from then until `end` (s)."""
    last = start if end is None else end
    return any(since <= last and start < until for since, until in downtime.get(host, ()))


def churn(faults: Sequence[AnyFault], movement: Movement) -> Schedule:
    """Return the schedule of a run that lasts as long as `movement`."""
    faulted = late_starters(faults)  # down or frozen because of a fault
    stays = [list(_presence_periods(trajectory, movement.duration)) for trajectory in movement.trajectories]
    absent = {host for host, spans in enumerate(stays) if not spans or spans[0][0] > 0}
    schedule = Schedule(faulted | absent, [], [])
    down = faulted | absent
    for at, kind, change in _sorted_changes(faults, stays, movement.duration):
        if isinstance(change, LinkFault):
            schedule.faults.append(change)
            continue
        host = change.host
        reasons = faulted if kind == _FAULT else absent
        (reasons.discard if change.action in ("start", "thaw") else reasons.add)(host)
        changes = schedule.faults if kind == _FAULT else schedule.presence
        if host not in down:
            changes.append(change)
            if change.action in ("stop", "crash"):
                down.add(host)
        elif host not in faulted and host not in absent:  # this includes the thaw of a host that left while frozen
            changes.append(HostFault(at=at, host=host, action="start"))
            down.remove(host)
    return _drop_brief_uptimes(schedule)


def _drop_brief_uptimes(schedule: Schedule) -> Schedule:
    """Return the schedule without starts that are followed by a stop within MIN_UPTIME."""
    late = set(schedule.late)
    dropped = set[int]()
    since_start: dict[int, list[HostFault]] = {}
    for change in schedule.host_changes():
        since_start.setdefault(change.host, []).append(change)
        if change.action in ("stop", "crash"):
            changes = since_start.pop(change.host)
            started = changes[0].action == "start"
            if change.at - (changes[0].at if started else 0.0) < MIN_UPTIME:
                dropped.update(map(id, changes))  # by identity, because an equal start may follow
                if not started:
                    late.add(change.host)
    return Schedule(
        late,
        [change for change in schedule.presence if id(change) not in dropped],
        [change for change in schedule.faults if id(change) not in dropped],
    )


def late_starters(faults: Iterable[AnyFault]) -> set[int]:
    """Return the hosts whose first fault is "start", and which are down until then."""
    first: dict[int, str] = {}
    for fault in sorted(faults, key=lambda fault: fault.at):
        if isinstance(fault, HostFault):
            first.setdefault(fault.host, fault.action)
    return {host for host, action in first.items() if action == "start"}


def absence_records(movement: Movement) -> Iterator[tuple[float, str, dict[str, float]]]:
    """Yield (time in s, kind, fields) for the world's records `host_absent` and `host_left`."""
    for host, trajectory in enumerate(movement.trajectories):
        stays = list(_presence_periods(trajectory, movement.duration))
        borders = [0.0, *(time for stay in stays for time in stay), movement.duration]
        for start, end in zip(borders[::2], borders[1::2]):
            if start < end:
                yield start, "host_absent", {"host": host, "seconds": end - start}
        if stays and (departure := stays[-1][1]) < movement.duration:
            yield departure, "host_left", {"host": host}


def _presence_periods(trajectory: Trajectory, duration: float) -> Iterator[tuple[float, float]]:
    """Return the periods (s) in which a host is present, with adjacent periods merged."""
    borders: list[float] = []
    for time in trajectory.presence.clip(0.0, duration).ravel().tolist():
        if borders and borders[-1] == time:
            borders.pop()
        else:
            borders.append(time)
    return (stay for stay in zip(borders[::2], borders[1::2]) if stay[1] - stay[0] >= min(MIN_UPTIME, duration))


def _sorted_changes(
    faults: Sequence[AnyFault], stays: list[list[tuple[float, float]]], duration: float
) -> list[tuple[float, int, HostFault | LinkFault]]:
    """Return (time, kind, change) for all faults, arrivals and departures."""
    changes = [(fault.at, _FAULT, fault) for fault in faults if isinstance(fault, HostFault | LinkFault)]
    for host, spans in enumerate(stays):
        changes += [(at, _ARRIVAL, HostFault(at=at, host=host, action="start")) for at, _ in spans if at > 0]
        changes += [(at, _DEPARTURE, HostFault(at=at, host=host, action="stop")) for _, at in spans if at < duration]
    return sorted(changes, key=lambda change: change[:2])
