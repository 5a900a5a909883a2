"""Decode the headers of a captured frame: Ethernet, Linux cooked, or radiotap and 802.11; then IP and the transport.

Sources: radiotap.org; IEEE 802.11-2020, section 9.2; RFC 791, RFC 8200 and RFC 768.
"""

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv6Address, ip_address
from typing import NamedTuple

from roamcast.analysis.captures.airtime import Modulation, radiotap_modulation
from roamcast.analysis.captures.reassembly import Reassembler
from roamcast.analysis.captures.transport import UDP, Ports, read_ports, skip_ipv6_extensions

ETHERNET = 1
IEEE802_11 = 105
RADIOTAP = 127
SLL = 113
SLL2 = 276
COOKED = "cooked"
COOKED_OUT = "cooked outgoing"
LINK_NAMES = {ETHERNET: "ethernet", IEEE802_11: "802.11", RADIOTAP: "radiotap", SLL: COOKED, SLL2: COOKED}
PACKET_HOST = 0  # packet(7)
PACKET_BROADCAST = 1  # packet(7)
PACKET_MULTICAST = 2  # packet(7)
PACKET_OUTGOING = 4  # packet(7)
TO_GROUP, TO_HOST, TO_OTHER = "group", "host", "other"  # targets of cooked frames, which lack the address
LOOPBACK, MONITOR = "loopback", "monitor"  # kinds of cooked frames that take no airtime
COOKED_KINDS = {772: LOOPBACK, 801: MONITOR, 802: MONITOR, 803: MONITOR, 824: MONITOR}  # by ARPHRD_ type
IPV6_FRAGMENT = 44
IPV4 = 0x0800
IPV6 = 0x86DD
NETWORK_NAMES = {IPV4: "ipv4", IPV6: "ipv6", 0x0806: "arp"}
MIN_ETHER_TYPE = 0x0600  # a smaller value in this field is a length
VLANS = (0x8100, 0x88A8)
QUOTING = (1, 6, 58)  # ICMP, TCP and ICMPv6: a datagram in them is an error's quote, or a part of a file
ENCRYPTED = "encrypted data"  # kinds
RELAYED = "relayed data"  # kinds
PREAMBLE = "802.11 preamble"  # kinds
SNAP = bytes.fromhex("aaaa03000000")
# Size and alignment (bytes) of the radiotap fields, by bit.
FIELD_SIZES = (8, 1, 1, 4, 2, 1, 1, 2, 2, 2, 1, 1, 1, 1, 2, 2, 1, 1, 8, 3, 8, 12, 12, 12, 12, 6, 1, 4)
FIELD_ALIGNMENTS = (8, 1, 1, 2, 2, 1, 1, 2, 2, 2, 1, 1, 1, 1, 2, 2, 1, 1, 4, 1, 4, 2, 8, 2, 2, 2, 1, 2)
TSFT = 0
FLAGS = 1
RATE = 2
CHANNEL = 3
SIGNAL = 5
RX_FLAGS = 14
TX_FLAGS = 15
RETRIES = 17
XCHANNEL = 18
MCS = 19
AMPDU = 20
VHT = 21
HE = 23
NO_PSDU = 26
MILLIMETER_WAVES = 40_000  # MHz; above it, drivers put the indexes of 802.11ad into HT's field MCS
RADIOTAP_NAMESPACE, VENDOR_NAMESPACE, EXTENDED = 1 << 29, 1 << 30, 1 << 31  # flags of a presence bitmap
FCS_INCLUDED = 0x10
PADDED = 0x20
FCS_WRONG = 0x40
LAST_SUBFRAME = 0x0C  # A-MPDU flags: the last subframe is known, and this is the last
FCS_BYTES = 4
CRC_RESIDUE = 0x2144DF1C  # the CRC-32 of any bytes followed by their own CRC-32
BAD_FCS = "802.11: bad frame check sequence"
BAD_PLCP = "802.11: bad PLCP header checksum"
PADDED_HEADERS = (10, 26, 30)  # 802.11 headers of these sizes get 2 bytes of padding
MANAGEMENT = {
    **dict.fromkeys(range(4), "association"),
    4: "probe",
    5: "probe",
    8: "802.11 beacon",
    10: "disassociation",
    11: "authentication",
    12: "deauthentication",
    13: "action",
}
CONTROL = {8: "block ack", 9: "block ack", 10: "ps-poll", 11: "rts", 12: "cts", 13: "802.11 ack"}
SHORT_CONTROL = (12, 13)  # subtypes with one address


