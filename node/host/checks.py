"""Checks whether a device is ready to run a node, for `roamcast doctor`. They change nothing.

Only the search for a host with the same address needs root, and only if no node is running.
"""

import errno
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

from roamcast.node.host import gpsd
from roamcast.node.host.boot import is_clock_synchronized
from roamcast.node.host.network import probes, problems, wifi_setup
from roamcast.node.host.network.interface import InterfaceState, interface_state
from roamcast.node.host.network.problems import Problem
from roamcast.node.host.network.wifi_setup import Network
from roamcast.node.host.recording.logs import rotated_files
from roamcast.node.host.settings import MEGABYTE

INTERFACES = Path("/sys/class/net")


class Check(NamedTuple):
    """The result of one check. A note does not keep a device from working."""

    name: str
    level: Literal["ok", "note", "problem"]
    found: str
    fix: str = ""


def _check(name: str, passed: object, found: str, fix: str) -> Check:
    return Check(name, "ok", found) if passed else Check(name, "problem", found, fix)


def radios() -> list[str]:
    """Return the names of the 802.11 interfaces."""
    return sorted(path.parent.name for path in INTERFACES.glob("*/phy80211"))


def check_interface(name: str, family: str, network: Network | None, set_up: str) -> Iterator[Check]:
    """Check an interface, its radio and its address. `set_up` is the command that joins `network`."""
    if (state := interface_state(name, family)) is None:
        others = ", ".join(other for _, other in socket.if_nameindex() if other != "lo") or "none"
        fix = f"plug in the radio, or choose another with `interface` or --interface (found: {others})"
        yield Check("interface", "problem", f"{name} does not exist", fix)
        return
    found = f"{name} is {'up' if state.up else 'down'}"
    if name not in radios():
        fix = "choose a radio, or leave [radio] out" if network else f"connect it, and: sudo ip link set {name} up"
        yield _check("interface", state.up and not network, f"{found}, and is not a radio", fix)
        set_up = f"sudo ip address add {'10.77.0.N/24' if family == 'ipv4' else 'fe80::N/64'} dev {name}"
    elif any(path.read_text().strip() != "1" for path in (INTERFACES / name).glob("phy80211/rfkill*/state")):
        yield Check("interface", "problem", f"{name} is blocked", wifi_setup.UNBLOCK)
    else:
        yield _check("interface", state.up, found, set_up)
    if name in radios():
        yield from check_radio(name, network, set_up, _iw)
    yield _check("address", state.address, state.address or f"no {family} address", set_up)


def check_radio(name: str, network: Network | None, set_up: str, iw: Callable[..., str]) -> Iterator[Check]:
    """Check mode, channel, power saving and regulatory domain. `iw(*arguments)` returns that program's output."""
    radio = next((found for found in wifi_setup.parse_interfaces(iw("dev")) if found.name == name), None)
    if radio is None:
        yield Check("mode", "problem", "unknown without the program iw", "sudo apt install iw")
        return
    phy = wifi_setup.parse_phy(iw("phy", f"phy{radio.phy}", "info"))
    country = wifi_setup.parse_country(iw("reg", "get"))

    modes = [wifi_setup.MODES[network.mode]] if network else list(wifi_setup.MODES.values())
    is_right = radio.type in modes and (not network or radio.ssid in ("", network.name))
    found = radio.type + (f' in "{radio.ssid}"' if radio.ssid else "")
    if not is_right:
        found += f", but should be {' or '.join(modes)}" + (f' in "{network.name}"' if network else "")
    yield _check("mode", is_right, found, set_up if phy.modes & set(modes) else "use a radio that has this mode")

    channel = next((channel.number for channel in phy.channels if channel.frequency == radio.frequency), None)
    found = f"{channel} ({radio.frequency} MHz)" if channel else "none"
    fix = set_up
    if network and channel != network.channel:
        found += f", but should be {network.channel}"
        try:
            wifi_setup.frequency(network, phy, country)
        except wifi_setup.WirelessError as error:
            fix = str(error)
    yield _check("channel", channel and (not network or channel == network.channel), found, fix)

    saving = iw("dev", name, "get", "power_save").rpartition(":")[2].strip() or "not supported"
    yield _check("power saving", saving != "on", saving, f"sudo iw dev {name} set power_save off")

    wanted = network.country if network else None
    found = "not set" if country == "00" else country
    fix = f"sudo iw reg set {wanted}" if wanted else "sudo iw reg set COUNTRY, and set `country` in [radio]"
    yield _check("regulatory domain", country == wanted if wanted else country != "00", found, fix)


