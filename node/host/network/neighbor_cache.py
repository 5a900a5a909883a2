"""The timers of ARP and IPv6 neighbor discovery that suit a radio. See arp(7) and ip-ntable(8).

`radio up` and the kernel worlds apply them to the radio's interface, and to no other.

The lifetime of an entry stays at Linux's default, so that a replaced radio is found, and a forged entry corrected,
within 50 s. The number of requests stays too: more than three cost deliveries on a crowded channel.
"""

from __future__ import annotations

from typing import NamedTuple

TABLES = "arp_cache", "ndisc_cache"  # the kernel's names for IPv4 and IPv6
NDTPA_RETRANS_TIME = 5


class NeighborTimer(NamedTuple):
    """A timer of a neighbor table: its `name` in `ip ntable`, its rtnetlink `attribute`, and two values in ms."""

    name: str
    attribute: int
    for_radio: int
    default: int


TIMERS = (
    # A request is a broadcast, which no radio repeats. Linux repeats it after a second, when the relay has long given
    # up on the neighbor. At 30 ms, all three requests fit into the relay's first two tries.
    NeighborTimer("retrans", NDTPA_RETRANS_TIME, for_radio=30, default=1000),
)
