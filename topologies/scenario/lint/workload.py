"""Warnings that follow from the tables of the workload, without drawing its events."""

from collections.abc import Iterator

from roamcast.diagnostics import Diagnostic
from roamcast.node.schema.ieee80211 import TYPICAL_FRAME_TIME
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.distributions import mean
from roamcast.topologies.scenario.schema.workload import MAX_PAYLOAD, Publish, Workload


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about [workload]."""
    yield from _check_completeness(scenario)
    yield from _check_messages(scenario)
    yield from _check_traffic_file(scenario)
    yield from _check_capacity(scenario)
    yield from _check_misplaced_keys("workload", scenario.workload)
    for index, table in enumerate(scenario.workload.publish):
        yield from _check_misplaced_keys(f"workload.publish[{index}]", table)


def _check_completeness(scenario: Scenario) -> Iterator[Diagnostic]:
    """Explicit tables switch the generator off, which can leave one side of the workload empty."""
    workload = scenario.workload
    publishes = bool(workload.publish or workload.log)
    subscribes = bool(workload.subscribe) or any(row.destination is not None for row in scenario.logged_publications())
    if workload.kinds or workload.flows or scenario.has_external_programs or publishes == subscribes:
        return
    missing = "subscribe" if publishes else "publish"
    message = f"no host {'subscribes' if publishes else 'publishes'}, so nothing is delivered"
    hint = f"add [[workload.{missing}]], or set workload.kinds to keep the generator on"
    yield Diagnostic("incomplete-workload", "workload", message, hint)


def _check_messages(scenario: Scenario) -> Iterator[Diagnostic]:
    """The ONE's messages may exceed the largest event, and a start of their own may part them from the trace."""
    rows = [row for row in scenario.logged_publications() if row.destination is not None]
    if oversized := sum(row.payload > MAX_PAYLOAD for row in rows):
        message = f"the payload of {oversized:,} of {len(rows):,} messages is cut to the limit of {MAX_PAYLOAD:,} bytes"
        yield Diagnostic("oversized-event", "workload.log", message, "scale sizes, buffers and rates down together")
    options = scenario.workload.log_options
    if rows and options and options.start is not None and scenario.trace() and not scenario.generated:
        own, start = scenario.publication_log().start, scenario.trace_axis.start
        if own != start:
            message = f"the run begins at {start:g} s of the trace, but at {own:g} s of the messages"
            yield Diagnostic("shifted-trace", "workload.log", message, "leave out workload.log_options.start")


def _check_traffic_file(scenario: Scenario) -> Iterator[Diagnostic]:
    if (file := scenario.traffic_file) and file.skipped:
        message = (
            f"{len(file.skipped)} of the sources in {file.name} are left out, because they have no constant bit rate "
            f"({', '.join(sorted(set(file.skipped)))}), so the load is lower than in ns-2"
        )
        yield Diagnostic("skipped-traffic", "workload.flows", message, "replace them with CBR sources")


def _check_capacity(scenario: Scenario) -> Iterator[Diagnostic]:
    workload = scenario.workload
    names = scenario.names
    sources = {  # key -> events per second, payload bytes
        key: (table.source_count(len(names)) * table.peak_rate(), mean(table.payload))
        for key, table in workload.sources.items()
    }
    if workload.kinds and workload.publish_interval:
        sources["workload"] = len(workload.hosts or names) / workload.publish_interval, workload.payload
    for key, (rate, payload) in sources.items():
        if (load := rate * (TYPICAL_FRAME_TIME + payload * 8 / scenario.radio.data_rate)) > 1:
            message = f"{rate:,.0f} events per second need {load:.3g} times the capacity of a shared channel"
            yield Diagnostic("overload", key, message, "publish fewer or smaller events")


def _check_misplaced_keys(key: str, table: Workload | Publish) -> Iterator[Diagnostic]:
    """In TOML, every key below the heading of the event's table belongs to the event."""
    for name, value in table.event.items():
        field = type(table).model_fields.get(name)
        if field is None or name == "event" or isinstance(value, str | bool):  # such as on = true, day = "Monday"
            continue
        if field.is_required() or getattr(table, name) == field.default:
            message = f"this is an attribute of the events, and does not set {key}.{name}"
            yield Diagnostic("misplaced-key", f"{key}.event.{name}", message, "move the key above the event's table")
