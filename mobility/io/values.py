"""Numbers and timestamps in trace files."""

import math
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.mobility.io.textfile import MAX_MAGNITUDE, TraceError

# Stricter than `datetime.fromisoformat`, which would read 20201218120010Z as 20:01 and 10:30.5 as 10:30:00.5.
_DATE = r"\d{4}-?(\d\d-?\d\d|W\d\d-?\d)"
_ZONE = r"Z|[-+]\d\d(:?[0-5]\d){0,2}"
_ISO = re.compile(rf"{_DATE}([^\d.,]\d\d(:?\d\d(:?\d\d([.,]\d+|:(\d\d\d){{1,3}})?)?)? ?({_ZONE})?)?")
_ZONED_DAY = re.compile(r"\d{4}-?\d\d-?\d\d[-+]\d\d(:?\d\d)?")  # Python takes the zone for the time of day
_FRACTION_AFTER_COLON = re.compile(r"(\d\d:?\d\d:?\d\d):(?=\d{3})")  # as in 00:00:01:037Z, which some loggers write
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_DIVISORS = {1e-3: 1e3, 1e-6: 1e6, 1e-9: 1e9}  # dividing is exact where multiplying is not: 3e10 * 1e-9 > 30


def is_number(word: str) -> bool:
    """Return whether a word is a number in ASCII digits, NaN and infinity included."""
    try:
        float(word)
    except ValueError:
        return False
    return word.isascii() and "_" not in word  # float() takes 1_000 and digits of all scripts


def is_printable(name: str) -> bool:
    """Return whether a name has no control characters. Emoji and Persian need joiners, which Python counts as such."""
    return re.sub("[\u00a0\u200c\u200d]", "", name).isprintable()


def quote(word: str) -> str:
    """Return a word from a file in quotes, shortened and printable, for a message."""
    return '"' + "".join(character if character.isprintable() else "?" for character in word[:40]) + '"'


def scaled[Numbers: (float, np.ndarray)](value: Numbers, unit: float) -> Numbers:
    """Multiply one number or many by `unit`."""
    return value / _DIVISORS[unit] if unit in _DIVISORS else value * unit


def number(path: Path, line: int, word: str, unit: float = 1.0) -> float:
    """Parse a finite number and multiply it by `unit`. Raises TraceError, also beyond `MAX_MAGNITUDE`."""
    try:
        value: float = scaled(float(word), unit)
    except ValueError:
        value = math.nan
    if -MAX_MAGNITUDE <= value <= MAX_MAGNITUDE and word.isascii() and "_" not in word:
        return value
    if "," in word and is_number(word.replace(",", "")):
        raise TraceError(path, line, f"found {quote(word)}; expected a number with a decimal point and no comma")
    raise TraceError(path, line, f"found {quote(word)}; expected a number within +-{MAX_MAGNITUDE / unit:g}")


def unique_members(path: Path, pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build a JSON object, for `object_pairs_hook`. Raises TraceError if a key has two different values."""
    result = dict(pairs)
    if len(result) == len(pairs):
        return result
    for name, value in pairs:
        if result[name] != value:
            raise TraceError(path, None, f"found {quote(name)} twice in one object; keep one")
    return result


def timestamp(path: Path, line: int, word: str) -> float:
    """Return a date and time in ISO 8601 as s since 1970; without a zone, it is UTC. Raises TraceError."""
    text = word.strip()
    is_iso = _ISO.fullmatch(text) and not _ZONED_DAY.fullmatch(text)
    text = _FRACTION_AFTER_COLON.sub(r"\1.", text)
    try:
        moment = datetime.fromisoformat(text if is_iso else "")
    except ValueError:
        raise TraceError(path, line, f"found {quote(word)}; expected a time such as 2020-12-18T06:15:50Z") from None
    return ((moment if moment.tzinfo else moment.replace(tzinfo=UTC)) - _EPOCH).total_seconds()


def infer_time_unit(value: float) -> str:
    """Return "s", unless the number is so large that it can only be Unix time in "ms", "us" or "ns"."""
    return next((unit for unit, least in (("ns", 1e17), ("us", 1e14), ("ms", 1e11)) if value >= least), "s")


def iso(path: Path, time: float) -> str:
    """Format s since 1970 as an ISO 8601 timestamp in UTC, to the microsecond. Raises TraceError."""
    try:
        return (_EPOCH + timedelta(seconds=time)).isoformat().replace("+00:00", "Z")
    except OverflowError:
        raise TraceError(path, None, f'found time {time:g} s, which has no date; use time_zero = "first"') from None
