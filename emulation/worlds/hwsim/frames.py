"""Encoding and decoding the netlink messages of drivers/net/wireless/mac80211_hwsim.h.

HWSIM_CMD_FRAME carries a transmitted or received frame. HWSIM_CMD_TX_INFO_FRAME carries a transmission status.
"""

import struct
import sys
from typing import NamedTuple

from roamcast.emulation.linux.genetlink import HEADERS_BYTES, attributes, message
from roamcast.node.host.network.netlink import HEADER, NLMSG_ERROR, attribute
from roamcast.node.schema.ieee80211 import OFDM

FRAME = 2
TX_INFO_FRAME = 3
RECEIVER = 1
TRANSMITTER = 2
DATA = 3
FLAGS = 4
RX_RATE = 5
SIGNAL = 6
TX_INFO = 7
COOKIE = 8
ACKNOWLEDGED = 4  # a flag
FREQUENCY = 5180  # MHz: the kernel sees 802.11a, whichever standard the medium times
RATES = tuple(int(rate) for rate in OFDM)  # bit/s, as indexed
BSSID = bytes.fromhex("02726f616d63")  # a fixed BSSID lets radios join without scanning
DATA_FRAME = 0x08  # first byte of a plain data frame in ad hoc mode
HEADER_BYTES = 24  # bytes of its header
BEACON_FRAME = 0x80  # first byte of a beacon
SNAP = bytes.fromhex("aaaa03000000")  # the LLC/SNAP header before the EtherType
CHECK_BYTES = 4  # of the frame check sequence, which is on the air and not in the data
MIN_FRAME_BYTES = 10  # bytes: up to the end of the first address
ARRIVAL, REPORT = 1, 2  # sequence numbers, which identify the kind of request in an error reply
_UNTRIED = struct.pack("=bB", -1, 0)
_RATES_TRIED = 4


class Sent(NamedTuple):
    """A frame that a radio sends: 802.11 header and body without check sequence."""

    data: bytes
    flags: int
    cookie: bytes  # hwsim's id of the frame

    @property
    def to(self) -> bytes:
        """The first address: of the receiver, or of a group."""
        return self.data[4:10]


class Refused(NamedTuple):
    """An error reply from hwsim, such as for a frame sent to a radio that is off."""

    sequence: int


def rate_index(rate: float) -> int:
    """Return hwsim's index of the fastest 802.11a rate up to `rate` bit/s, or else of the slowest."""
    return max((k for k, known in enumerate(RATES) if known <= rate), default=0)


def read(raw: bytes) -> Sent | Refused | None:
    """Decode a message from hwsim; None if it is irrelevant. Raises ValueError if it is malformed."""
    if len(raw) < HEADERS_BYTES:
        raise ValueError("a message shorter than its headers")
    kind = HEADER.unpack_from(raw)[1]
    if kind == NLMSG_ERROR:
        if len(raw) < 2 * HEADER.size + 4:
            raise ValueError("a truncated error message")
        (code,) = struct.unpack_from("=i", raw, HEADER.size)
        return Refused(HEADER.unpack_from(raw, HEADER.size + 4)[3]) if code else None
    if raw[HEADER.size] != FRAME:
        return None
    fields = attributes(raw)
    try:
        data = fields[DATA]
        flags = fields[FLAGS]
        cookie = fields[COOKIE]
    except KeyError as error:
        raise ValueError(f"a frame without attribute {error}") from None
    if len(data) < MIN_FRAME_BYTES or len(flags) != 4 or len(cookie) != 8:
        raise ValueError("a frame with attributes of wrong lengths")
    return Sent(data, int.from_bytes(flags, sys.byteorder), cookie)


def from_ethernet(frame: bytes) -> bytes | None:
    """Convert an Ethernet frame to an 802.11 data frame (IEEE 802.1H); None if it has no EtherType."""
    if len(frame) < 14 or frame[12:14] < b"\x06\x00":
        return None
    return struct.pack("<HH", DATA_FRAME, 0) + frame[:12] + BSSID + bytes(2) + SNAP + frame[12:]


def to_ethernet(data: bytes) -> bytes | None:
    """Convert an 802.11 data frame to an Ethernet frame; None for other frames, such as beacons."""
    if len(data) < HEADER_BYTES:
        return None
    body = HEADER_BYTES + (2 if data[0] & 0x80 else 0)  # with quality of service
    if data[0] & 0x4C != DATA_FRAME or data[1] & 3 or data[body : body + len(SNAP)] != SNAP:
        return None
    return data[4:16] + data[body + len(SNAP) :]


def content(data: bytes, rate: int) -> bytes:
    """Encode the attributes of `arrival` that all receivers share. `rate` is an index into RATES."""
    return attribute(DATA, data) + _u32(RX_RATE, rate)


def arrival(family: int, receiver: bytes, signal: int, content: bytes) -> bytes:
    """Encode the message that delivers a frame to a radio. `signal` is in dBm."""
    return message(
        family, FRAME, attribute(RECEIVER, receiver) + _u32(SIGNAL, signal & 0xFFFFFFFF) + content, sequence=ARRIVAL
    )


def report(family: int, sender: bytes, sent: Sent, rate: int, tries: int, acknowledged: bool, signal: int) -> bytes:
    """Encode a transmission status. `signal` is that of the acknowledgement, in dBm."""
    tried = struct.pack("=bB", rate, min(tries, 255)) + _UNTRIED * (_RATES_TRIED - 1)
    flags = sent.flags & ~ACKNOWLEDGED | (ACKNOWLEDGED if acknowledged else 0)
    body = (
        attribute(TRANSMITTER, sender)
        + _u32(FLAGS, flags)
        + attribute(COOKIE, sent.cookie)
        + _u32(SIGNAL, signal & 0xFFFFFFFF)
        + attribute(TX_INFO, tried)
    )
    return message(family, TX_INFO_FRAME, body, sequence=REPORT)


def _u32(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack("=I", value))
