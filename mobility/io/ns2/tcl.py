"""Parses the plain Tcl commands of an ns-2 movement file.

No Tcl is run. Loops, variables and procedures are refused, because they may move nodes.
"""

import math
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from roamcast.mobility.io.textfile import MAX_MAGNITUDE, FormatMismatch, TraceError

MAX_CONTINUED = 1 << 20  # characters
_PLAIN_HINT = (
    "only plain lines can be read: have the script print its `$node_(3) set X_ ..` and `setdest` lines with `puts`, "
    'with numbers in place of variables, as in `$ns_ at 2.0 "$node_(3) setdest 90.4 44.9 1.37"`'
)
# any array or variable name will do: $node_(3), $n(3), $node(3), $n3
_NODE = r"\$[A-Za-z_]+(?:\([^()$\[\]\s]{1,64}\)|\d{1,64})"
NODE = re.compile(r"\$([A-Za-z_]+)(?:\(([^()$\[\]\s]{1,64})\)|(\d{1,64}))")
_PLACE = re.compile(rf"({_NODE})\s+set\s+([XYZ])_\s+([^\s;\"\\\[\]{{}}]+)\s*(?:;\s*)?(?:;?#.*)?")
_LEG = re.compile(
    rf"\$\w+\s+at\s+(\S+)\s+[\"{{]\s*\\?({_NODE})\s+setdest\s([^\";{{}}\[\]\\]+)(?:;\s*)?[\"}}]+\s*(?:;\s*)?(?:#.*)?"
)
_CONTROL = frozenset(
    "for foreach while if else elseif proc expr eval source incr append lappend lset array switch return break "
    "continue catch uplevel upvar global variable namespace package exec rename time after interp apply subst "
    "dict lassign unset Class oo::class method instproc } {".split()
)
_WORD = r"[^\s$\[\]{}\";]+"  # a Tcl word without substitutions
_ID = rf"\$\w+(?:\({_WORD}\))?"
_CREATE = re.compile(rf"set\s+(\w+(?:\({_WORD}\))?)\s+\[\s*\$\w+\s+node\s*\]")
_GOD = re.compile(r"(?:\$\w+\s+at\s+\S+\s+\"\s*)?\$god_?\s+set-dist\s+(\d{1,64})\s+(\d{1,64})\s+\d+\s*\"?")
# SUMO's traceExporter: a car's arrival or departure
_SWITCH = re.compile(
    rf"\$\w+\s+at\s+(\S+)\s+[\"{{]\s*\\?\$g\(({_WORD[:-2]}()]+)\)\s+(start|stop)\s*[\"}}]\s*(?:;\s*)?(?:#.*)?"
)
_STATUS = re.compile(rf"set\s+RoutingAgent\s+\[{_NODE}\s+agent\s+\d+\]|\$RoutingAgent\s+(?:de)?activate")
_NO_MOVEMENT = re.compile(
    "|".join(
        (
            r"set\s+god_?\s+\[\s*God\s+instance\s*\]|create-god\s+\d+",
            rf"\$god_?\s+(?:set-dist(?:\s+(?:{_WORD}|{_ID})){{3}}|new_node\s+(?:{_WORD}|{_ID}))",
            rf"{_NODE}\s+random-motion\s+0",
            rf"\$\w+\s+initial_node_pos\s+{_NODE}\s+{_WORD}",
            rf"set\s+{_WORD}\s+{_WORD}",
            rf"set\s+\w+(?:\({_WORD}\))?\s+\[\s*new\s+\S+(?:\s+{_WORD})*\s*\]",
            rf"set\s+\w+(?:\({_WORD}\))?\s+\[\s*{_ID}\s+(?:create-connection|attach-source|attach-app)\s[^\[\]]+\]",
            r"puts\s+(?:-nonewline\s+)?(?:stdout\s+|stderr\s+)?(?:\"[^\"\[]*\"|\{[^{}]*\}|" + _WORD + ")",
            rf"{_ID}\s+(?:start|stop|reset|halt|run|flush-trace|label|color|shape|add-mark|delete-mark)(?:\s+{_WORD})*",
            rf"{_ID}\s+(?:attach|attach-agent|connect|node-config|duplex-link|simplex-link|trace-all|namtrace-all|"
            r"namtrace-all-wireless|load_flatgrid|use-newtrace)(?:\s+[^\[\]{}\";]+)?",
            rf"{_ID}\s+set\s+(?![XYZxyz]_?\s)\w+\s+{_WORD}",
            rf"(?:Phy|Mac|Antenna|Propagation|Agent|Queue|LL|Application|ErrorModel)/\S+\s+set\s+\w+\s+{_WORD}",
        )
    )
)


