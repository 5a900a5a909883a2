"""One-off tests of how the kernel and the link treat a node's address and port."""

import errno
import select
import socket
import struct
import time
from contextlib import closing

from roamcast.node.host.network.interface import InterfaceState, bind_to_device
from roamcast.node.host.network.netlink import REQUEST, attribute, query

ETH_P_ARP = 0x0806  # linux/if_ether.h
ETH_P_IP = 0x0800  # linux/if_ether.h
ARPHRD_ETHER = 1  # linux/if_arp.h
ARP_REQUEST = 1  # RFC 826
# The fields are two address types and their lengths, the operation, and the sender's and the target's two addresses.
ARP = struct.Struct("!HHBBH6s4s6s4s")
# A broadcast can be lost on a radio, so this many ARP probes are sent.
ARP_PROBES = 3
# Each probe waits this many seconds for its reply.
REPLY_TIME = 0.2
RTM_GETROUTE, RTA_DST, RTA_SRC, RTA_IIF = 26, 1, 2, 3  # linux/rtnetlink.h
ROUTE = struct.Struct("=BBB9x")  # the family, and the prefix lengths of destination and source


def hears_own_broadcast(name: str, state: InterfaceState, family: str, port: int) -> bool:
    """Broadcast an empty datagram to a port, and return whether its local copy has passed the firewall.

    Raises PermissionError if the firewall refuses to send it, and another OSError if the port is in use.
    """
    is_ipv6 = family == "ipv6"
    with socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        bind_to_device(sock, name)
        sock.bind(("", port))
        scope = (0, state.number) if is_ipv6 else ()
        sock.sendto(b"", (state.broadcast, port, *scope))
        readable, _, _ = select.select([sock], [], [], REPLY_TIME)
    return bool(readable)


def other_owner(name: str, address: str) -> str | None:
    """Return the MAC address of another host on the link that has this IPv4 address (RFC 5227, section 2.1.1).

    Raises PermissionError without root.
    """
    wanted = socket.inet_aton(address)
    with closing(socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)) as sock:
        sock.bind((name, ETH_P_ARP))
        *_, hardware_type, own_mac = sock.getsockname()
        if hardware_type != ARPHRD_ETHER:
            return None
        probe = ARP.pack(ARPHRD_ETHER, ETH_P_IP, 6, 4, ARP_REQUEST, own_mac, bytes(4), bytes(6), wanted)
        for _ in range(ARP_PROBES):
            sock.sendto(probe, (name, ETH_P_ARP, 0, 0, b"\xff" * 6))
            deadline = time.monotonic() + REPLY_TIME
            while (remaining := deadline - time.monotonic()) > 0 and select.select([sock], [], [], remaining)[0]:
                packet = sock.recv(ARP.size).ljust(ARP.size, b"\0")
                *_, sender_mac, sender_address, _, _ = ARP.unpack(packet)
                if sender_address == wanted and sender_mac != own_mac:
                    return str(sender_mac.hex(":"))
    return None


def is_source_refused(state: InterfaceState, source: str) -> bool:
    """Return whether the kernel drops IPv4 broadcasts from `source` on an interface, as `ip route get` would tell."""
    request = ROUTE.pack(socket.AF_INET, 32, 32)
    request += attribute(RTA_DST, socket.inet_aton(state.broadcast))
    request += attribute(RTA_SRC, socket.inet_aton(source))
    request += attribute(RTA_IIF, struct.pack("=I", state.number))
    try:
        next(query(socket.NETLINK_ROUTE, RTM_GETROUTE, REQUEST, request), None)
    except OSError as error:
        return error.errno in (errno.EXDEV, errno.EINVAL)
    return False
