"""The world netns: each host has a TAP device, which the medium reads and writes."""

import os

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, netlink
from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Backend, Plan
from roamcast.emulation.worlds.netns.taps import carrier


def missing() -> list[str]:
    """Return the reasons why this machine cannot create namespaces with TAP devices."""
    try:
        os.close(kernel.open_tun())
    except kernel.Unsupported as error:
        return [*kernel.missing_support(), str(error)]
    return kernel.missing_support(_open)


def make(plan: Plan, host: int) -> int:
    """Enter a new namespace and return the descriptor of the host's TAP. Raises kernel.Unsupported and OSError."""
    kernel.make_network()
    tap = _open()
    netlink.set_up(host, plan.neighbors)
    return tap


def _open() -> int:
    return kernel.open_tap(addresses.INTERFACE, addresses.INDEX)


BACKEND = Backend(missing, make, carrier, counts_datagrams=True)
WORLD = RealTimeWorld(BACKEND)
