"""NMEA 0183 logs, as described in gpsd's "NMEA Revealed": docs/reference/formats/gps.md."""

import math
import re
from array import array
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial, reduce
from operator import xor
from pathlib import Path
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.collector import DAMAGED, Fix, FixCollector, read_logs
from roamcast.mobility.io.gps.writer import LOGS, Rows, write_logs
from roamcast.mobility.io.samples import GAP_OPTIONS
from roamcast.mobility.io.textfile import TraceError, read_lines

SIGNATURE = re.compile(r"(?m)^[^,\n]{0,80}\$[A-Z]{2}(RMC|GGA|GLL),")
TPV = re.compile(r'"class": ?"TPV"')  # gpsd's own positions, which gpspipe may mix with the sentences
_SENTENCE = re.compile(r"\$([^$*]{5,400})\*([0-9A-Fa-f]{2})")
_CLOCK = re.compile(r"([01]\d|2[0-3])([0-5]\d)((?:[0-5]\d|60)(?:\.\d*)?)")
_DATE = re.compile(r"(\d\d)(\d\d)((?:19|20)?\d\d)")
_ANGLE = re.compile(r"(\d{1,3})([0-5]\d(?:\.\d*)?|60\.0*)")
_FIELDS = {"RMC": (1, 3, 2), "GGA": (1, 2, 6), "GLL": (5, 1, 6)}  # of the time, the latitude and the status
_MODES = {"RMC": 12, "GGA": 6, "GLL": 7}  # the field that says how the position was found
_DAY = 86400.0  # s
_YEAR_2070 = 3155760000.0  # s
_TOLERANCE = 1e-5  # degrees, about 1 m: sentences that differ less agree


class _Record(NamedTuple):
    """The content of a sentence, or of all sentences of an epoch. A missing value is NaN."""

    clock: float  # s since midnight
    midnight: float  # s since 1970
    longitude: float  # degrees
    latitude: float  # degrees
    height: float  # m


_RECORD_SIZE = len(_Record._fields)


def _recognize(head: Head) -> Match:
    if head.tags or not SIGNATURE.search(head.text):
        return Match.NO
    return Match.MAYBE if TPV.search(head.text) else Match.SURE


def _checksum(body: str) -> int:
    return reduce(xor, body.encode())


def _sentences(collector: FixCollector) -> Iterator[tuple[int, list[str]]]:
    """Yield the line and fields of each intact sentence with a position, wherever in the line it begins."""
    for line, text in enumerate(read_lines(collector.path, errors="replace"), 1):
        rest = len(text.strip())
        for match in _SENTENCE.finditer(text):
            rest -= len(match[0])
            fields = match[1].split(",")
            if _checksum(match[1]) != int(match[2], 16):
                collector.source.count("wrong checksums skipped")
            elif fields[0][2:] in _FIELDS and fields[0][0] != "P":  # Garmin's $PGRMC is not an RMC
                yield line, fields
        if rest:
            collector.source.count(DAMAGED)


def _parts(pattern: re.Pattern[str], word: str) -> list[float]:
    if not (match := pattern.fullmatch(word)):
        raise ValueError(word)
    return list(map(float, match.groups()))


def _degrees(word: str, sign: int) -> float:
    degrees, minutes = _parts(_ANGLE, word)
    return sign * (degrees + minutes / 60)


def _parse_sentence(collector: FixCollector, fields: list[str]) -> _Record | None:
    """Return a sentence's record, or None without a fix. Raises ValueError or LookupError if it is malformed."""
    kind = fields[0][2:]
    clock, index, status = _FIELDS[kind]
    lat, north, lon, east = fields[index : index + 4]
    if not lat and not lon:
        collector.source.count("sentences without a position skipped")
        return None
    mode = "".join(fields[_MODES[kind] :][:1])
    if (fields[status].lstrip("0") in ("V", "") or mode == "N") and not collector.accept_no_fix():
        return None
    hours, minutes, seconds = _parts(_CLOCK, fields[clock])
    midnight = height = math.nan
    if kind == "RMC" and fields[9]:
        day, month, year = map(int, _parts(_DATE, fields[9]))
        midnight = datetime(year if year > 99 else 1970 + (year - 70) % 100, month, day, tzinfo=UTC).timestamp()
    if kind == "GGA" and fields[9] and not math.isfinite(height := float(fields[9])):
        raise ValueError(height)
    if not math.isnan(height) and "".join(fields[10:11]).upper() not in ("M", ""):
        height = math.nan
    x, y = _degrees(lon, {"E": 1, "W": -1}[east]), _degrees(lat, {"N": 1, "S": -1}[north])
    return _Record(3600 * hours + 60 * minutes + seconds, midnight, x, y, height)


