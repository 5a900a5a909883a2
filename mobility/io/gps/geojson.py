"""Tracks in GeoJSON (RFC 7946), with times where common converters put them: docs/formats/geojson.md."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Collection
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.mobility.geo import crs_problem, within_bounds
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.reading import JOINED, Reading, Track, read_tracks, tidy
from roamcast.mobility.io.samples import RECORDED
from roamcast.mobility.io.textfile import NotUnderstood, TraceError, open_bytes
from roamcast.mobility.io.values import is_nested, members, quoted

MOST_JSON = 1 << 24  # bytes: the file is parsed as a whole
_NAMES = ("node", "host", "name", "id")
# members that say nothing about who is where: of any object, and among properties (from GPX, and simplestyle)
_FRAME = {"type", "bbox"}
_LABELS = {*"desc description cmt sym title type marker-color marker-size marker-symbol".split()}
_LOOKS = {
    *"_gpxType speed course sat hdop vdop pdop stroke stroke-width stroke-opacity fill fill-opacity".split(),
    *_LABELS,
}
_SIGN = re.compile(r'"type"\s*:\s*"Feature|"(features|coordinates)"\s*:\s*\[')


def _recognize(head: Head) -> Match:
    return Match.SURE if head.text.lstrip().startswith("{") and _SIGN.search(head.text) else Match.NO


def _load(path: Path) -> Any:
    with open_bytes(path) as stream:
        data = stream.read(MOST_JSON + 1)
    if len(data) > MOST_JSON:
        raise TraceError(path, None, f"found more than {MOST_JSON >> 20} MiB of JSON; split it, or convert it to CSV")

    def finite(word: str) -> float:
        if not math.isfinite(value := float(word)):
            line = data.count(b"\n", 0, data.find(word.encode())) + 1
            raise TraceError(path, line, f"found {quoted(word)}; expected a finite number")
        return value

    try:
        return json.loads(data, parse_float=finite, parse_constant=finite, object_pairs_hook=partial(members, path))
    except (ValueError, RecursionError) as error:
        line = getattr(error, "lineno", None)
        raise NotUnderstood(path, line, "found malformed JSON; correct it, or export it again") from None


def _take(holder: object, *keys: str) -> Any:
    """Removes and returns the value of the first key that has one, or else an empty text. What remains is unread."""
    known = holder if isinstance(holder, dict) else {}
    return next((known.pop(key) for key in keys if not _is_blank(known.get(key))), "")


def _is_blank(value: object) -> bool:
    return value is None or isinstance(value, str) and not value.strip()


def _rest(reading: Reading, holder: object, harmless: Collection[str]) -> None:
    for key, value in holder.items() if isinstance(holder, dict) else [(str(holder), holder)]:
        if (key not in harmless or is_nested(value)) and not _is_blank(value):
            reading.unread.add(reading.path, 0, "member", key)


def _type(reading: Reading, holder: object, expected: str) -> None:
    if (found := _take(holder, "type")) not in ("", expected):
        reading.unread.add(reading.path, 0, "type", str(found))


def _check_crs(reading: Reading, *holders: object) -> None:
    for holder in holders:
        if problem := crs_problem(_take(holder, "crs")):
            raise TraceError(reading.path, None, problem)


def _parse(reading: Reading) -> None:
    root = _load(reading.path)
    _check_crs(reading, root)
    reading.boxes, features = [(0, _take(root, "bbox"))], [root]
    if isinstance(root, dict) and isinstance(root.get("features"), list):
        features = root.pop("features")
        _type(reading, root, "FeatureCollection")
        _rest(reading, root, {*_FRAME, "name"})
    points: dict[str, Track] = {}  # by name
    for k, feature in enumerate(features, 1):
        try:
            _feature(reading, feature, points)
        except TraceError as error:
            raise TraceError(reading.path, None, f"feature {k}: {error.problem}") from None


def _feature(reading: Reading, feature: object, points: dict[str, Track]) -> None:
    properties, geometry = _take(feature, "properties"), _take(feature, "geometry") or feature
    _check_crs(reading, feature, geometry)
    name = tidy(str(_take(properties, *_NAMES)))
    match geometry:
        case {"type": "Point", "coordinates": place} if (time := _take(properties, "time", "timestamp")) != "":
            if not name:
                reading.count(0, "points without the property node, host, name or id all belong to one host")
            if not reading.accepts_fix(0, fix := str(_take(properties, "fix"))):
                return
            if name not in points:
                points[name] = reading.track(0, "series of points", 1, name)
            flat = isinstance(place, list) and len(place) == 3 and not reading.accepts_height(0, fix)
            _line(reading, points[name], [place[:2] if flat else place], [time])
            boxes = filter(None, [_take(holder, "bbox") for holder in (feature, geometry)])
            if not all(within_bounds(box, np.array([place], float)) for box in boxes):
                reading.count(0, "points lie outside their own bbox, so one of the two is wrong")
            for key in sorted(_LABELS & properties.keys()):
                reading.label(0, points[name], f"property {key}", properties[key])
            labels = {key for key in _NAMES if tidy(str(properties.get(key))) == name}
        case {"type": "LineString" | "MultiLineString" as kind, "coordinates": parts}:
            nested = _take(properties, "coordinateProperties")
            times = _take(properties, "coordTimes", "times") or _take(nested, "times")
            own_id = tidy(str(_take(feature, "id")))
            track = reading.track(0, "lines without times", 0 if times else 2, name or own_id)
            for part, own in [(parts, times)] if kind == "LineString" else _paired(reading, parts, times):
                if track.fixes:
                    reading.count(0, JOINED)
                _line(reading, track, part, own)
            for holder in (feature, geometry):
                reading.compare(0, _take(holder, "bbox"), [track])
            _rest(reading, nested, ())
            labels = {*_NAMES, *["time"] * _repeats(properties, times)}  # a line is a host by any name
        case _:
            reading.count(0, "features that are neither lines nor points with a time are skipped")
            return
    _rest(reading, properties, _LOOKS | labels)
    _take(geometry, "coordinates")
    _rest(reading, geometry, _FRAME)
    if feature is not geometry:
        _type(reading, feature, "Feature")
        _rest(reading, feature, _FRAME)


def _repeats(properties: object, times: object) -> bool:
    """Whether the property `time` is the first time of a line. Another one may be meant as its start."""
    while isinstance(times, list) and times:
        times = times[0]
    start = properties.get("time") if isinstance(properties, dict) else None
    return times == start


def _paired(reading: Reading, places: object, times: object) -> list[tuple[list[object], object]]:
    if not isinstance(places, list) or not all(isinstance(place, list) for place in places):
        raise TraceError(
            reading.path, None, "found malformed coordinates; expected [longitude, latitude] for each point"
        )
    times = times or [None] * len(places)
    if not isinstance(times, list) or len(times) != len(places):
        raise TraceError(reading.path, None, "found times that do not match the positions; give one time for each")
    return list(zip(places, times))


def _line(reading: Reading, track: Track, places: object, times: object) -> None:
    for place, time in _paired(reading, places, times):
        when = math.nan if time is None else reading.time(0, str(time))
        reading.hold(track.fixes, (0, when, *reading.place(0, list(map(str, place)))))


FORMAT = Format(
    name="geojson",
    title="a GeoJSON file",
    endings=(".geojson",),
    recognize=_recognize,
    read=partial(read_tracks, _parse),
    options=(*RECORDED, "step", "time_unit", "no_fix"),
    asks_absent=True,
    folder=True,
)
