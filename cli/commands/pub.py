"""`roamcast pub`: publish events through the node of this host and print their ids."""

from __future__ import annotations

import argparse
import os
import re
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, TextIO

from roamcast.cli.console import info
from roamcast.cli.hosts import AtNode, add_node, control_of, unreachable
from roamcast.cli.variables import unexpanded

if TYPE_CHECKING:
    from roamcast.node.client import Client

LONGEST_SHOWN = 60  # characters of what was typed
MOST_DOUBTS = 100  # names in the lines of standard input that get a note
_ALMOST_TYPED = re.compile(
    r"True|False|TRUE|FALSE|[-+]?([0-9]+,[0-9]+|\.[0-9]+|[0-9]+\.)|\+[0-9]+(\.[0-9]+)?|:-?[0-9.]+|0[0-9](\.[0-9]+)?"
    r"|-0[0-9]+|-?0[0-9]+\.[0-9]+|\+[0-9.]+[eE][-+]?[0-9]+"
)
_BYTES = re.compile(r"0[xX]([0-9a-fA-F]{2})+")
_SEVERAL = re.compile(r"[,;&\s][A-Za-z_][\w.-]*:?=")
_STRAY = re.compile(r"""^[#{(\[,;"']""")  # of a comment, a list or JSON
_QUOTED = re.compile(r"""'[^']*'|"(?:[^"\\]|\\.)*"|\\\W""")
_DROPPED = {  # in a line that has nothing between its quotes, and only the first of each pair
    re.compile(r"\\\w"): "a backslash outside quotes is dropped, as in a shell",
    re.compile(r"""[^\s="']["']|["'][^\s=:"']|(["'])\1"""): "quotes inside a word are dropped, as in a shell",
}
HELP = "publish events through a node"

Attributes = dict[str, str | int | float | bool]


class Arguments(AtNode):
    synced: bool
    advertise: list[str]
    lines: bool
    as_json: bool
    attributes: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node(parser)
    parser.add_argument(
        "--advertise",
        action="append",
        default=[],
        metavar="FILTER",
        help="advertise this filter first, and refuse events outside it; may be repeated; required if the node has "
        'advertisements = "on"',
    )
    parser.add_argument(
        "--synced", action="store_true", help="return only when the node's record is on disk, safe from a power cut"
    )
    parser.add_argument(
        "-l",
        dest="lines",
        action="store_true",
        help="publish one event per line of standard input, written as attributes or as a JSON object; attributes on "
        "the command line are added to each event",
    )
    parser.add_argument(
        "--json", dest="as_json", action="store_true", help='print {"event": ID, "recorded": true} instead of the id'
    )
    parser.add_argument(
        "attributes",
        nargs="*",
        metavar="NAME=TEXT | NAME:=NUMBER | NAME:=true",
        help='attributes of the event: kind=temp value:=31 open:=false note="two words"',
    )
    parser.epilog = (
        "Exit codes: 0 published; 2 not published (a bad attribute, an event that is not advertised, or a problem with "
        "the node). With -l, the first bad line is reported and the exit code is 2."
    )


def run(args: Arguments) -> int:
    import sys

    from roamcast.cli.errors import UserError
    from roamcast.node.client import Client, ClientError

    common = parse_attributes(args.attributes)
    if not common and not args.lines:
        raise UserError("found no attribute; give one, such as kind=temp, or -l to read lines")
    for note in (*doubts(common), *_unfilled(common)):
        info(note)
    try:
        with Client(control_of(args)) as client:
            _advertise(client, args.advertise)
            for attributes in events(common, sys.stdin) if args.lines else (common,):
                _publish(client, attributes, args)
    except ClientError as error:
        raise UserError(unreachable(args, error)) from None
    return 0


def _advertise(client: Client, filters: list[str]) -> None:
    routed = [client.advertise(text) for text in filters]
    if not all(routed):
        info('the node has advertisements = "off", so --advertise only checks the events')


def _publish(client: Client, attributes: Attributes, args: Arguments) -> None:
    import json

    before = client.unrecorded
    event = client.publish(attributes, synced=args.synced)
    recorded = client.unrecorded == before
    print(json.dumps({"event": event, "recorded": recorded}) if args.as_json else event, flush=args.lines)
    if not recorded:
        info("the event is published, but the node could not record it (is its disk full?)")


