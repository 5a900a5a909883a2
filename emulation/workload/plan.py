"""Draws the events of a workload.

The random streams are independent of the nodes', so every protocol and every world gets the same workload.
"""

import math
import random
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.workload import flows, members, sampling, schedule
from roamcast.node.filters.location.attributes import destination_attributes
from roamcast.node.wire.options import NO_OPTIONS, EventOptions
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.publications import Publication
from roamcast.topologies.scenario.schema.distributions import Scalar
from roamcast.topologies.scenario.schema.workload import DESTINATION, MAX_PAYLOAD, Publish, Workload

MAX_COUNTED_EVENTS = 200_000  # `describe` estimates larger workloads instead of drawing them


class Event(NamedTuple):
    time: float  # s
    attributes: Mapping[str, Scalar]
    payload: bytes
    options: EventOptions = NO_OPTIONS


@lru_cache(maxsize=4)
def kind_names(kinds: int) -> tuple[str, ...]:
    """Return the generator's values of the attribute `kind`: "k00", "k01", and so on."""
    return tuple(f"k{kind:02d}" for kind in range(kinds))


def generate(workload: Workload, host: int, seed: int, end: float) -> tuple[list[str], Iterator[Event]]:
    """Return the generator's filters for a host, and the host's events before `end` (s) in time order."""
    rng = keyed_random.stream(seed, "workload", host)
    if not workload.kinds:
        return [], iter(())
    kinds = sorted(rng.sample(range(workload.kinds), workload.subscriptions))
    events = _generate_events(
        workload, host, seed, rng, min(end, math.inf if workload.until is None else workload.until)
    )
    return [f'kind = "{kind_names(workload.kinds)[kind]}"' for kind in kinds], events


def _generate_events(workload: Workload, host: int, seed: int, rng: random.Random, stop: float) -> Iterator[Event]:
    if not workload.publish_interval:
        return
    first = time = workload.start + rng.random() * workload.publish_interval
    sample_attributes = sampling.event_sampler(workload.event)
    attribute_rng = keyed_random.stream(seed, "workload.values/generator", host)
    names = kind_names(workload.kinds)
    count = 1
    payload_rng = keyed_random.stream(seed, "workload.payload/generator", host)
    destination = destination_attributes(radius=workload.radius, max_hops=workload.max_hops)
    while time < stop:
        attributes = {"kind": rng.choice(names), **sample_attributes(attribute_rng), **destination}
        payload = payload_rng.randbytes(workload.payload)
        shift = workload.publish_jitter * (2.0 * rng.random() - 1.0)
        yield Event(time, attributes, payload)
        time = first + (count + shift) * workload.publish_interval
        count = count + 1


def table_events(
    table: Publish, index: int, host: int, rank: int, hosts: int, seed: int, end: float
) -> Iterator[Event]:
    """Return a host's events from workload.publish[index]. The arguments are those of `schedule.publication_times`."""
    sample_attributes = sampling.event_sampler(table.event)
    rng = keyed_random.stream(seed, f"workload.values/{index}/{host}")
    destination = destination_attributes(table.area, table.radius, table.max_hops)
    options = EventOptions(table.lifetime, table.retain, table.clear)
    times = schedule.publication_times(table, index, host, rank, hosts, seed, end)
    return (
        Event(time, {**sample_attributes(rng), **destination}, payload, options)
        for time, payload in zip(times, schedule.payloads(table, index, host, seed))
    )


def flow_events(flow: flows.Flow, seed: int, end: float) -> Iterator[Event]:
    """Yield a flow's events before `end` (s)."""
    table = flow.table
    key = f"flow{flow.rank}.{flow.table_index}" if flow.table_index else f"flow{flow.rank}"
    rng = keyed_random.stream(seed, f"workload.values/{key}")
    options = EventOptions(table.lifetime)
    kind = {} if flow.kind is None else {"kind": flow.kind}
    times = schedule.publication_times(table, key, flow.source, flow.rank, flow.table_size, seed, end)
    for time, payload in zip(times, schedule.payloads(table, key, flow.source, seed)):
        yield Event(
            time, {DESTINATION: flows.draw_destination(flow.source, flow.destinations, rng), **kind}, payload, options
        )


def logged_event(row: Publication) -> Event:
    """Return the event of a row in workload.log."""
    payload = bytes(min(row.payload, MAX_PAYLOAD))
    return Event(row.time, row.event, payload, EventOptions(row.lifetime, row.retain, row.clear))


def all_events(scenario: Scenario) -> Iterator[tuple[str, int, Event]]:
    """Yield (scenario key of the source, publisher, event) for a run without downtime, grouped by source and host."""
    seed = scenario.run.seed
    workload = members.draw(scenario.workload, len(scenario.names), seed)
    end = scenario.run.duration
    all_hosts = range(len(scenario.names))
    runs_node = scenario.hosts.runs_node
    for host in filter(runs_node, workload.hosts or all_hosts):
        for event in generate(workload, host, seed, end)[1]:
            yield "workload", host, event
    for index, table in enumerate(workload.publish):
        hosts = table.hosts or all_hosts
        for rank, host in enumerate(hosts):
            if runs_node(host):
                for event in table_events(table, index, host, rank, len(hosts), seed, end):
                    yield f"workload.publish[{index}]", host, event
    for flow in flows.draw(workload.flows, len(all_hosts), seed):
        if runs_node(flow.source):
            for event in flow_events(flow, seed, end):
                yield workload.flows_key(flow.table_index), flow.source, event
    for row in scenario.logged_publications():
        if row.time < end:
            yield "workload.log", row.host, logged_event(row)


def describe(scenario: Scenario) -> str:
    """Return the number of planned publications in words, such as "120 publications"."""
    condition = " if no host were down" if scenario.downtime() else ""
    if scenario.expected_events > MAX_COUNTED_EVENTS:
        return f"about {scenario.expected_events:,.0f} publications{condition}"
    count = sum(1 for _ in all_events(scenario))
    return ("1 publication" if count == 1 else f"{count:,} publications") + condition
