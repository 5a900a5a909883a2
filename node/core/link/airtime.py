"""Airtime estimates for IEEE 802.11. Rates are in bit/s."""

import math
from functools import cache
from typing import Final

from roamcast.node import wire
from roamcast.node.schema.ieee80211 import (
    ACK_BYTES,
    DSSS,
    DSSS_PREAMBLE,
    OVERHEAD_BYTES,
    PREAMBLE,
    SIFS,
    STANDARDS,
    Phy,
)


def _contention(phy: Phy) -> float:
    return phy.difs + phy.cw_min / 2 * phy.slot


# A frame waits this many seconds for DIFS and the mean first back-off, with the timing of 802.11a.
CONTENTION: Final = _contention(STANDARDS["802.11a"])
# A radio with the rates of 802.11b has longer slots, and waits this many seconds.
DSSS_CONTENTION: Final = _contention(STANDARDS["802.11b"])
# A host takes about this many seconds of CPU time to receive and discard a broadcast, whereas its radio would filter
# out a unicast.
BYSTANDER_COST = 100e-6
# Broadcasts count as fast if the data rate is at most this multiple of the base rate. The value was found by
# experiment: beyond it, the longer frames cost more than the avoided retries save.
MAX_BROADCAST_PENALTY = 1.5


def _frame_time(size: int, rate: float) -> float:
    return (DSSS_PREAMBLE if rate in DSSS else PREAMBLE) + size * 8 / rate


def unicast_cost(size: int, base_rate: float, data_rate: float) -> float:
    """Return the airtime (s) of a unicast of `size` bytes, including the 802.11 acknowledgement."""
    contention = DSSS_CONTENTION if base_rate in DSSS else CONTENTION
    return contention + _frame_time(size + OVERHEAD_BYTES, data_rate) + SIFS + _frame_time(ACK_BYTES, base_rate)


def broadcast_cost(size: int, base_rate: float) -> float:
    """Return the airtime (s) of a broadcast of `size` bytes."""
    return (DSSS_CONTENTION if base_rate in DSSS else CONTENTION) + _frame_time(size + OVERHEAD_BYTES, base_rate)


@cache
def failure_time(base_rate: float, tries: int) -> float:
    """Return the mean time (s) for which a radio backs off between this many tries of a unicast. Other frames wait."""
    phy = STANDARDS["802.11b" if base_rate in DSSS else "802.11a"]
    slots = sum([phy.contention_window(failures) for failures in range(tries)])
    return slots / 2 * phy.slot


def transfer_cost(size: int, base_rate: float, data_rate: float) -> float:
    """Return the airtime (s) of `size` bytes in unicast fragments, each of which a datagram acknowledges."""
    fragments = math.ceil(size / wire.MAX_BODY)
    return fragments * (unicast_cost(size // fragments, base_rate, data_rate) + unicast_cost(0, base_rate, data_rate))


def broadcast_is_cheaper(size: int, losses: list[float], bystanders: int, base_rate: float, data_rate: float) -> bool:
    """Return whether one broadcast of `size` bytes costs less than a unicast to each recipient.

    `losses` holds each recipient's broadcast loss (0 to 1); a loss costs a unicast retransmission. `bystanders` counts
    the other hosts in range, whose network cards would filter out a unicast.
    """
    unicast = unicast_cost(size, base_rate, data_rate)
    broadcast = broadcast_cost(size, base_rate) + bystanders * BYSTANDER_COST + sum(losses) * unicast
    return broadcast < len(losses) * unicast


def broadcasts_are_fast(base_rate: float, data_rate: float) -> bool:
    """Return whether broadcasts pay off on a busy channel even for one recipient, because the radio retries none."""
    return data_rate <= MAX_BROADCAST_PENALTY * base_rate
