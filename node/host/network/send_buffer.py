"""Keeps datagrams to unresolved addresses from filling the socket's send buffer.

The kernel charges such a datagram to the buffer for up to 3 s, and a full buffer would block beacons too. Once the
buffer is half full, unicasts therefore go only to resolved addresses.
"""

import contextlib
import fcntl
import math
import socket
import sys
import termios
import time
from collections.abc import Callable

from roamcast.node.host.network.interface import bind_to_device
from roamcast.node.host.network.rssi import CACHE_TIME, MAX_ADDRESSES, neighbors
from roamcast.node.util.containers import BoundedDict

DISCARD = 9  # UDP port, RFC 863
UNCHECKED = 8  # unicasts allowed after the buffer was found empty; they fill about a tenth of it
RESOLVE_INTERVAL = 1.0  # s between two lookups of one address


def resolve_address(family: int, interface: str, address: str, scope: tuple[int, ...]) -> None:
    """Trigger address resolution by sending an empty datagram from a separate socket."""
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as sock:
        bind_to_device(sock, interface)
        sock.sendto(b"", socket.MSG_DONTROUTE, (address, DISCARD, *scope))


class SendBufferGuard:
    def __init__(self, enter_namespace: Callable[[], None]) -> None:
        self._enter_namespace = enter_namespace
        self._unchecked = 0
        self._resolved: set[str] = set()
        self._refreshed_at = -math.inf
        self._looked_up: BoundedDict[str, float] = BoundedDict(MAX_ADDRESSES)

    def admits(self, sock: socket.socket, interface: int, address: str) -> bool:
        """Return whether a unicast to this address may enter the socket's buffer."""
        if self._unchecked:
            self._unchecked -= 1
            return True
        queued = int.from_bytes(fcntl.ioctl(sock, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
        self._unchecked = 0 if queued else UNCHECKED
        if not queued or 2 * queued < sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF):
            return True
        if (now := time.monotonic()) - self._refreshed_at >= CACHE_TIME:
            self._refreshed_at = now
            self._enter_namespace()
            with contextlib.suppress(OSError, ValueError):  # keep the previous result
                self._resolved = {resolved for resolved, _ in neighbors(interface)}
        return address.partition("%")[0] in self._resolved

    def is_due(self, address: str) -> bool:
        """Return whether it is time to resolve a refused address again."""
        now = time.monotonic()
        if now - self._looked_up.get(address, -math.inf) < RESOLVE_INTERVAL:
            return False
        self._looked_up.put(address, now)
        return True
