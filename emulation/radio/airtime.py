"""How long a frame occupies the air: IEEE 802.11 OFDM (clause 17, 20 MHz, 5 GHz timing).

A datagram costs more than its bytes: headers, the preamble, the gap before, the acknowledgement
after. The standard's constants are in node/schema/ieee80211.py; the back-off is drawn per frame by the medium.
"""

from __future__ import annotations

import math

from roamcast.node.schema.ieee80211 import ACK_BYTES, CW_MAX, CW_MIN, PREAMBLE, SERVICE_AND_TAIL, SIFS, SYMBOL


def frame_time(size: int, rate: float) -> float:
    """Return the airtime (s) of a frame of `size` bytes, all headers included, at `rate` bit/s."""
    symbols = math.ceil((SERVICE_AND_TAIL + 8 * size) / (rate * SYMBOL) - 1e-9)
    return PREAMBLE + symbols * SYMBOL


def ack_time(base_rate: float) -> float:
    """Return the time (s) from the end of a unicast frame to the end of its acknowledgement."""
    return SIFS + frame_time(ACK_BYTES, base_rate)


def backoff_window(failures: int) -> int:
    """Return the contention window, in slots, after `failures` failed attempts to send one frame."""
    return min(((CW_MIN + 1) << failures) - 1, CW_MAX)
