"""The signal with which a real 802.11 radio hears each neighbor.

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

from roamcast.node.host.netlink import DUMP, HEADER, NLMSG_DONE, NLMSG_ERROR, REQUEST, attribute, attributes, messages
from roamcast.node.util.containers import BoundedDict

NETLINK_GENERIC, CONTROLLER, GET_FAMILY, FAMILY_ID, FAMILY_NAME = 16, 16, 3, 1, 2  # linux/genetlink.h
GET_STATION, IFINDEX, MAC, STATION_INFO, SIGNAL = 17, 3, 6, 21, 7  # linux/nl80211.h
RTM_GETNEIGH, NDA_DST, NDA_LLADDR = 30, 1, 2  # linux/rtnetlink.h, linux/neighbour.h
GENERIC = struct.Struct("=BBH")  # command, version, reserved
NEIGHBOR = struct.Struct("=BxxxiHBB")  # family, interface, state, flags, type

FRESH = 0.1  # s for which the kernel's answers are reused
PATIENCE = 0.1  # s that the kernel may take to answer
RESOLVE = 5.0  # s between two attempts to learn the Ethernet address of one sender
ADDRESSES = 1024  # senders that are remembered


class SignalMonitor:
    """Signals by IP address. `resolve(address)` must make the kernel look up that address on the link."""

    def __init__(self, resolve: Callable[[str], object]) -> None:
        self._resolve = resolve
        self._asked_at = -math.inf
        self._stations: dict[bytes, int] = {}
        self._ethernet: BoundedDict[str, bytes] = BoundedDict(ADDRESSES)  # outlives the kernel's entries, which expire
        self._resolved: BoundedDict[str, float] = BoundedDict(ADDRESSES)

    def of(self, interface: int, address: str, known: bool = True) -> int | None:
        """The latest signal (dBm) of the sender with this address; None if the radio does not report it. Only an
        address that is `known` is looked up, or strangers could fill the air and the kernel's table with lookups."""
        now = time.monotonic()
        if now - self._asked_at >= FRESH:
            self._asked_at = now
            self._ask(interface)
        signal = self._stations.get(self._ethernet.get(address, b""))
        if signal is None and known and self._stations and now - self._resolved.get(address, -math.inf) >= RESOLVE:
            self._resolved.put(address, now)
            self._resolve(address)
        return signal

    def _ask(self, interface: int) -> None:
        try:
            self._stations = stations(interface)
            for address, ethernet in neighbors(interface) if self._stations else ():
                self._ethernet.put(address, ethernet)
        except (OSError, ValueError):  # the interface has gone, and the radio says so
            self._stations = {}


def stations(interface: int) -> dict[bytes, int]:
    """dBm by Ethernet address. Raises OSError if the interface with this number is not an 802.11 radio."""
    name = GENERIC.pack(GET_FAMILY, 1, 0) + attribute(FAMILY_NAME, b"nl80211\0")
    found = attributes(next(_answers(NETLINK_GENERIC, CONTROLLER, REQUEST, name)), GENERIC.size)
    (family,) = struct.unpack("=H", found[FAMILY_ID])
    question = GENERIC.pack(GET_STATION, 0, 0) + attribute(IFINDEX, struct.pack("=I", interface))
    return parse_station_dump(_answers(NETLINK_GENERIC, family, REQUEST | DUMP, question))


def parse_station_dump(answers: Iterable[bytes]) -> dict[bytes, int]:
    """dBm by Ethernet address, from a dump of stations. Raises ValueError for an answer that is cut off."""
    found = {}
    for answer in answers:
        station = attributes(answer, GENERIC.size)
        signal = int.from_bytes(attributes(station.get(STATION_INFO, b""), 0).get(SIGNAL, b""), "big", signed=True)
        if signal and MAC in station:  # drivers report 0 before the first frame
            found[station[MAC]] = signal
    return found


def neighbors(interface: int) -> Iterator[tuple[str, bytes]]:
    """(IP address, Ethernet address) of the hosts that the kernel has resolved on this interface. Raises OSError."""
    for answer in _answers(socket.NETLINK_ROUTE, RTM_GETNEIGH, REQUEST | DUMP, bytes(NEIGHBOR.size)):
        family, on, *_ = NEIGHBOR.unpack_from(answer)
        entry = attributes(answer, NEIGHBOR.size)
        if on == interface and family in (socket.AF_INET, socket.AF_INET6) and NDA_LLADDR in entry:
            yield socket.inet_ntop(family, entry[NDA_DST]), entry[NDA_LLADDR]


def _answers(protocol: int, kind: int, flags: int, body: bytes) -> Iterator[bytes]:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as kernel:
        kernel.settimeout(PATIENCE)
        kernel.send(HEADER.pack(HEADER.size + len(body), kind, flags, 0, 0) + body)
        while True:
            for answered, answer in messages(kernel.recv(65536)):
                if answered in (NLMSG_DONE, NLMSG_ERROR):
                    if code := -struct.unpack_from("=i", answer)[0]:
                        raise OSError(code, "netlink")
                    return
                yield answer
