"""The loss along straight lines through footprints: a fixed loss per wall, plus a loss per meter inside.

Sommer, Eckhoff, German, Dressler: "A computationally inexpensive empirical model of IEEE 802.11p radio shadowing in
urban environments", WONS 2011. Shapely's index finds the footprints near a line. The crossings are computed here, for
many lines at once, because a geometric intersection does not tell a line that crosses a wall from one that grazes it.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import shapely
from shapely.geometry.polygon import orient

MAX_BATCH = 1 << 20  # pairs of a line and a wall
MERGE_DISTANCE = 0.05  # m and radians within which two walls are one
MERGE_ANGLE = 0.02  # OSM rounds to 1 cm


class Footprint(NamedTuple):
    """An obstacle's outline and losses.

    Attributes:
        shape: A valid polygon or a line, in m.
        wall_loss: dB per crossing of the outline.
        depth_loss: dB/m inside the polygon.
        terrain: Whether the obstacle is neither a building nor a wall.
        free_standing: Whether the outline is the wall itself, as around a yard. Coinciding walls count once.
    """

    shape: shapely.Geometry
    wall_loss: float
    depth_loss: float
    terrain: bool = False
    free_standing: bool = False

    @property
    def solid(self) -> bool:
        """True for a polygon, false for a line."""
        return isinstance(self.shape, shapely.Polygon)

    def outlines(self) -> list[np.ndarray]:
        """Return the corners (k, 2) of each ring, with the inside on the left, or those of the line."""
        lines = shapely.get_rings(orient(self.shape)) if self.solid else [self.shape]
        return [shapely.get_coordinates(line) for line in lines]


class WallIndex:
    """The walls of one or more footprints, indexed. Losses add up, but a free-standing wall counts only once."""

    def __init__(self, footprints: Sequence[Footprint]) -> None:
        self._tree = shapely.STRtree([footprint.shape for footprint in footprints])
        walls = []  # for each footprint, a row per wall with the coordinates of both ends
        for footprint in footprints:
            outlines = [np.hstack((corners[:-1], corners[1:])) for corners in footprint.outlines()]
            walls.append(np.vstack(outlines))
        self._count = np.array([len(edges) for edges in walls])
        self._first = np.cumsum(self._count) - self._count
        ends = np.vstack(walls).view(complex)  # points as x + iy
        self._tail, self._head = ends.T.copy()

        # Each wall has the properties of its footprint.
        wall_losses = [footprint.wall_loss for footprint in footprints]
        free_standing = [footprint.free_standing for footprint in footprints]
        depth_losses = [footprint.depth_loss * footprint.solid for footprint in footprints]
        self._wall_loss = np.repeat(wall_losses, self._count)
        self._free = np.repeat(free_standing, self._count)
        self._depth_loss = np.repeat(depth_losses, self._count)

    def losses(self, start: np.ndarray, ends: np.ndarray) -> np.ndarray:
        """Return the losses (k,) in dB for the lines from `start` (2,) to each of `ends` (k, 2), in m; k >= 1.

        Grazing a corner or a wall from outside costs nothing, and neither does a wall on which a line ends.
        """
        step = max(1, MAX_BATCH // len(self._tail))
        return np.concatenate([self._losses(start, ends[k : k + step]) for k in range(0, len(ends), step)])

    def _losses(self, start: np.ndarray, ends: np.ndarray) -> np.ndarray:
        line, wall = self._candidates(start, ends)
        source = complex(*start)
        ray = (ends[:, 0] + 1j * ends[:, 1] - source)[line]
        tail, head = self._tail[wall] - source, self._head[wall] - source
        tail_side, head_side = _cross(ray, tail), _cross(ray, head)
        totals = []
        for left in (np.greater, np.greater_equal):  # a corner exactly on the line is passed on its cheaper side
            hit = np.flatnonzero(left(tail_side, 0) != left(head_side, 0))
            turn = head_side[hit] - tail_side[hit]  # positive where the line leaves a polygon
            share = _cross(tail[hit], head[hit]) / turn  # of the ray; walls beyond its ends are included
            depth = np.sign(turn) * share.clip(0, 1) * np.abs(ray[hit])  # exits minus entries: the length inside
            crossed = (share > 0) & (share < 1)
            loss = self._wall_loss[wall[hit]] * crossed + self._depth_loss[wall[hit]] * depth
            total = np.bincount(line[hit], loss, len(ends))
            if self._free[wall[hit := hit[crossed]]].any():
                total -= self._shared_wall_loss(line[hit], wall[hit], ray[hit] * share[crossed], len(ends))
            totals.append(total)
        return np.asarray(np.minimum(*totals).round(9))  # terms that cancel leave exactly 0

    def _shared_wall_loss(self, line: np.ndarray, wall: np.ndarray, at: np.ndarray, lines: int) -> np.ndarray:
        """Return the loss (dB) counted twice on each line. `at` has the crossings, relative to the line's start.

        Of walls in one place, the strongest free-standing one counts, or those of buildings together if they lose more.
        """
        angle = np.angle((self._head[wall] - self._tail[wall]) * at.conj()) % np.pi
        parallel = _clusters(line, angle, MERGE_ANGLE)
        same = _clusters(parallel, np.abs(at), MERGE_DISTANCE / np.sin(angle).clip(MERGE_ANGLE))
        loss = self._wall_loss[wall]
        free = self._free[wall]
        counts = np.bincount(same, loss * ~free)
        np.maximum.at(counts, same[free], loss[free])
        line_of_cluster = np.empty(len(counts), dtype=int)
        line_of_cluster[same] = line
        return np.bincount(line_of_cluster, np.bincount(same, loss) - counts, lines)

    def _candidates(self, start: np.ndarray, ends: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return index pairs of each line with all walls of the footprints that meet its bounding box."""
        line, footprint = self._tree.query(shapely.linestrings(np.stack(np.broadcast_arrays(start, ends), axis=1)))
        count = self._count[footprint]
        offset = np.repeat(self._first[footprint] - (np.cumsum(count) - count), count)
        return np.repeat(line, count), offset + np.arange(len(offset))


def _clusters(group: np.ndarray, value: np.ndarray, within: np.ndarray | float) -> np.ndarray:
    """Return cluster labels from 0, equal for the members of a group whose values follow each other closely."""
    order = np.lexsort((value, group))
    apart = (np.diff(group[order]) != 0) | (np.diff(value[order]) > np.broadcast_to(within, value.shape)[order[1:]])
    numbers = np.zeros(len(order), dtype=int)
    numbers[order[1:]] = np.cumsum(apart)
    return numbers


def _cross(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    """Return the cross product, which is positive where b points to the left of a."""
    return np.asarray(a.real * b.imag - a.imag * b.real)
