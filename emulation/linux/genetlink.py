"""A minimal generic netlink client (include/uapi/linux/genetlink.h in the kernel)."""

import os
import socket
import struct
import sys

from roamcast.emulation.linux.netlink import ACKNOWLEDGE
from roamcast.node.host.network import netlink
from roamcast.node.host.network.netlink import HEADER, NLMSG_ERROR, REQUEST, attribute

NETLINK_GENERIC = 16
SOL_NETLINK = 270
NETLINK_CAP_ACK = 10
CONTROLLER = 16
GET_FAMILY = 3
FAMILY_ID = 1
FAMILY_NAME = 2
GENERIC = struct.Struct("=BBH")  # command, version, reserved
HEADERS_BYTES = HEADER.size + GENERIC.size
MAX_REPLY_BYTES = 16384
VERSION = 1


def open_socket(port: int = 0) -> socket.socket:
    """Open a socket in the current network namespace. With `port` 0, the kernel assigns the port id."""
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_GENERIC)
    try:
        sock.setsockopt(SOL_NETLINK, NETLINK_CAP_ACK, 1)  # errors do not echo the request
        sock.bind((port, 0))
    except OSError:
        sock.close()
        raise
    return sock


def family(sock: socket.socket, name: str) -> int:
    """Return a family's id. Raises OSError (FileNotFoundError for an unknown family)."""
    sock.send(message(CONTROLLER, GET_FAMILY, attribute(FAMILY_NAME, name.encode() + b"\0")))
    reply = sock.recv(MAX_REPLY_BYTES)
    _check_ack(reply, name)
    return int.from_bytes(attributes(reply)[FAMILY_ID], sys.byteorder)


def request(sock: socket.socket, kind: int, command: int, body: bytes = b"") -> int:
    """Send a command and return the code in its acknowledgement. Raises OSError."""
    sock.send(message(kind, command, body, REQUEST | ACKNOWLEDGE))
    while True:  # notifications may precede the acknowledgement
        reply = sock.recv(MAX_REPLY_BYTES)
        if HEADER.unpack_from(reply)[1] == NLMSG_ERROR:
            return _check_ack(reply, "generic netlink")


def message(kind: int, command: int, body: bytes, flags: int = REQUEST, sequence: int = 0) -> bytes:
    return HEADER.pack(HEADERS_BYTES + len(body), kind, flags, sequence, 0) + GENERIC.pack(command, VERSION, 0) + body


def attributes(data: bytes) -> dict[int, bytes]:
    """Return the attributes of one message. Raises ValueError if it is truncated."""
    end = int.from_bytes(data[:4], sys.byteorder)
    if end > len(data):
        raise ValueError("a truncated message")
    return netlink.attributes(data, HEADERS_BYTES, end)


def _check_ack(reply: bytes, context: str) -> int:
    """Return an acknowledgement's code, or 0 for other messages. Raises OSError for a negative code."""
    if HEADER.unpack_from(reply)[1] != NLMSG_ERROR:
        return 0
    code: int = struct.unpack_from("=i", reply, HEADER.size)[0]
    if code < 0:
        raise OSError(-code, os.strerror(-code), context)
    return code
