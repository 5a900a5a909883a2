"""The framing of netlink(7), for the node's questions to the kernel and for the emulation's."""

from __future__ import annotations

import struct
from collections.abc import Iterator

NLMSG_ERROR, NLMSG_DONE = 2, 3
REQUEST, DUMP = 1, 0x300
HEADER = struct.Struct("=IHHII")  # length, kind, flags, sequence, port


def messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    """(kind, body) of each message that was read at once."""
    at = 0
    while at + HEADER.size <= len(data):
        length, kind, *_ = HEADER.unpack_from(data, at)
        if length < HEADER.size:
            return
        yield kind, data[at + HEADER.size : at + length]
        at += (length + 3) & ~3


def attributes(data: bytes, at: int, end: int | None = None) -> dict[int, bytes]:
    """The attributes from `at` on. Raises ValueError for one that is cut off."""
    found, end = {}, len(data) if end is None else end
    while at + 4 <= end:
        length, kind = struct.unpack_from("=HH", data, at)
        if length < 4 or at + length > end:
            raise ValueError("an attribute that is cut off")
        found[kind & 0x3FFF] = data[at + 4 : at + length]
        at += (length + 3) & ~3
    return found


def attribute(kind: int, value: bytes) -> bytes:
    """One attribute, padded to four bytes."""
    length = 4 + len(value)
    return struct.pack("=HH", length, kind) + value + bytes(-length % 4)
