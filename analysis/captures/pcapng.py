"""The blocks and options of pcapng (draft-ietf-opsawg-pcapng, sections 3.5 and 4)."""

import struct
from collections.abc import Iterator

from roamcast.analysis.captures.packet import MAX_PACKET_BYTES, Interface, Packet, Section

MAX_BLOCK_BYTES = 1 << 20
SECTION = 0x0A0D0D0A
INTERFACE = 1
OBSOLETE_PACKET = 2
SIMPLE_PACKET = 3
STATISTICS = 5
ENHANCED_PACKET = 6
MIN_BYTES = {SECTION: 28, INTERFACE: 20, OBSOLETE_PACKET: 32, SIMPLE_PACKET: 16, STATISTICS: 24, ENHANCED_PACKET: 32}
SECTION_MAGIC = struct.pack("<I", SECTION)
BYTE_ORDERS = {struct.pack(order + "I", 0x1A2B3C4D): order for order in "<>"}
IF_TSRESOL = 9
IF_FILTER = 11
IF_FCSLEN = 13
IF_TSOFFSET = 14
EPB_FLAGS = 2
EPB_DROPCOUNT = 4
ISB_IFDROP = 5
ISB_OSDROP = 7
RECEIVE_ERROR = "received: the interface reports errors in this frame"
FILTERED = "filtered: an interface kept only the frames that passed a capture filter"


def block_size(section: Section, data: bytes, position: int) -> int | None:
    """Return the size of the block at `position`, or None unless a complete block starts there."""
    order: str | None = section.byte_order
    if data.startswith(SECTION_MAGIC, position):
        order = BYTE_ORDERS.get(data[position + 8 : position + 12])
    if order is None or len(data) < position + 12:
        return None
    kind, size = struct.unpack_from(order + "II", data, position)
    if size % 4 or not MIN_BYTES.get(kind, 12) <= size <= MAX_BLOCK_BYTES:
        return None
    return int(size) if data[position + size - 4 : position + size] == data[position + 4 : position + 8] else None


def update_section(section: Section, block: bytes) -> Section:
    """Return the context that applies after `block`."""
    order = section.byte_order
    kind = _integer(block[:4], order)
    if kind == SECTION:
        return Section(BYTE_ORDERS[block[8:12]])
    if kind != INTERFACE:
        return section
    link_type, snap_length = struct.unpack_from(order + "HxxI", block, 8)
    options = _options(block, 16, order)
    power = (options.get(IF_TSRESOL) or b"\6")[0]
    resolution = 2 ** (power & 127) if power & 128 else 10**power
    time_offset = _integer(options.get(IF_TSOFFSET), order)
    has_fcs = any(options.get(IF_FCSLEN, b""))
    return Section(order, (*section.interfaces, Interface(link_type, snap_length, resolution, time_offset, has_fcs)))


def read_block(section: Section, block: bytes, offset: int) -> Iterator[Packet]:
    """Yield the block's packet, and any drops or capture filter that it reports. Other block types yield nothing."""
    order = section.byte_order
    kind = _integer(block[:4], order)
    if kind in (ENHANCED_PACKET, OBSOLETE_PACKET, SIMPLE_PACKET):
        yield from _read_packet(section, kind, block, offset)
    elif kind == INTERFACE and _options(block, 16, order).get(IF_FILTER, b"").strip(b"\0 "):
        yield Packet(offset, len(block), error=FILTERED)
    elif kind == STATISTICS:
        options = _options(block, 20, order)
        # Writers that lack a count state -1.
        if dropped := sum(max(_integer(options.get(code), order), 0) for code in (ISB_IFDROP, ISB_OSDROP)):
            yield Packet(offset, len(block), error=f"dropped: the capturing host missed {dropped:,} packets so far")


def _read_packet(section: Section, kind: int, block: bytes, offset: int) -> Iterator[Packet]:
    order = section.byte_order
    size = len(block)
    start = MIN_BYTES[kind] - 4
    number = 0
    timestamp = None
    room = size - MIN_BYTES[kind]
    if kind == SIMPLE_PACKET:
        (length,) = struct.unpack_from(order + "I", block, 8)
        captured = min(length, room, (section.interfaces[0].snap_length if section.interfaces else 0) or length)
    else:
        layout = "IIIII" if kind == ENHANCED_PACKET else "HxxIIII"
        number, high, low, captured, length = struct.unpack_from(order + layout, block, 8)
        timestamp = high << 32 | low
    if number >= len(section.interfaces) or captured > min(room, length) or length > MAX_PACKET_BYTES:
        yield Packet(offset, size, error="block: invalid interface or packet length")
        return
    interface = section.interfaces[number]
    options = _options(block, start + captured + -captured % 4, order)
    if (dropped := _integer(options.get(EPB_DROPCOUNT), order)) > 0:
        yield Packet(offset, 0, error=f"dropped: the capturing host missed {dropped:,} packets here")
    flags = _integer(options.get(EPB_FLAGS), order)
    error = RECEIVE_ERROR if flags >> 24 else None
    time = None if timestamp is None else timestamp * 10**9 // interface.resolution + interface.time_offset * 10**9
    if time is not None and not 0 <= time < 2**63:
        time = None
        error = "block: the timestamp is before 1970 or after 2262"
    data = block[start : start + captured]
    has_fcs = interface.has_fcs or bool(flags >> 5 & 15)
    yield Packet(offset, size, time, interface.link_type, length, data, error, has_fcs, number)


def _options(block: bytes, position: int, order: str) -> dict[int, bytes]:
    options = {}
    while position + 8 <= len(block):
        code, length = struct.unpack_from(order + "HH", block, position)
        if code == 0:
            break
        options[code] = block[position + 4 : position + 4 + length]
        position += 4 + length + -length % 4
    return options


def _integer(value: bytes | None, order: str) -> int:
    return int.from_bytes(value[:8], "little" if order == "<" else "big", signed=True) if value else 0
