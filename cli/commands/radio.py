"""`roamcast radio`: put an 802.11 interface into ad hoc or mesh mode, or restore it.

node/host/network/wifi_setup.py plans the calls of `ip`, `iw` and `sysctl`. This module prints and runs them.
"""

from __future__ import annotations

import argparse
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.node.host.network.wifi_setup import Interface, Network, Step
    from roamcast.node.host.settings import NodeFile

from roamcast.cli.arguments import integer, number

HELP = "put a radio into an ad hoc or mesh network, or restore it"
COMMAND_TIMEOUT = 10.0  # seconds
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
    dry_run: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "action", choices=("up", "down"), help="join the network, or leave it and go back to managed mode"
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
    parser.add_argument("--dry-run", action="store_true", help="print the commands without running them")


def run(args: Arguments) -> int:
    from roamcast.node.host.network.wifi_setup import WirelessError

    try:
        name, network = _resolve_network(args)
        if args.action == "down":
            return _down(args, name)
        if network is None:
            print(f"{args.config}: names no network in [radio]: the interface stays as it is")
            return 0
        return _up(args, name, network)
    except WirelessError as error:
        raise UserError(str(error)) from None


def _resolve_network(args: Arguments) -> tuple[str, Network | None]:
    """Return the interface's name and the network, if the flags or the file give one."""
    from roamcast.node.host.network import wifi_setup

    file = None if args.config is None else _read_config(args.config)
    name = args.interface or (str(file.keys.get("interface", "")) if file else "")
    mode = "ibss" if args.ibss is not None else "mesh" if args.mesh is not None else None
    flags = {
        "channel": args.channel,
        "addresses": tuple(args.address) or None,
        "bssid": args.bssid,
        "country": args.country,
    }
    given: dict[str, Any] = {key: value for key, value in flags.items() if value is not None}
    if args.action == "up" and file is not None and file.network is None and not (mode or given):
        return name, None  # the systemd unit calls this even if no network is configured
    if not name:
        raise UserError("which interface? `iw dev` lists the radios of this host; give its name, such as wlan0")
    if args.action == "down" and (mode or given or args.wait):
        raise UserError("down: found options of a network, which only `radio up` takes; leave them out")
    if file is not None and file.network is not None:  # flags override the file, key by key
        if mode is not None:
            given |= {"mode": mode, "name": getattr(args, mode)}
        network = replace(file.network, **given)
        wifi_setup.check(network)
        return name, network
    if mode is None:
        if args.action == "up":
            raise UserError(
                "which network? give --ibss NAME or --mesh NAME, the same at every node, or --config node.toml"
            )
        return name, None
    if args.channel is None:
        raise UserError("which channel? give --channel, the same at every node, such as 1")
    network = wifi_setup.Network(mode, getattr(args, mode), args.channel, tuple(args.address), args.bssid, args.country)
    wifi_setup.check(network)
    return name, network


def _read_config(path: Path) -> NodeFile:
    from roamcast.node.host import settings

    try:
        return settings.read(path)
    except settings.SettingsError as error:
        raise UserError(str(error)) from None


def _up(args: Arguments, name: str, network: Network) -> int:
    from roamcast.node.config import NodeConfig
    from roamcast.node.host.network import wifi_setup

    interface = _check_interface(args, name)
    country = wifi_setup.country_steps(network)
    _print_steps(country)
    if not args.dry_run:
        _run_steps(country)
    _, radio = _run_command("iw", "phy", f"phy{interface.phy}", "info")
    domain = _run_command("iw", "reg", "get")[1]
    megahertz = wifi_setup.frequency(network, wifi_setup.parse_phy(radio), wifi_setup.parse_country(domain))
    config = NodeConfig() if args.config is None else _read_config(args.config).config
    steps = wifi_setup.up(interface, network, megahertz, config.base_rate)
    _print_steps(steps)
    if args.dry_run:
        return 0
    _run_steps(steps)
    _wait_until_joined(name, network, args.wait or JOIN_TIMEOUT)
    return 0


