"""GPX 1.0 and 1.1 (topografix.com/gpx.asp): docs/formats/gpx.md."""

from __future__ import annotations

import math
from functools import partial
from html import escape

from roamcast.mobility.io.base import Files, Format, Match, Target
from roamcast.mobility.io.gps.reading import JOINED, Reading, Track, read_tracks, tidy
from roamcast.mobility.io.gps.writing import TRACKS, waypoints
from roamcast.mobility.io.samples import RECORDED
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import iso
from roamcast.mobility.io.xmlfile import Element, Shape, elements
from roamcast.mobility.movement import Movement

# GPX 1.0 and 1.1, and the extensions of Garmin and of sports watches
_ABOUT = "~cmt ~desc ~src ~link ~url ~urlname ~type extensions"
_POINT = (
    f"@lat @lon ele time fix {_ABOUT} ~name ~course ~speed ~magvar ~geoidheight ~sym ~sat ~hdop ~vdop ~pdop "
    "~ageofdgpsdata ~dgpsid"
)
_FILE = "~name ~author ~email ~time ~keywords ~bounds"
_SIDES = ("minlon", "minlat", "maxlon", "maxlat")
_SENSORS = "~hr ~cad ~atemp ~wtemp ~power ~speed ~course ~bearing"
_SHAPE = Shape(
    {
        "gpx": f"@version @creator trk rte trkpt ~wpt {_ABOUT} metadata {_FILE}",
        "metadata": f"{_FILE} ~desc ~link ~copyright extensions",
        "trk": f"!name trkseg trkpt ~number {_ABOUT}",
        "rte": f"!name rtept ~number {_ABOUT}",
        "trkseg": "trkpt extensions",
        "trkpt": _POINT,
        "rtept": _POINT,
        "extensions": f"TrackExtension RouteExtension TrackPointExtension ~TrackStatsExtension {_SENSORS}",
        "TrackExtension": "~DisplayColor",
        "RouteExtension": "~DisplayColor ~IsAutoNamed",
        "TrackPointExtension": _SENSORS,
    },
    foreign=r"\S+ (Track|Route|TrackPoint)Extension|https?://www\.topografix\.com/GPX/1/[01]/? \w+",
    records="trkpt rtept",
)


def _parse(reading: Reading) -> None:
    track = None
    details: dict[str, Element] = {}
    for opens, element in elements(reading.path, _SHAPE, reading.unread):
        match opens, element.parent and element.parent.tag, element.tag:
            case True, "gpx", "trk":
                track = reading.track(element.line, "empty tracks", 0)
            case True, "gpx", "rte":
                track = reading.track(element.line, "routes", 1)
            case False, "gpx", "trk" | "rte":
                track = None
            case True, _, "bounds":
                reading.boxes.append((element.line, [element.attributes.get(side) for side in _SIDES]))
            case True, "gpx", "wpt":
                reading.count(element.line, "landmarks (<wpt>) are skipped")
            case True, "trk", "trkseg" if track and track.fixes:
                reading.count(element.line, JOINED)
            case False, "trk" | "rte", "name" if track:
                track.name = tidy(element.text)
            case False, "trkpt" | "rtept", "src" | "type" if track:
                reading.label(element.line, track, f"<{element.tag}>", element.text)
            case False, "trkpt" | "rtept", "time" | "ele" | "fix" | "sat" if element.text:
                if details.setdefault(element.tag, element).text != element.text:
                    raise TraceError(reading.path, element.line, f"found a second <{element.tag}> in a point; keep one")
            case False, _, "trkpt" | "rtept":
                _point(reading, track, element, details)
                details = {}
    if {track.rank for track in reading.tracks if track.fixes} == {1}:
        reading.notes.append("routes (<rte>) are read as tracks, although they may be only plans")


def _point(reading: Reading, track: Track | None, point: Element, details: dict[str, Element]) -> None:
    if track is None:
        raise TraceError(reading.path, point.line, "found a point outside a track; put it in <gpx><trk><trkseg>")
    if "fix" in details and not reading.accepts_fix(point.line, details["fix"].text):
        return
    if "fix" not in details and "sat" in details and details["sat"].text in ("0", "00"):
        reading.count(point.line, "points with <sat>0</sat> are used, although their receiver may have had no fix")
    time = reading.time(details["time"].line, details["time"].text) if "time" in details else math.nan
    height = details["ele"].number() if "ele" in details else math.nan
    if "ele" in details and "fix" in details and not reading.accepts_height(point.line, details["fix"].text):
        height = math.nan
    reading.hold(track.fixes, (point.line, time, point.number("lon"), point.number("lat"), height))


def _write(movement: Movement, target: Target) -> Files:
    lines = [
        '<?xml version="1.0" encoding="UTF-8"?>',
        '<gpx version="1.1" creator="Roamcast" xmlns="http://www.topografix.com/GPX/1/1">',
    ]
    for name, rows in waypoints(movement, target):
        lines.append(f"<trk><name>{escape(name)}</name><trkseg>")
        for time, lat, lon, *z in rows:
            ele = f"<ele>{z[0]:.4f}</ele>" if z else ""
            lines.append(f'<trkpt lat="{lat:.9f}" lon="{lon:.9f}">{ele}<time>{iso(target.path, time)}</time></trkpt>')
        lines.append("</trkseg></trk>")
    return {target.path: "\n".join([*lines, "</gpx>\n"])}


FORMAT = Format(
    name="gpx",
    title="a GPX file",
    endings=(".gpx",),
    recognize=lambda head: Match.SURE if head.tags[:1] == ["gpx"] else Match.NO,
    read=partial(read_tracks, _parse),
    write=_write,
    holds=TRACKS,
    options=(*RECORDED, "step", "no_fix"),
    asks_absent=True,
    folder=True,
)
