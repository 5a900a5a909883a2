"""`roamcast pub`: publish events through the node of this host and print their ids."""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from codecs import BOM_UTF8
from contextlib import nullcontext, suppress
from typing import TYPE_CHECKING

from roamcast.cli.attributes import Attributes, parse_attributes, parse_line, warn_about_numeric_text
from roamcast.cli.console import OutputError, info, warn
from roamcast.cli.errors import USAGE_ERROR, UserError
from roamcast.cli.hosts import add_node_options, control_of, describe_client_error, run_has_ended
from roamcast.cli.location import LocationArguments, add_location_options, apply_location
from roamcast.errors import RoamcastError

if TYPE_CHECKING:
    from pathlib import Path

    from roamcast.node.client import Client

RETRY_DELAY = 0.5  # s
PIPE_BYTES = 1 << 20  # the most that Linux grants by default
HELP = "publish events through a node"


class Arguments(LocationArguments):
    radius: float | None = None
    max_hops: int | None = None
    synced: bool
    advertise: list[str]
    lines: bool
    reconnect: bool = True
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
        "--max-hops", type=int, metavar="N", help="send the event over at most N radio hops; 1 reaches the neighbors"
    )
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
        help="publish one event per line of standard input, written as attributes, as a JSON object, or as a number "
        "for the attribute `value`; attributes on the command line are added to each event",
    )
    parser.add_argument(
        "--no-reconnect",
        dest="reconnect",
        action="store_false",
        help="with -l, exit if the node is away, instead of waiting",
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
        "the node). With -l, each bad line is reported and skipped, as is a last line that may be cut off, and "
        "the exit code at the end is 2."
    )


def run(args: Arguments) -> int:
    from roamcast.node.client import Client, ClientError

    common = parse_attributes(args.attributes)
    if not common and not args.lines:
        raise UserError("found no attribute; give one, such as kind=temp, or -l to read lines")
    warn_about_numeric_text(args.attributes)
    payload = _read_payload(args)
    control = control_of(args)
    waits = args.lines and args.reconnect  # a sensor may start before its node, and outlasts that node's updates
    if args.lines:
        _check_options(args)
    try:
        with _connect_patiently(control) if waits else Client(control, reconnect=args.reconnect) as client:
            apply_location(client, args)
            _advertise(client, args.advertise)
            if args.lines:
                return _publish_lines(client, common, payload, args)
            _publish(client, common, payload, args)
            return 0
    except ClientError as error:
        raise UserError(describe_client_error(args, error)) from None


def _check_options(args: Arguments) -> None:
    """Refuse options for which the node would refuse every line. Raises UserError."""
    from roamcast.node.filters.location.attributes import destination_attributes
    from roamcast.node.wire.options import EventOptions

    retain = args.retain if args.retain_key is None else args.retain_key
    if args.max_hops is not None and (retain or args.clear):
        raise UserError("max_hops: an event with a hop limit cannot be retained; leave out one of the two")
    try:
        EventOptions(args.lifetime, retain, args.clear).check()
        destination_attributes(args.area, args.radius, args.max_hops)
    except (ValueError, RoamcastError) as error:
        raise UserError(str(error)) from None


def _connect_patiently(control: str | Path | None) -> Client:
    """Wait for the node, and let the lines wait in the pipe. A sensor whose write blocks would miss readings."""
    import fcntl

    from roamcast.node.client import Client

    with suppress(OSError, AttributeError):  # not a pipe, or not Linux
        fcntl.fcntl(sys.stdin, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    try:
        return Client(control, timeout=None)
    except KeyboardInterrupt:
        warn("stopped before the node answered; any lines that waited are dropped")
        raise


def _publish_lines(client: Client, common: Attributes, payload: bytes, args: Arguments) -> int:
    """Publish each good line of standard input, and return the exit code. Raises ClientError."""
    from roamcast.node.client.errors import RefusedError

    skipped = 0
    # Some serial sensors end their lines with CR alone. Latin-1 keeps the bytes, which `parse_line` decodes.
    lines = open(sys.stdin.fileno(), encoding="latin-1", closefd=False)  # noqa: SIM115
    for number, text in enumerate(lines, 1):
        line = text.encode("latin-1")
        if not line.removeprefix(BOM_UTF8).strip():
            continue
        try:
            if number > 1:  # a single value often lacks a line end, as from printf
                _check_line_end(line)
            _publish_patiently(client, parse_line(line, common), payload, args)
        except (UserError, RefusedError) as error:
            skipped += 1
            info(f"line {number}: {error} (skipped, {skipped:,} in all)")
        except OutputError as error:  # the event is published, and later ids are discarded
            warn(error)
        except KeyboardInterrupt:
            warn(f"stopped at line {number}, which may be unpublished; any later lines that waited are dropped")
            raise
    return USAGE_ERROR if skipped else 0


def _check_line_end(line: bytes) -> None:
    """Raise UserError for a last line that may be cut off, as when a sensor with buffered output is killed."""
    # A JSON object that is cut off does not parse.
    if not line.endswith(b"\n") and not line.lstrip().startswith(b"{"):
        text = line[:40].decode(errors="replace")
        raise UserError(f"found {text!r} without a line end, so it may be cut off; end each line with a newline")


def _publish_patiently(client: Client, attributes: Attributes, payload: bytes, args: Arguments) -> None:
    """Publish an event as soon as the node can take it. Raises ClientError."""
    from roamcast.node.client.errors import NotStoredError, OutcomeUnknownError

    while True:
        _wait_for_node(client, args)
        try:
            _publish(client, attributes, payload, args)
            return
        except OutcomeUnknownError as error:
            if not args.reconnect:
                raise
            info(f"{error}; repeating it, so it may arrive twice")
        except NotStoredError as error:
            warn(f"holding lines back: {error}")
            time.sleep(RETRY_DELAY)


def _wait_for_node(client: Client, args: Arguments) -> None:
    """Return once the client is connected. Raises ClientError if the node cannot return."""
    from roamcast.node.client import ClientError

    client.receive(0)  # nothing is subscribed, so this only notices the end of the connection
    if client.connected:
        return
    info("the node went away; waiting for it to return")
    while not client.connected:
        if run_has_ended(args):
            raise ClientError(f"{args.live}: the node went away, because the run has ended")
        client.receive(RETRY_DELAY)
    info("reconnected to the node")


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
        max_hops=args.max_hops,
    )
    recorded = client.unrecorded == before
    print(json.dumps({"event": event, "recorded": recorded}) if args.as_json else event, flush=args.lines)
    if not recorded:
        warn("the event is published, but the node could not record it (is its disk full?)")
    if client.congested:
        warn("the node is congested and may drop events; publish more slowly")
