"""NMEA 0183 logs, as described in gpsd's "NMEA Revealed": docs/formats/nmea.md."""

from __future__ import annotations

import math
import re
from array import array
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial, reduce
from itertools import chain, repeat
from operator import xor
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.gps.reading import TORN, UNMEASURED, Fix, Reading, read_logs
from roamcast.mobility.io.gps.writing import LOGS, Rows, write_logs
from roamcast.mobility.io.samples import RECORDED
from roamcast.mobility.io.textfile import TraceError, read_lines

SIGN = re.compile(r"(?m)^[^,\n]{0,80}\$[A-Z]{2}(RMC|GGA|GLL),")
TPV = re.compile(r'"class": ?"TPV"')  # gpsd's own positions, which gpspipe may mix with the sentences
_SENTENCE = re.compile(r"\$([^$*]{5,400})\*([0-9A-Fa-f]{2})")
_CLOCK = re.compile(r"([01]\d|2[0-3])([0-5]\d)((?:[0-5]\d|60)(?:\.\d*)?)")
_DATE = re.compile(r"(\d\d)(\d\d)((?:19|20)?\d\d)")
_ANGLE = re.compile(r"(\d{1,3})([0-5]\d(?:\.\d*)?|60\.0*)")
_FIELDS = {"RMC": (1, 3, 2), "GGA": (1, 2, 6), "GLL": (5, 1, 6)}  # of the time, the latitude and the status
_MODES = {"RMC": 12, "GGA": 6, "GLL": 7}  # the field that says how the position was found
_N, _PLACE = r"[-+]?\d*\.?\d*", ".* .* .* .*"
_LAYOUTS = {  # what is usual in each field, as of NMEA 4.1; `.*` is checked where it is read
    kind: [re.compile(field, re.ASCII | re.IGNORECASE) for field in fields.split()]
    for kind, fields in {
        "RMC": f".* .* {_PLACE} {_N} {_N} .* {_N} [EW]? .* [SV]?",  # the last is C for caution, or U for unsafe
        "GGA": rf".* {_PLACE} .* \d* {_N} {_N} .* {_N} M? {_N} \d*",
        "GLL": f"{_PLACE} .* .* .*",
    }.items()
}
_EMPTY = re.compile("")
_QUALITIES = {"", *"123456789"}  # of GGA, without leading zeros
_STATUSES, _WAYS = {"", *"AVD"}, {"", *"ANEMSDFRP"}  # of RMC and GLL: the status and the mode
_DAY, _YEAR_2070 = 86400.0, 3155760000.0  # s
_APART, _HIGHER = 1e-5, 1.0  # degrees and m, about 1 m each: sentences that differ less agree
_OTHER = "sentences with another position for the same time, as of a second receiver or a stale fix, are skipped"
_Record = tuple[float, float, float, float, float]  # time of day, its midnight, longitude, latitude, height


def _recognize(head: Head) -> Match:
    if head.tags or not SIGN.search(head.text):
        return Match.NO
    return Match.MAYBE if TPV.search(head.text) else Match.SURE


def _checksum(body: str) -> int:
    return reduce(xor, body.encode())


def _sentences(reading: Reading) -> Iterator[tuple[int, list[str]]]:
    """The line and fields of each intact sentence with a position, wherever in the line it begins."""
    for line, text in enumerate(read_lines(reading.path, reading.notes, errors="replace"), 1):
        rest = len(text.strip())
        for match in _SENTENCE.finditer(text):
            rest -= len(match[0])
            fields = match[1].split(",")
            if _checksum(match[1]) != int(match[2], 16):
                reading.count(line, "sentences with a wrong checksum are skipped")
            elif fields[0][2:] in _FIELDS and fields[0][0] != "P":  # Garmin's $PGRMC is not an RMC
                yield line, fields
            else:
                reading.count(line, "sentences other than RMC, GGA and GLL are skipped")
        if rest:
            reading.count(line, f"sentences without a checksum, {TORN}")


def _parts(pattern: re.Pattern[str], word: str) -> list[float]:
    if not (match := pattern.fullmatch(word)):
        raise ValueError(word)
    return list(map(float, match.groups()))


def _degrees(word: str, sign: int) -> float:
    degrees, minutes = _parts(_ANGLE, word)
    return sign * (degrees + minutes / 60)


