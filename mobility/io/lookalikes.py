"""Identifies files that resemble a trace, so that an error can name their format and the way to convert them."""

import re
from collections.abc import Collection, Sequence
from itertools import islice
from pathlib import Path

from roamcast.mobility.io.base import HEAD_LINES
from roamcast.mobility.io.textfile import TraceError, read_lines
from roamcast.mobility.io.values import is_number

_MAX_WIDTH = 4096  # characters of a line that are looked at
_CONVERT = "convert it to CSV with the columns time, node, x and y, in s and m"
TABLE_HINT = 'give format = "csv" and name its columns, such as columns = "node,time,x,y"'
_DEGREES = "convert it to CSV with the columns time, node, lat and lon"
_NUMBER = r"[-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?"

# (pattern, description, hint); the first match wins
_SIGNATURES: tuple[tuple[str, str, str], ...] = (
    (
        r"<(routes|vehicle|net|trips)\b",
        "a SUMO file that is not the output of a simulation",
        "run sumo with --fcd-output, and give that file",
    ),
    (
        r"(?m)^set opt\(af\) ",
        "SUMO's ns-2 configuration, which has no movement",
        "give the mobility file that it names",
    ),
    (r"\A(Geolife trajectory|WGS 84)\b", "Geolife's track (PLT)", _DEGREES),
    (
        r"\A\s*(MULTI)?(LINESTRING|POINT|POLYGON)\b",
        "WKT, a map such as The ONE's",
        f"a map has no times; {_CONVERT}",
    ),
    (
        r"(?i)^\W{0,2}(no|id|name|lat|lon|latitude|longitude|time|timestamp|date|node|node_?id|user|device|x|y)\W{0,2}"
        r"[,;\t|][^\n]*[,;\t|]?",
        "CSV with a header",
        TABLE_HINT,
    ),
    (r'^\s*[\[{]\s*("|\{|\[|$)', "JSON", _CONVERT),
    (r"^\s*<(\?xml|!DOCTYPE|!--|\w)", "other XML", _CONVERT),
)


def _identify_rows(rows: Sequence[str], tried: str) -> tuple[str, str] | None:
    """Identify a table by its separators or its numbers."""
    if not rows:
        return None
    if all(re.fullmatch(rf"\s*\S+?\s*([,;|]\s*{_NUMBER}\s*){{2,}}", row) for row in rows):
        return "CSV, a table with separators", TABLE_HINT
    words = [row.split() for row in rows]
    if tried == "ns2" and re.match(rf"\s*({_NUMBER}\s+){{2,}}{_NUMBER}\s*$", rows[0]) and len(words[0]) % 3 == 0:
        return identify_table(words) or (
            "a table of numbers, perhaps BonnMotion",
            'give format = "bonnmotion" if it is',
        )
    return identify_table(words)


def identify_table(words: Sequence[Sequence[str]], start_times: Collection[float] = ()) -> tuple[str, str] | None:
    """Return (description, hint) for rows of numbers, or None if they may be BonnMotion hosts.

    `start_times` has the first number of every line, if the file parses as BonnMotion. Its hosts begin together.
    """
    widths = {len(row) for row in words}
    if len(widths) != 1 or not all(is_number(word) for row in words for word in row):
        return None
    width = widths.pop()
    table = [[float(word) for word in row] for row in words]
    integral = [all(_is_integer(row[k]) for row in words) for k in range(width)]
    same_start = len(start_times or {row[0] for row in table}) == 1
    several = len(table) > 1
    if width == 4 and all(abs(row[0]) <= 90 and abs(row[1]) <= 180 and row[3] > 1e8 for row in table):
        return "Cabspotting's GPS track, `latitude longitude occupied time`", 'give format = "cabspotting"'
    if (
        width in (6, 7)
        and all(integral[:6])
        and _are_intervals(table)
        and (_has_haggle_counters(table) if same_start else True)
    ):
        return "contact intervals, `i j start end count gap` (Haggle)", 'give format = "haggle"'
    if start_times and same_start:
        return None
    if (
        width == 5
        and several
        and integral[1]
        and all(row[0] == k and row[1] > 1e5 for k, row in enumerate(table[1:5], 1))
    ):
        return "Mininet-WiFi's replay of link conditions (time, bandwidth, ...), which has no movement", "give a trace"
    if width in (4, 5) and all(integral[:4]) and _are_intervals(table) and several:
        return "contact intervals, `i j start end`", 'give format = "contacts"'
    if width == 5 and all(integral) and several:
        return "contacts, such as SocioPatterns' `t i j Ci Cj`", 'give format = "sociopatterns"'
    if width in (4, 5) and several and (integral[0] or integral[1]):
        return "a table with one place per line, such as `node time x y` or `time node x y`", TABLE_HINT
    if width == 2:
        return "two numbers per line, such as places without times", 'give format = "mininet-wifi" and step'
    if width == 3 and several and not same_start:
        if all(integral) and all(row[1] >= 0 and row[2] >= 0 and row[1] != row[2] for row in table):
            return "contacts `t i j` (SocioPatterns), or one node's track, `t x y` per line", (
                'give format = "sociopatterns" for contacts, or "kaist" for a track'
            )
        return "one node's track, `t x y` per line", 'give format = "kaist"'
    if len(table) > 2 and not same_start and 1 < width <= 12:
        return "a table whose lines have equal length and begin with different numbers", TABLE_HINT
    return None


def _are_intervals(table: Sequence[Sequence[float]]) -> bool:
    return all(0 <= row[0] != row[1] >= 0 and row[2] <= row[3] for row in table)


def _has_haggle_counters(table: Sequence[Sequence[float]]) -> bool:
    """Return whether the count is 1 exactly where the gap is 0, as in Haggle's files.

    A first id of 0 could be a BonnMotion start time, so the counters of each pair must then be consistent too.
    """
    if not any(row[4] == 1 for row in table) or not all(
        row[4] >= 1 and (row[4] == 1) == (row[5] == 0) for row in table
    ):
        return False
    if table[0][0] != 0 or (len(table) > 1 and all(row[4] == 1 for row in table)):
        return True
    last: dict[tuple[float, float], tuple[float, float]] = {}  # count and end of the contact before
    for i, j, start, end, count, gap in (row[:6] for row in table):
        before, until = last.get((i, j), (count - 1, start - gap))
        if (count, gap) != (before + 1, start - until):
            return False
        last[i, j] = count, end
    return len(table) > 1


def _is_integer(word: str) -> bool:
    return re.fullmatch(r"[-+]?\d+(\.0*)?", word) is not None


def identify_file(path: Path, tried: str = "") -> tuple[str, str] | None:
    """Return (description, hint) for a file that the format `tried` could not read; None if it is not recognized."""
    try:
        head = [line[:_MAX_WIDTH] for line in islice(filter(str.strip, read_lines(path)), HEAD_LINES)]
    except TraceError:
        return None
    for pattern, description, hint in _SIGNATURES:
        if re.search(pattern, "\n".join(head)):
            return description, hint
    return _identify_rows([line for line in head if not line.lstrip().startswith("#")], tried)
