"""Draws the publishers and subscribers of the tables that have a `count`."""

from collections.abc import Collection, Iterable

from roamcast.emulation.radio import keyed_random
from roamcast.topologies.scenario.schema.workload import Publish, Subscribe, Workload


def draw(workload: Workload, hosts: int, seed: int) -> Workload:
    """Return the workload with each table's `count` replaced by the drawn hosts, in a run of `hosts` hosts.

    A host's own events do not count as deliveries, so a host gets both roles only if no other one is left.
    """
    subscribers = _listed(table for table in workload.subscribe if table.count is None)
    publish = tuple(
        _draw_table(table, f"publish/{index}", hosts, seed, subscribers) for index, table in enumerate(workload.publish)
    )
    publishers = _listed(publish)
    subscribe = tuple(
        _draw_table(table, f"subscribe/{index}", hosts, seed, publishers)
        for index, table in enumerate(workload.subscribe)
    )
    return workload.model_copy(update={"publish": publish, "subscribe": subscribe})


def _listed(tables: Iterable[Publish | Subscribe]) -> set[int]:
    return {host for table in tables for host in table.hosts or ()}


def _draw_table[T: (Publish, Subscribe)](table: T, key: str, hosts: int, seed: int, taken: Collection[int]) -> T:
    """Draw a table's hosts, and those that are `taken` last. A larger count keeps the hosts of a smaller one."""
    if table.count is None:
        return table
    candidates = sorted(table.hosts or range(hosts))
    keyed_random.stream(seed, f"workload.members/{key}").shuffle(candidates)
    candidates.sort(key=lambda host: host in taken)
    return table.model_copy(update={"hosts": tuple(sorted(candidates[: table.count])), "count": None})
