"""Preparing a Mininet-WiFi station to act as a host."""

import os
import socket

from roamcast.emulation import addresses
from roamcast.emulation.capture.sniffer import open_ring
from roamcast.emulation.linux import netlink
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.hwsim.radio import JOIN_TIMEOUT, NotJoined, await_carrier
from roamcast.emulation.worlds.mininet import monitors

BLOCKS = 8  # of 256 KiB each, in the capture ring
RETIRE = 50  # the ring's block timeout in ms


def make(plan: Plan, host: int) -> int:
    """Enter the station, assign its addresses, and return the descriptor of a capture ring for its frames.

    Raises NotJoined, SnifferError and OSError.
    """
    os.setns(plan.stations[host], os.CLONE_NEWNET)
    interface = plan.interface(host).name
    try:
        await_carrier(interface, JOIN_TIMEOUT)
    except NotJoined:
        if host not in plan.interfaces:  # a user's station may reach its access point later
            raise
    if host not in plan.ports and host not in plan.interfaces:  # a real device or a user's network has the addresses
        address(plan, host)
    monitors.add(interface)
    sock, _ = open_ring(interface, BLOCKS, RETIRE)
    sock.setblocking(False)
    return sock.detach()


def address(plan: Plan, host: int) -> None:
    """Assign the host's IP addresses. The MAC address must not change after the radio has joined."""
    index = socket.if_nametoindex(addresses.INTERFACE)
    neighbors = netlink.permanent_neighbors(plan.hosts, index) if plan.neighbors else b""
    netlink.set_up(host, neighbors, index, ethernet=False)
