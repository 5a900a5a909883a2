"""How a frame was sent, by its radiotap header, and so how long it took.

Sources: radiotap.org; IEEE 802.11-2020, clauses 15 and 16 (DSSS), 17 (OFDM) and 19 (HT).
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import NamedTuple

from roamcast.node.schema import ieee80211

DELIMITER = 4  # bytes before each frame of an aggregate, which is also padded to a multiple of 4
_SHORT_PREAMBLE, _BSD_SHORT_GUARD = 0x02, 0x80  # of the field Flags
_HALF, _QUARTER, _BSD_WIDE = 0x4000, 0x8000, 0x60000  # of a channel's flags
_OTHER_TIMING = 0x0010 | 0x0800 | 0x2000  # likewise: turbo, GFSK, static turbo
_BSD_MCS = range(0x80, 0x90)  # values of the field Rate that stand for MCS 0 to 15
_WIDTH, _WIDE, _SHORT_GUARD, _GREENFIELD, _STBC = 0x03, 0x01, 0x04, 0x08, 0x60  # of the flags of the field MCS
_KNOWN = {0x01: _WIDTH, 0x04: _SHORT_GUARD, 0x08: _GREENFIELD, 0x20: _STBC}  # a bit -> the flags that it makes valid
_INDEX_KNOWN = 0x02
_HT_BITS = (26, 52, 78, 104, 156, 208, 234, 260)  # in a symbol of one stream, at 20 MHz


class Modulation(NamedTuple):
    rate: float  # bit/s
    preamble: float  # s
    block: float = 0.0  # s: the data fill whole blocks, of one symbol or two; 0 for DSSS
    aggregates: bool = False  # frames may share a preamble

    def seconds(self, size: int) -> float:
        """On the air, of so many bytes with their preamble."""
        if not self.block:
            return self.preamble + 8 * size / self.rate
        blocks = math.ceil((ieee80211.SERVICE_AND_TAIL + 8 * size) / (self.rate * self.block) - 1e-9)
        return self.preamble + blocks * self.block


@lru_cache(maxsize=1024)
def of(flags: int, rate: int, channel: int, mcs: bytes) -> Modulation | None:
    """By the fields Flags, Rate, the channel's flags and MCS, which are 0 or empty if missing. None without a rate
    of DSSS, OFDM or HT."""
    slower = 4 if channel & _QUARTER else 2 if channel & _HALF else 1
    if mcs and mcs[0] & _INDEX_KNOWN:
        return _ht(mcs[2], mcs[1] & sum(valid for bit, valid in _KNOWN.items() if mcs[0] & bit), slower)
    if rate in _BSD_MCS:
        how = _WIDE * bool(channel & _BSD_WIDE) | _SHORT_GUARD * bool(flags & _BSD_SHORT_GUARD)
        return _ht(rate - _BSD_MCS.start, how, slower)
    if not rate or channel & _OTHER_TIMING:
        return None
    speed = 2.25e6 if slower == 4 and rate in (4, 5) else rate * 500_000.0  # the field has to round 2.25 Mbit/s
    if slower * speed in ieee80211.OFDM:
        return Modulation(speed, slower * ieee80211.PREAMBLE, slower * ieee80211.SYMBOL)
    if slower > 1 or speed not in ieee80211.DSSS:
        return None
    short = flags & _SHORT_PREAMBLE and speed > min(ieee80211.DSSS)
    return Modulation(speed, ieee80211.SHORT_PREAMBLE if short else ieee80211.DSSS_PREAMBLE)


def _ht(index: int, flags: int, slower: int) -> Modulation | None:
    if index > 31:
        return None
    streams, redundant = index // 8 + 1, (flags & _STBC) >> 5
    bits = _HT_BITS[index % 8] * streams * (108 if flags & _WIDTH == _WIDE else 52) // 52
    symbol = slower * (ieee80211.SHORT_SYMBOL if flags & _SHORT_GUARD else ieee80211.SYMBOL)
    training = streams + redundant if streams + redundant < 3 else 4
    preamble = (ieee80211.GREENFIELD_PREAMBLE if flags & _GREENFIELD else ieee80211.HT_PREAMBLE) + (
        training - 1
    ) * ieee80211.SYMBOL
    return Modulation(float(round(bits / symbol)), slower * preamble, symbol * (2 if redundant else 1), True)
