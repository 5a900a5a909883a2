"""Radiotap headers, which carry the rate, channel and signal of captured 802.11 frames (radiotap.org)."""

import struct
from typing import NamedTuple

from roamcast.node.schema.ieee80211 import ht_rate

RATE, CHANNEL, SIGNAL, TX_FLAGS, RETRIES = 2, 3, 5, 15, 17  # bits of the fields, in the order of the fields
MCS = 19
OFDM, GHZ_2, GHZ_5 = 0x0040, 0x0080, 0x0100  # flags of a channel
_HEAD = struct.Struct("<BBHIBxHH")
_SIGNAL = struct.Struct("<b")
_TX_STATUS = struct.Struct("<HB")  # flags, whose lowest bit means failure; retries


class TransmitStatus(NamedTuple):
    """The outcome of a frame that the capturing radio sent."""

    rate: float | None  # bit/s; None for VHT and later
    retries: int
    failed: bool
    frame: bytes  # without the FCS


def transmit_status(data: bytes) -> TransmitStatus | None:
    """Parse a sent frame on a Linux monitor (ieee80211_add_tx_radiotap_header). Return None for a received one."""
    size, fields = struct.unpack_from("<HI", data, 2)
    if not fields & 1 << TX_FLAGS:
        return None
    rate = None
    position = 8
    if fields & 1 << RATE:
        rate = data[position] * 5e5
        position += 2
    flags, retries = _TX_STATUS.unpack_from(data, position)
    if fields & 1 << MCS:
        _, options, index = struct.unpack_from("3B", data, position + _TX_STATUS.size)
        rate = ht_rate(index, wide=options & 3 == 1, short_guard=bool(options & 4))
    return TransmitStatus(rate, retries, bool(flags & 1), data[size:])


def header(rate: int, frequency: int, signal: int | None = None) -> bytes:
    """Return a header with `rate` in bit/s, `frequency` in MHz and, for received frames, `signal` in dBm."""
    if signal is None:
        return _header(rate, frequency, 0, b"")
    return _header(rate, frequency, 1 << SIGNAL, _SIGNAL.pack(max(-128, min(signal, 127))))


def sent_header(rate: int, frequency: int, retries: int, failed: bool) -> bytes:
    """The header of a frame that the capturing radio sent, with its outcome as Linux reports it to monitors."""
    return _header(rate, frequency, 1 << TX_FLAGS | 1 << RETRIES, _TX_STATUS.pack(failed, min(retries, 255)))


def is_beacon_copy(data: bytes) -> bool:
    """Whether a monitor's frame is the copy that mac80211 makes of each beacon it builds, marked with one retry.

    hwsim also reports the beacon once it is sent, so a monitor sees it twice (ieee80211_beacon_get_tim).
    """
    size = int.from_bytes(data[2:4], "little")
    fields = int.from_bytes(data[4:8], "little")
    return fields >> RETRIES == 1 and data[size - 1 : size + 1] == b"\x01\x80"  # its last field, then the frame's type


def _header(rate: int, frequency: int, extra_fields: int, tail: bytes) -> bytes:
    fields = 1 << RATE | 1 << CHANNEL | extra_fields
    flags = OFDM | (GHZ_5 if frequency > 5000 else GHZ_2)
    return _HEAD.pack(0, 0, _HEAD.size + len(tail), fields, rate // 500_000, frequency, flags) + tail
