"""Live capture from a Linux interface through a TPACKET_V3 ring buffer.

See packet(7) and the kernel's Documentation/networking/packet_mmap.rst.
"""

import errno
import fcntl
import mmap
import select
import socket
import struct
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from roamcast.emulation.capture.pcap import ETHERNET, RADIOTAP, file_header
from roamcast.emulation.linux import genetlink
from roamcast.emulation.records import AppendOnlyFile
from roamcast.errors import RoamcastError
from roamcast.node.host.network.netlink import attribute

SOL_PACKET = 263
PACKET_RX_RING = 5
PACKET_STATISTICS = 6
PACKET_VERSION = 10
TPACKET_V3 = 2
ETH_P_ALL = 0x0003
BLOCK, BLOCKS = 1 << 18, 16  # bytes; 4 MiB in all
FRAME = 2048  # bytes that the kernel expects; longer ones fit as well
BLOCK_TIMEOUT = 50  # ms after which the kernel releases a partly filled block
TP_STATUS_USER = 1
LINK_TYPES = {1: ETHERNET, 772: ETHERNET, 803: RADIOTAP}  # of ARPHRD_: Ethernet, loopback, radiotap
SIOCGIFHWADDR = 0x8927
SIOCSIFFLAGS = 0x8914
IFF_UP = 1
REOPEN_INTERVAL = 0.5  # s between attempts to reopen a missing interface

NL80211 = "nl80211"
NEW_INTERFACE = 7
DEL_INTERFACE = 8
IFINDEX = 3
IFNAME = 4
IFTYPE = 5
FLAGS = 23
MONITOR = 6
CONTROL = 3
OTHER_BSS = 4

_BLOCK_HEAD = struct.Struct("=IIIII")  # tpacket_block_desc: version, private offset, status, frames, first offset
_FRAME_HEAD = struct.Struct("=I16sIH")  # tpacket3_hdr: next offset, pcap record header, status, data offset


class SnifferError(RoamcastError):
    """An interface cannot be captured. The message is one sentence."""


