"""What the blocks of pcapng say (draft-ietf-opsawg-pcapng, section 4). capture.py finds them in a file."""

from __future__ import annotations

import mmap
import struct
from collections import Counter

from roamcast.analysis.captures import options
from roamcast.analysis.captures.packet import LARGEST, Interface, Packet, Part, nanoseconds

LARGEST_BLOCK = 1 << 20  # bytes of a block of pcapng; larger ones are no blocks
SECTION, INTERFACE, OLD_PACKET, SIMPLE, STATISTICS, PACKET = 0x0A0D0D0A, 1, 2, 3, 5, 6  # types of blocks of pcapng
BYTE_ORDER = 0x1A2B3C4D
OTHER_BLOCKS = {4, 5, 7, 8, 9, 10, 11, 0xBAD, 0x40000BAD, *range(0x201, 0x20A)}  # known, and without packets
BLOCKS = {SECTION, INTERFACE, OLD_PACKET, SIMPLE, PACKET, *OTHER_BLOCKS}
GARBLED = "block: says that the frame was received with errors"
UNKNOWN = "block: of the unknown type"
MISCOUNTED = "the statistics of an interface count"
FILTERED = "filtered: an interface kept only the frames that passed a capture filter"
VERSIONS = ((1, 0), (1, 2))  # some writers said 1.2 for the same
PACKETS = (PACKET, OLD_PACKET, SIMPLE)
USUAL = (*PACKETS, SECTION, INTERFACE, 4, STATISTICS)
MOST_KNOWN, LONGEST_NAME = 256, 256  # interfaces that are recognized in later sections, by so many bytes
UNCOUNTED = 2**64 - 1  # what a writer that lacks a count may state


def flaw(part: Part, data: bytes, at: int, kind: int, size: int) -> str | None:
    """What is wrong with a block without a packet."""
    if kind == SECTION and (version := struct.unpack_from(part.order + "HH", data, at + 12)) not in VERSIONS:
        return f"block: begins a section of the unknown version {version[0]}.{version[1]}, which is read as 1.0"
    if kind == INTERFACE and size < 20:
        return "block: an interface description is too short"
    if kind == INTERFACE:
        told = options.read(data, at + 16, at + size - 4, part.order, options.OF_INTERFACE)
        if told.damaged:
            return "block: an interface has damaged options, so the times of its packets may be wrong"
        if told.others.get(options.FILTER, b"").strip(b"\0 "):
            return FILTERED
    if kind in OTHER_BLOCKS and size >= 32:
        face, kept, length = struct.unpack_from(part.order + "I8xII", data, at + 8)
        if face < len(part.interfaces) and 0 < kept <= min(length, size - 32) and length <= LARGEST:
            return f"block: holds a packet, but has the type {kind:#x}"
    return None if kind in BLOCKS else f"{UNKNOWN} {kind:#x}"


def order_of(data: bytes | mmap.mmap, at: int) -> str | None:
    """The byte order of a section that begins here."""
    return next(
        (
            order
            for order in "<>"
            if len(data) >= at + 12 and struct.unpack_from(order + "I", data, at + 8)[0] == BYTE_ORDER
        ),
        None,
    )


def stated_size(part: Part, data: bytes | mmap.mmap, at: int) -> int:
    kind, size = struct.unpack_from(part.order + "II", data, at)
    if kind == SECTION and (order := order_of(data, at)):
        (size,) = struct.unpack_from(order + "I", data, at + 4)
    return int(size)


def block(part: Part, data: bytes | mmap.mmap, at: int) -> tuple[int, int] | None:
    """(type, size) of the block that begins here; None for what is no whole block."""
    if len(data) < at + 12:
        return None
    (kind,) = struct.unpack_from(part.order + "I", data, at)
    order = part.order
    if kind == SECTION:
        order = order_of(data, at) or ""
        if not order:
            return None
    (size,) = struct.unpack_from(order + "I", data, at + 4)
    least = 28 if kind == SECTION else 12
    if size % 4 or not least <= size <= LARGEST_BLOCK or at + size > len(data):
        return None
    return (kind, size) if struct.unpack_from(order + "I", data, at + size - 4)[0] == size else None


