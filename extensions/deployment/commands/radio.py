"""`roamcast radio`: put an 802.11 interface into ad hoc or mesh mode, or restore it."""

from __future__ import annotations

import argparse
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.arguments import integer, number
from roamcast.cli.errors import UserError
from roamcast.util.operating_system import require_linux

if TYPE_CHECKING:
    from roamcast.node.host.network.wifi_setup import Network
    from roamcast.node.host.settings import NodeFile


HELP = "put a radio into an ad hoc or mesh network, or restore it"
JOIN_TIMEOUT = 20.0  # seconds


class Arguments(argparse.Namespace):
    action: str
    interface: str | None
    ibss: str | None
    mesh: str | None
    channel: int | None
    address: list[str]
    bssid: str | None
    country: str | None
    config: Path | None
    wait: float | None
    take: bool
    give_back: bool
    dry_run: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "action",
        choices=("up", "watch", "down"),
        help="join the network; keep rejoining it and merging split cells; or go back to managed mode",
    )
    parser.add_argument("interface", nargs="?", help="radio interface, such as wlan0 (default: the one in --config)")
    network = parser.add_mutually_exclusive_group()
    network.add_argument("--ibss", metavar="NAME", help="join or start this ad hoc network")
    network.add_argument("--mesh", metavar="NAME", help="join or start this 802.11s mesh; the mesh does not forward")
    parser.add_argument(
        "--channel", type=integer(1, 233, "a channel"), help="channel, the same at every node, such as 1"
    )
    parser.add_argument(
        "--address",
        metavar="ADDRESS/LENGTH",
        action="append",
        default=[],
        help="give the interface this IPv4 or IPv6 address; without an IPv4 address it gets a link-local one",
    )
    parser.add_argument(
        "--bssid", help="BSSID of the ad hoc cell; Raspberry Pi radios ignore it (default: the cell's own)"
    )
    parser.add_argument("--country", help="set this regulatory domain first, such as DE")
    parser.add_argument(
        "--config", type=Path, metavar="FILE", help="read these options from the [radio] table in FILE (node.toml)"
    )
    parser.add_argument(
        "--wait",
        type=number(0.1, 3600, "seconds"),
        metavar="S",
        help=f"give the radio S seconds to join (default: {JOIN_TIMEOUT:g})",
    )
    parser.add_argument(
        "--take",
        action="store_true",
        help="unblock the radio and take it from NetworkManager until the next boot; this ends a login over it",
    )
    parser.add_argument("--give-back", action="store_true", help="for `down`: return the radio to NetworkManager")
    parser.add_argument("--dry-run", action="store_true", help="print the commands without running them")


def run(args: Arguments) -> int:
    require_linux("setting up a radio")
    from roamcast.extensions.deployment.radio import wifi_control, wifi_watchdog
    from roamcast.node.config import NodeConfig
    from roamcast.node.host import settings

    file = None if args.config is None else settings.read(args.config)
    name, network = _resolve_network(args, file)
    if args.action == "down":
        wifi_control.down(name, give_back=args.give_back, dry_run=args.dry_run)
    elif network is None:
        print(f"{args.config}: names no network in [radio]: the interface stays as it is")
    else:
        config = file.config if file else NodeConfig()
        if args.action == "watch" and not args.dry_run:
            wifi_watchdog.Watchdog(name, network, config.base_rate, args.take).run()
        wait = args.wait or JOIN_TIMEOUT
        wifi_control.up(name, network, config.base_rate, wait=wait, take=args.take, dry_run=args.dry_run)
    return 0


def _resolve_network(args: Arguments, file: NodeFile | None) -> tuple[str, Network | None]:
    """Return the interface's name and the network, if the flags or the file give one."""
    from roamcast.node.host.network import wifi_setup

    name = args.interface or (str(file.keys.get("interface", "")) if file else "")
    mode = "ibss" if args.ibss is not None else "mesh" if args.mesh is not None else None
    flags = {
        "channel": args.channel,
        "addresses": tuple(args.address) or None,
        "bssid": args.bssid,
        "country": args.country,
    }
    given: dict[str, Any] = {key: value for key, value in flags.items() if value is not None}
    if args.action != "down" and args.give_back:
        raise UserError(f"{args.action}: found --give-back, which only `radio down` takes; leave it out")
    if args.action != "down" and file is not None and file.network is None and not (mode or given):
        return name, None  # the systemd unit calls this even if no network is configured
    if not name:
        raise UserError("which interface? `iw dev` lists the radios of this host; give its name, such as wlan0")
    if args.action == "down" and (mode or given or args.wait or args.take):
        raise UserError("down: found options of a network, which only `radio up` takes; leave them out")
    if file is not None and file.network is not None:  # flags override the file, key by key
        if mode is not None:
            given |= {"mode": mode, "name": getattr(args, mode)}
        network = replace(file.network, **given)
        wifi_setup.check(network)
        return name, network
    if mode is None:
        if args.action != "down":
            raise UserError(
                "which network? give --ibss NAME or --mesh NAME, the same at every node, or --config node.toml"
            )
        return name, None
    if args.channel is None:
        raise UserError("which channel? give --channel, the same at every node, such as 1")
    network = wifi_setup.Network(mode, getattr(args, mode), args.channel, tuple(args.address), args.bssid, args.country)
    wifi_setup.check(network)
    return name, network
