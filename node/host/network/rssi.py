"""The received signal strength of each neighbor, on a real 802.11 radio.

A UDP socket does not report the signal of a datagram. The driver keeps that of each station's last frame, which any
user may read over nl80211, as `iw dev NAME station dump` does. Stations have Ethernet addresses, so the kernel's
neighbor table must translate the sender's IP address first.
"""

import math
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from roamcast.node.host.network import nl80211
from roamcast.node.host.network.netlink import DUMP, REQUEST, attributes, query
from roamcast.node.util.containers import BoundedDict

MAC = 6  # linux/nl80211.h
STATION_INFO = 21  # linux/nl80211.h
INACTIVE_TIME = 1  # linux/nl80211.h
SIGNAL = 7  # linux/nl80211.h
RTM_GETNEIGH, NDA_DST, NDA_LLADDR = 30, 1, 2  # linux/rtnetlink.h, linux/neighbour.h
NEIGHBOR = struct.Struct("=BxxxiHBB")  # family, interface, state, flags, type

CACHE_TIME = 0.1  # s for which the kernel's answers are reused
RETRY_TIME = 1.0  # Seconds until the kernel is asked again after an error.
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

    def sample(self, interface: int, addresses: Iterable[str], max_idle: float) -> dict[str, int]:
        """Return dBm for those of the addresses that were heard within `max_idle` s."""
        self._refresh(interface, max_idle)
        ethernet = {address: self._ethernet.get(address.partition("%")[0], b"") for address in addresses}
        if self._stations.keys() - ethernet.values():
            for address in ethernet:
                if not ethernet[address]:
                    self._resolve(address)
        return {address: self._stations[mac] for address, mac in ethernet.items() if mac in self._stations}

    def _refresh(self, interface: int, max_idle: float = math.inf) -> None:
        self._enter_namespace()
        try:
            self._stations = stations(interface, max_idle)
            if self._stations:
                for address, ethernet in neighbors(interface):
                    self._ethernet.put(address, ethernet)
        except (OSError, ValueError):  # the interface has gone, or is no radio
            self._stations = {}
            self._refreshed_at += RETRY_TIME


def stations(interface: int, max_idle: float = math.inf) -> dict[bytes, int]:
    """Return dBm by Ethernet address. Raises OSError if the interface is not an 802.11 radio."""
    return parse_station_dump(nl80211.dump(nl80211.GET_STATION, interface), max_idle)


def parse_station_dump(replies: Iterable[bytes], max_idle: float = math.inf) -> dict[bytes, int]:
    """Return dBm by Ethernet address, of the stations heard within `max_idle` s. Raises ValueError if truncated."""
    found = {}
    for reply in replies:
        station = attributes(reply, nl80211.GENERIC.size)
        info = attributes(station.get(STATION_INFO, b""), 0)
        signal = int.from_bytes(info.get(SIGNAL, b""), "big", signed=True)
        idle = int.from_bytes(info.get(INACTIVE_TIME, b""), sys.byteorder) / 1000
        if signal and MAC in station and idle <= max_idle:  # drivers report 0 before the first frame
            found[station[MAC]] = signal
    return found


def has_signal_per_station(name: str) -> bool:
    """Return False for the driver of a Pi's built-in radio, which reports one value for all ad hoc stations."""
    return Path("/sys/class/net", name, "device/driver").resolve().name != "brcmfmac"


def neighbors(interface: int) -> Iterator[tuple[str, bytes]]:
    """Yield (IP address, Ethernet address) from the kernel's neighbor table. Raises OSError."""
    for reply in query(socket.NETLINK_ROUTE, RTM_GETNEIGH, REQUEST | DUMP, bytes(NEIGHBOR.size)):
        family, index, *_ = NEIGHBOR.unpack_from(reply)
        entry = attributes(reply, NEIGHBOR.size)
        if index == interface and family in (socket.AF_INET, socket.AF_INET6) and NDA_LLADDR in entry:
            yield socket.inet_ntop(family, entry[NDA_DST]), entry[NDA_LLADDR]
