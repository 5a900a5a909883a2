"""Per-host packet captures in pcap format with nanosecond timestamps.

The simulated medium carries only datagrams, so Ethernet, IPv4 and UDP headers are synthesized from the address plan.
Senders stamp the start of a frame and receivers its end. Link-layer retries are not written.
"""

import struct
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Final

from roamcast.emulation import addresses
from roamcast.emulation.radio.frame import Frame, HandshakeFrame
from roamcast.emulation.records import AppendOnlyFile, flush_all, room_for_records

MAGIC: Final = 0xA1B23C4D  # time stamps in nanoseconds
ETHERNET, RADIOTAP = 1, 127  # link types
AIR: Final = ".air.pcap"  # suffix of a host's 802.11 capture
SNAP_LENGTH: Final = 65535
MAX_BUFFERED: Final = 1 << 24  # bytes, over all hosts
MAX_BUFFERED_PER_HOST: Final = 1 << 15  # bytes; a buffer that fits the CPU cache is written faster

_FILE_HEADER: Final = struct.Struct("<IHHiIII")
_RECORD_HEADER: Final = struct.Struct("<IIII")
_HEADERS: Final = struct.Struct("!6s6sH BBHHHBBHII HHH")  # Ethernet, IPv4, and UDP up to its checksum
_BROADCAST_IP: Final = 0xFFFFFFFF  # 255.255.255.255, to which a real node sends
_BROADCAST_MAC: Final = b"\xff" * 6
_FIRST: Final = int(addresses.ipv4(0))
_IPV4: Final = 0x0800
_DO_NOT_FRAGMENT: Final = 0x4000
_TTL: Final = 1
_PROTOCOL_UDP: Final = 17


def file_header(link_type: int) -> bytes:
    """Return the pcap file header for a link type."""
    return _FILE_HEADER.pack(MAGIC, 2, 4, 0, 0, SNAP_LENGTH, link_type)


def ethernet_frame(sender: int, destination: int | None, port: int, datagram: bytes) -> bytes:
    """Wrap a datagram in Ethernet, IPv4 and UDP headers. A `destination` of None means broadcast."""
    headers, header_sum = _headers(sender, destination, port, len(datagram))
    data_sum = (int.from_bytes(datagram) % 0xFFFF) << (len(datagram) % 2 * 8)  # an odd end is padded with zero
    # A remainder of 0 stands for the sum 0xFFFF, whose checksum is 0, which UDP writes as 0xFFFF.
    return headers + (0xFFFF - (header_sum + data_sum) % 0xFFFF).to_bytes(2) + datagram


@lru_cache(maxsize=4096)
def _headers(sender: int, destination: int | None, port: int, size: int) -> tuple[bytes, int]:
    """Return the headers up to the UDP checksum, and their contribution to that checksum.

    The ones' complement sum of RFC 1071 equals the data, read as one integer, modulo 65535.
    """
    source, mac = _addresses(sender)
    target, target_mac = _addresses(destination)
    length = 8 + size
    pseudo = source + target + _PROTOCOL_UDP + length  # the part that both checksums cover
    checksum = -(pseudo + 0x4500 + 20 + _DO_NOT_FRAGMENT + (_TTL << 8)) % 0xFFFF
    ip = 0x45, 0, 20 + length, 0, _DO_NOT_FRAGMENT, _TTL, _PROTOCOL_UDP, checksum, source, target
    return _HEADERS.pack(target_mac, mac, _IPV4, *ip, port, port, length), (pseudo + length + 2 * port) % 0xFFFF


@lru_cache(maxsize=4096)
def _addresses(host: int | None) -> tuple[int, bytes]:
    """Return the IPv4 and Ethernet addresses of a host, or the broadcast addresses for None."""
    if host is None:
        return _BROADCAST_IP, _BROADCAST_MAC
    return _FIRST + host, addresses.mac(host)


