"""The brokers' routing tables as they recorded them, and as they should be.

A link's correct entries are the filters of all clients behind it (cugola-frey-murphy-picco-dynamic-topology, II-A).
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from roamcast.analysis.stabilization.probes import probe_sets
from roamcast.analysis.stabilization.recovery_time import MAX_FILTERS

if TYPE_CHECKING:
    import pandas as pd

type Hop = tuple[int, str]  # a broker, and one of its links or clients
FilterSet = int  # with a bit for each filter or, if filters cover others, for each probe (probes.py)
EVERYTHING: FilterSet = -1


def filter_sets(changed: pd.DataFrame) -> dict[str, FilterSet]:
    """Return each filter's set by its hash, given all `routes_changed` records.

    The result is empty if the filters are too many to compare by what they match.
    """
    hashes = set().union(*changed["added"])
    constraints = {}
    for descriptions in changed["filters"]:
        for description in descriptions or ():
            constraints[description["hash"]] = description["constraints"]
    if constraints.keys() >= hashes:
        return probe_sets(constraints) if len(constraints) <= MAX_FILTERS else {}
    # Without covering, only the wildcard is described.
    sets = {key: 1 << bit for bit, key in enumerate(hashes)}
    return sets | dict.fromkeys(hashes.intersection(constraints), EVERYTHING)


class RoutingTables:
    """The tables and tree links of all brokers at one time."""

    def __init__(self, sets: Mapping[str, FilterSet]) -> None:
        """`sets` is from `filter_sets`."""
        self.routed: defaultdict[Hop, FilterSet] = defaultdict(int)
        self._sets = sets
        self._entries: defaultdict[Hop, set[str]] = defaultdict(set)
        self._links: defaultdict[int, dict[str, int]] = defaultdict(dict)  # each broker's neighbors, by link
        self._clients: defaultdict[int, set[str]] = defaultdict(set)
        self._correct: dict[int, dict[Hop, FilterSet]] = {}  # caches `correct_entries`

    def edit(self, hop: Hop, added: Iterable[str], removed: Iterable[str]) -> None:
        """Change the entries of a hop, given by their hashes."""
        entries = self._entries[hop]
        entries.difference_update(removed)
        entries.update(added)
        routed = 0
        for key in entries:
            routed |= self._sets[key]
        self.routed[hop] = routed

    def edit_client(self, broker: int, client: str, added: Iterable[str], removed: Iterable[str]) -> None:
        self._clients[broker].add(client)
        self.edit((broker, client), added, removed)
        self._correct.clear()

    def forget_clients(self, broker: int) -> None:
        for client in self._clients.pop(broker, ()):
            del self._entries[broker, client]
            del self.routed[broker, client]
        self._correct.clear()

    def toggle_link(self, link: str, i: int, j: int) -> None:
        """Open the tree link, or close it if it is open."""
        for near, far in ((i, j), (j, i)):
            if link in self._links[near]:
                del self._links[near][link]
            else:
                self._links[near][link] = far
        self._correct.clear()

    def correct_entries(self, broker: int) -> dict[Hop, FilterSet]:
        """Return what each link in the broker's tree should route, at both its ends."""
        if broker in self._correct:
            return self._correct[broker]
        edges = self._edges_from(broker)
        correct: dict[Hop, FilterSet] = {}
        for parent, link, child in reversed(edges):  # from the leaves inwards
            correct[parent, link] = self._wanted(child, link, correct)
        for parent, link, child in edges:  # and outwards again
            correct[child, link] = self._wanted(parent, link, correct)
            self._correct[child] = correct
        self._correct[broker] = correct
        return correct

    def _edges_from(self, root: int) -> list[tuple[int, str, int]]:
        """Return the parent, the link and the child of each edge in the root's tree, breadth first."""
        edges = []
        found = {root}
        queue = [root]
        for parent in queue:
            for link, child in self._links[parent].items():
                if child not in found:
                    found.add(child)
                    queue.append(child)
                    edges.append((parent, link, child))
        return edges

    def _wanted(self, broker: int, link: str, correct: Mapping[Hop, FilterSet]) -> FilterSet:
        """Return the filters that a broker needs from one link: those of its clients and of its other links."""
        wanted = 0
        for client in self._clients[broker]:
            wanted |= self.routed[broker, client]
        for other in self._links[broker]:
            if other != link:
                wanted |= correct.get((broker, other), 0)
        return wanted
