"""Notes on a log of publications, and on events at random times: who measures them, who wants them, and who is down.

The tables of a scenario are looked at in topologies/lint/workload.py and emulation/workload/driver.py; a log says the same
things row by row.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.workload import schedule
from roamcast.node.filters import Filter, like_interval, parse
from roamcast.node.filters.language import ORDERINGS, Value, value_text
from roamcast.topologies import Scenario, publications
from roamcast.topologies.churn import Spans
from roamcast.topologies.lint.words import named
from roamcast.topologies.lint.workload import MANY_AT_ONCE, down, why_down
from roamcast.topologies.publications import Publication
from roamcast.topologies.schema.distributions import Choice, Draw, Exponential, Normal, Uniform, Walk, Zipf
from roamcast.topologies.schema.workload import Subscribe

MOST_LOGGED = 1000  # rows of a log that are searched for a match of each filter
MOST_PAIRS = 1_000_000  # of rows and filters that are held against each other
ROWS_ENOUGH, EARLY = 20, 0.05  # so many rows within this share of the run are more likely in min
MANY_VALUES = 5  # of an attribute in a log, from which it may be a measurement
MOST_DRAWN = 200_000  # events whose times are drawn, to see which of them are due at hosts that are down


def of_log(scenario: Scenario, drawn: Collection[str]) -> Iterator[str]:
    """`drawn`: kinds of the generator to which some host may subscribe."""
    whole = publications.of(scenario)
    rows = [row for row in whole if row.time < scenario.run.duration]
    if late := len(whole) - len(rows):
        yield (
            f"workload.log: {late:,} of its {len(whole):,} rows {_is(late)} at or after the end of the run, "
            f"{scenario.run.duration:g} s, and not replayed"
        )
    if not rows:
        return
    yield from (f"workload.log: {doubt}" for doubt in publications.doubts(scenario))
    run, spans = scenario.run, down(scenario)
    low, high = run.window[0], run.last_measured
    if not run.is_short and not any(low <= row.time <= high for row in rows):
        yield (
            f"workload.log: all of its rows are outside {low:g} to {high:g} s, so none is measured; check "
            "run.window and the times, which are in s"
        )
    elif len(rows) >= ROWS_ENOUGH and not late and 0 < rows[-1].time < EARLY * (run.duration - run.deadline):
        yield (
            f"workload.log: its last row is at {rows[-1].time:g} s of a run of {run.duration:g} s; expected times "
            "in s, not min or h"
        )
    missed = Counter(row.host for row in rows if any(begin <= row.time < end for begin, end in spans.get(row.host, ())))
    if missed:
        yield (
            f"workload.log: {missed.total():,} of its rows {_is(missed.total())} due while "
            f"{_down(scenario, spans, missed)}, so they are not published"
        )
    yield from _at_once(rows)
    yield from _unwanted(scenario, rows, drawn)


def _unwanted(scenario: Scenario, rows: Sequence[Publication], drawn: Collection[str]) -> Iterator[str]:
    wanted = [text for row in scenario.workload.subscribe for text in row.all_filters]
    most = MOST_PAIRS // max(len(wanted), 1)
    if not (wanted or drawn) or most < min(len(rows), MOST_LOGGED):  # which is told by itself
        return
    looked = rows
    if len(rows) > most:  # by chance, because a fixed step could meet the same host's rows each time
        looked = [rows[k] for k in sorted(keyed_random.stream(0, "workload.log").sample(range(len(rows)), most))]
    filters = list(map(parse, wanted))
    unmet = [
        row
        for row in looked
        if row.event.get("kind") not in drawn and not any(found.matches(row.event) for found in filters)
    ]
    if unmet:
        yield (
            f"workload.log: {len(unmet):,} of {'its' if len(looked) == len(rows) else 'a sample of'} {len(looked):,} "
            f"rows {'matches' if len(unmet) == 1 else 'match'} no subscription (the first at {unmet[0].time:g} s), "
            f"so {'it is' if len(unmet) == 1 else 'they are'} delivered to nobody{scenario.hosts.commands_aside}"
        )


def _at_once(rows: Sequence[Publication]) -> Iterator[str]:
    """Rows of several hosts at one time, as times in whole seconds or minutes make them."""
    hosts: defaultdict[float, set[int]] = defaultdict(set)
    for row in rows:
        hosts[row.time].add(row.host)
    crowded = [time for time, of in hosts.items() if len(of) >= MANY_AT_ONCE]
    if crowded:
        worst = max(crowded, key=lambda time: (len(hosts[time]), -time))
        others = f", and {MANY_AT_ONCE} or more at {len(crowded) - 1:,} other times" if len(crowded) > 1 else ""
        yield (
            f"workload.log: {len(hosts[worst]):,} hosts publish at the same time, {worst:g} s{others}: they wait for "
            "each other on the air, which adds to their latency; give times as exactly as they are known"
        )


def only_of_log(scenario: Scenario, row: Subscribe, found: Filter) -> str:
    """Why nothing of a log counts for a subscription that only its rows match; empty where some may."""
    run = scenario.run
    filters = sum(len(one.all_filters) for one in scenario.workload.subscribe)
    if filters * len(publications.of(scenario)) > MOST_PAIRS:
        return ""
    rows = [one for one in publications.of(scenario) if found.matches(one.event)]
    begin, end = row.at + run.grace, (run.duration if row.until is None else row.until) - run.deadline
    if run.is_short or begin > end or not rows:  # which is told by itself
        return ""
    if not any(begin <= one.time <= end for one in rows):
        return (
            f"every row of the log that matches {found} is published less than run.grace = {run.grace:g} s after "
            "the subscription, or too late for run.deadline: none is expected there"
        )
    subscribers = set(range(len(scenario.names)) if row.hosts is None else row.hosts)
    if len(subscribers | {one.host for one in rows}) == 1:
        return f"only its own host publishes events that match {found}: such deliveries are local and do not count"
    return ""


def texts_of_filters(scenario: Scenario) -> set[str]:
    """The texts that the filters of the tables compare with."""
    filters = (parse(text) for row in scenario.workload.subscribe for text in row.all_filters)
    return {value for found in filters for part in found for value in part.values if isinstance(value, str)}


def of_bounds(scenario: Scenario) -> Iterator[str]:
    """Bounds that look like numbers, with or without a unit, but are texts."""
    for k, row in enumerate(scenario.workload.subscribe):
        for part in (part for text in row.all_filters for part in parse(text) if part.op in ORDERINGS):
            if isinstance(bound := part.values[0], str) and re.fullmatch(r"-?[0-9]+([.,:][0-9]+)* ?[^0-9]{0,5}", bound):
                yield (
                    f'workload.subscribe[{k}]: {part} compares texts letter by letter, so "100" comes before "30"; '
                    "write numbers without quotes, here and in the events"
                )


def of_intervals(scenario: Scenario) -> Iterator[str]:
    """`in [20, 60]` of an attribute with many values, drawn or logged: in mathematics, that is an interval."""
    workload = scenario.workload
    events = (workload.event, *(row.event for row in workload.publish))
    ranges = Uniform | Normal | Exponential | Walk
    spread = {name for event in events for name, value in event.items() if isinstance(value, ranges)}
    logged = {pair for row in publications.of(scenario) for pair in row.event.items()}
    spread |= {name for name, values in Counter(name for name, _ in logged).items() if values >= MANY_VALUES}
    for k, row in enumerate(workload.subscribe if spread else ()):
        for part in (part for text in row.all_filters for part in parse(text) if part.name in spread):
            if note := like_interval(part):
                yield f"workload.subscribe[{k}]: {note}"


def of_values(scenario: Scenario, kinds: Sequence[str]) -> Iterator[str]:
    """Values of `in` and `!=` that no event has, in a constraint that still matches. `kinds`: the generator's."""
    if scenario.hosts.commands(len(scenario.names)) or scenario.hosts.each:  # own programs may publish, too
        return
    known: dict[str, set[tuple[bool, Value]]] = {}
    for k, row in enumerate(scenario.workload.subscribe):
        for part in (part for text in row.all_filters for part in parse(text) if part.op in ("in", "!=")):
            if part.name not in known:
                known[part.name] = _published(scenario, kinds, part.name)
            absent = [value for _, value in _told_apart(part.values) - known[part.name]]
            if absent and known[part.name] and (part.op == "!=" or len(absent) < len(part.values)):
                yield (
                    f"workload.subscribe[{k}]: no event has {part.name} = {min(map(value_text, absent))}, so "
                    f"it has no effect in {part}; check its spelling and type"
                )


