"""Checks of [workload]: keys that depend on each other, the hosts involved, and size limits."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from roamcast.node.schema.config import keys
from roamcast.topologies.scenario.errors import Finding
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.distributions import bounds, mean
from roamcast.topologies.scenario.schema.workload import (
    MAX_FILTERS,
    MAX_PAYLOAD,
    MIN_INTERVAL,
    Flows,
    Publish,
    Source,
    Subscribe,
)
from roamcast.topologies.scenario.validation.hosts import check_id, first_duplicate
from roamcast.util.phrases import counted

MAX_EVENTS = 100_000_000  # published in a run; each takes some hundred bytes of records
MAX_CHANGES = 10_000_000  # subscriptions and unsubscriptions in a run
MAX_PLANNED = 2_000_000  # scheduled entries of all hosts, to bound memory
MAX_BURST = 100_000  # events


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the generator, the explicit tables and the log."""
    workload = scenario.workload
    duration = scenario.run.duration
    if workload.subscriptions and not workload.kinds:
        found = f"{workload.subscriptions} and no kinds; explicit events and subscriptions switch the generator off"
        yield "workload.subscriptions", found, "give workload.kinds too, or leave it out"
    elif workload.subscriptions > workload.kinds:
        yield (
            "workload.subscriptions",
            f"{workload.subscriptions} of {workload.kinds} kinds",
            "expected at most workload.kinds",
        )
    if 0 < workload.publish_interval < 1e-3:
        yield "workload.publish_interval", f"{workload.publish_interval:g}", "expected 0.001 s or more, or 0 for none"
    yield from _check_size(scenario)
    if workload.positions is False and workload.uses_areas:
        yield "workload.positions", "false in a workload with areas", "leave it out"
    yield from _check_roaming(scenario)
    if workload.kinds and workload.start >= duration:
        yield "workload.start", f"{workload.start:g} in a run of {duration:g} s", "expected a time within the run"
    tables: dict[str, Subscribe | Source] = {
        f"workload.subscribe[{k}]": row for k, row in enumerate(workload.subscribe)
    }
    tables.update(workload.sources)
    earliest_flows = min(workload.flows, key=lambda table: table.at, default=None)
    for key, table in tables.items():
        yield from _check_hosts(scenario, f"{key}.hosts", table.hosts or ())
        # A traffic file serves runs of any length, so only the earliest flow must start in time.
        if table.at >= duration and (not isinstance(table, Flows) or table is earliest_flows):
            yield f"{key}.at", f"{table.at:g} in a run of {duration:g} s", "expected a time within the run"
        if table.until is not None and table.until <= table.at:
            yield f"{key}.until", f"{table.until:g}", f"expected a time after at = {table.at:g}"
        yield from _check_table(key, table)
        if isinstance(table, Flows):
            yield from _check_flows(scenario, key, table)
        else:
            yield from _check_count(scenario, key, table.count, table.hosts)
    yield from _check_hosts(scenario, "workload.hosts", workload.hosts or ())
    if workload.kinds and workload.until is not None and workload.until <= workload.start:
        yield "workload.until", f"{workload.until:g}", f"expected a time after start = {workload.start:g}"


def _check_hosts(scenario: Scenario, key: str, hosts: Sequence[int]) -> Iterator[Finding]:
    """Check that a table's hosts exist, are distinct and run a node."""
    count = len(scenario.names)
    for host in hosts:
        yield from check_id(key, host, count)
        if host < count and (setting := _node_disabled_by(scenario, host)):
            found = f"{scenario.naming.describe(host)}, with {setting}, where the workload does not run"
            yield key, found, "leave it out; there, only the host's own programs subscribe and publish"
    if len(set(hosts)) < len(hosts):
        yield key, f"{scenario.naming.describe(first_duplicate(hosts))} twice", "give each host once"


def _check_count(scenario: Scenario, key: str, count: int | None, listed: Sequence[int] | None) -> Iterator[Finding]:
    """Check that a table has enough hosts to draw from, which all run a node."""
    if count is None:
        return
    candidates = listed or range(len(scenario.names))
    if count > len(candidates):
        yield f"{key}.count", f"{count} of {counted(len(candidates), 'host')}", f"expected at most {len(candidates)}"
    if listed is None and not all(map(scenario.hosts.runs_node, candidates)):
        yield f"{key}.count", "a draw among all hosts, of which some run no node", "give `hosts` to draw among"


def _check_flows(scenario: Scenario, key: str, flows: Flows) -> Iterator[Finding]:
    """Check that each flow has two distinct ends that run a node."""
    if flows.pairs:
        for k, pair in enumerate(flows.pairs):
            yield from _check_hosts(scenario, f"{key}.pairs[{k}]", pair)
        for name in ("count", "hosts", "to"):
            if getattr(flows, name):
                yield f"{key}.{name}", "it beside `pairs`", "give one of the two"
        return
    everyone = range(len(scenario.names))
    destinations = flows.to or everyone
    yield from _check_hosts(scenario, f"{key}.to", destinations)
    if len({*destinations, *(flows.hosts or everyone)}) < 2:
        yield key, "one host as the only source and destination", "give at least two hosts"


