"""The duration of a frame on the air, from its size and modulation.

Sources: radiotap.org; IEEE 802.11-2020, clauses 15 and 16 (DSSS), 17 (OFDM) and 19 (HT).
"""

import math
from functools import lru_cache
from typing import NamedTuple

from roamcast.node.schema import ieee80211

AMPDU_DELIMITER = 4  # bytes before each subframe
_SHORT_PREAMBLE, _BSD_SHORT_GUARD = 0x02, 0x80  # of the field Flags
_HALF, _QUARTER, _BSD_WIDE = 0x4000, 0x8000, 0x60000  # of a channel's flags
_OTHER_TIMING = 0x0010 | 0x0800 | 0x2000  # likewise: turbo, GFSK, static turbo
_BSD_MCS = range(0x80, 0x90)  # values of the field Rate that stand for MCS 0 to 15
_WIDTH, _WIDE, _SHORT_GUARD, _GREENFIELD, _STBC = 0x03, 0x01, 0x04, 0x08, 0x60  # of the flags of the field MCS
_KNOWN = {0x01: _WIDTH, 0x04: _SHORT_GUARD, 0x08: _GREENFIELD, 0x20: _STBC}  # a bit -> the flags that it makes valid
_INDEX_KNOWN = 0x02


class Modulation(NamedTuple):
    """The timing parameters of a transmission."""

    rate: float  # bit/s
    preamble: float  # s
    block: float = 0.0  # s: the data fill whole blocks, of one symbol or two; 0 for DSSS
    aggregates: bool = False  # frames may share a preamble

    def duration(self, size: int) -> float:
        """Return the duration (s) of `size` bytes, including the preamble."""
        if not self.block:
            return self.preamble + 8 * size / self.rate
        blocks = math.ceil((ieee80211.SERVICE_AND_TAIL + 8 * size) / (self.rate * self.block) - 1e-9)
        return self.preamble + blocks * self.block


class DefaultRates(NamedTuple):
    """The rates (bit/s) assumed for frames whose capture records none."""

    broadcast: float = 6e6
    unicast: float = 24e6
    standard: str | None = None  # of the emulated medium, such as "802.11a"


@lru_cache(maxsize=4096)
def estimate_airtime(size: int, is_broadcast: bool, rates: DefaultRates) -> float:
    """Return the duration (s) of an 802.11 frame of `size` bytes. Without a standard, the rate implies one."""
    rate = rates.broadcast if is_broadcast else rates.unicast
    if rates.standard:
        return ieee80211.STANDARDS[rates.standard].frame_time(size, rate)
    if rate in ieee80211.OFDM:
        return Modulation(rate, ieee80211.PREAMBLE, ieee80211.SYMBOL).duration(size)
    if rate in ieee80211.DSSS:
        return Modulation(rate, ieee80211.DSSS_PREAMBLE).duration(size)
    return Modulation(rate, ieee80211.HT_PREAMBLE, ieee80211.SYMBOL).duration(size)


@lru_cache(maxsize=1024)
def radiotap_modulation(flags: int, rate: int, channel: int, mcs: bytes) -> Modulation | None:
    """Return the modulation given by radiotap's Flags, Rate, channel flags and MCS, which are 0 or empty if absent.

    Returns None unless the fields describe DSSS, OFDM or HT.
    """
    clock_divisor = 4 if channel & _QUARTER else 2 if channel & _HALF else 1
    if mcs and mcs[0] & _INDEX_KNOWN:
        return _ht(mcs[2], mcs[1] & sum(valid for bit, valid in _KNOWN.items() if mcs[0] & bit), clock_divisor)
    if rate in _BSD_MCS:
        mcs_flags = _WIDE * bool(channel & _BSD_WIDE) | _SHORT_GUARD * bool(flags & _BSD_SHORT_GUARD)
        return _ht(rate - _BSD_MCS.start, mcs_flags, clock_divisor)
    if not rate or channel & _OTHER_TIMING:
        return None
    bit_rate = (
        2.25e6 if clock_divisor == 4 and rate in (4, 5) else rate * 500_000.0
    )  # the field has to round 2.25 Mbit/s
    if clock_divisor * bit_rate in ieee80211.OFDM:
        return Modulation(bit_rate, clock_divisor * ieee80211.PREAMBLE, clock_divisor * ieee80211.SYMBOL)
    if clock_divisor > 1 or bit_rate not in ieee80211.DSSS:
        return None
    short = flags & _SHORT_PREAMBLE and bit_rate > min(ieee80211.DSSS)
    return Modulation(bit_rate, ieee80211.SHORT_PREAMBLE if short else ieee80211.DSSS_PREAMBLE)


def _ht(index: int, flags: int, clock_divisor: int) -> Modulation | None:
    if index > 31:
        return None
    streams = index // 8 + 1
    stbc = (flags & _STBC) >> 5
    rate = ieee80211.ht_rate(index, wide=flags & _WIDTH == _WIDE, short_guard=bool(flags & _SHORT_GUARD))
    symbol = clock_divisor * (ieee80211.SHORT_SYMBOL if flags & _SHORT_GUARD else ieee80211.SYMBOL)
    training = streams + stbc if streams + stbc < 3 else 4
    preamble = ieee80211.GREENFIELD_PREAMBLE if flags & _GREENFIELD else ieee80211.HT_PREAMBLE
    preamble += (training - 1) * ieee80211.SYMBOL
    return Modulation(float(round(rate / clock_divisor)), clock_divisor * preamble, symbol * (2 if stbc else 1), True)
