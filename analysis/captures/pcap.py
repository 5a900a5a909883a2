"""Read packets from pcap and pcapng files, plain or gzipped, and split large files for parallel reading.

Damage raises no exception. The damaged bytes become a `Packet` with an `error`, and reading resumes where several
plausible headers follow each other. Source for pcap: draft-ietf-opsawg-pcap.
"""

import gzip
import re
import struct
import zlib
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np

from roamcast.analysis.captures import pcapng
from roamcast.analysis.captures.packet import MAX_PACKET_BYTES, Interface, Packet, Section
from roamcast.analysis.io.filesystem import AnyPath

SPLIT_BYTES = 32 << 20
FILE_HEADER, RECORD_HEADER = 24, 16  # bytes, in pcap
RESOLUTIONS = {0xA1B2C3D4: 10**6, 0xA1B23C4D: 10**9}  # timestamp units per second, by magic number
_LOOKAHEAD = 2 * pcapng.MAX_BLOCK_BYTES
_SEARCH_BYTES = 1 << 14  # searched for record headers at once
_MIN_CHAIN = 4  # consecutive plausible headers that confirm a record boundary
_MAX_GAP = 86_400  # s between consecutive plausible records


class FileSplit(NamedTuple):
    """The packets that start in the byte range [start, end) of a capture."""

    path: AnyPath
    start: int = 0
    end: int | None = None
    section: Section | None = None  # of pcapng, at `start`


def read_packets(split: FileSplit) -> Iterator[Packet]:
    """Yield the packets and defects of a split in file order. Raises OSError."""
    with split.path.open("rb") as file:
        window = _Window(file)
        header = _pcap_header(window.data)
        is_pcapng = window.data.startswith(pcapng.SECTION_MAGIC)
        if split.start:
            window.seek(split.start)
        end = split.end or 2**63
        if header:
            yield from _read_pcap(window, header, split.start or FILE_HEADER, end)
        elif is_pcapng:
            yield from _read_pcapng(window, split.section or Section(), split.start, end)
        elif not window.is_damaged:
            yield Packet(0, len(window.data), error="file: neither pcap nor pcapng" if window.data else "file: empty")
        if window.is_damaged:
            yield Packet(window.start + len(window.data), 0, error="gzip: damaged or cut here; the rest is missing")


def format_error(path: AnyPath) -> str | None:
    """Return the reason why a file is not a capture, or None. Raises OSError."""
    first = next(read_packets(FileSplit(path)), None)
    return first.error if first and first.offset == 0 else None


