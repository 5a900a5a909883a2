"""Types that the pcap and pcapng readers share."""

from typing import NamedTuple

MAX_PACKET_BYTES = 1 << 18  # libpcap's limit
# These keywords of `Packet.error` mean that the file is damaged, as opposed to a frame on the air.
DAMAGE = frozenset({"file", "gzip", "cut", "record", "block"})


class Interface(NamedTuple):
    """A capturing interface."""

    link_type: int
    snap_length: int  # bytes kept per packet; 0 means all
    resolution: int  # timestamp units per second
    time_offset: int = 0  # s
    has_fcs: bool = False  # frames end in their frame check sequence


class Section(NamedTuple):
    """The context needed to read packets: a pcap file's header, or a pcapng section's header and interfaces."""

    byte_order: str = "<"  # as in `struct`
    interfaces: tuple[Interface, ...] = ()


class Packet(NamedTuple):
    """A captured packet or, without a link type, a defect of the file."""

    offset: int  # of the record or block in the uncompressed file
    size: int  # bytes in the file, including the record's header
    time: int | None = None  # ns since 1970
    link_type: int | None = None
    length: int | None = None  # bytes on the wire
    data: bytes = b""
    error: str | None = None  # "keyword: details"
    has_fcs: bool = False
    interface: int = 0
