"""Notes on the workload: what is never expected, published or measured, and what comes too fast."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count, islice, takewhile

from roamcast.mobility import TraceError
from roamcast.node.schema.air import FRAME
from roamcast.topologies.churn import Churn, Spans, churn, joining_late
from roamcast.topologies.lint.words import MOST_NAMED, named
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.distributions import bounds, mean
from roamcast.topologies.schema.faults import HostFault, damaging
from roamcast.topologies.schema.mobility import Outside, Trace
from roamcast.topologies.schema.workload import instant
from roamcast.topologies.validation.stabilization import brokers

FEWEST = 0.1  # subscribers of an event on average: below, next to nothing happens
MOST_INSTANTS = 200_000  # of explicit events that are looked at
MANY_AT_ONCE = 3  # hosts that publish at one time, from which on it is said: two wait for each other, and that is all


def _workload(scenario: Scenario) -> Iterator[str]:
    workload = scenario.workload
    generated = workload.kinds > 0
    logged = workload.log is not None
    subscribed = bool(workload.subscribe) or generated and workload.subscriptions > 0
    published = bool(workload.publish) or logged or generated and workload.publish_interval > 0
    aside = scenario.hosts.commands_aside
    if published and not subscribed:
        yield (
            f"workload: events are published but nobody subscribes, so nothing is delivered{aside}; add "
            "[[workload.subscribe]], or kinds for the generator"
        )
    elif not subscribed and not published:
        yield (
            f"workload: nobody subscribes and nothing is published, so nothing is delivered{aside}; add "
            "[[workload.subscribe]] and [[workload.publish]], or kinds for the generator"
        )
    elif subscribed and not published:
        yield (
            f"workload: hosts subscribe but nothing is published, so nothing is delivered{aside}; add "
            "[[workload.publish]], or kinds and publish_interval for the generator"
        )


def _generator(scenario: Scenario) -> Iterator[str]:
    workload, run = scenario.workload, scenario.run
    if not workload.kinds:
        return
    end = min(run.duration, workload.until or math.inf)
    interval, left = workload.publish_interval, end - workload.start
    short = run.is_short
    if interval > left and not short:
        yield (
            f"workload.publish_interval: {interval:g} s, but the generator runs for {left:g} s, so about "
            f"{1 - left / interval:.0%} of the hosts "
            "publish nothing"
        )
    hosts, high = len(scenario.names if workload.hosts is None else workload.hosts), run.last_measured
    if workload.subscriptions and not short and workload.start + run.grace > high and workload.start < run.window[1]:
        yield (
            f"run.grace: the generator subscribes at {workload.start:g} s, and events are expected from "
            f"{run.grace:g} s later, after the last measured event ({high:g} s), so nothing is expected"
        )
    if interval and not short and (high - max(run.window[0], workload.start)) * hosts / interval < 1:
        yield (
            f"run.window: from {run.window[0]:g} to {high:g} s the generator publishes "
            "hardly any events; use a longer window"
        )
    if 0 < workload.subscriptions * hosts / workload.kinds < FEWEST:
        yield (
            f"workload.kinds: {workload.kinds:,}, of which each host subscribes to {workload.subscriptions}: an "
            f"event has {workload.subscriptions * hosts / workload.kinds:.2g} subscribers on average"
        )
    if interval and (load := hosts / interval * (FRAME + workload.payload * 8 / scenario.radio.data_rate)) > 1:
        yield (
            f"workload.publish_interval: {hosts} hosts with an event each every {interval:g} s need {load:.3g} "
            "times the air's capacity if all hear each other, even if each event is sent once"
        )
    if workload.payload and workload.log is not None:
        yield f"workload.payload: {workload.payload} bytes are added to the generator's events, not to the log's"
    if workload.payload and workload.publish:
        yield (
            f"workload.payload: {workload.payload} bytes are added to the generator's events only; those of "
            "workload.publish carry their attributes"
        )
    if workload.start >= run.window[1]:
        yield (
            f"workload.start: {workload.start:g} s, after the end of run.window at "
            f"{run.window[1]:g} s, so nothing is measured"
        )


def _subscriptions(scenario: Scenario) -> Iterator[str]:
    run = scenario.run
    high = run.last_measured
    for k, row in enumerate(scenario.workload.subscribe):
        key = f"workload.subscribe[{k}]"
        if row.until is not None and row.until >= run.duration:
            then = "it is never withdrawn" if row.on is None else "it has no effect"
            yield f"{key}.until: {row.until:g} s, but the run ends at {run.duration:g} s, so {then}"
        if run.is_short:
            continue
        if row.on is not None and bounds(row.on)[1] < run.grace + run.deadline:
            yield (
                f"{key}.on: a subscription lasts at most {bounds(row.on)[1]:g} s, but an event is expected only at "
                f"clients subscribed from run.grace = {run.grace:g} s before it until run.deadline = "
                f"{run.deadline:g} s after it, so nothing is expected"
            )
        if row.at + run.grace > high:
            yield (
                f"{key}.at: {row.at:g} s, and events are expected from run.grace = {run.grace:g} s later, after "
                f"the last measured event ({high:g} s), so nothing is expected"
            )
        elif row.until is not None and row.until - row.at < run.grace + run.deadline:
            yield (
                f"{key}.until: it lasts {row.until - row.at:g} s, but an event is expected only at clients "
                f"subscribed from run.grace = {run.grace:g} s before it until run.deadline = {run.deadline:g} s "
                "after it, so nothing is expected"
            )


def _publications(scenario: Scenario) -> Iterator[str]:
    run, everybody = scenario.run, len(scenario.names)
    low, high = run.window[0], run.last_measured
    for k, row in enumerate(scenario.workload.publish):
        key, hosts = f"workload.publish[{k}]", everybody if row.hosts is None else len(row.hosts)
        end = min(run.duration, math.inf if row.until is None else row.until)
        latest = row.at + (row.spread or 0.0) * (hosts - 1) / hosts  # s: when the last host begins
        longest = max(round(bounds(row.burst)[1], 0) - 1, 0) * row.gap if row.gap else 0.0  # s, of a burst
        if row.every is None and row.until is not None and row.until > latest + longest + 1e-9:
            single = "event" if row.burst == 1 else "burst"
            yield f"{key}.until: has no effect on a single {single}; add `every`, or leave it out"
        if row.until is not None and row.until > run.duration:
            yield f"{key}.until: {row.until:g} s, but the run ends at {run.duration:g} s"
        if row.every is None and (lasts := (round(bounds(row.burst)[0], 0) - 1) * row.gap) > 0:
            if instant(latest + lasts) >= end:
                yield f"{key}.burst: it lasts {lasts:g} s or more, so its events from {end:g} s on are not published"
        elif row.every is not None and (lasts := (mean(row.burst) - 1) * row.gap) >= row.every:
            yield (
                f"{key}.gap: a burst lasts {lasts:g} s, but the next begins after {row.every:g} s, so bursts overlap; "
                "use a shorter gap"
            )
        if row.every is not None and row.is_exact and instant(row.at + row.every) >= end:
            yield (
                f"{key}.every: {row.every:g} s after {row.at:g} s is not before "
                f"{end:g} s, so there is one event per host"
            )
        if row.spread and hosts == 1:
            yield f"{key}.spread: with one host there is nothing to spread; leave it out"
        if row.spread and latest >= end:
            yield (
                f"{key}.spread: {row.spread:g} s from {row.at:g} s on goes beyond "
                f"{end:g} s, so some hosts publish nothing"
            )
        if not row.falls_into(low, high, run.duration):
            yield f"{key}: all of its events are outside {low:g} to {high:g} s, so none is measured; check run.window"


def _busy(scenario: Scenario) -> Iterator[str]:
    """Explicit events that come faster than the air takes them, beside those of the generator."""
    hosts = len(scenario.names)
    rates = [
        ((hosts if row.hosts is None else len(row.hosts)) * row.busiest(), max(mean(row.payload), 0.0))
        for row in scenario.workload.publish
    ]
    rate = sum(of for of, _ in rates)
    if (load := sum(of * (FRAME + payload * 8 / scenario.radio.data_rate) for of, payload in rates)) > 1:
        yield (
            f"workload.publish: {rate:,.0f} events per second need {load:.3g} times the air's capacity if all hosts "
            "hear each other, even if each event is sent once"
        )


def _instants(scenario: Scenario) -> Iterator[tuple[float, int, int]]:
    """(s, row, host) of each explicit event or burst whose time is not drawn."""
    duration = scenario.run.duration
    for k, row in enumerate(scenario.workload.publish):
        hosts = range(len(scenario.names)) if row.hosts is None else row.hosts
        end = min(duration, math.inf if row.until is None else row.until)
        fixed = row.every is None or row.process == "periodic" and (row.spread is not None or len(hosts) == 1)
        steady = row.every is not None and not row.jitter and row.on is None and row.day is None
        for number, host in enumerate(hosts if fixed else ()):
            first = instant(row.at + (row.spread or 0.0) * number / len(hosts))
            times = (instant(first + turn * (row.every or 0.0)) for turn in (count() if steady else (0,)))
            yield from ((time, k, host) for time in takewhile(end.__gt__, times))


def _bursts(scenario: Scenario) -> Iterator[str]:
    """Explicit events of many hosts at one instant: they meet on the air, and wait for each other."""
    hosts: Counter[float] = Counter()
    for time, _, _ in islice(_instants(scenario), MOST_INSTANTS):
        hosts[time] += 1
    crowded = [time for time, times in hosts.items() if times >= MANY_AT_ONCE]
    if not crowded:
        return
    worst = max(crowded, key=lambda time: (hosts[time], -time))
    rows = list(dict.fromkeys(k for time, k, _ in islice(_instants(scenario), MOST_INSTANTS) if time == worst))
    keys = ", ".join(f"[{k}]" for k in rows[:MOST_NAMED]) + (
        f" and {len(rows) - MOST_NAMED} more" if len(rows) > MOST_NAMED else ""
    )
    spread = min((row.every for k in rows if (row := scenario.workload.publish[k]).every), default=1.0)
    others = f", and {MANY_AT_ONCE} or more at {len(crowded) - 1:,} other times" if len(crowded) > 1 else ""
    yield (
        f"workload.publish{keys}: {hosts[worst]:,} events are published at the same time, {worst:g} s{others}: they "
        f"wait for each other on the air, which adds to their latency; use spread = {spread:g} to start the hosts of "
        "a table one after the other, or give each its own `at`"
    )


def down(scenario: Scenario) -> Spans:
    """When hosts publish nothing, because they are absent, down or frozen for good."""
    if isinstance(scenario.mobility, Trace | Outside):
        with suppress(TraceError):  # the run reports a trace that has changed since the check
            return churn(scenario.faults, scenario.movement()).down()
    return _down_by_faults(scenario)


def why_down(scenario: Scenario, spans: Spans, hosts: Iterable[int]) -> str:
    """The words for the state of these hosts in the `spans` that `down` returned."""
    by_faults, hosts = _down_by_faults(scenario), list(hosts)
    if all(spans.get(host) == by_faults.get(host) for host in hosts):
        return "down because of [[faults]]"
    return "absent or down because of [[faults]]" if by_faults.keys() & hosts else "absent"


def _down_by_faults(scenario: Scenario) -> Spans:
    faults = scenario.faults
    return Churn(joining_late(faults), [], [one for one in faults if isinstance(one, HostFault)]).down()


def _frozen_for_good(scenario: Scenario) -> set[int]:
    faults = sorted((one for one in scenario.faults if isinstance(one, HostFault)), key=lambda one: one.at)
    return {host for host, action in {one.host: one.action for one in faults}.items() if action == "freeze"}


def _gone(scenario: Scenario) -> Iterator[str]:
    """Hosts that are down for good before anything counts for them."""
    run, workload, hosts = scenario.run, scenario.workload, range(len(scenario.names))
    spans = down(scenario)
    frozen = _frozen_for_good(scenario)
    if frozen:
        yield (
            f'faults: {named(scenario, sorted(frozen))} {"has" if len(frozen) == 1 else "have"} no "thaw" after the '
            'last "freeze"; a frozen host publishes nothing, but events are still expected there and count as lost'
        )
    ends = {host: of[-1][0] for host, of in spans.items() if of and of[-1][1] == math.inf and host not in frozen}
    if len(ends) == len(hosts) and (last := max(ends.values())) < run.last_measured:
        key = "faults" if spans == _down_by_faults(scenario) else "mobility"
        yield f"{key}: all hosts are down from {last:g} s on, but events are measured until {run.last_measured:g} s"
    # events all along, or none, which another note says
    if workload.kinds or workload.log is not None or not workload.publish:
        return
    first = min(event.at for event in workload.publish)
    for k, row in enumerate(workload.subscribe):
        subscribers = hosts if row.hosts is None else row.hosts
        if all(ends.get(host, math.inf) <= max(first, row.at + run.grace) for host in subscribers):
            yield (
                f"workload.subscribe[{k}]: {named(scenario, subscribers)} {'is' if len(subscribers) == 1 else 'are'} "
                f"{why_down(scenario, spans, subscribers)} before any event counts there, so nothing is expected"
            )


def _absent(scenario: Scenario) -> Iterator[str]:
    """Explicit events of hosts that are down at the time: they are not published."""
    spans = down(scenario)
    missed: dict[int, Counter[int]] = {}
    for time, k, host in islice(_instants(scenario), MOST_INSTANTS if spans else 0):
        exact = scenario.workload.publish[k].is_exact  # emulation/workload/doubts.py draws the others
        if exact and any(begin <= time < end for begin, end in spans.get(host, ())):
            missed.setdefault(k, Counter())[host] += 1
    for k, hosts in missed.items():
        yield (
            f"workload.publish[{k}]: {hosts.total():,} of its events are due while {named(scenario, sorted(hosts))} "
            f"{'is' if len(hosts) == 1 else 'are'} {why_down(scenario, spans, hosts)}, so they are not published"
        )


def _missed(scenario: Scenario) -> Iterator[str]:
    """Corruptions, and tables to be saved for a restart, of hosts that do not run at that time."""
    faults = damaging(scenario.faults)
    spans = down(scenario) if faults else {}
    for k, fault in faults.items():
        if isinstance(fault, HostFault):
            key, time, hosts = f"faults[{k}].state_from", fault.state_from or 0.0, [fault.host]
            then = "it has no table to save and starts with an empty one"
        else:
            key, time, hosts = f"faults[{k}]", fault.at, list(fault.hosts or brokers(scenario))
            then = "nothing is corrupted there"
        off = [host for host in hosts if any(begin <= time < end for begin, end in spans.get(host, ()))]
        if off and (isinstance(fault, HostFault) or fault.hosts or off == hosts):
            yield (
                f"{key}: at {time:g} s, {named(scenario, off)} {'is' if len(off) == 1 else 'are'} "
                f"{why_down(scenario, spans, off)}, so {then}"
            )


KINDS = (_workload, _generator, _subscriptions, _publications, _busy, _bursts, _absent, _gone, _missed)
