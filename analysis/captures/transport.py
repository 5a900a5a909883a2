"""The transport protocol and the ports of an IP packet.

Sources: IANA's "Assigned Internet Protocol Numbers"; RFC 8200, section 4.
"""

type Ports = tuple[int, int]  # source and destination
TCP = 6
UDP = 17
# The headers of TCP, UDP, DCCP, SCTP and UDP-Lite all begin with the two ports.
_WITH_PORTS = frozenset({TCP, UDP, 33, 132, 136})
# The IPv6 headers for hop-by-hop options, routing and destination options all begin with the next header and a length.
_IPV6_EXTENSIONS = frozenset({0, 43, 60})


def skip_ipv6_extensions(packet: bytes) -> tuple[int, int]:
    """Return the type and offset (bytes) of the first header behind an IPv6 packet's options and routing headers.

    If the captured `packet` ends earlier, return those of the extension header that is cut.
    """
    next_header = packet[6]
    offset = 40
    while next_header in _IPV6_EXTENSIONS and len(packet) >= offset + 2:
        next_header = packet[offset]
        offset += 8 * (1 + packet[offset + 1])
    return next_header, offset


def read_ports(protocol: int, segment: bytes) -> Ports | None:
    """Return the ports at the start of a transport header, or None if the protocol or the capture has none."""
    if protocol not in _WITH_PORTS or len(segment) < 4:
        return None
    return segment[0] << 8 | segment[1], segment[2] << 8 | segment[3]
