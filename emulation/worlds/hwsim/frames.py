"""Encoding and decoding the netlink messages of drivers/net/wireless/mac80211_hwsim.h.

HWSIM_CMD_FRAME carries a transmitted or received frame. HWSIM_CMD_TX_INFO_FRAME carries a transmission status.
"""

import math
import struct
import sys
from collections import Counter
from collections.abc import Sequence
from functools import cache, lru_cache
from typing import NamedTuple

from roamcast.emulation.capture import radiotap
from roamcast.emulation.linux.genetlink import HEADERS_BYTES, attributes, message
from roamcast.node.host.network.netlink import HEADER, NLMSG_ERROR, attribute
from roamcast.node.schema.ieee80211 import DSSS, OFDM, ht_rate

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
CHANNEL = 19
TX_INFO_FLAGS = 21
ACKNOWLEDGED = 4  # a flag
HT, WIDE, SHORT_GUARD, VHT = 1 << 3, 1 << 5, 1 << 7, 1 << 8  # flags of a rate
FREQUENCY = 5180  # MHz: the kernel sees 802.11a, whichever standard the medium times
RATES = tuple(int(rate) for rate in OFDM)  # bit/s, as indexed
RATES_AT_2_GHZ = tuple(int(rate) for rate in (*DSSS, *OFDM))
MAX_TRIES = 64  # more than Linux asks for
BSSID = bytes.fromhex("02726f616d63")  # a fixed BSSID lets radios join without scanning
DATA_FRAME = 0x08  # first byte of a plain data frame in ad hoc mode
HEADER_BYTES = 24  # bytes of its header
RTS_FRAME, CTS_FRAME = 0xB4, 0xC4  # first bytes
MAX_DURATION = 32767  # µs that a frame can reserve
TYPE = 0x0C  # the bits of the first byte that are 0 in a management frame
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
    radio: bytes = b""  # hwsim's address of the sender, which stays when its interfaces change theirs
    frequency: int = FREQUENCY  # MHz
    tries: bytes = b""  # the rates that Linux has chosen, and how often to try each; see `attempts`
    rate_flags: bytes = b""

    @property
    def to(self) -> bytes:
        """The first address: of the receiver, or of a group."""
        return self.data[4:10]


class Refused(NamedTuple):
    """An error reply from hwsim, such as for a frame sent to a radio that is off."""

    sequence: int


class Attempt(NamedTuple):
    """The rate of one attempt to send a frame."""

    bitrate: float  # bit/s
    captured: radiotap.Rate
    received: int  # the index that the receivers are told; hwsim takes only those of 802.11a and g
    stage: int  # its position in the sender's list of rates
    sent: int  # the index that stands there


def rates(frequency: int) -> tuple[int, ...]:
    """Return the rates (bit/s) in the band of `frequency` (MHz), as hwsim indexes them."""
    return RATES_AT_2_GHZ if frequency < 3000 else RATES


def rate_index(rate: float, frequency: int = FREQUENCY) -> int:
    """Return hwsim's index of the band's fastest rate up to `rate` bit/s, or else of the slowest."""
    known = rates(frequency)
    return known.index(max((other for other in known if other <= rate), default=known[0]))


@cache
def attempt_at(bitrate: float, frequency: int) -> Attempt:
    """Return an attempt at a rate (bit/s) that the medium has chosen, as a radio on `frequency` (MHz) sees it."""
    index = rate_index(bitrate, frequency)
    return Attempt(bitrate, rates(frequency)[index], index, 0, index)


@lru_cache(maxsize=4096)
def attempts(tries: bytes, rate_flags: bytes, frequency: int) -> tuple[Attempt, ...]:
    """Return the attempts that Linux's rate control has planned for a frame, given these fields of `Sent`."""
    planned = []
    stages = zip(struct.iter_unpack("=bB", tries), struct.iter_unpack("=xH", rate_flags))
    for stage, ((index, count), (flags,)) in enumerate(stages):
        if index < 0:
            break
        captured: radiotap.Rate
        if flags & (HT | VHT):
            # Linux may offer 802.11ac to an ad hoc peer by itself. Such a frame gets the nearest rate of 802.11n.
            number = index if flags & HT else 8 * min(index >> 4, 3) + min(index & 0xF, 7)
            captured = radiotap.Mcs(number, bool(flags & WIDE), bool(flags & SHORT_GUARD))
            bitrate = ht_rate(*captured)
        else:
            bitrate = captured = rates(frequency)[index]
        planned += [Attempt(bitrate, captured, rate_index(bitrate, frequency), stage, index)] * max(count, 1)
    return tuple(planned[:MAX_TRIES])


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
    return Sent(
        data,
        int.from_bytes(flags, sys.byteorder),
        cookie,
        radio=fields.get(TRANSMITTER, b""),
        frequency=int.from_bytes(fields.get(CHANNEL, b""), sys.byteorder) or FREQUENCY,
        tries=fields.get(TX_INFO, b""),
        rate_flags=fields.get(TX_INFO_FLAGS, b""),
    )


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


def rts(unicast: bytes, duration: float) -> bytes:
    """Return the RTS that reserves `duration` (s) for an 802.11 frame. It has that frame's receiver and transmitter."""
    return _control_header(RTS_FRAME, duration) + unicast[4:16]


def cts(unicast: bytes, duration: float) -> bytes:
    """Return the CTS that reserves `duration` (s) for an 802.11 frame. It goes to that frame's transmitter."""
    return _control_header(CTS_FRAME, duration) + unicast[10:16]


def _control_header(kind: int, duration: float) -> bytes:
    microseconds = math.ceil(round(duration * 1e6, 2))
    return struct.pack("<HH", kind, min(microseconds, MAX_DURATION))


def content(data: bytes, rate: int, frequency: int) -> bytes:
    """Encode the attributes of `arrival` that all receivers share.

    `rate` is an index into `rates`. A radio that is not on `frequency` (MHz) refuses the frame.
    """
    return attribute(DATA, data) + _u32(RX_RATE, rate) + _u32(CHANNEL, frequency)


def arrival(family: int, receiver: bytes, signal: int, content: bytes) -> bytes:
    """Encode the message that delivers a frame to a radio. `signal` is in dBm."""
    return message(
        family, FRAME, attribute(RECEIVER, receiver) + _u32(SIGNAL, signal & 0xFFFFFFFF) + content, sequence=ARRIVAL
    )


def report(family: int, sent: Sent, made: Sequence[Attempt], acknowledged: bool, signal: int) -> bytes:
    """Encode a transmission status. `signal` is that of the acknowledgement, in dBm."""
    stages = [struct.pack("=bB", attempt.sent, min(count, 255)) for attempt, count in Counter(made).items()]
    tried = b"".join(stages) + _UNTRIED * (_RATES_TRIED - len(stages))
    flags = sent.flags & ~ACKNOWLEDGED | (ACKNOWLEDGED if acknowledged else 0)
    body = (
        attribute(TRANSMITTER, sent.radio)
        + _u32(FLAGS, flags)
        + attribute(COOKIE, sent.cookie)
        + _u32(SIGNAL, signal & 0xFFFFFFFF)
        + attribute(TX_INFO, tried)
    )
    return message(family, TX_INFO_FRAME, body, sequence=REPORT)


def _u32(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack("=I", value))
