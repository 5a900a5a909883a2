"""`roamcast pub`: publish events through the node of this host and print their ids."""

from __future__ import annotations

import argparse
import json
import math
import os
import shlex
import sys
from collections.abc import Iterator
from contextlib import nullcontext
from typing import TYPE_CHECKING, TextIO

from roamcast.cli.console import warn
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import add_node_options, control_of, describe_client_error
from roamcast.cli.location import LocationArguments, add_location_options, apply_location

if TYPE_CHECKING:
    from roamcast.node.client import Client

MAX_QUOTED = 60  # characters of input in an error message
HELP = "publish events through a node"

Attributes = dict[str, object]


class Arguments(LocationArguments):
    radius: float | None = None
    synced: bool
    advertise: list[str]
    lines: bool
    as_json: bool
    retain: bool
    retain_key: str | None
    clear: bool
    lifetime: float | None
    file: str | None
    message: str | None
    attributes: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node_options(parser)
    payload = parser.add_mutually_exclusive_group()
    payload.add_argument("-m", "--message", metavar="TEXT", help="send this text as the payload")
    payload.add_argument("-f", "--file", metavar="FILE", help="send this file of up to 256 kB as the payload")
    payload.add_argument(
        "-s", "--stdin", dest="file", action="store_const", const="-", help="send standard input as the payload"
    )
    parser.add_argument(
        "-r",
        "--retain",
        action="store_true",
        help="keep the event for later subscribers, as the last value of its `topic`, or else of this node's `kind`",
    )
    parser.add_argument("--retain-key", metavar="KEY", help="like -r, but as the last value of KEY")
    parser.add_argument("--clear", action="store_true", help="delete the retained value that this event would replace")
    parser.add_argument("--lifetime", type=float, metavar="S", help="nodes store the event for at most S seconds")
    add_location_options(parser, "deliver only to subscribers in this rectangle")
    parser.add_argument("--radius", type=float, metavar="M", help="deliver only to subscribers within M meters")
    parser.add_argument(
        "--advertise",
        action="append",
        default=[],
        metavar="FILTER",
        help="advertise this filter first, and refuse events outside it; may be repeated; required if the node has "
        'advertisements = "on"',
    )
    parser.add_argument(
        "--no-sync",
        dest="synced",
        action="store_false",
        help="do not wait until each event is on disk; faster with -l, but a crash can lose the last events",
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
        metavar="NAME=TEXT | NAME:=JSON | OBJECT",
        help='attributes of the event: kind=temp value:=31 open:=false note="two words", or a JSON object',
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
    _warn_about_numeric_text(args.attributes)
    payload = _read_payload(args)
    try:
        with Client(control_of(args)) as client:
            apply_location(client, args)
            _advertise(client, args.advertise)
            warned = False
            events = read_events(common, sys.stdin) if args.lines else [common]
            for attributes in events:
                _publish(client, attributes, payload, args)
                if client.congested and not warned:
                    warn("the node is congested and may drop events; publish more slowly")
                    warned = True
    except ClientError as error:
        raise UserError(describe_client_error(args, error)) from None
    return 0


def _read_payload(args: Arguments) -> bytes:
    from roamcast.node.host.control.protocol import MAX_PAYLOAD

    if args.file is None:
        return os.fsencode(args.message or "")
    if args.file == "-" and args.lines:
        raise UserError("-l and the payload cannot both use standard input; give the payload with -m or -f FILE")
    source = "standard input" if args.file == "-" else args.file
    try:
        with nullcontext(sys.stdin.buffer) if args.file == "-" else open(args.file, "rb") as file:
            payload = file.read(MAX_PAYLOAD + 1)
    except OSError as error:
        raise UserError(f"{source}: {error.strerror}; give a readable file") from None
    if len(payload) > MAX_PAYLOAD:
        raise UserError(f"{source}: found more than {MAX_PAYLOAD:,} bytes, the limit of a payload; split it")
    return payload


def _advertise(client: Client, filters: list[str]) -> None:
    routed = [client.advertise(text) for text in filters]
    if not all(routed):
        warn('the node has advertisements = "off", so --advertise only checks the events')


def _publish(client: Client, attributes: Attributes, payload: bytes, args: Arguments) -> None:
    before = client.unrecorded
    retain = args.retain if args.retain_key is None else args.retain_key
    event = client.publish(
        attributes,
        payload,
        args.synced,
        retain=retain,
        clear=args.clear,
        lifetime=args.lifetime,
        area=args.area,
        radius=args.radius,
    )
    recorded = client.unrecorded == before
    print(json.dumps({"event": event, "recorded": recorded}) if args.as_json else event, flush=args.lines)
    if not recorded:
        warn("the event is published, but the node could not record it (is its disk full?)")


def read_events(common: Attributes, lines: TextIO) -> Iterator[Attributes]:
    """Yield one event per nonblank line, with the `common` attributes added. Raises UserError with the line number."""
    from roamcast.node.filters import FilterError, check_attributes
    from roamcast.node.filters.nested import flatten
    from roamcast.node.host.control.protocol import ProtocolError, decode_attributes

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
                check_attributes(flatten(decode_attributes(common | attributes)))
            except (UserError, FilterError, ProtocolError) as error:
                raise UserError(f"line {number}: {error}; the lines before it are published") from None
            yield common | attributes
    except UnicodeDecodeError:
        raise UserError("standard input: found a line that is not UTF-8; give text") from None


def _parse_words(line: str) -> Attributes:
    try:
        attributes = parse_attributes(words := shlex.split(line))
    except ValueError as error:
        raise UserError(f"{_shorten(line.strip())}: {str(error).lower()}; close the quotes") from None
    _warn_about_numeric_text(words)
    return attributes


def _warn_about_numeric_text(words: list[str]) -> None:
    for name, _, value in (word.partition("=") for word in words):
        if not name.endswith(":") and _is_number_or_bool(value):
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
    """Parse words of the forms `name=text`, `name:=JSON` and `{JSON object}`. Raises UserError."""
    attributes: Attributes = {}
    for word in words:
        new = _parse_json(word) if word.lstrip().startswith("{") else _parse_assignment(word)
        if duplicates := attributes.keys() & new.keys():
            raise UserError(f"{min(duplicates)}: given twice; an event has one value per name")
        attributes |= new
    return attributes


def _parse_assignment(word: str) -> Attributes:
    name, equals, text = word.partition("=")
    typed = name.endswith(":")
    name = name.removesuffix(":")
    if not equals or not name:
        example = _shorten(word.strip("=:") if not name else word) or "name"
        raise UserError(f"{_shorten(word)}: not an attribute; write {example}=TEXT or {example}:=NUMBER")
    return {name: _parse_value(word, name, text) if typed else text}


def _parse_value(word: str, name: str, text: str) -> object:
    """Parse the `text` after := in `word`."""
    from roamcast.node.schema.strict_parsing import unique_keys

    as_text = f"{_shorten(name)}={_shorten(text)}"
    try:
        value = json.loads(text, parse_float=lambda number: _parse_float(word, number), object_pairs_hook=unique_keys)
    except (ValueError, RecursionError):
        raise UserError(
            f"{_shorten(word)}: := takes a number, true, false or other JSON; for text write {as_text}"
        ) from None
    if isinstance(value, float) and not math.isfinite(value):
        raise UserError(f"{_shorten(word)}: a number must be finite; give another, or text as {as_text}")
    return value