def split_file(path: AnyPath, size: int, split_bytes: int = SPLIT_BYTES) -> list[FileSplit]:
    """Divide a capture of `size` bytes into splits of about `split_bytes`, unless it is gzipped. Raises OSError."""
    splits = [FileSplit(path)]
    if size <= split_bytes:
        return splits
    with path.open("rb") as file:
        head = file.read(FILE_HEADER)
        if header := _pcap_header(head):
            targets = range(FILE_HEADER + split_bytes, size - split_bytes // 2, split_bytes)
            starts = {_record_boundary(file, header, target, size) for target in targets}
            splits += [FileSplit(path, start) for start in sorted(filter(None, starts))]
        elif head.startswith(pcapng.SECTION_MAGIC):  # interfaces may be described anywhere, so visit every block
            window = _Window(file)
            section = Section()
            offset = 0
            while block := _next_block(window, section, offset):
                if offset >= splits[-1].start + split_bytes:
                    splits.append(FileSplit(path, offset, None, section))
                section = pcapng.update_section(section, block)
                offset = offset + len(block)
    return [split._replace(end=following.start) for split, following in zip(splits, splits[1:])] + splits[-1:]


class _Window:
    """A sliding window over the uncompressed bytes of a file."""

    def __init__(self, file: Any) -> None:
        file.seek(0)
        is_gzipped = file.read(2) == b"\x1f\x8b"
        file.seek(0)
        self._file = gzip.GzipFile(fileobj=file, mode="rb") if is_gzipped else file
        self.is_damaged = False
        self.seek(0)

    def seek(self, offset: int) -> None:
        self._file.seek(offset)
        self.data = b""
        self.start = offset
        self.at_eof = False
        self.advance(offset)

    def advance(self, offset: int) -> int:
        """Buffer at least _LOOKAHEAD bytes after the file offset, and return the offset's position in `data`."""
        position = offset - self.start
        if self.at_eof or len(self.data) - position >= _LOOKAHEAD:
            return position
        buffer = bytearray(self.data[position:])
        while not self.at_eof and len(buffer) < 2 * _LOOKAHEAD:
            try:
                chunk = self._file.read1(_LOOKAHEAD)
            except EOFError, gzip.BadGzipFile, zlib.error:
                chunk = b""
                self.is_damaged = True
            self.at_eof = not chunk
            buffer += chunk
        self.data = bytes(buffer)
        self.start = offset
        return 0

    def skip(self, offset: int, resume: int | None, end: int, error: str) -> Packet:
        """Return the defect from `offset` to the position `resume` in `data`, or to the end of the searched bytes."""
        if resume is None:
            resume = len(self.data) - (0 if self.at_eof else _LOOKAHEAD // 2)
        return Packet(offset, min(self.start + resume, end) - offset, error=error)


def _next_block(window: _Window, section: Section, offset: int) -> bytes:
    position = window.advance(offset)
    return window.data[position : position + (pcapng.block_size(section, window.data, position) or 0)]


def _read_pcapng(window: _Window, section: Section, offset: int, end: int) -> Iterator[Packet]:
    while offset < end and (position := window.advance(offset)) < len(window.data):
        if block := _next_block(window, section, offset):
            yield from pcapng.read_block(section, block, offset)
            section = pcapng.update_section(section, block)
            offset = offset + len(block)
            continue
        kinds = b"|".join(re.escape(struct.pack(section.byte_order + "I", kind)) for kind in pcapng.MIN_BYTES)
        starts = (match.start() for match in re.compile(kinds).finditer(window.data, position + 1))
        resume = next((start for start in starts if pcapng.block_size(section, window.data, start)), None)
        error = "cut: the file ends within this block" if resume is None and window.at_eof else "block: invalid length"
        yield (defect := window.skip(offset, resume, end, error))
        offset += defect.size


def _pcap_header(data: bytes) -> Section | None:
    if len(data) < FILE_HEADER:
        return None
    for order in "<>":
        magic, snap_length, link = struct.unpack_from(order + "I12xII", data)
        if magic in RESOLUTIONS:
            has_fcs = bool(link & 1 << 26 and link >> 28)
            return Section(order, (Interface(link & 0xFFFF, snap_length, RESOLUTIONS[magic], 0, has_fcs),))
    return None


def _read_pcap(window: _Window, header: Section, offset: int, end: int) -> Iterator[Packet]:
    link_type, snap_length, resolution, _, has_fcs = header.interfaces[0]
    unpack = struct.Struct(header.byte_order + "IIII").unpack_from
    tick = 10**9 // resolution
    previous = None  # timestamp (s) of the last packet
    while offset < end and (position := window.advance(offset)) < len(data := window.data):
        if len(data) - position < RECORD_HEADER:
            yield window.skip(offset, None, end, "cut: the file ends within a packet header")
            return
        seconds, fraction, captured, length = unpack(data, position)
        stop = position + RECORD_HEADER + captured
        error = None
        is_valid = fraction < resolution and captured <= length <= MAX_PACKET_BYTES
        if is_valid and stop > len(data):
            is_valid = _resynchronize(header, window, position + 1, seconds) is None
            stop = len(data)
            error = "cut: the file ends within this packet"
        elif is_valid and (not captured or captured not in (length, snap_length)):
            is_valid = stop == len(data) or _plausible_record(header, data, stop) is not None
        if is_valid:
            time = seconds * 10**9 + fraction * tick
            frame = data[position + RECORD_HEADER : stop]
            packet = Packet(offset, stop - position, time, link_type, length, frame, error, has_fcs)
            previous = seconds
        else:
            resume = _resynchronize(header, window, position + 1, previous)
            packet = window.skip(offset, resume, end, "record: invalid header")
        yield packet
        offset += packet.size


def _record_boundary(file: Any, header: Section, target: int, size: int) -> int | None:
    """Return the offset at which the record that spans the offset `target` ends, or None if there is none.

    pcap has no index. A capture that travels inside a packet has plausible records too, so this takes the earliest
    candidate whose successors cover more bytes than any packet can have.
    """
    start = max(target - MAX_PACKET_BYTES - RECORD_HEADER, FILE_HEADER)
    file.seek(start)
    data = file.read(5 * MAX_PACKET_BYTES)
    for position in _candidates(header, data[: target - start + RECORD_HEADER - 1], 0):
        stop, _ = _plausible_record(header, data, position) or (0, 0)
        if start + stop >= target and _is_chain(header, data, stop, start + len(data) >= size, MAX_PACKET_BYTES):
            return start + stop
    return None


def _resynchronize(header: Section, window: _Window, start: int, previous: int | None) -> int | None:
    """Return the first position from `start` on at which records resume."""
    for position in _candidates(header, window.data, start):
        if _is_chain(header, window.data, position, window.at_eof, previous=previous):
            return position
    return None


def _plausible_record(header: Section, data: bytes, position: int) -> tuple[int, int] | None:
    """Return the end position and the timestamp (s) of the record at `position`, if its header is plausible."""
    if len(data) < position + RECORD_HEADER:
        return None
    seconds, fraction, captured, length = struct.unpack_from(header.byte_order + "IIII", data, position)
    if fraction < header.interfaces[0].resolution and 0 < captured <= length <= MAX_PACKET_BYTES:
        return position + RECORD_HEADER + captured, seconds
    return None


def _is_chain(
    header: Section, data: bytes, start: int, at_eof: bool, min_bytes: int = 0, previous: int | None = None
) -> bool:
    """Return whether plausible records follow each other from `start` on.

    A chain that the end of the file cuts short must start near the timestamp `previous` (s).
    """
    position = start
    times = list[int]()
    while len(times) < _MIN_CHAIN or position - start <= min_bytes:
        record = _plausible_record(header, data, position)
        if len(data) - position < RECORD_HEADER or (record and record[0] > len(data)):
            return at_eof and len(times) >= 2
        if record is None or (times and abs(record[1] - times[-1]) > _MAX_GAP):
            return False
        position = record[0]
        times.append(record[1])
        if position == len(data) and at_eof:
            return previous is None or abs(times[0] - previous) <= _MAX_GAP
    return True


def _candidates(header: Section, data: bytes, start: int) -> Iterator[int]:
    """Yield every position from `start` on that passes `_plausible_record`; a vectorized search."""
    stop = len(data) - RECORD_HEADER + 1
    for first in range(start, stop, _SEARCH_BYTES):
        shape = 3, min(_SEARCH_BYTES, stop - first)
        fraction, captured, length = np.ndarray(shape, header.byte_order + "u4", data, first + 4, strides=(4, 1))
        fits = (captured > 0) & (captured <= length) & (length <= MAX_PACKET_BYTES)
        yield from (first + np.flatnonzero(fits & (fraction < header.interfaces[0].resolution))).tolist()