def events(common: Attributes, lines: TextIO) -> Iterator[Attributes]:
    """The event of each line, as it comes; blank lines are none. Raises UserError, which names the line."""
    from roamcast.cli.errors import UserError

    told: set[str] = set()
    try:
        for number, line in enumerate(lines, 1):
            line = line.removeprefix("\ufeff")  # a byte order mark is not part of the first name
            if not line.strip():
                continue
            try:
                is_json = line.lstrip().startswith(("{", "["))
                own = _object(line) if is_json else parse_attributes(_words(line))
                if twice := common.keys() & own.keys():
                    raise UserError(f"{min(twice)}: given twice; an event has one value per name")
            except UserError as error:
                raise UserError(f"line {number}: {error}; the lines before it are published") from None
            for note in _json_doubts(own, told) if is_json else _new_doubts(line, own, told):
                info(f"line {number}: {note}")
            if number > 1 and not is_json and not line.endswith("\n"):  # `printf` gives a single line none
                info(f"line {number}: it has no line end, so it may be cut short; end every line")
            yield common | own
    except UnicodeDecodeError:
        raise UserError("standard input: found a line that is not UTF-8; give text") from None


def _json_doubts(own: Attributes, told: set[str]) -> Iterator[str]:
    """The doubts about a JSON object, once for each name. The cures for words do not fit here."""
    import json

    for name in own if len(told) < MOST_DOUBTS else ():
        if name not in told and any(doubts({name: own[name]})):
            told.add(name)
            yield f"{json.dumps({name: own[name]})[:80]} is published as it stands; check its quotes and spaces"


def _new_doubts(line: str, own: Attributes, told: set[str]) -> Iterator[str]:
    """The doubts about a line of words, once for each name; `told` remembers what was said."""
    for name in own if len(told) < MOST_DOUBTS else ():
        if name not in told and (notes := list(doubts({name: own[name]}))):
            told.add(name)
            yield from notes
    bare = _QUOTED.sub(lambda quoted: " " if quoted[0][0] == "\\" else quoted[0][0], line)
    for pattern, note in _DROPPED.items():
        if note not in told and pattern.search(bare):
            told.add(note)
            yield f"{note}; put the whole text in quotes, or write the line as JSON"


def _words(line: str) -> list[str]:
    import shlex

    from roamcast.cli.errors import UserError

    if "\r" in _QUOTED.sub("", line).strip():  # shlex would take it for a space, and join two events
        raise UserError("found a carriage return without a line feed; end each line with a line feed")
    try:
        return shlex.split(line)
    except ValueError as error:
        raise UserError(f"{_shown(line.strip())}: {str(error).lower()}; close the quotes") from None


def _object(line: str) -> Attributes:
    """The attributes of a JSON object. Raises UserError."""
    import json
    import math

    from roamcast.cli.errors import UserError
    from roamcast.node.schema.once import Twice, once

    try:
        found = json.loads(line, parse_float=lambda number: _held(line.strip(), number), object_pairs_hook=once)
    except Twice:
        raise UserError(f"{_shown(line.strip())}: a name appears twice; an event has one value per name") from None
    except (ValueError, RecursionError):
        raise UserError(f'{_shown(line.strip())}: not a JSON object; write {{"kind": "temp", "value": 31}}') from None
    if not isinstance(found, dict) or not found:
        raise UserError(f"{_shown(line.strip())}: no attributes; an event needs at least one")
    for name, value in found.items():
        if not isinstance(value, str | int | float) or isinstance(value, float) and not math.isfinite(value):
            raise UserError(
                f"{_shown(name)}: found {_shown(json.dumps(value))}; give a text, a finite number, true or false"
            )
    return found