@dataclass(slots=True)
class Place:
    """`$node_(3) set X_ 83.4`; axis 0, 1 or 2. It has a time if it is scheduled with `$ns_ at`."""

    node: str
    axis: int
    value: float
    time: float | None = None


@dataclass(slots=True)
class Leg:
    """`$ns_ at 2.0 "$node_(3) setdest 90.4 44.9 1.37"`; three or four numbers."""

    node: str
    time: float
    numbers: tuple[float, ...]


@dataclass(slots=True)
class Switch:
    """`$ns_ at 8.0 "$g(1) start"`: the node is present from then until its `stop`."""

    node: str  # only the id
    time: float
    on: bool


@dataclass(slots=True)
class Create:
    """`set node_(3) [$ns_ node]`: ns-2 has that node, whether it is placed or not."""

    node: str  # $node_(3)


@dataclass(slots=True)
class Ignored:
    """A command that is known not to move nodes. `status`: DisasterArea switches a node on or off with it."""

    status: bool = False


def join_continuations(path: Path, lines: Iterable[tuple[int, str]]) -> Iterator[tuple[int, str]]:
    """Join lines that end in a backslash, and yield each result with the number of its first line."""
    begin = 0
    parts = []
    length = 0
    for number, line in lines:
        if line.endswith("\\") and (len(line) - len(line.rstrip("\\"))) % 2:
            begin = begin or number
            length = length + len(line)
            parts.append(line[:-1])
            if length > MAX_CONTINUED:
                raise TraceError(
                    path,
                    begin,
                    f"found more than {MAX_CONTINUED >> 20} MiB in lines continued by a backslash; shorten them",
                )
            continue
        yield (begin, " ".join((*parts, line))) if begin else (number, line)
        begin = 0
        parts = []
        length = 0
    if begin:
        yield begin, " ".join(parts)


type Command = Place | Leg | Switch | Create | Ignored


def parse_line(path: Path, number: int, line: str) -> list[Command]:
    """Return the commands of a line in order; none for a blank line or a comment. Raises TraceError."""
    text = line.strip()
    if not text or text.startswith("#"):
        return []
    if match := _LEG.fullmatch(text):
        return [_leg(path, number, match[1], match[2], match[3].split())]
    if match := _PLACE.fullmatch(text):
        return [_place(path, number, match[1], match[2], match[3])]
    if match := _SWITCH.fullmatch(text):
        return [Switch(match[2], parse_number(path, number, match[1]), match[3] == "start")]
    if _GOD.fullmatch(text):  # most lines of a file from setdest
        return []
    return [_parse_command(path, number, command) for command in split_commands(path, number, text)]


def split_commands(path: Path, number: int, text: str) -> Iterator[str]:
    """Yield the commands of a line. Each one inside `at TIME "..."` gets that prefix. Raises TraceError."""
    _refuse_control(path, number, text)
    for command in _split(path, number, text):
        match = re.fullmatch(r"(\$\w+\s+at\s+\S+)\s+[\"{](.*)[\"}]+", command)
        if not match:
            yield command
            continue
        _refuse_control(path, number, match[2])
        for inner in _split(path, number, match[2].replace("\\$", "$").replace('\\"', '"').rstrip('"')):
            yield f"{match[1]} {inner}"