def check_network(
    names: Sequence[str], family: str, port: int, reported: Sequence[Problem] | None, address: str | None
) -> list[Check]:
    """Check for a firewall, and for addresses that keep hosts apart.

    `reported` has the problems that the running node has found, and is None if no node answers. `address` is the
    one in the node file, if any.
    """
    found = list(reported or ())
    results = []
    for name in names:
        state = interface_state(name, family, address)
        if state is None or not state.up or state.address is None:
            continue
        if reported is None:
            results.append(_check_firewall(name, state, family, port))
        elif not any(problem.name == "firewall" for problem in found):
            results.append(Check("firewall", "ok", f"UDP port {port} is open on {name}"))
        if family == "ipv4" and not any(problem.name == "shared address" for problem in found):
            results += _check_own_address(name, state.address, has_node=reported is not None)
    return [*results, *map(_failed, found)]


def _failed(problem: Problem) -> Check:
    return Check(problem.name, "problem", problem.found, problem.fix)


def _check_firewall(name: str, state: InterfaceState, family: str, port: int) -> Check:
    try:
        is_open = probes.hears_own_broadcast(name, state, family, port)
    except OSError as error:
        if error.errno == errno.EPERM:
            return _failed(problems.firewall(name, port, is_outgoing=True))
        found = f"UDP port {port} on {name} was not checked ({error.strerror})"
        return Check("firewall", "note", found, "if a node is running, see `roamcast status`")
    if not is_open:
        return _failed(problems.firewall(name, port, is_outgoing=False))
    return Check("firewall", "ok", f"UDP port {port} is open on {name}")


def _check_own_address(name: str, address: str, has_node: bool) -> Iterator[Check]:
    try:
        other = probes.other_owner(name, address)
    except OSError:
        if not has_node:
            yield Check("shared address", "note", "not checked", "start the node first, or run this with sudo")
        return
    if other is None:
        yield Check("shared address", "ok", f"no other host in range has {address}")
    else:
        yield _failed(problems.shared_address(address, "this host", f"the host with the MAC address {other}"))


def check_clock() -> Check:
    """Check whether NTP or GPS disciplines the wall clock."""
    now = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
    if is_clock_synchronized():
        return Check("clock", "ok", f"{now}, synchronized")
    fix = "none is needed: `fleet collect` aligns the clocks; to correct the date: sudo date -s 'YYYY-MM-DD hh:mm'"
    return Check("clock", "note", f"{now}, not synchronized", fix)


def check_gpsd(address: str) -> Check:
    """Check that the gpsd at a valid "HOST[:PORT]" hears a receiver. This takes up to a few seconds."""
    endpoint = gpsd.parse_address(address)
    assert endpoint is not None
    try:
        receivers = gpsd.probe(*endpoint)
    except (OSError, ValueError):
        fix = "sudo apt install gpsd; sudo systemctl start gpsd; without a receiver, leave `gpsd` out"
        return Check("gps", "problem", f"no gpsd answers at {address}", fix)
    paths = ", ".join(receivers.paths)
    if not paths:
        return Check("gps", "problem", "gpsd has no receiver", gpsd.NAME_THE_RECEIVER)
    if not receivers.are_heard:
        return Check("gps", "problem", f"gpsd hears nothing from {paths}", f"plug it in, or {gpsd.NAME_THE_RECEIVER}")
    if not receivers.have_fix:
        return Check("gps", "note", f"{paths} has no fix yet", "wait a few minutes under open sky")
    return Check("gps", "ok", f"{paths} has a fix")


def check_disk(records: Path, budget: int) -> Check:
    """Check that the record file can grow to its budget (MB)."""
    folder = next(folder for folder in records.absolute().parents if os.path.exists(folder))
    if os.statvfs(folder).f_flag & os.ST_RDONLY:
        return Check("disk", "problem", f"{folder} is read-only", "check the card with fsck, or replace it")
    free = shutil.disk_usage(folder).free
    used = sum(map(os.path.getsize, [records, *rotated_files(records)])) if os.path.exists(records) else 0
    found = f"{free / MEGABYTE:,.0f} MB free in {folder}, and records may take {budget:,} MB"
    return _check("disk", free + used >= budget * MEGABYTE, found, "free some space, or lower `disk`")


def _iw(*arguments: str) -> str:
    program = shutil.which("iw") or shutil.which("iw", path="/usr/sbin:/sbin")
    return (
        subprocess.run([program, *arguments], capture_output=True, text=True, errors="replace").stdout
        if program
        else ""
    )
