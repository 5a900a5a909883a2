"""Timing constants of IEEE 802.11-2020, for computing airtime.

Nodes assume OFDM (clause 17; 20 MHz, 5 GHz timing). DSSS (clauses 15 and 16) and HT (clause 19) occur in captures.
"""

from __future__ import annotations

SLOT = 9e-6  # s; also the carrier sense delay
SIFS = 16e-6  # s, between a frame and its acknowledgement
DIFS = SIFS + 2 * SLOT  # s of idle channel before a frame
CW_MIN = 15  # slots of the first back-off window
CW_MAX = 1023  # slots of the largest

PREAMBLE = 20e-6  # s, with the signal field; sent before any frame at any rate
SYMBOL = 4e-6  # s
SERVICE_AND_TAIL = 16 + 6  # bits added to every frame
OFDM = (6e6, 9e6, 12e6, 18e6, 24e6, 36e6, 48e6, 54e6)  # bit/s
DSSS, DSSS_PREAMBLE = (1e6, 2e6, 5.5e6, 11e6), 192e-6  # bit/s, s
SHORT_PREAMBLE = 96e-6  # s, of DSSS above 1 Mbit/s
HT_PREAMBLE, GREENFIELD_PREAMBLE = 36e-6, 24e-6  # s, for one stream; each further training field adds a symbol
SHORT_SYMBOL = 3.6e-6  # s, with HT's short guard interval
TYPICAL_FRAME_TIME = 2e-4  # s

MAC_BYTES = 24 + 4  # header and frame check sequence
LLC_BYTES = 8  # LLC/SNAP
ETHERNET_BYTES = 14  # the Ethernet header, which those two replace on the air
EXTRA_HEADER_BYTES = MAC_BYTES + LLC_BYTES - ETHERNET_BYTES  # compared with Ethernet
IP_BYTES = 20
UDP_BYTES = 8
OVERHEAD_BYTES = MAC_BYTES + LLC_BYTES + IP_BYTES + UDP_BYTES  # per datagram
ACK_BYTES = 14  # of the MAC's acknowledgement
