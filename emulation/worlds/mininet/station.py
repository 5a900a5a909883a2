"""A host of the world mininet: the process that enters a station's namespace, once its radio has joined the network."""

from __future__ import annotations

import socket

from roamcast.emulation import addresses
from roamcast.emulation.capture.sniffer import open_ring
from roamcast.emulation.linux import kernel, netlink
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.hwsim.radio import PATIENCE, NotJoined, await_carrier
from roamcast.emulation.worlds.mininet import monitors, real_devices

BLOCKS = 8  # of 256 KiB, which a host's frames wait in
RETIRE, PORT_RETIRE = 50, 2  # ms that a frame waits there at most; where it has to go on to a device


def make(plan: Plan, host: int) -> int:
    """Enter the station and give it its addresses; a ring that is filled with its frames from now on.

    Raises NotJoined, SnifferError and OSError.
    """
    kernel.setns(plan.stations[host], kernel.CLONE_NEWNET)
    interface = plan.interface(host).name
    try:
        await_carrier(interface, PATIENCE)
    except NotJoined:
        if host not in plan.interfaces:  # a user's station may reach its access point later
            raise
    if host in plan.ports:
        real_devices.switch_on(plan.ports[host])
    elif host not in plan.interfaces:  # a user's network keeps its addresses
        address(plan, host)
    if plan.scenario.run.capture:
        monitors.add(interface)
    opened, _ = open_ring(interface, BLOCKS, PORT_RETIRE if host in plan.ports else RETIRE)
    opened.setblocking(False)
    return opened.detach()


def address(plan: Plan, host: int) -> None:
    """The addresses of the interface in this namespace, all but that of Ethernet, which it must have had when it
    joined."""
    index = socket.if_nametoindex(addresses.INTERFACE)
    neighbors = netlink.permanent_neighbors(plan.hosts, index) if plan.neighbors else b""
    netlink.set_up(host, neighbors, index, ethernet=False)
