"""Put a radio into its network, or restore it: print and run the commands that `wifi_steps` plans."""

import os
import shutil
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from roamcast.extensions.deployment.radio import network_manager, wifi_steps
from roamcast.extensions.deployment.radio.wifi_steps import Step
from roamcast.node.host.network import nl80211, wifi_setup
from roamcast.node.host.network.wifi_setup import Interface, Network, WirelessError

COMMAND_TIMEOUT = 10.0  # seconds
JOIN_TIMEOUT = 20.0  # seconds


def up(
    name: str,
    network: Network,
    base_rate: float,
    *,
    wait: float = JOIN_TIMEOUT,
    take: bool = False,
    dry_run: bool = False,
) -> None:
    """Join a network within `wait` seconds, and broadcast at `base_rate` (bit/s). Raises WirelessError.

    A radio that NetworkManager holds may carry the user's login, so it is refused unless `take` is set.
    """
    interface = _find_interface(name, must_be_free=not take)
    _require_root(name, "up", dry_run)
    country = wifi_steps.country_steps(network)
    _print_steps(country)
    if not dry_run:
        _run_steps(country)
    _, radio = _run_command("iw", "phy", f"phy{interface.phy}", "info")
    domain = _run_command("iw", "reg", "get")[1]
    megahertz = wifi_setup.frequency(network, wifi_setup.parse_phy(radio), wifi_setup.parse_country(domain))
    if take and not dry_run:  # only now, so that a wrong channel does not cut the host off
        network_manager.take(name)
        interface = _find_interface(name, must_be_free=True)  # NetworkManager scans under a random MAC address
    steps = wifi_steps.up(interface, network, megahertz, base_rate)
    _print_steps(steps)
    if dry_run:
        return
    _run_steps(steps)
    _wait_until_joined(name, network, wait)


def down(name: str, *, give_back: bool = False, dry_run: bool) -> None:
    """Leave the network, and return the interface to managed mode. `give_back` undoes `take`. Raises WirelessError."""
    steps = wifi_steps.down(_find_interface(name, must_be_free=False))
    _require_root(name, "down", dry_run)
    _print_steps(steps)
    if dry_run:
        return
    try:
        _run_steps(steps)
    finally:
        if give_back:  # even after a failure, because NetworkManager resets the radio too
            network_manager.give_back(name)
    if give_back:
        print(f"{name} is in managed mode, and NetworkManager may use it again")
    else:
        print(f"{name} is in managed mode and off; --give-back or a restart gives it back to NetworkManager")


def leave_cell(name: str) -> None:
    """Leave the ad hoc cell, if any. The interface stays up, and can scan. Raises WirelessError if the driver hangs."""
    _run_command("iw", "dev", name, "ibss", "leave")


def scan(name: str, megahertz: int | None = None) -> list[nl80211.Bss]:
    """Return the networks in range, or nothing if the scan fails. A scan of a single frequency only listens."""
    options = ("freq", str(megahertz), "flush", "passive") if megahertz else ("flush",)
    try:
        code, _ = _run_command("iw", "dev", name, "scan", *options)
        return [] if code else nl80211.scan_results(socket.if_nametoindex(name))
    except (OSError, WirelessError):
        return []


def _find_interface(name: str, *, must_be_free: bool) -> Interface:
    """Return the interface. Raises WirelessError if it cannot be configured."""
    for program in ("iw", "ip"):
        if shutil.which(program) is None:
            raise WirelessError(
                f"{program} is not installed here; `apt install {'iw' if program == 'iw' else 'iproute2'}` installs it"
            )
    interfaces = wifi_setup.parse_interfaces(_run_command("iw", "dev")[1])
    interface = wifi_setup.find_interface(interfaces, name, [other for _, other in socket.if_nameindex()])
    if must_be_free and (conflict := wifi_steps.manager_conflict(interface, interfaces, *_find_managers())):
        raise WirelessError(conflict)
    return interface


def _require_root(name: str, action: str, dry_run: bool) -> None:
    if os.geteuid() != 0 and not dry_run:
        raise WirelessError(
            f"setting up {name} needs root: sudo roamcast radio {action} ..., or `dry_run=True` to see the commands"
        )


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
    for step in steps:
        code, output = _run_command(*step.command)
        if code and step.optional:
            print(f"  ({' '.join(step.command)}: {' '.join(output.split())}; done without)")
        elif code:
            raise WirelessError(wifi_steps.explain(step, output))


def _wait_until_joined(name: str, network: Network, wait: float) -> None:
    """Wait until the radio is in its network. Raises WirelessError."""
    deadline = time.monotonic() + wait
    while not wifi_setup.is_joined(
        network.mode, *(_run_command("iw", "dev", name, query)[1] for query in ("link", "info"))
    ):
        if time.monotonic() >= deadline:
            raise WirelessError(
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
        raise WirelessError(
            f"`{' '.join(command)}` did not end within {COMMAND_TIMEOUT:g} s; perhaps the driver hangs: "
            "see `dmesg | tail`, or restart the host"
        ) from None
    return result.returncode, result.stdout if result.returncode == 0 else result.stderr + result.stdout
