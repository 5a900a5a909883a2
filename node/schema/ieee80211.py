"""The physical layers of IEEE 802.11-2020: timing, rates and frame sizes.

Nodes assume OFDM (clause 17; 20 MHz, 5 GHz timing), or 802.11b at its four rates. The medium uses one of `STANDARDS`.
HT (clause 19) occurs only in captures.
"""

import math
from typing import NamedTuple

SLOT = 9e-6  # s; also the carrier sense delay
SIFS = 16e-6  # s, between a frame and its acknowledgement
DIFS = SIFS + 2 * SLOT  # s of idle channel before a frame
CW_MIN = 15  # slots of the first back-off window
CW_MAX = 1023  # slots of the largest

PREAMBLE = 20e-6  # s, with the signal field; sent before any frame at any rate
SYMBOL = 4e-6  # s
SERVICE_AND_TAIL = 16 + 6  # bits added to every frame
OFDM = (6e6, 9e6, 12e6, 18e6, 24e6, 36e6, 48e6, 54e6)  # bit/s
DSSS = (1e6, 2e6, 5.5e6, 11e6)  # bit/s
DSSS_PREAMBLE = 192e-6  # s
SHORT_PREAMBLE = 96e-6  # s, of DSSS above 1 Mbit/s
HT_PREAMBLE = 36e-6  # s, for one stream
GREENFIELD_PREAMBLE = 24e-6  # each further training field adds a symbol
SHORT_SYMBOL = 3.6e-6  # s, with HT's short guard interval
HT_BITS = (26, 52, 78, 104, 156, 208, 234, 260)  # data bits in a symbol of one stream at 20 MHz, for MCS 0 to 7
TYPICAL_FRAME_TIME = 2e-4  # s

MAC_BYTES = 24 + 4  # header and frame check sequence
LLC_BYTES = 8  # LLC/SNAP
ETHERNET_BYTES = 14  # the Ethernet header, which those two replace on the air
EXTRA_HEADER_BYTES = MAC_BYTES + LLC_BYTES - ETHERNET_BYTES  # compared with Ethernet
IP_BYTES = 20
UDP_BYTES = 8
OVERHEAD_BYTES = MAC_BYTES + LLC_BYTES + IP_BYTES + UDP_BYTES  # per datagram
ACK_BYTES = 14  # of the MAC's acknowledgement
RTS_BYTES = 20
CTS_BYTES = 14

# dB of SINR at which half of the frames of 1,000 bytes arrive, by rate. The OFDM values follow from the NIST model (Pei
# and Henderson, "Validation of OFDM error rate model in ns-3", 2010), rounded up to 0.5 dB. The others are estimates.
OFDM_SINR = dict(zip(OFDM, (3.5, 6.5, 6.5, 9.5, 13.0, 16.0, 21.0, 22.0)))
DSSS_SINR = dict(zip(DSSS, (-3.0, 1.5, 4.0, 7.0)))


class Phy(NamedTuple):
    """A physical layer. Times are in s and rates in bit/s. The defaults are those of 802.11a."""

    sinr: dict[float, float] = OFDM_SINR  # dB, by rate
    base_rate: float = 6e6
    data_rate: float = 24e6
    reference_loss: float = 46.7  # dB, of free space at 1 m
    sensitivity: float = -88.0  # dBm
    slot: float = SLOT
    sifs: float = SIFS
    cw_min: int = CW_MIN
    preamble: float = PREAMBLE  # of OFDM frames
    symbol: float = SYMBOL
    dsss: bool = False  # whether the DSSS rates are sent as such, with the long preamble

    @property
    def difs(self) -> float:
        return self.sifs + 2 * self.slot

    def frame_time(self, size: int, rate: float) -> float:
        """Return the airtime of a frame of `size` bytes, all headers included."""
        if self.dsss and rate in DSSS:
            return DSSS_PREAMBLE + 8 * size / rate
        symbols = math.ceil((SERVICE_AND_TAIL + 8 * size) / (rate * self.symbol) - 1e-9)
        return self.preamble + symbols * self.symbol

    def ack_time(self, rate: float) -> float:
        """Return the time from the end of a unicast frame to the end of its acknowledgement."""
        return self.sifs + self.frame_time(ACK_BYTES, rate)

    def contention_window(self, failures: int) -> int:
        """Return the contention window, in slots, after `failures` failed attempts to send one frame."""
        return min(((self.cw_min + 1) << failures) - 1, CW_MAX)

    def min_sinr(self, rate: float) -> float:
        """Return the SINR (dB) that a rate needs. A nonstandard rate needs that of the next faster one."""
        return self.sinr[min((known for known in self.sinr if known >= rate), default=max(self.sinr))]


_ISM = Phy(reference_loss=40.1, slot=20e-6, sifs=10e-6, dsss=True)  # 2.4 GHz, where an ad hoc cell uses the long slot
STANDARDS = {
    "802.11a": Phy(),
    "802.11b": _ISM._replace(sinr=DSSS_SINR, base_rate=1e6, data_rate=11e6, cw_min=31),
    "802.11g": _ISM._replace(sinr=DSSS_SINR | OFDM_SINR, preamble=PREAMBLE + 6e-6),  # with the signal extension
    "802.11p": Phy(  # 10 MHz at 5.9 GHz: half the clock rate and half the noise
        {rate / 2: sinr for rate, sinr in OFDM_SINR.items()},
        data_rate=6e6,
        reference_loss=47.9,
        sensitivity=-91.0,
        slot=13e-6,
        sifs=32e-6,
        preamble=2 * PREAMBLE,
        symbol=2 * SYMBOL,
    ),
}


def ht_rate(index: int, wide: bool, short_guard: bool) -> float:
    """Return the rate (bit/s) of the HT MCS `index`, from 0 to 31, at 40 MHz if `wide` (clause 19.5)."""
    streams = index // 8 + 1
    subcarriers = 108 if wide else 52
    bits = HT_BITS[index % 8] * streams * subcarriers // 52
    return bits / (SHORT_SYMBOL if short_guard else SYMBOL)


def default_rates(standard: object) -> dict[str, float]:
    """Return the settings `base_rate` and `data_rate` for a value of `radio.standard`; nothing if it is unknown."""
    phy = STANDARDS.get(str(standard))
    return {"base_rate": phy.base_rate, "data_rate": phy.data_rate} if phy else {}
