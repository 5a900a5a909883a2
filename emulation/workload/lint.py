"""Tables of a workload that add nothing to the results, found by drawing the workload as the run will.

Other notes each know one reason for that. These catch whatever the window, the seed and the faults do together.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence

from roamcast.emulation.workload import schedule
from roamcast.emulation.workload.driver import by_publisher
from roamcast.node.filters import parse
from roamcast.topologies import Scenario, publications
from roamcast.topologies.churn import Spans
from roamcast.topologies.lint import few
from roamcast.topologies.lint.workload import down
from roamcast.topologies.schema.workload import Publish, Subscribe, planned_events

MOST_EVENTS = 50_000  # larger workloads take too long to draw, and are left to the other notes
MOST_TRIES = 500_000  # pairs of a subscription and an event, for all tables together
_VERDICT = re.compile(
    r"(nothing|none) is (expected|measured|delivered)|none of its events|do not count|all hosts are down"
    r"|no event of the workload matches|can never match"
)


def notes(scenario: Scenario, told: Sequence[str]) -> Iterator[str]:
    """One note for each such table, unless one of those `told` has said so already."""
    workload = scenario.workload
    keys = {re.match(r"(workload\.\w+\[\d+\])?", note)[0] for note in told if _VERDICT.search(note)}  # type: ignore[index]
    if "" in keys or not (workload.subscribe or workload.publish):  # "": a verdict on the whole run
        return
    if any(fault.action == "freeze" for fault in scenario.faults):  # it puts off what is due
        return
    if planned_events(scenario) + len(publications.of(scenario)) <= MOST_EVENTS:
        found = (*_silent(scenario), *_unserved(scenario))
        yield from few(f"{key}: {note}" for key, note in found if key not in keys)


def _is_up(spans: Spans, host: int, begin: float, end: float) -> bool:
    return not any(since <= end and begin < until for since, until in spans.get(host, ()))


def _hosts(scenario: Scenario, row: Publish | Subscribe) -> Sequence[int]:
    return range(len(scenario.names)) if row.hosts is None else row.hosts


def _silent(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Tables of publications without a measured event."""
    run, spans = scenario.run, down(scenario)
    low, high = run.window[0], run.last_measured
    for k, row in enumerate(scenario.workload.publish):
        hosts = _hosts(scenario, row)
        if not any(
            low <= time <= high and _is_up(spans, host, time, time)
            for rank, host in enumerate(hosts)
            for time in schedule.publications(row, k, host, rank, len(hosts), run.seed, run.duration)
        ):
            yield (
                f"workload.publish[{k}]",
                f"with seed {run.seed}, it publishes no event from {low:g} to {high:g} s, so none is measured; check "
                "its times and run.window",
            )


def _unserved(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Tables of subscriptions at which no event is expected."""
    run, spans, workload = scenario.run, down(scenario), scenario.workload
    own_programs = scenario.hosts.commands(len(scenario.names)) or scenario.hosts.each  # which may publish, too
    if own_programs or not workload.subscribe:
        return
    events = [
        (host, time, attributes)
        for host, (time, attributes, _) in by_publisher(scenario)
        if run.window[0] <= time <= run.last_measured and _is_up(spans, host, time, time)
    ]
    if not events and workload.publish:  # each of those tables has its note
        return
    tries = 0
    for k, row in enumerate(workload.subscribe):
        for host, begin, end, text in _held(scenario, k, row):
            wanted = parse(text)
            if (tries := tries + len(events) + 100) > MOST_TRIES:  # parsing costs about a hundred
                return
            if any(
                begin <= time <= end
                and host != publisher
                and wanted.matches(attributes)  # type: ignore[arg-type]
                and _is_up(spans, host, time - run.grace, time + run.deadline)
                for publisher, time, attributes in events
            ):
                break
        else:
            yield (
                f"workload.subscribe[{k}]",
                f"with seed {run.seed}, no other host publishes a matching event in run.window while a host is up and "
                f"subscribed from run.grace = {run.grace:g} s before it until run.deadline = {run.deadline:g} s after "
                "it, so nothing is expected",
            )


def _held(scenario: Scenario, number: int, row: Subscribe) -> Iterator[tuple[int, float, float, str]]:
    """(host, from, until, filter) of each subscription of a table: the times (s) of events that count for it."""
    run, hosts = scenario.run, _hosts(scenario, row)
    for host in hosts:
        for begin, until, filters in schedule.holdings(row, number, host, len(hosts), run.seed, run.duration):
            yield from ((host, begin + run.grace, (until or math.inf) - run.deadline, text) for text in filters)
