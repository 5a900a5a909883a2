"""Finds the meaning and the units of a table's columns from their headings."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

from roamcast.mobility.io.options import METERS, SECONDS, Options
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import infer_time_unit, is_number, quote

Rows = Iterator[tuple[int, Sequence[str]]]  # the line or row number, and the cells
WRITTEN_HEADINGS = ("time_s", "node")  # the first columns of our own tables

# The headings of each role, in lower case and without punctuation. Of several in one table, the earliest here wins.
HEADINGS = {
    "time": "timestamp datetime time t ts unixtime unixtimestamp epoch epochtime utc basedatetime fixtime recordedat "
    "localtime simtime elapsedtime secondselapsed seconds",
    "date": "date localdate",
    "node": "node nodeid host hostid device deviceid user userid vehicle vehicleid individuallocalidentifier "
    "taglocalidentifier mmsi icao24 taxiid busid carid person personid participant animalid agent agentid tagid "
    "robot robotid drone droneid uav uavid phone phoneid hostname nodename "
    "tracker trackerid imei devicename uid trackid trajectoryid trajid tripid id name",
    "x": "x easting utmeast",
    "y": "y northing utmnorth",
    "z": "z altitude alt elevation ele height",
    "lat": "latitude lat",
    "lon": "longitude lon lng long",
    "fix": "fix valid",
}
_QUALIFIERS = re.compile(r"^(gps|location|position|pos|utc|utm|decimal|lcl)|(utc|gmt|wgs84|position|pos|coord)$")
_DEGREES = {"deg": 1.0, "e7": 1e-7, "semicircles": 180 / 2**31}
_SPELLINGS = {
    "s": "sec secs seconds",
    "ms": "msec millis milliseconds",
    "us": "µs micros microseconds",
    "ns": "nanos nanoseconds",
    "min": "minutes",
    "h": "hours",
    "m": "meter meters metres",
    "ft": "feet",
    "deg": "degree degrees dd",
}
UNITS = {word: unit for unit in SECONDS | METERS | _DEGREES for word in (unit, *_SPELLINGS.get(unit, "").split())}
_NOT_UNITS = ("utc", "gmt", "local", "iso", "unix", "epoch", "msl", "n", "e")
_HEMISPHERE = "N/S|E/W"  # after the heading of a coordinate, or as the heading of the next column
COLUMNS_HINT = 'name them in order, such as columns = "node,time,x,y" or "time,-,lat,lon" (- skips one)'


def roles_by_heading(headings: Mapping[str, str]) -> dict[str, str]:
    """Invert a table such as HEADINGS."""
    return {heading: role for role, words in headings.items() for heading in words.split()}


_ROLES = roles_by_heading(HEADINGS)


def parse_heading(cell: str, known: Container[str] = _ROLES) -> tuple[str | None, str | None]:
    """Return the known name and the unit in a heading such as `x_km`, `timestampMs` or `GPS Latitude (deg)`."""
    label, *brackets = re.split(r"[(\[\])]", cell)
    label = re.sub(rf"\s(?:{_HEMISPHERE})", "", label)
    words = re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", label).lower())
    unit = brackets[0].strip().lower() if brackets else ""
    if len(words) > 1 and words[-1] in UNITS:
        unit = words.pop()
    name = "".join(words)
    if name not in known:
        name = _QUALIFIERS.sub("", name)
    unknown_unit = unit if unit.isalpha() and unit not in _NOT_UNITS else None
    return name if name in known else None, UNITS.get(unit, unknown_unit)


def is_header(cells: Sequence[str]) -> bool:
    """Return whether a row names two coordinates, and a time or a host."""
    roles = {_ROLES.get(parse_heading(cell)[0] or "") for cell in cells}
    return bool(roles & {"time", "date", "node"}) and (roles >= {"x", "y"} or roles >= {"lat", "lon"})


class Layout:
    """The columns of one file, from its first rows and the options. Raises TraceError.

    Attributes:
        index: The column of each role: "x" and "y", "time" or "node" or both, and perhaps "date", "z", "fix", and the
            hemispheres "x_sign" and "y_sign".
        degrees: Whether x and y are longitude and latitude.
        scale: The factor from "time", "x", "y" and "z" to s, m or degrees.
        time_unit: The unit of numeric times.
        has_header: Whether the first row holds headings.
    """

    def __init__(self, path: Path, line: int, rows: Sequence[Sequence[str]], options: Options) -> None:
        self._error = partial(TraceError, path, line)
        first = rows[0]
        headings = options.columns.split(",") if options.columns else first
        if not is_header(headings):
            raise self._error(f"found no columns named time or node, with x and y or lat and lon; {COLUMNS_HINT}")
        if len(headings) != len(first):
            raise self._error(f"found {len(first)} columns, but the option names {len(headings)}; {COLUMNS_HINT}")
        self.index = index = self._assign_roles(headings, explicit=bool(options.columns))
        self.degrees = self._choose_coordinates(options)
        for axis in "xy":
            if index[axis] + 1 < len(first) and re.fullmatch(_HEMISPHERE, first[index[axis] + 1].strip()):
                index[f"{axis}_sign"] = index[axis] + 1
        if "time" not in index and "date" in index:
            index["time"] = index.pop("date")
        numeric_cells = [first[index[role]] for role in ("time", "x", "y") if role in index]
        self.has_header = line == 0 or not any(re.match(r"\s*[-+.]?\d", cell) for cell in numeric_cells)
        records = [row for row in rows[self.has_header :] if len(row) >= len(first)]
        if (
            index.keys() >= {"node", "time"}
            and not options.columns
            and self._labels_rows(first[index["node"]], records)
        ):
            del index["node"]
        self._units = {role: parse_heading(headings[k])[1] or parse_heading(first[k])[1] for role, k in index.items()}
        times = [row[index["time"]] for row in records] if "time" in index else []
        latest = max(map(float, filter(is_number, times)), default=0.0)
        self.time_unit = self._unit("time", SECONDS, options.time_unit) or infer_time_unit(latest)
        self.scale = {"time": SECONDS[self.time_unit]}
        for axis in "xyz":
            if self.degrees and axis != "z":
                self.scale[axis] = _DEGREES[self._unit(axis, _DEGREES, None) or "deg"]
            else:
                self.scale[axis] = METERS[self._unit(axis, METERS, options.length_unit) or "m"]

    def _assign_roles(self, headings: Sequence[str], explicit: bool) -> dict[str, int]:
        names = [parse_heading(cell)[0] for cell in headings]
        index = {role: names.index(name) for name, role in reversed(_ROLES.items()) if name in names}
        for column, (name, cell) in enumerate(zip(names, headings)):
            unused = column not in index.values() and cell.strip() != "-"
            if unused and (explicit or (name and cell == headings[index[_ROLES[name]]])):
                raise self._error(f"found {'a second' if name else 'an unknown'} column {quote(cell)}; {COLUMNS_HINT}")
        return index

    def _choose_coordinates(self, options: Options) -> bool:
        """Prefer latitude and longitude to x and y, and return whether the result is in degrees."""
        lon, lat = self.index.pop("lon", None), self.index.pop("lat", None)
        if lon is not None and lat is not None and options.coordinates != "meters":
            self.index.update(x=lon, y=lat)
            return True
        if not self.index.keys() >= {"x", "y"}:
            raise self._error(f"found both degrees and meters for the columns; {COLUMNS_HINT}")
        return options.coordinates == "degrees"

    def _labels_rows(self, heading: str, records: Sequence[Sequence[str]]) -> bool:
        """Return whether a column "id" or "name" labels the points of one track instead of hosts."""
        if parse_heading(heading)[0] not in ("id", "name"):
            return False
        labels = [label for row in records if (label := row[self.index["node"]].strip())]
        times = {row[self.index["time"]] for row in records}
        return len(set(labels)) == len(labels) and len(times) > max(2, len(records) / 2)

    def _unit(self, role: str, units: Mapping[str, float], option: str | None) -> str | None:
        stated = self._units.get(role)
        allowed = [option] if option else list(units)
        if stated and stated not in allowed:
            raise self._error(f"found {role} in {quote(stated)}; expected {' or '.join(allowed)}")
        return stated or option
