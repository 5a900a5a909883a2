"""The options at the end of a block of pcapng (draft-ietf-opsawg-pcapng, section 3.5)."""

from __future__ import annotations

import mmap
import struct
from collections.abc import Mapping
from typing import NamedTuple

RESOLUTION, CHECK_BYTES, OFFSET = 9, 13, 14  # if_tsresol, if_fcslen, if_tsoffset
NAMES = 2, 6  # if_name, if_MACaddr
FILTER = 11  # if_filter: a byte for its kind, then the filter
FLAGS, DROPPED = 2, 4  # epb_flags, epb_dropcount
COUNTS = 8, 6, 4  # isb_usrdeliv, isb_filteraccept, isb_ifrecv: from the file to the interface
DROPS = 5, 7  # isb_ifdrop, isb_osdrop
# those that are read: code -> bytes
OF_INTERFACE = {RESOLUTION: 1, CHECK_BYTES: 1, OFFSET: 8}
OF_PACKET = {FLAGS: 4, DROPPED: 8}
OF_STATISTICS = dict.fromkeys((*COUNTS, *DROPS), 8)


class Options(NamedTuple):
    numbers: dict[int, int]  # by code
    damaged: bool  # one leads out of the block, or one that is read has another size or stands twice
    others: dict[int, bytes]  # the values of those that are no numbers, by code


def read(data: bytes | mmap.mmap, at: int, end: int, order: str, sizes: Mapping[int, int]) -> Options:
    """The options in [at, end) that `sizes` names. `order`: of the bytes, as `struct` has it."""
    numbers: dict[int, int] = {}
    others: dict[int, bytes] = {}
    damaged = False
    while at + 4 <= end:
        code, length = struct.unpack_from(order + "HH", data, at)
        if code == 0:  # the end of options, which has no value and none behind it
            return Options(numbers, damaged or any(data[at:end]), others)
        if at + 4 + length > end or length != sizes.get(code, length) or code in numbers:
            damaged = True
        elif code in sizes:
            value = data[at + 4 : at + 4 + length]
            numbers[code] = int.from_bytes(value, "little" if order == "<" else "big", signed=code == OFFSET)
        else:
            others[code] = data[at + 4 : at + 4 + length]
        at += 4 + length + -length % 4
    return Options(numbers, damaged, others)
