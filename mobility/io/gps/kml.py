"""KML 2.2 (OGC 07-147r2) with Google's gx:Track: docs/reference/formats/gps.md."""

import math
import re
from array import array
from collections.abc import Iterator
from functools import partial
from html import escape

from roamcast.mobility.io.base import Files, Format, Match, Target
from roamcast.mobility.io.gps.collector import FixCollector, Track, normalize_name, read_tracks
from roamcast.mobility.io.gps.writer import TRACKS, waypoints
from roamcast.mobility.io.samples import GAP_OPTIONS, MAX_SAMPLES
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import iso
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.movement import Movement

type Events = Iterator[tuple[bool, Element]]
# SUMO does not declare the prefix gx.
_NAMESPACES = r"gx:|https?://(www\.google\.com/kml/ext|(www\.opengis\.net|earth\.google\.com)/kml)/2\.\d/?"


def _inside(events: Events, outer: Element) -> Iterator[tuple[bool, str, Element]]:
    """Yield the events until `outer` closes, each with the tag of its parent."""
    for opens, element in events:
        if element is outer or element.parent is None:
            return
        yield opens, element.parent.tag, element


def _parse(collector: FixCollector) -> None:
    events = elements(collector.path, namespaces=_NAMESPACES)
    for _, root in events:
        _read_folder(collector, events, root, "")


def _read_folder(collector: FixCollector, events: Events, folder: Element, name: str) -> None:
    """Read the placemarks of a folder. Its points with timestamps form one track."""
    points = None
    for opens, parent, element in _inside(events, folder):
        match opens, parent, element.tag:
            case False, "Folder", "name":
                name = normalize_name(f"{name} {element.text}")
                if points:
                    points.name = name
            case True, _, "Folder" | "Document":
                _read_folder(collector, events, element, name)
            case True, _, "NetworkLink":
                collector.source.count("links to other files skipped")
            case True, _, "Placemark" if fix := _read_placemark(collector, events, element):
                points = points or collector.track(element.line, "folders of points", 1, name)
                collector.buffer(points.fixes, fix)


def _read_placemark(collector: FixCollector, events: Events, placemark: Element) -> tuple[float, ...] | None:
    """Read a placemark's tracks and lines, and return its fix if it is a point with a timestamp."""
    name = ""
    track = None
    line_string = None
    when = None
    point = None
    for opens, parent, element in _inside(events, placemark):
        match opens, parent, element.tag:
            case False, "Placemark", "name":
                name = normalize_name(element.text)
            case True, _, "Track":
                track = track or collector.track(placemark.line, "tracks", 0)
                _read_track(collector, events, element, track)
            case False, "LineString", "coordinates":
                line_string = line_string or collector.track(placemark.line, "lines", 2)
                for word in re.finditer(r"\S+", element.text.replace(", ", ",")):
                    place = collector.place(element.line, word[0].split(",", 3))
                    collector.buffer(line_string.fixes, (element.line, math.nan, *place))
            case False, "TimeStamp", "when" if element.parent and element.parent.parent is placemark:  # not a camera's
                when = element
            case False, "Point", "coordinates":
                point = element
    for geometry in filter(None, (track, line_string)):
        geometry.name = name
    if when and point:
        return point.line, collector.time(when.line, when.text), *collector.place(point.line, point.text.split(",", 3))
    if not track and not line_string:
        collector.source.count("landmarks skipped")
    return None


def _read_track(collector: FixCollector, events: Events, outer: Element, track: Track) -> None:
    """Pair the k-th <when> with the k-th <gx:coord>, however the two are interleaved."""
    times = array("d")
    places = array("d")
    for opens, parent, element in _inside(events, outer):
        match opens, parent, element.tag:
            case False, "Track", "when":
                if len(times) == MAX_SAMPLES:
                    raise TraceError(
                        collector.path, element.line, f"found more than {MAX_SAMPLES} times; split the file"
                    )
                times.append(collector.time(element.line, element.text))
            case False, "Track", "coord":
                place = collector.place(element.line, element.text.split(None, 3)) if element.text else (math.nan,) * 3
                collector.buffer(places, (element.line, *place))
    if 4 * len(times) != len(places):
        found = f"found a track with {len(times)} <when> and {len(places) // 4} <gx:coord>"
        raise TraceError(collector.path, outer.line, f"{found}; give one time for each position")
    for k, time in enumerate(times):
        line, x, y, z = places[4 * k : 4 * k + 4]
        if math.isnan(x):
            collector.source.count("times without a position skipped")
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
    capabilities=TRACKS,
    options=(*GAP_OPTIONS, "step", "truncated"),
    folder=True,
)
