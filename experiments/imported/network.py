"""Records the hosts and radio links that a scenario describes, without running any node."""

import math
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.scheduler import Clock
from roamcast.mobility import Movement
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import Schedule, absence_records, churn
from roamcast.topologies.scenario.schema.faults import LinkFault

UNKNOWN_CAUSE = "unknown"


class Incarnation(NamedTuple):
    """A period (s) in which a host was up."""

    epoch: int
    start: float
    end: float = math.inf
    cause: str | None = None  # of its end: "stop", "crash" or UNKNOWN_CAUSE


class Network:
    """The uptime of a scenario's hosts, and their radio links.

    Attributes:
        incarnations: By host, in order of time.
        has_uptime: Whether the scenario says when hosts were up. If not, they count as up throughout.
    """

    def __init__(self, scenario: Scenario, movement: Movement) -> None:
        self._scenario = scenario
        self._movement = movement
        self._schedule = churn(scenario.all_faults(), movement)
        self.incarnations = _incarnations(scenario, self._schedule)
        self.has_uptime = bool(scenario.churn or self._schedule.late or self._schedule.host_changes())

    def record(self, clock: Clock, record: Callable[..., None], has_links: bool) -> None:
        """Run `clock` to the end, and call `record(kind, **fields)` for each record of the world."""
        duration = self._scenario.run.duration
        for host, own in enumerate(self.incarnations):
            for epoch, start, end, cause in own:
                clock.call_at(start, partial(record, "host_up", host=host, epoch=epoch))
                if cause:
                    clock.call_at(end, partial(record, "host_down", host=host, cause=cause))
        for time, kind, fields in absence_records(self._movement):
            clock.call_at(time, partial(record, kind, **fields))
        if has_links:
            self._follow_links(clock, record)
        clock.run(duration)

    def _follow_links(self, clock: Clock, record: Callable[..., None]) -> None:
        scenario = self._scenario
        radio = scenario.radio
        propagation = propagation_of(radio, self._movement, scenario.run.seed, scenario.radio_overrides)
        end = scenario.run.duration
        links = Neighborhood(clock, self._movement, propagation, radio.loss, record, end, self._schedule.late)
        for host, own in enumerate(self.incarnations):
            for incarnation in own:
                clock.call_at(incarnation.start, partial(links.up, host))
                clock.call_at(incarnation.end, partial(links.down, host))
        for fault in self._schedule.faults:
            if isinstance(fault, LinkFault):
                clock.call_at(fault.at, partial(links.cut if fault.action == "cut" else links.restore, *fault.link))


def _incarnations(scenario: Scenario, schedule: Schedule) -> list[list[Incarnation]]:
    unexplained = _unexplained_ends(scenario)
    hosts = [[] if host in schedule.late else [Incarnation(1, 0.0)] for host in range(len(scenario.names))]
    for change in schedule.host_changes():
        own = hosts[change.host]
        if change.at >= scenario.run.duration:
            break
        if change.action == "start":
            own.append(Incarnation(len(own) + 1, change.at))
        elif change.action in ("stop", "crash"):
            cause = UNKNOWN_CAUSE if (change.host, change.at) in unexplained else change.action
            own[-1] = own[-1]._replace(end=change.at, cause=cause)
    return hosts


def _unexplained_ends(scenario: Scenario) -> set[tuple[int, float]]:
    """Return each host and time (s) for which churn.trace gives no cause. A simulation would draw one."""
    if scenario.churn is None or scenario.churn.trace is None:
        return set()
    replay = scenario.churn_replay()
    duration = scenario.run.duration
    return {(host, end) for host in replay.sessions for _, end, ending in replay.uptime(host, duration) if not ending}
