"""Computes the correct routing tables from the tree, the subscriptions and the advertisements.

jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2. Filters are represented by sets of probes (probes.py).
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from roamcast.topologies.scenario.validation.stabilization import floods


class TableHop(NamedTuple):
    """One hop in one table of one broker. It has either a link or a client."""

    node: int
    link: str | None = None
    client: str | None = None  # "@" and its id for a device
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
        directions = []
        if not self.floods:
            for link, i, j in self.links:
                directions += [(link, i, j), (link, j, i)]
        behind = self._propagate(
            (link, i, j) for link, i, j in directions if not self.hierarchical or self.parents.get(i) == j
        )
        expected = {hop: ExpectedRoutes(probes, probes) for hop, probes in behind.items()}
        if self._advertised:
            for link, near, far in directions:
                wanted = behind[TableHop(near, link)]
                offered = behind[TableHop(far, link, advertised=True)]
                expected[TableHop(near, link)] = ExpectedRoutes(wanted & offered, wanted)
        return expected

    def _propagate(self, directions: Iterable[tuple[str, int, int]]) -> defaultdict[TableHop, int]:
        """Return the probes behind each hop, by sending filters over each (link, from, to) until nothing changes."""
        behind: defaultdict[TableHop, int] = defaultdict(int)
        for hop, hash_ in (*self.subscriptions, *self.sources):
            behind[hop] |= self.probes_by_filter[hash_]
        outgoing = defaultdict(list)
        for link, sender, receiver in directions:
            for advertised in (False, True):
                outgoing[sender, advertised].append(TableHop(receiver, link, None, advertised))
        queue = list(behind)
        for hop in queue:
            for onward in outgoing[hop.node, hop.advertised]:
                if onward.link != hop.link and behind[hop] & ~behind[onward]:
                    behind[onward] |= behind[hop]
                    queue.append(onward)
        return behind
