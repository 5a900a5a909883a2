"""Estimates the airtime (s) of an event, by unicasts and by a flood. Sizes are in bytes, and rates in bit/s."""

from __future__ import annotations

import math
from typing import Final

from roamcast.node import wire
from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES, Phy

PHY: Final = Phy(dsss=True)  # the rate tells whether a frame has the long preamble of 802.11b
RELAY_ACK_BYTES: Final = 6
SHARING_EXPONENT = 0.65  # The links of a multicast tree grow with this power of its receivers (Chuang and Sirbu, 1998).
FAILURE_COST = 12.0  # Hops that a unicast to a departed neighbor costs, with the radio's retries and the second path.
COPIES_HEARD: Final = 3.5  # Copies of a pruned flood that a node hears.
MAX_RELAY_SHARE: Final = 0.6  # Share of the hosts that relay a pruned flood in a sparse network.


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
