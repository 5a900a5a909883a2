"""`roamcast node`: run the node of a real host in the foreground."""

import argparse
import time
from pathlib import Path
from typing import Any

from roamcast import installed
from roamcast.cli.arguments import numbers
from roamcast.cli.errors import UserError
from roamcast.util.operating_system import require_linux

HELP = "run the node of this host on a real interface"


class Arguments(argparse.Namespace):
    config: Path | None
    id: int | None
    interface: list[str] | None
    bind: str | None
    roam: bool | None
    family: str | None
    broadcast: str | None
    port: int | None
    control: Path | None
    records: Path | None
    journal: Path | None
    keys: Path | None
    signing_key: Path | None
    roster: Path | None
    schedule: Path | None
    disk: int | None
    state: Path | None
    began: float | None
    position: list[float] | None
    gpsd: str | None
    origin: list[float] | None
    unit: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--config",
        type=Path,
        metavar="FILE",
        help="read these options from FILE (node.toml), and the network settings, which must match on all nodes, "
        "from its [node] table; flags override the file",
    )
    parser.add_argument("--id", type=int, help="id of this node, unique in the network")
    binding = parser.add_mutually_exclusive_group()
    binding.add_argument(
        "--interface",
        metavar="NAME",
        action="append",
        help="radio interface; the node uses its addresses; repeat it for a gateway",
    )
    binding.add_argument("--bind", metavar="ADDRESS", help="select the interface by its IPv4 address instead")
    parser.add_argument(
        "--roam", action="store_true", default=None, help="be a roaming client, which attaches to a broker in range"
    )
    parser.add_argument("--family", choices=("ipv4", "ipv6"), help="address family (default: ipv4)")
    parser.add_argument("--broadcast", metavar="ADDRESS", help="broadcast address (default: 255.255.255.255)")
    parser.add_argument("--port", type=int, help="UDP port (default: 4710)")
    parser.add_argument(
        "--control",
        type=Path,
        metavar="PATH",
        help="serve local programs at this socket (default: where pub, sub, status and `Client()` look for it)",
    )
    parser.add_argument(
        "--keys", type=Path, metavar="FILE", help="group keys, from `roamcast key new`; SIGHUP reads the file again"
    )
    parser.add_argument(
        "--signing-key", type=Path, metavar="FILE", help="for signed events: this node's key, from `roamcast key sign`"
    )
    parser.add_argument(
        "--roster", type=Path, metavar="FILE", help="for signed events: all public keys; SIGHUP reads both files again"
    )
    parser.add_argument("--records", type=Path, metavar="FILE", help="append the node's records to FILE, as JSON Lines")
    parser.add_argument(
        "--journal", type=Path, metavar="FILE", help="append the node's inputs to FILE, for roamcast journal"
    )
    parser.add_argument(
        "--disk",
        type=int,
        metavar="MB",
        help="limit records and journal to MB in total; the oldest data is removed first (default: 1000)",
    )
    parser.add_argument(
        "--state",
        type=Path,
        metavar="FILE",
        help="keep the node's state in FILE (default: node-ID.json in /var/lib/roamcast or ~/.local/state)",
    )
    parser.add_argument(
        "--began", type=float, metavar="UNIXTIME", help="Unix time from which record timestamps count (default: now)"
    )
    parser.add_argument("--position", type=numbers, metavar="X,Y", help="position in meters, for a node without GPS")
    parser.add_argument("--gpsd", metavar="HOST[:PORT]", help="take the position from this gpsd, such as localhost")
    parser.add_argument(
        "--origin", type=numbers, metavar="LAT,LON", help="the point x = y = 0, needed for areas with --gpsd"
    )
    parser.add_argument(
        "--schedule",
        type=Path,
        metavar="FILE",
        help="desk replay: hear only the nodes that this contact schedule allows",
    )
    parser.add_argument("--unit", action="store_true", help="print a systemd unit for this --config and start nothing")


def run(args: Arguments) -> int:
    if args.unit:
        _print_unit(args)
        return 0
    require_linux("a node")
    from roamcast.node.host import daemon, startup

    daemon.run(startup.load_settings(args.config, _overrides(args)))
    return 0


def _given_flags(args: Arguments) -> dict[str, Any]:
    """Return the values of the flags that override the file."""
    names = [name for name in Arguments.__annotations__ if name not in ("config", "unit")]
    return {name: getattr(args, name) for name in names if getattr(args, name) is not None}


def _overrides(args: Arguments) -> dict[str, Any]:
    """Validate the flags, and return them under their names in `NodeFile.keys`."""
    from roamcast.node.host.settings import split_interfaces, value_error
    from roamcast.node.schema.record_values import MAX_UPTIME

    flags = {("address" if name == "bind" else name): value for name, value in _given_flags(args).items()}
    if args.interface:
        flags |= split_interfaces(args.interface, "--interface")
    if problem := value_error({key: value for key, value in flags.items() if not isinstance(value, Path)}):
        key, found, expected = problem
        raise UserError(f"--{'bind' if key == 'address' else key} {found}: expected {expected}")
    if args.began is not None and not abs(time.time() - args.began) <= MAX_UPTIME:
        raise UserError(f"--began {args.began:g}: expected a Unix time within three years of now")
    return {("node" if key == "id" else key): value for key, value in flags.items()}


def _print_unit(args: Arguments) -> None:
    for name in _given_flags(args):
        raise UserError(
            f"--{name.replace('_', '-')}: found together with --unit, whose node reads only its file; leave it out"
        )
    if args.config is None:
        raise UserError(
            "--unit: a unit needs the node's file; give it, as in roamcast node --config /etc/roamcast/node.toml --unit"
        )
    installed.require("deployment.unit", "--unit").print_unit(args.config)
