"""The retransmission timer of ARP and IPv6 neighbor discovery on a radio. See arp(7) and ip-ntable(8).

`radio up` and the kernel worlds apply it to the radio's interface, and to no other.

The lifetime of an entry stays at Linux's default, so that a replaced radio is found, and a forged entry corrected,
within 50 s. The number of requests stays too: more than three cost deliveries on a crowded channel.
"""

# These are the kernel's names of the neighbor tables for IPv4 and IPv6.
TABLES = "arp_cache", "ndisc_cache"
# A request is repeated after this many milliseconds, so that all three fit into the relay's first two tries. It is a
# broadcast, which no radio repeats.
RETRANS_TIME = 30
# Linux waits this many milliseconds, by which time the relay has long given up on the neighbor.
DEFAULT_RETRANS_TIME = 1000
