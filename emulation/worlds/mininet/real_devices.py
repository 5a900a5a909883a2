"""Moving a real device's interface into a station's namespace.

Wired interfaces move through rtnetlink, and radios through nl80211. A radio leaves its network when it moves. When the
namespace ends, the kernel returns physical interfaces but destroys virtual ones.
"""

from __future__ import annotations

import socket
import struct
from pathlib import Path

from roamcast.emulation.linux import genetlink, netlink
from roamcast.emulation.realtime.processes import Failed
from roamcast.node.host.network.netlink import attribute

IFLA_NET_NS_FD = 28
NL80211 = "nl80211"
SET_WIPHY_NETNS = 49
WIPHY = 1
NETNS_FD = 219


def move(host: int, interface: str, namespace: int) -> None:
    """Move an interface into the namespace with this descriptor. Raises Failed."""
    target = struct.pack("=I", namespace)
    try:
        if (phy := Path("/sys/class/net", interface, "phy80211", "index")).exists():
            with genetlink.open_socket() as control:
                genetlink.request(
                    control,
                    genetlink.family(control, NL80211),
                    SET_WIPHY_NETNS,
                    attribute(WIPHY, struct.pack("=I", int(phy.read_text()))) + attribute(NETNS_FD, target),
                )
        else:
            netlink.change(socket.if_nametoindex(interface), attribute(IFLA_NET_NS_FD, target))
    except OSError as error:
        raise Failed(
            f"host {host}: {interface} cannot be moved into its station ({error.strerror}); give the interface of a "
            "separate device (ip link); a bridge or a part of one cannot be moved"
        ) from None


def move_back(interface: str, home: int) -> None:
    """Return an interface to the namespace `home`, if possible. Radios return when their namespace ends."""
    try:
        netlink.change(socket.if_nametoindex(interface), attribute(IFLA_NET_NS_FD, struct.pack("=I", home)))
    except OSError:
        pass


def switch_on(interface: str) -> None:
    """Bring up an interface in this namespace. Raises OSError."""
    netlink.change(socket.if_nametoindex(interface), up=True)
