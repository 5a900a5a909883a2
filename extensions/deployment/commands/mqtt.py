"""`roamcast mqtt`: bridge the node of this host to a local MQTT broker."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from roamcast.cli.bootstrap import extras
from roamcast.cli.console import info
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import NodeArguments, add_node_options, control_of

if TYPE_CHECKING:
    import ssl

HELP = "bridge a node to a local MQTT broker"
DEFAULT_PORT = 1883
TLS_PORT = 8883


class Arguments(NodeArguments):
    topics: list[str]
    inbound: list[str]
    outbound: list[str]
    prefix: str
    open: bool
    broker: tuple[str, int | None, bool]  # host, port, and whether the scheme asks for TLS
    cafile: Path | None
    cert: Path | None
    key: Path | None
    username: str | None
    password_file: Path | None
    catch_up: Path | None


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
        "--open",
        action="store_true",
        help="bridge all topics although the node has no group key, which opens the broker to everyone in radio range",
    )
    parser.add_argument(
        "--prefix",
        type=_prefix,
        default="",
        metavar="SITE/",
        help="in the mesh, put this before each of the broker's topics, and take in only topics that begin with it",
    )
    parser.add_argument(
        "--broker",
        type=_address,
        default="localhost",
        metavar="HOST[:PORT]",
        help=f"the MQTT 5 broker; mqtts://HOST uses TLS, on port {TLS_PORT} (default: localhost:{DEFAULT_PORT})",
    )
    parser.add_argument("--username", metavar="NAME", help="user name at the broker")
    parser.add_argument("--password-file", type=Path, metavar="FILE", help="file that holds this user's password")
    parser.add_argument("--cafile", type=Path, metavar="FILE", help="use TLS, and trust only these CA certificates")
    parser.add_argument("--cert", type=Path, metavar="FILE", help="use TLS, with this client certificate")
    parser.add_argument("--key", type=Path, metavar="FILE", help="the certificate's private key, if it is separate")
    parser.add_argument(
        "--catch-up",
        type=_checkpoint,
        metavar="FILE",
        help="keep the bridge's progress in FILE (default: a file per node and broker in ~/.local/state/roamcast)",
    )
    parser.epilog = (
        "The bridge waits for a broker or node that is not running. Exit codes: 0 ended by Ctrl-C or SIGTERM; 2 the "
        "broker or the node refuses it, the broker has a bridge with other topics, or the node has no key. See "
        "docs/how-to/deploy/mqtt.md."
    )


def run(args: Arguments) -> int:
    extras.require("mqtt")
    import trio

    from roamcast.extensions.deployment.mqtt import bridge
    from roamcast.extensions.deployment.mqtt.connection import BrokerAddress
    from roamcast.node.host.control import paths

    has_topics = bool(args.topics or args.inbound or args.outbound)
    both = args.topics if has_topics else ["#"]
    host, port, secure = args.broker
    tls = _tls_context(args) if secure or args.cafile or args.cert or args.key else None
    address = BrokerAddress(host, port or (TLS_PORT if tls else DEFAULT_PORT), args.username, _read_password(args), tls)
    given = args.catch_up and args.catch_up.absolute()  # `control_of` may change the working directory
    control = control_of(args)
    # The file's name must not depend on which of the default sockets exists at this start.
    socket = control or Path(os.environ.get(paths.VARIABLE) or paths.SYSTEM_SOCKET)
    is_in_run = args.live is not None or "ROAMCAST_RUN_DIR" in os.environ
    checkpoint = given or _default_checkpoint(socket, str(address), is_in_run)
    needs_key = not (has_topics or args.open or is_in_run)  # nobody is in range of an emulation
    outbound = both + args.outbound
    inbound = both + args.inbound
    configured = bridge.Bridge(
        control, checkpoint, address, outbound, inbound, info, prefix=args.prefix, needs_key=needs_key
    )
    trio.run(bridge.run, configured)
    return 0


def _default_checkpoint(control: Path, broker: str, is_in_run: bool) -> Path:
    """Return the file for one pair of a node and a broker, and create its folder. Raises UserError."""
    from hashlib import blake2s

    from roamcast.node.host import xdg_directory

    if is_in_run:  # the next emulation numbers its events from the start again
        folder = control.parent
    else:
        folder = xdg_directory("XDG_STATE_HOME", ".local/state") / "roamcast"
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise UserError(f"{folder}: {error.strerror}; name a writable file with --catch-up") from None
    address = str(broker).replace("127.0.0.1:", "localhost:")
    digest = blake2s(os.fsencode(f"{control.resolve()} {address}"), digest_size=8).hexdigest()
    return folder / f"mqtt-{digest}.db"


def _tls_context(args: Arguments) -> ssl.SSLContext:
    import ssl

    if args.key and not args.cert:
        raise UserError("--key needs --cert")
    try:
        context = ssl.create_default_context(cafile=args.cafile)
    except OSError as error:
        raise UserError(f"{args.cafile}: {error.strerror}; give CA certificates in PEM format") from None
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Python 3.13 would refuse a CA made as in mosquitto-tls(7)
    try:
        if args.cert:
            context.load_cert_chain(args.cert, args.key)
    except OSError as error:
        files = " or ".join(str(path) for path in (args.cert, args.key) if path)
        raise UserError(f"{files}: {error.strerror}; give a certificate and its key in PEM format") from None
    return context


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
    from roamcast.extensions.deployment.mqtt.topics import is_pattern

    if not is_pattern(text):
        raise argparse.ArgumentTypeError(
            f'found "{text}"; + and # must fill a whole level, and # must be last, as in sensors/+/temp or sensors/#'
        )
    return text


def _prefix(text: str) -> str:
    from roamcast.extensions.deployment.mqtt.topics import is_topic

    if not text:
        return text
    if not is_topic(text) or text.startswith("$"):
        raise argparse.ArgumentTypeError(f'found "{text}"; give a name without +, # or a leading $, such as barn/')
    return text.removesuffix("/") + "/"


def _checkpoint(text: str) -> Path:
    if {"+", "#"} & set(text.split("/")):
        raise argparse.ArgumentTypeError(f'found the topic "{text}"; name a file first, as in --catch-up mqtt.db TOPIC')
    return Path(text)


def _address(text: str) -> tuple[str, int | None, bool]:
    secure = text.startswith("mqtts://")
    location = text.removeprefix("mqtts://" if secure else "mqtt://")
    try:
        url = urlsplit(f"//{location}")
        if url.hostname and url.hostname.encode("idna") and url.netloc == location and url.username is None:
            return url.hostname, url.port, secure
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f'found "{text}"; give HOST or HOST:PORT, such as localhost:{DEFAULT_PORT}')
