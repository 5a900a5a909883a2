"""What IEEE 802.11-2020 says about how long a frame occupies the air: data, for whoever counts airtime.

node/link/airtime.py weighs broadcasts against unicasts by it, emulation/radio/airtime.py times the frames of the medium, and
analysis/frames/ the frames of captures. OFDM is clause 17 (20 MHz, 5 GHz timing), what the nodes' radios are taken to
use; DSSS, clauses 15 and 16, and HT, clause 19, occur in captures.
"""

from __future__ import annotations

SLOT = 9e-6  # s; also the time it takes to sense that another has begun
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
TYPICAL_FRAME_TIME = 2e-4  # s, about, of a frame on the air, whatever it carries

MAC_BYTES = 24 + 4  # header and frame check sequence
LLC_BYTES = 8  # LLC/SNAP
ETHERNET_BYTES = 14  # of the header that a frame of Ethernet has in place of both, and that is not on the air
EXTRA_HEADER_BYTES = (
    MAC_BYTES + LLC_BYTES - ETHERNET_BYTES
)  # bytes that a frame of 802.11 has more than one of Ethernet
IP_BYTES = 20
UDP_BYTES = 8
OVERHEAD_BYTES = MAC_BYTES + LLC_BYTES + IP_BYTES + UDP_BYTES  # in front of and behind a datagram
ACK_BYTES = 14  # of the MAC's acknowledgement