class Fragment(NamedTuple):
    """An IP fragment of a UDP datagram."""

    addresses: bytes  # source and destination
    identification: bytes
    offset: int  # bytes
    more: bool
    data: bytes


@dataclass(slots=True)
class Headers:
    """The decoded headers, from the outside inward. Absent fields are None."""

    error: str | None = None  # "keyword: details"
    signal: int | None = None  # dBm
    modulation: Modulation | None = None
    aggregate: int | None = None  # reference number of the frame's A-MPDU
    is_last_subframe: bool = False
    tsft: int = 0  # microseconds by the radio's clock; 0 if unknown
    frequency: int | None = None  # MHz
    air_bytes: int | None = None  # size of the 802.11 frame, including the FCS
    trailer: int | None = None  # bytes of an Ethernet frame that 802.11 would not carry: padding and FCS
    kind: str | None = None  # data, 802.11 beacon, 802.11 ack, ...
    retry: bool | None = None  # the Retry bit
    retries: int | None = None  # how often the capturing radio repeated a frame of its own
    failed: bool | None = None  # the capturing radio got no acknowledgement for a frame of its own
    station: str | None = None  # MAC address of the transmitter
    target: str | None = None  # MAC address of the receiver
    cell: str | None = None  # BSSID of an ad hoc data frame
    network: str | None = None  # a value of NETWORK_NAMES, or the EtherType in hex
    source: str | None = None  # IP addresses
    destination: str | None = None
    ip_protocol: int | None = None  # IANA's number
    ports: Ports | None = None
    identification: bytes = b""  # of an IPv4 packet, or of an IPv6 fragment
    fragment_key: tuple[bytes, int, bytes] | None = None  # the addresses, protocol and identification of any fragment
    payload: bytes | None = None  # of UDP, as far as it was captured
    payload_bytes: int | None = None  # its original size
    undecoded: bytes = b""  # content that may hold UDP, such as an A-MSDU or a tunnel
    outgoing: bool = False  # by the cooked header
    interface: int | None = None  # the kernel's index, in SLL2
    fragment: Fragment | None = None

    @property
    def rate(self) -> float | None:
        """The data rate in bit/s."""
        return self.modulation.rate if self.modulation else None

    @property
    def is_broadcast(self) -> bool:
        """Whether the frame is a broadcast or a multicast."""
        if self.target in (TO_HOST, TO_OTHER):
            return False
        return self.target is None or self.target == TO_GROUP or self.target[1] in "13579bdf"

    @property
    def is_own(self) -> bool:
        """Whether the capturing host sent the frame. The hardware may add checksums after the capture."""
        return self.outgoing or self.failed is not None or self.retries is not None


class _HeaderError(Exception):
    """A header is truncated, or has an invalid length or checksum."""


class _Truncated(_HeaderError):
    """The captured bytes end within a header."""


