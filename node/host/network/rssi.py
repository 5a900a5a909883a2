"""The received signal strength of each neighbor, on a real 802.11 radio.

A UDP socket does not report the signal of a datagram. The driver keeps that of each station's last frame, which any
user may read over nl80211, as `iw dev NAME station dump` does. Stations have Ethernet addresses, so the kernel's
neighbor table must translate the sender's IP address first.
"""

from __future__ import annotations

import math
import socket
import struct
import time
from collections.abc import Callable, Iterable, Iterator

from roamcast.node.host.network.netlink import (
    DUMP,
    HEADER,
    NLMSG_DONE,
    NLMSG_ERROR,
    REQUEST,
    attribute,
    attributes,
    messages,
)
from roamcast.node.util.containers import BoundedDict

NETLINK_GENERIC = 16  # linux/genetlink.h
CONTROLLER = 16  # linux/genetlink.h
GET_FAMILY = 3  # linux/genetlink.h
FAMILY_ID = 1  # linux/genetlink.h
FAMILY_NAME = 2  # linux/genetlink.h
GET_STATION = 17  # linux/nl80211.h
IFINDEX = 3  # linux/nl80211.h
MAC = 6  # linux/nl80211.h
STATION_INFO = 21  # linux/nl80211.h
SIGNAL = 7  # linux/nl80211.h
RTM_GETNEIGH, NDA_DST, NDA_LLADDR = 30, 1, 2  # linux/rtnetlink.h, linux/neighbour.h
GENERIC = struct.Struct("=BBH")  # command, version, reserved
NEIGHBOR = struct.Struct("=BxxxiHBB")  # family, interface, state, flags, type

CACHE_TIME = 0.1  # s for which the kernel's answers are reused
NETLINK_TIMEOUT = 0.1  # s that the kernel may take to answer
RESOLVE_INTERVAL = 5.0  # s between two attempts to learn the Ethernet address of one sender
MAX_ADDRESSES = 1024  # senders that are remembered


class SignalMonitor:
    """Caches signal strengths by IP address. `resolve(address)` must trigger address resolution."""

    def __init__(self, resolve: Callable[[str], object], enter_namespace: Callable[[], None] = lambda: None) -> None:
        self._enter_namespace = enter_namespace
        self._resolve = resolve
        self._refreshed_at = -math.inf
        self._stations: dict[bytes, int] = {}
        self._ethernet: BoundedDict[str, bytes] = BoundedDict(
            MAX_ADDRESSES
        )  # outlives the kernel's entries, which expire
        self._resolved: BoundedDict[str, float] = BoundedDict(MAX_ADDRESSES)

    def of(self, interface: int, address: str, known: bool = True) -> int | None:
        """Return the sender's latest signal in dBm, or None. Only `known` senders trigger address resolution."""
        now = time.monotonic()
        if now - self._refreshed_at >= CACHE_TIME:
            self._refreshed_at = now
            self._refresh(interface)
        signal = self._stations.get(self._ethernet.get(address, b""))
        if (
            signal is None
            and known
            and self._stations
            and now - self._resolved.get(address, -math.inf) >= RESOLVE_INTERVAL
        ):
            self._resolved.put(address, now)
            self._resolve(address)
        return signal

    def _refresh(self, interface: int) -> None:
        self._enter_namespace()
        try:
            self._stations = stations(interface)
            for address, ethernet in neighbors(interface) if self._stations else ():
                self._ethernet.put(address, ethernet)
        except (OSError, ValueError):  # the interface has gone
            self._stations = {}


def stations(interface: int) -> dict[bytes, int]:
    """Return dBm by Ethernet address. Raises OSError if the interface is not an 802.11 radio."""
    name = GENERIC.pack(GET_FAMILY, 1, 0) + attribute(FAMILY_NAME, b"nl80211\0")
    found = attributes(next(_query(NETLINK_GENERIC, CONTROLLER, REQUEST, name)), GENERIC.size)
    (family,) = struct.unpack("=H", found[FAMILY_ID])
    request = GENERIC.pack(GET_STATION, 0, 0) + attribute(IFINDEX, struct.pack("=I", interface))
    return parse_station_dump(_query(NETLINK_GENERIC, family, REQUEST | DUMP, request))


def parse_station_dump(replies: Iterable[bytes]) -> dict[bytes, int]:
    """Return dBm by Ethernet address. Raises ValueError for a truncated message."""
    found = {}
    for reply in replies:
        station = attributes(reply, GENERIC.size)
        signal = int.from_bytes(attributes(station.get(STATION_INFO, b""), 0).get(SIGNAL, b""), "big", signed=True)
        if signal and MAC in station:  # drivers report 0 before the first frame
            found[station[MAC]] = signal
    return found


def neighbors(interface: int) -> Iterator[tuple[str, bytes]]:
    """Yield (IP address, Ethernet address) from the kernel's neighbor table. Raises OSError."""
    for reply in _query(socket.NETLINK_ROUTE, RTM_GETNEIGH, REQUEST | DUMP, bytes(NEIGHBOR.size)):
        family, index, *_ = NEIGHBOR.unpack_from(reply)
        entry = attributes(reply, NEIGHBOR.size)
        if index == interface and family in (socket.AF_INET, socket.AF_INET6) and NDA_LLADDR in entry:
            yield socket.inet_ntop(family, entry[NDA_DST]), entry[NDA_LLADDR]


def _query(protocol: int, kind: int, flags: int, body: bytes) -> Iterator[bytes]:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as kernel:
        kernel.settimeout(NETLINK_TIMEOUT)
        kernel.send(HEADER.pack(HEADER.size + len(body), kind, flags, 0, 0) + body)
        while True:
            for reply_type, reply in messages(kernel.recv(65536)):
                if reply_type in (NLMSG_DONE, NLMSG_ERROR):
                    if code := -struct.unpack_from("=i", reply)[0]:
                        raise OSError(code, "netlink")
                    return
                yield reply
