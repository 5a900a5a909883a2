"""Configuring interfaces through rtnetlink(7).

IPv6 addresses skip duplicate address detection, which would delay them by a second. Autoconfiguration is disabled.
Address resolution uses a radio's timers, as on a real host.
"""

import errno
import os
import socket
import struct
import sys
from collections.abc import Iterable, Iterator

from roamcast.emulation import addresses
from roamcast.node.host.network import neighbor_cache
from roamcast.node.host.network.netlink import DUMP, HEADER, NLMSG_ERROR, REQUEST, attribute

RTM_NEWLINK = 16
RTM_DELLINK = 17
RTM_GETLINK = 18
RTM_NEWADDR = 20
RTM_DELADDR = 21
RTM_GETADDR = 22
RTM_NEWNEIGH = 28
RTM_SETNEIGHTBL = 67
ACKNOWLEDGE = 4
CREATE = 0x400
REPLACE = 0x100
LINKS, IPV4, IPV6 = 0x1, 0x10, 0x100  # multicast groups
IFF_UP, IFF_LOWER_UP = 1, 0x10000
IFLA_ADDRESS = 1
IFLA_AF_SPEC = 26
IFLA_INET6_ADDR_GEN_MODE = 8
MODE_NONE = 1
IFLA_IFNAME = 3
IFLA_MTU = 4
IFA_ADDRESS = 1
IFA_LOCAL = 2
IFA_BROADCAST = 4
IFA_FLAGS = 8
IFA_F_NODAD = 2
NDA_DST = 1
NDA_LLADDR = 2
NUD_PERMANENT = 0x80
NDTA_NAME = 1
NDTA_PARMS = 6
NDTPA_IFINDEX = 1
NDTPA_RETRANS_TIME = 5
LINK_SCOPE = 253
UNIVERSE = 0
LOOPBACK = 1  # the index of `lo` in every namespace
BATCH = 32768  # bytes of messages sent at once


def set_up(host: int, neighbors: bytes = b"", index: int = addresses.INDEX) -> None:
    """Assign a host's addresses to interface `index`, and bring it and `lo` up. Raises OSError.

    `neighbors` comes from `permanent_neighbors`.
    """
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as route:
        route.bind((0, 0))
        _request(route, _link(index, attribute(IFLA_ADDRESS, addresses.mac(host))))
        inet6 = attribute(socket.AF_INET6, attribute(IFLA_INET6_ADDR_GEN_MODE, bytes([MODE_NONE])))
        has_ipv6 = _request(route, _link(index, attribute(IFLA_AF_SPEC, inet6)), errno.EAFNOSUPPORT, errno.EOPNOTSUPP)
        _disable_router_solicitation()
        for table in neighbor_cache.TABLES:
            _request(route, _retrans_time(table, index), errno.ENOENT)  # a kernel may lack IPv6
        _request(route, _link(LOOPBACK, up=True))
        _request(route, _link(index, up=True))
        _request(
            route,
            _address(
                index,
                addresses.ipv4(host).packed,
                addresses.IPV4_PREFIX,
                attribute(IFA_BROADCAST, addresses.IPV4_BROADCAST.packed),
            ),
        )
        if has_ipv6:
            for message in ipv6_addresses(host, index, ACKNOWLEDGE):
                _request(route, message)
        for batch in _batches(neighbors):
            route.send(batch)
            _read_ack(route, ())


def ipv6_addresses(host: int, index: int, flags: int = 0) -> list[bytes]:
    """Return the requests that assign a host's IPv6 addresses to interface `index`."""
    without_detection = attribute(IFA_FLAGS, struct.pack("=I", IFA_F_NODAD))
    return [
        _address(index, own.packed, addresses.IPV6_PREFIX, without_detection, scope, flags)
        for own, scope in ((addresses.link_local(host), LINK_SCOPE), (addresses.ipv6(host), UNIVERSE))
    ]


