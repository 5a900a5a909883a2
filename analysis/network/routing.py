"""The brokers' routing tables as they recorded them, and as they should be.

A link's correct entries are the filters of all clients behind it (cugola-frey-murphy-picco-dynamic-topology, II-A).
`Routing` adds hierarchies and advertisements (jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2).
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any, NamedTuple

from roamcast.topologies.scenario.validation.stabilization import floods

type Hop = tuple[Any, ...]  # a broker, and one of its links or clients
FilterSet = int  # with a bit for each filter or, if filters cover others, for each probe (probes.py)


class RoutingTables:
    """The tables and tree links of all brokers at one time."""

    def __init__(self, sets: Mapping[str, FilterSet], parents: Mapping[int, float] | None = None) -> None:
        """`sets` are by the filters' hashes. With the `parents` of a hierarchy, filters travel only upward."""
        self.routed: defaultdict[Hop, FilterSet] = defaultdict(int)
        self._sets = sets
        self._parents = parents
        self._entries: defaultdict[int, dict[Hop, set[str]]] = defaultdict(dict)  # by broker
        self._links: defaultdict[int, dict[str, int]] = defaultdict(dict)  # each broker's neighbors, by link
        self._clients: defaultdict[int, set[str | None]] = defaultdict(set)
        self._correct: dict[int, tuple[dict[Hop, FilterSet], set[int]]] = {}  # by broker: with all those of its tree

    def edit(self, hop: Hop, added: Collection[str], removed: Collection[str]) -> None:
        """Change the entries of a hop, given by their hashes."""
        entries = self._entries[hop[0]].setdefault(hop, set())
        is_growing = entries.isdisjoint(removed)
        entries.difference_update(removed)
        entries.update(added)
        routed, new = (self.routed[hop], added) if is_growing else (0, entries)
        for key in new:
            routed |= self._sets[key]
        self.routed[hop] = routed

    def edit_client(self, broker: int, client: str | None, added: Collection[str], removed: Collection[str]) -> None:
        self._clients[broker].add(client)
        self.edit((broker, client), added, removed)
        self._outdate(broker)

    def forget(self, broker: int) -> Iterable[Hop]:
        """Empty the tables of a broker that has stopped, and return their hops."""
        hops = self._entries.pop(broker, {})
        for hop in hops:
            del self.routed[hop]
        self._outdate(broker)
        return hops

    def toggle_link(self, link: str, i: int, j: int) -> None:
        """Open the tree link, or close it if it is open."""
        for near, far in ((i, j), (j, i)):
            if self._links[near].pop(link, None) is None:
                self._links[near][link] = far
            self._outdate(near)

    def correct_entries(self, broker: int) -> dict[Hop, FilterSet]:
        """Return what each link in the broker's tree should route, at both its ends.

        The result is the same object until that tree or one of its clients changes.
        """
        if broker in self._correct:
            return self._correct[broker][0]
        outward = self._edges_from(broker)
        inward = [(child, link, parent) for parent, link, child in outward]
        brokers = {broker, *(child for child, _, _ in inward)}
        correct: dict[Hop, FilterSet] = {}
        while True:
            before = correct.copy()
            for near, link, far in (*reversed(outward), *inward):  # from the leaves to the root, and back
                if self._parents is None or self._parents.get(far) == near:
                    correct[near, link] = self._wanted(far, link, correct)
            if len(outward) < len(brokers) or correct == before:  # Only a cycle needs several rounds.
                break
        self._correct |= dict.fromkeys(brokers, (correct, brokers))
        return correct

    def _outdate(self, broker: int) -> None:
        _, tree = self._correct.get(broker, (None, ()))
        for member in tree:
            del self._correct[member]

    def _edges_from(self, root: int) -> list[tuple[int, str, int]]:
        """Return the parent, the link and the child of each edge in the root's tree, breadth first."""
        edges = {}
        queue = [root]
        for parent in queue:
            for link, child in self._links[parent].items():
                if link not in edges:
                    edges[link] = parent, link, child
                    queue.append(child)
        return list(edges.values())

    def _wanted(self, broker: int, link: str, correct: Mapping[Hop, FilterSet]) -> FilterSet:
        """Return the filters that a broker needs from one link: those of its clients and of its other links."""
        wanted = 0
        for client in self._clients[broker]:
            wanted |= self.routed[broker, client]
        for other in self._links[broker]:
            if other != link:
                wanted |= correct.get((broker, other), 0)
        return wanted


class TableHop(NamedTuple):
    """One hop in one table of one broker. It has either a link or a client."""

    node: int
    link: str | None = None
    client: str | None = None  # "@" and its id for a roaming client
    advertised: bool = False  # in the advertisement table


class ExpectedRoutes(NamedTuple):
    """The probes that a hop's entries must match, and those that they may match."""

    needed: int = 0
    allowed: int = 0


class Routing:
    """The state of the network that determines the tables. The caller keeps it up to date."""

    def __init__(self, node: Mapping[str, Any], probes_by_filter: Mapping[str, int]) -> None:
        """`node` is a complete node configuration, and `probes_by_filter` is from `probe_sets`."""
        self.probes_by_filter = probes_by_filter
        self.floods = floods(node)
        strategy = node["strategy"]
        self.hierarchical = node["hierarchical"] if strategy in ("leased", "wrapped") else strategy == "hierarchical"
        self._advertised = node["advertisements"] == "on"
        self.links: Counter[tuple[str, int, int]] = Counter()
        self.subscriptions: Counter[tuple[TableHop, str]] = Counter()  # the filter hashes of local clients
        self.sources: Counter[tuple[TableHop, str]] = Counter()  # those of sessions, and advertisements
        self.parents: dict[int, float] = {}  # nan for a root

    def expected(self) -> dict[TableHop, ExpectedRoutes]:
        """Return the correct content of all tables.

        With advertisements, a link needs routes only for the events that can be published on its near side.
        """
        links = [] if self.floods else list(self.links)
        behind = self._behind(links, advertised=False) | self._behind(links, advertised=True)
        expected = {hop: ExpectedRoutes(probes, probes) for hop, probes in behind.items()}
        if not self._advertised:
            return expected
        for link, i, j in links:
            for near, far in ((i, j), (j, i)):
                wanted = behind.get(TableHop(near, link), 0)
                offered = behind.get(TableHop(far, link, advertised=True), 0)
                expected[TableHop(near, link)] = ExpectedRoutes(wanted & offered, wanted)
        return expected

    def _behind(self, links: list[tuple[str, int, int]], advertised: bool) -> dict[TableHop, FilterSet]:
        """Return the probes behind each hop of the subscription tables, or of the advertisement tables."""
        tables = RoutingTables(self.probes_by_filter, self.parents if self.hierarchical else None)
        for hop, hash_ in (*self.subscriptions, *self.sources):
            if hop.advertised == advertised:
                tables.edit_client(hop.node, hop.client, [hash_], [])
        behind = {TableHop(node, None, client, advertised): probes for (node, client), probes in tables.routed.items()}
        for link, i, j in links:
            tables.toggle_link(link, i, j)
        for link, i, j in links:
            for near in (i, j):
                behind[TableHop(near, link, None, advertised)] = tables.correct_entries(near).get((near, link), 0)
        return behind