def decode_headers(
    link_type: int | None, length: int, data: bytes, has_fcs: bool = False, reassembler: Reassembler | None = None
) -> Headers:
    """Decode the captured `data` of a frame of `length` bytes. Defects are returned in `Headers.error`.

    Radiotap frames ignore `has_fcs`. With a `reassembler`, the fragment that completes a datagram carries the payload.
    A frame that a snap length has cut is valid if its kind is known, and lacks the fields behind the cut.
    """
    headers = Headers()
    try:
        if link_type == RADIOTAP:
            frame, removed, padded = _radiotap(headers, length, data)
            if headers.kind == PREAMBLE and not frame:  # as when a radio sounds the channel
                headers.air_bytes = 0
            else:
                _ieee802_11(headers, length - removed, frame, padded)
        elif link_type == IEEE802_11:
            if has_fcs and len(data) == length and _has_bad_fcs(data):
                headers.error = BAD_FCS
            _ieee802_11(headers, length - FCS_BYTES * (has_fcs or _ends_in_fcs(data)), data)
        elif link_type == ETHERNET:
            if has_fcs and len(data) == length and _has_bad_fcs(data):
                raise _HeaderError("ethernet: bad frame check sequence")
            headers.trailer = FCS_BYTES * has_fcs
            _ethernet(headers, length - headers.trailer, data)
        elif link_type in (SLL, SLL2):
            _cooked(headers, link_type, length, data)
        else:
            headers.error = f"link: type {link_type} is not read; capture Ethernet, Linux cooked, radiotap or 802.11"
        if headers.fragment and reassembler:
            addresses, identification, offset, more, part = headers.fragment
            key = addresses, identification, headers.station, headers.interface, headers.outgoing
            if udp := reassembler.add(key, offset, more, part):
                _udp(headers, len(udp), udp)
                _verify_checksum(headers, addresses, udp)
            else:
                headers.kind = "ip fragment" if headers.kind == "data" else headers.kind
    except _HeaderError as error:
        is_snapped = isinstance(error, _Truncated) and len(data) < length and headers.kind is not None
        headers.error = headers.error or (None if is_snapped else str(error))
    if headers.fragment_key and reassembler:
        headers.ports = reassembler.share_ports(headers.fragment_key, headers.ports)
    return headers


def is_placeholder(signal: int | None) -> bool:
    """Return whether a signal (dBm) is a value that drivers report in place of a measurement."""
    return signal is not None and not -127 < signal < 0


def _require_nonzero(rest: bytes, layer: str) -> None:
    """Reject the zeros that a power loss leaves in a file. `rest` starts with a field that is never 0."""
    if not any(rest):
        raise _HeaderError(f"{layer}: the rest of the frame is only zeros")


def _require(data: bytes, size: int, layer: str) -> None:
    if len(data) < size:
        raise _Truncated(f"{layer}: {len(data)} bytes, but its header needs {size}")


def _radiotap(headers: Headers, length: int, data: bytes) -> tuple[bytes, int, bool]:
    """Return the 802.11 frame without FCS, the number of bytes removed, and whether the driver pads headers."""
    _require(data, 8, "radiotap")
    (size,) = struct.unpack_from("<H", data, 2)
    if data[0] != 0 or not 8 <= size <= len(data):
        raise _HeaderError("radiotap: invalid version or length")
    flags = 0
    rate = 0
    channel = 0
    mcs = b""
    antennas = []
    for bit, position, first in _fields(data, size):
        if not first and bit != SIGNAL:
            continue
        if bit == TSFT:
            (headers.tsft,) = struct.unpack_from("<Q", data, position)
        elif bit == FLAGS:
            flags = data[position]
        elif bit == RATE:
            rate = data[position]
        elif bit == CHANNEL:
            headers.frequency, channel = struct.unpack_from("<HH", data, position)
        elif bit == XCHANNEL:
            channel, frequency = struct.unpack_from("<IH", data, position)
            headers.frequency = headers.frequency or frequency
        elif bit == SIGNAL and first:
            (headers.signal,) = struct.unpack_from("<b", data, position)
        elif bit == SIGNAL:
            antennas.append(struct.unpack_from("<b", data, position)[0])
        elif bit == TX_FLAGS:
            headers.failed = bool(data[position] & 1)
        elif bit == RETRIES:
            headers.retries = data[position]
        elif bit == RX_FLAGS and data[position] & 2:
            headers.error = BAD_PLCP
        elif bit == MCS:
            mcs = data[position : position + 3]
        elif bit in (VHT, HE):  # not read; a rate beside these is only that of the preamble, or a placeholder
            rate = 0
            mcs = b""
        elif bit == NO_PSDU:
            headers.kind = PREAMBLE
        elif bit == AMPDU:
            headers.aggregate, status = struct.unpack_from("<IH", data, position)
            headers.is_last_subframe = status & LAST_SUBFRAME == LAST_SUBFRAME
    if (headers.frequency or 0) < MILLIMETER_WAVES:
        headers.modulation = radiotap_modulation(flags, rate, channel, mcs)
    if headers.signal is None:  # some drivers report each antenna, but no combined signal
        headers.signal = max(antennas, default=None)
    if not flags & FCS_INCLUDED and _ends_in_fcs(data[size:]):
        flags |= FCS_INCLUDED
    frame = data[size:-FCS_BYTES] if flags & FCS_INCLUDED and len(data) >= size + FCS_BYTES else data[size:]
    headers.air_bytes = len(frame) + FCS_BYTES
    padded = bool(flags & PADDED)
    has_fcs = flags & FCS_INCLUDED and len(data) == length and not headers.is_own
    if flags & FCS_WRONG or (has_fcs and _has_bad_fcs(data[size:], padded)):
        headers.error = BAD_FCS
    return frame, len(data) - len(frame), padded


