"""Packet sockets that connect a real device to the emulated medium (packet(7)).

A port is an interface of this machine. The device behind it sends and receives the frames of one host.
"""

import socket
import struct

from roamcast.emulation.linux.kernel import Unsupported
from roamcast.node.host.network import nl80211

SOL_PACKET = 263
PACKET_ADD_MEMBERSHIP = 1
PACKET_IGNORE_OUTGOING = 23
PROMISCUOUS = 1
ALL_PROTOCOLS = 0x0003
MAX_FRAME_BYTES = 1518  # for an MTU of 1500; longer frames come from receive offloading (GRO)


def open_port(interface: str) -> int:
    """Return the descriptor of a promiscuous, non-blocking packet socket on `interface`. Raises Unsupported."""
    names = [name for _, name in socket.if_nameindex()]
    if interface not in names:
        raise Unsupported(f"there is no interface {interface} for a host's radio; there are {', '.join(names)}")
    try:
        sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    except PermissionError:
        raise Unsupported(f"{interface} as a host's radio needs root, or the capability CAP_NET_RAW") from None
    try:
        index = socket.if_nametoindex(interface)
        sock.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
        sock.setsockopt(SOL_PACKET, PACKET_ADD_MEMBERSHIP, struct.pack("=iHH8x", index, PROMISCUOUS, 0))
        sock.bind((interface, ALL_PROTOCOLS))
    except OSError as error:
        sock.close()
        raise Unsupported(
            f"{interface} cannot be a host's radio ({error.strerror}); is it up? (ip link set {interface} up)"
        ) from None
    sock.setblocking(False)
    return sock.detach()


def is_radio(interface: str) -> bool:
    """Return whether an interface is an 802.11 radio."""
    try:
        nl80211.cell(socket.if_nametoindex(interface))
    except OSError:
        return False
    return True
