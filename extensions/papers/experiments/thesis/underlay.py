"""The Internet-like network under an overlay, and the delays between brokers that are placed on it.

jaeger-self-managing-thesis, sections 4.4.3 and 5.6 and Table A.1. The thesis calls it transit-stub and generates it
with BRITE's top-down model: a Waxman graph of domains, and a Waxman graph of routers in each. This module implements
that model. Bandwidths are left out, because no experiment uses them.
"""

import math
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from scipy.sparse import csr_array
from scipy.sparse.csgraph import dijkstra

DOMAINS = ROUTERS = 100  # N of both levels
PLANE, SQUARE = 1000.0, 100.0  # HS and LS: the sides of the plane and of the squares that it is divided into
BETA = 0.2  # alpha (0.15) scales all probabilities alike, so it has no effect when the number of links is fixed
LINKS = 2  # m: the links that each node adds

type Floats = NDArray[np.float64]
type Integers = NDArray[np.int64]


class Underlay(NamedTuple):
    """A connected graph of routers. Those of one domain have consecutive numbers."""

    places: Floats  # (routers, 2); as in BRITE, every domain spreads over the same plane
    links: Integers  # (links, 2), each once

    @property
    def lengths(self) -> Floats:
        """(links,): the distance between the ends of each link, to which its delay is proportional."""
        found: Floats = np.linalg.norm(self.places[self.links[:, 0]] - self.places[self.links[:, 1]], axis=1)
        return found

    def distances(self, routers: Integers) -> Floats:
        """(n, n), symmetric: the lengths of the shortest paths between these n routers."""
        graph = csr_array((self.lengths, self.links.T), shape=(len(self.places),) * 2)
        found = dijkstra(graph, directed=False, indices=routers)[:, routers]
        shortest: Floats = np.minimum(found, found.T)  # the two directions may differ by rounding
        return shortest


def between_brokers(seed: int, brokers: int, longest: float, domains: int = DOMAINS, routers: int = ROUTERS) -> Floats:
    """(brokers, brokers): the delays or costs of all possible overlay links, scaled so that the largest is `longest`.

    Each broker is on a different random router of the seed's underlay. The matrix is symmetric, zero only on its
    diagonal, and obeys the triangle inequality.
    """
    rng = np.random.default_rng(seed)
    underlay = generate(rng, domains, routers)
    found = underlay.distances(rng.choice(len(underlay.places), brokers, replace=False))
    scaled: Floats = found / found.max() * longest
    return scaled


def generate(rng: np.random.Generator, domains: int = DOMAINS, routers: int = ROUTERS) -> Underlay:
    """An underlay of `domains` domains with `routers` routers each."""
    places = [_place(rng, routers) for _ in range(domains)]
    inside = [_waxman(rng, own) + domain * routers for domain, own in enumerate(places)]
    neighbors = _waxman(rng, _place(rng, domains))
    across = neighbors * routers + rng.integers(routers, size=neighbors.shape)  # "Edge Connection Model: Random"
    return Underlay(np.concatenate(places), np.concatenate([*inside, across]))


def _place(rng: np.random.Generator, nodes: int) -> Floats:
    """(nodes, 2), "heavy tailed": row by row, each square gets a Pareto number of nodes (shape 1) until all are placed.

    The last rows usually stay empty.
    """
    side = round(PLANE / SQUARE)
    placed = np.floor(1 / (1 - rng.random(nodes))).cumsum()  # at least one node a square, so this many suffice
    squares = np.searchsorted(placed, np.arange(nodes), side="right") % side**2
    places: Floats = (np.column_stack([squares % side, squares // side]) + rng.random((nodes, 2))) * SQUARE
    return places


def _waxman(rng: np.random.Generator, places: Floats) -> Integers:
    """(links, 2), "incremental": each node links to LINKS earlier ones, and the first LINKS nodes to later ones.

    A node at distance d is chosen with weight exp(-d / (BETA * the plane's diagonal)).
    """
    nodes = len(places)
    distances = np.linalg.norm(places[:, None] - places, axis=2)
    # Taking the largest log-weights plus Gumbel noise is the same as drawing by weight without replacement.
    scores = rng.gumbel(size=(nodes, nodes)) - distances / (BETA * PLANE * math.sqrt(2))
    allowed = np.tri(nodes, k=-1, dtype=bool)
    allowed[:LINKS] = False
    late = _best(scores, allowed)
    allowed[:] = False
    allowed[:LINKS, LINKS:] = True
    allowed[late[:, 1], late[:, 0]] = False
    return np.concatenate([late, _best(scores, allowed)])


def _best(scores: Floats, allowed: NDArray[np.bool_]) -> Integers:
    """(row, column) of the LINKS highest allowed scores in each row, or of fewer if fewer are allowed."""
    columns = np.argsort(np.where(allowed, -scores, np.inf), axis=1)[:, :LINKS].ravel()
    rows = np.arange(len(scores)).repeat(LINKS)
    pairs: Integers = np.column_stack([rows, columns])[allowed[rows, columns]]
    return pairs
