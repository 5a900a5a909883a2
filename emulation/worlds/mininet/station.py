"""Preparing a Mininet-WiFi station to act as a host."""

import os
import socket
from contextlib import suppress

from roamcast.emulation import addresses
from roamcast.emulation.linux import netlink
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.hwsim.radio import JOIN_TIMEOUT, NotJoined, await_carrier
from roamcast.emulation.worlds.mininet import interface_captures


def make(plan: Plan, host: int) -> int:
    """Enter the station, and wait until it has joined its network. Raises NotJoined, SnifferError and OSError.

    Returns the descriptor of a capture ring in a script's network. Otherwise the descriptor carries nothing, because
    all radios share one socket.
    """
    assert plan.network is not None  # made by network.begin
    namespace = plan.network.stations[host]
    os.setns(namespace, os.CLONE_NEWNET)
    interface = plan.interface(host)
    if host in plan.interfaces:
        with suppress(NotJoined):  # it may reach an access point later
            for name in [*interface.radios, interface.name]:
                await_carrier(name, JOIN_TIMEOUT)
        return interface_captures.open_interface(interface.name)
    await_carrier(interface.name, JOIN_TIMEOUT)
    address(plan, host)
    return namespace


def address(plan: Plan, host: int) -> None:
    """Assign the host's IP addresses. The MAC address must not change after the radio has joined."""
    index = socket.if_nametoindex(addresses.INTERFACE)
    neighbors = netlink.permanent_neighbors(plan.hosts, index) if plan.neighbors else b""
    netlink.set_up(host, neighbors, index, ethernet=False)
