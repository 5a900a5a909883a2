"""Estimates the airtime (s) of an event, by unicasts and by a flood. Sizes are in bytes, and rates in bit/s."""

from __future__ import annotations

import math
from typing import Final

from roamcast.node import wire
from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES, Phy

# These timings serve for all radios, because the rate tells whether a frame has the long preamble of 802.11b.
PHY: Final = Phy(dsss=True)
# The RELAY_ACK that acknowledges each hop takes about this many bytes.
RELAY_ACK_BYTES: Final = 6
# The links of a multicast tree grow with this power of the number of its receivers. The law is that of Chuang and Sirbu
# (1998), who found about 0.8 in the Internet. A lower exponent assumes that paths share more hops, and favors unicasts.
SHARING_EXPONENT = 0.65
# A unicast to a departed neighbor costs about this many hops: the radio's eight tries, and then a second path.
FAILURE_COST = 12.0
# A node hears about this many copies of a pruned flood, whatever the density, because further copies cancel each other.
# The value is an empirical estimate, and a higher one favors unicasts.
COPIES_HEARD: Final = 3.5
# In a sparse network, about this share of the hosts relay a pruned flood. This too is an empirical estimate.
MAX_RELAY_SHARE: Final = 0.6


def _frame(size: int, rate: float) -> float:
    return PHY.frame_time(OVERHEAD_BYTES + wire.overhead() + size, rate)


def unicast_airtime(
    size: int, targets: int, mean_hops: float, turnover: float, base_rate: float, data_rate: float
) -> float:
    """Return the airtime of the paths to `targets` hosts, with all acknowledgements.

    `turnover` is the share of the neighbors that leave in one beacon interval.
    """
    hop = _frame(size, data_rate) + _frame(RELAY_ACK_BYTES, data_rate) + 2 * PHY.ack_time(base_rate)
    return (1 + FAILURE_COST * turnover) * hop * max(targets, mean_hops * math.pow(targets, SHARING_EXPONENT))


def flood_airtime(size: int, hosts: int, degree: float, base_rate: float) -> float:
    """Return the airtime of a pruned flood among hosts with `degree` neighbors each."""
    return _frame(size, base_rate) * max(hosts * min(COPIES_HEARD / (degree + 1), MAX_RELAY_SHARE), 1.0)
