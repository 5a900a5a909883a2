"""The world itself: a host's device is a TAP, whose other end the medium reads and writes."""

from __future__ import annotations

import os

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, netlink
from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Fabric, Plan
from roamcast.emulation.worlds.netns.taps import carrier


def missing() -> list[str]:
    """Return the reasons why this machine cannot create namespaces with TAP devices."""
    try:
        os.close(kernel.open_tun())
    except kernel.Unsupported as error:
        return [*kernel.missing_support(), str(error)]
    return kernel.missing_support(_open)


def make(plan: Plan, host: int) -> int:
    """A namespace for this process and the TAP of a host in it; its descriptor. Raises kernel.Unsupported and
    OSError."""
    kernel.make_network()
    tap = _open()
    netlink.set_up(host, plan.neighbors)
    return tap


def _open() -> int:
    return kernel.open_tap(addresses.INTERFACE, addresses.INDEX)


FABRIC = Fabric(missing, make, carrier, compares=True)
WORLD = RealTimeWorld(FABRIC)