def doubts(attributes: Mapping[str, object]) -> Iterator[str]:
    """What somebody may have meant otherwise: no filter for a number matches a text."""
    import json

    for name, value in attributes.items():
        if name != name.strip():
            yield f"the name {json.dumps(name)} has leading or trailing spaces; write {name.strip()}=... in one word"
        elif not name.isprintable():
            yield f"the name {_shown(json.dumps(name))} has invisible characters; remove them, such as color codes"
        elif isinstance(value, str) and value != value.strip() and not _is_typed(value):
            yield f"{name} is the text {_shown(json.dumps(value))}; remove unintended spaces or line breaks around it"
        elif isinstance(value, str) and "\0" in value:
            yield f"{name} is the text {_shown(json.dumps(value))}; remove the zero bytes, which a crash may leave"
        if stray := _STRAY.search(name):
            yield f"{stray[0]} is part of the name {json.dumps(name)}; write each attribute as a word NAME=TEXT"
        if name[-1:] in ("<", ">", "!"):
            yield f"the name is {json.dumps(name)}; an event has values, and only a filter has {name[-1]}="
            continue
        if not isinstance(value, str):
            continue
        word = f"{name}={_shown(value)}"
        if _BYTES.fullmatch(value):
            yield f'{word} is text, but {_shown(value)} in a filter is bytes; subscribe to {name} = "{_shown(value)}"'
        if len(value) > 1 and value[0] == value[-1] and value[0] in "\"'":
            yield f"{word} is text with its quotes; write {name}={_shown(value[1:-1])} for the text without them"
        if value[:1] + value[-1:] in ("“”", "‘’", "„“"):
            yield f"{word} is text with typographic quotes; leave them out, or use plain ones"
        if value.endswith((",", ";")) and " " not in value:
            yield f"{word} is text with its {value[-1]}; separate attributes by spaces only"
        if value.startswith("="):
            text = _shown(value)
            yield f"{word} is the text {json.dumps(text)}; write {name}{text} for the text without the second ="
        if _is_typed(value):
            what = f"the value {value.strip()}" if value.strip() in ("true", "false") else "the number"
            yield f"{word} is text; write {name}:={_shown(value.strip())} for {what}"
        elif _ALMOST_TYPED.fullmatch(value):
            yield f"{word} is text; write a number as in {name}:=0.5, and a truth value as in {name}:=true"
        if _SEVERAL.search(value):
            yield f"{word} is one attribute; give each attribute as a word of its own"


def _unfilled(attributes: Attributes) -> Iterator[str]:
    """Texts of the command line in whose place a shell was to put a value, or we a file, as curl would."""
    for name, value in attributes.items():
        if not isinstance(value, str):
            continue
        yield from (f"{name}: {note}" for note in unexpanded(value))
        if value.startswith("@") and (value == "@-" or os.path.isfile(value[1:])):
            yield f'{name}={_shown(value)} is this text, and no file is read; write {name}="$(cat {_shown(value[1:])})"'


def _is_typed(text: str) -> bool:
    """Whether := would take it."""
    import json

    try:
        return isinstance(json.loads(text, parse_constant=str), int | float)
    except (ValueError, RecursionError):
        return False


def _held(word: str, number: str) -> float:
    """A number with a fraction, unless it would become another one. Raises UserError."""
    from roamcast.cli.errors import UserError
    from roamcast.node.schema.numbers import beyond_doubles

    if beyond_doubles(number):
        raise UserError(
            f"{_shown(word)}: a number cannot hold all these digits and would be {float(number)!r}; write that, or text"
        )
    return float(number)


def _shown(text: str) -> str:
    return text if len(text) <= LONGEST_SHOWN else text[: LONGEST_SHOWN - 3] + "..."


def parse_attributes(words: list[str]) -> Attributes:
    """`name=text` and `name:=value` with a JSON number, true or false. Raises UserError."""
    from roamcast.cli.errors import UserError

    attributes: Attributes = {}
    for word in words:
        name, equals, text = word.partition("=")
        typed = name.endswith(":")
        name = name.removesuffix(":") if typed else name
        if not equals or not name:
            meant = _shown(word.strip("=:") if not name else word) or "name"
            raise UserError(f"{_shown(word)}: not an attribute; write {meant}=TEXT or {meant}:=NUMBER")
        if name in attributes:
            raise UserError(f"{name}: given twice; an event has one value per name")
        attributes[name] = _value(word, name, text) if typed else text
    return attributes


def _value(word: str, name: str, text: str) -> int | float | bool:
    """What is behind := in `word`. Raises UserError."""
    import json
    import math

    from roamcast.cli.errors import UserError

    value: object = None
    try:
        value = json.loads(text, parse_float=lambda number: _held(word, number))
    except (ValueError, RecursionError):
        pass  # neither a number nor a truth
    if isinstance(value, float) and not math.isfinite(value):
        raise UserError(
            f"{_shown(word)}: a number must be finite; give another, or text as {_shown(name)}={_shown(text)}"
        )
    if not isinstance(value, int | float):
        raise UserError(
            f"{_shown(word)}: := takes a number, true or false; for text write {_shown(name)}={_shown(text)}"
        )
    return value
