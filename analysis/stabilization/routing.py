"""What the routing tables should hold, computed from scratch from the tree, the subscriptions and the advertisements.

jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2. Filters are sets of probes here (probes.py).
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from roamcast.topologies.validation.stabilization import floods


class Place(NamedTuple):
    """One hop in one table of one broker. It has either a link or a client."""

    node: int
    link: str | None = None
    client: str | None = None  # "@" and its id for a device
    advertised: bool = False  # in the advertisement table


class Right(NamedTuple):
    """The probes that a hop's entries must match, and those that they may match."""

    needed: int = 0
    allowed: int = 0


class Routing:
    """The state of the network that determines the tables. The caller keeps it up to date."""

    def __init__(self, node: Mapping[str, Any], matched: Mapping[str, int]) -> None:
        """`node`: a complete configuration. `matched`: probes by filter hash."""
        self.matched = matched
        self.floods = floods(node)
        strategy = node["strategy"]
        self.hierarchical = node["hierarchical"] if strategy in ("leased", "wrapped") else strategy == "hierarchical"
        self._advertised = node["advertisements"] == "on"
        self.links: Counter[tuple[str, int, int]] = Counter()
        self.subscriptions: Counter[tuple[Place, str]] = Counter()  # the filter hashes of local clients
        self.sources: Counter[tuple[Place, str]] = Counter()  # those of sessions, and advertisements
        self.parents: dict[int, float] = {}  # nan for a root

    def right(self) -> dict[Place, Right]:
        """With advertisements, a link needs a route only for the events that can be published on its near side."""
        ways = [] if self.floods else [way for link, i, j in self.links for way in ((link, i, j), (link, j, i))]
        behind = self._spread((link, i, j) for link, i, j in ways if not self.hierarchical or self.parents.get(i) == j)
        right = {place: Right(probes, probes) for place, probes in behind.items()}
        for link, near, far in ways if self._advertised else ():
            wanted, offered = behind[Place(near, link)], behind[Place(far, link, advertised=True)]
            right[Place(near, link)] = Right(wanted & offered, wanted)
        return right

    def _spread(self, ways: Iterable[tuple[str, int, int]]) -> defaultdict[Place, int]:
        """The probes behind each hop. Filters travel each (link, from, to) until they find nothing new to enter."""
        behind: defaultdict[Place, int] = defaultdict(int)
        for place, key in (*self.subscriptions, *self.sources):
            behind[place] |= self.matched[key]
        around = defaultdict(list)
        for link, sender, receiver in ways:
            for advertised in (False, True):
                around[sender, advertised].append(Place(receiver, link, None, advertised))
        spreading = list(behind)
        for place in spreading:
            for onward in around[place.node, place.advertised]:
                if onward.link != place.link and behind[place] & ~behind[onward]:
                    behind[onward] |= behind[place]
                    spreading.append(onward)
        return behind
