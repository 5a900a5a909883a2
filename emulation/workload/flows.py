"""One-to-one traffic: an event names its destination in an attribute, to which only that host subscribes."""

import random
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle, islice
from typing import NamedTuple

from roamcast.emulation.radio import keyed_random
from roamcast.topologies.scenario.inputs.publications import Publication
from roamcast.topologies.scenario.schema.workload import DESTINATION, Flows


class Flow(NamedTuple):
    """A source, and the hosts among which each of its events draws a destination."""

    source: int
    destinations: Sequence[int]
    table: Flows
    table_index: int  # in workload.flows
    rank: int  # the flow's position in its table
    table_size: int  # flows
    kind: str | None = None  # the events' `kind`, which tells apart two tables' flows between the same hosts

    def pairs(self) -> Iterator[tuple[int, int]]:
        """Yield each possible (source, destination) of the events."""
        return ((self.source, host) for host in self.destinations if host != self.source)


def draw(tables: Sequence[Flows], hosts: int, seed: int) -> list[Flow]:
    """Return the flows of all tables in a run of `hosts` hosts."""
    flows = []
    for index, table in enumerate(tables):
        ends = _draw_ends(table, hosts, keyed_random.stream(seed, f"workload.flows{index or ''}"))
        flows += [Flow(source, to, table, index, rank, len(ends)) for rank, (source, to) in enumerate(ends)]
    if len(tables) < 2:
        return flows
    tables_of_pair = defaultdict(set)
    for flow in flows:
        for pair in flow.pairs():
            tables_of_pair[pair].add(flow.table_index)
    return [
        flow._replace(kind=f"flows[{flow.table_index}]")
        if any(len(tables_of_pair[pair]) > 1 for pair in flow.pairs())
        else flow
        for flow in flows
    ]


def _draw_ends(table: Flows, hosts: int, rng: random.Random) -> list[tuple[int, Sequence[int]]]:
    """Return the source and the destinations of each flow of a table.

    With `count`, no host has two flows before each has one, and a larger count keeps the flows of a smaller one.
    """
    if table.pairs:
        return [(source, (destination,)) for source, destination in table.pairs]
    destinations = table.to or range(hosts)
    sources = [source for source in table.hosts or range(hosts) if destinations != (source,)]
    if table.count is None:
        return [(source, destinations) for source in sources]
    rng.shuffle(sources)
    return [(source, (draw_destination(source, destinations, rng),)) for source in islice(cycle(sources), table.count)]


def draw_destination(source: int, destinations: Sequence[int], rng: random.Random) -> int:
    """Return one of the destinations other than the source."""
    while (host := rng.choice(destinations)) == source:
        pass
    return host


def subscriptions(flows: Iterable[Flow], log: Iterable[Publication]) -> dict[int, str]:
    """Return the filter of each destination of a flow or of a logged message."""
    hosts = {host for destinations in {flow.destinations for flow in flows} for host in destinations}
    hosts.update(row.destination for row in log if row.destination is not None)
    return {host: f"{DESTINATION} = {host}" for host in sorted(hosts)}
