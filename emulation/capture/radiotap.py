"""Radiotap headers, which carry the rate, channel and signal of captured 802.11 frames (radiotap.org)."""

import struct
from typing import NamedTuple

from roamcast.node.schema.ieee80211 import DSSS

RATE, CHANNEL, SIGNAL, TX_FLAGS, RETRIES = 2, 3, 5, 15, 17  # bits of the fields, in the order of the fields
MCS = 19
CCK, OFDM, GHZ_2, GHZ_5 = 0x0020, 0x0040, 0x0080, 0x0100  # flags of a channel
_MCS_KNOWN = 0x07  # the field states the bandwidth, the index and the guard interval
_HEAD = struct.Struct("<BBHI")
_CHANNEL = struct.Struct("<HH")
_SIGNAL = struct.Struct("<b")
_TX_STATUS = struct.Struct("<HB")  # flags, whose lowest bit means failure; retries


class Mcs(NamedTuple):
    """A rate of 802.11n."""

    number: int  # from 0 to 31
    wide: bool  # 40 MHz
    short_guard: bool


type Rate = int | Mcs  # bit/s, or a rate of 802.11n


def header(rate: Rate, frequency: int, signal: int | None = None) -> bytes:
    """Return a header with `frequency` in MHz and, for received frames, `signal` in dBm."""
    if signal is None:
        return _header(rate, frequency, 0, b"")
    return _header(rate, frequency, 1 << SIGNAL, _SIGNAL.pack(max(-128, min(signal, 127))))


def sent_header(rate: Rate, frequency: int, retries: int, failed: bool) -> bytes:
    """The header of a frame that the capturing radio sent, with its outcome as Linux reports it to monitors."""
    return _header(rate, frequency, 1 << TX_FLAGS | 1 << RETRIES, _TX_STATUS.pack(failed, min(retries, 255)))


def _header(rate: Rate, frequency: int, fields: int, tail: bytes) -> bytes:
    fields |= 1 << CHANNEL
    if isinstance(rate, Mcs):
        fields |= 1 << MCS
        head = b""
        tail += bytes([_MCS_KNOWN, rate.wide | rate.short_guard << 2, rate.number])
    else:
        fields |= 1 << RATE
        head = bytes([rate // 500_000, 0])  # padded, because the channel is aligned to two bytes
    modulation = CCK if rate in DSSS else OFDM
    band = GHZ_5 if frequency > 5000 else GHZ_2
    body = head + _CHANNEL.pack(frequency, modulation | band) + tail
    return _HEAD.pack(0, 0, _HEAD.size + len(body), fields) + body
