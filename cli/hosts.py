"""Resolve host names in a run directory, and find a node's control socket."""

from __future__ import annotations

import argparse
import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.console import info
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.topologies.scenario.hosts import Naming

CONTROL_VARIABLE = "ROAMCAST_CONTROL_SOCKET"


def host_of(run: Path, text: str) -> int:
    """Return the id of the run's host with this name or id. Raises UserError."""
    from roamcast.topologies.scenario.hosts import HostError

    naming = _read_naming(run)
    if naming is None:
        raise UserError(f"{run}: not a run directory; give the one that `roamcast run` made")
    try:
        host = naming.host(text)
    except HostError as error:
        raise UserError(f"{run}: found {error}") from None
    if not 0 <= host < naming.count:
        raise UserError(f"{text}: no host of {run}; there are {naming.count}, ids 0 to {naming.count - 1}")
    if naming.has_numeric_names:
        info(f"{text} is {naming.describe(host)}: names take precedence over ids")
    return host


def describe_owner(file: Path) -> str:
    """Name the host of a file such as captures/1.pcap if host names could be mistaken for ids; otherwise return ""."""
    path = Path(os.path.abspath(file))
    naming = _read_naming(path.parent.parent) if path.parent.name in ("captures", "journals") else None
    if naming is None or not naming.is_ambiguous:
        return ""
    from roamcast.analysis.captures.files import capture_name  # not in a node-only install

    number = capture_name(path.name) if path.parent.name == "captures" else path.name.partition(".journal")[0]
    if not number.isdecimal() or int(number) >= naming.count:
        return ""
    return f"{file}: files are named by id: this one belongs to {naming.describe(int(number))}"


def _read_naming(run: Path) -> Naming | None:
    """Return the run's host names, or None if `run` is not a run directory."""
    from roamcast import toml_file

    try:
        hosts = toml_file.read(run / "scenario.toml")["hosts"]
    except (OSError, ValueError, KeyError):
        return None
    from roamcast.topologies.scenario.host_references import naming_of  # not in a node-only install

    naming = naming_of(hosts if isinstance(hosts, dict) else {})
    return naming if naming.count else None


class NodeArguments(argparse.Namespace):
    """The options that select a node."""

    control: Path | None
    live: Path | None
    host: str | None


def add_node_options(parser: argparse.ArgumentParser) -> None:
    """Add --control, --run and --host. Without them, the local node is used."""
    group = parser.add_mutually_exclusive_group()
    group.add_argument(
        "--control",
        type=Path,
        metavar="PATH",
        help=f"control socket of the node (default: ${CONTROL_VARIABLE}, or else that of this host's node)",
    )
    group.add_argument(
        "--run",
        type=Path,
        metavar="RUN",
        dest="live",
        help="directory of a live run; use with --host instead of --control",
    )
    parser.add_argument("--host", metavar="HOST", help="host of that run, by id or name")


def describe_client_error(args: NodeArguments, error: Exception) -> str:
    """Return the error's message, with a hint if the default socket was tried."""
    if args.control is not None or args.live is not None or "no node listens here" not in str(error):
        return str(error)
    return f"{error} with --control or {CONTROL_VARIABLE}"


def check_node_version(status: Mapping[str, Any]) -> None:
    """Raise UserError if a node's status is that of another release, which has other keys."""
    from roamcast.node import __version__

    if status["version"] != __version__:
        raise UserError(
            f"node {status['node']} runs version {status['version']}, and this command is of version {__version__}; "
            "after an upgrade, restart the node"
        )


def control_of(args: NodeArguments) -> Path | None:
    """Return the selected node's control socket, or None for the default. Raises UserError.

    May change the working directory, because the path of a Unix socket is limited in length.
    """

    if args.control is not None:
        if args.host is not None:
            raise UserError("--host goes with --run; --control names the node by itself")
        return args.control
    if args.live is None:
        if args.host is not None:
            raise UserError("--host goes with --run, the directory of a live run")
        return None
    from roamcast.emulation.realtime.live import control_socket  # not in a node-only install

    if args.host is None:
        raise UserError("--run needs --host, the host's id or name")
    if problem := _why_not_live(args.live):
        raise UserError(problem)
    control = control_socket(host_of(args.live, args.host))
    os.chdir(args.live)
    return control


def run_has_ended(args: NodeArguments) -> bool:
    """Return whether --run was given and that run is over. `control_of` must have entered its directory."""
    return args.live is not None and _why_not_live(Path()) is not None


def _why_not_live(run: Path) -> str | None:
    from roamcast.emulation.guest import session
    from roamcast.emulation.realtime.live import LiveRun, NotLive

    try:
        if guest := session.connect(run):
            guest.close()
        else:
            LiveRun(run)
    except NotLive as error:
        return str(error)
    return None
