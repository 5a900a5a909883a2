"""Finds the interface of a device that a local interface leads to, by sending probes. Radios first join one cell."""

import io
import os
import socket
import threading
from collections.abc import Callable, Sequence
from contextlib import ExitStack, redirect_stdout, suppress
from dataclasses import replace
from typing import NamedTuple

from roamcast.emulation.linux import port
from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.extensions.deployment.radio import wifi_control
from roamcast.node.config import NodeConfig
from roamcast.node.host.network import nl80211
from roamcast.node.host.network.interface import interface_state
from roamcast.node.host.network.wifi_setup import Network, WirelessError

BROADCAST = b"\xff" * 6
PROBE_INTERVAL = 0.1  # Seconds between probes.
PROBE_TIMEOUT = 3.0  # Seconds in which a probe must arrive over a working link.
ISOLATION_TIME = 0.6  # Seconds in which no probe may arrive from the link of another device.
MERGE_TIMEOUT = 40.0  # Seconds in which two radios must find each other, although each may have created a cell.
CHANNEL = 1  # A cell that the run creates uses this channel, which every country allows.


class DeviceInterface(NamedTuple):
    """A device's end of the link."""

    name: str
    mac: bytes


def connect(connection: Connection, interface: str, undo: ExitStack, notify: Callable[[str], None]) -> DeviceInterface:
    """Return the device's interface that receives both broadcasts and unicasts from the local `interface`.

    If a local radio does not reach the device, both join an ad hoc network. `undo` gets the step that restores the
    local radio. Raises FleetError.
    """
    found = _probe(connection, [interface], BROADCAST, PROBE_TIMEOUT)
    if found is None and port.is_radio(interface):
        found = _share_cell(connection, interface, undo, notify)
    if found is None and not _is_up(interface):
        raise FleetError(f"{interface} is down or has no link; check the cable, and run: ip link set {interface} up")
    if found is None:
        raise FleetError(f"it receives nothing from {interface}; give the interface whose cable leads to the device")
    if _probe(connection, [interface], found.mac, PROBE_TIMEOUT) is None:
        raise FleetError(f"its {found.name} receives only broadcasts from {interface}; check the link between the two")
    return found


def require_own_link(connection: Connection, remote: DeviceInterface, other_interfaces: Sequence[str]) -> None:
    """Raise FleetError if the device's end of the link also hears the local interfaces that lead to other devices."""
    if other_interfaces and _probe(connection, other_interfaces, BROADCAST, ISOLATION_TIME) == remote:
        raise FleetError(
            f"its {remote.name} shares a link with another device, so the two would hear each other at any distance; "
            "connect each device directly to an interface of this machine, without a switch"
        )


def _is_up(interface: str) -> bool:
    state = interface_state(interface, "ipv4")
    return state is not None and state.up


def _probe(
    connection: Connection, interfaces: Sequence[str], destination: bytes, timeout: float
) -> DeviceInterface | None:
    """Send probes through local interfaces until the device receives one, or for `timeout` seconds."""
    token = os.urandom(8).hex()
    done = threading.Event()

    def send() -> None:
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as sock:
            while not done.wait(PROBE_INTERVAL):
                for interface in interfaces:
                    with suppress(OSError):  # the link is down
                        sock.sendto(token.encode(), (interface, agent.PROBE_TYPE, 0, 0, destination))

    sender = threading.Thread(target=send)
    sender.start()
    try:
        reply = connection.call(agent.await_probe, token, timeout)
    finally:
        done.set()
        sender.join()
    return None if reply is None else DeviceInterface(reply[0], bytes.fromhex(reply[1]))


def _share_cell(connection: Connection, radio: str, undo: ExitStack, notify: Callable[[str], None]) -> DeviceInterface:
    """Bring a local radio and the device's into one cell, and return the device's radio. Raises FleetError.

    A Pi ignores a requested BSSID, and may not join a cell with a fixed one (raspberrypi/linux#4429). The device
    therefore goes first, and the local radio follows it, unless the user has put that into a cell.
    """
    users_cell = _current_cell(radio)
    # With a BSSID, Linux creates a cell at once, instead of scanning for one.
    bssid = (b"\x02" + os.urandom(5)).hex(":")
    cell = users_cell or Network("ibss", f"roamcast-{connection.device.id}", CHANNEL, bssid=bssid)
    notify(f"{connection.device.host}: joining the ad hoc network {cell.name} on channel {cell.channel}...")
    devices_bssid = connection.call(agent.join_cell, cell.name, cell.channel, str(cell.bssid))
    if users_cell is None:
        _join_cell(radio, replace(cell, bssid=devices_bssid), undo)
    if found := _probe(connection, [radio], BROADCAST, MERGE_TIMEOUT):
        return found
    message = f"its radio does not hear {radio}; put the two next to each other"
    if users_cell and devices_bssid != users_cell.bssid:
        message += f", or let the device create the cell, after: sudo roamcast radio down {radio}"
    raise FleetError(message)


def _current_cell(radio: str) -> Network | None:
    """Return the ad hoc network of a local radio, if any.

    It includes the BSSID, because a radio that misses the cell in its scans would create a second one of that name.
    """
    if (cell := nl80211.cell(socket.if_nametoindex(radio))) is None:
        return None
    first_frequency = 2407 if cell.frequency < 5000 else 5000
    return Network("ibss", cell.ssid, (cell.frequency - first_frequency) // 5, bssid=cell.bssid)


def _join_cell(radio: str, network: Network, undo: ExitStack) -> None:
    try:
        with redirect_stdout(io.StringIO()):
            wifi_control.up(radio, network, NodeConfig().base_rate)
    except WirelessError as error:
        raise FleetError(f"on this machine, {error}") from None
    undo.callback(_leave_cell, radio)


def _leave_cell(radio: str) -> None:
    with suppress(WirelessError), redirect_stdout(io.StringIO()):  # the radio may have been unplugged
        wifi_control.down(radio, dry_run=False)
