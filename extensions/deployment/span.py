"""The part of a walk in which its scenario ran. Nodes start before the scenario, and run until someone stops them."""

from collections.abc import Iterable, Iterator, Mapping
from statistics import median_low
from typing import NamedTuple

from roamcast.emulation.clocks.alignment import Clock, Clocks, Network
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.extensions.deployment.logs import Record


class ScenarioStart(NamedTuple):
    """The scenario's time 0 according to one device."""

    monotonic: float  # s on the device's monotonic clock
    is_resumed: bool  # the device has rebooted, so its scenario may lag by the time that it was off


class ScenarioTimes(NamedTuple):
    """The times of a fleet's run."""

    begins: float  # Unix time of the scenario's time 0, by the laptop's clock
    duration: float  # s
    starts: Mapping[IncarnationId, ScenarioStart]


class Span(NamedTuple):
    """The part of a walk that becomes the run."""

    clocks: dict[IncarnationId, Clock]  # of the incarnations that ran in the span; run time 0 is the span's start
    offset: float  # s from the start of the walk's first node to the span's start
    duration: float  # s
    is_resumed: bool = False  # all devices were off after the run was started, so the run time is not the scenario's

    def trim(self, records: Iterable[tuple[IncarnationId, Record]]) -> Iterator[tuple[IncarnationId, Record]]:
        """Drop the traffic before the span's start, and stop every node at its end."""
        stopped = set()
        for name, record in records:
            if name in stopped or (record["t"] <= 0 and record["kind"] == "traffic"):
                continue
            if record["t"] > self.duration:
                stopped.add(name)
                record = {"t": self.duration, "node": name[0], "kind": "node_stopped", "epoch": name[1]}
            yield name, record


def between(start: float, end: float, clocks: Clocks, network: Network) -> Span | None:
    """Return the span between two times (s) of `clocks`, up to the last record, or None if no node ran then."""
    running = {
        name: clock._replace(offsets=tuple(offset - start for offset in clock.offsets))
        for name, clock in clocks.items()
        if max(clock.run_time(network[name].first), start) < min(clock.run_time(network[name].last), end)
    }
    if not running:
        return None
    last = max(clock.run_time(network[name].last) for name, clock in clocks.items())
    return Span(running, start, round(min(end, last) - start, 6))


def of_scenario(times: ScenarioTimes, clocks: Clocks, network: Network) -> Span | None:
    """Return the span of a walk in which a fleet's scenario ran, or None if the scenario did not run in that walk."""
    zeros = {
        name: clocks[name].run_time(start.monotonic - network[name].zero)
        for name, start in times.starts.items()
        if name in clocks and network[name].machine
    }
    if measured := [zero for name, zero in zeros.items() if not times.starts[name].is_resumed]:
        zero = median_low(measured)
        return between(zero, zero + times.duration, clocks, network)
    if not zeros:
        return None
    zero = median_low(zeros.values())
    span = between(max(zero, 0.0), zero + times.duration, clocks, network)
    return span._replace(is_resumed=True) if span else None