def open_ring(interface: str, blocks: int = BLOCKS, retire: int = BLOCK_TIMEOUT) -> tuple[socket.socket, int]:
    """Return a packet socket with a receive ring of `blocks`, and the interface's pcap link type.

    The kernel releases a block after at most `retire` ms. Raises SnifferError.
    """
    try:
        sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    except PermissionError:
        raise SnifferError("listening to an interface needs root, or the capability CAP_NET_RAW") from None
    try:
        link_type = _link_type(sock, interface)
        sock.setsockopt(SOL_PACKET, PACKET_VERSION, TPACKET_V3)
        sock.setsockopt(
            SOL_PACKET, PACKET_RX_RING, struct.pack("=7I", BLOCK, blocks, FRAME, BLOCK * blocks // FRAME, retire, 0, 0)
        )
        sock.bind((interface, ETH_P_ALL))
    except OSError as error:
        sock.close()
        if error.errno == errno.ENODEV:
            names = ", ".join(name for _, name in socket.if_nameindex())
            raise SnifferError(f"there is no interface {interface}; there are {names}") from None
        raise SnifferError(f"cannot listen to {interface}: {error.strerror}") from None
    except SnifferError:
        sock.close()
        raise
    return sock, link_type


def _link_type(sock: socket.socket, interface: str) -> int:
    """Return the interface's pcap link type. Raises SnifferError, or OSError if the interface is gone."""
    kind = struct.unpack_from("=H", fcntl.ioctl(sock, SIOCGIFHWADDR, struct.pack("40s", interface.encode()[:15])), 16)[
        0
    ]
    if kind not in LINK_TYPES:
        raise SnifferError(f"{interface} carries neither Ethernet nor radiotap frames; give another interface")
    return LINK_TYPES[kind]


class Ring:
    """The receive ring of a socket from `open_ring`. `dropped` counts the frames lost to overflow."""

    def __init__(self, sock: socket.socket, blocks: int = BLOCKS) -> None:
        self.socket = sock
        self.dropped = 0
        self._blocks = blocks
        self._block = 0
        self._memory = mmap.mmap(sock.fileno(), BLOCK * blocks)

    def records(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield (pcap record header, frame) for all frames that the kernel has released."""
        ring = self._memory
        while True:
            start = self._block * BLOCK
            _, _, status, frames, first = _BLOCK_HEAD.unpack_from(ring, start)
            if not status & TP_STATUS_USER:
                break
            at = start + first
            for _ in range(frames):
                to_next, record, _, to_data = _FRAME_HEAD.unpack_from(ring, at)
                begin = at + to_data
                yield record, ring[begin : begin + int.from_bytes(record[8:12], "little")]
                at += to_next
            struct.pack_into("=I", ring, start + 8, 0)  # TP_STATUS_KERNEL
            self._block = (self._block + 1) % self._blocks
        _, dropped, _ = struct.unpack("=III", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 12))
        self.dropped += dropped

    def close(self) -> None:
        self._memory.close()
        self.socket.close()


class Sniffer:
    """Captures an interface to a new pcap file. `interruptions` counts how often the interface went down."""

    def __init__(self, interface: str, path: Path) -> None:
        """Raises SnifferError, and OSError for the file."""
        self._interface = interface
        self.frames = self.dropped = self.interruptions = 0
        sock, self._link_type = open_ring(interface)
        self._ring: Ring | None = Ring(sock)
        self._file = AppendOnlyFile(path, file_header(self._link_type))

    def run(self, running: Callable[[], bool]) -> None:
        """Capture while `running()` is true, across outages. Raises SnifferError if the link type changes."""
        try:
            while running():
                if self._ring is None:
                    self._reopen()
                elif not self._poll(self._ring):
                    self._close_ring(self._ring)
        finally:
            self.close()

    def take(self) -> None:
        """Move the available frames to the file's buffer. Raises DiskFull."""
        if self._ring is not None:
            self._drain(self._ring)

    def close(self) -> None:
        """Drain the ring and flush the file. Raises DiskFull."""
        if self._ring is not None:
            self._close_ring(self._ring)
        self._file.flush()

    def _poll(self, ring: Ring) -> bool:
        """Wait briefly for frames and store them. Return whether the interface still exists."""
        poll = select.poll()
        poll.register(ring.socket, select.POLLIN | select.POLLERR)
        poll.poll(2 * BLOCK_TIMEOUT)
        # The kernel reports only that the interface went down, not what becomes of it afterwards. So ask every time.
        name, _, _, kind, _ = ring.socket.getsockname()
        if ring.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            self.interruptions += 1
        if name:
            self._check_link_type(LINK_TYPES.get(kind))
        self._drain(ring)
        return bool(name)

    def _drain(self, ring: Ring) -> None:
        before = ring.dropped
        for head, data in ring.records():
            self._file.append(head + data)
            self.frames += 1
        self.dropped += ring.dropped - before

    def _close_ring(self, ring: Ring) -> None:
        time.sleep(2 * BLOCK_TIMEOUT / 1000)  # until the kernel releases the current block
        self._drain(ring)
        ring.close()
        self._ring = None

    def _reopen(self) -> None:
        try:
            sock, link_type = open_ring(self._interface)
        except SnifferError:
            time.sleep(REOPEN_INTERVAL)
            return
        try:
            self._check_link_type(link_type)
        except SnifferError:
            sock.close()
            raise
        self._ring = Ring(sock)

    def _check_link_type(self, link_type: int | None) -> None:
        if link_type != self._link_type:
            raise SnifferError(
                f"{self._interface} now carries frames of another kind, as when a radio enters or "
                f"leaves monitor mode; the capture ends after {self.frames:,} frames: start another"
            )


class Monitor:
    """Context manager that adds a monitor interface to a radio and yields its name."""

    def __init__(self, interface: str, name: str | None = None) -> None:
        self._interface = interface
        self._name = name

    def __enter__(self) -> str:
        return self.add()

    def add(self) -> str:
        """Add the monitor and return its name. Outside a context it lasts as long as the radio. Raises SnifferError."""
        try:
            index = socket.if_nametoindex(self._interface)
        except OSError:
            names = ", ".join(name for _, name in socket.if_nameindex())
            raise SnifferError(f"there is no interface {self._interface}; there are {names}") from None
        name = self._name or f"mon{index}"
        flags = attribute(CONTROL, b"") + attribute(OTHER_BSS, b"")
        try:
            with genetlink.open_socket() as control:
                kind = genetlink.family(control, NL80211)
                genetlink.request(
                    control,
                    kind,
                    NEW_INTERFACE,
                    attribute(IFINDEX, struct.pack("=I", index))
                    + attribute(IFNAME, name.encode() + b"\0")
                    + attribute(IFTYPE, struct.pack("=I", MONITOR))
                    + attribute(FLAGS, flags),
                )
                self._index = socket.if_nametoindex(name)
                _set_up(name)
        except OSError as error:
            raise SnifferError(
                f"{self._interface} cannot go into monitor mode ({error.strerror}); capture without "
                "--monitor, or use a radio that has monitor mode"
            ) from None
        return name

    def __exit__(self, *failure: object) -> None:
        try:
            with genetlink.open_socket() as control:
                genetlink.request(
                    control,
                    genetlink.family(control, NL80211),
                    DEL_INTERFACE,
                    attribute(IFINDEX, struct.pack("=I", self._index)),
                )
        except OSError:
            pass  # the monitor vanished with its radio


def _set_up(name: str) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        fcntl.ioctl(probe, SIOCSIFFLAGS, struct.pack("16sH22x", name.encode(), IFF_UP))
