"""The traffic on wmediumd's channel, counted from the transmit status that each radio's monitor reports."""

from collections.abc import Callable

from roamcast.emulation.capture import radiotap
from roamcast.node.schema.ieee80211 import ACK_BYTES, Phy

FCS_BYTES = 4
PHY = Phy(dsss=True)
COUNTS = ("broadcasts", "unicasts", "retries", "receptions", "gave_up", "collided", "overflowed")


def frame_airtime(status: radiotap.TransmitStatus) -> float:
    """Return the seconds that one attempt to send a frame takes."""
    return PHY.frame_time(len(status.frame) + FCS_BYTES, status.rate or PHY.base_rate)


class Traffic:
    """Sums frames for the record `radio_traffic`. wmediumd has no collisions, and does not report lost broadcasts."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._counts = dict.fromkeys(COUNTS, 0)
        self._airtime = 0.0  # s
        self._retry_airtime = 0.0  # s, part of the airtime
        self._ack_airtime = 0.0  # s, in addition to the airtime

    def add(self, status: radiotap.TransmitStatus | None) -> None:
        """Count a monitor's frame, which has no status if it was received.

        Retries count at the rate of the first attempt, as Linux reports no other.
        """
        counts = self._counts
        if status is None:
            counts["receptions"] += 1
            return
        rate = status.rate or PHY.base_rate
        airtime = frame_airtime(status)
        if status.frame[4] & 1:
            counts["broadcasts"] += 1
            self._airtime += airtime
            return
        counts["unicasts"] += 1
        counts["retries"] += status.retries
        counts["gave_up"] += status.failed
        self._airtime += airtime * (1 + status.retries)
        self._retry_airtime += airtime * status.retries
        if not status.failed:  # monitors report no rate for an ACK, which is never faster than its frame
            self._ack_airtime += PHY.frame_time(ACK_BYTES, min(rate, PHY.base_rate))

    def record(self, record: Callable[..., None]) -> None:
        """Record the traffic since the last call."""
        record(
            "radio_traffic",
            **self._counts,
            lost=self._counts["retries"] + self._counts["gave_up"],
            airtime=round(self._airtime, 6),
            retry_airtime=round(self._retry_airtime, 6),
            ack_airtime=round(self._ack_airtime, 6),
        )
        self._reset()