def _node_disabled_by(scenario: Scenario, host: int) -> str:
    """Return the setting because of which a host runs no node, or ""."""
    if scenario.hosts.runs_node(host):
        return ""
    if scenario.hosts.is_started_by_hand(host):
        return f"hosts.{host}.interface but no hosts.{host}.ssh"
    settings = scenario.hosts.each.get(str(host))
    return f"hosts.{host}.node = false" if settings is not None and settings.node is False else "hosts.node = false"


def _check_roaming(scenario: Scenario) -> Iterator[Finding]:
    """Check that roaming clients have brokers, and a tree for their handoffs."""
    roam = scenario.workload.roam
    count = len(scenario.names)
    for host in roam:
        yield from check_id("workload.roam", host, count)
        if host < count and (setting := _node_disabled_by(scenario, host)):
            yield (
                "workload.roam",
                f"{scenario.naming.describe(host)}, with {setting}",
                "leave it out; its program is the client",
            )
    if len(set(roam)) < len(roam):
        yield "workload.roam", f"{scenario.naming.describe(first_duplicate(roam))} twice", "give each host once"
    if roam and set(range(count)) <= set(roam):
        yield "workload.roam", f"all {count} hosts", "leave at least one out as a broker"
    if roam and scenario.node.advertisements == "on":
        found = 'hosts that roam with node.advertisements = "on"'
        yield "workload.roam", found, 'use node.advertisements = "off", because a handoff does not carry advertisements'
    if roam and scenario.node.tree == "fixed":
        found = 'hosts that roam with node.tree = "fixed"'
        yield (
            "workload.roam",
            found,
            'use node.tree = "maodv", because roaming clients find brokers by their broadcasts',
        )
    if (
        roam
        and not scenario.node.force_beacons
        and "force_beacons" in keys()["strategy"].choices[scenario.node.strategy].keys
    ):
        found = "hosts that roam with node.force_beacons = false"
        yield "workload.roam", found, "set it to true, because clients find their brokers by beacons"
    if roam and scenario.node.tree == "colored":
        found = 'hosts that roam with node.tree = "colored"'
        yield "workload.roam", found, 'use node.tree = "maodv", because a handoff needs one tree, not three'


def _check_size(scenario: Scenario) -> Iterator[Finding]:
    """Check the number of filters per host and the size of the schedule."""
    workload = scenario.workload
    count = len(scenario.names)
    for_all = sum(row.filter_count for row in workload.subscribe if row.hosts is None)
    per_host: Counter[int] = Counter()
    for row in workload.subscribe:
        for host in row.hosts or ():
            per_host[host] += row.filter_count
    filters = workload.subscriptions + for_all + max(per_host.values(), default=0)
    if filters > MAX_FILTERS:
        yield (
            "workload.subscribe",
            f"up to {filters} filters at one host",
            f"expected at most {MAX_FILTERS}, a node's limit",
        )
    rows: tuple[Subscribe | Publish, ...] = (*workload.subscribe, *workload.publish)
    yield from _check_totals(scenario)
    planned = count * workload.subscriptions + sum(count if row.hosts is None else len(row.hosts) for row in rows)
    if planned > MAX_PLANNED:
        yield (
            "workload",
            f"{planned:,} subscriptions and events to plan",
            f"use fewer, or fewer hosts; at most {MAX_PLANNED:,} can be planned",
        )


def _check_table(key: str, table: Subscribe | Source) -> Iterator[Finding]:
    """Check the keys of one explicit table against each other."""
    yield from _check_on_off(key, table.on, table.off)
    if isinstance(table, Subscribe | Publish):
        yield from _check_area(key, table)
    if isinstance(table, Subscribe):
        yield from _check_filters(key, table)
    else:
        yield from _check_timing(key, table)


def _check_area(key: str, table: Subscribe | Publish) -> Iterator[Finding]:
    if (area := table.area) is None:
        return

    def show(numbers: Sequence[float]) -> str:
        return f"[{', '.join(f'{number:.12g}' for number in numbers)}]"

    expected = "expected [x_min, y_min, x_max, y_max]"
    if len(area) != 4:
        yield f"{key}.area", show(area), f"{expected} in meters"
    elif area != (ordered := (min(area[::2]), min(area[1::2]), max(area[::2]), max(area[1::2]))):
        yield f"{key}.area", f"{show(area)}, which is inverted", f"{expected}, such as {show(ordered)}"
    elif isinstance(table, Publish) and table.radius is not None:
        yield f"{key}.radius", "it beside `area`", "give one of the two"


