"""The framing of netlink(7)."""

from __future__ import annotations

import struct
from collections.abc import Iterator

NLMSG_ERROR = 2
NLMSG_DONE = 3
REQUEST = 1
DUMP = 0x300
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
