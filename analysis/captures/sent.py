"""Finds the datagrams that the hosts of an emulated run have sent, and the hosts that captured each.

Every emulated world writes captures/N.pcap in one format (emulation/capture/pcap.py). Reading each packet of these,
as `scan` does for any capture, would slow down every report. So this module searches the files for the headers of
datagrams, and leaves the decoding of the few that matter to its callers.
"""

import math
import mmap
import re
import struct
from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import accumulate, chain, islice, pairwise
from typing import NamedTuple

from roamcast.analysis.captures.datagrams import HEADER_BYTES
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_of

type Span = tuple[float, float]  # s; without its end
ALWAYS = -math.inf, math.inf
BLOCK_BYTES = 256 << 10  # of a capture, which are either searched or skipped
MAX_DISORDER = 5.0  # s between the timestamps of a datagram's copies, and by which a capture's may step back
_RECORD_HEADER = struct.Struct("<IIII")  # seconds, nanoseconds, and twice the frame's size
_ETHERNET_BYTES = 14
_UDP_BYTES = 8
# The EtherType, the size of the header, the offset of its two addresses, and the size of each, for IPv4 and IPv6.
_IP_VERSIONS = ((b"\x08\x00", 20, 12, 4), (b"\x86\xdd", 40, 8, 16))


class Sent(NamedTuple):
    """A datagram on its way."""

    times: list[float]  # s; there are several if a node both unicasts and broadcasts it
    sender: int
    recipient: int | None  # None for a broadcast
    payload: bytes
    receivers: list[int]  # the other hosts whose captures hold it


def find_sent(
    run: Run,
    folder: str,
    is_wanted: Callable[[bytes], bool],
    spans: Sequence[Span] = (ALWAYS,),
    skipped_body: bytes = b"(?!)",
) -> list[Sent] | None:
    """Return the datagrams of these `spans` whose payload `is_wanted` accepts, in order of time for each sender.

    Those whose body starts with the pattern `skipped_body` are passed over quickly. Returns None if the run has no
    captures in this `folder`, or if they may lack frames. Raises OSError.
    """
    paths = {host: run.path / folder / f"{host}.pcap" for host in run.hosts}
    paths = {host: path for host, path in paths.items() if path.is_file()}
    if not paths or run.world == "field" or run.manifest.get("captures_cut"):
        return None
    header = wire_of(run).header
    prefix = re.escape(header.magic + bytes([header.version])) + b"."  # with any flags
    any_header = re.compile(prefix + b".{12}", re.DOTALL)  # the sender, its epoch and its counter
    epoch = round((run.epoch or 0.0) * 1e9)
    addresses: dict[int, bytes] = {}  # by host
    destinations: dict[bytes, bytes] = {}  # by the datagram's header, like `found`
    found: dict[bytes, Sent] = {}
    is_in_span = _overlap_test(spans)
    regions = {}  # by host
    for host, path in paths.items():
        own = re.compile(b"%b%b.{8}(?!%b)" % (prefix, re.escape(host.to_bytes(4)), skipped_body), re.DOTALL)
        with _mapped(path) as capture:
            regions[host] = list(_regions(capture, any_header, epoch, is_in_span))
            for _, source, _, _ in islice(_packets(capture, own, 0, len(capture)), 1):
                addresses[host] = source
            for stamp, source, destination, payload in chain(*(_packets(capture, own, *one) for one in regions[host])):
                t = (stamp - epoch) / 1e9
                is_own = source == addresses[host]  # Another host may forge or repeat the header.
                if is_own and is_in_span(t, t) and is_wanted(payload):
                    key = payload[:HEADER_BYTES]
                    destinations.setdefault(key, destination)
                    found.setdefault(key, Sent([], host, None, payload, [])).times.append(t)
    if not found:
        return []

    for host, path in paths.items():
        with _mapped(path) as capture:
            headers = chain(*(any_header.findall(capture, *region) for region in regions[host]))
            for key in found.keys() & headers:
                if found[key].sender != host:
                    found[key].receivers.append(host)
    hosts = {address: host for host, address in addresses.items()}
    return [sent._replace(recipient=hosts.get(destinations[key])) for key, sent in found.items()]


def _overlap_test(spans: Sequence[Span]) -> Callable[[float, float], bool]:
    """Return a test whether any of the spans has a moment between two times (s)."""
    starts = sorted(start for start, _ in spans)
    latest_ends = list(accumulate((end for _, end in sorted(spans)), max, initial=-math.inf))
    return lambda first, last: first < latest_ends[bisect_right(starts, last)]


def _regions(
    capture: mmap.mmap | bytes, any_header: re.Pattern[bytes], epoch: int, is_in_span: Callable[[float, float], bool]
) -> Iterator[tuple[int, int]]:
    """Yield the first and last offset of each block that is near a span. A capture is in order of time."""
    marks = [(0, -math.inf)]  # the offsets and times (s) of some datagrams
    while match := any_header.search(capture, marks[-1][0] + BLOCK_BYTES):
        packet = next(_packets(capture, any_header, match.start(), len(capture)), None)
        if packet is None:
            break
        marks.append((match.start(), (packet[0] - epoch) / 1e9))
    marks.append((len(capture), math.inf))
    for (first, start), (last, end) in pairwise(marks):
        if is_in_span(start - MAX_DISORDER, end + MAX_DISORDER):
            yield first, last


@contextmanager
def _mapped(path: AnyPath) -> Iterator[mmap.mmap | bytes]:
    with local_copy(path) as local, local.open("rb") as file:
        if not local.stat().st_size:  # after a full disk
            yield b""
            return
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            yield content


def _packets(
    capture: mmap.mmap | bytes, pattern: re.Pattern[bytes], first: int, last: int
) -> Iterator[tuple[int, bytes, bytes, bytes]]:
    """Yield the time (ns since 1970), both IP addresses and the payload of each datagram that starts so.

    `first` and `last` are the offsets (bytes) between which to search.
    """
    for match in pattern.finditer(capture, first, last):
        start = match.start()
        for ether_type, ip_bytes, address_offset, address_bytes in _IP_VERSIONS:
            ip = start - _UDP_BYTES - ip_bytes
            frame = ip - _ETHERNET_BYTES
            if frame < _RECORD_HEADER.size or capture[ip - 2 : ip] != ether_type:
                continue
            seconds, nanoseconds, size, length = _RECORD_HEADER.unpack_from(capture, frame - _RECORD_HEADER.size)
            if size != length or not start < frame + size <= len(capture):
                continue  # The datagram is quoted in an ICMP error, or the file ends within it.
            source = ip + address_offset
            destination = source + address_bytes
            addresses = capture[source:destination], capture[destination : destination + address_bytes]
            yield seconds * 10**9 + nanoseconds, *addresses, capture[start : frame + size]