def _check_on_off(key: str, on: Any, off: Any) -> Iterator[Finding]:
    if (on is None) != (off is None):
        yield (
            f"{key}.{'on' if off is None else 'off'}",
            f"it without `{'off' if off is None else 'on'}`",
            "give both, or neither",
        )
        return
    for name, span in (("on", on), ("off", off)):
        if span is not None and mean(span) < MIN_INTERVAL:
            yield f"{key}.{name}", f"{mean(span):g} s on average", f"expected {MIN_INTERVAL:g} s or more"


def _check_filters(key: str, row: Subscribe) -> Iterator[Finding]:
    if row.filter is None and not row.filters:
        yield f"{key}.filter", "nothing", 'add it (such as `kind = "temp" and value > 30`), or filters'
    elif row.filter is not None and row.filters:
        yield f"{key}.filters", "it beside `filter`", "give one of the two"
    elif row.pick is not None and row.pick > len(row.filters):
        yield f"{key}.pick", f"{row.pick} of {len(row.filters)} filters", "expected at most as many as `filters` has"
    elif len(set(row.filters)) < len(row.filters):
        yield f"{key}.filters", "a filter twice", "give each once"


def _check_timing(key: str, row: Source) -> Iterator[Finding]:
    if row.every is None:
        for name, default in (("process", "periodic"), ("jitter", 0.0), ("on", None), ("day", None)):
            if getattr(row, name) != default:
                yield f"{key}.{name}", "it without `every`", "add `every`, the time between two events, or leave it out"
    elif row.spread is not None and row.spread > row.every:
        yield f"{key}.spread", f"{row.spread:g} with every = {row.every:g}", "expected at most `every`"
    if row.process == "poisson" and row.jitter:
        yield (
            f"{key}.jitter",
            f'{row.jitter:g} with process = "poisson"',
            "leave it out; such events come at random moments anyway",
        )
    if row.day is None:
        for name, default in (("night", 0.0), ("noon", None)):
            if getattr(row, name) != default:
                yield f"{key}.{name}", "it without `day`", "add `day`, the length of a day, or leave it out"
    if row.burst == 1 and row.gap != Publish.model_fields["gap"].default:
        yield f"{key}.gap", "it without `burst`", "add `burst`, the number of events, or leave it out"
    if not 0 <= mean(row.burst) <= MAX_BURST or bounds(row.burst)[0] == bounds(row.burst)[1] <= 0.5:
        yield f"{key}.burst", f"{mean(row.burst):g} events on average", f"expected from 1 to {MAX_BURST:,}"
    if not 0 <= mean(row.payload) <= MAX_PAYLOAD:
        yield f"{key}.payload", f"{mean(row.payload):g} bytes on average", f"expected from 0 to {MAX_PAYLOAD:,}"


def _check_totals(scenario: Scenario) -> Iterator[Finding]:
    """Check the number of publications and of subscription changes in the run."""
    workload = scenario.workload
    hosts = len(scenario.names)
    duration = scenario.run.duration
    if (events := scenario.expected_events) > MAX_EVENTS:
        yield (
            "workload",
            f"about {_format_count(events)} publications in {duration:g} s",
            f"use a longer `every`, fewer hosts or a shorter run; at most {MAX_EVENTS:,} can be planned",
        )
    changes = sum(
        row.host_count(hosts) * row.expected_changes(duration) for row in workload.subscribe if row.on is not None
    )
    if changes > MAX_CHANGES:
        yield (
            "workload.subscribe",
            f"about {_format_count(changes)} subscriptions and unsubscriptions",
            f"use longer `on` and `off`, or fewer hosts; at most {MAX_CHANGES:,} can be planned",
        )


def _format_count(number: float) -> str:
    return f"{number:,.0f}" if number < 1e15 else f"{number:.3g}"


def check_log(scenario: Scenario) -> Iterator[Finding]:
    """Check that workload.log can be read and fits the run."""
    if scenario.workload.log is None:
        return
    try:
        rows, start, *_ = scenario.publication_log()
    except InputError as error:
        yield "workload.log", error.found, error.hint
        return
    if start and not (rows and rows[0].time < scenario.run.duration):
        hint = "check its dates and time zone against the trace's, or set workload.log_options.start"
        yield "workload.log", "no publication within the run", hint
    elif not rows:
        yield "workload.log", "no row below the first line", "give a log with publications, or leave it out"
    elif rows[0].time >= scenario.run.duration:
        yield (
            "workload.log",
            f"a first publication at {rows[0].time:g} s in a run of {scenario.run.duration:g} s",
            "expected times within the run, from 0",
        )
    for host in sorted({row.host for row in rows}):
        if not scenario.hosts.runs_node(host):
            yield (
                "workload.log",
                f"publications of {scenario.naming.describe(host)}, where our node does not run",
                "leave them out",
            )
