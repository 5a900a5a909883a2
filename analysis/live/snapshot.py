"""The state of a network at one moment, and its conversion to the data of the report's map (report/map.py)."""

import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

import numpy as np
from scipy.sparse.csgraph import shortest_path

from roamcast.analysis.report.map import LENGTH_SCALE

type Link = tuple[int, int]  # two host ids, the lower first
FOREVER = 10**9  # the end of every interval on the live map
HOP_LENGTH = 1000  # map units, in a layout without positions
LAYOUT_STEPS = 30


@dataclass
class Host:
    """A host's state. The counters are None if they are unknown."""

    name: str
    up: bool = False
    state: str = "down"  # for display
    position: tuple[float, float] | None = None  # m
    leader: int | None = None
    parent: int | None = None
    repairing: bool = False
    broadcasting: bool = False  # instead of using its tree
    published: int | None = None
    delivered: int | None = None
    age: float | None = None  # s since a device reported these values
    stale: bool = False  # the device is out of reach


@dataclass
class Snapshot:
    """The hosts by id, and their two-way radio links and tree links."""

    status: str  # one line
    hosts: dict[int, Host]
    radio: set[Link]
    tree: set[Link]
    backdrop: dict[str, Any] = field(default_factory=dict)  # `box` and the map's background, if hosts have positions
    ended: bool = False


def undirected(pairs: Iterable[tuple[int, int]]) -> set[Link]:
    """Return pairs of hosts as links."""
    return {(min(pair), max(pair)) for pair in pairs}


class LiveMap:
    """Turns the snapshots of a source into data for templates/live.js. Thread-safe."""

    def __init__(self, title: str, source: Callable[[], Snapshot], mesh_routing: bool) -> None:
        self.title = title
        self._source = source
        self._mesh_routing = mesh_routing
        self._lock = threading.Lock()
        self._layout: np.ndarray | None = None
        self._layout_links: list[Link] = []

    def data(self) -> dict[str, Any]:
        """Return the current state. Hosts are indexed in the order of their ids."""
        with self._lock:
            snapshot = self._source()
            index = {node: k for k, node in enumerate(sorted(snapshot.hosts))}
            hosts = [snapshot.hosts[node] for node in index]
            radio = _indexed_links(snapshot.radio, index)
            tree = _indexed_links(snapshot.tree, index)
            rows = []
            for host in hosts:
                row = asdict(host)
                for key in ("leader", "parent"):
                    row[key] = index.get(row[key], -1)
                rows.append(row)
            located = sum(host.position is not None for host in hosts)
            if 2 * located >= len(hosts):
                place = _geographic(hosts, snapshot.backdrop)
            else:
                place = self._schematic(len(hosts), radio or tree)

        uptime: list[float] = []
        broadcasting: list[float] = []
        leaders: list[float] = []
        for k, row in enumerate(rows):
            if row["up"]:
                uptime += (k, 0, FOREVER)
            if row["broadcasting"]:
                broadcasting += (k, 0, FOREVER)
            leaders += (k, 0, row["leader"], row["repairing"])
        return place | {
            "status": snapshot.status,
            "ended": snapshot.ended,
            "hosts": rows,
            "mesh_routing": self._mesh_routing,
            "end": FOREVER,
            "names": [f"{host.name} ({host.age:.0f} s ago)" if host.stale else host.name for host in hosts],
            "presence": [None] * len(hosts),
            "uptime": uptime,
            "broadcasting": broadcasting,
            "leaders": leaders,
            "radio": _permanent_links(radio),
            "tree": _permanent_links(tree),
            "events": {},
        }

    def _schematic(self, hosts: int, links: list[Link]) -> dict[str, Any]:
        if self._layout is None or links != self._layout_links:
            self._layout = stress_layout(hosts, links, self._layout)
            self._layout_links = links
        points = self._layout * HOP_LENGTH
        reach = round(np.abs(points).max() + HOP_LENGTH / 4)
        return {
            "waypoints": _waypoints(points),
            "box": [-reach, -reach, reach, reach],
            "schematic": True,
            "origin": None,
            "footprints": [],
            "caption": "Most positions are unknown, so hosts are arranged by their links.",
        }


def _indexed_links(links: Iterable[Link], index: Mapping[int, int]) -> list[tuple[int, int]]:
    """Return the links between known hosts in ascending order, with the hosts' indexes in place of their ids."""
    return sorted((index[a], index[b]) for a, b in links if a in index and b in index)


def _permanent_links(links: Iterable[tuple[int, int]]) -> list[float]:
    """Return the map's flat list of intervals, in which each of these links is always up."""
    intervals: list[float] = []
    for a, b in links:
        intervals += (a, b, 0, FOREVER)
    return intervals


def _geographic(hosts: list[Host], backdrop: dict[str, Any]) -> dict[str, Any]:
    """Place hosts at their positions, and those without one in a row below."""
    left, bottom, right, top = backdrop["box"]
    points = np.array([host.position or (0.0, 0.0) for host in hosts]) * LENGTH_SCALE
    caption = f"x = y = 0 is at {backdrop['origin']}. " if backdrop["origin"] else ""
    caption += "Map data © OpenStreetMap contributors. " if backdrop.get("osm") else ""
    if unplaced := [k for k, host in enumerate(hosts) if host.position is None]:
        padding = max(0, 3 * (top - bottom) // 2 - (right - left)) // 2  # leaves room for their names
        left, right = left - padding, right + padding
        bottom -= (right - left) // 10
        points[unplaced] = np.linspace((left, bottom), (right, bottom), len(unplaced) + 2)[1:-1]
        caption += f"On the bottom edge, without a position: {', '.join(hosts[k].name for k in unplaced)}."
    box = [left, bottom, right, top]
    return backdrop | {"waypoints": _waypoints(points), "box": box, "schematic": False, "caption": caption}


def _waypoints(points: np.ndarray) -> list[list[int]]:
    return [[0, round(x), round(y)] for x, y in points.tolist()]


def stress_layout(hosts: int, links: Collection[Link], previous: np.ndarray | None = None) -> np.ndarray:
    """Return (hosts, 2) points around 0 whose distances approximate the hop counts, starting from a `previous` layout.

    This is stress majorization (Gansner, Koren and North, Graph Drawing 2004, section 2), with weights of 1 / hops².
    """
    adjacency = np.zeros((hosts, hosts))
    for link in links:
        adjacency[link] = 1
    hops = shortest_path(adjacency, directed=False, unweighted=True)
    hops[np.isinf(hops)] = hops[np.isfinite(hops)].max() / 2 + 1.5  # keeps partitions apart
    weights = 1 / np.maximum(hops, 1) ** 2
    inverse_laplacian = np.linalg.pinv(np.diag(weights.sum(axis=1)) - weights, 1e-10, hermitian=True)
    angles = np.linspace(0, 2 * np.pi, hosts, endpoint=False)
    ring = np.column_stack((np.sin(angles), np.cos(angles)))
    points = ring if previous is None else previous + ring / 10  # points on one line could never leave it
    for _ in range(LAYOUT_STEPS):
        offsets = points[:, None] - points
        pull = weights * hops / np.maximum(np.linalg.norm(offsets, axis=2), 1e-9)
        points = inverse_laplacian @ (pull[..., None] * offsets).sum(axis=1)
    return points