def _ends_in_fcs(frame: bytes) -> bool:
    """Return whether a frame ends in a valid FCS. Some captures keep the FCS without saying so."""
    return len(frame) > FCS_BYTES and zlib.crc32(frame) == CRC_RESIDUE


def _has_bad_fcs(frame: bytes, padded: bool = False) -> bool:
    """Return whether the trailing FCS is wrong (section 9.2.4.8). Drivers that have none write zeros."""
    rest = frame[:-FCS_BYTES]
    stated = int.from_bytes(frame[-FCS_BYTES:], "little")
    variants = [rest, *(rest[:header_size] + rest[header_size + 2 :] for header_size in PADDED_HEADERS if padded)]
    return stated != 0 and stated not in map(zlib.crc32, variants)


def _fields(data: bytes, size: int) -> Iterator[tuple[int, int, bool]]:
    """Yield (bit, offset, is in the first namespace) for each standard field of a radiotap header of `size` bytes.

    Skips vendors' namespaces, and stops at a field of unknown size, which hides all later ones.
    """
    bitmaps: list[int] = []
    position = 4
    while not bitmaps or bitmaps[-1] & EXTENDED:
        position = _within(position + 4, size)
        bitmaps.append(int.from_bytes(data[position - 4 : position], "little"))
    known = len(FIELD_SIZES)
    vendor = False
    for number, bitmap in enumerate(bitmaps):
        left = 0 if vendor else bitmap & RADIOTAP_NAMESPACE - 1
        while left:
            bit = (left & -left).bit_length() - 1
            left &= left - 1
            if bit >= known:
                return
            width = FIELD_SIZES[bit]
            alignment = FIELD_ALIGNMENTS[bit]
            position = _within(position + -position % alignment + width, size)
            yield bit, position - width, number == 0
        if bitmap & VENDOR_NAMESPACE:  # a 6-byte header ends in the length of the vendor's data
            position = _within(position + position % 2 + 6, size)
            position += int.from_bytes(data[position - 2 : position], "little")
        if bitmap & (RADIOTAP_NAMESPACE | VENDOR_NAMESPACE):
            vendor = bool(bitmap & VENDOR_NAMESPACE)
        known = len(FIELD_SIZES) if bitmap & RADIOTAP_NAMESPACE else 0


def _within(end: int, size: int) -> int:
    if end > size:
        raise _HeaderError("radiotap: its fields extend past its end")
    return end


