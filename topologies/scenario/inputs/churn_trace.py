"""The faults of [churn] from a measured availability trace, which `mobility.io.tables.availability` reads."""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from pathlib import Path
from random import Random
from typing import NamedTuple

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.tables import availability
from roamcast.mobility.io.tables.availability import Availability
from roamcast.mobility.io.tables.sessions import Period
from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.hosts import HostError, Naming, NamingArguments
from roamcast.topologies.scenario.inputs import clock
from roamcast.topologies.scenario.schema.churn import SESSIONS, Churn
from roamcast.topologies.scenario.schema.faults import HostFault
from roamcast.util.checksums import stamp


class Replay(NamedTuple):
    """An availability trace, applied to a scenario's hosts."""

    trace: Availability
    sessions: dict[int, Sequence[Period]]  # by host that the trace covers
    start: float  # s: the trace's own time at which the run begins
    time_scale: float
    stored_start: float  # churn.start in a run's copy of the scenario
    warnings: Sequence[Diagnostic]

    def uptime(self, host: int, duration: float) -> list[Period]:
        """Return a host's sessions that overlap the run, in s of the run and to the microsecond."""

        def run_time(time: float) -> float:
            return min(max(round((time - self.start) * self.time_scale, 6), 0.0), duration)

        periods = (Period(run_time(start), run_time(end), ending) for start, end, ending in self.sessions[host])
        return [period for period in periods if period.start < period.end]

    def faults(self, duration: float, crash_share: float, seed: int) -> Iterator[HostFault]:
        """Yield the stops, crashes and starts before `duration` (s), as `churn_model.draw_faults` does for one host."""
        for host in self.sessions:
            rng = Random(f"{seed}/churn/{host}")
            periods = self.uptime(host, duration)
            if not periods or periods[0][0] > 0:
                yield HostFault(at=0.0, host=host, action="stop")
            for start, end, ending in periods:
                if start > 0:
                    yield HostFault(at=start, host=host, action="start")
                if end < duration:
                    crashes = rng.random() < crash_share
                    yield HostFault(at=end, host=host, action=ending or ("crash" if crashes else "stop"))


def read(churn: Churn, naming: Naming, hosts: Sequence[int], axis: clock.Axis, is_generated: bool) -> Replay:
    """Read churn.trace for those `hosts` that it covers. Raises TraceError or InputError."""
    assert churn.trace is not None
    path = Path(churn.trace)
    names = naming.arguments if churn.assign == "name" else None
    trace = _read_cached(path, churn.for_table(), names, is_generated and path.name == SESSIONS, stamp(path))
    extent = clock.Extent(trace.first, trace.last, trace.is_dated, trace.is_clock)
    start, guesses = clock.place(extent, axis, "churn.start", churn.start or None)
    if churn.assign == "order":
        sessions: dict[int, Sequence[Period]] = dict(zip(hosts, trace.sessions.values()))
    else:
        by_id = {_host(path, trace.lines[name], name, naming): own for name, own in trace.sessions.items()}
        sessions = {host: by_id[host] for host in hosts if host in by_id}
    stored_start = clock.stored_start(extent, start)
    return Replay(trace, sessions, start, churn.time_scale, stored_start, (*trace.warnings, *guesses))


def _host(path: Path, line: int, name: str, naming: Naming) -> int:
    try:
        if (host := naming.host(name)) < naming.count:
            return host
        problem = f"{show(name)}; expected an id from 0 to {naming.count - 1}"
    except HostError as error:
        problem = str(error)
    raise TraceError(path, line, f'found host {problem} (churn.assign = "order" ignores the names)')


@lru_cache(maxsize=4)
def _read_cached(
    path: Path, options: Options, names: NamingArguments | None, is_run_copy: bool, file_stamp: object
) -> Availability:
    return availability.read(path, options, Naming(*names).find if names else None, is_run_copy)