def datagrams(port: int) -> Callable[[Frame], bytes]:
    """Return an encoder that turns the medium's frames into Ethernet frames on this UDP port."""
    return lambda frame: ethernet_frame(frame.sender, frame.destination, port, frame.payload)


class Captures:
    """One pcap file per host. Implements the medium's Capture protocol."""

    def __init__(
        self,
        folder: Path,
        hosts: int | Sequence[int],
        epoch: float,
        encode: Callable[[Frame], bytes],
        link_type: int = ETHERNET,
        max_bytes: int | None = None,
    ) -> None:
        """Create the files. `epoch` is the Unix time of run time 0, and `max_bytes` limits each file.

        `hosts` is their number, or the ids of some. The methods then take a host's position in that list.
        """
        ids = list(range(hosts) if isinstance(hosts, int) else hosts)
        head = file_header(link_type)
        suffix = AIR if link_type == RADIOTAP else ".pcap"
        reserve = room_for_records(len(ids))
        self._files = [AppendOnlyFile(folder / f"{host}{suffix}", head, max_bytes, reserve) for host in ids]
        self._buffers = [file.buffer for file in self._files]  # appended to directly, for speed
        self._max_buffered = min(MAX_BUFFERED, MAX_BUFFERED_PER_HOST * len(ids))
        self._buffered = 0  # bytes
        self._encode = encode
        self._epoch_ns = round(epoch * 1e9)

    def begin(self, epoch: float) -> None:
        """Set the Unix time of run time 0, which real-time worlds learn only after setup."""
        self._epoch_ns = round(epoch * 1e9)

    def sent(self, frame: Frame, time: float) -> None:
        data = frame.ethernet = self._encode(frame)
        record = self._record(time, data)
        self._buffers[frame.sender].append(record)
        self._buffered += len(record)

    def received(self, frame: Frame, hosts: list[int], time: float) -> None:
        record = self._record(time, frame.ethernet or self._encode(frame))
        buffers = self._buffers
        for host in hosts:
            buffers[host].append(record)
        self._buffered += len(record) * len(hosts)
        if self._buffered > self._max_buffered:
            self.flush()

    def handshake(self, frame: HandshakeFrame, hosts: list[int], time: float) -> None:
        """Leave out an RTS or a CTS, which a radio never hands to its host as an Ethernet frame."""

    def note(self, host: int, time: float, data: bytes) -> None:
        """Append raw frame bytes to one host's capture."""
        self._buffers[host].append(self._record(time, data))
        self._buffered += _RECORD_HEADER.size + len(data)
        if self._buffered > self._max_buffered:
            self.flush()

    def flush(self) -> None:
        """Write all buffers. Raises DiskFull after trying every file."""
        self._buffered = 0
        flush_all(self._files)

    def files(self) -> list[AppendOnlyFile]:
        """Return the files, indexed by host."""
        return self._files

    def _record(self, time: float, data: bytes) -> bytes:
        ns = self._epoch_ns + round(time * 1e9)
        size = len(data)
        return _RECORD_HEADER.pack(ns // 1_000_000_000, ns % 1_000_000_000, size, size) + data


def read(path: Path) -> Iterator[tuple[int, bytes]]:
    """Yield (Unix time in ns, frame) for each complete frame. Raises ValueError for other pcap variants."""
    with path.open("rb") as file:
        head = file.read(_FILE_HEADER.size)
        if len(head) < _FILE_HEADER.size or _FILE_HEADER.unpack(head)[0] != MAGIC:
            raise ValueError(f"{path}: not a pcap file with nanoseconds in little-endian order")
        while len(header := file.read(_RECORD_HEADER.size)) == _RECORD_HEADER.size:
            seconds, nanoseconds, length, _ = _RECORD_HEADER.unpack(header)
            data = file.read(length)
            if len(data) < length:
                return
            yield seconds * 1_000_000_000 + nanoseconds, data
