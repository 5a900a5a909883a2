"""KML 2.2 (OGC 07-147r2) with Google's gx:Track: docs/formats/kml.md."""

from __future__ import annotations

import math
import re
from array import array
from collections.abc import Iterator
from functools import partial
from html import escape

from roamcast.mobility.io.base import Files, Format, Match, Target
from roamcast.mobility.io.gps.reading import JOINED, Reading, Track, read_tracks, tidy
from roamcast.mobility.io.gps.writing import TRACKS, waypoints
from roamcast.mobility.io.samples import MOST_SAMPLES, RECORDED
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import Timestamps, iso
from roamcast.mobility.io.xmlfile import Element, Shape, elements
from roamcast.mobility.movement import Movement

Events = Iterator[tuple[bool, Element]]
_GROUND = "heights are taken as written, although their altitudeMode is not absolute"
_SECOND, _DAY = 1.0, 86400.0  # s: how long a timestamp and a date last
_LOOKS = (
    "@id ~description ~snippet ~Snippet ~open ~visibility ~balloonVisibility ~author ~link ~address ~phoneNumber "
    "~Style ~StyleMap ~CascadingStyle ~styleUrl ~LookAt ~Camera"
)
_FOLDER = f"Document Folder Placemark ~NetworkLink !name TimeSpan ~Schema {_LOOKS}"
_GEOMETRIES = "Track MultiTrack LineString Point MultiGeometry"
_DRAWN = "@id altitudeMode ~extrude ~tessellate"
_SHAPE = Shape(
    {
        "kml": _FOLDER,
        "Document": _FOLDER,
        "Folder": _FOLDER,
        "Placemark": f"!name TimeStamp {_GEOMETRIES} {_LOOKS}",
        "TimeStamp": "@id when",
        "TimeSpan": "@id begin end",
        "MultiGeometry": f"@id {_GEOMETRIES}",
        "MultiTrack": "@id Track altitudeMode ~interpolate",
        "Track": f"when coord ~angles {_DRAWN}",
        "LineString": f"coordinates {_DRAWN}",
        "Point": f"coordinates {_DRAWN}",
    },
    comments=r"(Normal|Highlighted) (route|track|multiTrack|waypoint) style",  # GPSBabel's
    foreign=(  # SUMO does not declare gx
        r"(gx:|https?://www\.google\.com/kml/ext/2\.\d/?) (Track|MultiTrack|coord|when|TimeStamp|altitudeMode)"
        r"|https?://(www\.opengis\.net|earth\.google\.com)/kml/2\.\d/? \w+"
    ),
    records="Placemark coord coordinates",
)


def _inside(events: Events, outer: Element) -> Iterator[tuple[bool, str, Element]]:
    """The events until `outer` closes, each with the tag of its parent."""
    for opens, element in events:
        if element is outer or element.parent is None:
            return
        yield opens, element.parent.tag, element


def _parse(reading: Reading) -> None:
    events = elements(reading.path, _SHAPE, reading.unread)
    for _, root in events:
        _folder(reading, events, root, "")


def _folder(reading: Reading, events: Events, folder: Element, name: str) -> None:
    """The placemarks of a folder. Its points with timestamps form one track."""
    points, first, span = None, len(reading.tracks), dict[str, Element]()
    for opens, parent, element in _inside(events, folder):
        match opens, parent, element.tag:
            case False, "Folder", "name":
                name = tidy(f"{name} {element.text}")
                if points:
                    points.name = name
            case True, _, "Folder" | "Document":
                _folder(reading, events, element, name)
            case False, "TimeSpan", "begin" | "end" if element.text:
                span[element.tag] = element
            case True, _, "NetworkLink":
                reading.count(element.line, "links to other files are not followed")
            case True, _, "Placemark" if fix := _placemark(reading, events, element):
                points = points or reading.track(element.line, "folders of points", 1, name)
                reading.count(element.line, "points with timestamps form one track per <Folder>")
                reading.hold(points.fixes, fix)
    for limit in span.values():
        _compare(reading, limit, reading.tracks[first:])


def _compare(reading: Reading, limit: Element, tracks: list[Track]) -> None:
    """The <begin> or <end> of a folder is harmless only while it holds all of its content."""
    try:
        time = Timestamps().read(reading.path, limit.line, limit.text)
    except TraceError:
        reading.unread.add(reading.path, limit.line, "element", limit.tag)
        return
    sign, slack = (1, _SECOND if "T" in limit.text else _DAY) if limit.tag == "end" else (-1, _SECOND)
    if any((sign * (track.table()[:, 1] - time) > slack).any() for track in tracks):
        reading.count(limit.line, "times outside the <TimeSpan> of their folder are used")


