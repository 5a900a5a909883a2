"""Monitoring a host's interface through rtnetlink(7) notifications."""

import errno
import fcntl
import socket
import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

from roamcast.emulation import addresses
from roamcast.emulation.linux import netlink
from roamcast.node.host.network.netlink import NLMSG_DONE, NLMSG_ERROR, attributes, messages

GROUPS = netlink.LINKS | netlink.IPV4 | netlink.IPV6
BUFFER = 1 << 20  # bytes
READ_BYTES = 65536  # larger than any message
UNKNOWN, GONE = -1, -2  # in place of an index
SIOCGIWAP = 0x8B15  # include/uapi/linux/wireless.h
BATCH = 16  # reads per call, so that one host cannot starve the others


class Link(NamedTuple):
    """The state of an interface."""

    name: str
    up: bool  # it is on and has a carrier: frames can pass
    mac: bytes


class Change(NamedTuple):
    """A notification. `kind` is "link", "gone", "address", "refused" (with an errno) or "missed" (overflow)."""

    kind: str
    value: Any = None


def open_monitor() -> int:
    """Return the descriptor of a socket subscribed to this namespace's link and address changes. Raises OSError."""
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER)
    sock.bind((0, GROUPS))
    return sock.detach()


class LinkMonitor:
    """Tracks one interface. `link` and `ip_addresses` (packed IP addresses) reflect the last change yielded."""

    def __init__(self, descriptor: int, name: str = addresses.INTERFACE) -> None:
        self._name = name
        self.socket = socket.socket(fileno=descriptor)
        self.index = UNKNOWN
        self.link: Link | None = None
        self.ip_addresses: set[bytes] = set()
        while any(True for _ in self.read()):
            pass  # from before the run
        self._resync()

    def fileno(self) -> int:
        return self.socket.fileno()

    def send(self, message: bytes) -> None:
        """Send a request without blocking. If the kernel rejects it, `read` yields a "refused" change."""
        try:
            self.socket.send(message)
        except OSError:
            pass  # addresses that stay missing are reported

    def bssid(self) -> str | None:
        """Return the address of the access point with which the interface is associated, or None."""
        if self.link is None:
            return None
        try:  # the call works on any socket of the interface's namespace
            address = fcntl.ioctl(self.socket, SIOCGIWAP, struct.pack("16s16x", self.link.name.encode()))[18:24]
        except OSError:
            return None
        return address.hex(":") if any(address) else None

    def read(self) -> Iterator[Change]:
        """Yield the pending changes."""
        for _ in range(BATCH):
            try:
                data = self.socket.recv(READ_BYTES)
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                self._resync()
                yield Change("missed")
                continue
            for kind, body in messages(data):
                if (change := self._parse(kind, body)) is not None:
                    yield change

    def _resync(self) -> None:
        """Replace the tracked state with a fresh dump."""
        self.link = None
        self.ip_addresses.clear()
        for request in (netlink.RTM_GETLINK, netlink.RTM_GETADDR):
            self.socket.setblocking(True)
            self.socket.send(netlink.dump(request))
            done = False
            while not done:
                for kind, body in messages(self.socket.recv(READ_BYTES)):
                    done = done or kind == NLMSG_DONE
                    self._parse(kind, body)
            self.socket.setblocking(False)

    def _parse(self, kind: int, body: bytes) -> Change | None:
        if kind in (netlink.RTM_NEWLINK, netlink.RTM_DELLINK):
            return self._link(kind, body)
        if kind in (netlink.RTM_NEWADDR, netlink.RTM_DELADDR):
            return self._address(kind, body)
        if kind == NLMSG_ERROR and (code := struct.unpack_from("=i", body)[0]):
            return Change("refused", -code)
        return None

    def _link(self, kind: int, body: bytes) -> Change | None:
        family, _, index, flags = struct.unpack_from("=BxHiI", body)
        if family != socket.AF_UNSPEC:
            return None  # a duplicate for bridge ports
        fields = attributes(body, 16)
        if netlink.IFLA_MTU not in fields:
            return None  # an event of the wireless extensions, such as joining a cell: it does not describe the link
        name = _text(fields.get(netlink.IFLA_IFNAME, b""))
        if self.index == UNKNOWN and name == self._name:
            self.index = index
        if index != self.index:
            return None
        if kind == netlink.RTM_DELLINK:
            self.link = None
            self.index = GONE
            return Change("gone")
        both = netlink.IFF_UP | netlink.IFF_LOWER_UP
        self.link = Link(name, flags & both == both, fields.get(netlink.IFLA_ADDRESS, b""))
        return Change("link", self.link)

    def _address(self, kind: int, body: bytes) -> Change | None:
        if struct.unpack_from("=i", body, 4)[0] != self.index:
            return None
        fields = attributes(body, 8)
        address = fields.get(netlink.IFA_LOCAL) or fields.get(netlink.IFA_ADDRESS, b"")
        if kind == netlink.RTM_NEWADDR:
            self.ip_addresses.add(address)
        else:
            self.ip_addresses.discard(address)
        return Change("address", address)


def _text(name: bytes) -> str:
    """Decode an interface name, which may contain control characters."""
    text = name.rstrip(b"\0").decode(errors="replace")
    return "".join(character if character.isprintable() else "?" for character in text)
