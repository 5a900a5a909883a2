"""Formats of movement and contacts that are recognized but not supported, by how a file begins.

They make errors helpful: what the file is, and how to convert it to a trace that can be read. No error quotes
the file's content.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from roamcast.mobility.io.textfile import TraceError, read_lines

ENOUGH = 40  # lines that say something, from the begin of a file
_WIDEST = 4096  # characters of a line that are looked at
_CONVERT = "convert it to CSV with the columns time, node, x and y, in s and m"
_TABLE = 'give format = "csv" and name its columns, such as columns = "node,time,x,y"'
_DEGREES = "convert it to CSV with the columns time, node, lat and lon"
_N = r"[-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?"

# A file whose text holds this ..: what it is, and what to do. The first that fits is told.
_SIGNS: tuple[tuple[str, str, str], ...] = (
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
        _TABLE,
    ),
    (r'^\s*[\[{]\s*("|\{|\[|$)', "JSON", _CONVERT),
    (r"^\s*<(\?xml|!DOCTYPE|!--|\w)", "other XML", _CONVERT),
)


def told(lines: Iterable[str], own: str) -> tuple[str, str] | None:
    """(what a text is, what to do with it); None if it is not recognized, or has the format `own`."""
    head: list[str] = []
    for line in lines:
        if line.strip():
            head.append(line[:_WIDEST])
        if len(head) == ENOUGH:
            break
    text = "\n".join(head)
    for sign, name, cure in _SIGNS:
        if re.search(sign, text):
            return name, cure
    return _table([line for line in head if not line.lstrip().startswith("#")], own)


def _table(rows: Sequence[str], own: str) -> tuple[str, str] | None:
    """What a table of numbers is; only what cannot be a format that is read as well is told."""
    if not rows:
        return None
    if all(re.fullmatch(rf"\s*\S+?\s*([,;|]\s*{_N}\s*){{2,}}", row) for row in rows):
        return "CSV, a table with separators", _TABLE
    words = [row.split() for row in rows]
    if own == "ns2" and re.match(rf"\s*({_N}\s+){{2,}}{_N}\s*$", rows[0]) and len(words[0]) % 3 == 0:
        found = columns(words)
        return found or ("a table of numbers, perhaps BonnMotion", 'give format = "bonnmotion" if it is')
    return columns(words)


def columns(words: Sequence[Sequence[str]], begins: Collection[float] = ()) -> tuple[str, str] | None:
    """What a table of numbers is whose lines would each be a BonnMotion host; None if they may be hosts.

    begins: the first numbers of all lines of the file, if the lines can be read as hosts. Then only tables that do not
    look like hosts are reported: the hosts of one trace begin at one time.
    """
    widths = {len(row) for row in words}
    if len(widths) != 1 or not all(_number(word) for row in words for word in row):
        return None
    width = widths.pop()
    table = [[float(word) for word in row] for row in words]
    whole = [all(_whole(row[k]) for row in words) for k in range(width)]
    steady, several = len(begins or {row[0] for row in table}) == 1, len(table) > 1
    if width == 4 and all(abs(row[0]) <= 90 and abs(row[1]) <= 180 and row[3] > 1e8 for row in table):
        return "Cabspotting's GPS track, `latitude longitude occupied time`", 'give format = "cabspotting"'
    if width in (6, 7) and all(whole[:6]) and _intervals(table) and (_counted(table) if steady else True):
        return "contact intervals, `i j start end count gap` (Haggle)", 'give format = "haggle"'
    if begins and steady:
        return None
    if width == 5 and several and whole[1] and all(row[0] == k and row[1] > 1e5 for k, row in enumerate(table[1:5], 1)):
        return "Mininet-WiFi's replay of link conditions (time, bandwidth, ...), which has no movement", "give a trace"
    if width in (4, 5) and all(whole[:4]) and _intervals(table) and several:
        return "contact intervals, `i j start end`", 'give format = "contacts"'
    if width == 5 and all(whole) and several:
        return "contacts, such as SocioPatterns' `t i j Ci Cj`", 'give format = "sociopatterns"'
    if width in (4, 5) and several and (whole[0] or whole[1]):
        return "a table with one place per line, such as `node time x y` or `time node x y`", _TABLE
    if width == 2:
        return "two numbers per line, such as places without times", 'give format = "mininet-wifi" and step'
    if width == 3 and several and not steady:
        if all(whole) and all(row[1] >= 0 and row[2] >= 0 and row[1] != row[2] for row in table):
            return "contacts `t i j` (SocioPatterns), or one node's track, `t x y` per line", (
                'give format = "sociopatterns" for contacts, or "kaist" for a track'
            )
        return "one node's track, `t x y` per line", 'give format = "kaist"'
    if len(table) > 2 and not steady and 1 < width <= 12:
        return "a table whose lines have equal length and begin with different numbers", _TABLE
    return None


def _intervals(table: Sequence[Sequence[float]]) -> bool:
    return all(0 <= row[0] != row[1] >= 0 and row[2] <= row[3] for row in table)


def _counted(table: Sequence[Sequence[float]]) -> bool:
    """Whether a count of 1 stands where the gap before the contact is 0, as in Haggle's files.

    Their ids are not 0, as a rule. Where the first is 0, as the time 0 of a host would be, one line may be so by
    chance; of several, the contacts of each pair must be counted.
    """
    if not any(row[4] == 1 for row in table) or not all(
        row[4] >= 1 and (row[4] == 1) == (row[5] == 0) for row in table
    ):
        return False
    if table[0][0] != 0 or len(table) > 1 and all(row[4] == 1 for row in table):
        return True
    last: dict[tuple[float, float], tuple[float, float]] = {}  # count and end of the contact before
    for i, j, start, end, count, gap in (row[:6] for row in table):
        before, until = last.get((i, j), (count - 1, start - gap))
        if (count, gap) != (before + 1, start - until):
            return False
        last[i, j] = count, end
    return len(table) > 1


def _number(word: str) -> bool:
    try:
        float(word)
    except ValueError:
        return False
    return True


def _whole(word: str) -> bool:
    return re.fullmatch(r"[-+]?\d+(\.0*)?", word) is not None


def of_file(path: Path, own: str = "") -> tuple[str, str] | None:
    """The same for a file; None also if it cannot be read."""
    try:
        return told(read_lines(path, []), own)
    except TraceError:
        return None
