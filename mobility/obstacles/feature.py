"""One feature of a map file, and the limits and tag rules that the readers share."""

from collections.abc import Mapping
from typing import NamedTuple

import shapely

MAX_CORNERS = 500_000  # in one file: about a town
SIZE_HINT = "export only the area in which the hosts move"
TOO_MANY_CORNERS = f"found more than {MAX_CORNERS:,} corners; {SIZE_HINT}"
LOSS_KEYS = ("wall_loss", "depth_loss")  # the properties or tags with which a feature states its own loss
_FALSE_VALUES = ("", "no", "n", "false", "f", "0", "0.0", "nan", "none", "null", "na", "<na>", "n/a", "-")
_LINE_TAGS = """
    natural=tree_row natural=cliff natural=ridge natural=arete natural=earth_bank natural=coastline
    man_made=embankment man_made=dyke man_made=pipeline man_made=cutline power=line power=minor_line
    highway railway waterway
""".split()
_AREA_TAGS = """
    highway=services highway=rest_area highway=platform railway=station railway=platform railway=turntable
    railway=roundhouse waterway=riverbank waterway=dock waterway=boatyard waterway=dam natural=water
""".split()  # exceptions to _LINE_TAGS

type Tags = Mapping[str, object]


class Feature(NamedTuple):
    """A tagged geometry."""

    name: str  # for messages, such as "way 17"
    tags: Tags
    shapes: list[shapely.Geometry]  # polygons and lines of (longitude, latitude) or SUMO's (x, y); may be empty


def is_on_earth(longitude: float, latitude: float) -> bool:
    """Return whether the coordinates are valid degrees."""
    return abs(longitude) <= 180 and abs(latitude) <= 90


def has_tag(tags: Tags, tag: str) -> bool:
    """Return whether "key" or "key=value" applies, ignoring the case of the value.

    OSM separates multiple values by semicolons, and a GIS may write 1 as 1.0.
    """
    key, _, value = tag.partition("=")
    text = str(tags.get(key, "")).lower()
    if value:
        return value.lower() in (text, text.removesuffix(".0"), *map(str.strip, text.split(";")))
    return text.strip() not in _FALSE_VALUES


def is_filled(tags: Tags) -> bool:
    """Return whether the tags include area=yes. In a GIS, a column of that name more often holds a size."""
    return any(has_tag(tags, f"area={value}") for value in ("yes", "true", "1"))


def _is_hollow(tags: Tags) -> bool:
    return any(has_tag(tags, f"area={value}") for value in ("no", "n", "false", "f"))


def is_area(tags: Tags) -> bool:
    """Return whether OSM tags describe a feature with an interior, even if drawn as a line."""
    return any(has_tag(tags, tag) for tag in ("building", "landuse", "natural=wood")) and not _is_hollow(tags)


def is_line(tags: Tags) -> bool:
    """Return whether OSM tags describe a feature without an interior, even if its way is closed."""
    linear = any(has_tag(tags, tag) for tag in _LINE_TAGS) and not any(has_tag(tags, tag) for tag in _AREA_TAGS)
    return _is_hollow(tags) or (linear and not is_filled(tags) and not is_area(tags))
