"""One feature of a map file, in degrees, and the limits and tag rules that both readers share."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import shapely

from roamcast.mobility.io.marks import NO_DATA

MOST_CORNERS = 500_000  # in one file: a town
SMALLER = "export only the area in which the hosts move"
NO_SHAPE = "without a line or polygon"
CROSSES = "with an outline that crosses itself or has no extent"
TOO_MANY = f"found more than {MOST_CORNERS:,} corners; {SMALLER}"
LOSSES = ("wall_loss", "depth_loss")  # properties or tags with which a feature states its own
LIKE_A_LOSS = re.compile(r"(?i)(wall|depth)[-_:. ]?loss?")
_NO: tuple[str, ...] = ("", "no", "n", "false", "f", "0", "0.0", "nan", "none", "null", "na", "<na>", "n/a", "-")
_NO += tuple(text for value in NO_DATA for text in (str(value), str(float(value))))
_LINEAR = """
    natural=tree_row natural=cliff natural=ridge natural=arete natural=earth_bank natural=coastline
    man_made=embankment man_made=dyke man_made=pipeline man_made=cutline power=line power=minor_line
    highway railway waterway
""".split()
_AREAS = """
    highway=services highway=rest_area highway=platform railway=station railway=platform railway=turntable
    railway=roundhouse waterway=riverbank waterway=dock waterway=boatyard waterway=dam natural=water
""".split()  # even with a linear key
_USUAL_AREAS = """
    building:part landcover natural=scrub natural=heath natural=grassland natural=wetland natural=sand natural=beach
    natural=bare_rock natural=scree natural=glacier leisure=park leisure=garden leisure=pitch leisure=playground
    leisure=nature_reserve amenity=parking amenity=school man_made=storage_tank man_made=silo
""".split()  # need not be complete: other closed ways are filled too, but with a note
_WALLED = {  # values that fit a building with walls on the ground; others get a note
    "building": """
        yes y t true 1 1.0 building house detached semidetached_house semi terrace bungalow villa cabin farm residential
        apartments dormitory hotel annexe barracks commercial retail supermarket kiosk shop store office restaurant
        industrial factory manufacture warehouse hangar workshop service transformer_tower civic public government
        townhall school college university kindergarten hospital clinic museum library theatre fire_station
        train_station transportation toilets sports_hall sports_centre church chapel cathedral mosque synagogue temple
        monastery presbytery religious castle tower garage garages shed hut outbuilding allotment_house barn stable
        cowshed sty farm_auxiliary
    """.split(),
    "man_made": "works tower water_tower lighthouse windmill watermill pumping_station observatory".split(),
    "parking": [],
}


class Feature(NamedTuple):
    """name: for messages, such as "way 17". shapes: polygons and lines of (longitude, latitude); none if `flaw` says
    why, in words that follow "features". hidden: tags that the file also gives it, but that `tags` overrides or
    lacks. id: the member of a GeoJSON feature. closed_way: its polygon is only a way that ends where it starts."""

    name: str
    tags: Mapping[str, object]
    shapes: list[shapely.Geometry]
    flaw: str = ""
    hidden: Sequence[tuple[str, object]] = ()
    id: object = None
    closed_way: bool = False


def on_earth(longitude: float, latitude: float) -> bool:
    """Whether these are degrees; NaN is not."""
    return abs(longitude) <= 180 and abs(latitude) <= 90


def has(tags: Mapping[str, object], tag: str) -> bool:
    """Whether "key" or "key=value" applies. A GIS has many ways to say no, and may write 1 as 1.0.

    OSM separates several values by semicolons. The case of a value does not matter.
    """
    key, _, value = tag.partition("=")
    text = str(tags.get(key, "")).lower()
    if value:
        return value.lower() in (text, text.removesuffix(".0"), *map(str.strip, text.split(";")))
    return text.strip() not in _NO


def is_filled(tags: Mapping[str, object]) -> bool:
    """Whether it has area=yes. In a GIS, a column of that name more often holds a size or a district."""
    return any(has(tags, f"area={yes}") for yes in ("yes", "true", "1"))


def is_hollow(tags: Mapping[str, object]) -> bool:
    """Whether it has area=no."""
    return any(has(tags, f"area={no}") for no in ("no", "n", "false", "f"))


def is_area(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags describe something with an inside, however it is drawn."""
    return any(has(tags, tag) for tag in ("building", "landuse", "natural=wood"))


def is_line(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags describe something without an inside, even if its way is closed."""
    if is_hollow(tags):
        return True
    linear = any(has(tags, tag) for tag in _LINEAR) and not any(has(tags, tag) for tag in _AREAS)
    return linear and not is_filled(tags) and not is_area(tags)


def is_known_area(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags leave no doubt that a closed way has an inside."""
    return is_filled(tags) or is_area(tags) or any(has(tags, tag) for tag in (*_AREAS, *_USUAL_AREAS))


def is_usual_building(tags: Mapping[str, object], kind: str) -> bool:
    """Whether it surely has walls. kind: the tag that gave it its loss, if any, and so confirms one value."""
    return all(
        set(map(str.strip, str(tags[key]).lower().split(";"))).issubset(values)
        for key, values in _WALLED.items()
        if has(tags, key) and not kind.startswith(f"{key}=")
    )


def is_ground(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags describe something that usually has an inside, such as scrub, water or a park."""
    usually = is_filled(tags) or any(has(tags, key) for key in ("natural", "leisure", "amenity"))
    return is_area(tags) or (usually and not is_line(tags))
