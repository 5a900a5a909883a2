"""One-to-one traffic: an event names its destination in an attribute, to which only that host subscribes."""

from __future__ import annotations

import random
from collections.abc import Iterable, Sequence
from itertools import cycle, islice
from typing import NamedTuple

from roamcast.emulation.radio import keyed_random
from roamcast.topologies.publications import Publication
from roamcast.topologies.schema.workload import DESTINATION, Flows


class Flow(NamedTuple):
    """A source, and the hosts among which each of its events draws a destination."""

    source: int
    destinations: Sequence[int]

    def draw_destination(self, rng: random.Random) -> int:
        """Return one of the destinations other than the source."""
        while (host := rng.choice(self.destinations)) == self.source:
            pass
        return host


def draw(table: Flows | None, hosts: int, seed: int) -> list[Flow]:
    """Return the flows of a run of `hosts` hosts.

    With `count`, no host has two flows before each has one, and a larger count keeps the flows of a smaller one.
    """
    if table is None:
        return []
    if table.pairs:
        return [Flow(source, (destination,)) for source, destination in table.pairs]
    destinations = table.to or range(hosts)
    flows = [Flow(source, destinations) for source in table.hosts or range(hosts) if destinations != (source,)]
    if table.count is None:
        return flows
    rng = keyed_random.stream(seed, "workload.flows")
    rng.shuffle(flows)
    return [Flow(flow.source, (flow.draw_destination(rng),)) for flow in islice(cycle(flows), table.count)]


def subscriptions(flows: Iterable[Flow], log: Iterable[Publication]) -> dict[int, str]:
    """Return the filter of each destination of a flow or of a logged message."""
    hosts = {host for destinations in {flow.destinations for flow in flows} for host in destinations}
    hosts.update(row.destination for row in log if row.destination is not None)
    return {host: f"{DESTINATION} = {host}" for host in sorted(hosts)}
