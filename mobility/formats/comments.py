"""What the comments of a table of numbers say of its columns and units, where that is not how it is read.

`numpy.savetxt(.., header="x y t")` writes such a comment, and so do many scripts. Nobody reads it but people.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from mobility.formats.format import Head

MOST = 100  # comments of a file that are looked at
_LONGEST = 200  # characters
_SEVERAL = 3  # hosts, from which on comments before each are no accident
# a word for a column -> what it is
_COLUMNS = {
    **dict.fromkeys(("t", "time", "times", "timestamp"), "t"),
    **dict.fromkeys(("x", "east", "easting"), "x"),
    **dict.fromkeys(("y", "north", "northing"), "y"),
    "z": "z",
    **dict.fromkeys(("lat", "latitude"), "lat"),
    **dict.fromkeys(("lon", "lng", "longitude"), "lon"),
    **dict.fromkeys(("id", "node", "host", "user", "vehicle", "device"), "id"),
    **dict.fromkeys(("speed", "v", "velocity", "heading", "bearing", "angle", "status", "state"), "other"),
    **dict.fromkeys(("occupied", "occupancy", "frame", "tick"), "other"),
}
# a word for a unit of time -> its symbol
TIME_UNITS = {
    word: symbol
    for symbol, names in {
        "s": "sec second",
        "ms": "msec milli millisec millisecond",
        "us": "\u00b5s \u03bcs usec micro microsec microsecond",
        "ns": "nsec nano nanosec nanosecond",
        "min": "min minute",
        "h": "hr hour",
        "d": "day",
        "frame": "frame tick",
    }.items()
    for word in (symbol, *(name + plural for name in names.split() for plural in ("", "s")))
}
_LENGTHS = r"mm|cm|dm|km|(?:milli|centi|deci|kilo)met(?:er|re)s?|ft|feet|yards|miles|px|pixels|deg|degrees"
_ANY = "|".join([*(word for word, symbol in TIME_UNITS.items() if symbol != "s"), _LENGTHS])
_PLAIN = rf"(?!(?:ns|h|d|day|frame|tick)\b)({_ANY})"  # these mean other things too, as in "in ns-2"
_MEASURED = r"\b(?:[txyz]|times?|timestamps?|start|end|units?|coordinates|positions|places|lengths|distances)"
_OTHER_UNIT = re.compile(
    rf"[\[(/]\s*{_PLAIN}\s*[\])/]|[a-z]_{_PLAIN}\b|\bin\s+{_PLAIN}\b"
    rf"|{_MEASURED}(?:\s*[\[(/_:=]\s*|\s+(?:(?:is|are|in)\s+)+)({_ANY})\b(?![-\s:=]*\d)",
    re.IGNORECASE,
)
# what is not part of a column's name: [m], x_m, t/s, pos_x, x-coordinate, node_id
_PLACE = r"(?:pos(?:ition)?|coord(?:inate)?|loc(?:ation)?)"
_AFFIX = re.compile(
    rf"[\[(][^\[\]()]*[\])]|(?<=[a-z])[_/](?:m|meters|s|sec|seconds)\b|\b{_PLACE}[-_.]?(?=[xyz](?![a-z]))"
    rf"|(?<=\b[xyz])[-_]?{_PLACE}(?![a-z])|(?:(?<=node)|(?<=host)|(?<=user)|(?<=vehicle)|(?<=device))[-_ ]?id\b",
    re.IGNORECASE,
)
_LABEL = re.compile(r"^[\w ]{0,30}\b(?:format|layout|header|(?:column|field|line|row|record)s?)\s*[:=]", re.IGNORECASE)


def heading(comment: str) -> str:
    """What may be the names of columns: `a b start end` of `# format: <a> <b> <start> <end>`."""
    return re.sub("[<>]", "", _LABEL.sub("", comment.strip("# \t"))).strip()


def of_file(path: Path, read: Sequence[str] = (), time_unit: str = "s") -> list[str]:
    """`doubts` about the comments at the head of a file; without `read`, only about units. Raises TraceError."""
    lines = enumerate(Head(path).text.split("\n", MOST)[:MOST], 1)
    return list(doubts([(number, text) for number, text in lines if text.lstrip().startswith("#")], read, time_unit))


def doubts(comments: Sequence[tuple[int, str]], read: Sequence[str], time_unit: str = "s") -> Iterator[str]:
    """`comments`: number of the line and text. `read`: what the columns are read as, such as t, x and y."""
    for number, text in comments:
        if "lat" not in read and (found := _OTHER_UNIT.search(text[:_LONGEST])):
            unit = next(group for group in found.groups() if group)
            if TIME_UNITS.get(unit.lower()) != time_unit:
                reading = f"times are read in {time_unit} and places in m all the same"
                yield f"its comment in line {number} mentions {unit}: {reading}"
                return
        words = _columns(text[:_LONGEST])
        named = [_COLUMNS[word.lower()] for word in words]
        if read and len(words) >= min(3, len(read)) and named != [_COLUMNS[word] for word in read]:
            yield (
                f"its comment in line {number} names columns {', '.join(words)}: they are read as "
                f"{', '.join(read)} all the same; reorder the columns if that is wrong"
            )
            return


def labels(comments: Sequence[tuple[int, str]], hosts: Sequence[int]) -> Iterator[str]:
    """Comments before each host that could be its name, `# ann`, unless they number hosts as they are numbered here.

    `hosts`: the lines of the hosts.
    """
    texts = {number: text.strip("# \t\r:") for number, text in comments}
    before = [texts.get(line - 1, "") for line in hosts[:MOST]]
    if len(before) < _SEVERAL or not all(before) or len(set(before)) < len(before):
        return
    numbers = [re.findall(r"\d+", text)[-1:] for text in before]
    if numbers != [[str(host)] for host in range(len(before))]:
        yield (
            f"a comment precedes each host and may be its name (line {hosts[0] - 1}): it is not read, and hosts are "
            "called 0, 1, 2, .. in the order of their lines"
        )


def numbered(line: int, cells: Sequence[str]) -> Iterator[str]:
    """A first row 0, 1, 2, ..: the header that pandas writes for columns without names, after an empty one for its
    index."""
    given = list(filter(None, map(str.strip, cells)))
    if len(given) >= _SEVERAL and given == list(map(str, range(len(given)))):
        yield f"line {line} counts 0, 1, 2, .., as names of columns do: it is read as data; delete it if it is a header"


def _columns(text: str) -> list[str]:
    """The longest row of words for columns, up to where it begins again (`t0 x0 y0 t1 x1 y1`); empty where it is no
    such row."""
    longest: list[str] = []
    row: list[str] = []
    for word in [*re.findall(r"[A-Za-z]+", _AFFIX.sub("", text)), ""]:
        if word.lower() in _COLUMNS:
            row.append(word)
            continue
        longest, row = max(longest, row, key=len), []
    kinds = [_COLUMNS[word.lower()] for word in longest]
    return longest[: kinds.index(kinds[0], 1)] if kinds[:1] and kinds[0] in kinds[1:] else longest
