"""Sends the stations' unicasts in 802.11's access category for video, which keeps wmediumd's back-offs short.

wmediumd queues a frame behind the frames of all stations, and a frame holds that queue during its back-offs too
(`queue_frame` in wmediumd.c). In the category best effort, the contention window grows to 1,023 slots, so one unicast
to a departed neighbor stops the whole network for tens of milliseconds. For video, the window ends at 15 slots.

The retries cannot be limited instead, because Linux's rate control ignores `iw phy set retry`, and wmediumd's windows
are constants. Linux sends broadcasts and ARP as best effort in any case.
"""

import os
import socket
import struct
from collections.abc import Iterable
from contextlib import suppress

from roamcast.emulation.linux import genetlink
from roamcast.emulation.worlds.hwsim.radio import IFINDEX, NL80211
from roamcast.node.host.network.netlink import attribute

# These are a command and an attribute of include/uapi/linux/nl80211.h.
SET_QOS_MAP = 104
QOS_MAP = 199
# This user priority selects the category video. The category voice stays above it, for programs that ask for it.
VIDEO = 5
# A QoS map lists exceptions, and then a range of DSCP values for each of the eight user priorities (IEEE 802.11-2020,
# clause 9.4.2.94). The one exception here is DSCP 0, and 255 marks a range as unused, so marked packets are unaffected.
UNMARKED_AS_VIDEO = bytes([0, VIDEO]) + bytes([255, 255]) * 8


class QosMaps:
    """Sets the QoS map of radios, which applies to the IP packets of all programs."""

    def __init__(self, radios: Iterable[tuple[int, str]]) -> None:
        """`radios` holds the descriptor of each radio's network namespace, and the name of its interface."""
        self._requests: list[tuple[socket.socket, int, bytes]] = []
        home = os.open("/proc/self/ns/net", os.O_RDONLY)
        for namespace, interface in radios:
            os.setns(namespace, os.CLONE_NEWNET)
            control = genetlink.open_socket()
            index = struct.pack("=I", socket.if_nametoindex(interface))
            attributes = attribute(IFINDEX, index) + attribute(QOS_MAP, UNMARKED_AS_VIDEO)
            self._requests.append((control, genetlink.family(control, NL80211), attributes))
        os.setns(home, os.CLONE_NEWNET)
        os.close(home)

    def apply(self) -> None:
        """Set the maps. Call this repeatedly, because Linux clears a map whenever its radio leaves a network."""
        for control, family, attributes in self._requests:
            with suppress(OSError):  # the radio is in no network at present
                genetlink.request(control, family, SET_QOS_MAP, attributes)
