"""The hosts of a run directory by id or name, and the control sockets of a run that goes on."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.console import info

if TYPE_CHECKING:
    from roamcast.topologies.hosts import Naming


# where a node of this host is, unless said otherwise
VARIABLE, DEFAULT = "ROAMCAST_CONTROL", "/run/roamcast/control.sock"
LONGEST_PATH = 107  # bytes, of a socket


def host_of(run: Path, text: str) -> int:
    """The id of the host of a run directory that the text means, by name or id. Raises UserError.

    Where names are numbers that are not their ids, a person is told which host it is.
    """
    from roamcast.cli.errors import UserError
    from roamcast.topologies.hosts import NoHost

    naming = _naming(run)
    if naming is None:
        raise UserError(f"{run}: not a run directory; give the one that `roamcast run` made")
    try:
        host = naming.host(text)
    except NoHost as error:
        raise UserError(f"{run}: found {error}") from None
    if not 0 <= host < naming.count:
        raise UserError(f"{text}: no host of {run}; there are {naming.count}, ids 0 to {naming.count - 1}")
    if naming.twofold:
        info(f"{text} is {naming.who(host)}: names take precedence over ids")
    return host


def whose(file: Path) -> str:
    """A sentence on whose file of a run directory this is (captures/1.pcap), where its number is not the host's name;
    else nothing."""
    place = Path(os.path.abspath(file))
    naming = _naming(place.parent.parent) if place.parent.name in ("captures", "journals") else None
    if naming is None or not naming.muddled:
        return ""
    from roamcast.analysis.frames.capture import name_of  # a host that has the node alone has no runs, and lacks this

    number = name_of(place) if place.parent.name == "captures" else place.name.partition(".journal")[0]
    if not number.isdecimal() or int(number) >= naming.count:
        return ""
    return f"{file}: files are named by id: this one belongs to {naming.who(int(number))}"


def _naming(run: Path) -> Naming | None:
    """How the hosts of a run directory are named; None for what is no run directory."""
    import tomllib

    try:
        hosts = tomllib.loads((run / "scenario.toml").read_text(encoding="utf-8"))["hosts"]
    except (OSError, ValueError, KeyError, RecursionError):
        return None
    from roamcast.topologies.defaults import naming_of  # a host that has the node alone has no runs, and lacks this

    naming = naming_of(hosts if isinstance(hosts, dict) else {})
    return naming if naming.count else None


class AtNode(argparse.Namespace):
    """Which node is meant."""

    control: Path | None
    live: Path | None
    host: str | None


def add_node(parser: argparse.ArgumentParser) -> None:
    """Options that say which node is meant: --control PATH, --run RUN --host HOST, or neither for this host's own."""
    where = parser.add_mutually_exclusive_group()
    where.add_argument(
        "--control",
        type=Path,
        metavar="PATH",
        help=f"control socket of the node (default: ${VARIABLE}, or else {DEFAULT})",
    )
    where.add_argument(
        "--run",
        type=Path,
        metavar="RUN",
        dest="live",
        help="directory of a live run; use with --host instead of --control",
    )
    parser.add_argument("--host", metavar="HOST", help="host of that run, by id or name")


def unreachable(args: AtNode, error: Exception) -> str:
    """What a client's error says, and where the socket's name came from if nobody gave it."""
    if args.control is not None or args.live is not None or "no node listens here" not in str(error):
        return str(error)
    return f"{error}; or give --control, or set {VARIABLE}"


def control_of(args: AtNode) -> Path:
    """The control socket of the node that is meant. Raises UserError.

    A socket's path is short, and a run directory's may be long, so the process moves there.
    """
    from roamcast.cli.errors import UserError

    if args.control is not None:
        if args.host is not None:
            raise UserError("--host goes with --run; --control names the node by itself")
        return args.control
    if args.live is None:
        if args.host is not None:
            raise UserError("--host goes with --run, the directory of a live run")
        control = Path(os.environ.get(VARIABLE) or DEFAULT)
        if len(bytes(control)) > LONGEST_PATH and os.access(control.parent, os.X_OK) and control.parent.is_dir():
            os.chdir(control.parent)
            return Path(control.name)
        return control
    from roamcast.emulation.guest import session  # a host that has the node alone lacks these
    from roamcast.emulation.realtime.live import LiveRun, NotLive, control_socket

    if args.host is None:
        raise UserError("--run needs --host, the host's id or name")
    try:
        if guest := session.connect(args.live):
            guest.close()
        else:
            LiveRun(args.live)
    except NotLive as error:
        raise UserError(str(error)) from None
    control = control_socket(host_of(args.live, args.host))
    os.chdir(args.live)
    return control
