"""Tracks in GeoJSON (RFC 7946), with times where common converters put them: docs/formats/geojson.md."""

from __future__ import annotations

import json
import math
import re
from functools import partial
from pathlib import Path
from typing import Any

from mobility.formats.format import Format, Head, Match
from mobility.formats.gps.reading import JOINED, Reading, Track, read_tracks, tidy
from mobility.formats.samples import RECORDED
from mobility.formats.values import members, quoted
from mobility.geo import crs_problem
from mobility.textfile import NotUnderstood, TraceError, open_bytes

MOST_JSON = 1 << 24  # bytes: the file is parsed as a whole
_OWNERS = ("device", "device_id", "deviceId", "user", "user_id", "userId", "vehicle", "vehicle_id", "track_fid")
_HEIGHTS = ("ele", "elevation", "alt", "altitude")  # GDAL keeps the first from GPX, as it does "fix"
_NOT_A_HEIGHT = "heights among the properties are ignored; only a third coordinate is a height"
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


def _first(properties: object, *keys: str) -> Any:
    """The value of the first key that has one, or else an empty text."""
    known = properties if isinstance(properties, dict) else {}
    return next((known[key] for key in keys if known.get(key) is not None), "")


def _parse(reading: Reading) -> None:
    root = _load(reading.path)
    if problem := crs_problem(_first(root, "crs")):
        raise TraceError(reading.path, None, problem)
    features = _first(root, "features")
    points: dict[str, tuple[Track, object]] = {}  # by name, each with the properties of its first point
    for k, feature in enumerate(features if isinstance(features, list) else [root], 1):
        try:
            _feature(reading, feature, points)
        except TraceError as error:
            raise TraceError(reading.path, None, f"feature {k}: {error.problem}") from None


def _feature(reading: Reading, feature: object, points: dict[str, tuple[Track, object]]) -> None:
    properties = _first(feature, "properties")
    name = tidy(str(_first(properties, "node", "host", "name", "id")))
    times = _first(properties, "coordTimes", "times") or _first(_first(properties, "coordinateProperties"), "times")
    match _first(feature, "geometry") or feature:
        case {"type": "Point", "coordinates": place} if (time := _first(properties, "time", "timestamp")) != "":
            if not name:
                reading.count(0, "points without the property node, host, name or id all belong to one host")
            elif _first(properties, "node", "host") == "" and tidy(str(_first(properties, "id"))) not in ("", name):
                reading.count(0, "points with both a name and an id are grouped into hosts by their name")
            if _first(properties, "fix") == "none" and not reading.accepts_void(0):
                return
            if isinstance(place, list) and len(place) == 2 and _first(properties, *_HEIGHTS) != "":
                reading.count(0, _NOT_A_HEIGHT)
            if name not in points:
                points[name] = reading.track(0, "series of points", 1, name), properties
            track, first = points[name]
            if name and any(_first(first, key) != _first(properties, key) for key in _OWNERS):
                reading.count(0, "points that share a host's name but differ in a device, user or track are one host")
            _line(reading, track, [place], [time])
        case {"type": "LineString" | "MultiLineString" as kind, "coordinates": parts}:
            track = reading.track(0, "lines without times", 0 if times else 2, name or tidy(str(_first(feature, "id"))))
            for part, own in [(parts, times)] if kind == "LineString" else _paired(reading, parts, times):
                if track.fixes:
                    reading.count(0, JOINED)
                _line(reading, track, part, own)
            heights = _first(properties, *_HEIGHTS) or _first(_first(properties, "coordinateProperties"), *_HEIGHTS)
            if heights and track.fixes and math.isnan(track.fixes[-1]):
                reading.count(0, _NOT_A_HEIGHT)
        case _:
            reading.count(0, "features that are neither lines nor points with a time are skipped")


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
