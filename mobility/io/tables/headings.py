"""The meaning and the unit of a column, from its heading."""

import re
from collections.abc import Container, Mapping, Sequence

from roamcast.mobility.io.options import METERS, SECONDS

# Headings are compared in lower case and without punctuation. Of several in one table, the earliest here wins.
TIME_HEADINGS = (
    "timestamp datetime time t ts unixtime unixtimestamp epoch epochtime utc basedatetime fixtime recordedat "
    "measuredat loggedat createdat trackedat "
    "localtime simtime elapsedtime secondselapsed seconds frame frameid framenumber"
)
DATE_HEADINGS = "date localdate"
HOST_HEADINGS = (
    "node nodeid host hostid device deviceid user userid vehicle vehicleid individuallocalidentifier "
    "taglocalidentifier mmsi icao24 taxiid busid carid person personid participant animalid agent agentid tagid "
    "robot robotid drone droneid uav uavid phone phoneid hostname nodename station stationid "
    "tracker trackerid imei devicename sensor sensorid mac macaddress uid trackid trajectoryid trajid tripid id name"
)
DEGREES = {"deg": 1.0, "e7": 1e-7, "semicircles": 180 / 2**31}
HEMISPHERE = "N/S|E/W"  # after the heading of a coordinate, or as the heading of the next column
_QUALIFIERS = re.compile(
    r"^(gps|location|position|pos|utc|utm|decimal|lcl)|(utc|gmt|wgs84|a?msl|position|pos|coord|no|nr|num|number)$"
)
_SPELLINGS = {
    "s": "sec secs second seconds",
    "ms": "msec millis milliseconds",
    "us": "µs μs usec micros microseconds",
    "ns": "nanos nanoseconds",
    "min": "mins minutes",
    "h": "hr hrs hours",
    "d": "days",
    "m": "meter meters metres",
    "km": "kilometers kilometres",
    "ft": "feet",
    "deg": "° degree degrees dd",
    "%": "percent pct",
    "dB": "db dbm",
}
_UNITS = {unit: unit for unit in [*SECONDS, *METERS, *DEGREES]}
_UNITS |= {word: unit for unit, words in _SPELLINGS.items() for word in [unit, *words.split()]}
_UNITS |= {"hh:mm": "h", "h:mm": "h", "mm:ss": "min", "m:ss": "min"}
_OFFSET = r"(?i:\b(utc|gmt)\b( ?[-+−] ?[\d:.]+)?)|(?<=[(\[])[-+]\d\d:?\d\d\b"
_ZONE_NAME = r"[A-Z]{2,3}[TZ]|MSK|(?i:[cew]es?t|(africa|america|asia|australia|europe|pacific)/\w+)"
ZONE = re.compile(rf"{_OFFSET}|\b({_ZONE_NAME})\b(?=[^(\[]*[)\]])")  # a name counts only in brackets
# Remarks in brackets that leave the scale of a number alone: zones, origins, directions and ranges.
_REMARKS = re.compile(
    r"\b(in|a\.?s\.?l|msl|wgs ?84|local|iso|unix|epoch|n|e|north|east|0 ?(-|\.\.|to) ?1|(since|from|after|above) .*)\b"
    rf"|{_OFFSET}"
)


def roles_by_heading(headings: Mapping[str, str]) -> dict[str, str]:
    """Invert a table that has the headings of each role, separated by blanks."""
    return {heading: role for role, words in headings.items() for heading in words.split()}


def find_roles(headings: Sequence[str], roles: Mapping[str, str]) -> dict[str, int]:
    """Return the column of each role that the headings name."""
    names = [name_in(heading, roles) for heading in headings]
    return {role: names.index(name) for name, role in reversed(list(roles.items())) if name in names}


def name_in(heading: str, known: Container[str]) -> str | None:
    """Return the known name in a heading such as `x_km`, `timestampMs` or `GPS Latitude (deg)`."""
    name = "".join(_split(heading)[0])
    if name not in known:
        name = _QUALIFIERS.sub("", name)
    return name if name in known else None


def words_in(heading: str) -> set[str]:
    """Return the words of a heading in lower case, without its unit and its digits."""
    return set(re.findall(r"[^\W\d]+", " ".join(_split(heading)[0])))


def unit_in(heading: str) -> str | None:
    """Return the symbol of the unit in a heading, or else the text that stands in the place of a unit."""
    text = _split(heading)[1]
    unit = _REMARKS.sub("", text).strip(" .,") if text != "in" else text
    return _UNITS.get(unit, unit or None)


def zone_in(heading: str) -> str:
    """Return the time zone that a heading states, as it is written, or nothing. An offset beats a name."""
    return max((zone[0] for zone in ZONE.finditer(heading)), key=lambda zone: zone[-1].isdigit(), default="")


def is_unit(cell: str) -> bool:
    """Return whether a cell below a heading states a unit, a zone or the notation of a time."""
    return cell.lower() in _UNITS or bool(re.match(r"(?i)(utc|gmt|hh:mm|yyyy|dd|mm/dd)\b", cell))


def _split(heading: str) -> tuple[list[str], str]:
    """Return the words of a heading's name, and the text of its unit."""
    label, *brackets = re.split(r"[(\[\])]", heading)
    label = re.sub(rf"\s(?:{HEMISPHERE})", "", label)
    label = re.sub(r"(?<=[a-z])(?<!\bd)(?<!_d)(?=[A-Z])", " ", label)  # camelCase, but not dB
    words = re.findall(r"[^\W_]+|[%°]", label.lower())
    if len(words) > 1 and words[-1] in _UNITS:
        *words, unit = words
        return words[:-1] if words[-1] == "in" else words, unit
    return words, brackets[0].strip().lower() if brackets else ""