def _ieee802_11(headers: Headers, length: int, data: bytes, padded: bool = False) -> None:
    headers.air_bytes = max(headers.air_bytes or 0, length + FCS_BYTES)
    if headers.error:  # the content of a corrupt frame is meaningless
        return
    _require(data, 10, "802.11")
    if data[0] & 3:
        raise _HeaderError(f"802.11: protocol version {data[0] & 3}; only version 0 is read")
    frame_type = data[0] >> 2 & 3
    subtype = data[0] >> 4
    flags = data[1]
    if frame_type != 2 or subtype & 4:  # no payload, unless the header is damaged
        headers.undecoded = data
    headers.retry = bool(flags & 8)
    headers.target = data[4:10].hex(":")
    if headers.retries and data[4] & 1:  # frames to a group are never repeated, but Linux reports 1 for its beacons
        headers.retries = 0
    if frame_type == 1:
        headers.kind = CONTROL.get(subtype, "802.11 control")
        if padded and subtype in SHORT_CONTROL and length == 12:  # some drivers leave these 10 bytes unpadded
            headers.air_bytes -= 2
        if subtype not in SHORT_CONTROL and len(data) >= 16:
            headers.station = data[10:16].hex(":")
        return
    _require(data, 24, "802.11")
    _require_nonzero(data[10:] if frame_type == 2 else data, "802.11")
    headers.station = data[10:16].hex(":")
    if frame_type != 2:
        headers.kind = MANAGEMENT.get(subtype, "802.11 management") if frame_type == 0 else "802.11 extension"
        return
    headers.kind = "data"
    headers.cell = None if flags & 3 else data[16:22].hex(":")  # section 9.3.2.1
    header_size = 24 + (6 if flags & 3 == 3 else 0) + (2 if subtype & 8 else 0)
    qos = int.from_bytes(data[header_size - 2 : header_size], "little") if subtype & 8 else 0  # QoS Control
    if subtype & 8 and flags & 0x80:
        header_size += 4
    if subtype & 4:  # without data; some drivers leave such a frame unpadded
        headers.air_bytes -= -header_size % 4 if padded and length == header_size + -header_size % 4 else 0
        return
    if padded:
        headers.air_bytes -= -header_size % 4
        header_size += -header_size % 4
    if flags & 0x40:
        headers.kind = ENCRYPTED
        return
    if flags & 2 and data[10:16] != (data[24:30] if flags & 1 else data[16:22]):  # section 9.3.2.1
        headers.kind = RELAYED  # by an access point or a mesh point, for another station
    _require(data, header_size + 8, "802.11")
    if qos & 0x180 == 0x100 and data[header_size] < 3:  # Mesh Control of 802.11s, with up to two more addresses
        header_size += 6 + 6 * data[header_size]
        _require(data, header_size + 8, "802.11")
    if data[header_size : header_size + 6] == SNAP:
        _network(
            headers,
            int.from_bytes(data[header_size + 6 : header_size + 8], "big"),
            length - header_size - 8,
            data[header_size + 8 :],
        )
    else:
        headers.undecoded = data[header_size:]


def _ethernet(headers: Headers, length: int, data: bytes) -> None:
    _require(data, 14, "ethernet")
    _require_nonzero(data[12:], "ethernet")
    headers.target = data[:6].hex(":")
    headers.station = data[6:12].hex(":")
    headers.kind = "data"
    position = 12
    while (kind := int.from_bytes(data[position : position + 2], "big")) in VLANS:
        position += 4
        _require(data, position + 2, "ethernet")
    _network(headers, kind, length - position - 2, data[position + 2 :])


def _cooked(headers: Headers, link_type: int, length: int, data: bytes) -> None:
    """Decode a frame of `tcpdump -i any` (tcpdump.org, LINKTYPE_LINUX_SLL and LINKTYPE_LINUX_SLL2)."""
    position = 16 if link_type == SLL else 20
    _require(data, position, "cooked")
    _require_nonzero(data, "cooked")
    if link_type == SLL:
        direction, hardware, size, address, protocol = struct.unpack_from("!HHH8sH", data)
    else:
        protocol, headers.interface, hardware, direction, size, address = struct.unpack_from("!H2xIHBB8s", data)
    headers.kind = COOKED_KINDS.get(hardware, "data")
    headers.outgoing = direction == PACKET_OUTGOING
    headers.station = address[:size].hex(":") or None
    headers.target = {PACKET_HOST: TO_HOST, PACKET_BROADCAST: TO_GROUP, PACKET_MULTICAST: TO_GROUP}.get(
        direction, TO_OTHER
    )
    headers.trailer = position - 14  # so that airtime is that of the Ethernet frame
    if headers.kind == MONITOR:  # the data interface shows the host's traffic too
        return
    while protocol in VLANS:
        position += 4
        _require(data, position, "cooked")
        protocol = int.from_bytes(data[position - 2 : position], "big")
    _network(headers, protocol, length - position, data[position:])
    # The header does not mark outgoing broadcasts, and the netmask is unknown.
    if headers.outgoing and (to := headers.destination) and (to.endswith(".255") or ip_address(to).is_multicast):
        headers.target = TO_GROUP


