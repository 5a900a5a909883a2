"""Faults with `root = true`, whose host a world can only choose while it runs."""

from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial
from typing import Protocol

from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import Schedule, is_down
from roamcast.topologies.scenario.schema.faults import Outage, root_outages


class HostControl(Protocol):
    """A world's means to change the state of a host. Each does nothing if the host is in that state."""

    def start(self, host: int, /) -> None: ...
    def stop(self, host: int, /) -> None: ...
    def crash(self, host: int, /) -> None: ...


def largest_root(leaders: Mapping[int, int]) -> int | None:
    """Return the root of the largest tree, given the leader of each running broker. The lowest id breaks a tie.

    Without a tree, each broker is its own leader. The result is None if no leader is running.
    """
    sizes = Counter(leaders.values())
    roots = [host for host, leader in leaders.items() if host == leader]
    return min(roots, key=lambda root: (-sizes[root], root), default=None)


class RootOutages:
    """Takes the root down and restarts it. The world must leave its scheduled starts to `start`."""

    def __init__(
        self,
        scenario: Scenario,
        schedule: Schedule,
        hosts: HostControl,
        leaders: Callable[[], Mapping[int, int]],
        call_at: Callable[[float, Callable[[], None]], object],
    ) -> None:
        self._outages = root_outages(scenario.faults)
        self._schedule = schedule
        self._hosts = hosts
        self._leaders = leaders
        self._call_at = call_at
        self._down: set[int] = set()

    def arm(self) -> None:
        """Schedule the outages. Call it last, so that they follow the other faults of the same instant."""
        for outage in self._outages:
            self._call_at(outage.at, partial(self._begin, outage))

    def start(self, host: int) -> None:
        """Start a host as scheduled, unless an outage still has it down."""
        if host not in self._down:
            self._hosts.start(host)

    def _begin(self, outage: Outage) -> None:
        root = largest_root(self._leaders())
        if root is None:
            return
        self._down.add(root)
        getattr(self._hosts, outage.action)(root)
        if outage.duration is not None:
            self._call_at(outage.end, partial(self._end, root, outage.end))

    def _end(self, host: int, now: float) -> None:
        self._down.remove(host)
        if not is_down(self._schedule.down(), host, now):
            self._hosts.start(host)
