"""Finds the packets in one host's capture, in a form by which the other hosts' captures recognize them."""

import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Address
from typing import NamedTuple

from roamcast.analysis.captures.headers import LOOPBACK, Headers, decode_headers
from roamcast.analysis.captures.packet import DAMAGE
from roamcast.analysis.captures.pcap import FileSplit, read_packets
from roamcast.analysis.captures.reassembly import Reassembler
from roamcast.analysis.captures.transport import Ports
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.experiments.imported.multicast import Report, read_reports

HEAD_BYTES = 64  # of a payload; they identify a datagram if a snap length has cut the rest
ARP_BYTES = 28  # for IPv4 over Ethernet (RFC 826)


class Identity(NamedTuple):
    """The parts of a packet that no relay changes."""

    source: str  # IP addresses
    destination: str
    ports: Ports | None = None
    identification: bytes = b""  # of IPv4, or of an IPv6 fragment
    size: int | None = None  # bytes of UDP payload; None for any other packet
    head: bytes = b""
    checksum: int = 0  # of the whole payload


class Sighting(NamedTuple):
    """A frame with a packet."""

    time: float  # s, by the capturing host's clock
    is_own: bool  # The capture marks it as outgoing.
    station: str | None  # this and the next two: as in Headers
    target: str | None
    is_broadcast: bool
    is_retry: bool


@dataclass
class HostCapture:
    """The packets in all files of one host."""

    packets: dict[Identity, list[Sighting]] = field(default_factory=dict)
    reports: list[tuple[Sighting, Report]] = field(default_factory=list)  # of any host's multicast groups
    shortest_cut: int | None = None  # the fewest bytes that a snap length has left of a payload
    defects: list[str] = field(default_factory=list)

    def shorten(self, size: int) -> None:
        """Identify each datagram by only the first `size` bytes of its payload."""
        shortened: dict[Identity, list[Sighting]] = {}
        for identity, sightings in self.packets.items():
            short = identity if identity.size is None else identity._replace(head=identity.head[:size], checksum=0)
            shortened.setdefault(short, []).extend(sightings)
        self.packets = shortened


def read_capture(paths: Sequence[AnyPath]) -> HostCapture:
    """Read a host's files. Raises OSError."""
    capture = HostCapture()
    for time, headers in _frames(paths, capture.defects):
        identity = _identify(headers)
        if identity is None:
            continue
        sighting = Sighting(
            time, headers.is_own, headers.station, headers.target, headers.is_broadcast, bool(headers.retry)
        )
        capture.packets.setdefault(identity, []).append(sighting)
        if headers.payload is None:
            capture.reports += [(sighting, report) for report in read_reports(headers.ip_protocol, headers.undecoded)]
        elif len(headers.payload) != headers.payload_bytes:
            cuts = [len(headers.payload), capture.shortest_cut]
            capture.shortest_cut = min(cut for cut in cuts if cut is not None)
    for sightings in capture.packets.values():
        sightings.sort(key=lambda sighting: sighting.time)  # The files of a host may overlap.
    return capture


def _frames(paths: Sequence[AnyPath], defects: list[str]) -> Iterator[tuple[float, Headers]]:
    """Yield the intact frames with their times (s), and append the damage of the files to `defects`."""
    reassembler = Reassembler()
    for path in paths:
        for packet in read_packets(FileSplit(path)):
            if packet.error and packet.error.partition(":")[0] in DAMAGE:
                defects.append(f"{path.name}: {packet.error}")
            if packet.link_type is None or packet.length is None or packet.time is None:
                continue
            headers = decode_headers(packet.link_type, packet.length, packet.data, packet.has_fcs, reassembler)
            if headers.error is None and headers.kind != LOOPBACK:
                yield packet.time / 1e9, headers
            elif headers.error and headers.error.startswith("link:") and not defects:
                defects.append(f"{path.name}: {headers.error}")


def _identify(headers: Headers) -> Identity | None:
    """Return the identity of an IP packet or an ARP message, or None for any other frame and for a lone fragment."""
    if headers.network == "arp" and len(message := headers.undecoded[:ARP_BYTES]) == ARP_BYTES:
        return Identity(str(IPv4Address(message[14:18])), str(IPv4Address(message[24:28])), head=message)
    if headers.source is None or headers.destination is None:
        return None
    addressed = headers.source, headers.destination, headers.ports, headers.identification
    if headers.payload is not None:
        return Identity(*addressed, headers.payload_bytes, headers.payload[:HEAD_BYTES], zlib.crc32(headers.payload))
    return None if headers.fragment_key else Identity(*addressed)