def _placemark(reading: Reading, events: Events, placemark: Element) -> tuple[float, ...] | None:
    """Reads its tracks and lines. Returns its fix if it is a point with a timestamp."""
    name, track, drawn, when, point = "", None, None, None, None
    modes: set[str] = set()
    for opens, parent, element in _inside(events, placemark):
        match opens, parent, element.tag:
            case False, "Placemark", "name":
                name = tidy(element.text)
            case True, _, "Track":
                track = track or reading.track(placemark.line, "empty tracks", 0)
                _track(reading, events, element, track, modes)
            case False, "LineString", "coordinates":
                drawn = drawn or reading.track(placemark.line, "lines without times", 2)
                if drawn.fixes:
                    reading.count(element.line, JOINED)
                for word in re.finditer(r"\S+", element.text.replace(", ", ",")):
                    place = reading.place(element.line, word[0].split(",", 3))
                    reading.hold(drawn.fixes, (element.line, math.nan, *place))
            case False, "TimeStamp", "when":
                if when:
                    reading.count(element.line, "of several timestamps in one placemark, only the last is used")
                when = element
            case False, "Point" | "LineString" | "MultiTrack", "altitudeMode":
                modes.add(element.text)
            case False, "Point", "coordinates":
                if point:
                    reading.count(element.line, "of several points in one placemark, only the last is used")
                point = element
    fix = None
    if when and point:
        fix = point.line, reading.time(when.line, when.text), *reading.place(point.line, point.text.split(",", 3))
    high = bool(fix and abs(fix[4]) > 0)
    for one in filter(None, (track, drawn)):
        one.name, high = name, high or bool((abs(one.table()[:, 4]) > 0).any())
    if modes - {"absolute"} or high and not modes:  # the default is clampToGround
        reading.count(placemark.line, _GROUND)
    if fix:
        return fix
    if not track and not drawn:
        reading.count(placemark.line, "placemarks without a track, a line or a point with a timestamp are skipped")
    elif alone := when or point:
        reading.unread.add(reading.path, alone.line, "element", "TimeStamp" if when else "Point")
    return None


def _track(reading: Reading, events: Events, outer: Element, track: Track, modes: set[str]) -> None:
    """The k-th <when> belongs to the k-th <gx:coord>, however the two are interleaved. modes: gets its altitudeMode."""
    times, places = array("d"), array("d")
    if track.fixes:
        reading.count(outer.line, JOINED)
    for opens, parent, element in _inside(events, outer):
        match opens, parent, element.tag:
            case False, "Track", "when":
                if len(times) == MOST_SAMPLES:
                    raise TraceError(
                        reading.path, element.line, f"found more than {MOST_SAMPLES} times; split the file"
                    )
                times.append(reading.time(element.line, element.text))
            case False, "Track", "altitudeMode":
                modes.add(element.text)
            case False, "Track", "coord":
                place = reading.place(element.line, element.text.split(None, 3)) if element.text else (math.nan,) * 3
                reading.hold(places, (element.line, *place))
    if 4 * len(times) != len(places):
        found = f"found a track with {len(times)} <when> and {len(places) // 4} <gx:coord>"
        raise TraceError(reading.path, outer.line, f"{found}; give one time for each position")
    for k, time in enumerate(times):
        line, x, y, z = places[4 * k : 4 * k + 4]
        if math.isnan(x):
            reading.count(int(line), "times without a position are skipped")
        else:
            track.fixes.extend((line, time, x, y, z))


def _write(movement: Movement, target: Target) -> Files:
    lines = [
        '<?xml version="1.0" encoding="UTF-8"?>',
        '<kml xmlns="http://www.opengis.net/kml/2.2" xmlns:gx="http://www.google.com/kml/ext/2.2"><Document>',
    ]
    mode = "<altitudeMode>absolute</altitudeMode>" if movement.dimensions == 3 else ""
    for name, rows in waypoints(movement, target):
        lines.append(f"<Placemark><name>{escape(name)}</name><gx:Track>{mode}")
        lines += [f"<when>{iso(target.path, row[0])}</when>" for row in rows]
        lines += [f"<gx:coord>{lon:.9f} {lat:.9f} {z[0] if z else 0:.4f}</gx:coord>" for _, lat, lon, *z in rows]
        lines.append("</gx:Track></Placemark>")
    return {target.path: "\n".join([*lines, "</Document></kml>\n"])}


FORMAT = Format(
    name="kml",
    title="a KML file",
    endings=(".kml",),
    recognize=lambda head: Match.SURE if head.tags[:1] == ["kml"] else Match.NO,
    read=partial(read_tracks, _parse),
    write=_write,
    holds=TRACKS,
    options=(*RECORDED, "step"),
    asks_absent=True,
    folder=True,
)
