"""What is around a datagram in a captured frame: Ethernet, Linux cooked or radiotap and 802.11, then IP and UDP.

Sources: radiotap.org for the fields of radiotap; IEEE 802.11-2020, section 9.2 for the frames; RFC 791, 8200 and 768.
Nothing is believed: a length that leads out of the frame is a `fault`, unless the capture kept only a part of the
frame.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv6Address, ip_address
from typing import NamedTuple

from roamcast.analysis.captures import modulation
from roamcast.analysis.captures.reassembly import Reassembler

ETHERNET, IEEE802_11, RADIOTAP, SLL, SLL2 = 1, 105, 127, 113, 276
COOKED, COOKED_OUT = "cooked", "cooked outgoing"
LINKS = {ETHERNET: "ethernet", IEEE802_11: "802.11", RADIOTAP: "radiotap", SLL: COOKED, SLL2: COOKED}
PACKET_HOST, PACKET_BROADCAST, PACKET_MULTICAST, PACKET_OUTGOING = 0, 1, 2, 4  # packet(7)
TO_GROUP, TO_HOST, TO_OTHER = "group", "host", "other"  # targets of cooked frames, which lack the address
LOOPBACK, MONITOR = "loopback", "monitor"  # kinds of cooked frames that take no airtime
COOKED_KINDS = {772: LOOPBACK, 801: MONITOR, 802: MONITOR, 803: MONITOR, 824: MONITOR}  # by ARPHRD_ type
IPV6_FRAGMENT = 44
IPV4, IPV6, VLANS, UDP = 0x0800, 0x86DD, (0x8100, 0x88A8), 17
QUOTING = (1, 6, 58)  # ICMP, TCP and ICMPv6: a datagram in them is an error's quote, or a part of a file
ENCRYPTED, RELAYED, PREAMBLE = "encrypted data", "relayed data", "802.11 preamble"  # kinds
PLACEHOLDER = (
    "with a signal of 0 dBm or more, or -127 or less, which drivers report when they have none: they count as written"
)
SNAP = bytes.fromhex("aaaa03000000")
# radiotap's fields from bit 0 on: bytes and alignment
FIELDS = (
    (8, 8),
    (1, 1),
    (1, 1),
    (4, 2),
    (2, 2),
    (1, 1),
    (1, 1),
    (2, 2),
    (2, 2),
    (2, 2),
    (1, 1),
    (1, 1),
    (1, 1),
    (1, 1),
    (2, 2),
    (2, 2),
    (1, 1),
    (1, 1),
    (8, 4),
    (3, 1),
    (8, 4),
    (12, 2),
    (12, 8),
    (12, 2),
    (12, 2),
    (6, 2),
    (1, 1),
    (4, 2),
)
TSFT, FLAGS, RATE, CHANNEL, SIGNAL, RX_FLAGS, TX_FLAGS, RETRIES = 0, 1, 2, 3, 5, 14, 15, 17
XCHANNEL, MCS, AMPDU, VHT, HE, NO_PSDU = 18, 19, 20, 21, 23, 26
MILLIMETER_WAVES = 40_000  # MHz; above it, drivers put the indexes of 802.11ad into HT's field MCS
RESTART, VENDOR, MORE = 1 << 29, 1 << 30, 1 << 31  # the next bitmap starts again at field 0, is a vendor's, exists
FCS_INCLUDED, PADDED, FCS_WRONG = 0x10, 0x20, 0x40
LAST = 0x0C  # flags of an A-MPDU: it is known which frame is its last, and this one is
FCS_BYTES = 4
RESIDUE = 0x2144DF1C  # the CRC-32 of any bytes with their own behind them
TRAILER = 64  # bytes that a frame may have behind its packet: padding, a check sequence, a switch's tags
DAMAGED, BAD_PLCP = "802.11: its check sequence is wrong", "802.11: the check sequence of its PLCP header is wrong"
UNEVEN = (10, 26, 30)  # bytes of the headers of 802.11 that drivers pad, with 2 more
MANAGEMENT = {
    0: "association",
    1: "association",
    2: "association",
    3: "association",
    4: "probe",
    5: "probe",
    8: "802.11 beacon",
    10: "disassociation",
    11: "authentication",
    12: "deauthentication",
    13: "action",
}
CONTROL = {8: "block ack", 9: "block ack", 10: "ps-poll", 11: "rts", 12: "cts", 13: "802.11 ack"}
SHORT_CONTROL = (12, 13)  # they have one address


class Fragment(NamedTuple):
    """An IP fragment of a UDP datagram."""

    addresses: bytes  # source and destination
    identification: bytes
    offset: int  # bytes
    more: bool
    data: bytes


@dataclass(slots=True)
class Layers:
    """What was found, from the outside inward; None for what the frame does not have."""

    fault: str | None = None
    signal: int | None = None  # dBm
    sent: modulation.Modulation | None = None
    aggregate: int | None = None  # the capture's number for the A-MPDU that it is in
    last: bool = False  # of that A-MPDU
    stamp: int = 0  # us by the radio's clock; 0 if unknown
    frequency: int | None = None  # MHz
    air: int | None = None  # bytes of the 802.11 frame, its check sequence included
    trailer: int | None = None  # bytes of an Ethernet frame that 802.11 would not carry: padding, a check sequence
    kind: str | None = None  # data, 802.11 beacon, 802.11 ack, ...
    retry: bool | None = None  # the radio sent it again
    retries: int | None = None  # how often the capturing radio repeated a frame of its own
    failed: bool | None = None  # the capturing radio got no acknowledgement for a frame of its own
    station: str | None = None  # who put it on the air, as an Ethernet address
    target: str | None = None
    cell: str | None = None  # the BSSID of an ad hoc data frame
    source: str | None = None  # IP addresses
    destination: str | None = None
    ports: tuple[int, int] | None = None
    payload: bytes | None = None  # of UDP
    unread: bytes = b""  # what may hold UDP in a form that is not read: aggregated frames, tunnels
    outgoing: bool = False  # by the cooked header
    interface: int | None = None  # the kernel's index, in SLL2
    fragment: Fragment | None = None

    @property
    def rate(self) -> float | None:
        """bit/s."""
        return self.sent.rate if self.sent else None

    @property
    def own(self) -> bool:
        """Whether the capturing radio sent it. Its hardware may add checksums afterwards."""
        return self.outgoing or self.failed is not None or self.retries is not None


class _Short(Exception):
    """A length leads out of the frame, a header is cut, or a checksum is wrong; str() says where."""


def read(
    link: int | None, length: int, data: bytes, checked: bool = False, reassembler: Reassembler | None = None
) -> Layers:
    """The layers of a frame of `length` bytes, of which `data` were kept. `checked`: its file says that it ends in its
    check sequence; radiotap says that itself. With a `reassembler`, the fragment that completes a UDP datagram
    carries all of it."""
    found = Layers()
    try:
        if link == RADIOTAP:
            data, cut, padded = _radiotap(found, length, data)
            if found.kind == PREAMBLE and not data:  # as when a radio sounds the channel
                found.air = 0
            else:
                _ieee802_11(found, length - cut, data, padded)
        elif link == IEEE802_11:
            if checked and len(data) == length and _is_damaged(data):
                found.fault = DAMAGED
            _ieee802_11(found, length - FCS_BYTES * (checked or _ends_in_check(data)), data)
        elif link == ETHERNET:
            if checked and len(data) == length and _is_damaged(data):
                raise _Short("ethernet: its check sequence is wrong")
            found.trailer = FCS_BYTES * checked
            _ethernet(found, length - found.trailer, data)
        elif link in (SLL, SLL2):
            _cooked(found, link, length, data)
        else:
            found.fault = f"link: type {link} is not read; capture Ethernet, Linux cooked, radiotap or 802.11"
        if found.fragment and reassembler:
            addresses, identification, offset, more, part = found.fragment
            key = addresses, identification, found.station, found.interface, found.outgoing
            if udp := reassembler.add(key, offset, more, part):
                _datagram(found, len(udp), udp)
                _check_sum(found, addresses, udp)
            else:
                found.kind = "ip fragment" if found.kind == "data" else found.kind
    except _Short as error:
        found.fault = found.fault or str(error)
    return found


def is_placeholder(signal: int | None) -> bool:
    """Whether a signal (dBm) is one that drivers report when they have measured none."""
    return signal is not None and not -127 < signal < 0


def _need_content(rest: bytes, what: str) -> None:
    """A crash leaves zeros, which would pass for a foreign frame. `rest`: from a field on that is never 0."""
    if not any(rest):
        raise _Short(f"{what}: only zeros from within its header on")


def _need(data: bytes, size: int, what: str) -> None:
    if len(data) < size:
        raise _Short(f"{what}: {len(data)} bytes, but its header needs {size}")


def _radiotap(found: Layers, length: int, data: bytes) -> tuple[bytes, int, bool]:
    """The frame behind the header, without its check sequence; how many bytes were cut off; and whether the driver
    padded the header of 802.11 to a multiple of 4 bytes."""
    _need(data, 8, "radiotap")
    (size,) = struct.unpack_from("<H", data, 2)
    if data[0] != 0 or not 8 <= size <= len(data):
        raise _Short("radiotap: invalid version or length")
    flags, rate, channel, mcs, antennas = 0, 0, 0, b"", []
    for bit, at, first in _fields(data, size):
        if not first and bit != SIGNAL:
            continue
        if bit == TSFT:
            (found.stamp,) = struct.unpack_from("<Q", data, at)
        elif bit == FLAGS:
            flags = data[at]
        elif bit == RATE:
            rate = data[at]
        elif bit == CHANNEL:
            found.frequency, channel = struct.unpack_from("<HH", data, at)
        elif bit == XCHANNEL:
            channel, frequency = struct.unpack_from("<IH", data, at)
            found.frequency = found.frequency or frequency
        elif bit == SIGNAL and first:
            (found.signal,) = struct.unpack_from("<b", data, at)
        elif bit == SIGNAL:
            antennas.append(struct.unpack_from("<b", data, at)[0])
        elif bit == TX_FLAGS:
            found.failed = bool(data[at] & 1)
        elif bit == RETRIES:
            found.retries = data[at]
        elif bit == RX_FLAGS and data[at] & 2:
            found.fault = BAD_PLCP
        elif bit == MCS:
            mcs = data[at : at + 3]
        elif bit in (VHT, HE):  # not read; a rate beside these is only that of the preamble, or a placeholder
            rate, mcs = 0, b""
        elif bit == NO_PSDU:
            found.kind = PREAMBLE
        elif bit == AMPDU:
            found.aggregate, status = struct.unpack_from("<IH", data, at)
            found.last = status & LAST == LAST
    if (found.frequency or 0) < MILLIMETER_WAVES:
        found.sent = modulation.of(flags, rate, channel, mcs)
    if found.signal is None:  # some drivers report each antenna, but no combined signal
        found.signal = max(antennas, default=None)
    if not flags & FCS_INCLUDED and _ends_in_check(data[size:]):
        flags |= FCS_INCLUDED
    frame = data[size:-FCS_BYTES] if flags & FCS_INCLUDED and len(data) >= size + FCS_BYTES else data[size:]
    found.air = len(frame) + FCS_BYTES
    padded, checked = bool(flags & PADDED), flags & FCS_INCLUDED and len(data) == length and not found.own
    if flags & FCS_WRONG or checked and _is_damaged(data[size:], padded):
        found.fault = DAMAGED
    return frame, len(data) - len(frame), padded


def _ends_in_check(frame: bytes) -> bool:
    """Whether its last bytes are the check sequence of the others. Not every capture that keeps it says so."""
    return len(frame) > FCS_BYTES and zlib.crc32(frame) == RESIDUE


def _is_damaged(frame: bytes, padded: bool = False) -> bool:
    """By the check sequence at its end (section 9.2.4.8). Drivers that have none write zeros."""
    rest, stated = frame[:-FCS_BYTES], int.from_bytes(frame[-FCS_BYTES:], "little")
    sent = [rest, *(rest[:head] + rest[head + 2 :] for head in UNEVEN if padded)]
    return stated != 0 and stated not in map(zlib.crc32, sent)


def _fields(data: bytes, size: int) -> Iterator[tuple[int, int, bool]]:
    """(bit, offset, whether in the first namespace) of each standard field in a radiotap header of `size` bytes.

    Skips vendors' namespaces, and stops at a field of unknown size, which hides all later ones.
    """
    bitmaps: list[int] = []
    at = 4
    while not bitmaps or bitmaps[-1] & MORE:
        at = _within(at + 4, size)
        bitmaps.append(int.from_bytes(data[at - 4 : at], "little"))
    known, vendor = len(FIELDS), False
    for number, bitmap in enumerate(bitmaps):
        left = 0 if vendor else bitmap & RESTART - 1
        while left:
            bit = (left & -left).bit_length() - 1
            left &= left - 1
            if bit >= known:
                return
            width, alignment = FIELDS[bit]
            at = _within(at + -at % alignment + width, size)
            yield bit, at - width, number == 0
        if bitmap & VENDOR:  # its data begin with 6 bytes that end in their length
            at = _within(at + at % 2 + 6, size)
            at += int.from_bytes(data[at - 2 : at], "little")
        if bitmap & (RESTART | VENDOR):
            vendor = bool(bitmap & VENDOR)
        known = len(FIELDS) if bitmap & RESTART else 0


def _within(end: int, size: int) -> int:
    if end > size:
        raise _Short("radiotap: its fields extend past its end")
    return end


def _ieee802_11(found: Layers, length: int, data: bytes, padded: bool = False) -> None:
    found.air = max(found.air or 0, length + FCS_BYTES)
    if found.fault:  # what its bytes say means nothing
        return
    _need(data, 10, "802.11")
    if data[0] & 3:
        raise _Short(f"802.11: of protocol version {data[0] & 3}; only version 0 is read")
    form, subtype, flags = data[0] >> 2 & 3, data[0] >> 4, data[1]
    if form != 2 or subtype & 4:  # it carries no data, unless its header is damaged
        found.unread = data
    found.retry = bool(flags & 8)
    found.target = _mac(data[4:10])
    if found.retries and data[4] & 1:  # frames to a group are never repeated, but Linux reports 1 for its beacons
        found.retries = 0
    if form == 1:
        found.kind = CONTROL.get(subtype, "802.11 control")
        if padded and subtype in SHORT_CONTROL and length == 12:  # some drivers leave these 10 bytes unpadded
            found.air -= 2
        if subtype not in SHORT_CONTROL and len(data) >= 16:
            found.station = _mac(data[10:16])
        return
    _need(data, 24, "802.11")
    _need_content(data[10:] if form == 2 else data, "802.11")  # other frames keep their kind, which is all they tell
    found.station = _mac(data[10:16])
    if form != 2:
        found.kind = MANAGEMENT.get(subtype, "802.11 management") if form == 0 else "802.11 extension"
        return
    found.kind = "data"
    found.cell = None if flags & 3 else _mac(data[16:22])  # section 9.3.2.1
    head = 24 + (6 if flags & 3 == 3 else 0) + (2 if subtype & 8 else 0)
    quality = int.from_bytes(data[head - 2 : head], "little") if subtype & 8 else 0  # QoS Control
    if subtype & 8 and flags & 0x80:
        head += 4
    if subtype & 4:  # without data; some drivers leave such a frame unpadded
        found.air -= -head % 4 if padded and length == head + -head % 4 else 0
        return
    if padded:
        found.air -= -head % 4
        head += -head % 4
    if flags & 0x40:
        found.kind = ENCRYPTED
        return
    if flags & 2 and data[10:16] != (data[24:30] if flags & 1 else data[16:22]):  # section 9.3.2.1
        found.kind = RELAYED  # by an access point or a mesh point, for another station
    _need(data, head + 8, "802.11")
    if quality & 0x180 == 0x100 and data[head] < 3:  # Mesh Control of 802.11s, with up to two more addresses
        head += 6 + 6 * data[head]
        _need(data, head + 8, "802.11")
    if data[head : head + 6] == SNAP:
        _network(found, int.from_bytes(data[head + 6 : head + 8], "big"), length - head - 8, data[head + 8 :])
    else:
        found.unread = data[head:]


def _ethernet(found: Layers, length: int, data: bytes) -> None:
    _need(data, 14, "ethernet")
    _need_content(data[12:], "ethernet")
    found.target, found.station, found.kind = _mac(data[:6]), _mac(data[6:12]), "data"
    at = 12
    while (kind := int.from_bytes(data[at : at + 2], "big")) in VLANS:
        at += 4
        _need(data, at + 2, "ethernet")
    _network(found, kind, length - at - 2, data[at + 2 :])


def _cooked(found: Layers, link: int, length: int, data: bytes) -> None:
    """Decode a frame of `tcpdump -i any` (tcpdump.org, LINKTYPE_LINUX_SLL and LINKTYPE_LINUX_SLL2)."""
    at = 16 if link == SLL else 20
    _need(data, at, "cooked")
    _need_content(data, "cooked")
    if link == SLL:
        direction, hardware, size, address, protocol = struct.unpack_from("!HHH8sH", data)
    else:
        protocol, found.interface, hardware, direction, size, address = struct.unpack_from("!H2xIHBB8s", data)
    found.kind = COOKED_KINDS.get(hardware, "data")
    found.outgoing = direction == PACKET_OUTGOING
    found.station = _mac(address[:size]) or None
    found.target = {PACKET_HOST: TO_HOST, PACKET_BROADCAST: TO_GROUP, PACKET_MULTICAST: TO_GROUP}.get(
        direction, TO_OTHER
    )
    found.trailer = at - 14  # so that airtime is that of the Ethernet frame
    if found.kind == MONITOR:  # the data interface shows the host's traffic too
        return
    while protocol in VLANS:
        at += 4
        _need(data, at, "cooked")
        protocol = int.from_bytes(data[at - 2 : at], "big")
    _network(found, protocol, length - at, data[at:])
    # The header does not mark outgoing broadcasts, and the netmask is unknown.
    if found.outgoing and (to := found.destination) and (to.endswith(".255") or ip_address(to).is_multicast):
        found.target = TO_GROUP


def _network(found: Layers, kind: int, length: int, data: bytes) -> None:
    """`length`: bytes that the packet may have, of which `data` were kept."""
    if kind == IPV4:
        _need(data, 20, "ip")
        _need_content(data[9:], "ip")
        head, whole = 4 * (data[0] & 15), int.from_bytes(data[2:4], "big")
        protocol, addresses, identification = data[9], data[12:20], data[4:6]
        offset, more = 8 * (int.from_bytes(data[6:8], "big") & 0x1FFF), bool(data[6] & 0x20)
        found.source = f"{data[12]}.{data[13]}.{data[14]}.{data[15]}"
        found.destination = f"{data[16]}.{data[17]}.{data[18]}.{data[19]}"
        good = data[0] >> 4 == 4 and 20 <= head <= whole
    elif kind == IPV6:
        _need(data, 40, "ip")
        head, whole, protocol, addresses = 40, 40 + int.from_bytes(data[4:6], "big"), data[6], data[8:40]
        offset, more, identification = 0, False, b""
        if protocol == IPV6_FRAGMENT and min(whole, len(data)) >= 48:
            head, protocol, identification = 48, data[40], data[44:48]
            offset, more = int.from_bytes(data[42:44], "big") & 0xFFF8, bool(data[43] & 1)
        found.source, found.destination = str(IPv6Address(data[8:24])), str(IPv6Address(data[24:40]))
        good = data[0] >> 4 == 6
    else:
        found.unread = data
        return
    if not good or whole > length:
        raise _Short("ip: invalid version or length")
    # else the length that the capture states makes its airtime
    if len(data) < length and (whole + TRAILER < length or whole == len(data) and found.air is not None):
        raise _Short(f"ip: has {whole} bytes, and the capture says that it kept a part of {length}")
    # a sender that leaves the checksum to its hardware writes 0
    is_summed = kind == IPV4 and any(data[10:12]) and len(data) >= head and not found.own
    if is_summed and int.from_bytes(data[:head], "big") % 0xFFFF:
        raise _Short("ip: the checksum of its header is wrong")
    if found.trailer is not None:
        found.trailer += length - whole
    if protocol == UDP and (offset or more):
        if len(data) < whole:
            raise _Short(f"cut: the capture kept {len(data)} of the {whole} bytes of an IP fragment")
        found.fragment = Fragment(addresses, identification, offset, more, data[head:whole])
    elif protocol == UDP:
        _datagram(found, whole - head, data[head:whole])
        if not found.own and not found.fault:
            _check_sum(found, addresses, data[head:whole])
    elif protocol not in QUOTING:
        found.unread = data[head:whole]


def _datagram(found: Layers, length: int, data: bytes) -> None:
    _need(data, 8, "udp")
    source, destination, size = struct.unpack_from("!HHH", data)
    if not 8 <= size <= length:
        raise _Short(f"udp: says {size} bytes where there are {length}")
    found.ports = source, destination
    found.payload = data[8:size]
    if len(data) < size:
        found.fault = f"cut: the capture kept {len(data)} of the {size} bytes of UDP"


def _check_sum(found: Layers, addresses: bytes, udp: bytes) -> None:
    """Some drivers hand over damaged frames without saying so, and files decay. A checksum of 0 means none (RFC 768),
    which IPv6 forbids (RFC 8200, section 8.1).

    In Ethernet frames, Linux may have summed only the pseudo-header, and left the rest to the hardware.
    """
    size = 8 + len(found.payload or b"")
    pseudo, stated = int.from_bytes(addresses, "big") + UDP + size, int.from_bytes(udp[6:8], "big")
    if not stated and len(addresses) > 8:
        raise _Short("udp: has no checksum, so a receiver drops it with IPv6")
    if not stated or found.air is None and (pseudo - stated) % 0xFFFF == 0:
        return
    if (pseudo + int.from_bytes(udp[:size] + bytes(size % 2), "big")) % 0xFFFF:  # the ones' complement sum of its words
        raise _Short("udp: its checksum is wrong")


def _mac(octets: bytes) -> str:
    return octets.hex(":")