def _resolution(fields: list[str]) -> float:
    """Return the degrees that the last digit of a sentence's position stands for."""
    index = _FIELDS[fields[0][2:]][1]
    return 0.1 ** min(len(fields[k].partition(".")[2]) for k in (index, index + 2)) / 60


def _is_simultaneous(one: _Record, other: _Record) -> bool:
    """Return whether two records have the same time of day, and the same date if both have one."""
    if one.clock != other.clock:
        return False
    return one.midnight == other.midnight or math.isnan(one.midnight) or math.isnan(other.midnight)


def _fill_missing(epoch: _Record, record: _Record) -> _Record:
    """Return the epoch, with the record's values in place of its missing ones."""
    return _Record._make(new if math.isnan(old) else old for old, new in zip(epoch, record))


def _epochs(collector: FixCollector) -> np.ndarray:
    """Return the (k, 6) line and record of each epoch. A receiver spreads one epoch over several sentences."""
    rows = array("d")
    epoch: _Record | None = None  # the record of the last row
    seen = set[str]()  # the types of that epoch's sentences
    resolution = 0.0  # degrees, of that epoch's position
    for line, fields in _sentences(collector):
        try:
            record = _parse_sentence(collector, fields)
        except ValueError, LookupError:  # one in 256 damaged sentences passes the checksum
            collector.source.count(DAMAGED)
            continue
        if record is None:
            continue
        if epoch is not None and fields[0] not in seen and _is_simultaneous(epoch, record):
            offset = max(abs(epoch.longitude - record.longitude), abs(epoch.latitude - record.latitude))
            new_resolution = _resolution(fields)
            if new_resolution < resolution and offset <= max(_TOLERANCE, resolution):
                epoch = epoch._replace(longitude=record.longitude, latitude=record.latitude)
                resolution = new_resolution
            epoch = _fill_missing(epoch, record)
            rows[-_RECORD_SIZE:] = array("d", epoch)
        else:
            epoch = record
            collector.buffer(rows, (line, *epoch))
            seen = set()
            resolution = _resolution(fields)
        seen.add(fields[0])
    return np.frombuffer(rows).reshape(-1, 6)


def _parse(collector: FixCollector) -> Iterator[Fix]:
    """Yield the fixes. An epoch without a date takes it from the nearest dated epoch."""
    table = _epochs(collector)
    if not len(table):
        return
    clock = table[:, 1]
    midnight = table[:, 2]
    days = _DAY * np.cumsum(np.diff(clock, prepend=clock[0]) < -_DAY / 2)
    dated = np.flatnonzero(~np.isnan(midnight))
    if len(dated):
        following = np.searchsorted(dated, np.arange(len(table)))
        before, after = dated[np.maximum(following - 1, 0)], dated[np.minimum(following, len(dated) - 1)]
        run = clock + days
        nearest = np.where(abs(run - run[before]) < abs(run - run[after]), before, after)
        days += (midnight - days)[nearest]
    else:
        collector.source.count("logs without a date")
    for (line, _, _, x, y, z), time in zip(table, clock + days):
        yield int(line), time, x, y, z


def _angle(degrees: float, width: int, signs: str) -> str:
    integer, millionths = divmod(round(abs(degrees) * 60e6), 60_000_000)
    return f"{integer:0{width}}{millionths / 1e6:09.6f},{signs[degrees < 0]}"


def _lines(path: Path, rows: Rows) -> Iterator[str]:
    for time, lat, lon, *z in rows:
        if not 0 <= time < _YEAR_2070:
            raise TraceError(path, None, f'found time {time:g} s, outside 1970 to 2069; use time_zero = "first"')
        moment = datetime.fromtimestamp(time, UTC)
        clock = f"{moment:%H%M%S.%f}".removesuffix("000")
        place = f"{_angle(lat, 2, 'NS')},{_angle(lon, 3, 'EW')}"
        height = f"{z[0]:.3f}" if z else ""
        # GGA comes first, because GPSBabel gives each GGA the time of the RMC that follows it
        for body in (f"GPGGA,{clock},{place},1,,,{height},M,,M,,", f"GPRMC,{clock},A,{place},,,{moment:%d%m%y},,"):
            yield f"${body}*{_checksum(body):02X}\r\n"


FORMAT = Format(
    name="nmea",
    title="an NMEA log",
    endings=(".nmea",),
    recognize=_recognize,
    read=partial(read_logs, _parse),
    write=partial(write_logs, _lines, ".nmea"),
    capabilities=replace(LOGS, rounding=0.002),
    options=(*GAP_OPTIONS, "no_fix"),
    folder=True,
)