def described(part: Part, data: bytes | mmap.mmap, at: int, kind: int, size: int) -> Part:
    """What is known of the section and its interfaces behind a block."""
    if kind == SECTION:
        return part._replace(order=order_of(data, at) or part.order, interfaces=())
    if kind != INTERFACE or size < 20:
        return part
    link, snap = struct.unpack_from(part.order + "HxxI", data, at + 8)
    told, _, others = options.read(data, at + 16, at + size - 4, part.order, options.OF_INTERFACE)
    power, offset, checked = told.get(options.RESOLUTION, 6), told.get(options.OFFSET, 0), told.get(options.CHECK_BYTES)
    units = 2 ** (power & 127) if power & 128 else 10**power
    which = len(part.interfaces), b"/".join(others.get(code, b"")[:LONGEST_NAME] for code in options.NAMES)
    known = part.known if which in part.known or len(part.known) == MOST_KNOWN else (*part.known, which)
    face = Interface(link, snap, units, offset, bool(checked), known.index(which) if which in known else which[0])
    return part._replace(interfaces=(*part.interfaces, face), known=known)


def missed(offset: int, size: int, count: int, when: str) -> Packet:
    """A row for packets that the capture says it missed; otherwise they would pass for losses on the air."""
    return Packet(offset, size, None, None, None, b"", f"dropped: the capturing host missed {count:,} packets {when}")


def packet(part: Part, data: bytes, at: int, kind: int, size: int, offset: int) -> Packet:
    """The packet in a block."""
    head, room = {PACKET: (20, 32), OLD_PACKET: (20, 32), SIMPLE: (4, 16)}[kind]
    if size < room:
        return Packet(offset, size, None, None, None, b"", "block: too short for a packet")
    number, stamp = 0, None
    if kind == SIMPLE:
        (length,) = struct.unpack_from(part.order + "I", data, at + 8)
        kept = min(length, size - room, (part.interfaces[0].snap if part.interfaces else 0) or length)
    else:
        number, high, low, kept, length = struct.unpack_from(
            part.order + ("IIIII" if kind == PACKET else "HxxIIII"), data, at + 8
        )
        stamp = high << 32 | low
    if number >= len(part.interfaces):
        return Packet(
            offset, size, None, None, length, b"", f"block: of interface {number}, which the file does not describe"
        )
    face = part.interfaces[number]
    start, fault = at + 8 + head, None
    if kept > size - room:
        kept, fault = size - room, f"block: says that {kept} bytes were kept and has room for {size - room}"
    elif not kept <= length <= LARGEST:
        fault = f"block: says that {kept} bytes of {length} were kept"
    flags = dropped = 0
    if kind != SIMPLE and size - room - kept >= 4:
        told, damaged, _ = options.read(data, start + kept + -kept % 4, at + size - 4, part.order, options.OF_PACKET)
        flags, dropped = told.get(options.FLAGS, 0), told.get(options.DROPPED, 0)
        if damaged:
            fault = fault or "block: a packet has damaged options, which may hide errors or missed packets"
    if kind == OLD_PACKET:
        dropped = struct.unpack_from(part.order + "H", data, at + 10)[0] % 0xFFFF  # all ones: unknown
    if flags >> 24:
        fault = fault or GARBLED
    time = None if stamp is None else nanoseconds(stamp, face)
    if time is None and stamp is not None:
        fault = fault or "block: its time is before 1970 or after 2262"
    return Packet(
        offset,
        size,
        time,
        face.link,
        length,
        data[start : start + kept],
        fault,
        face.checked or bool(flags >> 5 & 15),
        dropped,
        face.number,
    )


def count(held: Counter[int], part: Part, data: bytes | mmap.mmap, at: int, kind: int) -> None:
    """Keep `held`, the packets of each interface in the section so far, up to date behind a block."""
    if kind == SECTION:
        held.clear()
    elif kind in PACKETS:
        held[0 if kind == SIMPLE else struct.unpack_from(part.order + "IH"[kind == OLD_PACKET], data, at + 8)[0]] += 1


def statistics(part: Part, data: bytes, at: int, size: int, offset: int, held: Counter[int]) -> Packet | None:
    """A row for what a block of statistics shows to be missing or wrong. `held`: as `count` has it."""
    told, damaged, _ = options.read(data, at + 20, at + size - 4, part.order, options.OF_STATISTICS)
    told = {code: number for code, number in told.items() if number != UNCOUNTED}
    (number,) = struct.unpack_from(part.order + "I", data, at + 8)
    counts = [told[code] for code in options.COUNTS if code in told]
    counted = next((count for count in counts if count != held[number]), held[number])
    if damaged:
        why = "block: statistics have damaged options"
    elif size < 24 or number >= len(part.interfaces):
        why = "block: statistics of an interface that the file does not describe"
    elif dropped := sum(told.get(code, 0) for code in options.DROPS):
        return missed(offset, size, dropped, "so far")
    elif counted != held[number]:
        word = "dropped" if counted > held[number] else "block"
        why = f"{word}: {MISCOUNTED} {counted:,} packets so far, and the file holds {held[number]:,}"
    else:
        return None
    return Packet(offset, size, None, None, None, b"", why)
