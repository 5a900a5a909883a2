"""gpsd's JSON reports (gpsd_json(5)), as `gpspipe -w` logs them: docs/reference/formats/gps.md."""

import json
import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps import nmea
from roamcast.mobility.io.gps.collector import DAMAGED, Fix, FixCollector, read_logs
from roamcast.mobility.io.gps.writer import LOGS, Rows, write_logs
from roamcast.mobility.io.samples import GAP_OPTIONS
from roamcast.mobility.io.textfile import TraceError, read_lines
from roamcast.mobility.io.values import iso, unique_members

_OTHER = re.compile(r'"class": ?"(VERSION|DEVICES?|WATCH|SKY|PPS|TOFF|GST|ATT)"')
_FLAT = re.compile(r"\{[^{}\[\]]{1,4096}\}")  # a TPV report has nothing nested in it
_HEIGHTS = ("altMSL", "alt", "altHAE")


def _recognize(head: Head) -> Match:
    matches = nmea.TPV.search(head.text) or (_OTHER.search(head.text) and not nmea.SIGNATURE.search(head.text))
    return Match.SURE if matches and not head.tags else Match.NO


def _reports(collector: FixCollector) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield each intact TPV report, wherever in its line it begins."""
    for line, text in enumerate(read_lines(collector.path, errors="replace"), 1):
        if not nmea.TPV.search(text) and _OTHER.search(text):
            continue
        rest = len(text.strip())
        for match in _FLAT.finditer(text):
            try:
                report = json.loads(match[0], object_pairs_hook=partial(unique_members, collector.path))
            except ValueError, TraceError:  # a name twice: two torn reports have run together
                continue
            if report.get("class") == "TPV":
                rest -= len(match[0])
                yield line, {key: value for key, value in report.items() if value is not None}
        if rest:
            collector.source.count(DAMAGED)


def _parse(collector: FixCollector) -> Iterator[Fix]:
    last: Fix | None = None
    device = None
    for line, report in _reports(collector):
        if "lat" not in report or "lon" not in report:
            collector.source.count("reports without a position skipped")
            continue
        if report.get("mode") not in (2, 3) and not collector.accept_no_fix():
            continue
        device = device or report.get("device")
        if report.get("device", device) != device:
            raise TraceError(collector.path, line, "found a second device; give a folder with a file for each receiver")
        heights = [key for key in _HEIGHTS if key in report and report.get("mode") != 2]
        place = collector.place(line, [str(report[key]) for key in ("lon", "lat", *heights[:1])])
        time = collector.time(line, str(report.get("time", "")))
        if last and last[1] != time:  # gpsd reports an instant again as it learns more
            yield last
        last = (line, time, *place)
    if last:
        yield last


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
    capabilities=LOGS,
    options=(*GAP_OPTIONS, "no_fix"),
    folder=True,
)
