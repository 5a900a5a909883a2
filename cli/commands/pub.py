"""`roamcast pub`: publish events through the node of this host and print their ids."""

from __future__ import annotations

import argparse
import json
import math
import shlex
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING, TextIO

from roamcast.cli.console import warn
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import NodeArguments, add_node_options, control_of, describe_client_error

if TYPE_CHECKING:
    from roamcast.node.client import Client

MAX_QUOTED = 60  # characters of input in an error message
HELP = "publish events through a node"

Attributes = dict[str, str | int | float | bool]


class Arguments(NodeArguments):
    synced: bool
    advertise: list[str]
    lines: bool
    as_json: bool
    attributes: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node_options(parser)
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
    from roamcast.node.client import Client, ClientError

    common = parse_attributes(args.attributes)
    if not common and not args.lines:
        raise UserError("found no attribute; give one, such as kind=temp, or -l to read lines")
    _warn_about_numeric_text(common)
    try:
        with Client(control_of(args)) as client:
            _advertise(client, args.advertise)
            warned = False
            for attributes in read_events(common, sys.stdin) if args.lines else (common,):
                _publish(client, attributes, args)
                if client.congested and not warned:
                    warn("the node is congested and may drop events; publish more slowly")
                    warned = True
    except ClientError as error:
        raise UserError(describe_client_error(args, error)) from None
    return 0


def _advertise(client: Client, filters: list[str]) -> None:
    routed = [client.advertise(text) for text in filters]
    if not all(routed):
        warn('the node has advertisements = "off", so --advertise only checks the events')


def _publish(client: Client, attributes: Attributes, args: Arguments) -> None:
    before = client.unrecorded
    event = client.publish(attributes, synced=args.synced)
    recorded = client.unrecorded == before
    print(json.dumps({"event": event, "recorded": recorded}) if args.as_json else event, flush=args.lines)
    if not recorded:
        warn("the event is published, but the node could not record it (is its disk full?)")


def read_events(common: Attributes, lines: TextIO) -> Iterator[Attributes]:
    """Yield one event per nonblank line, with the `common` attributes added. Raises UserError with the line number."""
    try:
        for number, line in enumerate(lines, 1):
            line = line.removeprefix("\ufeff")  # a byte order mark is not part of the first name
            if not line.strip():
                continue
            try:
                is_json = line.lstrip().startswith(("{", "["))
                attributes = _parse_json(line) if is_json else _parse_words(line)
                if duplicates := common.keys() & attributes.keys():
                    raise UserError(f"{min(duplicates)}: given twice; an event has one value per name")
            except UserError as error:
                raise UserError(f"line {number}: {error}; the lines before it are published") from None
            yield common | attributes
    except UnicodeDecodeError:
        raise UserError("standard input: found a line that is not UTF-8; give text") from None


def _parse_words(line: str) -> Attributes:
    try:
        attributes = parse_attributes(shlex.split(line))
    except ValueError as error:
        raise UserError(f"{_shorten(line.strip())}: {str(error).lower()}; close the quotes") from None
    _warn_about_numeric_text(attributes)
    return attributes


def _warn_about_numeric_text(attributes: Attributes) -> None:
    for name, value in attributes.items():
        if isinstance(value, str) and _is_number_or_bool(value):
            warn(f"{name} is text, which no filter on a number or boolean matches; write {name}:=VALUE for those")


def _parse_json(line: str) -> Attributes:
    from roamcast.node.schema.strict_parsing import DuplicateKeyError, unique_keys

    try:
        attributes = json.loads(
            line, parse_float=lambda number: _parse_float(line.strip(), number), object_pairs_hook=unique_keys
        )
    except DuplicateKeyError:
        raise UserError(f"{_shorten(line.strip())}: a name appears twice; an event has one value per name") from None
    except (ValueError, RecursionError):
        raise UserError(f'{_shorten(line.strip())}: not a JSON object; write {{"kind": "temp", "value": 31}}') from None
    if not isinstance(attributes, dict) or not attributes:
        raise UserError(f"{_shorten(line.strip())}: no attributes; an event needs at least one")
    for name, value in attributes.items():
        if not isinstance(value, str | int | float) or isinstance(value, float) and not math.isfinite(value):
            raise UserError(
                f"{_shorten(name)}: found {_shorten(json.dumps(value))}; give a text, a finite number, true or false"
            )
    return attributes


def _is_number_or_bool(text: str) -> bool:
    try:
        return isinstance(json.loads(text, parse_constant=str), int | float)
    except (ValueError, RecursionError):
        return False


def _parse_float(word: str, number: str) -> float:
    """Parse a float, refusing digits that a double would lose."""
    from roamcast.node.schema.strict_parsing import loses_precision

    if loses_precision(number):
        raise UserError(
            f"{_shorten(word)}: a number cannot hold all these digits and would be {float(number)!r}; "
            "write that, or text"
        )
    return float(number)


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_QUOTED else text[: MAX_QUOTED - 3] + "..."


def parse_attributes(words: list[str]) -> Attributes:
    """Parse `name=text` and `name:=value`, where the value is a JSON number or boolean. Raises UserError."""
    attributes: Attributes = {}
    for word in words:
        name, equals, text = word.partition("=")
        typed = name.endswith(":")
        name = name.removesuffix(":") if typed else name
        if not equals or not name:
            example = _shorten(word.strip("=:") if not name else word) or "name"
            raise UserError(f"{_shorten(word)}: not an attribute; write {example}=TEXT or {example}:=NUMBER")
        if name in attributes:
            raise UserError(f"{name}: given twice; an event has one value per name")
        attributes[name] = _parse_value(word, name, text) if typed else text
    return attributes


def _parse_value(word: str, name: str, text: str) -> int | float | bool:
    """Parse the `text` after := in `word`."""
    value: object = None
    try:
        value = json.loads(text, parse_float=lambda number: _parse_float(word, number))
    except (ValueError, RecursionError):
        pass  # refused below
    if isinstance(value, float) and not math.isfinite(value):
        raise UserError(
            f"{_shorten(word)}: a number must be finite; give another, or text as {_shorten(name)}={_shorten(text)}"
        )
    if not isinstance(value, int | float):
        raise UserError(
            f"{_shorten(word)}: := takes a number, true or false; for text write {_shorten(name)}={_shorten(text)}"
        )
    return value
