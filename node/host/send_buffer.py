"""Keeps room in the socket's send buffer for beacons, and for hosts that exist.

The kernel holds a datagram for about 3 s while it looks up its addressee, and counts it against the socket's buffer.
A few hundred answers to addresses that nobody has would fill that, and the node could send nothing at all. So once the
buffer is half full, a unicast goes only to an address that the kernel has resolved.
"""

from __future__ import annotations

import contextlib
import fcntl
import math
import socket
import sys
import termios
import time

from roamcast.node.host.rssi import ADDRESSES, FRESH, neighbors
from roamcast.node.util.containers import BoundedDict

DISCARD = 9  # UDP port, RFC 863
AGAIN = 1.0  # s between two lookups of one address


def look_up(family: int, interface: str, address: str, scope: tuple[int, ...]) -> None:
    """The kernel looks up an address only in order to send to it. The socket is a new one, with a buffer of its own."""
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as spare:
        with contextlib.suppress(PermissionError):  # older kernels keep this for root
            spare.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, interface.encode() + b"\0")
        spare.sendto(b"", (address, DISCARD, *scope))


class Room:
    def __init__(self) -> None:
        self._resolved: set[str] = set()
        self._asked_at = -math.inf
        self._looked_up: BoundedDict[str, float] = BoundedDict(ADDRESSES)

    def admits(self, sending: socket.socket, interface: int, address: str) -> bool:
        """Whether a unicast to this address may go into the socket's buffer."""
        waiting = int.from_bytes(fcntl.ioctl(sending, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
        if not waiting or 2 * waiting < sending.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF):
            return True
        if (now := time.monotonic()) - self._asked_at >= FRESH:
            self._asked_at = now
            with contextlib.suppress(OSError, ValueError):  # the last answer stays
                self._resolved = {resolved for resolved, _ in neighbors(interface)}
        return address.partition("%")[0] in self._resolved

    def is_due(self, address: str) -> bool:
        """Whether to look up an address that was not admitted, so that a true newcomer gets the next datagram."""
        now = time.monotonic()
        if now - self._looked_up.get(address, -math.inf) < AGAIN:
            return False
        self._looked_up.put(address, now)
        return True
