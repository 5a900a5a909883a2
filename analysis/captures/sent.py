"""Finds the datagrams that the hosts of an emulated run have sent, and the hosts that captured each.

Every emulated world writes captures/N.pcap in one format (emulation/capture/pcap.py). Reading each packet of these,
as `scan` does for any capture, would slow down every report. So this module searches the files for the headers of
datagrams, and leaves the decoding of the few that matter to its callers.
"""

import mmap
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from roamcast.analysis.captures.datagrams import HEADER_BYTES
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_of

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
    run: Run, folder: str, is_wanted: Callable[[float, bytes], bool], skipped_body: bytes = b"(?!)"
) -> list[Sent] | None:
    """Return the datagrams whose time (s) and payload `is_wanted` accepts, in order of time for each sender.

    Those whose body starts with the pattern `skipped_body` are passed over quickly. Returns None if the run has no
    captures in this `folder`, or if they may lack frames. Raises OSError.
    """
    paths = {host: run.path / folder / f"{host}.pcap" for host in run.hosts}
    paths = {host: path for host, path in paths.items() if path.is_file()}
    if not paths or run.world == "field" or run.manifest.get("captures_cut"):
        return None
    header = wire_of(run).header
    prefix = re.escape(header.magic + bytes([header.version])) + b"."  # with any flags
    epoch = round((run.epoch or 0.0) * 1e9)
    addresses: dict[int, bytes] = {}  # by host
    destinations: dict[bytes, bytes] = {}  # by the datagram's header, like `found`
    found: dict[bytes, Sent] = {}
    for host, path in paths.items():
        pattern = b"%b%b.{8}(?!%b)" % (prefix, re.escape(host.to_bytes(4)), skipped_body)  # any epoch and counter
        with _mapped(path) as capture:
            for stamp, source, destination, payload in _packets(capture, pattern):
                t = (stamp - epoch) / 1e9
                is_own = addresses.setdefault(host, source) == source  # Another host may forge or repeat the header.
                if is_own and is_wanted(t, payload):
                    key = payload[:HEADER_BYTES]
                    destinations.setdefault(key, destination)
                    found.setdefault(key, Sent([], host, None, payload, [])).times.append(t)
    if not found:
        return []

    any_header = re.compile(prefix + b".{12}", re.DOTALL)
    for host, path in paths.items():
        with _mapped(path) as capture:
            for key in found.keys() & any_header.findall(capture):
                if found[key].sender != host:
                    found[key].receivers.append(host)
    hosts = {address: host for host, address in addresses.items()}
    return [sent._replace(recipient=hosts.get(destinations[key])) for key, sent in found.items()]


@contextmanager
def _mapped(path: AnyPath) -> Iterator[mmap.mmap | bytes]:
    with local_copy(path) as local, local.open("rb") as file:
        if not local.stat().st_size:  # after a full disk
            yield b""
            return
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            yield content


def _packets(capture: mmap.mmap | bytes, pattern: bytes) -> Iterator[tuple[int, bytes, bytes, bytes]]:
    """Yield the time (ns since 1970), both IP addresses and the payload of each datagram that starts so."""
    for match in re.finditer(pattern, capture, re.DOTALL):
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
