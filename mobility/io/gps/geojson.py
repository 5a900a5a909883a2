"""Tracks in GeoJSON (RFC 7946), with times where common converters put them: docs/reference/formats/gps.md."""

import json
import math
import re
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.mobility.geo import crs_problem
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.collector import FixCollector, Track, normalize_name, read_tracks
from roamcast.mobility.io.jsonfile import MAX_JSON_BYTES
from roamcast.mobility.io.samples import GAP_OPTIONS
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, open_bytes
from roamcast.mobility.io.values import quote, unique_members

_NAME_KEYS = ("node", "host", "device", "device_id", "user", "user_id", "vehicle", "vehicle_id", "name", "id")
_TIME_KEYS = ("time", "timestamp", "datetime", "Time", "Timestamp", "DateTime")
_SIGNATURE = re.compile(r'"type"\s*:\s*"Feature|"(features|coordinates)"\s*:\s*\[')


def _recognize(head: Head) -> Match:
    return Match.SURE if head.text.lstrip().startswith("{") and _SIGNATURE.search(head.text) else Match.NO


def _load(path: Path) -> Any:
    with open_bytes(path) as stream:
        data = stream.read(MAX_JSON_BYTES + 1)
    if len(data) > MAX_JSON_BYTES:
        raise TraceError(
            path, None, f"found more than {MAX_JSON_BYTES >> 20} MiB of JSON; split it, or convert it to CSV"
        )

    def finite(word: str) -> float:
        if not math.isfinite(value := float(word)):
            line = data.count(b"\n", 0, data.find(word.encode())) + 1
            raise TraceError(path, line, f"found {quote(word)}; expected a finite number")
        return value

    try:
        return json.loads(
            data, parse_float=finite, parse_constant=finite, object_pairs_hook=partial(unique_members, path)
        )
    except (ValueError, RecursionError) as error:
        line = getattr(error, "lineno", None)
        raise FormatMismatch(path, line, "found malformed JSON; correct it, or export it again") from None


def _get(container: object, *keys: str) -> Any:
    """Return the first value of these keys that is not blank, or ""."""
    mapping = container if isinstance(container, dict) else {}
    return next((mapping[key] for key in keys if not _is_blank(mapping.get(key))), "")


def _is_blank(value: object) -> bool:
    return value is None or (isinstance(value, str) and not value.strip())


def _check_crs(collector: FixCollector, *containers: object) -> None:
    for container in containers:
        if problem := crs_problem(_get(container, "crs")):
            raise TraceError(collector.path, None, problem)


def _parse(collector: FixCollector) -> None:
    root = _load(collector.path)
    _check_crs(collector, root)
    features = root["features"] if isinstance(_get(root, "features"), list) else [root]
    points: dict[str, Track] = {}  # by name
    for k, feature in enumerate(features, 1):
        try:
            _add_feature(collector, feature, points)
        except TraceError as error:
            raise TraceError(collector.path, None, f"feature {k}: {error.problem}") from None
    singles = [track for track in points.values() if len(track.table()) == 1]
    if len(singles) == len(points) and len({track.fixes[1] for track in singles}) > max(2, len(singles) / 2):
        for track in singles[1:]:  # the names label the points of one track
            singles[0].fixes.extend(track.fixes)
            del track.fixes[:]
        singles[0].name = ""


def _add_feature(collector: FixCollector, feature: object, points: dict[str, Track]) -> None:
    properties = _get(feature, "properties")
    geometry = _get(feature, "geometry") or feature
    _check_crs(collector, feature, geometry)
    name = normalize_name(str(_get(properties, *_NAME_KEYS)))
    match geometry:
        case {"type": "Point", "coordinates": place} if (time := _get(properties, *_TIME_KEYS)) != "":
            if collector.accept_fix(str(_get(properties, "fix"))):
                if name not in points:
                    points[name] = collector.track(0, "series of points", 1, name)
                _add_points(collector, points[name], [place], [time])
        case {"type": "LineString" | "MultiLineString" as kind, "coordinates": parts}:
            nested = _get(properties, "coordinateProperties")
            times = _get(properties, "coordTimes", "times", "timestamps") or _get(nested, "times")
            track = collector.track(0, "lines", 0, name or normalize_name(str(_get(feature, "id"))))
            if kind == "LineString":
                _add_points(collector, track, parts, times)
            else:
                for part, part_times in _pair_times(collector, parts, times):
                    _add_points(collector, track, part, part_times)
        case _:
            collector.source.count("features other than lines and timed points skipped")


def _pair_times(collector: FixCollector, places: object, times: object) -> list[tuple[list[object], object]]:
    if not isinstance(places, list) or not all(isinstance(place, list) for place in places):
        raise TraceError(
            collector.path, None, "found malformed coordinates; expected [longitude, latitude] for each point"
        )
    times = times or [None] * len(places)
    if not isinstance(times, list) or len(times) != len(places):
        raise TraceError(collector.path, None, "found times that do not match the positions; give one time for each")
    return list(zip(places, times))


def _add_points(collector: FixCollector, track: Track, places: object, times: object) -> None:
    for place, time in _pair_times(collector, places, times):
        when = math.nan if time is None else collector.time(0, str(time))
        collector.buffer(track.fixes, (0, when, *collector.place(0, list(map(str, place)))))


FORMAT = Format(
    name="geojson",
    title="a GeoJSON file",
    endings=(".geojson",),
    recognize=_recognize,
    read=partial(read_tracks, _parse),
    options=(*GAP_OPTIONS, "step", "time_unit", "no_fix"),
    folder=True,
)
