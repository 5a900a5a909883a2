"""The times in which a path of two-way radio contacts joined two hosts. All times are in s."""

from collections import defaultdict
from collections.abc import Collection, Sequence

import pandas as pd

from roamcast.analysis.disruptions.host_sets import HostSet, members, only
from roamcast.analysis.disruptions.parts import Parts
from roamcast.analysis.network.intervals import iter_rows

type PathQuery = tuple[int, int, float, float]  # two hosts, a start and a later end


def path_changes(queries: Sequence[PathQuery], contacts: pd.DataFrame, clients: Collection[int]) -> list[list[float]]:
    """Replay the contacts. Return for each query when a path began, ended, began and so on, within its time."""
    if not queries:
        return []
    contact_changes = defaultdict(list)
    for i, j, up, down in iter_rows(contacts, "i", "j", "up", "down"):
        contact_changes[up].append((i, j, True))
        contact_changes[down].append((i, j, False))
    boundaries = defaultdict(list)
    for number, (_, _, start, end) in enumerate(queries):
        boundaries[start].append(number)
        boundaries[end].append(number)

    radio = _Radio(clients)
    running: set[int] = set()
    changes: list[list[float]] = [[] for _ in queries]
    for t in sorted(contact_changes.keys() | boundaries.keys()):
        touched = set(boundaries.get(t, ()))
        running ^= touched
        for change in contact_changes.get(t, ()):
            if radio.change(*change):
                touched |= running
        for number in touched:
            has_path = number in running and radio.joins(*queries[number][:2])
            had_path = len(changes[number]) % 2 == 1
            if has_path != had_path:
                changes[number].append(t)
    return changes


class _Radio:
    """The radio paths at one time. A client relays nothing, and talks only to brokers."""

    def __init__(self, clients: Collection[int]) -> None:
        self._parts = Parts()
        self._brokers_near: dict[int, HostSet] = dict.fromkeys(clients, 0)

    def change(self, i: int, j: int, begins: bool) -> bool:
        """Begin or end a contact. Return whether that may have changed which hosts a path joins."""
        if j in self._brokers_near:  # A client comes first.
            i, j = j, i
        if i in self._brokers_near:
            if j not in self._brokers_near:
                self._brokers_near[i] ^= only(j)
            return True
        were_connected = self._parts.are_connected(i, j)
        if begins:
            self._parts.add(i, j)
        else:
            self._parts.remove(i, j)
        return self._parts.are_connected(i, j) != were_connected

    def joins(self, i: int, j: int) -> bool:
        return bool(self._brokers_reached(i) & self._brokers_reached(j))

    def _brokers_reached(self, host: int) -> HostSet:
        reached = 0
        for broker in members(self._brokers_near.get(host, only(host))):
            reached |= self._parts.of(broker)
        return reached
