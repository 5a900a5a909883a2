"""`roamcast mqtt`: bridge the node of this host to a local MQTT broker."""

from __future__ import annotations

import argparse
from pathlib import Path
from urllib.parse import urlsplit

from roamcast.cli.bootstrap import extras
from roamcast.cli.console import info
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import NodeArguments, add_node_options, control_of

HELP = "bridge a node to a local MQTT broker"
DEFAULT_PORT = 1883


class Arguments(NodeArguments):
    topics: list[str]
    inbound: list[str]
    outbound: list[str]
    broker: tuple[str, int]
    username: str | None
    password_file: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node_options(parser)
    parser.add_argument(
        "topics",
        nargs="*",
        type=_pattern,
        metavar="TOPIC",
        help="topics to bridge in both directions, with + and # (default: all, unless --in or --out is given)",
    )
    for option, name, direction in (("--in", "inbound", "from the mesh"), ("--out", "outbound", "to the mesh")):
        description = f"topics to bridge only {direction}; may be repeated"
        parser.add_argument(
            option, dest=name, action="append", default=[], type=_pattern, metavar="TOPIC", help=description
        )
    parser.add_argument(
        "--broker",
        type=_address,
        default="localhost",
        metavar="HOST[:PORT]",
        help=f"the MQTT 5 broker (default: localhost:{DEFAULT_PORT})",
    )
    parser.add_argument("--username", metavar="NAME", help="user name at the broker")
    parser.add_argument("--password-file", type=Path, metavar="FILE", help="file that holds this user's password")
    parser.epilog = (
        "The bridge waits for a broker or node that is not running. Exit codes: 0 ended by Ctrl-C or SIGTERM; 2 the "
        "broker or the node refuses it. See docs/how-to/mqtt.md."
    )


def run(args: Arguments) -> int:
    extras.require("mqtt")
    import trio

    from roamcast.node.mqtt.bridge import Bridge
    from roamcast.node.mqtt.connection import BrokerAddress

    both = args.topics if args.topics or args.inbound or args.outbound else ["#"]
    address = BrokerAddress(*args.broker, args.username, _read_password(args))
    trio.run(Bridge(control_of(args), address, both + args.outbound, both + args.inbound, info).run)
    return 0


def _read_password(args: Arguments) -> str | None:
    if args.password_file is None:
        return None
    if args.username is None:
        raise UserError("--password-file needs --username")
    try:
        return args.password_file.read_text("utf-8", "replace").rstrip("\n")
    except OSError as error:
        raise UserError(f"{args.password_file}: {error.strerror}; give a readable file") from None


def _pattern(text: str) -> str:
    from roamcast.node.mqtt.topics import is_pattern

    if not is_pattern(text):
        raise argparse.ArgumentTypeError(
            f'found "{text}"; + and # must fill a whole level, and # must be last, as in sensors/+/temp or sensors/#'
        )
    return text


def _address(text: str) -> tuple[str, int]:
    location = text.removeprefix("mqtt://")
    try:
        url = urlsplit(f"//{location}")
        if url.hostname and url.hostname.encode("idna") and url.netloc == location and url.username is None:
            return url.hostname, url.port or DEFAULT_PORT
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f'found "{text}"; give HOST or HOST:PORT, such as localhost:{DEFAULT_PORT}')
