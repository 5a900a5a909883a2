"""Measuring how long frames wait in the queue that wmediumd keeps for all stations together.

The stations' broadcasts serve as probes: they wait for all earlier frames but background traffic, and have no retries.
A broadcast is seen at its sender's interface, and again on the sender's monitor once wmediumd has sent it.
"""

from array import array

import numpy as np

from roamcast.emulation.capture import radiotap
from roamcast.emulation.worlds.mininet.traffic import frame_airtime

IPV4 = b"\x08\x00"
# This LLC header precedes an IPv4 packet in an 802.11 frame (RFC 1042).
LLC_IPV4 = b"\xaa\xaa\x03\x00\x00\x00" + IPV4
# A packet that was seen only once is forgotten after this many seconds. It was encrypted, or its host went down.
MAX_AGE = 30.0

type Packet = tuple[int, bytes]  # the sender, and its IPv4 packet


class QueueingDelay:
    """Matches the two sightings of each broadcast, which may be reported in either order. Times are in seconds."""

    def __init__(self) -> None:
        self._queued: dict[Packet, float] = {}
        self._started: dict[Packet, float] = {}
        self._delays = array("d")

    def queued(self, host: int, at: float, frame: bytes) -> None:
        """Add an Ethernet frame that `host` gave to its radio."""
        is_broadcast = frame[0] & 1
        if is_broadcast and frame[12:14] == IPV4:
            packet = host, frame[14:]
            self._queued[packet] = at
            self._match(packet)

    def sent(self, host: int, at: float, status: radiotap.TransmitStatus) -> None:
        """Add an 802.11 frame whose transmission by `host` ended at `at`."""
        to_access_point = status.frame[1] & 3 == 1
        destination = status.frame[16:22] if to_access_point else status.frame[4:10]
        if not destination[0] & 1:
            return
        _, is_ipv4, body = status.frame.partition(LLC_IPV4)
        if is_ipv4:
            packet = host, body
            self._started[packet] = at - frame_airtime(status) * (1 + status.retries)
            self._match(packet)

    def expire(self, now: float) -> None:
        """Forget the packets that will find no match."""
        self._queued = {packet: at for packet, at in self._queued.items() if now - at < MAX_AGE}
        self._started = {packet: at for packet, at in self._started.items() if now - at < MAX_AGE}

    def summary(self) -> dict[str, float] | None:
        """Return the number of samples, their median, 90th percentile and maximum, or None without samples."""
        if not self._delays:
            return None
        median, p90, worst = np.quantile(self._delays, [0.5, 0.9, 1.0]).round(6).tolist()
        return {"samples": len(self._delays), "median": median, "p90": p90, "worst": worst}

    def _match(self, packet: Packet) -> None:
        if packet in self._queued and packet in self._started:
            delay = self._started.pop(packet) - self._queued.pop(packet)
            self._delays.append(max(delay, 0.0))
