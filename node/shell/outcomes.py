"""Whether the addressee's radio acknowledged each unicast, as far as the driver tells.

With SO_WIFI_STATUS, which needs no privilege, the kernel returns each sent Ethernet frame in the socket's error queue,
with one bit. Drivers that build on mac80211 do that. The Raspberry Pi's brcmfmac and wired interfaces return nothing.
"""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterator

from roamcast.node import schema
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory
from roamcast.node.schema.air import ETHERNET_BYTES, IP_BYTES, UDP_BYTES

SO_WIFI_STATUS = 41  # asm-generic/socket.h; also the type of the report
IPV6_BYTES = 40
AWAITED = 1024  # unicasts whose addressee is remembered
AT_ONCE = 256  # reports that are taken in one turn
ANCILLARY = 256  # bytes, for the report and the extended error that comes with it

_NAME = schema.header().layout.size  # bytes: a datagram's header holds its counter, and so tells it from all others


def ask_for_outcomes(sending: socket.socket) -> None:
    with contextlib.suppress(OSError):  # some sandboxes lack the option; they have no radio either
        sending.setsockopt(socket.SOL_SOCKET, SO_WIFI_STATUS, 1)


class Outcomes:
    def __init__(self) -> None:
        self._awaited: Memory[bytes, NodeId] = Memory(AWAITED)
        self._credible = False  # a driver that cannot see acknowledgements may call every frame a failure

    def expect(self, to: NodeId, datagram: bytes) -> None:
        self._awaited.remember(datagram[:_NAME], to)

    def take(self, sending: socket.socket) -> Iterator[tuple[NodeId, bool]]:
        """The addressee of each unicast that has ended, and whether it was acknowledged."""
        start = ETHERNET_BYTES + (IPV6_BYTES if sending.family == socket.AF_INET6 else IP_BYTES) + UDP_BYTES
        for _ in range(AT_ONCE):
            try:
                frame, ancillary, _, _ = sending.recvmsg(start + _NAME, ANCILLARY, socket.MSG_ERRQUEUE)
            except OSError:
                return
            to = self._awaited.pop(frame[start:], None)
            for level, kind, acknowledged in ancillary:
                if to is not None and (level, kind) == (socket.SOL_SOCKET, SO_WIFI_STATUS):
                    self._credible |= any(acknowledged)
                    if self._credible:
                        yield to, any(acknowledged)