def _network(headers: Headers, kind: int, length: int, data: bytes) -> None:
    """Decode the captured `data` of a network-layer packet of at most `length` bytes."""
    if kind >= MIN_ETHER_TYPE:
        headers.network = NETWORK_NAMES.get(kind) or f"{kind:#06x}"
    if kind == IPV4:
        _require(data, 20, "ip")
        _require_nonzero(data[9:], "ip")
        header_size = 4 * (data[0] & 15)
        total_length = int.from_bytes(data[2:4], "big")
        protocol = data[9]
        addresses = data[12:20]
        identification = data[4:6]
        offset = 8 * (int.from_bytes(data[6:8], "big") & 0x1FFF)
        more = bool(data[6] & 0x20)
        headers.source = f"{data[12]}.{data[13]}.{data[14]}.{data[15]}"
        headers.destination = f"{data[16]}.{data[17]}.{data[18]}.{data[19]}"
        has_extensions = False
        is_valid = data[0] >> 4 == 4 and 20 <= header_size <= total_length
    elif kind == IPV6:
        _require(data, 40, "ip")
        total_length = 40 + int.from_bytes(data[4:6], "big")
        protocol, header_size = skip_ipv6_extensions(data[:total_length])
        has_extensions = header_size > 40
        addresses = data[8:40]
        offset = 0
        more = False
        identification = b""
        if protocol == IPV6_FRAGMENT and min(total_length, len(data)) >= header_size + 8:
            protocol, position, identification = struct.unpack_from("!BxH4s", data, header_size)
            header_size += 8
            offset = position & 0xFFF8
            more = bool(position & 1)
        headers.source = str(IPv6Address(data[8:24]))
        headers.destination = str(IPv6Address(data[24:40]))
        is_valid = data[0] >> 4 == 6 and header_size <= total_length
    else:
        headers.undecoded = data
        return
    if not is_valid or total_length > length:
        raise _HeaderError("ip: invalid version or length")
    # a sender that leaves the checksum to its hardware writes 0
    has_checksum = kind == IPV4 and any(data[10:12]) and len(data) >= header_size and not headers.is_own
    if has_checksum and int.from_bytes(data[:header_size], "big") % 0xFFFF:
        raise _HeaderError("ip: bad header checksum")
    if headers.trailer is not None:
        headers.trailer += length - total_length
    headers.ip_protocol = protocol
    headers.identification = identification
    if not offset:
        headers.ports = read_ports(protocol, data[header_size:total_length])
    if offset or more:
        headers.fragment_key = addresses, protocol, identification
    if has_extensions:  # nodes send none, and a routing header changes the checksum
        headers.undecoded = data[header_size:total_length]
    elif protocol == UDP and (offset or more):
        _require(data, total_length, "ip")
        headers.fragment = Fragment(addresses, identification, offset, more, data[header_size:total_length])
    elif protocol == UDP:
        _udp(headers, total_length - header_size, data[header_size:total_length])
        if not headers.is_own and len(headers.payload or b"") == headers.payload_bytes:
            _verify_checksum(headers, addresses, data[header_size:total_length])
    elif protocol not in QUOTING:
        headers.undecoded = data[header_size:total_length]


def _udp(headers: Headers, length: int, data: bytes) -> None:
    _require(data, 8, "udp")
    source, destination, size = struct.unpack_from("!HHH", data)
    if not 8 <= size <= length:
        raise _HeaderError(f"udp: invalid length {size} in a packet of {length} bytes")
    headers.ports = source, destination
    headers.payload = data[8:size]
    headers.payload_bytes = size - 8


def _verify_checksum(headers: Headers, addresses: bytes, udp: bytes) -> None:
    """Verify the UDP checksum, since some drivers pass on corrupt frames. A checksum of 0 means none (RFC 768).

    In Ethernet frames, Linux may have summed only the pseudo-header and left the rest to the hardware.
    """
    size = 8 + len(headers.payload or b"")
    pseudo = int.from_bytes(addresses, "big") + UDP + size
    stated = int.from_bytes(udp[6:8], "big")
    if not stated or (headers.air_bytes is None and (pseudo - stated) % 0xFFFF == 0):
        return
    if (pseudo + int.from_bytes(udp[:size] + bytes(size % 2), "big")) % 0xFFFF:  # ones' complement sum
        raise _HeaderError("udp: bad checksum")
