"""What the readers of pcap and pcapng share: a part of a capture, its interfaces, and a packet."""

from __future__ import annotations

from typing import NamedTuple

LATEST = 2**63 - 1  # ns since 1970
LARGEST = 1 << 18  # bytes of a packet, as libpcap allows them


class Interface(NamedTuple):
    link: int  # type of its link layer
    snap: int  # bytes kept of a packet at most, 0: all
    units: int  # of its stamps, in a second
    offset: int  # s to add to them
    checked: bool = False  # its frames end in their check sequence
    number: int = 0  # in the file; see `Part.known`


class Part(NamedTuple):
    """A part of a capture: the packets that begin in [start, end) of its bytes, unpacked ones if gzip packed it."""

    path: str
    start: int
    end: int | None  # None: where the file ends
    form: str  # pcap, pcapng; else why it is neither
    order: str = "<"
    interfaces: tuple[Interface, ...] = ()
    packed: bool = False
    held: tuple[tuple[int, int], ...] = ()  # (interface, its packets) in the section of pcapng, before `start`
    known: tuple[tuple[int, bytes], ...] = ()  # the file's interfaces so far: number in their section, and names


class Packet(NamedTuple):
    offset: int  # bytes from the beginning of the file, unpacked, to its header
    size: int  # bytes of the file that it takes, header included
    time: int | None  # ns since 1970
    link: int | None  # type of the link layer
    length: int | None  # bytes on the wire
    data: bytes
    fault: str | None = None  # what is wrong with it
    checked: bool = False  # it ends in its check sequence
    dropped: int = 0  # packets that the capturing host missed just before it
    interface: int = 0  # its number in the file


def nanoseconds(stamp: int, face: Interface) -> int | None:
    """Since 1970; None for a time that the table cannot hold."""
    found = stamp * 1_000_000_000 // face.units + face.offset * 1_000_000_000
    return found if 0 <= found <= LATEST else None
