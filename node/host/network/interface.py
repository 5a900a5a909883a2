"""Queries and monitors a network interface.

Interfaces are looked up by name, because a device that is unplugged and plugged in again gets a new index.
"""

import contextlib
import fcntl
import ipaddress
import socket
import struct
import sys
from pathlib import Path
from typing import NamedTuple

import trio

from roamcast.node.host import DaemonError
from roamcast.node.host.network import netlink

SIOCGIFFLAGS = 0x8913  # netdevice(7)
SIOCGIFADDR = 0x8915  # netdevice(7)
SIOCGIWMODE = 0x8B07  # wireless.h
SIOCGIWAP = 0x8B15  # wireless.h
RTM_GETLINK = 18  # rtnetlink(7)
IFLA_CARRIER_CHANGES = 35  # if_link.h
IFF_UP = 0x1
IFF_RUNNING = 0x40
LINKS, IPV4, IPV6 = 0x1, 0x10, 0x100  # multicast groups, rtnetlink(7)
LINK_SCOPE, TENTATIVE = 0x20, 0x40  # of an address in if_inet6
MANAGED = 2
ALL_NODES = "ff02::1"  # on the link: RFC 4291, section 2.7.1
ALL_HOSTS = "224.0.0.1"  # likewise in IPv4: RFC 1112, section 4
# Unlike a subnet's broadcast address, this one reaches neighbors with any netmask (RFC 919, section 7).
LIMITED_BROADCAST = "255.255.255.255"
POLL_INTERVAL = 5.0  # s; the state is checked at least this often
DEBOUNCE = 0.05  # s to wait for further notifications


class InterfaceState(NamedTuple):
    """The state of an interface. `number` is the kernel's index, and `up` means that it can carry frames."""

    number: int
    up: bool
    address: str | None
    broadcast: str  # the address that reaches all hosts on the link


def interface_state(name: str, family: str, preferred: str | None = None) -> InterfaceState | None:
    """Return the state of an interface, or None if it does not exist. `family` is ipv4 or ipv6.

    Of several IPv4 addresses, the state has the `preferred` one, or else the first.
    """
    try:
        index = socket.if_nametoindex(name)
        flags = struct.unpack_from("H", _ioctl(name, SIOCGIFFLAGS), 16)[0]
    except OSError:
        return None
    up: bool = flags & (IFF_UP | IFF_RUNNING) == IFF_UP | IFF_RUNNING
    if family == "ipv6":
        return InterfaceState(index, up, _link_local(name), ALL_NODES)
    return InterfaceState(index, up, _ipv4(name, SIOCGIFADDR, preferred), LIMITED_BROADCAST)


class Connection(NamedTuple):
    """Identifies an interface's stay on one link. Any change means that other hosts may be in reach.

    A quick change of access point leaves the interface up, and shows only in the count of the carrier's changes. A
    radio that roams in its firmware changes only the `cell`.
    """

    number: int
    address: str
    carrier_changes: int
    cell: bytes  # the BSSID; empty for a cable


def connection(name: str, family: str) -> Connection | None:
    """Return the interface's connection, or None while it cannot send datagrams."""
    state = interface_state(name, family)
    if state is None or not state.up or state.address is None:
        return None
    return Connection(state.number, state.address, _carrier_changes(state.number), _cell(name))


def _carrier_changes(index: int) -> int:
    request = struct.pack("=BxHiII", socket.AF_UNSPEC, 0, index, 0, 0)  # struct ifinfomsg
    try:
        with contextlib.closing(netlink.query(socket.NETLINK_ROUTE, RTM_GETLINK, netlink.REQUEST, request)) as replies:
            fields = netlink.attributes(next(replies, b""), len(request))
    except (OSError, ValueError):
        return 0
    return int.from_bytes(fields.get(IFLA_CARRIER_CHANGES, b""), sys.byteorder)


def _cell(name: str) -> bytes:
    try:
        return _ioctl(name, SIOCGIWAP)[18:24]
    except OSError:
        return b""  # not a radio, or no wireless extensions


def interface_name(interface: str | None, address: str | None) -> str:
    """Return the name of the interface with this name or IPv4 address. Raises DaemonError."""
    names = [name for _, name in socket.if_nameindex()]
    if interface is not None:
        if interface in names:
            return interface
        raise DaemonError(f"there is no interface {interface}; there are {', '.join(names)}")
    for name in names:
        if _ipv4(name, SIOCGIFADDR, address) == address:
            return name
    raise DaemonError(
        f"found no interface with the IPv4 address {address}; see `ip address`, and give each node its own interface"
    )


def is_managed(name: str) -> bool:
    """Return whether the interface is a radio in managed mode, which talks only to an access point."""
    try:
        return bool(struct.unpack_from("I", _ioctl(name, SIOCGIWMODE), 16)[0] == MANAGED)
    except OSError:
        return False  # not a radio, or no wireless extensions


def misses_neighbors(name: str, address: str) -> bool:
    """Return whether datagrams to an IPv4 address are known not to reach all hosts on the link."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            bind_to_device(probe, name)
            probe.connect((address, 9))  # sends nothing, and is refused for a broadcast without SO_BROADCAST
        except OSError:
            return False
    return address != ALL_HOSTS


def bind_to_device(sock: socket.socket, name: str) -> None:
    with contextlib.suppress(PermissionError):  # needs root before Linux 5.7
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, name.encode() + b"\0")


def _ioctl(name: str, request: int, argument: bytes = b"") -> bytes:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return fcntl.ioctl(probe, request, struct.pack("16s240s", name.encode()[:15], argument))


def _ipv4(name: str, request: int, preferred: str | None) -> str | None:
    try:
        # Linux answers for the address in the request, if the interface has that address.
        argument = struct.pack("H2x4s", socket.AF_INET, socket.inet_aton(preferred)) if preferred else b""
        found = socket.inet_ntoa(_ioctl(name, request, argument)[20:24])
    except OSError:
        return None
    return None if found == "0.0.0.0" else found


def _link_local(name: str) -> str | None:
    try:
        lines = Path("/proc/net/if_inet6").read_text().splitlines()
    except OSError:
        return None  # a kernel without IPv6
    for line in lines:
        address, _, _, scope, flags, device = line.split()
        if device == name and int(scope, 16) == LINK_SCOPE and not int(flags, 16) & TENTATIVE:
            return str(ipaddress.IPv6Address(int(address, 16)))
    return None


class LinkMonitor:
    """Listens on rtnetlink for changes of links and addresses."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)
        with contextlib.suppress(OSError):  # a sandbox may have no notifications, which leaves polling
            self._socket.bind((0, LINKS | IPV4 | IPV6))

    async def wait(self) -> None:
        """Wait until an interface may have changed."""
        with trio.move_on_after(POLL_INTERVAL):
            await trio.lowlevel.wait_readable(self._socket)

    async def settle(self) -> None:
        """Wait for further notifications of the same change, and discard them all."""
        await trio.sleep(DEBOUNCE)
        with contextlib.suppress(OSError):  # drained, or overrun
            while self._socket.recv(65536):
                pass

    def close(self) -> None:
        self._socket.close()