def _published(scenario: Scenario, kinds: Sequence[str], name: str) -> set[tuple[bool, Value]]:
    """All values of an attribute; none if some are drawn from a range."""
    workload = scenario.workload
    events = [row.event for row in workload.publish] + [row.event for row in publications.of(scenario)]
    found = set()
    if kinds and workload.publish_interval:
        events.append(workload.event)
        found = _told_apart(kinds if name == "kind" else ())
    for value in (event[name] for event in events if name in event):
        if isinstance(value, Draw) and not isinstance(value, Choice | Zipf):
            return set()
        found |= _told_apart(value.values if isinstance(value, Choice | Zipf) else (value,))
    return found


def _told_apart(values: Iterable[Value]) -> set[tuple[bool, Value]]:
    """As filters do: 1 is 1.0, but not true."""
    return {(isinstance(value, bool), value) for value in values}


def of_generator(scenario: Scenario, drawn: Collection[str]) -> Iterator[str]:
    """Tables that withdraw a filter of the generator. `drawn`: the kinds to which it may subscribe a host."""
    workload = scenario.workload
    taken = {f'kind = "{kind}"' for kind in drawn}
    for k, row in enumerate(workload.subscribe if taken else ()):
        shared = row.hosts is None or workload.hosts is None or set(row.hosts) & set(workload.hosts)
        same = next((text for text in map(str, map(parse, row.all_filters)) if text in taken), None)
        if shared and same and (row.until is not None or row.on is not None):
            yield (
                f"workload.subscribe[{k}].{'until' if row.on is None else 'on'}: hosts to which the generator gave "
                f"the same filter, {same}, lose it then too, because a client has a filter once"
            )


def at_random(scenario: Scenario) -> Iterator[str]:
    """Events at times that are drawn, of hosts that are down then: they are not published."""
    spans, run, left = down(scenario), scenario.run, MOST_DRAWN
    for number, row in enumerate(scenario.workload.publish if spans else ()):
        if row.is_exact:
            continue
        hosts, missed = range(len(scenario.names)) if row.hosts is None else row.hosts, Counter[int]()
        for rank, host in enumerate(hosts):
            if host in spans and left > 0:
                drawn = schedule.publications(row, number, host, rank, len(hosts), run.seed, run.duration)
                times = list(islice(drawn, left))
                left -= len(times)
                missed[host] += sum(any(begin <= time < end for begin, end in spans[host]) for time in times)
        if missed.total():
            yield (
                f"workload.publish[{number}]: {missed.total():,} of its events {_is(missed.total())} due while "
                f"{_down(scenario, spans, +missed)}, so they are not published"
            )


def _down(scenario: Scenario, spans: Spans, missed: Counter[int]) -> str:
    return f"{named(scenario, sorted(missed))} {_is(len(missed))} {why_down(scenario, spans, missed)}"


def _is(count: int) -> str:
    return "is" if count == 1 else "are"
