"""The link-layer and IP addresses of host h, which are the same in every world.

Ethernet  02:00 and h in four bytes (locally administered)
IPv4      10.0.0.1 + h in 10.0.0.0/8, broadcast 10.255.255.255
IPv6      fe80:: with the interface identifier of that Ethernet address (RFC 4291, appendix A),
          and fd72:6f61:6d63::1 + h in a /64
"""

from ipaddress import IPv4Address, IPv6Address

from roamcast.node.schema.seeds import FIRST_HOST

INTERFACE = "wlan0"
INDEX = 77  # of the interface, in every namespace
IPV4_PREFIX = 8
IPV4_BROADCAST = IPv4Address("10.255.255.255")
IPV6_PREFIX = 64
_UNIQUE_LOCAL = int(IPv6Address("fd72:6f61:6d63::1"))
_MAC_PREFIX = b"\x02\x00"
NOBODY = -1  # host id for addresses outside the plan

_FIRST_IPV4 = int(FIRST_HOST)


def ipv4(host: int) -> IPv4Address:
    return IPv4Address(_FIRST_IPV4 + host)


def mac(host: int) -> bytes:
    return _MAC_PREFIX + host.to_bytes(4, "big")


def link_local(host: int) -> IPv6Address:
    station = mac(host)
    identifier = bytes([station[0] ^ 2]) + station[1:3] + b"\xff\xfe" + station[3:]
    return IPv6Address(b"\xfe\x80" + bytes(6) + identifier)


def ipv6(host: int) -> IPv6Address:
    return IPv6Address(_UNIQUE_LOCAL + host)


def host_of(frame: bytes, hosts: int) -> int | None:
    """Return the host that an Ethernet frame is addressed to: None for multicast, NOBODY for an unknown address."""
    if frame[0] & 1:
        return None
    host = int.from_bytes(frame[2:6], "big")
    return host if frame[:2] == _MAC_PREFIX and host < hosts else NOBODY
