"""Finds polygons that reach into each other, or lie wall to wall. All are in degrees.

Each polygon puts out a few probes, and an index finds the polygons that they meet. Intersecting the polygons themselves
would take too long for a large or hostile map.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np
import shapely

MOST_NEAR = 10_000_000  # corners of probes that are checked against a polygon; a town has far fewer
GAP = 1.5e-5  # degrees, up to 1.7 m: more than rounding to five decimals can open between the sides of a cut
_DEEP = 0.2  # of a square's side; an overlap that is less deep may be sloppy drawing
_TILES = 1 << 18  # around the Earth at zoom 18, whose edges include those of all larger tiles
_EXACT = 6e-7  # degrees; rounding to six decimals moves a corner less
_SIMPLE = 100  # corners; shrinking a polygon with many more may take long


class Crowded(Exception):
    """The search has given up at the polygon with the index `args[0]`."""


def overlapping(shapes: Sequence[shapely.Polygon]) -> Iterator[int]:
    """The indices of the polygons that reach well into another. Raises Crowded."""
    polygons = np.array(shapes, dtype=object)
    middles = shapely.get_coordinates(shapely.point_on_surface(polygons))[:, None]
    corners = shapely.bounds(polygons)[:, [[0, 1], [0, 3], [2, 1], [2, 3]]]
    at = np.hstack((middles, corners + 2 * _DEEP * (middles - corners)))
    inside = shapely.contains_xy(polygons[:, None], at[..., 0], at[..., 1])
    simple = np.flatnonzero(shapely.get_num_coordinates(polygons) <= _SIMPLE)
    sides = 4 * shapely.area(polygons[simple]) / shapely.length(polygons[simple])
    cores = shapely.buffer(polygons[simple], -_DEEP * sides, quad_segs=1)  # the points miss wings that cross
    probes, whose = np.append(shapely.points(at[inside]), cores), np.append(np.nonzero(inside)[0], simple)
    return (number for number, _ in _meetings(shapes, probes, whose))


def adjoining(shapes: Sequence[shapely.Polygon]) -> Iterator[tuple[int, set[int]]]:
    """The index of each polygon that lies before a wall of others, within GAP, and theirs. Raises Crowded."""
    tail, way, whose = _walls(shapes)
    out = 1j * GAP * way / np.abs(way)  # normal rings have the outside on their left
    spare = way * np.minimum(0.25, 4 * GAP / np.abs(way))  # to touch at a corner is not to adjoin
    ends = np.column_stack((tail + out + spare, tail + out + way - spare))
    return _meetings(shapes, shapely.linestrings(np.dstack((ends.real, ends.imag))), whose)


def tile_edges(shapes: Sequence[shapely.Polygon]) -> Iterator[tuple[int, str]]:
    """The index of each polygon that ends at an edge of web map tiles which no polygon crosses, and that edge's name.

    Boxes do not count: they are drawn by hand, at round numbers such as 0.
    """
    tail, way, whose = _walls(shapes)
    skew = np.isin(whose, whose[np.minimum(np.abs(way.real), np.abs(way.imag)) > 2 * _EXACT])
    bounds = np.sort(shapely.bounds(np.array(shapes, dtype=object)), axis=0)
    for axis, part in enumerate((np.real, np.imag)):
        edge = _nearest_edge(part(tail), axis)
        on = np.maximum(np.abs(part(tail) - edge), np.abs(part(tail + way) - edge)) <= _EXACT
        crossed = np.searchsorted(bounds[:, axis], edge - _EXACT) > np.searchsorted(bounds[:, 2 + axis], edge + _EXACT)
        yield from ((int(whose[k]), f"{axis} {edge[k]:.9f}") for k in np.flatnonzero(on & skew & ~crossed))


def _nearest_edge(degrees: np.ndarray, axis: int) -> np.ndarray:
    """For longitudes (axis 0) or latitudes (1). Tiles are squares in Web Mercator."""
    side, angles = 2 * np.pi / _TILES, np.radians(degrees)
    edges = np.round((np.arcsinh(np.tan(angles)) if axis else angles) / side) * side + 0.0  # not -0
    return np.asarray(np.degrees(np.arctan(np.sinh(edges)) if axis else edges))


def _walls(shapes: Sequence[shapely.Polygon]) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Where each wall begins and its way from there, both as x + iy, and the index of its polygon."""
    rings, of_ring = shapely.get_rings(shapely.normalize(np.array(shapes, dtype=object)), return_index=True)
    points, ring = shapely.get_coordinates(rings, return_index=True)
    at = points[:, 0] + 1j * points[:, 1]
    walls = np.flatnonzero((np.diff(ring) == 0) & (np.diff(at) != 0))
    return at[walls], np.diff(at)[walls], of_ring[ring[walls]]


def _meetings(
    shapes: Sequence[shapely.Polygon], probes: np.ndarray, whose: np.ndarray
) -> Iterator[tuple[int, set[int]]]:
    """The index of each polygon that the probes of others meet, and theirs. whose: the polygon of each probe."""
    tree, sizes, left = shapely.STRtree(probes), shapely.get_num_coordinates(probes), MOST_NEAR
    for number, shape in enumerate(shapes):
        near = tree.query(shape)
        if (left := left - sizes[near].sum()) < 0:
            raise Crowded(number)
        if len(near := near[whose[near] != number]):
            shapely.prepare(shape)
            if len(near := near[shapely.intersects(shape, probes[near])]):
                yield number, set(whose[near].tolist())
