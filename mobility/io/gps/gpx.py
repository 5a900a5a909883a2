"""GPX 1.0 and 1.1 (topografix.com/gpx.asp): docs/reference/formats/gps.md."""

import math
from functools import partial
from html import escape

from roamcast.mobility.io.base import Files, Format, Match, Target
from roamcast.mobility.io.gps.collector import FixCollector, Track, normalize_name, read_tracks
from roamcast.mobility.io.gps.writer import TRACKS, waypoints
from roamcast.mobility.io.samples import GAP_OPTIONS
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import iso
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.movement import Movement

_NAMESPACES = r"https?://www\.topografix\.com/GPX/1/[01]/?"


def _parse(collector: FixCollector) -> None:
    track = None
    details: dict[str, Element] = {}
    for opens, element in elements(collector.path, namespaces=_NAMESPACES):
        match opens, element.parent and element.parent.tag, element.tag:
            case True, "gpx", "trk":
                track = collector.track(element.line, "tracks", 0)
            case True, "gpx", "rte":
                track = collector.track(element.line, "routes", 1)
            case False, "gpx", "trk" | "rte":
                track = None
            case True, "gpx", "wpt":
                collector.source.count("landmarks skipped")
            case False, "trk" | "rte", "name" if track:
                track.name = normalize_name(element.text)
            case False, "trkpt" | "rtept", "time" | "ele" | "fix" if element.text:
                if details.setdefault(element.tag, element).text != element.text:
                    raise TraceError(
                        collector.path, element.line, f"found a second <{element.tag}> in a point; keep one"
                    )
            case False, "gpx" | "trk" | "trkseg" | "rte", "trkpt" | "rtept":
                _add_point(collector, track, element, details)
                details = {}


def _add_point(collector: FixCollector, track: Track | None, point: Element, details: dict[str, Element]) -> None:
    if track is None:
        raise TraceError(collector.path, point.line, "found a point outside a track; put it in <gpx><trk><trkseg>")
    if "fix" in details and not collector.accept_fix(details["fix"].text):
        return
    time = collector.time(details["time"].line, details["time"].text) if "time" in details else math.nan
    height = details["ele"].number() if "ele" in details else math.nan
    if "fix" in details and details["fix"].text.lower() == "2d":
        height = math.nan
    collector.buffer(track.fixes, (point.line, time, point.number("lon"), point.number("lat"), height))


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
    capabilities=TRACKS,
    options=(*GAP_OPTIONS, "step", "no_fix", "truncated"),
    folder=True,
)