def _down(args: Arguments, name: str) -> int:
    from roamcast.node.host.network import wifi_setup

    steps = wifi_setup.down(_check_interface(args, name))
    _print_steps(steps)
    if not args.dry_run:
        _run_steps(steps)
        print(
            f"{name} is in managed mode and off; `nmcli device set {name} managed yes` or a restart "
            "gives it back to an access point"
        )
    return 0


def _check_interface(args: Arguments, name: str) -> Interface:
    """Return the interface. Raises UserError or WirelessError if it cannot be configured."""
    from roamcast.node.host.network import wifi_setup

    for program in ("iw", "ip"):
        if shutil.which(program) is None:
            raise UserError(
                f"{program} is not installed here; `apt install {'iw' if program == 'iw' else 'iproute2'}` installs it"
            )
    interfaces = wifi_setup.parse_interfaces(_run_command("iw", "dev")[1])
    interface = wifi_setup.find_interface(interfaces, name, [other for _, other in socket.if_nameindex()])
    conflict = wifi_setup.manager_conflict(interface, interfaces, *_find_managers())
    if conflict is not None and args.action == "up":
        raise UserError(conflict)
    if os.geteuid() != 0 and not args.dry_run:
        raise UserError(
            f"setting up {name} needs root: sudo roamcast radio {args.action} ..., or --dry-run to see the commands"
        )
    return interface


def _find_managers() -> tuple[str, list[list[str]], list[str]]:
    """Return NetworkManager's device list, and the arguments and sockets of running wpa_supplicants."""
    nmcli = _run_command("nmcli", "-t", "-f", "DEVICE,STATE", "device") if shutil.which("nmcli") else (1, "")
    supplicants = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue  # the process has exited
        if words[0].rpartition("/")[2] == "wpa_supplicant":
            supplicants.append(words[1:])
    try:
        sockets = os.listdir("/run/wpa_supplicant")
    except OSError:
        sockets = []
    return nmcli[1] if nmcli[0] == 0 else "", supplicants, sockets


def _print_steps(steps: Sequence[Step]) -> None:
    for step in steps:
        print(f"  {' '.join(step.command):<62} # {step.why}")


def _run_steps(steps: Sequence[Step]) -> None:
    from roamcast.node.host.network import wifi_setup

    for step in steps:
        code, output = _run_command(*step.command)
        if code and step.optional:
            print(f"  ({' '.join(step.command)}: {' '.join(output.split())}; done without)")
        elif code:
            raise UserError(wifi_setup.explain(step, output))


def _wait_until_joined(name: str, network: Network, wait: float) -> None:
    """Wait until the radio is in its network. Raises UserError."""
    from roamcast.node.host.network import wifi_setup

    deadline = time.monotonic() + wait
    while not wifi_setup.is_joined(
        network.mode, *(_run_command("iw", "dev", name, query)[1] for query in ("link", "info"))
    ):
        if time.monotonic() >= deadline:
            raise UserError(
                f"{name} has not joined {network.name} on channel {network.channel} in {wait:g} s; check the kernel "
                "log (`dmesg | tail`); possible causes: another program that scans, a driver without ad hoc mode, a "
                "blocked radio (`rfkill`)"
            )
        time.sleep(0.2)
    addresses = [line.split()[3] for line in _run_command("ip", "-o", "address", "show", "dev", name)[1].splitlines()]
    print(f"{name} is in {network.name} on channel {network.channel}: {', '.join(addresses)}")


def _run_command(*command: str) -> tuple[int, str]:
    """Run a command and return its exit code and output."""
    try:
        result = subprocess.run(
            command,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=COMMAND_TIMEOUT,
            env={**os.environ, "LC_ALL": "C"},
        )
    except FileNotFoundError:
        return 127, f"{command[0]} is not installed"
    except subprocess.TimeoutExpired:
        raise UserError(
            f"`{' '.join(command)}` did not end within {COMMAND_TIMEOUT:g} s; perhaps the driver hangs: "
            "see `dmesg | tail`, or restart the host"
        ) from None
    return result.returncode, result.stdout if result.returncode == 0 else result.stderr + result.stdout