def change(index: int, attributes: bytes = b"", up: bool = False) -> None:
    """Set attributes of interface `index`, and optionally bring it up. Raises OSError."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as route:
        route.bind((0, 0))
        _request(route, _link(index, attributes, up))


def permanent_neighbors(hosts: int, index: int = addresses.INDEX) -> bytes:
    """Return the requests that add permanent neighbor entries for all hosts to interface `index`."""
    return b"".join(permanent_neighbor(host, addresses.mac(host), index) for host in range(hosts))


def permanent_neighbor(host: int, mac: bytes, index: int = addresses.INDEX) -> bytes:
    """Return the requests that map one host's IP addresses to its MAC address."""
    messages = []
    for address in (addresses.ipv4(host), addresses.link_local(host), addresses.ipv6(host)):
        family = socket.AF_INET if address.version == 4 else socket.AF_INET6
        body = struct.pack("=BxxxiHBB", family, index, NUD_PERMANENT, 0, 0)
        body += attribute(NDA_DST, address.packed) + attribute(NDA_LLADDR, mac)
        messages.append(_message(RTM_NEWNEIGH, REQUEST | CREATE | REPLACE, body))
    return b"".join(messages)


def dump(kind: int) -> bytes:
    """Return a dump request for RTM_GETLINK or RTM_GETADDR."""
    return _message(kind, REQUEST | DUMP, struct.pack("=BxHiII", 0, 0, 0, 0, 0) if kind == RTM_GETLINK else bytes(8))


def _batches(messages: bytes) -> Iterator[bytes]:
    """Split at message boundaries, and request an acknowledgement for the last message of each batch."""
    start = end = last = 0
    while end < len(messages):
        last = end
        end = end + int.from_bytes(messages[end : end + 4], sys.byteorder)
        if end - start >= BATCH or end >= len(messages):
            batch = bytearray(messages[start:end])
            length, kind, flags, sequence, port = HEADER.unpack_from(batch, last - start)
            HEADER.pack_into(batch, last - start, length, kind, flags | ACKNOWLEDGE, sequence, port)
            yield bytes(batch)
            start = end


def _disable_router_solicitation() -> None:
    """An ad hoc network has no routers. This is best effort, because sysctls may be read-only."""
    try:
        with open(f"/proc/sys/net/ipv6/conf/{addresses.INTERFACE}/router_solicitations", "w") as file:
            file.write("0")
    except OSError:
        pass


def _link(index: int, attributes: bytes = b"", up: bool = False) -> bytes:
    flags = IFF_UP if up else 0
    body = struct.pack("=BxHiII", 0, 0, index, flags, flags) + attributes
    return _message(RTM_NEWLINK, REQUEST | ACKNOWLEDGE, body)


def _address(
    index: int, address: bytes, prefix: int, attributes: bytes, scope: int = UNIVERSE, flags: int = ACKNOWLEDGE
) -> bytes:
    family = socket.AF_INET if len(address) == 4 else socket.AF_INET6
    body = struct.pack("=BBBBI", family, prefix, 0, scope, index)
    body += attribute(IFA_LOCAL, address) + attribute(IFA_ADDRESS, address) + attributes
    return _message(RTM_NEWADDR, REQUEST | flags | CREATE | REPLACE, body)


def _retrans_time(table: str, index: int) -> bytes:
    parameters = attribute(NDTPA_IFINDEX, struct.pack("=I", index))
    parameters += attribute(NDTPA_RETRANS_TIME, struct.pack("=Q", neighbor_cache.RETRANS_TIME))
    body = bytes(4) + attribute(NDTA_NAME, table.encode() + b"\0") + attribute(NDTA_PARMS, parameters)
    return _message(RTM_SETNEIGHTBL, REQUEST | ACKNOWLEDGE, body)


def _message(kind: int, flags: int, body: bytes) -> bytes:
    return HEADER.pack(HEADER.size + len(body), kind, flags, 0, 0) + body


def _request(route: socket.socket, message: bytes, *tolerated: int) -> bool:
    """Send a request. Return False if it failed with a tolerated errno. Raises OSError."""
    route.send(message)
    return not _read_ack(route, tolerated)


def _read_ack(route: socket.socket, tolerated: Iterable[int]) -> int:
    """Return the errno of the next reply, or 0. Raises OSError unless it is tolerated."""
    reply = route.recv(65536)
    kind = HEADER.unpack_from(reply)[1]
    error = -struct.unpack_from("=i", reply, HEADER.size)[0] if kind == NLMSG_ERROR else 0
    if error and error not in tolerated:
        raise OSError(error, os.strerror(error), "rtnetlink")
    return error
