"""Builders of small GeoJSON and OSM maps around latitude 0, longitude 0."""

import json
from pathlib import Path

import numpy as np

from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site

VILLAGE = Path(__file__).parents[2] / "data" / "maps" / "hamlet.osm"
HOUSE_GEOJSON = """\
{"type": "Polygon", "coordinates": [[
  [0.0002, -0.0001], [0.0004, -0.0001], [0.0004, 0.0001], [0.0002, 0.0001], [0.0002, -0.0001]
]]}
"""

UNIT = 11.131949  # m in 0.0001 degrees along the equator


def path_loss(wall_index, a, b):
    return wall_index.losses(np.array(a, float), np.array([b], float))[0]


def square(half):
    return [[x * half / 1e4, y * half / 1e4] for x, y in ((-1, -1), (1, -1), (1, 1), (-1, 1), (-1, -1))]


def feature(kind="Polygon", coordinates=None, **tags):
    return {
        "type": "Feature",
        "properties": tags,
        "geometry": {"type": kind, "coordinates": coordinates or [square(1)]},
    }


def collection(*features, **more):
    return json.dumps({"type": "FeatureCollection", "features": features, **more})


def read(folder, content, kinds=()):
    (folder / "map").write_bytes(content.encode() if isinstance(content, str) else content)
    return site.read(folder / "map", Origin(0, 0), (9.0, 0.4), kinds)


def across(obstacles):
    return path_loss(obstacles.wall_index, (-100, 1), (100, 1))


HOUSE = '<tag k="building" v="yes"/>'


def osm(*elements):
    """With nodes 10 to 13 on a small square, and 30 to 33 on a large one."""
    corners = [(10 * half + k, *at) for half in (1, 3) for k, at in enumerate(square(half)[:4])]
    return "\n".join(["<osm>", *(f'<node id="{n}" lon="{x}" lat="{y}"/>' for n, x, y in corners), *elements, "</osm>"])


def way(name, nodes, tags="", more=""):
    return f'<way id="{name}" {more}>' + "".join(f'<nd ref="{node}"/>' for node in nodes) + tags + "</way>"


def relation(name, *ways):
    members = "".join(f'<member type="way" ref="{way}" role=""/>' for way in ways)
    return f'<relation id="{name}">{members}<tag k="type" v="multipolygon"/>{HOUSE}</relation>'


HUT = feature(building="hut")
