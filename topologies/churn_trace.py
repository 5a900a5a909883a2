"""The faults of [churn] from a measured availability trace: CSV with one row per session, in any order.

    host,start,end
    ann,0,60
    ann,90,200

A host of the trace is up only during its sessions. Other columns are ignored.
"""

from __future__ import annotations

import csv
import math
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from random import Random
from typing import NamedTuple

from roamcast.topologies.errors import InputError, show
from roamcast.topologies.hosts import Naming
from roamcast.topologies.schema.churn import Churn
from roamcast.topologies.schema.faults import HostFault

COLUMNS = ("host", "start", "end")


class Session(NamedTuple):
    """A period of uptime, in the trace's own time (s)."""

    start: float
    end: float
    line: int


def read(churn: Churn, naming: Naming, hosts: Sequence[int]) -> dict[int, Sequence[Session]]:
    """Return the sorted sessions of those `hosts` that churn.trace covers. Raises InputError."""
    assert churn.trace is not None
    path = Path(churn.trace)
    try:
        by_name = _read(path, path.stat().st_mtime_ns)
        if churn.assign == "order":
            return dict(zip(hosts, by_name.values()))
        by_id = {_host(name, sessions[0].line, naming): sessions for name, sessions in by_name.items()}
    except InputError as error:
        raise InputError(f"{error.found} of {path.name}", error.hint) from None
    except (OSError, ValueError, csv.Error) as error:
        found = f"{show(path.name)}, which cannot be read: {getattr(error, 'strerror', None) or error}"
        raise InputError(found, "give the path of a CSV file, relative to the scenario") from None
    return {host: by_id[host] for host in hosts if host in by_id}


def run_periods(churn: Churn, sessions: Sequence[Session], duration: float) -> list[tuple[float, float]]:
    """Return the start and end (s of the run, to the microsecond) of the sessions that overlap the run."""

    def run_time(time: float) -> float:
        return min(max(round((time - churn.start) * churn.time_scale, 6), 0.0), duration)

    periods = ((run_time(session.start), run_time(session.end)) for session in sessions)
    return [(start, end) for start, end in periods if start < end]


def replay_faults(
    churn: Churn, host: int, sessions: Sequence[Session], duration: float, seed: int
) -> Iterator[HostFault]:
    """Yield a host's stops, crashes and starts before `duration` (s), as `churn_model.draw_faults` does."""
    rng = Random(f"{seed}/churn/{host}")
    periods = run_periods(churn, sessions, duration)
    if not periods or periods[0][0] > 0:
        yield HostFault(at=0.0, host=host, action="stop")
    for start, end in periods:
        if start > 0:
            yield HostFault(at=start, host=host, action="start")
        if end < duration:
            yield HostFault(at=end, host=host, action="crash" if rng.random() < churn.crash_share else "stop")


def _host(name: str, line: int, naming: Naming) -> int:
    try:
        return naming.host_in_line(name, line)
    except InputError as error:
        raise InputError(error.found, f'{error.hint} (churn.assign = "order" ignores the names)') from None


@lru_cache(maxsize=4)
def _read(path: Path, stamp: int) -> Mapping[str, Sequence[Session]]:
    by_name: dict[str, list[Session]] = {}
    with path.open(encoding="utf-8-sig", newline="") as file:
        rows = csv.DictReader(file, restval="")
        rows.fieldnames = [name.strip().lower() for name in rows.fieldnames or ()]
        if missing := [name for name in COLUMNS if name not in rows.fieldnames]:
            raise InputError(f"no column {show(missing[0])} in line 1", f"expected {','.join(COLUMNS)}")
        for row in rows:
            by_name.setdefault(row["host"].strip(), []).append(_parse_session(row["start"], row["end"], rows.line_num))
    return {name: _merge_adjacent(name, sessions) for name, sessions in by_name.items()}


def _parse_session(start: str, end: str, line: int) -> Session:
    found = f"a session from {show(start)} to {show(end)} in line {line}"
    try:
        session = Session(float(start), float(end), line)
    except ValueError:
        raise InputError(found, "expected two times in seconds") from None
    if not 0 <= session.start <= session.end < math.inf:
        raise InputError(found, "expected 0 <= start <= end")
    return session


def _merge_adjacent(name: str, sessions: Sequence[Session]) -> list[Session]:
    """Sort a host's sessions, and join those without a gap between them. Raises InputError if two overlap."""
    merged: list[Session] = []
    for session in sorted(sessions):
        if merged and session.start < merged[-1].end:
            found = f"overlapping sessions of host {show(name)} in lines {merged[-1].line} and {session.line}"
            raise InputError(found, "merge the two, or end the first before the second starts")
        if merged and session.start == merged[-1].end:
            session = session._replace(start=merged.pop().start)
        merged.append(session)
    return merged
