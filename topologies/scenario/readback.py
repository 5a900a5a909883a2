"""Says back what a scenario's tables were understood to mean, for its first few hosts and in the time of the run."""

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, islice

import numpy as np

from roamcast.mobility import FORMATS, Trajectory
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.faults import HostFault
from roamcast.topologies.scenario.schema.mobility import Trace
from roamcast.util.phrases import counted

MAX_SUBJECTS = 3  # hosts or links of each table
MAX_PERIODS = 3  # of each of them


def describe(scenario: Scenario) -> Iterator[str]:
    """Yield lines such as "churn.trace: ben is down from 12 to 20 s". Raises mobility.TraceError."""
    tables = {"mobility.trace": _paths, "churn.trace": _outages, "links": _links, "workload.log": _publications}
    for key, sentences in tables.items():
        for sentence in islice(sentences(scenario), MAX_SUBJECTS):
            yield f"{key}: {sentence}"


def _name(scenario: Scenario, host: int) -> str:
    name = scenario.names[host]
    return f"host {name}" if name.isdecimal() else name


def _period(start: float, end: float, duration: float) -> str:
    if end < duration:
        return f"from {round(start, 3):.12g} to {round(end, 3):.12g} s"
    return f"from {round(start, 3):.12g} s on" if start > 0 else "throughout"


def _first(phrases: Sequence[str]) -> str:
    more = len(phrases) - MAX_PERIODS
    return ", ".join(phrases[:MAX_PERIODS]) + (f", and {more:,} more" if more > 0 else "")


def _paths(scenario: Scenario) -> Iterator[str]:
    table = scenario.mobility
    if not isinstance(table, Trace) or not FORMATS[table.format].takes("columns"):
        return
    if (movement := scenario.movement()).links is None:
        for host in scenario.followers:
            yield f"{_name(scenario, host)} {_path(movement.trajectories[host], movement.duration)}"
    elif movement.link_table is None:
        for first in np.unique(movement.links[["i", "j"]]).tolist():
            spans = movement.links[(movement.links.i == first[0]) & (movement.links.j == first[1])]
            periods = [_period(up, down, movement.duration) for _, _, up, down in spans.tolist()]
            yield f"{_name(scenario, first[0])} meets {_name(scenario, first[1])} {_first(periods)}"


def _path(path: Trajectory, duration: float) -> str:
    lengths = np.hypot(*np.diff(path.points[:, :2], axis=0).T)
    moves = np.flatnonzero(lengths)
    start, end = (f"({x:z.0f}, {y:z.0f})" for x, y in path.points[[0, -1], :2])
    phrase = f"stays at {start}"
    if len(moves):
        period = _period(path.times[moves[0]], path.times[moves[-1] + 1], math.inf)
        phrase = f"covers {lengths.sum():,.0f} m between {start} and {end} {period}"
    edges = [0.0, *path.presence.clip(0.0, duration).ravel().tolist(), duration]
    absences = [_period(since, until, duration) for since, until in zip(edges[::2], edges[1::2]) if since < until]
    return f"{phrase}, and is down {_first(absences)}" if absences else phrase


def _outages(scenario: Scenario) -> Iterator[str]:
    if (churn := scenario.churn) is None or churn.trace is None:
        return
    replay = scenario.churn_replay()
    duration = scenario.run.duration
    faults = replay.faults(duration, churn.crash_share, scenario.run.seed)
    failing = set()
    for host, own in groupby(faults, lambda fault: fault.host):
        failing.add(host)
        yield f"{_name(scenario, host)} is down {_first(list(_downtime(own, duration)))}"
    for host in sorted(replay.sessions.keys() - failing):
        yield f"{_name(scenario, host)} is up throughout"


def _downtime(faults: Iterable[HostFault], duration: float) -> Iterator[str]:
    """Yield a phrase for each departure of one host, which the next fault ends."""
    changes = iter(faults)
    for departure in changes:
        arrival = next(changes, None)
        is_clean = departure.action == "stop" and departure.at > 0
        yield _period(departure.at, arrival.at if arrival else duration, duration) + " after a clean stop" * is_clean


def _links(scenario: Scenario) -> Iterator[str]:
    is_file = isinstance(scenario.radio.links, str) or not scenario.radio.links
    if not is_file or (table := scenario.link_table()) is None:
        return
    duration = scenario.run.duration
    for sender, receiver in np.unique(table.rows[["sender", "receiver"]]).tolist():
        rows = table.rows[(table.rows["sender"] == sender) & (table.rows["receiver"] == receiver)]
        rows = rows[rows["time"] < duration]
        phrases = []
        for is_gone, group in groupby(range(len(rows)), lambda row: rows["ratio"][row] == 0):
            run = list(group)
            end = rows["time"][run[-1] + 1] if run[-1] + 1 < len(rows) else duration
            phrases.append(
                f"{'is gone' if is_gone else _quality(rows[run])} {_period(rows['time'][run[0]], end, duration)}"
            )
        if phrases:
            yield f"the link from {_name(scenario, sender)} to {_name(scenario, receiver)} {_first(phrases)}"


def _quality(rows: np.ndarray) -> str:
    has_ratios = np.isfinite(rows["ratio"]).any()
    values = 100 * rows["ratio"] if has_ratios else rows["path_loss"]
    limits = " to ".join(f"{value:.3g}" for value in sorted({np.nanmin(values), np.nanmax(values)}))
    return f"delivers {limits} %" if has_ratios else f"loses {limits} dB"


def _publications(scenario: Scenario) -> Iterator[str]:
    times: dict[int, list[float]] = {}
    for row in scenario.logged_publications():
        if row.time < scenario.run.duration:
            times.setdefault(row.host, []).append(row.time)
    for host, own in times.items():
        when = _period(own[0], own[-1], math.inf) if own[0] < own[-1] else f"at {own[0]:.12g} s"
        yield f"{_name(scenario, host)} publishes {counted(len(own), 'event')} {when}"