def _split(path: Path, number: int, text: str) -> Iterator[str]:
    """Split at the semicolons outside quotes and braces, up to a comment."""
    rest = text.strip()
    while rest and not rest.startswith("#"):
        match = re.match(r"(?:\"(?:[^\"\\]|\\.)*\"|\{[^{}]*\}|[^\";{}])+", rest)
        if not match:
            raise FormatMismatch(path, number, f"found unclosed quotes or braces; {_PLAIN_HINT}")
        command = re.sub(r"\s#.*", "", match[0]) if '"' not in match[0] else match[0]
        rest = rest[match.end() :]
        if rest and not rest.startswith(";"):
            # a closing quote may be doubled; after a bare word, it is what remains of a torn line
            if set(rest) <= set('" ;') and re.fullmatch(r'\$.*"', match[0].strip()):
                rest = ""
            else:
                raise FormatMismatch(path, number, f"found unclosed quotes or braces; {_PLAIN_HINT}")
        rest = rest.lstrip("; \t")
        if command.strip():
            yield command.strip()


def _refuse_control(path: Path, number: int, text: str) -> None:
    word = text.split(None, 1)[0].lstrip(":") if text.split() else ""
    if word in _CONTROL:
        raise FormatMismatch(path, number, f"found a Tcl script (`{word}`); {_PLAIN_HINT}")


def _parse_command(path: Path, number: int, command: str) -> Command:
    """Parse a command that the patterns for plain placements and legs did not match."""
    _refuse_control(path, number, command)
    words = command.split()
    command = " ".join(words)
    timed = len(words) > 3 and words[0].startswith("$") and words[1] == "at"
    inner = " ".join(words[3:]) if timed else command
    if match := _CREATE.fullmatch(inner):
        return Create(f"${match[1]}")
    if _STATUS.fullmatch(inner):
        return Ignored(status=True)
    if _NO_MOVEMENT.fullmatch(inner):
        return Ignored()
    verbs = words[3:] if timed else words
    if "setdest" in words:
        if not timed or words.index("setdest") != 4:
            raise FormatMismatch(
                path, number, 'found setdest out of place; expected `$ns_ at TIME "$node_(ID) setdest X Y SPEED"`'
            )
        return _leg(path, number, words[2], words[3], words[5:])
    if len(verbs) >= 3 and verbs[1] == "set" and verbs[2] in ("X_", "Y_", "Z_"):
        if len(verbs) == 3:
            raise TraceError(path, number, f"found {verbs[2]} without a number; expected `set {verbs[2]} 83.4`")
        if len(verbs) != 4:
            raise TraceError(path, number, f"found {verbs[2]} without exactly one number; {_PLAIN_HINT}")
        place = _place(path, number, verbs[0], verbs[2][0], verbs[3])
        place.time = parse_number(path, number, words[2]) if timed else None
        return place
    if "$" in command or "[" in command:
        raise FormatMismatch(path, number, f"found a Tcl command that may or may not move nodes; {_PLAIN_HINT}")
    raise FormatMismatch(path, number, f"found neither movement nor a known ns-2 command; {_PLAIN_HINT}")


def _place(path: Path, number: int, node: str, axis: str, value: str) -> Place:
    return Place(_check_node(path, number, node), "XYZ".index(axis), parse_number(path, number, value))


def _leg(path: Path, number: int, time: str, node: str, words: list[str]) -> Leg:
    numbers = tuple(parse_number(path, number, word) for word in words)
    if len(numbers) not in (3, 4):
        raise TraceError(
            path,
            number,
            f"found setdest with {len(numbers)} numbers; expected x y speed, x y z speed (3D) "
            "or x y speed status (DisasterArea)",
        )
    return Leg(_check_node(path, number, node), parse_number(path, number, time), numbers)


def _check_node(path: Path, number: int, word: str) -> str:
    if not NODE.fullmatch(word):
        raise TraceError(path, number, f'found "{word[:40]}"; expected a node, such as $node_(0): {_PLAIN_HINT}')
    return word


def parse_number(path: Path, number: int, word: str) -> float:
    """Parse a finite number within bounds. Raises TraceError."""
    try:
        value = float(word) if word.isascii() and "_" not in word else math.nan
    except ValueError:
        value = math.nan
    if not math.isfinite(value):
        hint = f"a number: {_PLAIN_HINT}" if word[:1] in "$[" else "a number"
        raise TraceError(path, number, f'found "{word[:40]}"; expected {hint}')
    if abs(value) > MAX_MAGNITUDE:
        raise TraceError(path, number, f'found "{word[:40]}"; expected a number within +-{MAX_MAGNITUDE:g}')
    return value
