"""Carrier sense and reception by thresholds, as in ns-2's classes Phy/WirelessPhy and Mac/802_11.

Each frame is judged alone, so powers never add up. A frame below the carrier sense threshold does not exist for a host.
Any other frame occupies an idle receiver, even if it is too weak to decode.

Source: Fall and Varadhan, "The ns manual", chapter 16. Chen et al., "Overhaul of IEEE 802.11 modeling and simulation in
ns-2", MSWiM 2007, describe where these rules depart from the standard.
"""

from collections.abc import Mapping
from typing import Final

from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.path_loss_channel import PathLossChannel, Signal
from roamcast.emulation.radio.propagation import LogDistance
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

# A frame survives a later one if it has this many times the power (10 dB), which is ns-2's CPThresh_.
CAPTURE_RATIO: Final = 10.0


class ThresholdChannel(PathLossChannel):
    """A `Channel` on which hosts sense frames that they cannot decode, and only the first frame can be captured."""

    def __init__(
        self,
        radio: LogDistanceRadio,
        propagation: LogDistance,
        neighborhood: Neighborhood,
        backoffs: Mapping[int, Backoff],
        seed: int,
    ) -> None:
        super().__init__(radio, propagation, neighborhood, backoffs, seed)
        # The extended interframe space (s) leaves room for the acknowledgement of a frame that a host cannot decode.
        # The standard waits for it in place of DIFS, and ns-2 in addition.
        self._eifs = radio.phy.ack_time(radio.base_rate) + radio.phy.difs
        self.resets_nav = False

    def prevents_cts(self, host: int, now: float) -> int | None:
        """Unlike the standard, ns-2 answers only on an idle channel."""
        if self._busy_until[host] <= now + ROUNDING:
            return None
        return self._interferer(host, self._locked[host])

    def _receives(self, host: int, signal: Signal, sinr: float) -> bool:
        return host in signal.peaks

    def _emit(self, sender: int, now: float, end: float, reserved_until: float, sinr: float) -> Signal:
        signal = self._propagate(sender, now, end, reserved_until, sinr)
        self._deaf_until[sender] = end
        if self._locked[sender].end > now + ROUNDING:
            self._locked[sender].peaks.pop(sender, None)
        decoding = []
        sensing = []
        for host in signal.audible:
            self._occupancy[host] += end - now
            if self._locked[host].end > now + ROUNDING:
                self._overlap(host, signal)
                sensing.append(host)
                continue
            self._locked[host] = signal
            if signal.power[host] >= signal.weakest_decoded and self._deaf_until[host] <= now + ROUNDING:
                signal.peaks[host] = signal.power[host]
                decoding.append(host)
            else:
                sensing.append(host)
        self._defer(decoding, now, reserved_until)
        self._defer(sensing, now, end, self._eifs)
        return signal

    def _overlap(self, host: int, later: Signal) -> None:
        """Let a signal arrive at a receiver that is occupied. The later signal is always lost there."""
        first = self._locked[host]
        first.overlaps.append((later.sender, later.power))
        later.overlaps.append((first.sender, first.power))
        if first.power[host] >= max(CAPTURE_RATIO, first.sinr) * later.power[host]:
            return
        first.peaks.pop(host, None)
        if later.end > first.end:
            self._locked[host] = later
        else:
            self._defer([host], later.start, first.end, self._eifs)
