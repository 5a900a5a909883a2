"""Framing and requests of netlink(7)."""

import socket
import struct
from collections.abc import Generator, Iterator

NLMSG_ERROR = 2
NLMSG_DONE = 3
REQUEST = 1
DUMP = 0x300
TIMEOUT = 0.1  # s that the kernel may take to answer
HEADER = struct.Struct("=IHHII")  # length, kind, flags, sequence, port


def messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield (type, body) for each message in a datagram."""
    offset = 0
    while offset + HEADER.size <= len(data):
        length, kind, *_ = HEADER.unpack_from(data, offset)
        if length < HEADER.size:
            return
        yield kind, data[offset + HEADER.size : offset + length]
        offset += (length + 3) & ~3


def attributes(data: bytes, offset: int, end: int | None = None) -> dict[int, bytes]:
    """Return the attributes from `offset` on, by type. Raises ValueError if one is truncated."""
    found = {}
    end = len(data) if end is None else end
    while offset + 4 <= end:
        length, kind = struct.unpack_from("=HH", data, offset)
        if length < 4 or offset + length > end:
            raise ValueError("truncated attribute")
        found[kind & 0x3FFF] = data[offset + 4 : offset + length]
        offset += (length + 3) & ~3
    return found


def attribute(kind: int, value: bytes) -> bytes:
    """Encode an attribute, padded to four bytes."""
    length = 4 + len(value)
    return struct.pack("=HH", length, kind) + value + bytes(-length % 4)


def query(protocol: int, kind: int, flags: int, body: bytes) -> Generator[bytes]:
    """Send a request to the kernel, and yield the body of each reply. Raises OSError."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as kernel:
        kernel.settimeout(TIMEOUT)
        kernel.send(HEADER.pack(HEADER.size + len(body), kind, flags, 0, 0) + body)
        while True:
            for reply_type, reply in messages(kernel.recv(65536)):
                if reply_type in (NLMSG_DONE, NLMSG_ERROR):
                    if code := -struct.unpack_from("=i", reply)[0]:
                        raise OSError(code, "netlink")
                    return
                yield reply