def _record(reading: Reading, line: int, fields: list[str]) -> _Record | None:
    """None without a fix. Raises ValueError or LookupError for a malformed sentence."""
    kind = fields[0][2:]
    clock, at, status = _FIELDS[kind]
    lat, north, lon, east = fields[at : at + 4]
    if not lat and not lon:
        reading.count(line, "sentences without a position are skipped")
        return None
    mode = "".join(fields[_MODES[kind] :][:1])
    if (fields[status].lstrip("0") in ("V", "") or mode == "N") and not reading.accepts_void(line):
        return None
    if mode.lstrip("0") in ("E", "M", "S", "6", "7", "8"):
        reading.count(line, UNMEASURED)
    elif kind == "GGA" and fields[7] in ("0", "00"):
        reading.count(line, "positions from 0 satellites are used, although their receiver may have had no fix")
    odd = {mode.lstrip("0")} - _QUALITIES if kind == "GGA" else ({fields[status]} - _STATUSES) | ({mode} - _WAYS)
    for state in sorted(odd):
        reading.unread.add(reading.path, line, "status", state)
    hours, minutes, seconds = _parts(_CLOCK, fields[clock])
    midnight = height = math.nan
    if kind == "RMC" and fields[9]:
        day, month, year = map(int, _parts(_DATE, fields[9]))
        midnight = datetime(year if year > 99 else 1970 + (year - 70) % 100, month, day, tzinfo=UTC).timestamp()
    if kind == "GGA" and fields[9] and not math.isfinite(height := float(fields[9])):
        raise ValueError(height)
    if not math.isnan(height) and "".join(fields[10:11]).upper() not in ("M", ""):
        reading.count(line, "heights in a unit other than meters are read as unknown")
        height = math.nan
    x, y = _degrees(lon, {"E": 1, "W": -1}[east]), _degrees(lat, {"N": 1, "S": -1}[north])
    if (len(lat.partition(".")[0]), len(lon.partition(".")[0])) != (4, 5):  # 525.3 may be 52° 5.3'
        reading.count(line, "positions with other digits than ddmm and dddmm are read with two digits of minutes")
    for field, usual in zip(fields[1:], chain(_LAYOUTS[kind], repeat(_EMPTY))):
        if not usual.fullmatch(field):
            reading.unread.add(reading.path, line, "field", field)
    return 3600 * hours + 60 * minutes + seconds, midnight, x, y, height


def _grain(fields: list[str]) -> float:
    """The degrees that the last digit of a sentence's position stands for."""
    at = _FIELDS[fields[0][2:]][1]
    return 0.1 ** min(len(fields[k].partition(".")[2]) for k in (at, at + 2)) / 60


def _epochs(reading: Reading) -> np.ndarray:
    """(k, 6): the line and record of each instant. A receiver spreads one instant over several sentences."""
    rows, seen, grain = array("d"), set[str](), 0.0
    for line, fields in _sentences(reading):
        try:
            record = _record(reading, line, fields)
        except (ValueError, LookupError):  # one in 256 damaged sentences passes the checksum
            reading.count(line, "sentences with malformed fields are skipped")
            continue
        if record is None:
            continue
        if rows and rows[-5] == record[0] and fields[0] not in seen and not abs(rows[-4] - record[1]) > 0:  # or NaN
            east, north, up = (abs(old - new) for old, new in zip(rows[-3:], record[2:]))
            if max(east, north) > max(_APART, grain, own := _grain(fields)) or up > _HIGHER:
                reading.count(line, _OTHER)
            elif own < grain:
                rows[-3:-1], grain = array("d", record[2:4]), own
            rows[-5:] = array("d", (new if math.isnan(old) else old for old, new in zip(rows[-5:], record)))
        else:
            reading.hold(rows, (line, *record))
            seen, grain = set(), _grain(fields)
        seen.add(fields[0])
    return np.frombuffer(rows).reshape(-1, 6)


def _parse(reading: Reading) -> Iterator[Fix]:
    """An instant without a date gets it from the dated one before or after it, whichever is closer by the clock."""
    table = _epochs(reading)
    if not len(table):
        return
    clock, midnight = table[:, 1], table[:, 2]
    days = _DAY * np.cumsum(np.diff(clock, prepend=clock[0]) < -_DAY / 2)
    dated = np.flatnonzero(~np.isnan(midnight))
    if len(dated):
        following = np.searchsorted(dated, np.arange(len(table)))
        before, after = dated[np.maximum(following - 1, 0)], dated[np.minimum(following, len(dated) - 1)]
        run = clock + days
        nearest = np.where(abs(run - run[before]) < abs(run - run[after]), before, after)
        days += (midnight - days)[nearest]
    else:
        reading.count(0, "logs without a date (RMC) count time from the midnight before their first fix")
    for (line, _, _, x, y, z), time in zip(table, clock + days):
        yield int(line), time, x, y, z


def _angle(degrees: float, width: int, signs: str) -> str:
    whole, millionths = divmod(round(abs(degrees) * 60e6), 60_000_000)
    return f"{whole:0{width}}{millionths / 1e6:09.6f},{signs[degrees < 0]}"


def _lines(path: Path, rows: Rows) -> Iterator[str]:
    for time, lat, lon, *z in rows:
        if not 0 <= time < _YEAR_2070:
            raise TraceError(path, None, f'found time {time:g} s, outside 1970 to 2069; use time_zero = "first"')
        moment = datetime.fromtimestamp(time, UTC)
        clock, place = f"{moment:%H%M%S.%f}".removesuffix("000"), f"{_angle(lat, 2, 'NS')},{_angle(lon, 3, 'EW')}"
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
    holds=replace(LOGS, rounding=0.002),
    options=(*RECORDED, "no_fix"),
    asks_absent=True,
    folder=True,
)
