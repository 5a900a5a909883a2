"""gpsd's JSON reports (gpsd_json(5)), as `gpspipe -w` logs them: docs/formats/gpsd.md."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps import nmea
from roamcast.mobility.io.gps.reading import FLAT_FIX, TORN, UNMEASURED, Fix, Reading, read_logs
from roamcast.mobility.io.gps.writing import LOGS, Rows, write_logs
from roamcast.mobility.io.samples import RECORDED
from roamcast.mobility.io.textfile import TraceError, read_lines
from roamcast.mobility.io.values import is_number, iso, members

_OTHER = re.compile(r'"class": ?"(VERSION|DEVICES?|WATCH|SKY|PPS|TOFF|GST|ATT)"')
_FLAT = re.compile(r"\{[^{}\[\]]{1,4096}\}")  # a TPV report has nothing nested in it
_KNOWN = {
    *"class device mode status time lat lon alt altMSL altHAE".split(),
    # errors, velocities, the same position in other terms, and the state of the receiver
    *"ept epx epy epv eph epd eps epc sep track magtrack magvar speed climb velN velE velD geoidSep".split(),
    *"ecefx ecefy ecefz ecefvx ecefvy ecefvz ecefpAcc ecefvAcc tag leapseconds dgpsAge dgpsSta ant jam temp".split(),
    *"clockbias clockdrift antPwr errEllMaj errEllMin errEllOr dgpsRatio baseS baseE baseN baseU baseL baseC".split(),
}
_HEIGHTS = ("altMSL", "alt", "altHAE")
_GEOID = 120.0  # m: sea level is never farther from the ellipsoid
_FLAT_POLES = 1 - 6.69437999e-3  # 1 - e² of WGS 84
_APART = 1e-3  # degrees, about 100 m: the ECEF position may be that of the fix before


def _recognize(head: Head) -> Match:
    own = nmea.TPV.search(head.text) or _OTHER.search(head.text) and not nmea.SIGN.search(head.text)
    return Match.SURE if own and not head.tags else Match.NO


def _reports(reading: Reading) -> Iterator[tuple[int, dict[str, Any]]]:
    """Each intact TPV report, wherever in its line it begins."""
    for line, text in enumerate(read_lines(reading.path, reading.notes, errors="replace"), 1):
        if not nmea.TPV.search(text) and _OTHER.search(text):
            reading.count(line, "reports other than TPV are skipped")
            continue
        rest = len(text.strip())
        for match in _FLAT.finditer(text):
            try:
                report = json.loads(match[0], object_pairs_hook=partial(members, reading.path))
            except (ValueError, TraceError):  # a name twice: two torn reports have run together
                continue
            if report.get("class") == "TPV":
                rest -= len(match[0])
                yield line, {key: value for key, value in report.items() if value is not None}
        if rest:
            reading.count(line, TORN)


def _parse(reading: Reading) -> Iterator[Fix]:
    last: Fix | None = None
    device = None
    for line, report in _reports(reading):
        if "lat" not in report or "lon" not in report:
            reading.count(line, "reports without a position are skipped")
            continue
        if report.get("mode") not in (2, 3) and not reading.accepts_void(line):
            continue
        if report.get("status") in (5, 7, 8):  # dead reckoning, surveyed, simulated
            reading.count(line, UNMEASURED)
        elif report.get("status") == 0:
            reading.count(line, "positions with status 0 are used; an old gpsd means no fix by it, a new one unknown")
        elif report.get("status", 1) not in (1, 2, 3, 4, 6, 9):
            reading.unread.add(reading.path, line, "status", str(report["status"]))
        for key in sorted(report.keys() - _KNOWN):
            reading.unread.add(reading.path, line, "member", key)
        device = device or report.get("device")
        if report.get("device", device) != device:
            raise TraceError(reading.path, line, "found a second device; give a folder with a file for each receiver")
        heights = [key for key in _HEIGHTS if key in report]
        if heights and report.get("mode") == 2:
            reading.count(line, FLAT_FIX)
            heights = []
        if "altHAE" in heights and "altMSL" not in heights and report[heights[0]] == report["altHAE"]:
            reading.count(line, "heights above the ellipsoid stand in for missing heights above sea level")
        place = reading.place(line, [str(report[key]) for key in ("lon", "lat", *heights[:1])])
        if not _agrees(report, *place):
            reading.count(line, "reports whose ECEF position or other heights contradict lat, lon or altMSL are used")
        time = reading.time(line, str(report.get("time", "")))
        if last and last[1] == time:  # gpsd reports an instant again as it learns more
            reading.count(line, "reports that repeat a time replace the report before")
        elif last:
            yield last
        last = (line, time, *place)
    if last:
        yield last


def _agrees(report: dict[str, Any], lon: float, lat: float, height: float) -> bool:
    """Whether a report that also states its position in other terms means the same place."""
    x, y, z, *heights = (
        float(word) if is_number(word := str(report.get(key))) else math.nan
        for key in ("ecefx", "ecefy", "ecefz", *_HEIGHTS)
    )
    north = math.degrees(math.atan2(z, _FLAT_POLES * math.hypot(x, y))) - lat
    east = ((math.degrees(math.atan2(y, x)) - lon + 180) % 360 - 180) * math.cos(lat * math.pi / 180)
    elsewhere = any((x, y, z)) and math.hypot(north, east) > _APART  # NaN is not greater
    return not elsewhere and not any(abs(other - height) > _GEOID for other in heights)


def _lines(path: Path, rows: Rows) -> Iterator[str]:
    for time, lat, lon, *z in rows:
        place = f'"lat":{lat:.9f},"lon":{lon:.9f}' + (f',"altMSL":{z[0]:.4f}' if z else "")
        yield f'{{"class":"TPV","mode":{2 + len(z)},"time":"{iso(path, time)}",{place}}}\n'


FORMAT = Format(
    name="gpsd",
    title="a gpsd log",
    endings=(".gpsd",),
    recognize=_recognize,
    read=partial(read_logs, _parse),
    write=partial(write_logs, _lines, ".gpsd"),
    holds=LOGS,
    options=(*RECORDED, "no_fix"),
    asks_absent=True,
    folder=True,
)
