"""What a map holds besides what is read. Anything that is not known to be harmless goes into one note."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator

from roamcast.mobility.io.values import is_nested, is_number, quoted
from roamcast.mobility.obstacles.feature import LOSSES, Feature, has, is_filled, is_usual_building

NAMED = 6  # different things in the note
_READ_KEYS = (*LOSSES, "building", "barrier", "landuse", "natural", "man_made", "parking")
_READ_TAGS = {"location": "location=underground", "wall": "wall=no"}
_TYPES = ("way", "relation", "multipolygon", "polygon", "feature", "wall")
# Keys that say nothing of where walls stand or what they are made of. Each may go on after a colon, as in addr:city.
_HARMLESS_KEYS = """
    @?id [fg]id ogc_fid objectid osm_?id osm_way_id osm_type full_id element(_type)? nodes ways ref
    @?(version|timestamp|changeset|user|uid) created_by check_date start_date source .*[_:]source attribution
    (.*_)?name title label description note comment fixme addr contact phone fax email website url image
    wikidata wikipedia wikimedia_commons operator owner brand architect heritage opening_hours wheelchair access fee
    amenity shop office craft tourism leisure sport healthcare cuisine religion denomination capacity smoking payment
    leaf_type leaf_cycle species genus building:(use|flats|architecture|colou?r) colou?r
    height min_height ele levels building:(levels|min_level|height) roof:(shape|levels|height|colou?r|orientation)
    shape_(area|leng(th)?) (stroke|fill)(-width|-opacity)?
"""
_HARMLESS = re.compile(f"(?is)({'|'.join(_HARMLESS_KEYS.split())})(:.*)?")


class Unread:
    """Counts what a reader passes over, and keeps the first place of each."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._first: dict[str, str] = {}

    def add(self, what: str, place: str) -> None:
        self._counts[what] += 1
        self._first.setdefault(what, place)

    def tags(self, feature: Feature, asked: Collection[str]) -> None:
        """Add the tags of an obstacle that have no effect. asked: the keys that the scenario's kinds look at."""
        for key, value in feature.tags.items():
            read = key in asked or key in _READ_KEYS or (key in _READ_TAGS and has(feature.tags, _READ_TAGS[key]))
            if not (read and not isinstance(value, dict | list)) and (key in asked or not _harmless(key, value)):
                self.add(f"the tag {quoted(key)}", feature.name)
        for key, value in feature.hidden:
            if key in asked or not _harmless(key, value):
                self.add(f"a second value of {quoted(key)}", feature.name)

    def notes(self) -> Iterator[str]:
        """At most one. Unknown tags come last, because a real map has many."""
        names = sorted(self._counts, key=lambda what: what.startswith("the tag "))
        if names:
            more = f", and {len(names) - NAMED:,} more" if len(names) > NAMED else ""
            yield f"ignored {', '.join(map(self._told, names[:NAMED]))}{more}"

    def _told(self, what: str) -> str:
        count = self._counts[what]
        return f"{what} ({f'{count:,} times, first in ' if count > 1 else ''}{self._first[what]})"


def _harmless(key: str, value: object) -> bool:
    if key == "area":  # yes, no, or a size
        return is_filled({key: value}) or not has({key: value}, key) or is_number(str(value))
    if key == "layer":  # `site` has a note on those below the ground
        return not has({key: value}, key) or str(value).startswith("-")
    if key.lower() in ("type", "@type"):  # of an OSM object, or else of a building
        return str(value).lower() in _TYPES or not is_nested(value) and is_usual_building({"building": value}, "")
    return not is_nested(value) and _HARMLESS.fullmatch(key) is not None
